/*
 * The slots of the record index, as laid out in src/storage/store/segments/index/shard.ts.
 * index_slots.c finds and updates them, index_compact.c serves compactions.
 */
#ifndef STRONGROOM_SLOTS_H
#define STRONGROOM_SLOTS_H

#include "addon.h"

#define SHARD_BITS 10
#define SHARDS (1u << SHARD_BITS)

/* Layout of a slot, in words. */
#define SLOT_WORDS 11
#define WORD_SEGMENT 4
#define WORD_OFFSET 5
#define WORD_LENGTH 6
#define WORD_KEYSPACE 7
#define WORD_FLAGS 8
#define WORD_EXPIRY 9
#define USED 1u
#define ROOT 2u
#define TOMBSTONE 4u
#define PENDING 8u
#define PENDING_DELETE 16u
#define COLLECTION 32u
#define PLACED 64u
#define COPIES_SHIFT 8
#define COPIES_MAX 0xffffffu

struct shard {
  uint32_t *words; /* null until first used */
  size_t length;
};

/* Cached addresses of the shards: fetching one from JavaScript costs more than a key's search. */
struct shard_cache {
  double generation;
  struct shard shards[SHARDS];
};

/* The index: the first three arguments of every call. */
struct slots {
  struct call *call;
  const uint32_t *capacities;
  struct shard *shards;
};

/* A key whose slot is being prefetched. */
struct sought {
  const uint8_t *body; /* for the caller; null unless it is a put or a tombstone */
  uint32_t key[4];
  uint32_t shard;
  size_t home; /* in words */
};

bool call_slots(struct call *call, struct slots *slots);
/* Prefetches the slots where the search for this key begins. Returns false with a pending
 * exception. */
bool slots_ask(struct slots *slots, const uint8_t *key, struct sought *sought);
/* Returns the slot of a key, or null. */
uint32_t *slots_find(const struct slots *slots, const struct sought *sought);

#endif

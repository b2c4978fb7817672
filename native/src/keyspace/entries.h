/*
 * The entries of the resident set and the arena that holds them, as laid out in
 * src/state/keyspace/resident/entries.ts and arena.ts. encode_records.c encodes entries, prefetch.c
 * prefetches them, and evict.c removes them. The hazard is memory that has moved: the
 * addresses of tables and pieces are cached between calls, so the caller must pass a new generation
 * after any of them has changed.
 */
#ifndef STRONGROOM_ENTRIES_H
#define STRONGROOM_ENTRIES_H

#include "addon.h"

/* An entry: a cache line of 64 bytes. */
#define LINE_WORDS 16
#define WORD_HASH 0
#define WORD_FLAGS 1
#define WORD_KEY_LENGTH 2
#define WORD_VALUE_LENGTH 3
#define WORD_KEYSPACE 4
#define WORD_ORDINAL 5
#define WORD_LINK 15
/* Indexes in units of doubles. */
#define DOUBLE_ADDRESS 4
#define DOUBLE_EXPIRE_AT 5
#define DOUBLE_INDEX 6
/* Flags of an entry. */
#define FLAG_TYPE 15
#define FLAG_DELETED 16
#define FLAG_RAW 32
#define FLAG_USED 64
#define FLAG_DIRTY 128
#define FLAG_FROZEN 256
#define FLAG_FLUSHING 512
#define FLAG_PHYSICAL 1024
#define FLAG_TIMED 16384
/* Types of entries, in their flags. */
#define TYPE_STRING 1
/* Bit of a keyspace number: the entry is a page of a collection. Same as pageBit in
 * src/state/keyspace/resident/entries.ts. */
#define PAGE_BIT 0x80000000u
/* First byte of a collection's value if the collection has pages (src/state/keyspace/pages). */
#define TREES_FORM 128
/* Memory accounted for an entry besides its slot in the arena. */
#define ENTRY_BYTES 80

/* The arena: addresses span pieces of 2^24 bytes and slabs of 2^18 bytes. */
#define PIECE_BITS 24
#define PIECES_MAX 4096
#define SLAB_BITS 18

/* Fields of a slab. Numbers of slots and slabs are stored plus one, so that 0 means none. */
enum slab { SLAB_CLASS, SLAB_USED, SLAB_FREE, SLAB_FRESH, SLAB_SLOTS, SLAB_STATE, SLAB_PREVIOUS,
            SLAB_NEXT, SLAB_WORDS };
#define SLAB_LISTED 1
#define SLAB_DRAINING 2

/* The tables of a call. The first ones are the shards of the hash table, whose slots hold hash and
 * id. */
#define SHARDS 64u
enum tables { TABLE_LINES = SHARDS, TABLE_USED, TABLE_FREE_IDS, TABLE_COUNTS, TABLE_SLABS,
              TABLE_HEADS, TABLE_TALLY, TABLE_SIZES, TABLES };
/* Indexes of the counts, in units of doubles. */
enum counts { COUNT_ENTRIES, COUNT_TOP, COUNT_FREE_IDS, COUNT_DOUBLES };

struct table {
  int32_t *words;
  size_t length;
};

struct entry_cache {
  double generation;
  struct table tables[TABLES];
  size_t line_count;
  size_t slab_count;
  struct bytes *pieces;
  uint32_t piece_count;
};

/* Reads the first three arguments (tables, pieces, generation). Returns null with a pending
 * exception. */
struct entry_cache *call_entries(struct call *call);

/* Same as hashKey in src/state/keyspace/pages/hash.ts; `secret` points to its three integers. */
uint32_t hash_of(const int32_t *secret, uint32_t tweak, const uint8_t *key, size_t length);

/* Adds with wrap-around, which avoids undefined behaviour. Results are checked where they are used.
 */
static inline int32_t word_sum(int32_t word, int64_t by) {
  return (int32_t)((uint32_t)word + (uint32_t)by);
}

static inline double line_double(const int32_t *line, size_t at) {
  double value;
  memcpy(&value, line + at * 2, sizeof value);
  return value;
}

static inline void set_line_double(int32_t *line, size_t at, double value) {
  memcpy(line + at * 2, &value, sizeof value);
}

/*
 * Finds the memory of an entry: the number of its piece and the offset there, which may be beyond
 * the end of the piece. Returns false if it is outside all pieces.
 */
static inline bool line_place(const int32_t *line, uint32_t piece_count, uint32_t *piece,
                              size_t *at) {
  double address = line_double(line, DOUBLE_ADDRESS);
  if (!(address >= 0) || address >= (double)((uint64_t)piece_count << PIECE_BITS)) return false;
  uint64_t place = (uint64_t)address;
  *piece = (uint32_t)(place >> PIECE_BITS);
  *at = place & ((1u << PIECE_BITS) - 1);
  return true;
}

/* Same as `line_place`, but returns the bytes up to the end of the piece. Returns false if there
 * are none. */
static inline bool line_memory(const struct entry_cache *cache, const int32_t *line,
                               struct bytes *out) {
  uint32_t number;
  size_t at;
  if (!line_place(line, cache->piece_count, &number, &at)) return false;
  const struct bytes *piece = &cache->pieces[number];
  if (at >= piece->length) return false;
  *out = (struct bytes){.data = piece->data + at, .length = piece->length - at};
  return true;
}

/* Returns the fields of an entry, or null if it does not exist. */
static inline int32_t *line_at(const struct entry_cache *cache, uint32_t id) {
  return id < cache->line_count ? cache->tables[TABLE_LINES].words + (size_t)id * LINE_WORDS
                                : nullptr;
}

static inline struct table *shard_of(struct entry_cache *cache, uint32_t hash, size_t *home) {
  struct table *shard = &cache->tables[hash % SHARDS];
  *home = (hash >> 5) & (shard->length - 1) & ~(size_t)1;
  return shard;
}

static inline double count_get(const struct entry_cache *cache, enum counts which) {
  return line_double(cache->tables[TABLE_COUNTS].words, which);
}

static inline void count_set(struct entry_cache *cache, enum counts which, double value) {
  set_line_double(cache->tables[TABLE_COUNTS].words, which, value);
}

/* Like Arena.free. Returns false without any change if the caller must do it. */
bool arena_free(struct entry_cache *cache, double address);

#endif

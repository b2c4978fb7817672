/*
 * Evicts clean entries of the resident set, like ResidentSet.evict for single entries, but
 * prefetches the hash table slots of the next removals. An entry whose removal needs more than
 * table updates (a large buffer, or the last slot of a slab) is left to the caller.
 */
#include "keyspace/entries.h"

/* Number of entries whose slots are prefetched together. */
#define AHEAD 16u
#define PINNED (FLAG_DIRTY | FLAG_FROZEN | FLAG_FLUSHING)

enum order {
  ORDER_HAND, /* the last entry examined; updated */
  ORDER_STEPS, /* maximum number of entries to examine; updated to the rest */
  ORDER_LIMIT_HIGH, /* limit in bytes for entries and their slots */
  ORDER_LIMIT_LOW,
  ORDER_MOVABLE, /* output: 1 if any entry examined was not pinned */
  ORDER_PAGES, /* output: 1 if a page of a collection was evicted */
  ORDER_KEYSPACES, /* the live keyspaces, then zeros */
  ORDER_WORDS = ORDER_KEYSPACES + 256
};

static bool is_live(const int32_t *order, uint32_t keyspace) {
  for (int n = 0; n < 256 && order[ORDER_KEYSPACES + n] != 0; n++)
    if ((uint32_t)order[ORDER_KEYSPACES + n] == (keyspace & ~PAGE_BIT)) return true;
  return false;
}

static double bytes_of(const struct entry_cache *cache) {
  double slots = line_double(cache->tables[TABLE_TALLY].words, 0);
  return slots + count_get(cache, COUNT_ENTRIES) * ENTRY_BYTES;
}

static void ask_for(struct entry_cache *cache, uint32_t id) {
  for (uint32_t n = 0; n < AHEAD; n++) {
    const int32_t *line = line_at(cache, id + n);
    if (line == nullptr) return;
    if (line[WORD_FLAGS] == 0 || ((uint32_t)line[WORD_FLAGS] & PINNED) != 0) continue;
    size_t home;
    const struct table *shard = shard_of(cache, (uint32_t)line[WORD_HASH], &home);
    struct bytes memory;
    __builtin_prefetch(shard->words + home, 1);
    if (line_memory(cache, line, &memory)) __builtin_prefetch(memory.data, 1);
  }
}

/* Finds the slot with this id in its shard. Returns false if there is none. */
static bool slot_of(const struct table *shard, size_t *at, uint32_t id) {
  for (size_t left = shard->length; left > 0; left -= 2) {
    if ((uint32_t)shard->words[*at + 1] == id) return true;
    *at = (*at + 2) & (shard->length - 1);
  }
  return false;
}

/* Same as shiftBack in src/state/keyspace/resident/hash-table.ts. */
static void shift_back(const struct table *shard, size_t hole) {
  size_t mask = shard->length - 1, left = shard->length;
  for (size_t at = (hole + 2) & mask; shard->words[at + 1] != 0; at = (at + 2) & mask) {
    if ((left -= 2) == 0) break;
    size_t home = ((uint32_t)shard->words[at] >> 5) & mask & ~(size_t)1;
    if (((at - home) & mask) < ((at - hole) & mask)) continue;
    shard->words[hole] = shard->words[at];
    shard->words[hole + 1] = shard->words[at + 1];
    hole = at;
  }
  shard->words[hole + 1] = 0;
}

/* Removes an entry. Returns false without any change if the caller must do it. */
static bool remove_entry(struct entry_cache *cache, int32_t *line, uint32_t id) {
  size_t at;
  uint32_t hash = (uint32_t)line[WORD_HASH];
  const struct table *shard = shard_of(cache, hash, &at);
  double free_ids = count_get(cache, COUNT_FREE_IDS);
  if (!(free_ids >= 0) || free_ids >= (double)cache->tables[TABLE_FREE_IDS].length ||
      !slot_of(shard, &at, id) || !arena_free(cache, line_double(line, DOUBLE_ADDRESS)))
    return false;
  shift_back(shard, at);
  int32_t *used = &cache->tables[TABLE_USED].words[hash % SHARDS];
  *used = word_sum(*used, -1);
  line[WORD_FLAGS] = 0;
  line[WORD_KEYSPACE] = 0;
  line[WORD_LINK] = (int32_t)(size_t)free_ids;
  cache->tables[TABLE_FREE_IDS].words[(size_t)free_ids] = (int32_t)id;
  count_set(cache, COUNT_FREE_IDS, free_ids + 1);
  count_set(cache, COUNT_ENTRIES, count_get(cache, COUNT_ENTRIES) - 1);
  return true;
}

/* Examines one entry. Returns false if the caller must do it. */
static bool look_at(struct entry_cache *cache, int32_t *order, uint32_t id) {
  int32_t *line = line_at(cache, id);
  if (line == nullptr) return false;
  uint32_t flags = (uint32_t)line[WORD_FLAGS];
  if (flags == 0 || (flags & PINNED) != 0) return true;
  if ((flags & FLAG_USED) == 0 || !is_live(order, (uint32_t)line[WORD_KEYSPACE])) {
    bool is_page = ((uint32_t)line[WORD_KEYSPACE] & PAGE_BIT) != 0;
    if (!remove_entry(cache, line, id)) return false;
    if (is_page) order[ORDER_PAGES] = 1;
  } else line[WORD_FLAGS] = (int32_t)(flags & ~(uint32_t)FLAG_USED);
  order[ORDER_MOVABLE] = 1;
  return true;
}

/* evictMany(tables, pieces, generation, order): stops at the first entry that the caller must
 * handle. */
napi_value entries_evict_many(napi_env env, napi_callback_info info) {
  struct call call;
  int32_t *order;
  size_t length;
  if (!call_begin(&call, env, info, 4) || !call_integers(&call, 3, &order, &length)) return nullptr;
  struct entry_cache *cache = call_entries(&call);
  if (cache == nullptr) return nullptr;
  if (length < ORDER_WORDS) {
    throw_range(env, "table shorter than its count");
    return nullptr;
  }
  double limit = order[ORDER_LIMIT_HIGH] * 4294967296.0 + (uint32_t)order[ORDER_LIMIT_LOW];
  double top = count_get(cache, COUNT_TOP);
  for (; order[ORDER_STEPS] > 0 && count_get(cache, COUNT_ENTRIES) > 0 && bytes_of(cache) > limit;
       order[ORDER_STEPS]--) {
    uint32_t id = (uint32_t)order[ORDER_HAND];
    id = (double)id >= top ? 1 : id + 1;
    if ((uint32_t)order[ORDER_STEPS] % AHEAD == 0) ask_for(cache, id);
    if (!look_at(cache, order, id)) break;
    order[ORDER_HAND] = (int32_t)id;
  }
  return nullptr;
}

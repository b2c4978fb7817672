/*
 * Applies plain SETs of a batch to the resident set, like StateMachine.plainSet and
 * ResidentSet.replace for single ones, but prefetches the memory that later SETs need.
 *
 * The call stops, without any change, at the first command that is not an ordinary SET, and leaves
 * it to the caller: one with options, a value that does not fit into its place, an entry that must
 * be encoded first, or a table that must grow. The hazard is memory safety: every number is checked
 * before it is used.
 */
#include "keyspace/entries.h"
#include "formats.h"

/* Number of SETs whose memory is prefetched together. */
#define AHEAD 16
/* code, database, argument count */
#define COMMAND_BYTES 7

/* Integers of the `order` argument. It ends with the keyspace of each database and the ids of the
 * entries that became dirty. */
enum order {
  ORDER_AT, /* offset of the next command in the buffer; updated */
  ORDER_END,
  ORDER_MAX, /* maximum number of commands */
  ORDER_CODE, /* the code of SET */
  ORDER_ACCESS,
  ORDER_ORDINAL, /* of the first command */
  ORDER_INDEX_HIGH,
  ORDER_INDEX_LOW,
  ORDER_OVERHEAD, /* size of a record without key and value */
  ORDER_SECRET, /* three integers */
  ORDER_DIRTY = ORDER_SECRET + 3, /* output: number of entries that became dirty */
  ORDER_DIRTY_BYTES, /* output: growth of the dirty bytes */
  ORDER_SHARED_BYTES, /* output: the part of it that a running flush keeps in memory anyway */
  ORDER_KEYSPACES,
  ORDER_IDS = ORDER_KEYSPACES + 16
};

struct set {
  const uint8_t *key;
  const uint8_t *value;
  uint32_t key_length;
  uint32_t value_length;
  uint32_t keyspace;
  uint32_t hash;
  int32_t next; /* offset after the command */
};

struct run {
  struct entry_cache *cache;
  struct bytes buffer;
  int32_t *order;
  double index;
};

/* Reads the argument at `*at`. Returns false if it is incomplete. */
static bool read_argument(const struct run *run, size_t *at, const uint8_t **data,
                          uint32_t *length) {
  size_t end = (size_t)run->order[ORDER_END];
  if (end - *at < 4) return false;
  *length = get32(run->buffer.data + *at);
  *at += 4;
  if (*length > end - *at) return false;
  *data = run->buffer.data + *at;
  *at += *length;
  return true;
}

/* Returns false unless there is a plain SET of an ordinary key at `at`. */
static bool read_set(const struct run *run, size_t at, struct set *set) {
  const int32_t *order = run->order;
  if ((size_t)order[ORDER_END] - at < COMMAND_BYTES) return false;
  const uint8_t *head = run->buffer.data + at;
  if (((int32_t)head[0] << 8 | head[1]) != order[ORDER_CODE] || head[2] > 15 ||
      get32(head + 3) != 2)
    return false;
  at += COMMAND_BYTES;
  if (!read_argument(run, &at, &set->key, &set->key_length) ||
      !read_argument(run, &at, &set->value, &set->value_length))
    return false;
  if (KEY_BYTES + (uint64_t)set->key_length + set->value_length > SLOT_BYTES_MAX) return false;
  set->keyspace = (uint32_t)order[ORDER_KEYSPACES + head[2]];
  set->next = (int32_t)at;
  return true;
}

static bool is_entry_of(const struct run *run, const int32_t *line, const struct set *set) {
  struct bytes memory;
  return (uint32_t)line[WORD_KEY_LENGTH] == set->key_length &&
         (uint32_t)line[WORD_KEYSPACE] == set->keyspace &&
         line_memory(run->cache, line, &memory) &&
         memory.length >= KEY_BYTES + (size_t)set->key_length &&
         memcmp(memory.data + KEY_BYTES, set->key, set->key_length) == 0;
}

/* Like EntryTable.find: returns the id, or 0 if there is none. Returns the highest id if the caller
 * must look the key up, because the entry is large or the table is inconsistent. */
static uint32_t find(const struct run *run, const struct set *set) {
  size_t at;
  const struct table *shard = shard_of(run->cache, set->hash, &at);
  for (size_t left = shard->length; left > 0; left -= 2, at = (at + 2) & (shard->length - 1)) {
    uint32_t id = (uint32_t)shard->words[at + 1];
    if (id == 0) return 0;
    if ((uint32_t)shard->words[at] != set->hash) continue;
    const int32_t *line = line_at(run->cache, id);
    if (line == NULL) return UINT32_MAX;
    /* An entry in its own large buffer is left to the caller. */
    if (!(line_double(line, DOUBLE_ADDRESS) >= 0)) return UINT32_MAX;
    if (is_entry_of(run, line, set)) return id;
  }
  return UINT32_MAX;
}

/* Like ResidentSet.markChanged, for an entry that is not frozen. */
static void mark_changed(struct run *run, int32_t *line, uint32_t id, uint32_t place) {
  int32_t *order = run->order;
  set_line_double(line, DOUBLE_INDEX, run->index);
  line[WORD_ORDINAL] = (int32_t)((uint32_t)order[ORDER_ORDINAL] + place);
  uint32_t flags = (uint32_t)line[WORD_FLAGS];
  if ((flags & FLAG_DIRTY) != 0) return;
  line[WORD_FLAGS] = (int32_t)(flags | FLAG_DIRTY);
  order[ORDER_IDS + order[ORDER_DIRTY]++] = (int32_t)id;
  int64_t bytes =
      (int64_t)order[ORDER_OVERHEAD] + line[WORD_KEY_LENGTH] + line[WORD_VALUE_LENGTH];
  order[ORDER_DIRTY_BYTES] = word_sum(order[ORDER_DIRTY_BYTES], bytes);
  if ((flags & FLAG_FLUSHING) != 0)
    order[ORDER_SHARED_BYTES] = word_sum(order[ORDER_SHARED_BYTES], bytes);
}

static void fill_value(struct run *run, int32_t *line, const struct set *set, uint8_t *memory) {
  uint32_t kept = FLAG_DIRTY | FLAG_FLUSHING | FLAG_PHYSICAL | FLAG_COUNTED_PRESENT | FLAG_UNSEEN;
  line[WORD_FLAGS] =
      (int32_t)(((uint32_t)line[WORD_FLAGS] & kept) | TYPE_STRING | FLAG_USED);
  set_line_double(line, DOUBLE_EXPIRE_AT, 0);
  line[WORD_ACCESS] = run->order[ORDER_ACCESS];
  memcpy(memory + KEY_BYTES + set->key_length, set->value, set->value_length);
}

/* Returns false if the caller must change this entry. */
static bool overwrite(struct run *run, uint32_t id, const struct set *set, uint32_t place) {
  int32_t *line = line_at(run->cache, id);
  struct bytes memory;
  if (line == NULL || ((uint32_t)line[WORD_FLAGS] & FLAG_FROZEN) != 0 ||
      ((uint32_t)line[WORD_FLAGS] & FLAG_TYPE) > TYPE_STRING ||
      !line_memory(run->cache, line, &memory))
    return false;
  uint32_t needed = KEY_BYTES + set->key_length + set->value_length;
  uint32_t room = (uint32_t)line[WORD_ROOM];
  if (needed > room || needed * 2 < room || needed > memory.length) return false;
  mark_changed(run, line, id, place);
  int32_t *dirty = &run->order[ORDER_DIRTY_BYTES];
  *dirty = word_sum(*dirty, (int64_t)set->value_length - line[WORD_VALUE_LENGTH]);
  line[WORD_VALUE_LENGTH] = (int32_t)set->value_length;
  fill_value(run, line, set, memory.data);
  return true;
}

/* Returns the id that EntryTable.insert would use next, or 0 if the table of entries must grow. */
static uint32_t next_id(const struct entry_cache *cache, bool *reused) {
  double count = count_get(cache, COUNT_FREE_IDS);
  *reused = count >= 1;
  if (*reused) {
    if (count > (double)cache->tables[TABLE_FREE_IDS].length) return 0;
    return (uint32_t)cache->tables[TABLE_FREE_IDS].words[(size_t)count - 1];
  }
  double top = count_get(cache, COUNT_TOP);
  return top >= 0 && top + 1 < (double)cache->line_count ? (uint32_t)top + 1 : 0;
}

static void put_slot(const struct table *shard, size_t at, uint32_t hash, uint32_t id) {
  while (shard->words[at + 1] != 0) at = (at + 2) & (shard->length - 1);
  shard->words[at] = (int32_t)hash;
  shard->words[at + 1] = (int32_t)id;
}

/* Returns false if a table must grow first, or if the arena has no free slot. */
static bool insert(struct run *run, const struct set *set, uint32_t place) {
  struct entry_cache *cache = run->cache;
  size_t home;
  bool reused;
  const struct table *shard = shard_of(cache, set->hash, &home);
  int32_t *used = &cache->tables[TABLE_USED].words[set->hash % SHARDS];
  uint32_t id = next_id(cache, &reused);
  int32_t *line = id == 0 ? NULL : line_at(cache, id);
  if (line == NULL || *used < 0 || ((size_t)*used + 1) * 3 > shard->length) return false;
  double address;
  uint32_t room;
  uint8_t *memory;
  uint32_t needed = KEY_BYTES + set->key_length + set->value_length;
  if (!arena_allocate(cache, needed, &address, &room, &memory)) return false;
  if (reused) count_set(cache, COUNT_FREE_IDS, count_get(cache, COUNT_FREE_IDS) - 1);
  else count_set(cache, COUNT_TOP, id);
  count_set(cache, COUNT_ENTRIES, count_get(cache, COUNT_ENTRIES) + 1);
  line[WORD_HASH] = (int32_t)set->hash;
  line[WORD_FLAGS] = FLAG_UNSEEN;
  line[WORD_KEY_LENGTH] = (int32_t)set->key_length;
  line[WORD_VALUE_LENGTH] = (int32_t)set->value_length;
  line[WORD_KEYSPACE] = (int32_t)set->keyspace;
  line[WORD_ROOM] = (int32_t)room;
  set_line_double(line, DOUBLE_ADDRESS, address);
  memcpy(memory + KEY_BYTES, set->key, set->key_length);
  ++*used;
  put_slot(shard, home, set->hash, id);
  mark_changed(run, line, id, place);
  fill_value(run, line, set, memory);
  return true;
}

/* Prefetches what the lookups will read and where the values will be written. */
static void ask_for(struct run *run, struct set *sets, uint32_t count) {
  size_t home;
  for (uint32_t n = 0; n < count; n++) {
    struct set *set = &sets[n];
    uint32_t tweak = set->keyspace * 0x9e3779b1u;
    set->hash = hash_of(run->order + ORDER_SECRET, tweak, set->key, set->key_length);
    const struct table *shard = shard_of(run->cache, set->hash, &home);
    __builtin_prefetch(shard->words + home, 1);
  }
  const int32_t *lines[AHEAD];
  for (uint32_t n = 0; n < count; n++) {
    const struct table *shard = shard_of(run->cache, sets[n].hash, &home);
    bool same = (uint32_t)shard->words[home] == sets[n].hash;
    lines[n] = same ? line_at(run->cache, (uint32_t)shard->words[home + 1]) : NULL;
    if (lines[n] != NULL) __builtin_prefetch(lines[n], 1);
  }
  struct bytes memory;
  for (uint32_t n = 0; n < count; n++)
    if (lines[n] != NULL && line_memory(run->cache, lines[n], &memory))
      __builtin_prefetch(memory.data, 1);
}

/* Applies the next few SETs. @returns Their number. */
static uint32_t apply_some(struct run *run, uint32_t place, uint32_t max) {
  struct set sets[AHEAD];
  uint32_t count = 0;
  for (size_t at = (size_t)run->order[ORDER_AT]; count < max && count < AHEAD; count++) {
    if (!read_set(run, at, &sets[count])) break;
    at = (size_t)sets[count].next;
  }
  ask_for(run, sets, count);
  for (uint32_t n = 0; n < count; n++) {
    uint32_t id = find(run, &sets[n]);
    bool applied = id == 0 ? insert(run, &sets[n], place + n)
                           : id != UINT32_MAX && overwrite(run, id, &sets[n], place + n);
    if (!applied) return n;
    run->order[ORDER_AT] = sets[n].next;
  }
  return count;
}

/*
 * setMany(tables, pieces, generation, buffer, order): applies SETs from order[0] on and returns
 * their number. The outputs in `order` start from 0 in every call.
 */
napi_value entries_set_many(napi_env env, napi_callback_info info) {
  struct call call;
  struct run run;
  size_t length;
  if (!call_begin(&call, env, info, 5) || !call_bytes(&call, 3, &run.buffer) ||
      !call_integers(&call, 4, &run.order, &length))
    return NULL;
  run.cache = call_entries(&call);
  if (run.cache == NULL) return NULL;
  int32_t *order = run.order;
  if (length < ORDER_IDS || order[ORDER_MAX] < 0 ||
      (size_t)order[ORDER_MAX] > length - ORDER_IDS) {
    throw_range(env, "table shorter than its count");
    return NULL;
  }
  if (order[ORDER_AT] < 0 || order[ORDER_END] < order[ORDER_AT] ||
      (size_t)order[ORDER_END] > run.buffer.length) {
    throw_range(env, "range outside the buffer");
    return NULL;
  }
  run.index = (double)((uint64_t)(uint32_t)order[ORDER_INDEX_HIGH] << 32 |
                       (uint32_t)order[ORDER_INDEX_LOW]);
  order[ORDER_DIRTY] = order[ORDER_DIRTY_BYTES] = order[ORDER_SHARED_BYTES] = 0;
  uint32_t done = 0, max = (uint32_t)order[ORDER_MAX];
  while (done < max) {
    uint32_t some = apply_some(&run, done, max - done);
    done += some;
    if (some < AHEAD) break;
  }
  return int_value(env, done);
}

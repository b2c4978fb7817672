#include "fastpath/entry.h"

/* Same as tweakOf in src/state/keyspace/pages/hash.ts. */
#define KEYSPACE_TWEAK 0x9e3779b1u
/* A slot of a shard: hash, id. A shard grows when two thirds of its slots are used. */
#define SLOT_WORDS 2
#define WORDS_PER_USED_SLOT 3

#define FLAGS_KEPT (FLAG_DIRTY | FLAG_FLUSHING | FLAG_PHYSICAL | FLAG_UNSEEN)

uint32_t entry_hash(const struct run *run, uint32_t keyspace, struct bytes key) {
  return hash_of(run->request->table_secret, keyspace * KEYSPACE_TWEAK, key.data, key.length);
}

/* Returns the slot of a shard that comes `distance` slots after the home of `hash`. */
static int32_t *shard_slot(const struct run *run, uint32_t hash, size_t distance) {
  size_t home;
  const struct table *shard = shard_of(run->cache, hash, &home);
  size_t words = checked_index(distance * SLOT_WORDS, shard->length);
  return shard->words + ((home + words) & (shard->length - 1));
}

static int32_t *line_of(const struct run *run, uint32_t id) {
  int32_t *line = line_at(run->cache, id);
  require(line != nullptr);
  return line;
}

int32_t *entry_find(const struct run *run, uint32_t keyspace, uint32_t hash, struct bytes key) {
  for (size_t distance = 0;; distance++) {
    const int32_t *slot = shard_slot(run, hash, distance);
    if (slot[1] == 0) return nullptr;
    if ((uint32_t)slot[0] != hash) continue;
    int32_t *line = line_of(run, (uint32_t)slot[1]);
    if ((uint32_t)line[WORD_KEYSPACE] != keyspace) continue;
    /* A large entry has a buffer of its own, which `entry_slot` refuses. */
    if (equal(slice(entry_slot(run, line), KEY_BYTES, (uint32_t)line[WORD_KEY_LENGTH]), key))
      return line;
  }
}

bool has_pages(const struct run *run, const int32_t *line) {
  return type_of(line) > TYPE_STRING && u8_at(entry_value(run, line), 0) == TREES_FORM;
}

static size_t slot_bytes_for(const int32_t *line, size_t length) {
  return KEY_BYTES + (size_t)(uint32_t)line[WORD_KEY_LENGTH] + length;
}

/* Moves an entry to a slot of at least `bytes` bytes, unless the arena needs TypeScript for it. */
static bool move(struct run *run, int32_t *line, size_t bytes) {
  double old = line_double(line, DOUBLE_ADDRESS);
  size_t used = slot_bytes_for(line, (uint32_t)line[WORD_VALUE_LENGTH]);
  struct bytes contents = slice(entry_slot(run, line), 0, used);
  require(used <= bytes && bytes <= UINT32_MAX);
  double address;
  uint32_t room;
  uint8_t *memory;
  if (!arena_can_free(run->cache, old)) return false;
  if (!arena_allocate(run->cache, (uint32_t)bytes, &address, &room, &memory)) return false;
  copy_to(bytes_of(memory, room), 0, contents);
  arena_free(run->cache, old);
  set_line_double(line, DOUBLE_ADDRESS, address);
  line[WORD_ROOM] = (int32_t)room;
  return true;
}

bool entry_reserve(struct run *run, int32_t *line, size_t length) {
  size_t bytes = slot_bytes_for(line, length);
  return bytes <= (uint32_t)line[WORD_ROOM] || move(run, line, bytes);
}

void entry_prepare(struct run *run, int32_t *line, size_t length) {
  require(run->is_logged && !has_flag(line, FLAG_FROZEN));
  require(entry_reserve(run, line, length));
}

/* Gives back the slot of an entry that uses less than half of it. */
static void trim(struct run *run, int32_t *line) {
  size_t bytes = slot_bytes_for(line, (uint32_t)line[WORD_VALUE_LENGTH]);
  if (bytes * 2 < (uint32_t)line[WORD_ROOM]) move(run, line, bytes);
}

void entry_mark(struct run *run, int32_t *line) {
  struct request *request = run->request;
  require(run->is_logged && !has_flag(line, FLAG_FROZEN));
  run->has_changed = true;
  set_line_double(line, DOUBLE_INDEX, run->index);
  line[WORD_ORDINAL] = word_sum(request->ordinal, run->done);
  request->changes++;
  if (has_flag(line, FLAG_DIRTY)) return;
  line[WORD_FLAGS] |= FLAG_DIRTY;
  size_t id = (size_t)(line - run->cache->tables[TABLE_LINES].words) / LINE_WORDS;
  run->shared->dirty_ids[checked_index((size_t)request->dirty_count, DIRTY_IDS_MAX)] = (int32_t)id;
  request->dirty_count++;
  int64_t bytes = request->record_overhead;
  bytes += (int64_t)line[WORD_KEY_LENGTH] + line[WORD_VALUE_LENGTH];
  request->dirty_bytes = word_sum(request->dirty_bytes, bytes);
  if (has_flag(line, FLAG_FLUSHING)) request->shared_bytes = word_sum(request->shared_bytes, bytes);
}

void entry_set_length(struct run *run, int32_t *line, size_t length) {
  require(length <= entry_space(run, line).length);
  int64_t added = (int64_t)length - line[WORD_VALUE_LENGTH];
  run->request->dirty_bytes = word_sum(run->request->dirty_bytes, added);
  line[WORD_VALUE_LENGTH] = (int32_t)length;
}

/* Returns the id that EntryTable.insert would use next. */
static uint32_t next_id(const struct entry_cache *cache) {
  double free_count = count_get(cache, COUNT_FREE_IDS);
  const struct table *free_ids = &cache->tables[TABLE_FREE_IDS];
  if (free_count >= 1) {
    require(free_count <= (double)free_ids->length);
    return (uint32_t)free_ids->words[checked_index((size_t)free_count - 1, free_ids->length)];
  }
  double top = count_get(cache, COUNT_TOP);
  require(top >= 0 && top + 1 < (double)cache->line_count);
  return (uint32_t)top + 1;
}

/* Adds an entry for the key of the command, unless a table or the arena must grow first. */
static int32_t *insert(struct run *run, size_t length) {
  struct entry_cache *cache = run->cache;
  const struct command *command = run->command;
  struct bytes key = key_of(command);
  size_t home;
  int32_t *used = &cache->tables[TABLE_USED].words[command->hash % SHARDS];
  size_t shard_words = shard_of(cache, command->hash, &home)->length;
  /* The same limit as in EntryTable.place. */
  size_t words_max = shard_words - (shard_words >> 11) * (command->hash % SHARDS);
  require(run->is_logged && ((size_t)(uint32_t)*used + 1) * WORDS_PER_USED_SLOT <= words_max);
  size_t distance = 0;
  while (shard_slot(run, command->hash, distance)[1] != 0) distance++;
  uint32_t id = next_id(cache);
  int32_t *line = line_of(run, id);
  double address;
  uint32_t room;
  uint8_t *memory;
  uint32_t bytes = (uint32_t)(KEY_BYTES + key.length + length);
  require(arena_allocate(cache, bytes, &address, &room, &memory));

  run->has_changed = true;
  double free_count = count_get(cache, COUNT_FREE_IDS);
  if (free_count >= 1) count_set(cache, COUNT_FREE_IDS, free_count - 1);
  else count_set(cache, COUNT_TOP, id);
  count_set(cache, COUNT_ENTRIES, count_get(cache, COUNT_ENTRIES) + 1);
  clear(bytes_of(line, LINE_WORDS * sizeof *line));
  line[WORD_HASH] = (int32_t)command->hash;
  line[WORD_FLAGS] = FLAG_UNSEEN;
  line[WORD_KEY_LENGTH] = (int32_t)key.length;
  line[WORD_KEYSPACE] = (int32_t)command->keyspace;
  line[WORD_ROOM] = (int32_t)room;
  set_line_double(line, DOUBLE_ADDRESS, address);
  copy_to(bytes_of(memory, room), KEY_BYTES, key);
  int32_t *slot = shard_slot(run, command->hash, distance);
  slot[0] = (int32_t)command->hash;
  slot[1] = (int32_t)id;
  ++*used;
  return line;
}

static bool has_expired(const struct run *run, const int32_t *line) {
  double expire_at = line_double(line, DOUBLE_EXPIRE_AT);
  return expire_at != 0 && expire_at <= (double)run->now_ms;
}

static void look_up(struct run *run) {
  const struct command *command = run->command;
  int32_t *line = entry_find(run, command->keyspace, command->hash, key_of(command));
  run->line = line;
  run->exists = line != nullptr && !has_flag(line, FLAG_DELETED) && !has_expired(run, line);
  if (run->exists) line[WORD_FLAGS] |= FLAG_USED;
}

int32_t *key_find(struct run *run, uint32_t type) {
  look_up(run);
  if (run->exists) {
    require(type == ANY_TYPE || type_of(run->line) == type);
    return run->line;
  }
  if (run->line == nullptr) require(has_option(run, OPTION_COMPLETE));
  if (is_read(run->command)) {
    require(!has_option(run, OPTION_MISS_EVENTS));
  } else if (has_option(run, OPTION_EVENTS)) {
    /* A write that finds an expired key causes an event. */
    require(run->line == nullptr || !has_expired(run, run->line));
  }
  return nullptr;
}

void key_find_blindly(struct run *run) {
  if (has_option(run, OPTION_EVENTS)) key_find(run, ANY_TYPE);
  else look_up(run);
}

void key_update(struct run *run, struct bytes value) {
  int32_t *line = run->line;
  entry_prepare(run, line, value.length);
  entry_mark(run, line);
  entry_set_length(run, line, value.length);
  copy_to(entry_value(run, line), 0, value);
  trim(run, line);
}

void key_replace(struct run *run, uint32_t type, struct bytes value, double expire_at) {
  if (run->line == nullptr) run->line = insert(run, value.length);
  else require(!has_pages(run, run->line));
  key_update(run, value);
  int32_t *line = run->line;
  line[WORD_FLAGS] &= FLAGS_KEPT | FLAG_COUNTED_PRESENT;
  line[WORD_FLAGS] |= (int32_t)type | FLAG_USED;
  line[WORD_WHOLE] = 0;
  set_line_double(line, DOUBLE_EXPIRE_AT, expire_at);
  if (!run->exists) run->result->effects |= EFFECT_CREATED;
  if (expire_at != 0) run->result->effects |= EFFECT_EXPIRES;
  run->exists = true;
}

void key_delete(struct run *run) {
  int32_t *line = run->line;
  require(!has_pages(run, line));
  key_update(run, bytes_of(nullptr, 0));
  line[WORD_FLAGS] &= FLAGS_KEPT | FLAG_COUNTED_DELETED;
  line[WORD_FLAGS] |= FLAG_DELETED;
  set_line_double(line, DOUBLE_EXPIRE_AT, 0);
  run->result->effects |= EFFECT_DELETED;
  run->exists = false;
}

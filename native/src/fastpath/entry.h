/*
 * Finds and changes entries of the resident set, like src/state/keyspace/resident/resident.ts. An
 * entry is passed as its line of the table. Views of its memory end when it is reserved or trimmed.
 */
#ifndef STRONGROOM_ENTRY_H
#define STRONGROOM_ENTRY_H

#include "fastpath/run.h"
#include "formats.h"

#define ANY_TYPE 0

static inline bool has_flag(const int32_t *line, uint32_t flag) {
  return ((uint32_t)line[WORD_FLAGS] & flag) != 0;
}

static inline uint32_t type_of(const int32_t *line) {
  return (uint32_t)line[WORD_FLAGS] & FLAG_TYPE;
}

/* The slot of an entry in the arena: physical key, key, value and spare room. */
static inline struct bytes entry_slot(const struct run *run, const int32_t *line) {
  struct bytes memory;
  require(line_memory(run->cache, line, &memory));
  return slice(memory, 0, (uint32_t)line[WORD_ROOM]);
}

/* The value and the spare room after it. */
static inline struct bytes entry_space(const struct run *run, const int32_t *line) {
  return slice_from(entry_slot(run, line), KEY_BYTES + (size_t)(uint32_t)line[WORD_KEY_LENGTH]);
}

static inline struct bytes entry_value(const struct run *run, const int32_t *line) {
  return slice(entry_space(run, line), 0, (uint32_t)line[WORD_VALUE_LENGTH]);
}

uint32_t entry_hash(const struct run *run, uint32_t keyspace, struct bytes key);
/* Returns null if the key is not resident. Finds deleted and expired entries, too. */
int32_t *entry_find(const struct run *run, uint32_t keyspace, uint32_t hash, struct bytes key);
bool has_pages(const struct run *run, const int32_t *line);

/* Checks that the entry may change, and makes room for a value of `length` bytes. */
void entry_prepare(struct run *run, int32_t *line, size_t length);
/* Tries to make room for a value of `length` bytes. */
bool entry_reserve(struct run *run, int32_t *line, size_t length);
/* Must precede each change. From now on the command cannot be abandoned. */
void entry_mark(struct run *run, int32_t *line);
void entry_set_length(struct run *run, int32_t *line, size_t length);

/*
 * The key of the current command. One of the two lookups must come first.
 *
 * `key_find` returns null if the key does not exist. It abandons the command if the key has another
 * type, or may be on disk.
 */
int32_t *key_find(struct run *run, uint32_t type);
/* For a write that does not need the old value. */
void key_find_blindly(struct run *run);
/* Creates the key, or replaces its type, value and expiry. An `expire_at` of 0 means none. */
void key_replace(struct run *run, uint32_t type, struct bytes value, double expire_at);
/* Replaces only the value. */
void key_update(struct run *run, struct bytes value);
void key_delete(struct run *run);
/* Records the access for eviction, after the command has completed. */
void key_touch(struct run *run);

#endif

/* A command of the fast path, and access to its arguments. */
#ifndef STRONGROOM_COMMAND_H
#define STRONGROOM_COMMAND_H

#include "fastpath/checked.h"

/* Limits of a command. The name does not count as an argument. */
#define ARGUMENTS_MAX 16
#define KEY_BYTES_MAX 256
#define ARGUMENT_BYTES_MAX 32768

/* The same order as `fastCommands` in src/state/machine/fast-path/commands.ts: reads come first. */
enum kind {
  GET, EXISTS, HGET, HGETALL, LRANGE, SISMEMBER, ZSCORE, ZRANGE,
  SET, SETEX, INCR, DECR, INCRBY, DEL, EXPIRE, HSET, HINCRBY, HDEL,
  LPUSH, RPUSH, LPOP, RPOP, SADD, SREM, ZADD, ZREM, XADD,
  KINDS
};

struct command {
  enum kind kind;
  uint32_t database;
  uint32_t count;
  struct bytes name; /* empty in the log */
  struct bytes arguments[ARGUMENTS_MAX];
  size_t start; /* offsets in the input */
  size_t end;
  uint32_t keyspace;
  uint32_t hash; /* of the key, in the table of entries */
};

static inline bool is_read(const struct command *command) {
  return command->kind < SET;
}

static inline struct bytes argument(const struct command *command, size_t index) {
  return command->arguments[checked_index(index, command->count)];
}

/* Every command has exactly one key. */
static inline struct bytes key_of(const struct command *command) {
  return argument(command, 0);
}

#define LOWER_CASE_BIT 0x20

/* Compares without regard to case. `word` consists of lower-case letters. */
static inline bool is_word(struct bytes text, const char *word) {
  size_t at = 0;
  for (; word[at] != '\0'; at++)
    if (at == text.length || (u8_at(text, at) | LOWER_CASE_BIT) != (uint8_t)word[at]) return false;
  return at == text.length;
}

#endif

/* The closed list of commands that the fast path knows, and how it reads them. */
#ifndef STRONGROOM_COMMAND_H
#define STRONGROOM_COMMAND_H

#include "fastpath/checked.h"

/* Limits of a command. The name does not count as an argument. */
#define ARGUMENTS_MAX 16
#define KEY_BYTES_MAX 256
#define ARGUMENT_BYTES_MAX 32768

/* The same order as `fastCommands` in src/state/machine/fast-path/commands.ts. */
enum kind {
  GET, EXISTS, HGET, HGETALL, LRANGE, SISMEMBER, ZSCORE, ZRANGE,
  SET, SETEX, INCR, DECR, INCRBY, DEL, EXPIRE, HSET, HINCRBY, HDEL,
  LPUSH, RPUSH, LPOP, RPOP, SADD, SREM, ZADD, ZREM, XADD,
  KINDS
};

enum route {
  ROUTE_READ,
  /* A write that often changes nothing. It is tried as a read first, which saves the log entry. */
  ROUTE_EITHER,
  ROUTE_WRITE
};

struct run;

struct definition {
  const char *name; /* in lower case */
  uint32_t code;    /* in the log; 0 for a read */
  enum route route;
  uint32_t arguments_min;
  uint32_t arguments_max;
  void (*execute)(struct run *run);
};

extern const struct definition definitions[KINDS];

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

static inline const struct definition *definition_of(const struct command *command) {
  return &definitions[checked_index(command->kind, KINDS)];
}

static inline struct bytes argument(const struct command *command, size_t index) {
  return command->arguments[checked_index(index, command->count)];
}

/* Every command has exactly one key. */
static inline struct bytes key_of(const struct command *command) {
  return argument(command, 0);
}

/* Compares without regard to case. `word` consists of lower-case letters. */
bool is_word(struct bytes text, const char *word);

/*
 * These read the command at offset `at`. They return false if it is incomplete, malformed or not on
 * the list. TypeScript then reads the same bytes, and reports any error.
 */
bool read_resp(struct bytes input, size_t at, struct command *command);
bool read_logged(struct bytes input, size_t at, struct command *command);

/* Writes the command as part of a batch. Returns the offset after it. */
size_t write_logged(struct bytes batch, size_t at, const struct command *command);

/* True if the command replaces its key without reading it. */
bool is_blind(const struct command *command);

#endif

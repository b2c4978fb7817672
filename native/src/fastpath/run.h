/*
 * The state of one call of the fast path, and the memory that it shares with TypeScript.
 * src/state/machine/fast-path/memory.ts has the same layout, and
 * docs/decisions/0140-fast-path.md explains the design.
 */
#ifndef STRONGROOM_RUN_H
#define STRONGROOM_RUN_H

#include "fastpath/command.h"
#include "keyspace/entries.h"

#define COMMANDS_MAX 128
#define DATABASES_MAX 256
#define DIRTY_IDS_MAX 2048
#define AWAITED_BUCKETS 16384
#define OUTPUT_BYTES 65536

/*
 * A write costs no budget if it stays below `shortWrite` in src/state/keyspace/budget.ts, and the
 * fast path charges nothing. These limits guarantee that the TypeScript command would be free, too.
 */
#define FREE_COMMAND_BYTES_MAX 2048
#define FREE_VALUE_BYTES_MAX 8192
#define FREE_SCANNED_MAX 256

/* A read with more elements is timed and limited like other slow commands. */
#define REPLY_ELEMENTS_MAX 256

enum option {
  OPTION_RESP3 = 1,
  OPTION_COMPLETE = 2,          /* a key that is not resident does not exist */
  OPTION_NO_TOUCH = 4,          /* CLIENT NO-TOUCH */
  OPTION_LFU = 8,               /* count accesses instead of keeping their time */
  OPTION_EVENTS = 16,           /* keyspace events need to know whether a key existed */
  OPTION_MISS_EVENTS = 32,      /* a read of an absent key causes an event */
  OPTION_WAITERS = 64,          /* `awaited` is in use */
  OPTION_ELEMENTS_WATCHED = 128, /* an observer needs each change of a collection with pages */
  OPTION_READS = 256,           /* scan: reads may precede the first write */
  /* encode: which writes need no record from the disk, besides those that read nothing */
  OPTION_ALL_RESIDENT = 512, /* all of them */
  OPTION_CHECK_KEYS = 1024,  /* those whose key is resident */
  OPTION_KEEPS_PAGES = 2048  /* the same for collections with pages, if all of them are resident */
};

struct request {
  int32_t at; /* offset of the next command in the input; updated */
  int32_t end;
  int32_t count_max;
  int32_t options;
  int32_t database; /* of RESP input */
  int32_t now_high;
  int32_t now_low;
  int32_t index_high;
  int32_t index_low;
  int32_t ordinal; /* of the first command */
  /* Results. */
  int32_t output_end; /* encode: also the offset at which it starts */
  int32_t hits;
  int32_t misses;
  int32_t changes; /* encode: the writes that read their key */
  int32_t dirty_count;
  int32_t dirty_bytes;  /* encode: the sizes of the values that the commands may change */
  int32_t shared_bytes; /* the part of `dirty_bytes` that a running flush keeps in memory anyway */
  /* Settings. */
  int32_t record_overhead;
  int32_t whole_mark; /* see PageIndex.isWhole */
  int32_t table_secret[3];
  int32_t order_secret[3];
  int32_t lfu_log_factor;
  int32_t lfu_decay_minutes;
  int32_t lfu_random; /* updated */
  int32_t hash_entries;
  int32_t hash_value;
  int32_t sorted_set_entries;
  int32_t sorted_set_value;
  int32_t intset_entries;
  int32_t set_entries;
  int32_t set_value;
  int32_t stream_node_bytes;
  int32_t stream_node_entries;
  int32_t database_count;
  uint32_t keyspaces[DATABASES_MAX];
};

enum reply { REPLY_OK, REPLY_NIL, REPLY_INTEGER, REPLY_BULK };

enum effect {
  EFFECT_CHANGED = 1,
  EFFECT_CREATED = 2,
  EFFECT_DELETED = 4,
  EFFECT_EXPIRES = 8 /* the command has stored an expiry */
};

/* The outcome of a write. */
struct result {
  double integer;
  int32_t reply;
  int32_t bulk_start; /* in `output` */
  int32_t bulk_end;
  int32_t kind;
  int32_t effects;
  int32_t database;
  int32_t key_start; /* in the input */
  int32_t key_end;
};

/* A command in RESP input. */
struct scanned {
  int32_t kind;
  int32_t route;
  int32_t end;
  int32_t count; /* including the name */
  struct {
    int32_t start;
    int32_t end;
  } words[ARGUMENTS_MAX + 1];
};

struct shared {
  struct request request;
  struct result results[COMMANDS_MAX];
  struct scanned scanned[COMMANDS_MAX];
  int32_t dirty_ids[DIRTY_IDS_MAX];
  /* Number of keys for which clients wait, by the hash of the name. */
  int32_t awaited[AWAITED_BUCKETS];
  uint8_t output[OUTPUT_BYTES];
};

struct run {
  struct entry_cache *cache;
  struct shared *shared;
  struct request *request;
  struct bytes input;
  struct bytes output;
  size_t output_at;
  /* False for commands that are not in the log. They must not change anything. */
  bool is_logged;
  int64_t now_ms;
  double index;
  /* Number of completed commands. */
  uint32_t done;

  /* The current command, and its outcome so far. */
  const struct command *command;
  struct result *result;
  /* The entry of its key, which may be a tombstone; null if there is none. */
  int32_t *line;
  bool exists;
  /* Once this is true, the command must not be abandoned. */
  bool has_changed;
};

static inline bool has_option(const struct run *run, enum option option) {
  return (run->request->options & (int32_t)option) != 0;
}

/* reply.c. A logged command records its reply in its result, other commands write RESP. */
void reply_ok(struct run *run);
void reply_nil(struct run *run);
void reply_integer(struct run *run, int64_t value);
/* May abandon the command, so it must precede the first change. */
void reply_bulk(struct run *run, struct bytes value);
/* Only for reads. */
void reply_array(struct run *run, uint32_t count);
void reply_map(struct run *run, uint32_t count);
void reply_score(struct run *run, double score);

#endif

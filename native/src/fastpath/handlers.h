/*
 * The commands of the fast path. Each handles the ordinary cases of the TypeScript command with the
 * same name, and must leave the same reply and the same bytes. It abandons every other case, errors
 * included, before its first change.
 */
#ifndef STRONGROOM_HANDLERS_H
#define STRONGROOM_HANDLERS_H

#include "fastpath/run.h"

/* keys.c */
void exists(struct run *run);
void del(struct run *run);
void expire(struct run *run);

/* strings.c */
struct set_options {
  bool only_if_absent;
  int64_t lifetime_ms; /* 0: none */
};
/* Returns false for options other than NX, EX and PX, and for invalid ones. */
bool read_set_options(const struct command *command, struct set_options *options);
void get(struct run *run);
void set(struct run *run);
void setex(struct run *run);
void incr(struct run *run);
void decr(struct run *run);
void incrby(struct run *run);

/* hashes.c */
void hget(struct run *run);
void hgetall(struct run *run);
void hset(struct run *run);
void hincrby(struct run *run);
void hdel(struct run *run);

/* lists.c */
void lrange(struct run *run);
void lpush(struct run *run);
void rpush(struct run *run);
void lpop(struct run *run);
void rpop(struct run *run);

/* sets.c */
void sismember(struct run *run);
void sadd(struct run *run);
void srem(struct run *run);

/* sorted_sets.c */
void zscore(struct run *run);
void zrange(struct run *run);
void zadd(struct run *run);
void zrem(struct run *run);

/* streams.c */
/* True for an XADD without options whose id is `*`. */
bool has_automatic_id(const struct command *command);
void xadd(struct run *run);

#endif

/*
 * The set of sockets of one environment: sockets_set.c manages it, sockets_io.c moves bytes,
 * sockets_listen.c accepts connections, sockets_poll.c polls them in the event loop, and
 * sockets_tls.c adds TLS.
 */
#ifndef STRONGROOM_SOCKETS_H
#define STRONGROOM_SOCKETS_H

#include "addon.h"
#include "net/tls.h"

#include <sys/epoll.h>
#include <uv.h>

/* Events that a caller can watch. Errors and hang-ups are always reported. */
#define WATCH_READ 1u
#define WATCH_WRITE 2u

struct slot {
  int fd; /* -1 if the slot is free. */
  uint32_t generation;
  uint32_t watch;
  /* Number of the sendMany call in which the socket's send buffer was full. */
  uint32_t full_in;
  uint32_t next_free;
  bool listens; /* A listening socket. Readable means that connections are waiting. */
  bool stands;  /* Registered in the epoll set. */
  bool flushes; /* Watched for writing, whatever `watch` says, because ciphertext is waiting. */
  struct tls *tls;       /* null without TLS. */
  size_t reported_bytes; /* The last result of socketsTlsBytes. */
};

/* Maximum number of events per tick. */
#define EVENTS_MAX 256

/* How the event loop learns of events in the set. */
enum polling {
  POLLING_OFF,
  POLLING_WAITS, /* The set's descriptor wakes the loop. */
  POLLING_BUSY,  /* The loop does not sleep and queries the set in every tick. */
};

struct sockets {
  uv_poll_t poll;
  uv_check_t check;
  uv_idle_t idle;
  uint32_t handles; /* Number of these handles that are not closed yet. */
  void (*after_close)(struct sockets *);
  enum polling polling;
  uint32_t turns;      /* Ticks with events since `polling` changed. */
  uint32_t busy_after; /* Number of ticks after which POLLING_BUSY begins. */
  bool begins;         /* True if it began in the current tick. */
  uint32_t found; /* This tick's entries in `events` that have not been received yet. */
  struct epoll_event events[EVENTS_MAX];
  napi_env env;
  napi_ref callback;
  napi_async_cleanup_hook_handle hook;
  int epoll;
  struct slot *slots;
  uint32_t slot_count;
  uint32_t top; /* All slots from here on are free. */
  uint32_t first_free; /* Equals slot_count if there is none. */
  uint32_t used;
  uint32_t send_call;
  uint32_t first_event; /* Where in `events` the last tick ran out of room, or 0. */
  uint64_t handshake_ended_ns;
  struct wire_buffers wire;
};

/* Returns the socket set of this environment, or null with a pending Error. */
struct sockets *call_sockets(struct call *call);
bool slot_in_use(const struct sockets *sockets, uint32_t place);
/* Returns the slot that argument `index` refers to, or null with a pending RangeError. */
struct slot *call_slot(struct call *call, size_t index, struct sockets *sockets, uint32_t *place);

/* Puts a socket into a slot, without watching it. The set owns it from then on. Returns the slot or
 * a negated errno. */
int64_t sockets_put(struct sockets *sockets, int fd);
/*
 * Tells the kernel which events to watch for on a slot's socket. Returns 0, or a negated errno,
 * in which case nothing has changed.
 */
int sockets_tell(struct sockets *sockets, uint32_t place);

/* Queries the kernel for at most EVENTS_MAX events without waiting. Returns their number. */
uint32_t sockets_ask(struct sockets *sockets);

struct handshake_budget {
  uint32_t steps;  /* The steps of TLS handshakes in this tick. */
  int64_t left_ns; /* The time that is left for more of them. */
};

/* Rows of four integers, and the data that they refer to. */
struct received {
  uint8_t *input;
  size_t length, at, bytes_max;
  int32_t *rows;
  size_t count, filled;
  struct handshake_budget first_steps, later_steps;
};

#define ROW 4
/* Minimum free space to start another receive. */
#define ROOM_MIN (2 * TLS_RECORD_BYTES)

/* The flags of a row. */
#define ROW_WRITABLE 1u
#define ROW_ESTABLISHED 2u /* The TLS handshake has just been completed. */
#define ROW_RESIZED 4u     /* socketsTlsBytes has a new result. */
#define ROW_DEFERRED 8u    /* The TLS handshake has to wait for a later tick. */

/* Returns how much may be received from the next socket, or 0 if the buffer is full. */
static inline size_t received_room(const struct received *into) {
  size_t left = into->length - into->at;
  if (into->filled == into->count || left < ROOM_MIN) return 0;
  return left < into->bytes_max ? left : into->bytes_max;
}

/* Adds a row: slot, flags, offset of the data, result. Result: number of bytes, 0 at the end of
 * the stream, or -errno. */
static inline void received_row(struct received *into, uint32_t place, uint32_t flags,
                                int32_t result) {
  int32_t *row = into->rows + ROW * into->filled++;
  row[0] = (int32_t)place;
  row[1] = (int32_t)flags;
  row[2] = (int32_t)into->at;
  row[3] = result;
  if (result > 0) into->at += (size_t)result;
}

/* Receives from a socket. Adds a row if there was data or the socket is writable. */
void received_from(struct received *into, const struct slot *slot, uint32_t place, bool writable);
/* Handles the events of a TLS connection, and adds a row if there is something to report. */
void secure_take(struct sockets *sockets, struct received *into, uint32_t place, uint32_t events);

/* Creates handles in the environment's loop. Returns false if none were created. */
bool turns_open(struct sockets *sockets, uv_loop_t *loop);
/* Starts or stops polling. While it is started it keeps the loop alive. Returns 0 or libuv's error.
 */
int turns_want(struct sockets *sockets, bool wanted);
/* Stops all callbacks. `after` must free the set; it runs when all handles are closed. */
void turns_close(struct sockets *sockets, void (*after)(struct sockets *));

#endif

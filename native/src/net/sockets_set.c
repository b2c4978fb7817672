/*
 * Handles many client sockets at a time: one call receives from all readable sockets, one call
 * sends to many. JavaScript refers to sockets by slots, never by descriptors. Each slot has a
 * generation, which its epoll events contain, so that an event of a closed socket is never
 * attributed to the next socket in that slot.
 *
 * The sockets are in a separate epoll set. Events are level-triggered: the next call reports what
 * this one leaves.
 */
#include "net/sockets.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define SLOTS_MAX (1u << 20)

/* Returns the socket set of this environment, or null with a pending Error. */
struct sockets *call_sockets(struct call *call) {
  struct sockets *sockets = call->state->sockets;
  if (sockets == nullptr) throw_plain(call->env, "sockets are not open");
  return sockets;
}

bool slot_in_use(const struct sockets *sockets, uint32_t place) {
  return place < sockets->slot_count && sockets->slots[place].fd >= 0;
}

struct slot *call_slot(struct call *call, size_t index, struct sockets *sockets, uint32_t *place) {
  if (!call_u32(call, index, place)) return nullptr;
  if (!slot_in_use(sockets, *place)) {
    throw_range(call->env, "no such socket");
    return nullptr;
  }
  return &sockets->slots[*place];
}

static void after_close(struct sockets *sockets) {
  napi_async_cleanup_hook_handle hook = sockets->hook;
  BIO_meth_free(sockets->wire.method);
  free(sockets->slots);
  free(sockets);
  if (hook != nullptr) napi_remove_async_cleanup_hook(hook);
}

/* Runs when the environment shuts down. JavaScript must no longer run. */
static void tear_down(napi_async_cleanup_hook_handle, void *data) {
  struct state *state = data;
  struct sockets *sockets = state->sockets;
  state->sockets = nullptr;
  sockets->callback = nullptr; /* The environment frees it. */
  for (uint32_t place = 0; place < sockets->slot_count; place++) {
    tls_close(sockets->slots[place].tls, false);
    if (sockets->slots[place].fd >= 0) close(sockets->slots[place].fd);
    sockets->slots[place].fd = -1;
  }
  turns_close(sockets, after_close);
  close(sockets->epoll);
}

static bool open_set(struct call *call, struct sockets *sockets) {
  uv_loop_t *loop = nullptr;
  sockets->env = call->env;
  if (napi_get_uv_event_loop(call->env, &loop) != napi_ok)
    return throw_plain(call->env, "there is no event loop");
  sockets->epoll = epoll_create1(EPOLL_CLOEXEC);
  if (sockets->epoll < 0) return throw_plain(call->env, "epoll_create1 failed");
  if (napi_create_reference(call->env, call->argv[0], 1, &sockets->callback) != napi_ok) {
    close(sockets->epoll);
    return throw_plain(call->env, "the callback cannot be kept");
  }
  if (!turns_open(sockets, loop)) {
    napi_delete_reference(call->env, sockets->callback);
    close(sockets->epoll);
    return throw_plain(call->env, "the event loop does not poll this");
  }
  return true;
}

/*
 * socketsOpen(callback): once per environment. The callback runs in a tick of the event loop when
 * socketsReceive has something to return.
 */
napi_value sockets_open(napi_env env, napi_callback_info info) {
  struct call call;
  napi_valuetype type;
  if (!call_begin(&call, env, info, 1)) return nullptr;
  if (napi_typeof(env, call.argv[0], &type) != napi_ok || type != napi_function) {
    throw_type(env, "a function is needed");
    return nullptr;
  }
  if (call.state->sockets != nullptr) {
    throw_plain(env, "sockets are open already");
    return nullptr;
  }
  struct sockets *sockets = calloc(1, sizeof *sockets);
  if (sockets == nullptr) {
    throw_plain(env, "out of memory");
    return nullptr;
  }
  if (!open_set(&call, sockets)) {
    free(sockets);
    return nullptr;
  }
  call.state->sockets = sockets;
  /* Without the hook the thread would end with an open poll handle, which matters only in a worker.
   */
  if (napi_add_async_cleanup_hook(env, tear_down, call.state, &sockets->hook) != napi_ok)
    sockets->hook = nullptr;
  return nullptr;
}

static bool grow(struct sockets *sockets) {
  uint32_t count = sockets->slot_count == 0 ? 64 : sockets->slot_count * 2;
  if (count > SLOTS_MAX) return false;
  struct slot *slots = realloc(sockets->slots, count * sizeof *slots);
  if (slots == nullptr) return false;
  for (uint32_t place = sockets->slot_count; place < count; place++)
    slots[place] = (struct slot){.fd = -1, .next_free = place + 1};
  sockets->first_free = sockets->slot_count;
  sockets->slots = slots;
  sockets->slot_count = count;
  return true;
}

int sockets_tell(struct sockets *sockets, uint32_t place) {
  struct slot *slot = &sockets->slots[place];
  uint32_t events = 0;
  if ((slot->watch & WATCH_READ) != 0) events |= EPOLLIN | EPOLLRDHUP;
  if ((slot->watch & WATCH_WRITE) != 0 || slot->flushes) events |= EPOLLOUT;
  struct epoll_event event = {.events = events,
                              .data.u64 = (uint64_t)slot->generation << 32 | place};
  int operation = slot->stands ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
  if (epoll_ctl(sockets->epoll, operation, slot->fd, &event) != 0) return -errno;
  slot->stands = true;
  return 0;
}

static int set_watch(struct sockets *sockets, uint32_t place, uint32_t watch) {
  struct slot *slot = &sockets->slots[place];
  uint32_t before = slot->watch;
  slot->watch = watch;
  int failed = sockets_tell(sockets, place);
  if (failed != 0) slot->watch = before;
  return failed;
}

int64_t sockets_put(struct sockets *sockets, int fd) {
  if (sockets->first_free == sockets->slot_count && !grow(sockets)) return -ENOMEM;
  uint32_t place = sockets->first_free;
  struct slot *slot = &sockets->slots[place];
  slot->fd = fd;
  slot->listens = slot->stands = slot->flushes = false;
  slot->reported_bytes = 0;
  int failed = set_watch(sockets, place, 0);
  if (failed == 0) failed = turns_want(sockets, true);
  if (failed != 0) {
    slot->fd = -1;
    return failed;
  }
  sockets->first_free = slot->next_free;
  sockets->used++;
  if (place >= sockets->top) sockets->top = place + 1;
  return place;
}

/* socketsWatch(slot, what): 0 or a negated errno. */
napi_value sockets_watch(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place, watch;
  if (!call_begin(&call, env, info, 2)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  if (sockets == nullptr || call_slot(&call, 0, sockets, &place) == nullptr ||
      !call_u32(&call, 1, &watch))
    return nullptr;
  if (watch > (WATCH_READ | WATCH_WRITE)) {
    throw_range(env, "nothing that can be watched");
    return nullptr;
  }
  return int_value(env, set_watch(sockets, place, watch));
}

/* socketsShutdown(slot): ends the output after the data sent. The socket can still receive. */
napi_value sockets_shutdown(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place;
  if (!call_begin(&call, env, info, 1)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  if (sockets == nullptr) return nullptr;
  struct slot *slot = call_slot(&call, 0, sockets, &place);
  if (slot == nullptr) return nullptr;
  tls_shutdown(slot->tls);
  shutdown(slot->fd, SHUT_WR);
  return nullptr;
}

/* socketsClose(slot, orderly): closes a socket. `orderly` shuts the stream down after the data
 * sent. */
napi_value sockets_close(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place, orderly;
  if (!call_begin(&call, env, info, 2)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  if (sockets == nullptr) return nullptr;
  struct slot *slot = call_slot(&call, 0, sockets, &place);
  if (slot == nullptr || !call_u32(&call, 1, &orderly)) return nullptr;
  if (slot->stands) epoll_ctl(sockets->epoll, EPOLL_CTL_DEL, slot->fd, nullptr);
  tls_close(slot->tls, orderly != 0);
  slot->tls = nullptr;
  if (orderly != 0) shutdown(slot->fd, SHUT_WR);
  close(slot->fd);
  slot->fd = -1;
  slot->generation++;
  slot->next_free = sockets->first_free;
  sockets->first_free = place;
  while (sockets->top > 0 && sockets->slots[sockets->top - 1].fd < 0) sockets->top--;
  if (--sockets->used == 0) turns_want(sockets, false);
  return nullptr;
}

/* socketsDescriptor(slot): the descriptor, for display only. */
napi_value sockets_descriptor(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place;
  if (!call_begin(&call, env, info, 1)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  if (sockets == nullptr) return nullptr;
  struct slot *slot = call_slot(&call, 0, sockets, &place);
  return slot == nullptr ? nullptr : int_value(env, slot->fd);
}

/*
 * Receives from many sockets, and sends to many, with one call each. The hazard is memory safety:
 * rows come from JavaScript, and each one is checked before it is used.
 */
#include "direct.h"
#include "net/sockets.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#define SEND_BYTES_MAX 0x7ffff000u

static bool call_rows(struct call *call, size_t index, int32_t **rows, size_t *count) {
  if (!call_integers(call, index, rows, count)) return false;
  *count /= ROW;
  return true;
}

void received_from(struct received *into, const struct slot *slot, uint32_t place, bool writable) {
  ssize_t bytes;
  do bytes = direct_recv(slot->fd, into->input + into->at, received_room(into), MSG_DONTWAIT);
  while (bytes < 0 && errno == EINTR);
  int32_t result = (int32_t)(bytes < 0 ? -errno : bytes);
  if (result != -EAGAIN || writable) received_row(into, place, writable, result);
}

/* Adds a row for an event if it has something to report. */
static void take(const struct sockets *sockets, struct received *into, uint32_t place,
                 uint32_t events) {
  const struct slot *slot = &sockets->slots[place];
  bool writable = (events & EPOLLOUT) != 0;
  bool readable = (events & (EPOLLIN | EPOLLERR | EPOLLHUP)) != 0;
  if (readable && (slot->watch & WATCH_READ) == 0) {
    /* The connection broke while not being read, or reading stopped after the kernel was queried.
     */
    bool broken = (events & (EPOLLERR | EPOLLHUP)) != 0;
    if (broken || writable) received_row(into, place, writable, broken ? -ECONNRESET : -EAGAIN);
  } else if (readable && slot->listens) {
    /* Connections are waiting. */
    received_row(into, place, false, 1);
  } else if (readable) received_from(into, slot, place, writable);
  else if (writable) received_row(into, place, true, -EAGAIN);
}

/* The kernel keeps its order, so a tick begins with the sockets that the last one left out. */
static void take_all(struct sockets *sockets, uint32_t found, struct received *into) {
  uint32_t n = sockets->first_event;
  sockets->first_event = 0;
  for (uint32_t taken = 0; taken < found; taken++, n++) {
    if (n >= found) n = 0;
    if (received_room(into) == 0) {
      sockets->first_event = n;
      return;
    }
    uint64_t whose = sockets->events[n].data.u64;
    uint32_t place = (uint32_t)whose;
    if (!slot_in_use(sockets, place) ||
        sockets->slots[place].generation != (uint32_t)(whose >> 32))
      continue;
    uint32_t events = sockets->events[n].events;
    if (sockets->slots[place].tls != nullptr) secure_take(sockets, into, place, events);
    else take(sockets, into, place, events);
  }
}

/*
 * socketsReceive(input, rows, bytesMax): receives at most `bytesMax` from each readable socket
 * while there is room. Returns the number of rows filled.
 */
napi_value sockets_receive(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes input;
  int32_t *rows;
  size_t count;
  uint32_t bytes_max;
  if (!call_begin(&call, env, info, 3) || !call_bytes(&call, 0, &input) ||
      !call_rows(&call, 1, &rows, &count) || !call_u32(&call, 2, &bytes_max))
    return nullptr;
  struct sockets *sockets = call_sockets(&call);
  if (sockets == nullptr) return nullptr;
  if (count == 0 || input.length < ROOM_MIN || input.length > 0x7fffffff || bytes_max == 0) {
    throw_range(env, "no room to receive");
    return nullptr;
  }
  /* A busy tick has already queried the kernel. */
  uint32_t found = sockets->found != 0 ? sockets->found : sockets_ask(sockets);
  sockets->found = 0;
  struct received into = {.input = input.data, .length = input.length, .bytes_max = bytes_max,
                          .rows = rows, .count = count};
  take_all(sockets, found, &into);
  if (into.filled > 0) sockets->turns++;
  return int_value(env, (int64_t)into.filled);
}

static int32_t send_some(const struct slot *slot, const uint8_t *data, uint32_t length) {
  if (slot->tls != nullptr) return tls_send(slot->tls, data, length);
  if (length > SEND_BYTES_MAX) length = SEND_BYTES_MAX;
  ssize_t bytes;
  do bytes = direct_send(slot->fd, data, length, MSG_DONTWAIT | MSG_NOSIGNAL);
  while (bytes < 0 && errno == EINTR);
  return (int32_t)(bytes < 0 ? -errno : bytes);
}

/*
 * socketsSendMany(rows, count, data): sends `data[at, +length)` for each row (slot, at, length,
 * result) and sets the result to the number of bytes sent or a negated errno. If a socket does not
 * take a row completely, its later rows are skipped. A free slot gives -EBADF.
 */
napi_value sockets_send_many(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes data;
  int32_t *rows;
  size_t room;
  uint32_t count;
  if (!call_begin(&call, env, info, 3) || !call_rows(&call, 0, &rows, &room) ||
      !call_u32(&call, 1, &count) || !call_bytes(&call, 2, &data))
    return nullptr;
  struct sockets *sockets = call_sockets(&call);
  if (sockets == nullptr) return nullptr;
  if (count > room) {
    throw_range(env, "range outside the buffer");
    return nullptr;
  }
  uint32_t this_call = ++sockets->send_call;
  for (size_t n = 0; n < count; n++) {
    int32_t *row = rows + ROW * n;
    uint32_t place = (uint32_t)row[0], at = (uint32_t)row[1], length = (uint32_t)row[2];
    if ((uint64_t)at + length > data.length) {
      throw_range(env, "range outside the buffer");
      return nullptr;
    }
    row[3] = -EBADF;
    if (!slot_in_use(sockets, place)) continue;
    struct slot *slot = &sockets->slots[place];
    row[3] = -EAGAIN;
    if (slot->full_in == this_call) continue;
    row[3] = send_some(slot, data.data + at, length);
    if (row[3] != (int32_t)length) slot->full_in = this_call;
  }
  return nullptr;
}

/* socketsSend(slot, data, at, length): the number of bytes sent, or a negated errno. */
napi_value sockets_send(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes data;
  uint32_t place, at, length;
  if (!call_begin(&call, env, info, 4)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  if (sockets == nullptr) return nullptr;
  struct slot *slot = call_slot(&call, 0, sockets, &place);
  if (slot == nullptr || !call_bytes(&call, 1, &data) || !call_u32(&call, 2, &at) ||
      !call_u32(&call, 3, &length))
    return nullptr;
  if ((uint64_t)at + length > data.length) {
    throw_range(env, "range outside the buffer");
    return nullptr;
  }
  return int_value(env, send_some(slot, data.data + at, length));
}

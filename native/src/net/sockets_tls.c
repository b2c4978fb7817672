/*
 * The TLS connections in the set of sockets. Hazard: a handshake costs as much as a hundred
 * requests, and anyone can start one. Each tick therefore has a budget for handshakes. The others
 * stay readable, and are reported again in the next tick.
 *
 * In a crowd, clients time out and retry. So that the budget is not spent on handshakes that never
 * finish, later steps have their own, and none starts for a client that has given up.
 */
#include "net/libssl.h"
#include "net/sockets.h"

#include <errno.h>

#define HANDSHAKES_MAX 16
#define HANDSHAKE_NS_MIN 500000
/* So that a busy node still admits clients, they get this fraction of the time of a long tick. */
#define HANDSHAKE_SHARE 4
/* Later steps get more time, so that handshakes finish faster than they start. */
#define LATER_FACTOR 4

/* The caller watches for a writable socket only for its own output, and not for a handshake's. */
static void watch_unsent(struct sockets *sockets, uint32_t place) {
  struct slot *slot = &sockets->slots[place];
  struct wire *wire = &slot->tls->wire;
  if (slot->flushes == (wire->unsent != nullptr)) return;
  slot->flushes = !slot->flushes;
  int failed = sockets_tell(sockets, place);
  if (failed != 0) wire->error = failed;
}

static int32_t receive(struct tls *tls, struct received *into) {
  return tls_receive(tls, into->input + into->at, received_room(into));
}

static int32_t receive_handshake(struct sockets *sockets, struct tls *tls, struct received *into,
                                 uint32_t events, uint32_t *flags) {
  bool is_first = tls->hello_bytes == 0;
  if (is_first && (events & EPOLLRDHUP) != 0) return -ECONNRESET;
  if (into->first_steps.steps + into->later_steps.steps == 0) {
    uint64_t share = (uv_hrtime() - sockets->handshake_ended_ns) / HANDSHAKE_SHARE;
    into->first_steps.left_ns = share > HANDSHAKE_NS_MIN ? (int64_t)share : HANDSHAKE_NS_MIN;
    into->later_steps.left_ns = LATER_FACTOR * into->first_steps.left_ns;
  }
  struct handshake_budget *budget = is_first ? &into->first_steps : &into->later_steps;
  if (budget->steps == HANDSHAKES_MAX || budget->left_ns <= 0) {
    *flags |= ROW_DEFERRED;
    return -EAGAIN;
  }
  uint64_t began = uv_hrtime();
  int32_t result = receive(tls, into);
  sockets->handshake_ended_ns = uv_hrtime();
  budget->left_ns -= (int64_t)(sockets->handshake_ended_ns - began);
  budget->steps++;
  return result;
}

void secure_take(struct sockets *sockets, struct received *into, uint32_t place, uint32_t events) {
  struct slot *slot = &sockets->slots[place];
  struct tls *tls = slot->tls;
  bool was_established = tls->is_established;
  bool broken = (events & (EPOLLERR | EPOLLHUP)) != 0;
  uint32_t flags = 0;
  if ((events & EPOLLOUT) != 0) {
    wire_resume(&tls->wire);
    if ((slot->watch & WATCH_WRITE) != 0) flags |= ROW_WRITABLE;
  }
  int32_t result = broken ? -ECONNRESET : -EAGAIN;
  if ((slot->watch & WATCH_READ) != 0 && (broken || (events & EPOLLIN) != 0))
    result = was_established ? receive(tls, into)
                             : receive_handshake(sockets, tls, into, events, &flags);
  watch_unsent(sockets, place);
  if (result <= 0 && tls->wire.error != 0) result = tls->wire.error;
  if (tls->is_established != was_established) flags |= ROW_ESTABLISHED;
  if (tls_buffer_bytes(tls) != slot->reported_bytes) flags |= ROW_RESIZED;
  if (result != -EAGAIN || flags != 0) received_row(into, place, flags, result);
}

/*
 * socketsSecure(slot, context): makes an accepted connection expect a TLS handshake. Returns 0 or a
 * negated errno.
 */
napi_value sockets_secure(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place;
  if (!call_begin(&call, env, info, 2)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  struct slot *slot = sockets == nullptr ? nullptr : call_slot(&call, 0, sockets, &place);
  struct key *context = slot == nullptr ? nullptr : call_key(&call, 1, KEY_TLS);
  if (context == nullptr) return nullptr;
  if (slot->listens || slot->tls != nullptr) return int_value(env, -EINVAL);
  slot->tls = tls_open(tls_context_of(context), &sockets->wire, slot->fd);
  return int_value(env, slot->tls == nullptr ? -ENOMEM : 0);
}

/* socketsTlsBytes(slot): the size of the connection's TLS buffers. */
napi_value sockets_tls_bytes(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place;
  if (!call_begin(&call, env, info, 1)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  struct slot *slot = sockets == nullptr ? nullptr : call_slot(&call, 0, sockets, &place);
  if (slot == nullptr) return nullptr;
  slot->reported_bytes = slot->tls == nullptr ? 0 : tls_buffer_bytes(slot->tls);
  return int_value(env, (int64_t)slot->reported_bytes);
}

/* socketsCertificate(slot): the client's verified certificate in DER format, or null. */
napi_value sockets_certificate(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place;
  if (!call_begin(&call, env, info, 1)) return nullptr;
  struct sockets *sockets = call_sockets(&call);
  struct slot *slot = sockets == nullptr ? nullptr : call_slot(&call, 0, sockets, &place);
  if (slot == nullptr) return nullptr;
  bool is_established = slot->tls != nullptr && slot->tls->is_established;
  const X509 *certificate = is_established ? SSL_get0_peer_certificate(slot->tls->ssl) : nullptr;
  napi_value result = nullptr;
  if (certificate == nullptr) return napi_get_null(env, &result) == napi_ok ? result : nullptr;
  uint8_t *encoded = nullptr;
  int length = i2d_X509(certificate, &encoded);
  if (length <= 0 ||
      napi_create_buffer_copy(env, (size_t)length, encoded, nullptr, &result) != napi_ok)
    throw_range(env, "there is no memory for the certificate");
  OPENSSL_free(encoded);
  ERR_clear_error();
  return result;
}

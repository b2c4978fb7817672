/*
 * One TLS connection (RFC 8446 and RFC 5246). This code runs before authentication. Hazards:
 *
 * - epoll does not know about bytes inside OpenSSL. A receive therefore takes no more from the
 *   kernel than it can deliver, and decrypts all of it. Only an incomplete record stays behind.
 * - OpenSSL's error queue is shared with node:crypto. An entry that either side leaves there would
 *   make an unrelated operation of the other side fail.
 * - OpenSSL must not be used again after a fatal error, so `wire.error` is never reset.
 */
#include "net/tls.h"
#include "net/libssl.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <uv.h>

/* A KeyUpdate is cheap to send and costly to receive. Clients need one in millions of records. */
#define UPDATES_PER_SECOND_MAX 32
/* A fast reader of a long reply must not keep the thread from serving others. */
#define SEND_BYTES_MAX (4 * 1024 * 1024)

/* A connection counts as busy after this many receives. */
#define BUSY_RECEIVES 64

/* OpenSSL's buffers for one record and one short handshake message. */
#define INCOMPLETE_BYTES (40 * 1024)
/* Its buffers during a handshake, and the factor by which parsed messages grow. */
#define HANDSHAKE_BYTES (48 * 1024)
#define PARSED_FACTOR 8
/* What it may allocate as soon as a header announces the longest handshake message. */
#define MESSAGE_BYTES_MAX (176 * 1024)
/* OpenSSL keeps the lists of a ClientHello. Up to this length, they are part of the fixed state. */
#define USUAL_HELLO_BYTES (8 * 1024)

static void clear_errors(void) {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

static bool may_update_keys(struct tls *tls) {
  uint64_t now = uv_hrtime();
  if (now - tls->updates_since_ns > 1000000000) {
    tls->updates_since_ns = now;
    tls->updates = 0;
  }
  return ++tls->updates <= UPDATES_PER_SECOND_MAX;
}

/* OpenSSL reports each record header, and each complete message other than application data. */
static void on_message(int is_sent, int, int type, const void *message, size_t length,
                       SSL *ssl, void *data) {
  struct tls *tls = data;
  const uint8_t *bytes = message;
  if (is_sent) {
    /* OpenSSL declines a renegotiation with a mere warning, however often the client asks. */
    if (type == SSL3_RT_ALERT && length == 2 && bytes[1] == SSL_AD_NO_RENEGOTIATION)
      tls->wire.error = -EPROTO;
  } else if (type == SSL3_RT_HEADER) {
    tls->is_incomplete = true;
  } else if (type == SSL3_RT_HANDSHAKE) {
    tls->is_incomplete = SSL_has_pending(ssl);
    if (length > 0 && bytes[0] == SSL3_MT_CLIENT_HELLO) tls->hello_bytes += length;
    if (tls->is_established && !may_update_keys(tls)) tls->wire.error = -EPROTO;
  }
}

struct tls *tls_open(SSL_CTX *context, struct wire_buffers *shared, int fd) {
  struct tls *tls = calloc(1, sizeof *tls);
  if (tls == nullptr) return nullptr;
  tls->wire = (struct wire){.shared = shared, .fd = fd};
  tls->ssl = SSL_new(context);
  BIO *bio = tls->ssl == nullptr ? nullptr : wire_bio(&tls->wire);
  if (bio == nullptr) {
    tls_close(tls, false);
    return nullptr;
  }
  SSL_set_bio(tls->ssl, bio, bio);
  SSL_set_msg_callback(tls->ssl, on_message);
  SSL_set_msg_callback_arg(tls->ssl, tls);
  SSL_set_accept_state(tls->ssl);
  return tls;
}

/* Sends OpenSSL's alert, if there is one, and makes every later call fail. */
static void fail(struct tls *tls) {
  wire_flush(&tls->wire);
  tls->wire.error = -EPROTO;
}

/* OpenSSL has checked this already, unless the cipher suite is one without certificates. */
static bool is_client_trusted(const SSL *ssl) {
  if (SSL_get0_peer_certificate(ssl) != nullptr) return SSL_get_verify_result(ssl) == X509_V_OK;
  return (SSL_get_verify_mode(ssl) & SSL_VERIFY_FAIL_IF_NO_PEER_CERT) == 0;
}

static void continue_handshake(struct tls *tls) {
  tls->handshake_bytes += tls->wire.shared->input_end;
  int result = SSL_do_handshake(tls->ssl);
  if (result == 1 && is_client_trusted(tls->ssl)) tls->is_established = true;
  else if (SSL_get_error(tls->ssl, result) != SSL_ERROR_WANT_READ) fail(tls);
  clear_errors();
}

static void leave_busy(struct tls *tls) {
  if (tls->busy_place != nullptr) *tls->busy_place = nullptr;
  tls->busy_place = nullptr;
  tls->receives = 0;
}

/*
 * OpenSSL otherwise allocates, zeroes and frees a buffer for each record. The connection that has
 * been in the ring for longest gives up its place, and returns if it is still busy.
 */
static void enter_busy(struct tls *tls) {
  struct wire_buffers *shared = tls->wire.shared;
  struct tls **place = &shared->busy[shared->next_busy++ % TLS_BUSY_MAX];
  struct tls *former = *place;
  if (former != nullptr) {
    leave_busy(former);
    SSL_set_mode(former->ssl, SSL_MODE_RELEASE_BUFFERS);
    if (!former->is_incomplete && former->wire.error == 0) SSL_free_buffers(former->ssl);
  }
  SSL_clear_mode(tls->ssl, SSL_MODE_RELEASE_BUFFERS);
  /* Since OpenSSL 3.2, only setting a mode passes the modes on to the record layer. */
  SSL_set_mode(tls->ssl, 0);
  tls->busy_place = place;
  *place = tls;
}

/* Decrypts all received records. Returns the length of their plaintext. */
static size_t decrypt(struct tls *tls, uint8_t *to, size_t room) {
  const struct wire_buffers *shared = tls->wire.shared;
  size_t total = 0;
  while (shared->input_at < shared->input_end) {
    size_t length;
    tls->is_incomplete = SSL_read_ex(tls->ssl, to + total, room - total, &length) != 1;
    if (tls->is_incomplete) {
      int reason = SSL_get_error(tls->ssl, 0);
      if (reason == SSL_ERROR_ZERO_RETURN) tls->has_ended = true;
      else if (reason != SSL_ERROR_WANT_READ || shared->input_at < shared->input_end) fail(tls);
      clear_errors();
      break;
    }
    total += length;
  }
  return total;
}

int32_t tls_receive(struct tls *tls, uint8_t *to, size_t room) {
  struct wire *wire = &tls->wire;
  if (wire->error != 0 || tls->has_ended) return wire->error;
  if (room <= TLS_RECORD_BYTES) return -ENOBUFS;
  /* The first byte may complete a whole record. All other records shrink when decrypted. */
  int32_t received = wire_receive(wire, room - TLS_RECORD_BYTES);
  if (received <= 0) return received;
  clear_errors();
  if (!tls->is_established) continue_handshake(tls);
  else if (tls->busy_place == nullptr && ++tls->receives == BUSY_RECEIVES) enter_busy(tls);
  size_t total = tls->is_established ? decrypt(tls, to, room) : 0;
  wire->shared->input_at = wire->shared->input_end = 0;
  if (wire->error != 0) {
    wire->shared->output_end = 0;
    OPENSSL_cleanse(to, total);
    return wire->error;
  }
  wire_flush(wire);
  /* Keep the socket readable, so that the next receive reports what followed this plaintext. */
  if (total > 0 && (tls->has_ended || wire->error != 0)) shutdown(wire->fd, SHUT_RD);
  if (total > 0) return (int32_t)total;
  return wire->error != 0 || tls->has_ended ? wire->error : -EAGAIN;
}

/*
 * Each byte of ciphertext that waits for the socket holds back one byte of the result. The caller
 * thus sees a slow reader's progress, and does not close the socket before everything is sent.
 */
int32_t tls_send(struct tls *tls, const uint8_t *data, size_t length) {
  struct wire *wire = &tls->wire;
  if (!tls->is_established) return -ENOTCONN;
  if (length > SEND_BYTES_MAX) length = SEND_BYTES_MAX;
  size_t encrypted = tls->unreported;
  while (encrypted < length && wire->unsent == nullptr && wire->error == 0) {
    size_t batch = length - encrypted < TLS_BATCH_BYTES ? length - encrypted : TLS_BATCH_BYTES;
    size_t written = 0;
    if (SSL_write_ex(tls->ssl, data + encrypted, batch, &written) != 1) {
      fail(tls);
      clear_errors();
    }
    encrypted += written;
    wire_flush(wire);
  }
  if (wire->error != 0) return wire->error;
  size_t waiting = wire->unsent_end - wire->unsent_at;
  size_t sent = encrypted > waiting ? encrypted - waiting : 0;
  if (sent > length) sent = length;
  tls->unreported = encrypted - sent;
  return sent == 0 && length > 0 ? -EAGAIN : (int32_t)sent;
}

size_t tls_buffer_bytes(const struct tls *tls) {
  size_t bytes = tls->wire.unsent_end;
  if (tls->is_established) {
    if (tls->hello_bytes > USUAL_HELLO_BYTES) bytes += PARSED_FACTOR * tls->hello_bytes;
    return bytes + (tls->is_incomplete ? INCOMPLETE_BYTES : 0);
  }
  if (tls->handshake_bytes == 0) return 0;
  bytes += HANDSHAKE_BYTES + PARSED_FACTOR * tls->handshake_bytes;
  return bytes + (tls->is_incomplete ? MESSAGE_BYTES_MAX : 0);
}

void tls_shutdown(struct tls *tls) {
  if (tls == nullptr || !tls->is_established || tls->wire.error != 0) return;
  SSL_shutdown(tls->ssl);
  clear_errors();
  wire_flush(&tls->wire);
}

void tls_close(struct tls *tls, bool orderly) {
  if (tls == nullptr) return;
  struct wire *wire = &tls->wire;
  if (orderly && tls->is_established && wire->error == 0) {
    tls_shutdown(tls);
    /* An unread close_notify would make close(2) reset the connection and discard the replies. */
    if (!tls->has_ended) wire_receive(wire, TLS_BATCH_BYTES);
    wire->shared->input_end = 0;
  }
  leave_busy(tls);
  SSL_free(tls->ssl);
  clear_errors();
  free(wire->unsent);
  free(tls);
}

/*
 * The server side of TLS on a non-blocking socket: tls_context.c configures OpenSSL, tls.c runs one
 * connection, and tls_wire.c moves its ciphertext. Only OpenSSL parses what a client sends. See
 * docs/design/encryption.md#tls.
 */
#ifndef STRONGROOM_TLS_H
#define STRONGROOM_TLS_H

#include "addon.h"

#include <openssl/bio.h>

/* The most plaintext in one record (RFC 8446, section 5.1). */
#define TLS_RECORD_BYTES (16 * 1024)
/* The most plaintext that is encrypted for one system call. */
#define TLS_BATCH_BYTES (4 * TLS_RECORD_BYTES)

/* The number of connections for which OpenSSL keeps its buffers between requests. */
#define TLS_BUSY_MAX 256

/* Ciphertext buffers that all connections of a thread share. They are empty between calls. */
struct wire_buffers {
  BIO_METHOD *method; /* null until first used. */
  size_t input_at, input_end, output_end;
  uint8_t input[TLS_BATCH_BYTES];
  uint8_t output[TLS_BATCH_BYTES + 1024];
  /* The connections that have most recently turned out to be busy, as a ring. */
  struct tls *busy[TLS_BUSY_MAX];
  uint32_t next_busy;
};

/* The socket below one TLS connection. */
struct wire {
  struct wire_buffers *shared;
  int fd;
  int error; /* 0, or the negated errno with which the connection has failed for good. */
  /* `unsent[unsent_at, unsent_end)` waits for the socket. null if nothing does. */
  uint8_t *unsent;
  size_t unsent_at, unsent_end;
};

/* Returns a BIO that reads what `wire_receive` has received, and whose writes never block. */
BIO *wire_bio(struct wire *wire);
/* Receives at most `bytes_max` into the shared input. Returns as recv, with a negated errno. */
int32_t wire_receive(struct wire *wire, size_t bytes_max);
/* Empties the shared output. What the socket does not take is added to `unsent`. */
void wire_flush(struct wire *wire);
/* Sends as much of `unsent` as the socket takes. */
void wire_resume(struct wire *wire);

struct tls {
  SSL *ssl;
  struct wire wire;
  bool is_established; /* The handshake is complete, and the client's certificate is valid. */
  bool has_ended;      /* The client has sent close_notify. */
  bool is_incomplete;  /* OpenSSL may be holding a part of a record or of a handshake message. */
  size_t handshake_bytes; /* Received before the connection was established. */
  size_t hello_bytes;     /* The length of its ClientHello messages. */
  size_t unreported;      /* Plaintext that is encrypted, but not yet reported as sent. */
  uint64_t updates_since_ns;
  uint32_t updates; /* KeyUpdate messages since that time. */
  uint32_t receives;       /* Since it was established, or has last left the ring of busy ones. */
  struct tls **busy_place; /* null unless it is in that ring. */
};

/* `key` must be of kind KEY_TLS. */
SSL_CTX *tls_context_of(const struct key *key);

/* Returns null if there is no memory. The connection keeps the context alive. */
struct tls *tls_open(SSL_CTX *context, struct wire_buffers *shared, int fd);
/* Like recv, with a negated errno. `room` must exceed TLS_RECORD_BYTES. */
int32_t tls_receive(struct tls *tls, uint8_t *to, size_t room);
/*
 * Like send, with a negated errno. If some bytes were not sent, call `wire_resume` when the socket
 * is writable, and then offer the same bytes again.
 */
int32_t tls_send(struct tls *tls, const uint8_t *data, size_t length);
/* An estimate of the connection's buffers, including OpenSSL's. It is usually 0 when idle. */
size_t tls_buffer_bytes(const struct tls *tls);
/* Sends close_notify. The connection can still receive. Accepts null. */
void tls_shutdown(struct tls *tls);
/* Frees the connection, but leaves its socket open. Accepts null. */
void tls_close(struct tls *tls, bool orderly);

#endif

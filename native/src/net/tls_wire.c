/*
 * Moves ciphertext between OpenSSL and a socket. OpenSSL reads from and writes to memory, so that
 * several records need only one system call, and so that it never has to repeat a write. Hazard:
 * the buffers are shared, so a caller must empty both before it turns to another connection.
 */
#include "direct.h"
#include "net/tls.h"

#include <errno.h>
#include <stdlib.h>

/* More than a batch, and more than a handshake with the longest chain that clients accept. */
#define UNSENT_BYTES_MAX (1024 * 1024)

int32_t wire_receive(struct wire *wire, size_t bytes_max) {
  struct wire_buffers *shared = wire->shared;
  if (bytes_max > sizeof shared->input) bytes_max = sizeof shared->input;
  ssize_t bytes;
  do bytes = direct_recv(wire->fd, shared->input, bytes_max, MSG_DONTWAIT);
  while (bytes < 0 && errno == EINTR);
  if (bytes < 0) return -errno;
  shared->input_at = 0;
  shared->input_end = (size_t)bytes;
  return (int32_t)bytes;
}

/* Returns the number of bytes that the socket has taken. */
static size_t send_some(struct wire *wire, const uint8_t *data, size_t length) {
  ssize_t bytes;
  do bytes = direct_send(wire->fd, data, length, MSG_DONTWAIT | MSG_NOSIGNAL);
  while (bytes < 0 && errno == EINTR);
  if (bytes < 0 && errno != EAGAIN) wire->error = -errno;
  return bytes < 0 ? 0 : (size_t)bytes;
}

static void keep(struct wire *wire, const uint8_t *data, size_t length) {
  size_t end = wire->unsent_end + length;
  uint8_t *grown = end > UNSENT_BYTES_MAX ? nullptr : realloc(wire->unsent, end);
  if (grown == nullptr) {
    wire->error = -ENOMEM;
    return;
  }
  memcpy(grown + wire->unsent_end, data, length);
  wire->unsent = grown;
  wire->unsent_end = end;
}

void wire_flush(struct wire *wire) {
  struct wire_buffers *shared = wire->shared;
  size_t length = shared->output_end;
  shared->output_end = 0;
  if (length == 0 || wire->error != 0) return;
  size_t sent = wire->unsent == nullptr ? send_some(wire, shared->output, length) : 0;
  if (sent < length && wire->error == 0) keep(wire, shared->output + sent, length - sent);
}

void wire_resume(struct wire *wire) {
  if (wire->unsent == nullptr || wire->error != 0) return;
  size_t length = wire->unsent_end - wire->unsent_at;
  wire->unsent_at += send_some(wire, wire->unsent + wire->unsent_at, length);
  if (wire->unsent_at < wire->unsent_end) return;
  free(wire->unsent);
  wire->unsent = nullptr;
  wire->unsent_at = wire->unsent_end = 0;
}

static int bio_read(BIO *bio, char *to, size_t room, size_t *length) {
  struct wire *wire = BIO_get_data(bio);
  struct wire_buffers *shared = wire->shared;
  size_t left = wire->error != 0 ? 0 : shared->input_end - shared->input_at;
  *length = left < room ? left : room;
  if (*length == 0) {
    BIO_set_retry_read(bio);
    return 0;
  }
  BIO_clear_retry_flags(bio);
  memcpy(to, shared->input + shared->input_at, *length);
  shared->input_at += *length;
  return 1;
}

static int bio_write(BIO *bio, const char *from, size_t length, size_t *written) {
  struct wire *wire = BIO_get_data(bio);
  struct wire_buffers *shared = wire->shared;
  BIO_clear_retry_flags(bio);
  for (*written = 0; *written < length;) {
    if (shared->output_end == sizeof shared->output) wire_flush(wire);
    size_t room = sizeof shared->output - shared->output_end;
    size_t part = length - *written < room ? length - *written : room;
    memcpy(shared->output + shared->output_end, from + *written, part);
    shared->output_end += part;
    *written += part;
  }
  return 1;
}

static long bio_control(BIO *, int command, long, void *) {
  return command == BIO_CTRL_FLUSH;
}

BIO *wire_bio(struct wire *wire) {
  struct wire_buffers *shared = wire->shared;
  if (shared->method == nullptr) {
    shared->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "wire");
    if (shared->method == nullptr) return nullptr;
    BIO_meth_set_read_ex(shared->method, bio_read);
    BIO_meth_set_write_ex(shared->method, bio_write);
    BIO_meth_set_ctrl(shared->method, bio_control);
  }
  BIO *bio = BIO_new(shared->method);
  if (bio == nullptr) return nullptr;
  BIO_set_data(bio, wire);
  BIO_set_init(bio, 1);
  return bio;
}

/*
 * HMAC-SHA-256 (RFC 2104, FIPS 180-4) through EVP_MAC(3). A context keeps the hash states after the
 * inner and outer pad, so that a short message needs two blocks of SHA-256 instead of four.
 */
#include "addon.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#define HASH_BYTES 32

struct mac_key {
  struct key base;
  EVP_MAC_CTX *context;
};

/* OpenSSL zeroes the key and the hash states. */
static void mac_free(struct key *base) {
  EVP_MAC_CTX_free(((struct mac_key *)base)->context);
  free(base);
}

/* mac(key): returns the index of the new key. */
napi_value mac_new(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes secret;
  if (!call_begin(&call, env, info, 1) || !call_bytes(&call, 0, &secret)) return nullptr;
  struct mac_key *key = calloc(1, sizeof *key);
  EVP_MAC *hmac = EVP_MAC_fetch(nullptr, OSSL_MAC_NAME_HMAC, nullptr);
  if (key != nullptr && hmac != nullptr) key->context = EVP_MAC_CTX_new(hmac);
  EVP_MAC_free(hmac);
  char digest[] = OSSL_DIGEST_NAME_SHA2_256;
  const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                               OSSL_PARAM_construct_end()};
  /* For OpenSSL, null is not an empty key. */
  const uint8_t *bytes = secret.length > 0 ? secret.data : (const uint8_t *)"";
  if (key == nullptr || key->context == nullptr ||
      !EVP_MAC_init(key->context, bytes, secret.length, params)) {
    if (key != nullptr) mac_free(&key->base);
    throw_plain(env, "OpenSSL cannot create an HMAC key");
    return nullptr;
  }
  key->base.kind = KEY_MAC;
  key->base.destroy = mac_free;
  return key_add(env, call.state, &key->base);
}

void mac_sign_into(const struct key *base, const uint8_t *data, size_t length, uint8_t *out,
                   size_t out_length) {
  EVP_MAC_CTX *context = ((const struct mac_key *)base)->context;
  uint8_t hash[HASH_BYTES];
  size_t written;
  /* Only a lack of memory makes these fail. A wrong MAC must never reach the disk. */
  if (!EVP_MAC_init(context, nullptr, 0, nullptr) || !EVP_MAC_update(context, data, length) ||
      !EVP_MAC_final(context, hash, &written, HASH_BYTES))
    napi_fatal_error("mac", NAPI_AUTO_LENGTH, "OpenSSL cannot compute an HMAC", NAPI_AUTO_LENGTH);
  memcpy(out, hash, out_length);
  OPENSSL_cleanse(hash, sizeof hash);
}

static bool range_fits(size_t length, uint64_t at, uint64_t wanted) {
  return at + wanted <= length;
}

struct mac_call {
  struct key *key;
  struct bytes data, out;
  uint32_t out_at, out_length;
};

/* Reads the common arguments of sign and signMany: the key, the data, and the output buffer. */
static bool mac_begin(struct call *call, struct mac_call *mac) {
  mac->key = call_key(call, 0, KEY_MAC);
  if (mac->key == nullptr || !call_bytes(call, 1, &mac->data) || !call_bytes(call, 4, &mac->out) ||
      !call_u32(call, 5, &mac->out_at) || !call_u32(call, 6, &mac->out_length))
    return false;
  if (mac->out_length < 1 || mac->out_length > HASH_BYTES)
    return throw_range(call->env, "a MAC has 1..32 bytes");
  return true;
}

/* sign(key, data, at, length, out, outAt, outLength) */
napi_value mac_sign(napi_env env, napi_callback_info info) {
  struct call call;
  struct mac_call mac;
  uint32_t at, length;
  if (!call_begin(&call, env, info, 7) || !mac_begin(&call, &mac) || !call_u32(&call, 2, &at) ||
      !call_u32(&call, 3, &length))
    return nullptr;
  if (!range_fits(mac.data.length, at, length) ||
      !range_fits(mac.out.length, mac.out_at, mac.out_length))
    throw_range(env, "range outside the buffer");
  else
    mac_sign_into(mac.key, mac.data.data + at, length, mac.out.data + mac.out_at, mac.out_length);
  return nullptr;
}

/*
 * signMany(key, data, table, count, out, outAt, outLength): row i is at, length. The table may be
 * shared memory that another thread changes, so each row is checked again when it is used.
 */
napi_value mac_sign_many(napi_env env, napi_callback_info info) {
  struct call call;
  struct mac_call mac;
  const uint32_t *rows;
  size_t row_count;
  uint32_t count;
  if (!call_begin(&call, env, info, 7) || !mac_begin(&call, &mac) ||
      !call_table(&call, 2, &rows, &row_count) || !call_u32(&call, 3, &count))
    return nullptr;
  if ((uint64_t)count * 2 > row_count) {
    throw_range(env, "table shorter than its count");
    return nullptr;
  }
  const volatile uint32_t *table = rows;
  bool fits = range_fits(mac.out.length, mac.out_at, (uint64_t)mac.out_length * count);
  for (size_t row = 0; fits && row < (size_t)count * 2; row += 2)
    fits = range_fits(mac.data.length, table[row], table[row + 1]);
  uint8_t *out = mac.out.data + mac.out_at;
  for (size_t i = 0; fits && i < count; i++, out += mac.out_length) {
    uint32_t at = table[i * 2], length = table[i * 2 + 1];
    fits = range_fits(mac.data.length, at, length);
    if (fits) mac_sign_into(mac.key, mac.data.data + at, length, out, mac.out_length);
  }
  if (!fits) throw_range(env, "range outside the buffer");
  return nullptr;
}

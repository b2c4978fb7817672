/*
 * AES-256-GCM (NIST SP 800-38D) with the OpenSSL that Node exports. A key keeps one context for
 * encryption and one for decryption, because expanding an AES key and creating a context cost more
 * than encrypting a kilobyte.
 *
 * Layout in the caller's buffer, from `at`: AAD | nonce 12 | text | tag 16. The authenticated data
 * is the key's static prefix followed by that AAD. Everything happens in place, except that
 * sealFrom reads its text from another buffer.
 */
#include "addon.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <stdlib.h>
#include <string.h>

#define KEY_BYTES 32
#define NONCE_BYTES 12
#define TAG_BYTES 16
#define PREFIX_BYTES_MAX 256
/* An AAD up to this length is joined with the prefix, which saves one EVP call. */
#define JOINED_BYTES_MAX 256
/* EVP takes lengths as int. */
#define TEXT_BYTES_MAX 0x7fffffffu

struct aead_key {
  struct key base;
  EVP_CIPHER_CTX *sealer;
  EVP_CIPHER_CTX *opener;
  size_t prefix_length;
  /* The static prefix, followed by room for the AAD of the current call. */
  uint8_t aad[PREFIX_BYTES_MAX + JOINED_BYTES_MAX];
};

static void aead_free(struct key *base) {
  struct aead_key *key = (struct aead_key *)base;
  /* The contexts hold the key schedule. Freeing them zeroes it. */
  EVP_CIPHER_CTX_free(key->sealer);
  EVP_CIPHER_CTX_free(key->opener);
  OPENSSL_cleanse(key, sizeof *key);
  free(key);
}

/* aead(key 32, prefix): returns the index of the new key. */
napi_value aead_new(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes secret, prefix;
  if (!call_begin(&call, env, info, 2) || !call_bytes(&call, 0, &secret) ||
      !call_bytes(&call, 1, &prefix))
    return nullptr;
  if (secret.length != KEY_BYTES) {
    throw_range(env, "an AES-256 key has 32 bytes");
    return nullptr;
  }
  if (prefix.length > PREFIX_BYTES_MAX) {
    throw_range(env, "AAD prefix above 256 bytes");
    return nullptr;
  }
  struct aead_key *key = calloc(1, sizeof *key);
  if (key == nullptr) {
    throw_plain(env, "out of memory");
    return nullptr;
  }
  key->base.kind = KEY_AEAD;
  key->base.destroy = aead_free;
  key->prefix_length = prefix.length;
  if (prefix.length > 0) memcpy(key->aad, prefix.data, prefix.length);
  key->sealer = EVP_CIPHER_CTX_new();
  key->opener = EVP_CIPHER_CTX_new();
  const EVP_CIPHER *cipher = EVP_aes_256_gcm();
  if (key->sealer == nullptr || key->opener == nullptr ||
      EVP_EncryptInit_ex(key->sealer, cipher, nullptr, secret.data, nullptr) != 1 ||
      EVP_DecryptInit_ex(key->opener, cipher, nullptr, secret.data, nullptr) != 1) {
    aead_free(&key->base);
    throw_plain(env, "AES-256-GCM is not available");
    return nullptr;
  }
  return key_add(env, call.state, &key->base);
}

/* Returns true if the whole layout fits into `length` bytes. Sums of u32 values do not overflow
 * u64. */
static bool layout_fits(size_t length, uint32_t at, uint32_t aad, uint32_t text) {
  uint64_t end = (uint64_t)at + aad + NONCE_BYTES + text + TAG_BYTES;
  return aad <= TEXT_BYTES_MAX && text <= TEXT_BYTES_MAX && end <= length;
}

/* EVP takes AAD as an update without output, for both directions. */
static bool authenticate(struct aead_key *key, EVP_CIPHER_CTX *context, const uint8_t *aad,
                         size_t length) {
  int written = 0;
  bool joined = length <= JOINED_BYTES_MAX;
  size_t first = key->prefix_length + (joined ? length : 0);
  if (joined) memcpy(key->aad + key->prefix_length, aad, length);
  if (first > 0 && EVP_CipherUpdate(context, nullptr, &written, key->aad, (int)first) != 1)
    return false;
  return joined || EVP_CipherUpdate(context, nullptr, &written, aad, (int)length) == 1;
}

/* `source` is the plaintext: either its place in the layout or a separate buffer. */
static bool seal_from(struct aead_key *key, uint8_t *aad, size_t aad_length,
                      const uint8_t *source, size_t text_length) {
  EVP_CIPHER_CTX *context = key->sealer;
  uint8_t *nonce = aad + aad_length;
  uint8_t *text = nonce + NONCE_BYTES;
  uint8_t *tag = text + text_length;
  int written = 0;
  if (EVP_EncryptInit_ex(context, nullptr, nullptr, nullptr, nonce) != 1 ||
      !authenticate(key, context, aad, aad_length))
    return false;
  if (text_length > 0 &&
      EVP_EncryptUpdate(context, text, &written, source, (int)text_length) != 1)
    return false;
  /* Same as EVP_CTRL_AEAD_GET_TAG, but faster. */
  OSSL_PARAM wanted[2] = {
      OSSL_PARAM_construct_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, tag, TAG_BYTES),
      OSSL_PARAM_construct_end(),
  };
  return EVP_EncryptFinal_ex(context, tag, &written) == 1 &&
         EVP_CIPHER_CTX_get_params(context, wanted) == 1;
}

static bool seal_one(struct aead_key *key, uint8_t *aad, size_t aad_length, size_t text_length) {
  return seal_from(key, aad, aad_length, aad + aad_length + NONCE_BYTES, text_length);
}

/* sealFrom(key, buffer, at, aadLength, textLength, source, sourceAt) */
napi_value aead_seal_from(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes buffer, source;
  uint32_t at, aad, text, source_at;
  if (!call_begin(&call, env, info, 7)) return nullptr;
  struct key *key = call_key(&call, 0, KEY_AEAD);
  if (key == nullptr || !call_bytes(&call, 1, &buffer) || !call_u32(&call, 2, &at) ||
      !call_u32(&call, 3, &aad) || !call_u32(&call, 4, &text) ||
      !call_bytes(&call, 5, &source) || !call_u32(&call, 6, &source_at))
    return nullptr;
  if (!layout_fits(buffer.length, at, aad, text) ||
      (uint64_t)source_at + text > source.length)
    throw_range(env, "sealed layout outside the buffer");
  else if (!seal_from((struct aead_key *)key, buffer.data + at, aad, source.data + source_at, text))
    throw_plain(env, "AES-256-GCM failed");
  return nullptr;
}

/* seal(key, buffer, at, aadLength, textLength) */
napi_value aead_seal(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes buffer;
  uint32_t at, aad, text;
  if (!call_begin(&call, env, info, 5)) return nullptr;
  struct key *key = call_key(&call, 0, KEY_AEAD);
  if (key == nullptr || !call_bytes(&call, 1, &buffer) || !call_u32(&call, 2, &at) ||
      !call_u32(&call, 3, &aad) || !call_u32(&call, 4, &text))
    return nullptr;
  if (!layout_fits(buffer.length, at, aad, text))
    throw_range(env, "sealed layout outside the buffer");
  else if (!seal_one((struct aead_key *)key, buffer.data + at, aad, text))
    throw_plain(env, "AES-256-GCM failed");
  return nullptr;
}

/*
 * sealMany(key, buffer, table, count): row i of the table is at, aadLength, textLength. The table
 * may be shared memory that another thread changes, so each row is copied and checked again when it
 * is used.
 */
napi_value aead_seal_many(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes buffer;
  const uint32_t *rows;
  size_t length;
  uint32_t count;
  if (!call_begin(&call, env, info, 4)) return nullptr;
  struct key *key = call_key(&call, 0, KEY_AEAD);
  if (key == nullptr || !call_bytes(&call, 1, &buffer) || !call_table(&call, 2, &rows, &length) ||
      !call_u32(&call, 3, &count))
    return nullptr;
  if ((uint64_t)count * 3 > length) {
    throw_range(env, "table shorter than its count");
    return nullptr;
  }
  const volatile uint32_t *table = rows;
  for (size_t row = 0; row < (size_t)count * 3; row += 3)
    if (!layout_fits(buffer.length, table[row], table[row + 1], table[row + 2])) {
      throw_range(env, "sealed layout outside the buffer");
      return nullptr;
    }
  for (size_t row = 0; row < (size_t)count * 3; row += 3) {
    uint32_t at = table[row], aad = table[row + 1], text = table[row + 2];
    if (!layout_fits(buffer.length, at, aad, text) ||
        !seal_one((struct aead_key *)key, buffer.data + at, aad, text)) {
      throw_plain(env, "AES-256-GCM failed");
      return nullptr;
    }
  }
  return nullptr;
}

static bool open_one(struct aead_key *key, uint8_t *aad, size_t aad_length, size_t text_length) {
  EVP_CIPHER_CTX *context = key->opener;
  uint8_t *nonce = aad + aad_length;
  uint8_t *text = nonce + NONCE_BYTES;
  uint8_t *tag = text + text_length;
  int written = 0;
  if (EVP_DecryptInit_ex(context, nullptr, nullptr, nullptr, nonce) != 1 ||
      !authenticate(key, context, aad, aad_length))
    return false;
  if (text_length > 0 &&
      EVP_DecryptUpdate(context, text, &written, text, (int)text_length) != 1)
    return false;
  return EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1 &&
         EVP_DecryptFinal_ex(context, tag, &written) == 1;
}

/* open(key, buffer, at, aadLength, textLength): returns true, or false with the text zeroed. */
napi_value aead_open(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes buffer;
  uint32_t at, aad, text;
  napi_value result = nullptr;
  if (!call_begin(&call, env, info, 5)) return nullptr;
  struct key *key = call_key(&call, 0, KEY_AEAD);
  if (key == nullptr || !call_bytes(&call, 1, &buffer) || !call_u32(&call, 2, &at) ||
      !call_u32(&call, 3, &aad) || !call_u32(&call, 4, &text))
    return nullptr;
  if (!layout_fits(buffer.length, at, aad, text)) {
    throw_range(env, "sealed layout outside the buffer");
    return nullptr;
  }
  bool opened = open_one((struct aead_key *)key, buffer.data + at, aad, text);
  if (!opened) memset(buffer.data + at + aad + NONCE_BYTES, 0, text);
  napi_get_boolean(env, opened, &result);
  return result;
}

/* Integers per row of openMany: key, at, aadLength, textLength, result. */
#define OPEN_ROW 5

/* Returns the row's key if its layout fits, else null. */
static struct aead_key *opening(struct state *state, size_t length, const uint32_t *row) {
  if (!layout_fits(length, row[1], row[2], row[3])) return nullptr;
  return (struct aead_key *)key_named(state, row[0], KEY_AEAD);
}

/*
 * openMany(buffer, rows, count): decrypts row i like `open`. The result is 1, or 0 with the text
 * zeroed. All rows are checked before the first one is decrypted. The table may be shared memory
 * that another thread changes, so each row is copied and checked again when it is used.
 */
napi_value aead_open_many(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes buffer;
  uint32_t *rows;
  size_t length;
  uint32_t count;
  if (!call_begin(&call, env, info, 3) || !call_bytes(&call, 0, &buffer) ||
      !call_results(&call, 1, &rows, &length) || !call_u32(&call, 2, &count))
    return nullptr;
  if ((uint64_t)count * OPEN_ROW > length) {
    throw_range(env, "table shorter than its count");
    return nullptr;
  }
  volatile uint32_t *table = rows;
  for (int pass = 0; pass < 2; pass++)
    for (size_t at = 0; at < (size_t)count * OPEN_ROW; at += OPEN_ROW) {
      const uint32_t row[] = {table[at], table[at + 1], table[at + 2], table[at + 3]};
      struct aead_key *key = opening(call.state, buffer.length, row);
      if (key == nullptr) {
        throw_range(env, "no such key, or a sealed layout outside the buffer");
        return nullptr;
      }
      if (pass == 0) continue;
      uint8_t *aad = buffer.data + row[1];
      bool opened = open_one(key, aad, row[2], row[3]);
      if (!opened) memset(aad + row[2] + NONCE_BYTES, 0, row[3]);
      table[at + 4] = opened;
    }
  return nullptr;
}

/*
 * The derivation of nonces, which src/platform/crypto/node-nonces.ts defines. An AEAD key computes
 * the GMAC of a batch, and a MAC key turns that digest into the first bytes of each nonce. The
 * digest must stay secret, so it exists only on this stack.
 */
#define DERIVED_BYTES 8
/* Shorter pieces are gathered, because an EVP call costs more than copying them. */
#define GATHERED_PIECE_BYTES_MAX 1024
#define GATHERED_BYTES_MAX 8192

struct gmac {
  EVP_CIPHER_CTX *context;
  bool ok;
  size_t length; /* of the bytes that wait in `gathered` */
  size_t dirty;  /* the part of `gathered` that has held plaintext */
  uint8_t first_and_digest[NONCE_BYTES + TAG_BYTES];
  uint8_t gathered[GATHERED_BYTES_MAX];
};

static void gmac_update(struct gmac *gmac, const uint8_t *data, size_t length) {
  int written = 0;
  if (length > 0 && gmac->ok)
    gmac->ok = EVP_EncryptUpdate(gmac->context, nullptr, &written, data, (int)length) == 1;
}

static void gmac_flush(struct gmac *gmac) {
  gmac_update(gmac, gmac->gathered, gmac->length);
  if (gmac->length > gmac->dirty) gmac->dirty = gmac->length;
  gmac->length = 0;
}

static void gmac_add(struct gmac *gmac, const uint8_t *data, size_t length) {
  bool is_long = length > GATHERED_PIECE_BYTES_MAX;
  if (is_long || gmac->length + length > GATHERED_BYTES_MAX) gmac_flush(gmac);
  if (is_long) {
    gmac_update(gmac, data, length);
  } else if (length > 0) {
    memcpy(gmac->gathered + gmac->length, data, length);
    gmac->length += length;
  }
}

static void gmac_begin(struct gmac *gmac, const struct aead_key *key, const uint8_t *first) {
  gmac->context = key->sealer;
  gmac->length = 0;
  gmac->dirty = 0;
  memcpy(gmac->first_and_digest, first, NONCE_BYTES);
  gmac->ok =
      EVP_EncryptInit_ex(gmac->context, nullptr, nullptr, nullptr, gmac->first_and_digest) == 1;
  gmac_add(gmac, key->aad, key->prefix_length);
}

static void gmac_add_message(struct gmac *gmac, const uint8_t *aad, uint32_t aad_length,
                             const uint8_t *text, uint32_t text_length) {
  uint8_t lengths[8];
  put32(lengths, aad_length);
  put32(lengths + 4, text_length);
  gmac_add(gmac, lengths, sizeof lengths);
  gmac_add(gmac, aad, aad_length);
  gmac_add(gmac, aad + aad_length, NONCE_BYTES);
  gmac_add(gmac, text, text_length);
}

/* Writes DERIVED_BYTES bytes if it returns true, and zeroes the digest and the plaintext. */
static bool gmac_end(struct gmac *gmac, const struct key *mac, uint8_t *derived) {
  uint8_t *digest = gmac->first_and_digest + NONCE_BYTES;
  int written = 0;
  gmac_flush(gmac);
  bool ok = gmac->ok && EVP_EncryptFinal_ex(gmac->context, digest, &written) == 1 &&
            EVP_CIPHER_CTX_ctrl(gmac->context, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, digest) == 1;
  if (ok)
    mac_sign_into(mac, gmac->first_and_digest, NONCE_BYTES + TAG_BYTES, derived, DERIVED_BYTES);
  OPENSSL_cleanse(digest, TAG_BYTES);
  OPENSSL_cleanse(gmac->gathered, gmac->dirty);
  return ok;
}

/* deriveNonce(gmacKey, macKey, buffer, at, aadLength, text) */
napi_value aead_derive_nonce(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes buffer, text;
  struct gmac gmac;
  uint32_t at, aad;
  if (!call_begin(&call, env, info, 6)) return nullptr;
  struct key *key = call_key(&call, 0, KEY_AEAD);
  struct key *mac = key == nullptr ? nullptr : call_key(&call, 1, KEY_MAC);
  if (mac == nullptr || !call_bytes(&call, 2, &buffer) || !call_u32(&call, 3, &at) ||
      !call_u32(&call, 4, &aad) || !call_bytes(&call, 5, &text))
    return nullptr;
  if (text.length > TEXT_BYTES_MAX || !layout_fits(buffer.length, at, aad, (uint32_t)text.length)) {
    throw_range(env, "sealed layout outside the buffer");
    return nullptr;
  }
  uint8_t *nonce = buffer.data + at + aad;
  gmac_begin(&gmac, (struct aead_key *)key, nonce);
  gmac_add_message(&gmac, buffer.data + at, aad, text.data, (uint32_t)text.length);
  if (!gmac_end(&gmac, mac, nonce)) throw_plain(env, "GMAC failed");
  return nullptr;
}

/* deriveNonces(gmacKey, macKey, buffer, table, count). The table is read as in sealMany. */
napi_value aead_derive_nonces(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes buffer;
  struct gmac gmac;
  uint8_t derived[DERIVED_BYTES];
  const uint32_t *rows;
  size_t length;
  uint32_t count;
  if (!call_begin(&call, env, info, 5)) return nullptr;
  struct key *key = call_key(&call, 0, KEY_AEAD);
  struct key *mac = key == nullptr ? nullptr : call_key(&call, 1, KEY_MAC);
  if (mac == nullptr || !call_bytes(&call, 2, &buffer) || !call_table(&call, 3, &rows, &length) ||
      !call_u32(&call, 4, &count))
    return nullptr;
  const volatile uint32_t *table = rows;
  bool fits = (uint64_t)count * 3 <= length;
  size_t end = 0;
  for (; fits && end < (size_t)count * 3; end += 3) {
    uint32_t at = table[end], aad = table[end + 1], text = table[end + 2];
    fits = layout_fits(buffer.length, at, aad, text);
    if (!fits) break;
    const uint8_t *nonce = buffer.data + at + aad;
    if (end == 0) gmac_begin(&gmac, (struct aead_key *)key, nonce);
    gmac_add_message(&gmac, buffer.data + at, aad, nonce + NONCE_BYTES, text);
  }
  if (end > 0 && !gmac_end(&gmac, mac, derived)) {
    throw_plain(env, "GMAC failed");
    return nullptr;
  }
  for (size_t row = 0; fits && row < end; row += 3) {
    uint32_t at = table[row], aad = table[row + 1];
    fits = layout_fits(buffer.length, at, aad, 0);
    if (fits) memcpy(buffer.data + at + aad, derived, DERIVED_BYTES);
  }
  if (!fits) throw_range(env, "a short table, or a sealed layout outside the buffer");
  return nullptr;
}

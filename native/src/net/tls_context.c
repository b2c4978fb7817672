/*
 * The certificates and settings of a TLS listener. They match those of a node:tls server, and use
 * OpenSSL's default library context, so that Node's OpenSSL configuration and FIPS mode apply.
 * Hazard: a setting that fails must fail the whole context, because the default may be weaker.
 */
#include "net/libssl.h"
#include "net/tls.h"

#include <limits.h>
#include <stdlib.h>

/* The elements of the first argument of tlsContext. The last four are zero-terminated. */
enum part { CHAIN, PRIVATE_KEY, AUTHORITIES, CIPHERS, SUITES, GROUPS, PASSPHRASE, PART_COUNT };

/* The value of `checks_clients` that also admits clients without a certificate. */
#define CHECKS_IF_SENT 1

struct settings {
  struct bytes parts[PART_COUNT];
  uint32_t version_min, version_max, checks_clients, session_seconds;
};

struct tls_context {
  struct key key;
  SSL_CTX *ssl;
};

SSL_CTX *tls_context_of(const struct key *key) { return ((const struct tls_context *)key)->ssl; }

/* OpenSSL zeroes the private key and the ticket keys when their last connection has closed. */
static void destroy(struct key *key) {
  SSL_CTX_free(tls_context_of(key));
  free(key);
}

static BIO *reader_of(struct bytes pem) { return BIO_new_mem_buf(pem.data, (int)pem.length); }

/* The empty passphrase keeps OpenSSL from asking for one on the terminal. */
static X509 *next_certificate(BIO *pem) {
  return pem == nullptr ? nullptr : PEM_read_bio_X509_AUX(pem, nullptr, nullptr, "");
}

static bool use_chain(SSL_CTX *context, struct bytes file) {
  BIO *pem = reader_of(file);
  X509 *one = next_certificate(pem);
  bool ok = one != nullptr && SSL_CTX_use_certificate(context, one) == 1;
  X509_free(one);
  while (ok && (one = next_certificate(pem)) != nullptr) {
    ok = SSL_CTX_add1_chain_cert(context, one) == 1;
    X509_free(one);
  }
  BIO_free(pem);
  return ok;
}

static bool use_private_key(SSL_CTX *context, struct bytes file, void *passphrase) {
  BIO *pem = reader_of(file);
  EVP_PKEY *key =
      pem == nullptr ? nullptr : PEM_read_bio_PrivateKey(pem, nullptr, nullptr, passphrase);
  bool ok = key != nullptr && SSL_CTX_use_PrivateKey(context, key) == 1;
  EVP_PKEY_free(key);
  BIO_free(pem);
  return ok;
}

/* Without any authority, a context that checks clients refuses them all. */
static bool use_authorities(SSL_CTX *context, struct bytes file) {
  BIO *pem = reader_of(file);
  bool ok = true;
  for (X509 *one; ok && (one = next_certificate(pem)) != nullptr; X509_free(one))
    ok = X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one) == 1 &&
         SSL_CTX_add_client_CA(context, one) == 1;
  BIO_free(pem);
  return ok;
}

static bool use_algorithms(SSL_CTX *context, const struct settings *settings) {
  const char *ciphers = (const char *)settings->parts[CIPHERS].data;
  const char *suites = (const char *)settings->parts[SUITES].data;
  const char *groups = (const char *)settings->parts[GROUPS].data;
  return SSL_CTX_set_min_proto_version(context, settings->version_min) == 1 &&
         SSL_CTX_set_max_proto_version(context, settings->version_max) == 1 &&
         (*suites == 0 || SSL_CTX_set_ciphersuites(context, suites) == 1) &&
         (*ciphers == 0 || SSL_CTX_set_cipher_list(context, ciphers) == 1) &&
         (*groups == 0 || SSL_CTX_set1_groups_list(context, groups) == 1);
}

static bool configure(SSL_CTX *context, const struct settings *settings) {
  static const uint8_t name[] = "strongroom";
  SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_NO_RENEGOTIATION |
                                   SSL_OP_NO_COMPRESSION | SSL_OP_CLEANSE_PLAINTEXT);
#ifdef SSL_OP_NO_RX_CERTIFICATE_COMPRESSION
  SSL_CTX_set_options(context,
                      SSL_OP_NO_RX_CERTIFICATE_COMPRESSION | SSL_OP_NO_TX_CERTIFICATE_COMPRESSION);
#endif
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_AUTO_RETRY);
  /* Sessions are resumed only with tickets, which take no memory on the server. */
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_INTERNAL);
  /* See `portOptions` in tls-policy.ts. */
  if (settings->session_seconds == 0) SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  else SSL_CTX_set_timeout(context, settings->session_seconds);
  int mode = SSL_VERIFY_PEER;
  if (settings->checks_clients != CHECKS_IF_SENT) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_CTX_set_verify(context, settings->checks_clients ? mode : SSL_VERIFY_NONE, nullptr);
  /* The cipher list comes first, because it can set the security level for the certificates. */
  return use_algorithms(context, settings) &&
         SSL_CTX_set_session_id_context(context, name, sizeof name) == 1 &&
         use_authorities(context, settings->parts[AUTHORITIES]) &&
         use_chain(context, settings->parts[CHAIN]) &&
         use_private_key(context, settings->parts[PRIVATE_KEY],
                         (void *)settings->parts[PASSPHRASE].data);
}

static bool call_settings(struct call *call, struct settings *settings) {
  for (uint32_t n = 0; n < PART_COUNT; n++) {
    struct bytes *part = &settings->parts[n];
    void *data;
    if (!call_element(call, 0, n, napi_uint8_array, &data, &part->length))
      return throw_type(call->env, "a Uint8Array is needed");
    part->data = data;
    if (part->length > INT_MAX) return throw_range(call->env, "the file is too long");
    if (n >= CIPHERS && (part->length == 0 || part->data[part->length - 1] != 0))
      return throw_range(call->env, "a zero-terminated text is needed");
  }
  return call_u32(call, 1, &settings->version_min) && call_u32(call, 2, &settings->version_max) &&
         call_u32(call, 3, &settings->checks_clients) &&
         call_u32(call, 4, &settings->session_seconds);
}

/*
 * tlsContext(parts, versionMin, versionMax, checksClients, sessionSeconds): a key of kind KEY_TLS,
 * or -1 if this Node's OpenSSL is unusable or does not accept the arguments.
 */
napi_value tls_context_new(napi_env env, napi_callback_info info) {
  struct call call;
  struct settings settings;
  if (!call_begin(&call, env, info, 5) || !call_settings(&call, &settings)) return nullptr;
  struct tls_context *context = libssl_is_usable() ? malloc(sizeof *context) : nullptr;
  if (context == nullptr) return int_value(env, -1);
  context->key = (struct key){.kind = KEY_TLS, .destroy = destroy};
  context->ssl = SSL_CTX_new(TLS_server_method());
  bool ok = context->ssl != nullptr && configure(context->ssl, &settings);
  ERR_clear_error();
  if (ok) return key_add(env, call.state, &context->key);
  destroy(&context->key);
  return int_value(env, -1);
}

/* tlsTicketKeys(context, keys): replaces the keys of the session tickets. */
napi_value tls_ticket_keys(napi_env env, napi_callback_info info) {
  struct call call;
  struct bytes keys;
  if (!call_begin(&call, env, info, 2) || !call_bytes(&call, 1, &keys)) return nullptr;
  struct key *context = call_key(&call, 0, KEY_TLS);
  if (context == nullptr) return nullptr;
  if (SSL_CTX_set_tlsext_ticket_keys(tls_context_of(context), keys.data, (long)keys.length) != 1)
    throw_range(env, "the ticket keys have the wrong length");
  ERR_clear_error();
  return nullptr;
}

/*
 * Argument validation and the table of keys. Keys belong to the environment's own table. They are
 * zeroed when JavaScript disposes or collects them, or when the thread ends.
 */
#include "addon.h"

#include <stdlib.h>

napi_value int_value(napi_env env, int64_t value) {
  napi_value result = nullptr;
  napi_create_int32(env, (int32_t)value, &result);
  return result;
}

bool throw_range(napi_env env, const char *text) {
  napi_throw_range_error(env, nullptr, text);
  return false;
}

bool throw_type(napi_env env, const char *text) {
  napi_throw_type_error(env, nullptr, text);
  return false;
}

bool throw_plain(napi_env env, const char *text) {
  napi_throw_error(env, nullptr, text);
  return false;
}

bool call_begin(struct call *call, napi_env env, napi_callback_info info, size_t wanted) {
  void *data = nullptr;
  call->env = env;
  call->argc = wanted;
  if (napi_get_cb_info(env, info, &call->argc, call->argv, nullptr, &data) != napi_ok)
    return throw_plain(env, "arguments cannot be read");
  call->state = data;
  return call->argc == wanted ? true : throw_type(env, "wrong number of arguments");
}

/* Sets length 0 for a detached buffer. */
static bool typed_array(napi_env env, napi_value value, napi_typedarray_type wanted, void **data,
                        size_t *length) {
  napi_typedarray_type type;
  *data = nullptr;
  if (napi_get_typedarray_info(env, value, &type, length, data, nullptr, nullptr) != napi_ok)
    return false;
  if (*data == nullptr) *length = 0;
  return type == wanted;
}

bool call_element(struct call *call, size_t index, uint32_t number, napi_typedarray_type wanted,
                  void **data, size_t *length) {
  napi_value value = nullptr;
  return napi_get_element(call->env, call->argv[index], number, &value) == napi_ok &&
         typed_array(call->env, value, wanted, data, length);
}

bool call_bytes(struct call *call, size_t index, struct bytes *out) {
  void *data;
  if (!typed_array(call->env, call->argv[index], napi_uint8_array, &data, &out->length))
    return throw_type(call->env, "a Uint8Array is needed");
  out->data = data;
  return true;
}

bool call_results(struct call *call, size_t index, uint32_t **rows, size_t *length) {
  void *data;
  if (!typed_array(call->env, call->argv[index], napi_uint32_array, &data, length))
    return throw_type(call->env, "a Uint32Array is needed");
  *rows = data;
  return true;
}

bool call_integers(struct call *call, size_t index, int32_t **out, size_t *length) {
  void *data;
  if (!typed_array(call->env, call->argv[index], napi_int32_array, &data, length))
    return throw_type(call->env, "an Int32Array is needed");
  *out = data;
  return true;
}

bool call_array(struct call *call, size_t index, napi_typedarray_type wanted, void **data,
                size_t *length) {
  return typed_array(call->env, call->argv[index], wanted, data, length) ||
         throw_type(call->env, "another kind of typed array is needed");
}

bool call_table(struct call *call, size_t index, const uint32_t **rows, size_t *length) {
  uint32_t *found = nullptr;
  if (!call_results(call, index, &found, length)) return false;
  *rows = found;
  return true;
}

/* Reads an integer in [0, max]; NaN fails every comparison. */
static bool integer_in(struct call *call, size_t index, double max, double *out) {
  if (napi_get_value_double(call->env, call->argv[index], out) != napi_ok)
    return throw_type(call->env, "a number is needed");
  if (!(*out >= 0 && *out <= max) || (double)(int64_t)*out != *out)
    return throw_range(call->env, "range outside the buffer");
  return true;
}

bool call_u32(struct call *call, size_t index, uint32_t *out) {
  double value;
  if (!integer_in(call, index, 4294967295.0, &value)) return false;
  *out = (uint32_t)value;
  return true;
}

bool call_descriptor(struct call *call, size_t index, int *out) {
  uint32_t value;
  if (!call_u32(call, index, &value)) return false;
  if (value > 0x7fffffffu) return throw_range(call->env, "not a file descriptor");
  *out = (int)value;
  return true;
}

bool call_position(struct call *call, size_t index, int64_t *out) {
  double value;
  if (!integer_in(call, index, 9007199254740991.0, &value)) return false;
  *out = (int64_t)value;
  return true;
}

struct key *key_named(struct state *state, uint32_t name, enum key_kind kind) {
  if (name >= state->key_count) return nullptr;
  struct key *key = state->keys[name];
  return key != nullptr && key->kind == kind ? key : nullptr;
}

struct key *call_key(struct call *call, size_t index, enum key_kind kind) {
  double value;
  struct key *key = nullptr;
  if (napi_get_value_double(call->env, call->argv[index], &value) == napi_ok && value >= 0 &&
      value <= 4294967295.0)
    key = key_named(call->state, (uint32_t)value, kind);
  if (key == nullptr) throw_plain(call->env, "the key was disposed of");
  return key;
}

void key_free(struct key *key) {
  if (key != nullptr) key->destroy(key);
}

/* Finds the first free slot or grows the table. Keys are few and rarely created. */
static bool find_place(struct state *state, size_t *place) {
  for (size_t at = 0; at < state->key_count; at++) {
    if (state->keys[at] != nullptr) continue;
    *place = at;
    return true;
  }
  size_t count = state->key_count == 0 ? 64 : state->key_count * 2;
  struct key **keys = realloc(state->keys, count * sizeof *keys);
  if (keys == nullptr) return false;
  for (size_t at = state->key_count; at < count; at++) keys[at] = nullptr;
  *place = state->key_count;
  state->keys = keys;
  state->key_count = count;
  return true;
}

napi_value key_add(napi_env env, struct state *state, struct key *key) {
  size_t place = 0;
  napi_value name = nullptr;
  if (!find_place(state, &place) || napi_create_uint32(env, (uint32_t)place, &name) != napi_ok) {
    key_free(key);
    throw_plain(env, "out of memory");
    return nullptr;
  }
  state->keys[place] = key;
  return name;
}

/* dispose(key): zeroes and frees a key. Does nothing if it was disposed before. */
napi_value key_dispose(napi_env env, napi_callback_info info) {
  struct call call;
  uint32_t place;
  if (!call_begin(&call, env, info, 1) || !call_u32(&call, 0, &place)) return nullptr;
  if (place >= call.state->key_count) return nullptr;
  key_free(call.state->keys[place]);
  call.state->keys[place] = nullptr;
  return nullptr;
}

/*
 * The inner loops of vector search. src/state/search/vectors/kernels.ts describes them, and has
 * their portable versions. On x86-64, each loop is compiled a second time for newer instructions.
 */
#include <string.h>

#include "addon.h"

#define LOOP static inline __attribute__((always_inline))

#if defined(__x86_64__)
#define WITH(features) __attribute__((target(features))) static
#define CPU_HAS(feature) __builtin_cpu_supports(feature)
#else
#define WITH(features) static
#define CPU_HAS(feature) false
#endif

struct products {
  const int16_t *query;
  const int8_t *codes;
  const int32_t *rows;
  int32_t *out;
  size_t dimensions, count;
};

LOOP void multiply(struct products job) {
  for (size_t n = 0; n < job.count; n++) {
    const int8_t *codes = job.codes + (size_t)job.rows[n] * job.dimensions;
    /* Unsigned, so that an overflow caused by invalid arguments is defined behaviour. */
    uint32_t sum = 0;
    for (size_t at = 0; at < job.dimensions; at++)
      sum += (uint32_t)(job.query[at] * (int16_t)codes[at]);
    job.out[n] = (int32_t)sum;
  }
}

WITH("avx2") void multiply_avx2(struct products job) { multiply(job); }

/* dotProducts(query, codes, rows, count, products) */
napi_value vectors_dot_products(napi_env env, napi_callback_info info) {
  struct call call;
  void *query, *codes;
  int32_t *rows, *products;
  size_t dimensions, code_count, row_count, product_count;
  uint32_t count;
  if (!call_begin(&call, env, info, 5) ||
      !call_array(&call, 0, napi_int16_array, &query, &dimensions) ||
      !call_array(&call, 1, napi_int8_array, &codes, &code_count) ||
      !call_integers(&call, 2, &rows, &row_count) || !call_u32(&call, 3, &count) ||
      !call_integers(&call, 4, &products, &product_count))
    return nullptr;
  bool is_valid = dimensions > 0 && count <= row_count && count <= product_count;
  /* The rows are checked in advance, so the products must not overwrite them. */
  is_valid = is_valid && ((uintptr_t)(products + count) <= (uintptr_t)rows ||
                          (uintptr_t)(rows + count) <= (uintptr_t)products || count == 0);
  size_t row_end = is_valid ? code_count / dimensions : 0;
  for (size_t n = 0; is_valid && n < count; n++)
    is_valid = rows[n] >= 0 && (size_t)rows[n] < row_end;
  struct products job = {query, codes, rows, products, dimensions, count};
  if (!is_valid) throw_range(env, "range outside the buffer");
  else if (CPU_HAS("avx2")) multiply_avx2(job);
  else multiply(job);
  return nullptr;
}

struct screening {
  const uint8_t *planes, *signs;
  const float *numbers;
  int32_t *out;
  size_t row_bytes, count;
  double base, high, low, limit;
};

LOOP uint64_t word_at(const uint8_t *bytes) {
  uint64_t word;
  memcpy(&word, bytes, sizeof word);
  return word;
}

LOOP size_t screen(struct screening job, size_t row_bytes) {
  size_t listed = 0;
  for (size_t row = 0; row < job.count; row++) {
    int first = 0, second = 0;
    for (size_t at = 0; at < row_bytes; at += 8) {
      uint64_t signs = word_at(job.signs + row * row_bytes + at);
      first += __builtin_popcountll(signs ^ word_at(job.planes + at));
      second += __builtin_popcountll(signs ^ word_at(job.planes + row_bytes + at));
    }
    double product = job.numbers[2 * row + 1] * (job.base - job.high * first - job.low * second);
    if (!(job.numbers[2 * row] - product > job.limit)) job.out[listed++] = (int32_t)row;
  }
  return listed;
}

/* The usual embedding sizes get their own copies, whose inner loops are unrolled. */
WITH("popcnt") size_t screen_popcnt(struct screening job) {
  if (job.row_bytes == 384 / 8) return screen(job, 384 / 8);
  if (job.row_bytes == 768 / 8) return screen(job, 768 / 8);
  return screen(job, job.row_bytes);
}

/* screenRows(planes, signs, numbers, weights, rows) */
napi_value vectors_screen_rows(napi_env env, napi_callback_info info) {
  struct call call;
  int32_t *planes, *signs, *rows;
  void *numbers, *weights;
  size_t plane_words, sign_words, number_count, weight_count, row_count;
  if (!call_begin(&call, env, info, 5) || !call_integers(&call, 0, &planes, &plane_words) ||
      !call_integers(&call, 1, &signs, &sign_words) ||
      !call_array(&call, 2, napi_float32_array, &numbers, &number_count) ||
      !call_array(&call, 3, napi_float64_array, &weights, &weight_count) ||
      !call_integers(&call, 4, &rows, &row_count))
    return nullptr;
  size_t words = plane_words / 2, count = number_count / 2;
  if (words == 0 || plane_words % 4 != 0 || weight_count != 4 || count > row_count ||
      count > sign_words / words) {
    throw_range(env, "range outside the buffer");
    return nullptr;
  }
  const double *weight = weights;
  struct screening job = {(uint8_t *)planes, (uint8_t *)signs, numbers,   rows,      4 * words,
                          count,             weight[0],        weight[1], weight[2], weight[3]};
  size_t listed = CPU_HAS("popcnt") ? screen_popcnt(job) : screen(job, job.row_bytes);
  return int_value(env, (int64_t)listed);
}

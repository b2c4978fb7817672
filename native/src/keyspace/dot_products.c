/*
 * The inner loop of vector search. Its portable twin is in
 * src/state/search/vectors/quantization.ts. It uses only integers, so both give the same results,
 * and the compiler can vectorize it.
 */
#include "addon.h"

static int32_t dot_product(const int16_t *query, const int8_t *codes, size_t dimensions) {
  /* Unsigned, so that an overflow caused by invalid arguments is defined behaviour. */
  uint32_t sum = 0;
  for (size_t at = 0; at < dimensions; at++) sum += (uint32_t)(query[at] * (int16_t)codes[at]);
  return (int32_t)sum;
}

/*
 * dotProducts(query, codes, rows, count, products): for each of the first `count` rows, multiplies
 * the query with that row of `codes`. A row has as many elements as the query.
 */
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
    return NULL;
  bool is_valid = dimensions > 0 && count <= row_count && count <= product_count;
  size_t row_end = is_valid ? code_count / dimensions : 0;
  for (size_t n = 0; is_valid && n < count; n++) {
    size_t row = (uint32_t)rows[n];
    is_valid = row < row_end;
    if (is_valid) products[n] = dot_product(query, (int8_t *)codes + row * dimensions, dimensions);
  }
  if (!is_valid) throw_range(env, "range outside the buffer");
  return NULL;
}

/* Sort keys that begin with a number, as in src/state/keyspace/pages/order.ts. */
#ifndef STRONGROOM_ORDER_H
#define STRONGROOM_ORDER_H

#include "fastpath/page.h"

/* The prefix is the high word of the number. The key is its low word, then the member. */
#define MEMBER_AT 4

struct sort_key {
  uint8_t bytes[FIELD_BYTES_MAX];
};

/* Returns an element whose key is a view of `memory`. */
static inline struct element numbered(struct sort_key *memory, uint64_t number,
                                      struct bytes member) {
  struct bytes key = bytes_of(memory->bytes, sizeof memory->bytes);
  set_u32(key, 0, (uint32_t)number);
  size_t length = copy_to(key, MEMBER_AT, member);
  return (struct element){.prefix = (int32_t)(number >> 32), .key = slice(key, 0, length)};
}

static inline uint64_t number_of(const struct element *element) {
  return (uint64_t)(uint32_t)element->prefix << 32 | u32_at(element->key, 0);
}

#endif

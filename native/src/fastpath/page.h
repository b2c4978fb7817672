/*
 * One page of a collection, as in src/state/keyspace/pages/page. docs/formats/collections.md
 * describes the layout. The length of a single page decides charges and conversions, so slots are
 * added and pages are packed by exactly the rules of editor.ts.
 */
#ifndef STRONGROOM_PAGE_H
#define STRONGROOM_PAGE_H

#include "fastpath/checked.h"

/* Bits of a page's kind. */
#define KEYED 1u
#define VALUED 2u
#define HASHED 4u
#define SINGLE 8u

#define PAGE_HEADER_BYTES 8
/* Same as pageLimits in src/state/keyspace/pages/collection.ts. */
#define LEAF_BYTES_MAX 2014
#define FIELD_BYTES_MAX 512
/* The largest page that can be changed here. */
#define PAGE_BYTES_MAX 12288

struct page {
  struct bytes bytes;
  /* The page may grow into this memory, which begins with `bytes`. */
  struct bytes space;
  uint32_t kind;
  uint32_t level;
  uint32_t count;
  uint32_t capacity;
  uint32_t slot_bytes;
};

/* Lists have no prefix and no key, sets no value. */
struct element {
  int32_t prefix;
  struct bytes key;
  struct bytes value;
};

struct page page_open(struct bytes space, size_t length);
struct page page_create(struct bytes space, uint32_t kind);

/* Abandons the command if the key or the value is in an overflow page. */
struct element page_element(const struct page *page, uint32_t slot);
/* Returns whether the key exists. `*slot` is its slot, or the one before which it belongs. */
bool page_search(const struct page *page, int32_t prefix, struct bytes key, uint32_t *slot);

/* The slots of inner pages. */
uint64_t child_page(const struct page *page, uint32_t slot);
uint32_t child_count(const struct page *page, uint32_t slot);
void set_child_count(struct page *page, uint32_t slot, uint32_t count);

/* The length of the leaf after an insertion. Abandons the command if the element does not fit. */
size_t page_length_with(const struct page *page, const struct element *element);
/* The length of the leaf if it were packed after a removal. */
size_t page_length_without(const struct page *page, uint32_t slot);
void page_insert(struct page *page, uint32_t slot, const struct element *element);
void page_remove(struct page *page, uint32_t slot);

#endif

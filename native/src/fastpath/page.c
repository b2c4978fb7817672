#include "fastpath/page.h"

/* Header: kind u8 | level u8 | slots in use u16 | slots u16 | unused heap bytes u16 */
#define LEVEL_AT 1
#define COUNT_AT 2
#define CAPACITY_AT 4
#define HOLES_AT 6

/* Slots begin with a heap offset: u32 in a single page, otherwise u16. Keyed ones have a prefix. */
#define LIST_SLOT_BYTES 2
#define KEYED_SLOT_BYTES 6
#define SINGLE_SLOT_BYTES 8
#define INNER_SLOT_BYTES 16
#define CHILD_PAGE_AT 6
#define CHILD_COUNT_AT 12

/* A key or value follows its length, which takes two bytes from this value on. */
#define LONG_LENGTH_MIN 128u
#define LONG_LENGTH_BIT 0x8000u
/* This length marks a reference to an overflow page. */
#define REFERENCE_MARK 0xffffu
#define REFERENCE_BYTES 12

#define SPARE_SLOTS_MIN 4
#define SPARE_SLOTS_DIVISOR 8
/* A page is packed when this many bytes, and a quarter of it, are unused. */
#define UNUSED_BYTES_MIN 64
#define UNUSED_DIVISOR 4

static uint32_t slot_bytes_of(uint32_t kind, uint32_t level) {
  if (level > 0) return INNER_SLOT_BYTES;
  if ((kind & KEYED) == 0) return LIST_SLOT_BYTES;
  return (kind & SINGLE) != 0 ? SINGLE_SLOT_BYTES : KEYED_SLOT_BYTES;
}

struct page page_open(struct bytes space, size_t length) {
  struct page page = {.bytes = slice(space, 0, length), .space = space};
  page.kind = u8_at(page.bytes, 0);
  page.level = u8_at(page.bytes, LEVEL_AT);
  page.count = u16_at(page.bytes, COUNT_AT);
  page.capacity = u16_at(page.bytes, CAPACITY_AT);
  page.slot_bytes = slot_bytes_of(page.kind, page.level);
  require(page.count <= page.capacity);
  return page;
}

struct page page_create(struct bytes space, uint32_t kind) {
  clear(slice(space, 0, PAGE_HEADER_BYTES));
  set_u8(space, 0, kind);
  return page_open(space, PAGE_HEADER_BYTES);
}

static size_t slot_offset(const struct page *page, size_t slot) {
  return PAGE_HEADER_BYTES + slot * page->slot_bytes;
}

static struct bytes slot_at(const struct page *page, uint32_t slot) {
  return slice(page->bytes, slot_offset(page, checked_index(slot, page->count)), page->slot_bytes);
}

static size_t heap_offset(const struct page *page) {
  return slot_offset(page, page->capacity);
}

static size_t prefix_offset(const struct page *page) {
  return (page->kind & SINGLE) != 0 ? sizeof(uint32_t) : sizeof(uint16_t);
}

static int32_t prefix_at(const struct page *page, uint32_t slot) {
  return (int32_t)u32_at(slot_at(page, slot), prefix_offset(page));
}

static size_t element_offset(const struct page *page, uint32_t slot) {
  struct bytes bytes = slot_at(page, slot);
  return heap_offset(page) + ((page->kind & SINGLE) != 0 ? u32_at(bytes, 0) : u16_at(bytes, 0));
}

static void set_element_offset(struct page *page, uint32_t slot, size_t offset) {
  uint32_t in_heap = (uint32_t)(offset - heap_offset(page));
  if ((page->kind & SINGLE) != 0) set_u32(slot_at(page, slot), 0, in_heap);
  else set_u16(slot_at(page, slot), 0, in_heap);
}

static bool is_reference(const struct page *page, size_t at) {
  return u8_at(page->bytes, at) >= LONG_LENGTH_MIN && u16_at(page->bytes, at) == REFERENCE_MARK;
}

/* Reads the key or value at `*at`, and advances past it. */
static struct bytes read_field(const struct page *page, size_t *at) {
  size_t length = u8_at(page->bytes, *at);
  size_t start = *at + 1;
  if (length >= LONG_LENGTH_MIN) {
    require(!is_reference(page, *at));
    length = u16_at(page->bytes, *at) - LONG_LENGTH_BIT;
    start++;
  }
  *at = start + length;
  return slice(page->bytes, start, length);
}

/* The bytes of a leaf's element in the heap, with lengths and references. */
static struct bytes stored_element(const struct page *page, uint32_t slot) {
  size_t start = element_offset(page, slot);
  size_t end = start;
  int fields = ((page->kind & KEYED) != 0) + ((page->kind & VALUED) != 0);
  for (int n = 0; n < fields; n++) {
    if (is_reference(page, end)) end += REFERENCE_BYTES;
    else read_field(page, &end);
  }
  return slice(page->bytes, start, end - start);
}

struct element page_element(const struct page *page, uint32_t slot) {
  struct element element = {0};
  size_t at = element_offset(page, slot);
  if ((page->kind & KEYED) != 0) {
    element.prefix = prefix_at(page, slot);
    element.key = read_field(page, &at);
  }
  if ((page->kind & VALUED) != 0) element.value = read_field(page, &at);
  return element;
}

/* Compares the key in a slot with the wanted one. Most comparisons need only the prefix. */
static int compare_slot(const struct page *page, uint32_t slot, int32_t prefix, struct bytes key) {
  int32_t own = prefix_at(page, slot);
  if (own != prefix) return own < prefix ? -1 : 1;
  size_t at = element_offset(page, slot);
  return compare(read_field(page, &at), key);
}

bool page_search(const struct page *page, int32_t prefix, struct bytes key, uint32_t *slot) {
  /* A single page with hashes is in insertion order. */
  if ((page->kind & (SINGLE | HASHED)) == (SINGLE | HASHED)) {
    for (*slot = 0; *slot < page->count; ++*slot)
      if (compare_slot(page, *slot, prefix, key) == 0) return true;
    return false;
  }
  /* The first child of an inner page has no separator. */
  uint32_t low = page->level > 0 ? 1 : 0;
  uint32_t high = page->count;
  while (low < high) {
    *slot = (low + high) / 2;
    int order = compare_slot(page, *slot, prefix, key);
    if (order == 0) return true;
    if (order < 0) low = *slot + 1;
    else high = *slot;
  }
  *slot = low;
  return false;
}

uint64_t child_page(const struct page *page, uint32_t slot) {
  return u48_at(slot_at(page, slot), CHILD_PAGE_AT);
}

uint32_t child_count(const struct page *page, uint32_t slot) {
  return u32_at(slot_at(page, slot), CHILD_COUNT_AT);
}

void set_child_count(struct page *page, uint32_t slot, uint32_t count) {
  set_u32(slot_at(page, slot), CHILD_COUNT_AT, count);
}

static void set_count(struct page *page, uint32_t count) {
  page->count = count;
  set_u16(page->bytes, COUNT_AT, count);
}

static void set_capacity(struct page *page, uint32_t capacity) {
  page->capacity = capacity;
  set_u16(page->bytes, CAPACITY_AT, capacity);
}

static size_t field_bytes(struct bytes field) {
  require(field.length <= FIELD_BYTES_MAX);
  return field.length + (field.length < LONG_LENGTH_MIN ? 1 : 2);
}

static size_t heap_bytes(const struct page *page, const struct element *element) {
  size_t bytes = (page->kind & KEYED) != 0 ? field_bytes(element->key) : 0;
  return bytes + ((page->kind & VALUED) != 0 ? field_bytes(element->value) : 0);
}

/* The slots that an insertion adds. Packing for room, and splitting, are left to TypeScript. */
static size_t added_slots(const struct page *page, size_t element_bytes) {
  bool is_single = (page->kind & SINGLE) != 0;
  size_t length = page->bytes.length + element_bytes;
  require(is_single || length <= LEAF_BYTES_MAX);
  if (page->count < page->capacity) return 0;
  size_t wanted = page->capacity / SPARE_SLOTS_DIVISOR;
  if (wanted < SPARE_SLOTS_MIN) wanted = SPARE_SLOTS_MIN;
  size_t fitting = is_single ? wanted : (LEAF_BYTES_MAX - length) / page->slot_bytes;
  require(fitting > 0);
  return fitting < wanted ? fitting : wanted;
}

size_t page_length_with(const struct page *page, const struct element *element) {
  size_t bytes = heap_bytes(page, element);
  return page->bytes.length + bytes + added_slots(page, bytes) * page->slot_bytes;
}

static size_t unused_bytes(const struct page *page) {
  return u16_at(page->bytes, HOLES_AT) + (size_t)(page->capacity - page->count) * page->slot_bytes;
}

size_t page_length_without(const struct page *page, uint32_t slot) {
  size_t freed = unused_bytes(page) + page->slot_bytes + stored_element(page, slot).length;
  require(freed <= page->bytes.length);
  return page->bytes.length - freed;
}

static size_t write_field(struct page *page, size_t at, struct bytes field) {
  if (field.length < LONG_LENGTH_MIN) set_u8(page->bytes, at, (uint32_t)field.length);
  else set_u16(page->bytes, at, LONG_LENGTH_BIT | (uint32_t)field.length);
  return copy_to(page->bytes, at + field_bytes(field) - field.length, field);
}

static struct bytes slots_from(const struct page *page, uint32_t slot) {
  return slice_from(slice(page->bytes, 0, slot_offset(page, page->count)), slot_offset(page, slot));
}

void page_insert(struct page *page, uint32_t slot, const struct element *element) {
  size_t bytes = heap_bytes(page, element);
  size_t added = added_slots(page, bytes);
  size_t added_bytes = added * page->slot_bytes;
  struct bytes heap = slice_from(page->bytes, heap_offset(page));
  size_t at = page->bytes.length + added_bytes;
  page->bytes = slice(page->space, 0, at + bytes);
  if (added > 0) {
    copy_to(page->bytes, heap_offset(page) + added_bytes, heap);
    /* The whole page is stored, so free slots must not keep old data. */
    clear(slice(page->bytes, heap_offset(page), added_bytes));
    set_capacity(page, page->capacity + (uint32_t)added);
  }
  copy_to(page->bytes, slot_offset(page, slot + 1), slots_from(page, slot));
  set_count(page, page->count + 1);
  set_element_offset(page, slot, at);
  if ((page->kind & KEYED) != 0) {
    set_u32(slot_at(page, slot), prefix_offset(page), (uint32_t)element->prefix);
    at = write_field(page, at, element->key);
  }
  if ((page->kind & VALUED) != 0) write_field(page, at, element->value);
}

static void pack(struct page *page) {
  uint8_t memory[PAGE_BYTES_MAX];
  struct bytes copy = bytes_of(memory, sizeof memory);
  struct page old = page_open(copy, copy_to(copy, 0, page->bytes));
  set_capacity(page, page->count);
  set_u16(page->bytes, HOLES_AT, 0);
  size_t at = heap_offset(page);
  for (uint32_t slot = 0; slot < page->count; slot++) {
    set_element_offset(page, slot, at);
    at = copy_to(page->bytes, at, stored_element(&old, slot));
  }
  page->bytes = slice(page->bytes, 0, at);
}

void page_remove(struct page *page, uint32_t slot) {
  size_t length = page->bytes.length;
  size_t at = element_offset(page, slot);
  struct bytes element = stored_element(page, slot);
  /* Deleted data must not stay in the stored page. */
  clear(element);
  copy_to(page->bytes, slot_offset(page, slot), slots_from(page, slot + 1));
  clear(slot_at(page, page->count - 1));
  set_count(page, page->count - 1);
  if (at + element.length == length) page->bytes = slice(page->bytes, 0, at);
  else set_u16(page->bytes, HOLES_AT, u16_at(page->bytes, HOLES_AT) + (uint32_t)element.length);
  size_t unused = unused_bytes(page);
  if (unused >= UNUSED_BYTES_MIN && unused * UNUSED_DIVISOR >= length) pack(page);
}

#include "fastpath/tree.h"

/* The root of a collection with pages; see src/state/keyspace/pages/root.ts. */
#define COLLECTION_AT 2
#define COLLECTION_BYTES 12
#define CONTENT_BYTES_AT 20
#define TREES_AT 26
#define TREE_BYTES 11
#define TOP_AT 1
#define ELEMENTS_AT 7
/* See src/state/keyspace/element-limit.ts. */
#define ELEMENTS_MAX 4000000000u
/* The key of a page: collection | number u48 */
#define PAGE_KEY_BYTES 18

/* A leaf is merged with a neighbour at these sizes; see src/state/keyspace/pages/tree/merge.ts. */
#define SMALL_LEAF_BYTES (LEAF_BYTES_MAX / 4)
#define JOINED_LEAF_BYTES (LEAF_BYTES_MAX * 3 / 4)

#define CACHE_LINE_BYTES 64
/* The slots of a typical leaf. A binary search would otherwise wait for them one by one. */
#define PREFETCHED_BYTES 448

static struct page page_in(const struct run *run, const int32_t *line) {
  return page_open(entry_space(run, line), (uint32_t)line[WORD_VALUE_LENGTH]);
}

void collection_open(struct collection *collection, struct run *run, uint32_t type,
                     uint32_t new_kind) {
  int32_t *root = key_find(run, type);
  struct bytes draft = bytes_of(collection->draft, sizeof collection->draft);
  collection->run = run;
  collection->type = type;
  collection->root = root;
  collection->is_draft_changed = false;
  collection->is_single_page = root == nullptr || !has_pages(run, root);
  if (root == nullptr) collection->page = page_create(draft, new_kind);
  else if (collection->is_single_page) collection->page = page_in(run, root);
  else require(collection_length(collection) < ELEMENTS_MAX);
}

/* Returns the single page, which is copied to the draft before its first change. */
static struct page *draft_of(struct collection *collection) {
  require(collection->run->is_logged);
  if (collection->root != nullptr && !collection->is_draft_changed) {
    struct bytes draft = bytes_of(collection->draft, sizeof collection->draft);
    require(collection->page.bytes.length <= FREE_VALUE_BYTES_MAX);
    collection->page = page_open(draft, copy_to(draft, 0, collection->page.bytes));
  }
  collection->is_draft_changed = true;
  return &collection->page;
}

void collection_commit(struct collection *collection) {
  const struct page *page = &collection->page;
  if (!collection->is_draft_changed) return;
  if (collection->root == nullptr) key_replace(collection->run, collection->type, page->bytes, 0);
  else if (page->count == 0) key_delete(collection->run);
  else key_update(collection->run, page->bytes);
}

bool is_converted(const struct collection *collection) {
  return collection->root != nullptr && has_flag(collection->root, FLAG_RAW);
}

static struct bytes root_of(const struct collection *collection) {
  return entry_value(collection->run, collection->root);
}

static struct bytes tree_in_root(const struct collection *collection, enum tree tree) {
  return slice(root_of(collection), TREES_AT + (size_t)tree * TREE_BYTES, TREE_BYTES);
}

uint32_t collection_length(const struct collection *collection) {
  if (collection->is_single_page) return collection->page.count;
  return u32_at(tree_in_root(collection, FIRST_TREE), ELEMENTS_AT);
}

int32_t member_hash(const struct collection *collection, struct bytes member) {
  return (int32_t)hash_of(collection->run->request->order_secret, 0, member.data, member.length);
}

/* Returns the entry of a page. Abandons the command if it is not resident. */
static int32_t *find_page(const struct collection *collection, uint64_t number) {
  const struct run *run = collection->run;
  uint8_t memory[PAGE_KEY_BYTES];
  struct bytes key = bytes_of(memory, sizeof memory);
  copy_to(key, 0, slice(root_of(collection), COLLECTION_AT, COLLECTION_BYTES));
  set_u48(key, COLLECTION_BYTES, number);
  uint32_t keyspace = run->command->keyspace | PAGE_BIT;
  int32_t *line = entry_find(run, keyspace, entry_hash(run, keyspace, key), key);
  require(line != nullptr && type_of(line) == TYPE_PAGE);
  line[WORD_FLAGS] |= FLAG_USED;
  return line;
}

/* Starts a path, and returns the top page. */
static struct page enter_top(struct collection *collection, enum tree tree, struct path *path) {
  path->collection = collection;
  path->tree = tree;
  path->depth = 0;
  if (collection->is_single_page) return collection->page;
  path->lines[0] = find_page(collection, u48_at(tree_in_root(collection, tree), TOP_AT));
  return page_in(collection->run, path->lines[0]);
}

/* Extends a path from its last page, `parent`, to a child. */
static struct page enter_child(struct path *path, const struct page *parent, uint32_t slot) {
  require(!path->collection->is_single_page);
  int32_t *line = find_page(path->collection, child_page(parent, slot));
  path->slots[checked_index(path->depth, TREE_DEPTH_MAX)] = slot;
  path->lines[checked_index(++path->depth, TREE_DEPTH_MAX)] = line;
  struct bytes bytes = entry_value(path->collection->run, line);
  for (size_t at = 0; at < PREFETCHED_BYTES && at < bytes.length; at += CACHE_LINE_BYTES)
    __builtin_prefetch(slice_from(bytes, at).data);
  struct page child = page_in(path->collection->run, line);
  require(child.kind == parent->kind && child.level + 1 == parent->level);
  return child;
}

bool tree_find(struct collection *collection, enum tree tree, int32_t prefix, struct bytes key,
               struct path *path) {
  struct page page = enter_top(collection, tree, path);
  for (;;) {
    bool is_found = page_search(&page, prefix, key, &path->slot);
    if (page.level == 0) return is_found;
    page = enter_child(path, &page, is_found ? path->slot : path->slot - 1);
  }
}

void tree_seek(struct collection *collection, enum tree tree, uint32_t position,
               struct path *path) {
  struct page page = enter_top(collection, tree, path);
  uint32_t below = collection_length(collection);
  while (page.level > 0) {
    uint32_t slot = page.count - 1;
    uint32_t before_last = below - child_count(&page, slot);
    /* Lists and streams are mostly used at their ends. */
    if (position >= before_last) {
      position -= before_last;
    } else {
      for (slot = 0; position >= child_count(&page, slot); slot++)
        position -= child_count(&page, slot);
    }
    below = child_count(&page, slot);
    page = enter_child(path, &page, slot);
  }
  require(position <= page.count);
  path->slot = position;
}

static int32_t *line_on(const struct path *path, uint32_t depth) {
  return path->lines[checked_index(depth, TREE_DEPTH_MAX)];
}

static uint32_t slot_on(const struct path *path, uint32_t depth) {
  return path->slots[checked_index(depth, TREE_DEPTH_MAX)];
}

struct page path_leaf(const struct path *path) {
  if (path->collection->is_single_page) return path->collection->page;
  return page_in(path->collection->run, line_on(path, path->depth));
}

struct element path_element(const struct path *path) {
  struct page leaf = path_leaf(path);
  return page_element(&leaf, path->slot);
}

bool precedes_in_leaf(const struct path *one, const struct path *other) {
  if (one->slot >= other->slot) return false;
  if (one->collection->is_single_page) return true;
  return line_on(one, one->depth) == line_on(other, other->depth);
}

void tree_walk(struct collection *collection, enum tree tree, uint32_t from, uint32_t count,
               visitor *visit) {
  require(count <= REPLY_ELEMENTS_MAX);
  for (uint32_t done = 0; done < count;) {
    struct path path;
    tree_seek(collection, tree, from + done, &path);
    struct page leaf = path_leaf(&path);
    do {
      struct element element = page_element(&leaf, path.slot++);
      visit(collection->run, &element);
    } while (++done < count && path.slot < leaf.count);
  }
}

/* Checks that the root and all pages of a path may change. */
static void prepare_path(const struct path *path) {
  struct run *run = path->collection->run;
  require(!has_option(run, OPTION_ELEMENTS_WATCHED));
  entry_prepare(run, path->collection->root, 0);
  for (uint32_t depth = 0; depth <= path->depth; depth++)
    entry_prepare(run, line_on(path, depth), 0);
  require(path_leaf(path).bytes.length <= LEAF_BYTES_MAX);
}

void tree_prepare_insert(struct path *path, const struct element *element) {
  if (path->collection->is_single_page) return;
  struct run *run = path->collection->run;
  prepare_path(path);
  struct page leaf = path_leaf(path);
  size_t length = page_length_with(&leaf, element);
  int32_t *line = line_on(path, path->depth);
  /* The last leaf of a list or stream will fill up, so it gets its final size at once. */
  bool will_fill = path->collection->type == TYPE_LIST || path->collection->type == TYPE_STREAM;
  if (will_fill && length > leaf.space.length) entry_reserve(run, line, LEAF_BYTES_MAX);
  entry_prepare(run, line, length);
}

/* A separator is a prefix of the first key of a leaf, except in the first leaf of the tree. */
static bool changes_separator(const struct path *path, const struct page *leaf) {
  if ((leaf->kind & KEYED) == 0 || path->slot > 0) return false;
  for (uint32_t depth = 0; depth < path->depth; depth++)
    if (slot_on(path, depth) > 0) return true;
  return false;
}

static bool may_be_merged(const struct path *path, size_t length) {
  if (path->depth == 0 || length > SMALL_LEAF_BYTES) return false;
  struct page parent = page_in(path->collection->run, line_on(path, path->depth - 1));
  if (parent.count < 2) return false;
  uint32_t slot = slot_on(path, path->depth - 1);
  uint64_t number = child_page(&parent, slot == 0 ? 1 : slot - 1);
  const int32_t *neighbour = find_page(path->collection, number);
  return length + (uint32_t)neighbour[WORD_VALUE_LENGTH] <= JOINED_LEAF_BYTES;
}

void tree_prepare_remove(struct path *path) {
  if (path->collection->is_single_page) return;
  prepare_path(path);
  struct page leaf = path_leaf(path);
  /* Refuses an element with overflow pages. */
  page_element(&leaf, path->slot);
  require(leaf.count > 1 && !changes_separator(path, &leaf));
  require(!may_be_merged(path, page_length_without(&leaf, path->slot)));
}

static bool fits_in_place(const struct path *path, const struct element *element) {
  return path_element(path).value.length == element->value.length;
}

void tree_prepare_replace(struct path *path, const struct element *element) {
  if (path->collection->is_single_page) return;
  if (fits_in_place(path, element)) prepare_path(path);
  else tree_prepare_insert(path, element);
}

static int64_t content_bytes(const struct element *element) {
  return (int64_t)(element->key.length + element->value.length);
}

/* Returns the leaf of a path in a tree. `end_change` must follow. */
static struct page begin_change(const struct path *path) {
  entry_mark(path->collection->run, path->collection->root);
  entry_mark(path->collection->run, line_on(path, path->depth));
  return path_leaf(path);
}

/* Updates the counts above the leaf. */
static void end_change(const struct path *path, const struct page *leaf, int added,
                       int64_t added_bytes) {
  struct run *run = path->collection->run;
  entry_set_length(run, line_on(path, path->depth), leaf->bytes.length);
  for (uint32_t depth = 0; added != 0 && depth < path->depth; depth++) {
    entry_mark(run, line_on(path, depth));
    struct page page = page_in(run, line_on(path, depth));
    uint32_t slot = slot_on(path, depth);
    set_child_count(&page, slot, child_count(&page, slot) + (uint32_t)added);
  }
  struct bytes root = root_of(path->collection);
  struct bytes tree = tree_in_root(path->collection, path->tree);
  set_u32(tree, ELEMENTS_AT, u32_at(tree, ELEMENTS_AT) + (uint32_t)added);
  set_u48(root, CONTENT_BYTES_AT, u48_at(root, CONTENT_BYTES_AT) + (uint64_t)added_bytes);
}

void tree_insert(struct path *path, const struct element *element) {
  if (path->collection->is_single_page) {
    page_insert(draft_of(path->collection), path->slot, element);
    return;
  }
  struct page leaf = begin_change(path);
  page_insert(&leaf, path->slot, element);
  end_change(path, &leaf, 1, content_bytes(element));
}

void tree_remove(struct path *path) {
  if (path->collection->is_single_page) {
    page_remove(draft_of(path->collection), path->slot);
    return;
  }
  struct element removed = path_element(path);
  struct page leaf = begin_change(path);
  page_remove(&leaf, path->slot);
  end_change(path, &leaf, -1, -content_bytes(&removed));
}

static void replace_in(struct page *leaf, uint32_t slot, const struct element *element) {
  struct bytes value = page_element(leaf, slot).value;
  if (value.length == element->value.length) {
    copy_to(value, 0, element->value);
    return;
  }
  page_remove(leaf, slot);
  page_insert(leaf, slot, element);
}

void tree_replace(struct path *path, const struct element *element) {
  if (path->collection->is_single_page) {
    replace_in(draft_of(path->collection), path->slot, element);
    return;
  }
  struct element old = path_element(path);
  struct page leaf = begin_change(path);
  replace_in(&leaf, path->slot, element);
  end_change(path, &leaf, 0, content_bytes(element) - content_bytes(&old));
}

/*
 * Collections: one page inside the key's entry, or counted B+ trees of pages, as in
 * src/state/keyspace/pages. Changes that add or remove a page are left to TypeScript.
 *
 * A command that is abandoned must have changed nothing. A single page is therefore changed in a
 * draft, which `collection_commit` stores. Trees are changed in place, so a command prepares all
 * its changes before it makes the first one.
 */
#ifndef STRONGROOM_TREE_H
#define STRONGROOM_TREE_H

#include "fastpath/entry.h"
#include "fastpath/page.h"

#define TREE_DEPTH_MAX 6

/* Same as treeKind in src/state/keyspace/pages/kinds.ts. */
#define KIND_LIST VALUED
#define KIND_COMPACT_HASH (KEYED | VALUED | HASHED | SINGLE)
#define KIND_LISTED_SET (KEYED | HASHED | SINGLE)
#define KIND_COMPACT_SET (KEYED | SINGLE)

/* The second tree of a sorted set is in score order. */
enum tree { FIRST_TREE, SECOND_TREE };

struct collection {
  struct run *run;
  uint32_t type;
  /* null if the key does not exist. The collection is then an empty single page. */
  int32_t *root;
  bool is_single_page;
  bool is_draft_changed;
  struct page page;
  uint8_t draft[PAGE_BYTES_MAX];
};

/* Leads to a slot of a leaf. For a single page, `depth` is 0 and there are no lines. */
struct path {
  struct collection *collection;
  enum tree tree;
  uint32_t depth;
  int32_t *lines[TREE_DEPTH_MAX];
  uint32_t slots[TREE_DEPTH_MAX];
  uint32_t slot; /* in the leaf */
};

/* Opens the key of the current command. `new_kind` is the kind of page for an absent key. */
void collection_open(struct collection *collection, struct run *run, uint32_t type,
                     uint32_t new_kind);
/* Stores a changed single page. The key is deleted with its last element. */
void collection_commit(struct collection *collection);
/* False while the collection has the encoding that Redis calls listpack or intset. */
bool is_converted(const struct collection *collection);
uint32_t collection_length(const struct collection *collection);
/* The prefix of a member in a tree that is ordered by hashes. */
int32_t member_hash(const struct collection *collection, struct bytes member);

/* Seeks to a key, or to the slot where it belongs. Returns whether it exists. */
bool tree_find(struct collection *collection, enum tree tree, int32_t prefix, struct bytes key,
               struct path *path);
/* Seeks to a position. The length of the collection is the position after the last element. */
void tree_seek(struct collection *collection, enum tree tree, uint32_t position,
               struct path *path);
struct page path_leaf(const struct path *path);
struct element path_element(const struct path *path);
/* True if both paths lead to one leaf, and the first one to an earlier slot. */
bool precedes_in_leaf(const struct path *one, const struct path *other);

typedef void visitor(struct run *run, const struct element *element);
void tree_walk(struct collection *collection, enum tree tree, uint32_t from, uint32_t count,
               visitor *visit);

/* These abandon the command unless the change with the same name will succeed. */
void tree_prepare_insert(struct path *path, const struct element *element);
void tree_prepare_remove(struct path *path);
void tree_prepare_replace(struct path *path, const struct element *element);

void tree_insert(struct path *path, const struct element *element);
void tree_remove(struct path *path);
/* Replaces the element with one that has the same key. */
void tree_replace(struct path *path, const struct element *element);

#endif

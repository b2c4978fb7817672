/* Lists: src/state/commands/lists and src/state/keyspace/types/list.ts. */
#include "fastpath/handlers.h"
#include "fastpath/number.h"
#include "fastpath/tree.h"

enum side { HEAD, TAIL };

static void reply_with_item(struct run *run, const struct element *element) {
  reply_bulk(run, element->value);
}

void lrange(struct run *run) {
  int64_t start = integer_of(argument(run->command, 1));
  int64_t stop = integer_of(argument(run->command, 2));
  struct collection list;
  collection_open(&list, run, TYPE_LIST, KIND_LIST);
  struct range range = range_in(start, stop, collection_length(&list));
  reply_array(run, range.count);
  tree_walk(&list, FIRST_TREE, range.from, range.count, reply_with_item);
}

static void push(struct run *run, enum side side) {
  const struct command *command = run->command;
  struct collection list;
  collection_open(&list, run, TYPE_LIST, KIND_LIST);
  require(list.is_single_page || command->count == 2);
  for (size_t n = 1; n < command->count; n++) {
    struct element item = {.value = argument(command, n)};
    struct path path;
    tree_seek(&list, FIRST_TREE, side == HEAD ? 0 : collection_length(&list), &path);
    tree_prepare_insert(&path, &item);
    tree_insert(&path, &item);
  }
  collection_commit(&list);
  reply_integer(run, collection_length(&list));
}

static void pop(struct run *run, enum side side) {
  struct collection list;
  collection_open(&list, run, TYPE_LIST, KIND_LIST);
  if (list.root == nullptr) {
    reply_nil(run);
    return;
  }
  require(run->is_logged);
  struct path path;
  tree_seek(&list, FIRST_TREE, side == HEAD ? 0 : collection_length(&list) - 1, &path);
  reply_bulk(run, path_element(&path).value);
  tree_prepare_remove(&path);
  tree_remove(&path);
  collection_commit(&list);
}

void lpush(struct run *run) {
  push(run, HEAD);
}

void rpush(struct run *run) {
  push(run, TAIL);
}

void lpop(struct run *run) {
  pop(run, HEAD);
}

void rpop(struct run *run) {
  pop(run, TAIL);
}

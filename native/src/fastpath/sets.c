/* Sets: src/state/commands/sets and src/state/keyspace/types/set.ts. */
#include "fastpath/handlers.h"
#include "fastpath/number.h"
#include "fastpath/order.h"
#include "fastpath/tree.h"

/* The first member decides whether a new set is a set of integers. */
static void open_set(struct collection *members, struct run *run) {
  bool is_integer = is_numeric(argument(run->command, 1));
  collection_open(members, run, TYPE_SET, is_integer ? KIND_COMPACT_SET : KIND_LISTED_SET);
}

static bool is_intset(const struct collection *members) {
  return members->is_single_page && members->page.kind == KIND_COMPACT_SET;
}

/* `memory` holds the key of the element. */
static struct element element_of(const struct collection *members, struct bytes member,
                                 struct sort_key *memory) {
  if (is_intset(members)) return numbered(memory, (uint64_t)integer_of(member), member);
  return (struct element){.prefix = member_hash(members, member), .key = member};
}

static bool find_member(struct collection *members, struct bytes member, struct path *path) {
  if (members->root == nullptr) return false;
  struct sort_key memory;
  struct element element = element_of(members, member, &memory);
  return tree_find(members, FIRST_TREE, element.prefix, element.key, path);
}

/* Abandons the command if a set with `count` members would leave its encoding. */
static void require_encoding_for(const struct collection *members, int64_t count) {
  const struct request *limits = members->run->request;
  if (is_converted(members)) return;
  require(count <= (is_intset(members) ? limits->intset_entries : limits->set_entries));
}

/* Returns whether the member is new. */
static bool add_member(struct collection *members, struct bytes member) {
  struct sort_key memory;
  struct element element = element_of(members, member, &memory);
  struct path path;
  if (tree_find(members, FIRST_TREE, element.prefix, element.key, &path)) return false;
  require_encoding_for(members, (int64_t)collection_length(members) + 1);
  if (!is_converted(members) && !is_intset(members))
    require(member.length <= (size_t)members->run->request->set_value);
  tree_prepare_insert(&path, &element);
  tree_insert(&path, &element);
  return true;
}

void sismember(struct run *run) {
  struct collection members;
  struct path path;
  open_set(&members, run);
  reply_integer(run, find_member(&members, argument(run->command, 1), &path));
}

void sadd(struct run *run) {
  const struct command *command = run->command;
  struct collection members;
  open_set(&members, run);
  require(members.is_single_page || command->count == 2);
  /* Redis converts the set for a long list of arguments, even if none of them is new. */
  require_encoding_for(&members, command->count - 1);
  int added = 0;
  for (size_t n = 1; n < command->count; n++) added += add_member(&members, argument(command, n));
  collection_commit(&members);
  reply_integer(run, added);
}

void srem(struct run *run) {
  struct collection members;
  struct path path;
  open_set(&members, run);
  bool is_found = find_member(&members, argument(run->command, 1), &path);
  reply_integer(run, is_found);
  if (!is_found) return;
  tree_prepare_remove(&path);
  tree_remove(&path);
  collection_commit(&members);
}

/*
 * Sorted sets: src/state/commands/sortedsets and src/state/keyspace/types/sorted-set.ts. A compact
 * one is a single page in score order. Another one has a tree from members to scores, and a second
 * tree in score order.
 */
#include "fastpath/handlers.h"
#include "fastpath/number.h"
#include "fastpath/order.h"
#include "fastpath/tree.h"

/* A member, and the paths to it. */
struct member {
  struct bytes name;
  double score;
  struct path by_name; /* only in a converted sorted set */
  struct path by_score;
};

static uint64_t bits_of(double score) {
  uint64_t bits;
  memcpy(&bits, &score, sizeof bits);
  return bits;
}

static double double_of(uint64_t bits) {
  double score;
  memcpy(&score, &bits, sizeof score);
  return score;
}

/* The bits of negative doubles are in reverse order. This function is its own inverse. */
static uint64_t ordered(uint64_t bits) {
  return bits > INT64_MAX ? bits ^ INT64_MAX : bits;
}

static double score_in(const struct element *element) {
  return double_of(ordered(number_of(element)));
}

static void open_sorted_set(struct collection *members, struct run *run) {
  collection_open(members, run, TYPE_SORTED_SET, KIND_COMPACT_SET);
  require(is_converted(members) != members->is_single_page);
}

static enum tree score_tree(const struct collection *members) {
  return members->is_single_page ? FIRST_TREE : SECOND_TREE;
}

/* Sets the score, and the first path by which the member was found. */
static bool find_member(struct collection *members, struct member *member) {
  if (!members->is_single_page) {
    int32_t hash = member_hash(members, member->name);
    if (!tree_find(members, FIRST_TREE, hash, member->name, &member->by_name)) return false;
    member->score = double_of(u64_at(path_element(&member->by_name).value, 0));
    return true;
  }
  require(members->page.count <= FREE_SCANNED_MAX);
  for (uint32_t slot = 0; slot < members->page.count; slot++) {
    struct element element = page_element(&members->page, slot);
    if (!equal(slice_from(element.key, MEMBER_AT), member->name)) continue;
    member->score = score_in(&element);
    tree_seek(members, FIRST_TREE, slot, &member->by_score);
    return true;
  }
  return false;
}

/* Prepares the removal of a found member from the score order. */
static void prepare_unlink(struct collection *members, struct member *member) {
  if (members->is_single_page) return;
  struct sort_key memory;
  struct element element = numbered(&memory, ordered(bits_of(member->score)), member->name);
  require(tree_find(members, SECOND_TREE, element.prefix, element.key, &member->by_score));
  tree_prepare_remove(&member->by_score);
}

void zscore(struct run *run) {
  struct collection members;
  struct member member = {.name = argument(run->command, 1)};
  open_sorted_set(&members, run);
  if (find_member(&members, &member)) reply_score(run, member.score);
  else reply_nil(run);
}

static void reply_with_member(struct run *run, const struct element *element) {
  reply_bulk(run, slice_from(element->key, MEMBER_AT));
}

static void reply_with_score(struct run *run, const struct element *element) {
  if (has_option(run, OPTION_RESP3)) reply_array(run, 2);
  reply_with_member(run, element);
  reply_score(run, score_in(element));
}

void zrange(struct run *run) {
  const struct command *command = run->command;
  bool has_scores = command->count == 4;
  require(!has_scores || is_word(argument(command, 3), "withscores"));
  int64_t start = integer_of(argument(command, 1));
  int64_t stop = integer_of(argument(command, 2));
  struct collection members;
  open_sorted_set(&members, run);
  struct range range = range_in(start, stop, collection_length(&members));
  reply_array(run, has_scores && !has_option(run, OPTION_RESP3) ? 2 * range.count : range.count);
  visitor *visit = has_scores ? reply_with_score : reply_with_member;
  tree_walk(&members, score_tree(&members), range.from, range.count, visit);
}

static void set_score(struct collection *members, struct member *member, bool is_new,
                      double score) {
  struct sort_key memory;
  struct element ranked = numbered(&memory, ordered(bits_of(score)), member->name);
  uint8_t stored[sizeof score];
  struct element named = {member_hash(members, member->name), member->name,
                          bytes_of(stored, sizeof stored)};
  set_u64(named.value, 0, bits_of(score));
  bool has_trees = !members->is_single_page;

  struct path target;
  tree_find(members, score_tree(members), ranked.prefix, ranked.key, &target);
  tree_prepare_insert(&target, &ranked);
  if (!is_new) prepare_unlink(members, member);
  if (has_trees && is_new) tree_prepare_insert(&member->by_name, &named);
  if (has_trees && !is_new) tree_prepare_replace(&member->by_name, &named);

  if (!is_new) {
    tree_remove(&member->by_score);
    if (precedes_in_leaf(&member->by_score, &target)) target.slot--;
  }
  tree_insert(&target, &ranked);
  if (has_trees && is_new) tree_insert(&member->by_name, &named);
  if (has_trees && !is_new) tree_replace(&member->by_name, &named);
}

void zadd(struct run *run) {
  const struct request *limits = run->request;
  double score = score_of(argument(run->command, 1));
  struct member member = {.name = argument(run->command, 2)};
  struct collection members;
  open_sorted_set(&members, run);
  bool is_new = !find_member(&members, &member);
  reply_integer(run, is_new);
  if (!is_new && member.score == score) return;
  if (is_new && members.is_single_page) {
    require(member.name.length <= (size_t)limits->sorted_set_value);
    require((int64_t)collection_length(&members) < limits->sorted_set_entries);
  }
  set_score(&members, &member, is_new, score);
  collection_commit(&members);
}

void zrem(struct run *run) {
  struct member member = {.name = argument(run->command, 1)};
  struct collection members;
  open_sorted_set(&members, run);
  bool is_found = find_member(&members, &member);
  reply_integer(run, is_found);
  if (!is_found) return;
  prepare_unlink(&members, &member);
  if (!members.is_single_page) {
    tree_prepare_remove(&member.by_name);
    tree_remove(&member.by_name);
  }
  tree_remove(&member.by_score);
  collection_commit(&members);
}

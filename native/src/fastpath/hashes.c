/* Hashes without field expiry: src/state/commands/hashes and src/state/keyspace/types/hash.ts. */
#include "fastpath/handlers.h"
#include "fastpath/number.h"
#include "fastpath/tree.h"

/* A value that begins with this byte has a header; see src/state/keyspace/pages/field-value.ts. */
#define HEADER_MARK 255

static void open_hash(struct collection *hash, struct run *run) {
  collection_open(hash, run, TYPE_HASH, KIND_COMPACT_HASH);
  require(hash->root == nullptr || !has_flag(hash->root, FLAG_TIMED));
}

static struct bytes plain_value(struct bytes value) {
  require(value.length == 0 || u8_at(value, 0) != HEADER_MARK);
  return value;
}

static bool find_field(struct collection *hash, struct bytes field, struct path *path) {
  return tree_find(hash, FIRST_TREE, member_hash(hash, field), field, path);
}

/* Returns whether the field is new. */
static bool set_field(struct collection *hash, struct bytes field, struct bytes value) {
  const struct request *limits = hash->run->request;
  struct element element = {member_hash(hash, field), field, plain_value(value)};
  struct path path;
  bool is_new = !tree_find(hash, FIRST_TREE, element.prefix, field, &path);
  if (!is_converted(hash)) {
    require(field.length <= (size_t)limits->hash_value);
    require(value.length <= (size_t)limits->hash_value);
    require((int64_t)collection_length(hash) + is_new <= limits->hash_entries);
  }
  if (is_new) {
    tree_prepare_insert(&path, &element);
    tree_insert(&path, &element);
  } else {
    tree_prepare_replace(&path, &element);
    tree_replace(&path, &element);
  }
  return is_new;
}

void hget(struct run *run) {
  struct collection hash;
  struct path path;
  open_hash(&hash, run);
  if (!find_field(&hash, argument(run->command, 1), &path)) reply_nil(run);
  else reply_bulk(run, plain_value(path_element(&path).value));
}

static void reply_with_field(struct run *run, const struct element *element) {
  reply_bulk(run, element->key);
  reply_bulk(run, plain_value(element->value));
}

void hgetall(struct run *run) {
  struct collection hash;
  open_hash(&hash, run);
  reply_map(run, collection_length(&hash));
  tree_walk(&hash, FIRST_TREE, 0, collection_length(&hash), reply_with_field);
}

void hset(struct run *run) {
  const struct command *command = run->command;
  struct collection hash;
  open_hash(&hash, run);
  require(command->count % 2 == 1 && (hash.is_single_page || command->count == 3));
  int added = 0;
  for (size_t n = 1; n < command->count; n += 2)
    added += set_field(&hash, argument(command, n), argument(command, n + 1));
  collection_commit(&hash);
  reply_integer(run, added);
}

void hincrby(struct run *run) {
  struct bytes field = argument(run->command, 1);
  int64_t sum = integer_of(argument(run->command, 2));
  struct collection hash;
  struct path path;
  struct digits digits;
  open_hash(&hash, run);
  if (find_field(&hash, field, &path)) sum += integer_of(path_element(&path).value);
  set_field(&hash, field, format_integer(&digits, sum));
  collection_commit(&hash);
  reply_integer(run, sum);
}

void hdel(struct run *run) {
  struct collection hash;
  struct path path;
  open_hash(&hash, run);
  bool is_found = find_field(&hash, argument(run->command, 1), &path);
  reply_integer(run, is_found);
  if (!is_found) return;
  tree_prepare_remove(&path);
  tree_remove(&path);
  collection_commit(&hash);
}

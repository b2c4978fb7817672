/*
 * Reads commands from RESP (src/resp/parser.ts) and from batches (src/formats/codec/batch.ts). RESP
 * comes from the network, so only its canonical form is accepted: an array of bulk strings whose
 * lengths have no sign and no leading zeros.
 */
#include "fastpath/table.h"

#include "fastpath/handlers.h"

const struct definition definitions[KINDS] = {
    [GET] = {"get", 0, ROUTE_READ, 1, 1, get},
    [EXISTS] = {"exists", 0, ROUTE_READ, 1, 1, exists},
    [HGET] = {"hget", 0, ROUTE_READ, 2, 2, hget},
    [HGETALL] = {"hgetall", 0, ROUTE_READ, 1, 1, hgetall},
    [LRANGE] = {"lrange", 0, ROUTE_READ, 3, 3, lrange},
    [SISMEMBER] = {"sismember", 0, ROUTE_READ, 2, 2, sismember},
    [ZSCORE] = {"zscore", 0, ROUTE_READ, 2, 2, zscore},
    [ZRANGE] = {"zrange", 0, ROUTE_READ, 3, 4, zrange},
    [SET] = {"set", 0x0201, ROUTE_WRITE, 2, 5, set},
    [SETEX] = {"setex", 0x0203, ROUTE_WRITE, 3, 3, setex},
    [INCR] = {"incr", 0x020a, ROUTE_WRITE, 1, 1, incr},
    [DECR] = {"decr", 0x020b, ROUTE_WRITE, 1, 1, decr},
    [INCRBY] = {"incrby", 0x020c, ROUTE_WRITE, 2, 2, incrby},
    [DEL] = {"del", 0x0101, ROUTE_WRITE, 1, 1, del},
    [EXPIRE] = {"expire", 0x0106, ROUTE_WRITE, 2, 2, expire},
    [HSET] = {"hset", 0x0501, ROUTE_WRITE, 3, ARGUMENTS_MAX, hset},
    [HINCRBY] = {"hincrby", 0x0505, ROUTE_WRITE, 3, 3, hincrby},
    [HDEL] = {"hdel", 0x0504, ROUTE_WRITE, 2, 2, hdel},
    [LPUSH] = {"lpush", 0x0601, ROUTE_WRITE, 2, ARGUMENTS_MAX, lpush},
    [RPUSH] = {"rpush", 0x0602, ROUTE_WRITE, 2, ARGUMENTS_MAX, rpush},
    [LPOP] = {"lpop", 0x0605, ROUTE_EITHER, 1, 1, lpop},
    [RPOP] = {"rpop", 0x0606, ROUTE_EITHER, 1, 1, rpop},
    [SADD] = {"sadd", 0x0701, ROUTE_EITHER, 2, ARGUMENTS_MAX, sadd},
    [SREM] = {"srem", 0x0702, ROUTE_WRITE, 2, 2, srem},
    [ZADD] = {"zadd", 0x0801, ROUTE_WRITE, 3, 3, zadd},
    [ZREM] = {"zrem", 0x0803, ROUTE_WRITE, 2, 2, zrem},
    [XADD] = {"xadd", 0x0a01, ROUTE_WRITE, 4, ARGUMENTS_MAX, xadd},
};

/* A command in a batch: code u16 | database u8 | arguments u32, then length u32 | bytes of each. */
#define DATABASE_AT 2
#define COUNT_AT 3
#define HEAD_BYTES 7
#define LENGTH_BYTES 4

#define LINE_END_BYTES 2
#define LINE_END 0x0d0a
#define LENGTH_DIGITS_MAX 5

/* The node proposes these commands without a dry run, so their arguments must bound their work. */
static bool is_short(const struct command *command) {
  const struct definition *definition = definition_of(command);
  if (command->count < definition->arguments_min || command->count > definition->arguments_max)
    return false;
  if (key_of(command).length > KEY_BYTES_MAX) return false;
  struct set_options options;
  if (command->kind == SET) return read_set_options(command, &options);
  return command->kind != XADD || has_automatic_id(command);
}

bool is_blind(const struct command *command) {
  struct set_options options;
  if (command->kind != SET) return command->kind == SETEX;
  return read_set_options(command, &options) && !options.only_if_absent;
}

enum route route_of(const struct command *command) {
  return command->kind == SET && !is_blind(command) ? ROUTE_EITHER : definition_of(command)->route;
}

static bool has_line_end(struct bytes input, size_t at) {
  return at + LINE_END_BYTES <= input.length && u16_at(input, at) == LINE_END;
}

/* Reads a line such as `$12`, and advances `*at` past it. */
static bool read_length(struct bytes input, size_t *at, char type, size_t *length) {
  if (*at >= input.length || u8_at(input, *at) != (uint8_t)type) return false;
  size_t first = *at + 1;
  size_t end = first;
  *length = 0;
  for (; end < input.length && end - first < LENGTH_DIGITS_MAX; end++) {
    uint32_t digit = u8_at(input, end) - '0';
    if (digit > 9) break;
    *length = *length * 10 + digit;
  }
  if (end == first || (end - first > 1 && u8_at(input, first) == '0')) return false;
  *at = end + LINE_END_BYTES;
  return has_line_end(input, end);
}

static bool read_bulk(struct bytes input, size_t *at, struct bytes *bulk) {
  size_t length;
  if (!read_length(input, at, '$', &length) || length > ARGUMENT_BYTES_MAX) return false;
  if (!has_line_end(input, *at + length)) return false;
  *bulk = slice(input, *at, length);
  *at += length + LINE_END_BYTES;
  return true;
}

static bool find_name(struct command *command) {
  for (command->kind = 0; command->kind < KINDS; command->kind++)
    if (is_word(command->name, definition_of(command)->name)) return true;
  return false;
}

bool read_resp(struct bytes input, size_t at, struct command *command) {
  size_t count;
  command->start = at;
  if (!read_length(input, &at, '*', &count) || count < 2 || count - 1 > ARGUMENTS_MAX) return false;
  if (!read_bulk(input, &at, &command->name) || !find_name(command)) return false;
  command->count = (uint32_t)count - 1;
  for (size_t n = 0; n < command->count; n++)
    if (!read_bulk(input, &at, &command->arguments[checked_index(n, ARGUMENTS_MAX)])) return false;
  command->end = at;
  return is_short(command);
}

static bool find_code(struct command *command, uint32_t code) {
  for (command->kind = SET; command->kind < KINDS; command->kind++)
    if (definition_of(command)->code == code) return true;
  return false;
}

bool read_logged(struct bytes input, size_t at, struct command *command) {
  command->start = at;
  command->name = bytes_of(nullptr, 0);
  if (at + HEAD_BYTES > input.length || !find_code(command, u16_at(input, at))) return false;
  command->database = u8_at(input, at + DATABASE_AT);
  command->count = u32_at(input, at + COUNT_AT);
  if (command->count > ARGUMENTS_MAX) return false;
  at += HEAD_BYTES;
  for (size_t n = 0; n < command->count; n++) {
    if (at + LENGTH_BYTES > input.length) return false;
    size_t length = u32_at(input, at);
    at += LENGTH_BYTES;
    if (length > ARGUMENT_BYTES_MAX || at + length > input.length) return false;
    command->arguments[checked_index(n, ARGUMENTS_MAX)] = slice(input, at, length);
    at += length;
  }
  command->end = at;
  return is_short(command);
}

size_t write_logged(struct bytes batch, size_t at, const struct command *command) {
  set_u16(batch, at, definition_of(command)->code);
  set_u8(batch, at + DATABASE_AT, command->database);
  set_u32(batch, at + COUNT_AT, command->count);
  at += HEAD_BYTES;
  for (size_t n = 0; n < command->count; n++) {
    struct bytes bytes = argument(command, n);
    set_u32(batch, at, (uint32_t)bytes.length);
    at = copy_to(batch, at + LENGTH_BYTES, bytes);
  }
  return at;
}

/* Strings: src/state/commands/strings. */
#include "fastpath/entry.h"
#include "fastpath/handlers.h"
#include "fastpath/number.h"

void get(struct run *run) {
  const int32_t *line = key_find(run, TYPE_STRING);
  if (line == nullptr) reply_nil(run);
  else reply_bulk(run, entry_value(run, line));
}

bool read_set_options(const struct command *command, struct set_options *options) {
  *options = (struct set_options){.only_if_absent = false, .lifetime_ms = 0};
  for (size_t n = 2; n < command->count; n++) {
    struct bytes word = argument(command, n);
    if (is_word(word, "nx")) {
      options->only_if_absent = true;
      continue;
    }
    bool is_seconds = is_word(word, "ex");
    if (!is_seconds && !is_word(word, "px")) return false;
    if (options->lifetime_ms != 0 || ++n == command->count) return false;
    int64_t unit_ms = is_seconds ? MS_PER_SECOND : 1;
    if (!read_lifetime(argument(command, n), unit_ms, &options->lifetime_ms)) return false;
  }
  return true;
}

static void store(struct run *run, struct bytes value, int64_t lifetime_ms) {
  key_replace(run, TYPE_STRING, value, lifetime_ms == 0 ? 0 : (double)(run->now_ms + lifetime_ms));
  reply_ok(run);
}

void set(struct run *run) {
  struct set_options options;
  require(read_set_options(run->command, &options));
  if (!options.only_if_absent) key_find_blindly(run);
  else if (key_find(run, ANY_TYPE) != nullptr) {
    reply_nil(run);
    return;
  }
  store(run, argument(run->command, 1), options.lifetime_ms);
}

void setex(struct run *run) {
  int64_t lifetime_ms;
  require(read_lifetime(argument(run->command, 1), MS_PER_SECOND, &lifetime_ms));
  key_find_blindly(run);
  store(run, argument(run->command, 2), lifetime_ms);
}

static void increment(struct run *run, int64_t addend) {
  const int32_t *line = key_find(run, TYPE_STRING);
  int64_t sum = addend + (line == nullptr ? 0 : integer_of(entry_value(run, line)));
  double expire_at = line == nullptr ? 0 : line_double(line, DOUBLE_EXPIRE_AT);
  struct digits digits;
  key_replace(run, TYPE_STRING, format_integer(&digits, sum), expire_at);
  reply_integer(run, sum);
}

void incr(struct run *run) {
  increment(run, 1);
}

void decr(struct run *run) {
  increment(run, -1);
}

void incrby(struct run *run) {
  increment(run, integer_of(argument(run->command, 1)));
}

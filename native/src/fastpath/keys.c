/* Commands for keys of any type: src/state/commands/keys. */
#include "fastpath/entry.h"
#include "fastpath/handlers.h"
#include "fastpath/number.h"

void exists(struct run *run) {
  reply_integer(run, key_find(run, ANY_TYPE) != nullptr);
}

void del(struct run *run) {
  bool is_found = key_find(run, ANY_TYPE) != nullptr;
  if (is_found) key_delete(run);
  reply_integer(run, is_found);
}

void expire(struct run *run) {
  int64_t lifetime_ms;
  require(read_lifetime(argument(run->command, 1), MS_PER_SECOND, &lifetime_ms));
  int32_t *line = key_find(run, ANY_TYPE);
  reply_integer(run, line != nullptr);
  if (line == nullptr) return;
  require(entry_value(run, line).length <= FREE_VALUE_BYTES_MAX);
  entry_mark(run, line);
  set_line_double(line, DOUBLE_EXPIRE_AT, (double)(run->now_ms + lifetime_ms));
  run->result->effects |= EFFECT_EXPIRES;
}

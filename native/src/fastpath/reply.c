/* Writes replies, like src/resp/writer.ts. */
#include "fastpath/number.h"
#include "fastpath/run.h"

/* formatDouble prints smaller integers in full. */
#define PLAIN_SCORE_MAX 1e15

static void append(struct run *run, struct bytes bytes) {
  run->output_at = copy_to(run->output, run->output_at, bytes);
}

static void append_text(struct run *run, const char *text) {
  append(run, bytes_of((void *)text, strlen(text)));
}

static void append_line(struct run *run, char type, int64_t value) {
  struct digits digits;
  set_u8(run->output, run->output_at++, (uint8_t)type);
  append(run, format_integer(&digits, value));
  append_text(run, "\r\n");
}

void reply_ok(struct run *run) {
  require(run->is_logged);
  run->result->reply = REPLY_OK;
}

void reply_nil(struct run *run) {
  if (run->is_logged) run->result->reply = REPLY_NIL;
  else if (has_option(run, OPTION_RESP3)) append_text(run, "_\r\n");
  else append_text(run, "$-1\r\n");
}

void reply_integer(struct run *run, int64_t value) {
  if (!run->is_logged) {
    append_line(run, ':', value);
    return;
  }
  run->result->reply = REPLY_INTEGER;
  run->result->integer = (double)value;
}

void reply_bulk(struct run *run, struct bytes value) {
  if (!run->is_logged) {
    append_line(run, '$', (int64_t)value.length);
    append(run, value);
    append_text(run, "\r\n");
    return;
  }
  run->result->reply = REPLY_BULK;
  run->result->bulk_start = (int32_t)run->output_at;
  append(run, value);
  run->result->bulk_end = (int32_t)run->output_at;
}

void reply_array(struct run *run, uint32_t count) {
  append_line(run, '*', count);
}

void reply_map(struct run *run, uint32_t count) {
  if (has_option(run, OPTION_RESP3)) append_line(run, '%', count);
  else append_line(run, '*', 2 * (int64_t)count);
}

/* Fractions need the shortest decimal form, which is left to TypeScript. */
void reply_score(struct run *run, double score) {
  require(score > -PLAIN_SCORE_MAX && score < PLAIN_SCORE_MAX && score == (double)(int64_t)score);
  struct digits digits;
  if (has_option(run, OPTION_RESP3)) append_line(run, ',', (int64_t)score);
  else reply_bulk(run, format_integer(&digits, (int64_t)score));
}

/* Records accesses for eviction, like src/state/keyspace/resident/access.ts. */
#include "fastpath/entry.h"
#include "fastpath/number.h"

/* A field with a counter: marker 8 bits | minutes 16 bits | counter 8 bits. */
#define MARKER 0xff000000u
#define MINUTES_SHIFT 8
#define MINUTES_MASK 0xffffu
#define COUNTER_INITIAL 5u
#define COUNTER_MAX 255u
#define MS_PER_MINUTE 60000

/* A number from 0 to 1 (xorshift32). */
static double draw(struct request *request) {
  uint32_t state = (uint32_t)request->lfu_random;
  state ^= state << 13;
  state ^= state >> 17;
  state ^= state << 5;
  request->lfu_random = (int32_t)state;
  return state / ((double)UINT32_MAX + 1);
}

static uint32_t next_counter(struct request *request, uint32_t field, uint32_t minutes) {
  if (field < MARKER) return COUNTER_INITIAL;
  uint32_t counter = field & COUNTER_MAX;
  uint32_t elapsed = (minutes - (field >> MINUTES_SHIFT)) & MINUTES_MASK;
  uint32_t decay_minutes = (uint32_t)request->lfu_decay_minutes;
  uint32_t lost = decay_minutes == 0 ? 0 : elapsed / decay_minutes;
  counter = lost < counter ? counter - lost : 0;
  if (counter == COUNTER_MAX) return counter;
  double excess = counter > COUNTER_INITIAL ? counter - COUNTER_INITIAL : 0;
  return draw(request) * (excess * request->lfu_log_factor + 1) < 1 ? counter + 1 : counter;
}

void key_touch(struct run *run) {
  enum kind kind = run->command->kind;
  bool is_used = run->exists || (run->result->effects & EFFECT_DELETED) != 0;
  if (!is_used || kind == EXISTS || kind == DEL || has_option(run, OPTION_NO_TOUCH)) return;
  int32_t *field = &run->line[WORD_ACCESS];
  if (!has_option(run, OPTION_LFU)) {
    *field = (int32_t)(uint32_t)(run->now_ms / MS_PER_SECOND);
    return;
  }
  uint32_t minutes = (uint32_t)(run->now_ms / MS_PER_MINUTE) & MINUTES_MASK;
  uint32_t counter = next_counter(run->request, (uint32_t)*field, minutes);
  *field = (int32_t)(MARKER | minutes << MINUTES_SHIFT | counter);
}

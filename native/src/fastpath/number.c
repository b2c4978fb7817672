#include "fastpath/number.h"

#define LIFETIME_MAX 9999999999

struct bytes format_integer(struct digits *digits, int64_t value) {
  struct bytes text = bytes_of(digits->bytes, sizeof digits->bytes);
  uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
  size_t at = text.length;
  do {
    set_u8(text, --at, '0' + (uint32_t)(rest % 10));
    rest /= 10;
  } while (rest > 0);
  if (value < 0) set_u8(text, --at, '-');
  return slice_from(text, at);
}

static struct bytes without_sign(struct bytes text) {
  return text.length > 0 && u8_at(text, 0) == '-' ? slice_from(text, 1) : text;
}

bool is_numeric(struct bytes text) {
  struct bytes digits = without_sign(text);
  for (size_t at = 0; at < digits.length; at++)
    if (u8_at(digits, at) - '0' > 9) return false;
  return digits.length > 0;
}

bool read_integer(struct bytes text, int64_t *value) {
  struct bytes digits = without_sign(text);
  if (digits.length > DIGITS_MAX || !is_numeric(text)) return false;
  if (u8_at(digits, 0) == '0' && text.length > 1) return false;
  *value = 0;
  for (size_t at = 0; at < digits.length; at++) *value = *value * 10 + (u8_at(digits, at) - '0');
  if (digits.length < text.length) *value = -*value;
  return true;
}

int64_t integer_of(struct bytes text) {
  int64_t value;
  require(read_integer(text, &value));
  return value;
}

bool read_lifetime(struct bytes text, int64_t unit_ms, int64_t *lifetime_ms) {
  int64_t units;
  if (!read_integer(text, &units) || units <= 0 || units > LIFETIME_MAX) return false;
  *lifetime_ms = units * unit_ms;
  return true;
}

/*
 * The digits and the power of ten are both exact doubles, so their quotient is rounded correctly
 * (Clinger, "How to Read Floating Point Numbers Accurately", 1990).
 */
double score_of(struct bytes text) {
  struct bytes rest = without_sign(text);
  int64_t digits = 0;
  size_t digit_count = 0;
  double divisor = 1;
  bool is_fraction = false;
  for (size_t at = 0; at < rest.length; at++) {
    if (u8_at(rest, at) == '.' && !is_fraction && at > 0 && at + 1 < rest.length) {
      is_fraction = true;
      continue;
    }
    uint32_t digit = u8_at(rest, at) - '0';
    require(digit <= 9 && digit_count < DIGITS_MAX);
    digit_count++;
    digits = digits * 10 + digit;
    if (is_fraction) divisor *= 10;
  }
  require(digit_count > 0);
  return (double)(rest.length < text.length ? -digits : digits) / divisor;
}

struct range range_in(int64_t start, int64_t stop, uint32_t length) {
  int64_t from = start < 0 ? start + length : start;
  int64_t end = (stop < 0 ? stop + length : stop) + 1;
  if (from < 0) from = 0;
  if (end > length) end = length;
  if (from >= end) return (struct range){.from = 0, .count = 0};
  return (struct range){.from = (uint32_t)from, .count = (uint32_t)(end - from)};
}

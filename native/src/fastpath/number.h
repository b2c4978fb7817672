/* Decimal numbers of at most 15 digits, which a double holds exactly. */
#ifndef STRONGROOM_NUMBER_H
#define STRONGROOM_NUMBER_H

#include "fastpath/checked.h"

#define DIGITS_MAX 15
#define MS_PER_SECOND 1000

/* Room for any int64_t. */
struct digits {
  uint8_t bytes[20];
};

/* Returns a view of `digits`. */
struct bytes format_integer(struct digits *digits, int64_t value);

/* Accepts the canonical form only, like Redis's string2ll. */
bool read_integer(struct bytes text, int64_t *value);
/* The same, but abandons the command for any other text. */
int64_t integer_of(struct bytes text);
/* True for an optional minus sign followed by digits, however many. */
bool is_numeric(struct bytes text);
/* Reads a positive number of units of `unit_ms`, which cannot overflow an expiry. */
bool read_lifetime(struct bytes text, int64_t unit_ms, int64_t *lifetime_ms);
/* Reads a decimal number without an exponent, or abandons the command. Zero has no sign. */
double score_of(struct bytes text);

/* The elements that LRANGE and ZRANGE select. */
struct range {
  uint32_t from;
  uint32_t count;
};
struct range range_in(int64_t start, int64_t stop, uint32_t length);

#endif

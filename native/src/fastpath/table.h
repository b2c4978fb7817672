/* The closed list of commands that the fast path knows, and how it reads them. */
#ifndef STRONGROOM_TABLE_H
#define STRONGROOM_TABLE_H

#include "fastpath/run.h"

enum route {
  ROUTE_READ,
  /* A write that often changes nothing. It is tried as a read first, which saves the log entry. */
  ROUTE_EITHER,
  ROUTE_WRITE
};

struct definition {
  const char *name; /* in lower case */
  uint32_t code;    /* in the log; 0 for a read */
  enum route route;
  uint32_t arguments_min;
  uint32_t arguments_max;
  void (*execute)(struct run *run);
};

extern const struct definition definitions[KINDS];

static inline const struct definition *definition_of(const struct command *command) {
  return &definitions[checked_index(command->kind, KINDS)];
}

/*
 * These read the command at offset `at`. They return false if it is incomplete, malformed or not on
 * the list. TypeScript then reads the same bytes, and reports any error.
 */
bool read_resp(struct bytes input, size_t at, struct command *command);
bool read_logged(struct bytes input, size_t at, struct command *command);

/* Writes the command as part of a batch. Returns the offset after it. */
size_t write_logged(struct bytes batch, size_t at, const struct command *command);

/* The route of the definition, except that SET NX, with which clients poll a lock, has its own. */
enum route route_of(const struct command *command);

/* True if the command replaces its key without reading it. */
bool is_blind(const struct command *command);

#endif

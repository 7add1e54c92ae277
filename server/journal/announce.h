/* server/journal/announce.h: logs that a flush command begins, so that `ringctl restore --until` can
 * stop exactly before it. A load ignores these records. Any thread; J may be NULL. */
#ifndef SERVER_JOURNAL_ANNOUNCE_H
#define SERVER_JOURNAL_ANNOUNCE_H

#include <stdint.h>

#include "base/slice.h"

struct journal;

/* The FLAGS of a FLUSH record. doc/dev/formats.md has its other fields. */
enum { ANNOUNCES_FLUSH = 1, ANNOUNCES_MARK };

/* Call them before the first round of a flush of all items, or of DATABASE and PREFIX. */
void journal_announce_flush(struct journal *j);
void journal_announce_mark(struct journal *j, unsigned database, struct slice prefix);

/* Identifies the mark in its announcement. */
uint64_t announce_hash_of(unsigned database, struct slice prefix);

#endif

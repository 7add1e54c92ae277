/* server/journal/peek.h: finds out who wrote a log, without loading or changing it. */
#ifndef SERVER_JOURNAL_PEEK_H
#define SERVER_JOURNAL_PEEK_H

#include <stdbool.h>

struct buffer;
struct journal;

/* Copies the last readable note to NOTE, which must be empty. If there is none, *HAS_KEYS tells
 * whether any key was logged. Call it before journal_load. False if memory is out. */
bool journal_peek(const struct journal *j, struct buffer *note, bool *has_keys);

#endif

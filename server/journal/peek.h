/* server/journal/peek.h: finds out who wrote a log, without loading or changing it. */
#ifndef SERVER_JOURNAL_PEEK_H
#define SERVER_JOURNAL_PEEK_H

#include <stdbool.h>

/* The error for a marked directory and a server without the option. It takes the directory. */
#define JOURNAL_WAS_DURABLE                                                                        \
	"%.300s was last used with --durable. Add that option, or pass --durable=no to turn the "  \
	"server into a cache, which may drop items"

struct buffer;
struct journal;

/* Copies the last readable note to NOTE, which must be empty. If there is none, *HAS_KEYS tells
 * whether any key was logged. Call it before journal_load. False if memory is out. */
bool journal_peek(const struct journal *j, struct buffer *note, bool *has_keys);

/* The functions below take no lock, so a server may be using DIRECTORY. */

/* Whether DIRECTORY holds a log. A missing directory holds none. */
enum journal_presence { JOURNAL_ABSENT, JOURNAL_FOUND, JOURNAL_UNREADABLE };
enum journal_presence journal_look_for(const char *directory);

/* Whether DIRECTORY was last used with --durable. False if that cannot be seen. */
bool journal_is_marked_durable(const char *directory);

/* Whether a file called NAME is a part of a journal. */
bool journal_owns_file(const char *name);

#endif

/* ringctl/aof/spared.h: the keys that a starting server with a volatile policy must not evict.
 *
 * A key can have a deadline in the middle of a log and none at its end: after PERSIST, or if a
 * command has removed its last element and another has created it again. Only the value shows which
 * element was the last. So the survey finds the keys to which this may happen, and those from which
 * a command computes another key. The server keeps them until the load ends. The memory is fixed, so
 * other keys may be spared too. */
#ifndef RINGCTL_AOF_SPARED_H
#define RINGCTL_AOF_SPARED_H

#include "base/slice.h"

struct spared;
struct step;

/* Returns NULL unless the server needs this. The other functions accept NULL. */
struct spared *spared_new(void);
void spared_free(struct spared **s);

/* KEY has a deadline in the preamble. */
void spared_see_deadline(struct spared *s, struct slice key);

/* DB and TO_DB, the step's destination, are numbers that no SWAPDB changes. */
void spared_see_step(struct spared *s, const struct step *step, unsigned db, unsigned to_db);

#endif

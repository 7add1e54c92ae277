/* ringctl/restore/access.h: finds out what the target permits, with requests that change no item.
 *
 * A server checks the permissions of a command before its arguments. So a request that it can only
 * reject shows whether the real one would be permitted.
 */
#ifndef RINGCTL_RESTORE_ACCESS_H
#define RINGCTL_RESTORE_ACCESS_H

#include "ringctl/fleet.h"
#include "ringctl/session.h"

/* Whether the nodes that answer permit a walk (ringctl/backup/walk.h). */
bool access_can_list(const struct fleet *fleet);

/* False if the server is known to refuse a flush. */
bool access_can_flush(const struct fleet *fleet);

/* Returns NULL if the user can replace the libraries of functions, and otherwise why not. */
const char *access_check_libraries(const struct options *o, char text[SESSION_QUOTE_MAX]);

/* Dies if the cluster refuses a Redis item under NAME, as it does beside an old node. Like the item
 * itself, this keeps old nodes from joining later, so it is not for a dry run. */
void access_require_redis_item(const struct fleet *fleet, struct slice name);

/* Checks the write permission for many keys. One thread at a time uses it. */
struct write_check {
	struct buffer denied; /* the name of the first key that the user may not write */

	struct session session; /* open while keys have to be checked one by one */
	struct buffer names;    /* counted; of the requests that have no reply yet */
};

void write_check_init(struct write_check *c, const struct fleet *fleet);
void write_check_fini(struct write_check *c);
void write_check_add(struct write_check *c, struct slice name);

/* Waits for the replies, after which DENIED is final. */
void write_check_flush(struct write_check *c);

#endif

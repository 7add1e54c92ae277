/* ringctl/record.h: sends the commands `pools` and `settings`, which read and change the
 * record that all nodes agree on. */
#ifndef RINGCTL_RECORD_H
#define RINGCTL_RECORD_H

#include "ringctl/session.h"

#define RECORD_TIMEOUT_MS 15000 /* for a change; the server gives up after 10 s */

/* The node that gets the commands. */
struct record_target {
	const struct options *o;
	struct address address;
	bool is_member;
};

/* Chooses the first address of --server that answers. A change is never sent to a second one. */
struct record_target record_find_target(const struct options *o);

/* Like session_ask. An operator uses the peer port if the client port requires a login or lacks the
 * text protocol. */
bool record_try(
    struct session *s, const struct record_target *t, struct slice request, struct slice *line);

/* The same, but returns the line, and dies without one. SUBJECT is "pools" or "settings". */
struct slice record_ask(
    struct session *s, const struct record_target *t, const char *subject, struct slice request);

/* Dies with the error in LINE, or because the server does not know SUBJECT. */
_Noreturn void record_reject(const struct record_target *t, const char *subject, struct slice line);

#endif

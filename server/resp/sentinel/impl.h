/* server/resp/sentinel/impl.h: what the files of this directory share. */
#ifndef SERVER_RESP_SENTINEL_IMPL_H
#define SERVER_RESP_SENTINEL_IMPL_H

#include "base/buffer.h"
#include "server/resp/call.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/sentinel/view.h"

#define SENTINEL_WORKERS_MAX 256u

/* What one worker knows of its node's role: see role.c. Times are those of link_now. */
struct role_state {
	uint64_t master, late_master; /* node ids; they differ only soon after MASTER_SINCE */
	uint64_t master_since;
	bool is_master, is_late_master; /* this node is that one, and serves */

	struct view_basis basis;
	uint64_t changed;    /* when BASIS or LATE_MASTER last changed */
	unsigned announced;  /* how often since then */
	bool may_have_stale; /* a connection may not know of that change yet */
};

/* server->resp->sentinel. */
struct sentinel {
	uint32_t unknown_names; /* atomic: how often clients have asked for one */

	/* Each is for its worker alone, and NULL while that worker has no subscriber. */
	struct audience *audiences[SENTINEL_WORKERS_MAX];

	struct role_state roles[SENTINEL_WORKERS_MAX]; /* each for its worker alone */
};

/* Whether the name from C's `CLIENT SETINFO LIB-NAME` begins with PREFIX. */
static inline bool
sentinel_library_is(const struct conn *c, const char *prefix)
{
	const char *library = c->session->library;

	return library != NULL && slice_has_prefix(slice_of_string(library), prefix);
}

/* ---------------------------------------------------------------- events.c */

enum sentinel_event {
	EVENT_SWITCH_MASTER,
	EVENT_DOWN,
	EVENT_UP,
	EVENT_NEW_REPLICA,
	EVENT_NEW_SENTINEL,
	SENTINEL_EVENTS
};

extern const char *const sentinel_channels[SENTINEL_EVENTS];

/* Appends the events that lead from BEFORE to AFTER to LOG, and sets view_node.is_new in AFTER.
 * Each is counted (base/buffer.h): one byte of enum sentinel_event, and the message. */
void sentinel_compare(const struct view *before, struct view *after, struct buffer *log);

/* ---------------------------------------------------------------- role.c */

/* A part of sentinel_tick: makes the clients of the sentinel replica port notice a new role. */
void sentinel_role_tick(struct worker *w);

/* ---------------------------------------------------------------- executors of this port alone */

resp_executor sentinel_exec_role, sentinel_exec_subscribe, sentinel_exec_unsubscribe;

#endif

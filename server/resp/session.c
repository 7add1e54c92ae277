/* server/resp/session.c: see session.h. */
#include "server/resp/session.h"

#include <stdlib.h>
#include <string.h>

#include "proto/resp/table.h"
#include "server/core/listen.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/resp/abandoned.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/plan/multi.h"
#include "server/resp/pubsub.h"
#include "server/resp/reply.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/tracking.h"
#include "server/settings/profile.h"
#include "slab/structure.h"

/* In a cluster, the low bits of a client's id are those of its node's id. The others count from a
 * random start, so that REDIRECT does not find a client of another process. JavaScript needs ids below
 * 2^53. */
#define NODE_BITS  16u
#define START_BITS 36u

static uint64_t
next_id(const struct worker *w)
{
	uint64_t number = add_relaxed(&w->server->resp->sessions, 1) + 1;

	if (w->cluster == NULL)
		return number;
	number += w->cluster->cluster->incarnation % (UINT64_C(1) << START_BITS);
	return number << NODE_BITS | (w->cluster->cluster->node_id & ((1u << NODE_BITS) - 1));
}

struct resp_session *
resp_session_of(struct conn *c)
{
	struct worker *w = c->worker;
	struct resp_session *s = c->session;

	if (likely(s != NULL) || (s = malloc(sizeof(*s))) == NULL)
		return s;
	*s = (struct resp_session){
	    .id = c->inner ? 0 : next_id(w), .created = w->now, .last_op = OP_RESP_EMPTY};
	/* The sentinel replica port differs from the client port only in sentinel/role.c. */
	if (!c->inner && c->from != NULL && c->from->role != PORT_SENTINEL_REPLICA)
		s->port = c->from->role;
	lock_take(&w->conns_lock);
	c->session = s;
	lock_release(&w->conns_lock);
	if (c->inner)
		return s;
	if (c->from != NULL && c->from->browses)
		store_relaxed(&c->dialect, RESP_DIALECT_NO_TOUCH | RESP_DIALECT_BROWSES);
	resp_session_note_user(c);
	abandoned_admit(c);
	return s;
}

void
resp_session_clear(struct conn *c)
{
	if (c->session->tracker != NULL)
		tracking_turn_off(c);
	resp_unsubscribe_all(c);
	sentinel_unsubscribe_all(c);
	monitor_end(c);
	(void)resp_session_set(c, &c->session->name, SLICE_LITERAL(""));
	store_relaxed(&c->session->no_evict, false);
	resp_set_no_touch(c, false);
	c->reads_primary = false;
	c->session->mutes = 0;
	resp_multi_clear(c);
}

void
resp_session_free(struct conn *c)
{
	resp_session_clear(c);
	if (c->session->tracker != NULL)
		tracking_release(c);
	buffer_fini(&c->session->staged);
	txn_share_clear(&c->session->ahead);
	structure_draft_free(&c->session->draft);
	free(c->session->moved);
	free(c->session->library);
	free(c->session->library_version);
	free(c->session->user);
	free(c->session);
	c->session = NULL;
}

const char *
resp_reported_version(const struct conn *c)
{
	const struct settings *s = c->worker->server->settings;

	if (s->redis_version != NULL)
		return s->redis_version;
	return settings_replace_redis(s) ? PROFILE_REDIS_VERSION : RESP_REDIS_VERSION;
}

struct slice
resp_user_name(const struct conn *c)
{
	const struct user *user = conn_user(c);

	return user == NULL || slice_is(user->name, USER_ANYBODY) ? SLICE_LITERAL("default")
								  : user->name;
}

void
resp_session_note_user(struct conn *c)
{
	const struct slice name = resp_user_name(c);

	if (slice_is(name, "default") || !resp_session_set(c, &c->session->user, name))
		(void)resp_session_set(c, &c->session->user, SLICE_LITERAL(""));
	if (conn_is_tracked(c))
		tracking_announce(c);
}

bool
resp_is_one_word(struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.ptr[i] < '!' || text.ptr[i] > '~')
			return false;
	return true;
}

bool
resp_name_is_valid(struct conn *c, struct slice name)
{
	if (name.len > RESP_NAME_MAX) {
		resp_error(c, "ERR Client names cannot be longer than %u bytes.", RESP_NAME_MAX);
		return false;
	}
	if (resp_is_one_word(name))
		return true;
	resp_error(c, "ERR Client names cannot contain spaces, newlines or special characters.");
	return false;
}

bool
resp_session_set(struct conn *c, char **field, struct slice text)
{
	char *old = *field, *copy = text.len > 0 ? strndup(text.ptr, text.len) : NULL;

	if (copy == NULL && text.len > 0)
		return false;
	lock_take(&c->worker->conns_lock);
	*field = copy;
	lock_release(&c->worker->conns_lock);
	free(old);
	return true;
}

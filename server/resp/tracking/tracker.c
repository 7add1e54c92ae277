/* server/resp/tracking/tracker.c: a tracking connection, and the interests that precede its reads. */
#include <stdlib.h>

#include "base/number.h"
#include "cluster/key_encode.h"
#include "server/command/await.h"
#include "server/command/command.h"
#include "server/command/routes.h"
#include "server/resp/tracking/impl.h"

/* A command's interests are added in one turn. One with more keys gets the null invalidation. */
#define COMMAND_KEYS_MAX  10000u
#define COMMAND_BYTES_MAX ((size_t)4 << 20)

/* ---------------------------------------------------------------- life */

struct tracker *
tracker_of(struct conn *c)
{
	struct tracker *t = c->session->tracker;

	if (t != NULL || (t = calloc(1, sizeof(*t))) == NULL)
		return t;
	t->conn = c;
	LIST_INSERT_HEAD(&tracking_worker_of(c->worker)->trackers, t, entry);
	return c->session->tracker = t;
}

void
tracking_release(struct conn *c)
{
	struct tracking_worker *tw = tracking_worker_of(c->worker);
	struct tracker *t = c->session->tracker;

	ASSERT(t->token == 0);
	if (t->is_recipient)
		(void)tdelete(c->session, &tw->recipients, number_compare_u64);
	tw->unread -= t->unread;
	LIST_REMOVE(t, entry);
	buffer_fini(&t->held);
	buffer_fini(&t->unblocked);
	free(t);
	c->session->tracker = NULL;
}

static void
set_mode(struct tracker *t, uint8_t flags, struct recipient to)
{
	t->recipient = to;
	t->caching = false;
	t->tracks = t->token != 0 && !(flags & TRACKING_OPTIN);
	t->conn->tracked = t->token != 0;
	store_relaxed(&t->conn->session->tracking, flags);
	store_relaxed(&t->conn->session->redirect, to.id);
}

bool
tracker_turn_on(struct conn *c, uint8_t flags, struct recipient to, struct slice prefixes)
{
	struct tracking_worker *tw = tracking_worker_of(c->worker);
	struct tracker *t = tracker_of(c);

	if (t == NULL || !tracking_peers_follow(tw))
		return false;
	if (t->token == 0) {
		t->token = add_relaxed(&tracking_node_of(tw->server)->tokens, 1) + 1;
		TRACKING_COUNT(tw, clients, 1);
	}
	buffer_append(&t->prefixes, prefixes);
	if (t->prefixes.failed || tsearch(t, &tw->trackers_by_token, number_compare_u64) == NULL ||
	    follower_begin(tw, NULL, t->token, prefixes) == NULL) {
		tracking_turn_off(c);
		return false;
	}
	set_mode(t, flags, to);
	tracking_announce(c);
	return true;
}

bool
tracker_keep_options(struct conn *c, uint8_t flags, struct recipient to, struct slice prefixes)
{
	struct tracker *t = tracker_of(c);

	if (t == NULL)
		return false;
	ASSERT(t->token == 0);
	buffer_append(&t->prefixes, prefixes);
	if (t->prefixes.failed) {
		tracking_turn_off(c);
		return false;
	}
	set_mode(t, flags, to);
	return true;
}

void
tracking_turn_off(struct conn *c)
{
	struct tracking_worker *tw = tracking_worker_of(c->worker);
	struct tracker *t = c->session->tracker;
	struct follower *f = tracking_find(&tw->followers_by_token, t->token);

	if (t->token != 0) {
		if (f != NULL)
			follower_end(f);
		tracking_peers_end(t);
		(void)tdelete(t, &tw->trackers_by_token, number_compare_u64);
		TRACKING_COUNT(tw, clients, -1);
	}
	t->token = 0;
	buffer_fini(&t->prefixes);
	set_mode(t, 0, (struct recipient){0});
}

/* ---------------------------------------------------------------- commands */

struct tracking_tokens
tracking_tokens_of(const struct conn *c)
{
	const struct tracker *t = c->session->tracker;
	const unsigned flags = c->session->tracking;

	return (struct tracking_tokens){t->tracks && !(flags & TRACKING_BCAST) ? t->token : 0,
	    flags & TRACKING_NOLOOP ? t->token : 0};
}

void
tracking_catch_up(struct conn *c)
{
	if (c->session->tracker->is_running)
		return;
	tracking_serve(c->worker);
	tracker_flush(c->session->tracker);
}

static bool
is_client_command(unsigned op)
{
	return slice_has_prefix(slice_of_string(resp_row(op)->name), "client|");
}

bool
tracking_run(struct conn *c, const struct command_call *call,
    bool (*run)(struct conn *c, const struct command_call *call))
{
	const struct resp_session *s = c->session;
	struct tracker *t = s->tracker;
	bool accepted;

	tracking_catch_up(c);
	t->tracks = t->token != 0 && t->caching == ((s->tracking & TRACKING_OPTIN) != 0);
	t->is_running = true;
	t->is_empty = false;
	tracking_writer = tracking_tokens_of(c).writer;
	accepted = run(c, call);
	tracking_writer = 0;
	t->is_running = false;
	if (t->caching && (accepted || !command_waits(c)) && s->divert == NULL &&
	    !is_client_command(call->cmd->op))
		t->caching = false;
	tracking_catch_up(c);
	if (s->tracking == 0 && !t->is_recipient)
		tracking_release(c);
	return accepted;
}

bool
tracking_needs_plan(const struct resp_call *call)
{
	struct worker *w = call->conn->worker;

	return (call->session->tracking & TRACKING_NOLOOP) && (call->row->flags & CMD_WRITE) &&
	    call->key != NULL && w->cluster != NULL &&
	    command_routes(w)->primary(w, call->key, false) != ROUTE_LOCAL;
}

/* ---------------------------------------------------------------- reads */

static bool
only_reads(const struct resp_call *call)
{
	return (call->row->flags & (CMD_READ | CMD_WRITE)) == CMD_READ && call->key != NULL &&
	    call->row->group != RESP_GROUP_SCRIPTING && call->cmd->op != OP_RESP_WATCH;
}

static int
primary_of(struct worker *w, unsigned db, struct slice key)
{
	char buffer[KEY_NAME_MAX];
	const struct slice name = key_encode(buffer, db, key);
	const struct store_key k = store_key(w->store, name.ptr, name.len);

	return command_routes(w)->primary(w, &k, false);
}

/* F is of this worker's client. If the primary is out of reach, a replica may answer, so the
 * invalidation follows the reply at once. */
static void
note_key(struct follower *f, unsigned db, struct slice key)
{
	struct worker *w = f->home->worker;
	const int node = w->cluster != NULL ? primary_of(w, db, key) : ROUTE_LOCAL;
	struct link *l = node != ROUTE_LOCAL ? tracking_peer_link(f->home, (unsigned)node) : NULL;

	if (node != ROUTE_LOCAL && l == NULL)
		follower_invalidate_key(f, key);
	else if (!LIST_EMPTY(&f->listeners))
		return;
	else if (l != NULL)
		tracking_send(l, TRACK_READ, f->token, db, key);
	else
		follower_read(f, db, key);
}

/* A node that runs another's script lacks the follower only if the link is new or has ended. The
 * client then gets the null invalidation. */
static void
note_keys(const struct resp_call *call, uint64_t token, unsigned db)
{
	struct follower *f =
	    tracking_find(&tracking_worker_of(call->conn->worker)->followers_by_token, token);

	if (f == NULL)
		return;
	if (resp_key_count(call) > COMMAND_KEYS_MAX || call->cmd->used > COMMAND_BYTES_MAX) {
		follower_reset(f);
		return;
	}
	for (uint32_t i = 0; i < resp_key_count(call); i++) {
		const struct slice key = call->argv[resp_key_index(call, i)];

		if (key.len <= KEY_BYTES_MAX)
			(f->link == NULL ? note_key : follower_read)(f, db, key);
	}
}

static bool
may_block(const struct resp_call *call)
{
	for (uint32_t i = 1; (call->row->flags & RESP_BLOCKING) && i < resp_key_index(call, 0); i++)
		if (resp_word_is(call->argv[i], "block"))
			return true;
	return false;
}

/* A transaction is planned before its CLIENT CACHING is executed. A blocked client gets invalidations
 * ahead of its reply, so an interest would not cover that reply. */
void
tracking_note(const struct resp_call *call, unsigned db)
{
	struct tracker *t = call->session->tracker;
	const unsigned flags = call->session->tracking;

	if (call->cmd->op == OP_RESP_CLIENT_CACHING &&
	    (flags & (TRACKING_OPTIN | TRACKING_OPTOUT)) &&
	    resp_word_is(call->argv[2], flags & TRACKING_OPTIN ? "yes" : "no"))
		t->tracks = flags & TRACKING_OPTIN;
	if (!t->tracks || !only_reads(call))
		return;
	if (!may_block(call) || (flags & TRACKING_BCAST))
		note_keys(call, t->token, db);
	else
		for (uint32_t i = 0; i < resp_key_count(call); i++)
			buffer_append_counted(&t->unblocked, call->argv[resp_key_index(call, i)]);
}

void
tracking_note_scripted(const struct resp_call *call, uint64_t reader)
{
	if (only_reads(call))
		note_keys(call, reader, resp_db(call->conn));
}

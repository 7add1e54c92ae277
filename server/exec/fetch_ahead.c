/* server/exec/fetch_ahead.c: delays a client's commands until the item source has answered for their keys.
 *
 * It precedes the front end's handlers of CONN_COMMANDS and CONN_KEYS. It parses ahead and asks for
 * many keys at once, so a pipeline shares one round trip. The front end sees only cleared input:
 *
 *	set a 0 0 1\r\nx\r\nget b c d ... y z\r\nget e\r\n
 *	|------------ ASKED ----------|
 *	|---------------- CLEARED -------------|
 *
 * The two differ only within a long multi-get, whose other keys are asked for in CONN_KEYS.
 */
#include <assert.h>

#include "auth/selector.h"
#include "base/assert.h"
#include "server/command/authorize.h"
#include "server/command/fetch.h"
#include "server/command/outcome.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/exec/step.h"

/* One look ahead ends after this many keys. It asks for at most as many of one multi-get. */
#define KEYS_AHEAD 128u

static_assert(KEYS_AHEAD > WORKER_KEYS, "a step of a multi-get takes only keys that are asked for");

struct fetch_client {
	struct fetch_wait wait; /* the first member */
	struct conn *conn;
	size_t cleared, asked; /* bytes of the input */
	bool invalid;          /* CLEARED stands for one request that is malformed or incomplete */
	bool single;           /* a write was refused: look at one command at a time */
};

struct fetch_clients {
	size_t slots;
	struct fetch_client *at[]; /* by descriptor */
};

/* ---------------------------------------------------------------- a connection's state */

static void
on_done(struct fetch_wait *wait)
{
	struct conn *c = ((struct fetch_client *)wait)->conn;

	conn_pause(c, false);
	if (c->state != CONN_CLOSING)
		c->waiting = false;
	worker_queue_turn(c->worker, c);
}

static size_t
slots_of(const struct worker *w)
{
	return w->fetch_clients != NULL ? w->fetch_clients->slots : 0;
}

static bool
make_room(struct worker *w, size_t slots)
{
	const size_t before = slots_of(w);
	struct fetch_clients *all =
	    realloc(w->fetch_clients, sizeof(*all) + slots * sizeof(void *));

	if (all == NULL)
		return false;
	memset(all->at + before, 0, (slots - before) * sizeof(void *));
	all->slots = slots;
	w->fetch_clients = all;
	return true;
}

/* If memory is out, closes C and returns NULL. */
static struct fetch_client *
client_of(struct conn *c)
{
	struct worker *w = c->worker;
	const size_t fd = (size_t)c->fd;
	struct fetch_client *cl = NULL;

	ASSERT(worker_is_own(w) && c->fd >= 0);
	if (fd < slots_of(w) && w->fetch_clients->at[fd] != NULL)
		return w->fetch_clients->at[fd];
	if ((fd < slots_of(w) || make_room(w, 2 * fd + 1)) && (cl = malloc(sizeof(*cl))) != NULL) {
		*cl = (struct fetch_client){.wait.done = on_done, .conn = c};
		w->fetch_clients->at[fd] = cl;
	} else {
		conn_close(c, CONN_ERROR);
	}
	return cl;
}

void
fetch_ahead_closed(struct conn *c)
{
	struct fetch_clients *all = c->worker->fetch_clients;
	const size_t fd = (size_t)c->fd;

	if (all != NULL && fd < all->slots && all->at[fd] != NULL) {
		fetch_cancel(c->worker, &all->at[fd]->wait);
		free(all->at[fd]);
		all->at[fd] = NULL;
	}
}

/* ---------------------------------------------------------------- looking ahead */

/* A client must not reach a key in the source that it may not reach here. */
static bool
may_reach(const struct conn *c, struct slice key, unsigned groups)
{
	const struct user *user = conn_user(c);
	const unsigned access = groups & USER_WRITE ? KEY_ACCESS_WRITE : KEY_ACCESS_ANY;

	if (user != NULL && c->protocol == PROTOCOL_RESP)
		return user_has(user, groups) && user_reaches_key(user, key, false, access);
	return authorize_client(c, demand_of_key(groups, &key)).kind == AUTH_PERMITTED;
}

static void
ask(struct fetch_client *cl, struct slice key, unsigned needs, unsigned groups)
{
	const struct conn *c = cl->conn;

	if (may_reach(c, key, groups))
		fetch_ask(c->worker, &cl->wait, key, needs);
}

/* Asks for the first of *KEYS and takes them off. Returns how many. */
static unsigned
ask_keys(struct fetch_client *cl, struct slice *keys, unsigned needs, unsigned groups)
{
	struct slice key;
	unsigned n = 0;

	for (; n < KEYS_AHEAD && proto_token_next(keys, &key); n++)
		ask(cl, key, needs, groups);
	return n;
}

/* Clears the next command of INPUT. Returns how many keys it has, or KEYS_AHEAD if what follows
 * must not be looked at before the command has been executed. */
static unsigned
look_at_command(struct fetch_client *cl, struct slice input)
{
	struct conn *c = cl->conn;
	struct parse_error error;
	struct command cmd;
	const enum parse_result result = protocol_of(c)->parse(
	    c, slice_of(input.ptr + cl->cleared, input.len - cl->cleared), &cmd, &error);
	const unsigned needs = fetch_needs(result, &cmd, &error);
	unsigned n = 1;

	cl->invalid = cl->cleared == 0 && (result == PARSE_ERROR || result == PARSE_MORE);
	if (!cl->invalid && (result == PARSE_ERROR || result == PARSE_MORE))
		return KEYS_AHEAD;
	cl->asked = cl->cleared += cl->invalid ? 1 : cmd.used;
	if (needs != 0)
		ask(cl, cmd.key, needs, command_groups(&cmd));
	if (result != PARSE_COMMAND || (needs == 0 && !(command_infos[cmd.op].flags & CMD_FENCE)))
		return KEYS_AHEAD;
	if ((command_infos[cmd.op].flags & CMD_KEYS) && cmd.rest.len > 0) {
		n += ask_keys(cl, &cmd.rest, needs, command_groups(&cmd));
		if (n > KEYS_AHEAD)
			cl->asked = (size_t)(cmd.rest.ptr - input.ptr);
	}
	return conn_may_log_in(c) || cl->single ? KEYS_AHEAD : n;
}

static void
look_ahead(struct fetch_client *cl, struct slice input)
{
	fetch_begin(cl->conn->worker, &cl->wait);
	cl->cleared = 0;
	for (unsigned keys = 0; keys < KEYS_AHEAD && cl->cleared < input.len;)
		keys += look_at_command(cl, input);
	fetch_submit(cl->conn->worker);
}

/* Asks for more of KEYS, the rest of a multi-get, if the next step would outrun the requests. */
static void
look_at_keys(struct fetch_client *cl, struct slice keys)
{
	const struct conn *c = cl->conn;
	const bool writes = command_infos[c->keys.op].flags & CMD_WRITE;
	struct slice rest = keys, words[WORKER_KEYS];

	if (cl->asked >= keys.len)
		return;
	(void)proto_tokens_next(&rest, words, WORKER_KEYS);
	if (keys.len - rest.len <= cl->asked)
		return;
	rest = slice_of(keys.ptr + cl->asked, keys.len - cl->asked);
	(void)ask_keys(cl, &rest, writes ? FETCH_ITEM | FETCH_DROP : FETCH_ITEM, 0);
	cl->asked = keys.len - rest.len;
	fetch_submit(c->worker);
}

/* ---------------------------------------------------------------- executing */

/* Lets HANDLER take from the first LEN bytes of INPUT. */
static bool
run(struct fetch_client *cl, bool (*handler)(struct conn *, struct slice *), struct slice *input,
    size_t len)
{
	struct conn *c = cl->conn;
	struct slice window = {input->ptr, len};
	bool more;
	size_t used;

	ASSERT(!fetch_waits(&cl->wait) && len <= input->len);
	more = handler(c, &window);
	used = len - window.len;
	slice_advance(input, used);
	cl->cleared = used < cl->cleared && !cl->invalid ? cl->cleared - used : 0;
	cl->asked = used < cl->asked ? cl->asked - used : 0;
	if (c->state != CONN_COMMANDS && c->state != CONN_KEYS && c->state != CONN_REPORT)
		cl->cleared = 0;
	return more;
}

static void
reply_refusal(struct conn *c, struct reply_to to)
{
	outcome_reply(c, to, (struct outcome){.kind = OUTCOME_NOT_INVALIDATED});
}

/* Refuses the first command of INPUT, which is the only one that is cleared. */
static bool
refuse(struct fetch_client *cl, struct slice *input)
{
	struct conn *c = cl->conn;
	struct parse_error error;
	struct command cmd;
	const enum parse_result result = protocol_of(c)->parse(c, *input, &cmd, &error);

	ASSERT(result == PARSE_COMMAND || result == PARSE_STREAM);
	reply_refusal(c, command_reply_to(&cmd));
	slice_advance(input, cmd.used);
	if (result == PARSE_STREAM)
		conn_swallow(c, cmd.size + protocol_of(c)->trailer.len);
	cl->cleared = 0;
	return true;
}

static bool
pauses(struct fetch_client *cl)
{
	if (fetch_waits(&cl->wait))
		conn_pause(cl->conn, true);
	return fetch_waits(&cl->wait);
}

static bool
step_commands(struct conn *c, struct slice *input)
{
	struct fetch_client *cl;

	if (c->inner || input->len == 0 ||
	    (load_gate_is_closed(c->worker->server) && !is_importer(c->from)))
		return exec_step_commands(c, input);
	if ((cl = client_of(c)) == NULL)
		return true;
	if (!fetch_waits(&cl->wait) &&
	    (cl->cleared == 0 || !fetch_is_current(c->worker, &cl->wait)))
		look_ahead(cl, *input);
	if (pauses(cl))
		return false;
	if (cl->wait.refused && !cl->invalid) {
		if (cl->single)
			return refuse(cl, input);
		cl->single = true;
		cl->cleared = 0;
		return true;
	}
	cl->single = false;
	return run(cl, exec_step_commands, input, cl->invalid ? input->len : cl->cleared);
}

static bool
step_keys(struct conn *c, struct slice *input)
{
	struct fetch_client *cl;

	if (c->inner)
		return exec_step_keys(c, input);
	if ((cl = client_of(c)) == NULL)
		return true;
	if (pauses(cl))
		return false;
	if (!fetch_is_current(c->worker, &cl->wait)) {
		fetch_begin(c->worker, &cl->wait);
		cl->cleared = cl->asked = 0;
	}
	if (!c->keys.failed && !cl->wait.refused)
		look_at_keys(cl, slice_of(input->ptr, c->keys.left - c->keys.tail));
	if (pauses(cl))
		return false;
	if (cl->wait.refused && !c->keys.failed) {
		reply_refusal(c, (struct reply_to){.op = c->keys.op});
		c->keys.failed = true;
	}
	return run(cl, exec_step_keys, input, input->len);
}

void
exec_use_source(struct server *server, const struct item_source *source)
{
	server->source = source;
	server->handlers[CONN_COMMANDS].input = step_commands;
	server->handlers[CONN_KEYS].input = step_keys;
}

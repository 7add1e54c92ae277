/* server/resp/admin/pause.c: CLIENT PAUSE and UNPAUSE. server/exec/pause.h holds the commands back.
 *
 *	question   [enum question 8][mode 8][milliseconds 8][stamp 8][the client's id 8]
 *	answer     [8: 1 if writes from before the pause may still be under way]
 *
 * CLIENT PAUSE replies when every worker of every node has *drained*: it has seen the pause, and then
 * a moment in which none of its clients had a write under way. Each sidecar does the same, and
 * confirms that to the nodes.
 */
#include "server/exec/pause.h"

#include <endian.h>

#include "base/monotonic.h"
#include "proto/resp/number.h"
#include "server/core/actions.h"
#include "server/core/logins.h"
#include "server/forward/order.h"
#include "server/forward/request.h"
#include "server/link/cluster.h"
#include "server/link/sidecar.h"
#include "server/resp/admin/admin.h"
#include "server/resp/admin/tools.h"
#include "server/resp/impl.h"
#include "server/resp/plan/multi.h"
#include "server/resp/script/script.h"
#include "server/resp/slots/redirect.h"
#include "server/txn/txn.h"

/* CLIENT PAUSE waits at most so long for earlier writes, and asks so often. */
#define DRAIN_MS 5000u
#define POLL_MS  1u

#define QUESTION_WORDS 5u

enum question { CHANGE, LEARN, CHECK };

struct pause_survey {
	struct survey survey; /* the first member */
	struct pause_state change;
	bool has_answer;
	uint64_t deadline; /* as monotonic_ms; 0 before the first round */
	bool is_busy, has_rested;
};

/* ---------------------------------------------------------------- which commands wait */

/* Redis also holds back what it would replicate: messages, and the count that PFCOUNT caches. */
static bool
may_write(const struct resp_call *call)
{
	const unsigned op = call->cmd->op;

	if (call->row->flags & CMD_WRITE)
		return call->row->group != RESP_GROUP_SCRIPTING || !script_has_no_writes(call);
	return op == OP_RESP_PUBLISH || op == OP_RESP_SPUBLISH || op == OP_RESP_FUNCTION_FLUSH ||
	    strcmp(call->row->name, "pfcount") == 0;
}

static bool
bytes_may_write(struct conn *c, struct slice bytes)
{
	struct stored_call s;
	bool writes;

	if (!stored_call_init(&s, c, bytes)) {
		c->out.broken = true; /* its error is in the place of another reply */
		return true;
	}
	writes = may_write(&s.call);
	resp_call_fini(&s.call);
	return writes;
}

static bool
queue_may_write(struct conn *c)
{
	struct slice queue = buffer_bytes(&c->session->multi->queue), entry;

	while (slice_take_counted(&queue, &entry))
		if (bytes_may_write(c, slice_of(entry.ptr + 1, entry.len - 1)))
			return true;
	return false;
}

/* Unlike in Redis, a client can connect and end a pause of all commands. A Redis Cluster client
 * pauses node after node, and must not wait for its own pause. */
static bool
is_exempt(const struct conn *c, unsigned op)
{
	return op < RESP_OP_FIRST || (resp_row(op)->flags & CMD_UNAUTHENTICATED) ||
	    op == OP_RESP_CLIENT_SETINFO || op == OP_RESP_CLIENT_UNPAUSE ||
	    (op == OP_RESP_CLIENT_PAUSE && resp_is_cluster_client(c));
}

/* The command is whole, so its upload must not keep other clients from their memory. */
bool
resp_is_paused(struct conn *c, struct command *cmd, bool pauses_all)
{
	struct resp_call call;
	struct store_key key;
	bool waits;

	resp_upload_end(c);
	if (is_exempt(c, cmd->op) || c->session->port == PORT_SENTINEL)
		return false;
	if (!resp_call_init(&call, c, cmd, &key)) {
		c->out.broken = true;
		return true;
	}
	waits = resp_is_permitted(&call) &&
	    (pauses_all || may_write(&call) ||
		(cmd->op == OP_RESP_EXEC && c->session->divert != NULL && queue_may_write(c)));
	if (waits && resp_is_cluster_client(c))
		waits = c->session->was_paused = redirect_would_admit(&call);
	resp_call_fini(&call);
	return waits;
}

/* ---------------------------------------------------------------- at each node */

static bool
is_writing(const struct conn *c)
{
	const unsigned op = c->session != NULL ? c->session->last_op : OP_RESP_EMPTY;
	const struct forward *f;

	if (c->linked || conn_is_blocked(c))
		return false;
	if (c->state == CONN_REPORT && (op == OP_RESP_EXEC || (resp_row(op)->flags & CMD_WRITE)))
		return true;
	for (f = order_newest(c); f != NULL; f = LIST_NEXT(f, entry))
		if (!f->reads)
			return true;
	return false;
}

/* A blocked client is amid its reply from the call that wakes it. */
enum pending_writes
pause_pending_writes(struct worker *w)
{
	const struct conn *c;

	if (load_relaxed(&w->cluster->cluster->sidecars.old_links) > 0)
		return WRITES_UNSTOPPABLE;
	if (txn_has_writing_branch(w))
		return WRITES_BEGUN;
	if (admin_sidecar_delay(w) > 0)
		return WRITES_EXPECTED;
	TAILQ_FOREACH(c, &w->conns, all)
		if (is_writing(c) || (conn_is_blocked(c) && c->session->is_amid_reply))
			return WRITES_EXPECTED;
	return WRITES_NONE;
}

/* The load of PAUSES pairs with its addition: this worker sees the pause from now on. */
void
pause_drain(struct worker *w)
{
	struct resp_admin *admin = admin_of(w);
	const uint64_t pauses = load_acquire(&admin->pauses);
	const struct conn *c;

	ASSERT(w->id < ADMIN_WORKERS_MAX);
	if (likely(pauses == 0) || !pause_is_likely(w) || admin->drained[w->id] == pauses)
		return;
	if (w->cluster != NULL && !links_have_paused(w, pauses))
		return;
	TAILQ_FOREACH(c, &w->conns, all)
		if (is_writing(c) &&
		    (c->session == NULL || c->session->id != load_relaxed(&admin->pauser)))
			return;
	store_release(&admin->drained[w->id], pauses);
}

void
pause_begin_drain(struct worker *w)
{
	store_relaxed(&admin_of(w)->paused_at, monotonic_ms());
	(void)__atomic_add_fetch(&admin_of(w)->pauses, 1, __ATOMIC_RELEASE);
}

bool
pause_has_drained(struct worker *w)
{
	const struct resp_admin *admin = admin_of(w);
	bool has_all = true;

	if (pause_state(w->server).mode == PAUSE_NONE)
		return true;
	/* Sidecars of earlier releases confirm nothing. */
	if (w->cluster != NULL && load_relaxed(&w->cluster->cluster->sidecars.links_before_0_6) > 0)
		has_all =
		    monotonic_ms() >= load_relaxed(&admin->paused_at) + admin_sidecar_delay(w);
	pause_drain(w);
	for (uint32_t i = 0; i < w->server->worker_count; i++) {
		if (load_acquire(&admin->drained[i]) == load_relaxed(&admin->pauses))
			continue;
		worker_wake(w->server->workers[i]);
		has_all = false;
	}
	return has_all;
}

static void
note_change(struct slice user, uint64_t mode, uint64_t milliseconds)
{
	static const char *const details[] = {
	    [PAUSE_NONE] = "", [PAUSE_WRITE] = "writes", [PAUSE_ALL] = "all commands"};

	ASSERT(mode <= PAUSE_ALL);
	actions_note(&(struct action){.kind = mode == PAUSE_NONE ? ACTION_UNPAUSE : ACTION_PAUSE,
	    .user = user,
	    .detail = slice_of_string(details[mode]),
	    .amount = milliseconds});
}

void
pause_note_question(struct slice question, struct slice user)
{
	uint64_t kind, mode, milliseconds;

	if (!slice_take_u64(&question, &kind) || !slice_take_u64(&question, &mode) ||
	    !slice_take_u64(&question, &milliseconds))
		return;
	if (kind == CHANGE && mode <= PAUSE_ALL)
		note_change(user, mode, milliseconds);
}

static bool
answer_question(struct worker *w, struct slice question, struct buffer *answer)
{
	uint64_t kind, mode, client;
	struct pause_state state;

	if (w->server->resp == NULL || !slice_take_u64(&question, &kind) ||
	    !slice_take_u64(&question, &mode) || !slice_take_u64(&question, &state.milliseconds) ||
	    !slice_take_u64(&question, &state.stamp) || !slice_take_u64(&question, &client) ||
	    kind > CHECK || mode > PAUSE_ALL || state.milliseconds > INT64_MAX)
		return false;
	state.mode = (enum pause_mode)mode;
	if (kind == LEARN) {
		pause_learn(w->server, state);
		return true;
	}
	if (kind == CHANGE) {
		pause_change(w->server, state);
		store_relaxed(&admin_of(w)->pauser, client);
		pause_begin_drain(w);
	}
	buffer_append_u64(answer, !pause_has_drained(w));
	return true;
}

const struct survey_topic pause_topic = {SURVEY_PAUSE, answer_question};

static struct slice
write_question(
    uint64_t words[QUESTION_WORDS], enum question kind, struct pause_state state, uint64_t client)
{
	words[0] = htole64(kind);
	words[1] = htole64(state.mode);
	words[2] = htole64(state.milliseconds);
	words[3] = htole64(state.stamp);
	words[4] = htole64(client);
	return slice_of((const char *)words, QUESTION_WORDS * sizeof(words[0]));
}

/* The peer may have missed the beginning or the end of a pause. */
void
pause_link_up(struct link *l)
{
	const struct pause_state state = pause_state(link_worker(l)->server);
	uint64_t words[QUESTION_WORDS];

	if (state.stamp != 0 && link_outgoing(l) && link_version(l) >= FRAME_VERSION_0_4)
		(void)survey_tell(l, &pause_topic, write_question(words, LEARN, state, 0));
}

/* ---------------------------------------------------------------- at the client's node */

static bool
merge(struct survey *survey, struct slice answer)
{
	struct pause_survey *s = (struct pause_survey *)survey;
	uint64_t is_busy;

	if (!slice_take_u64(&answer, &is_busy))
		return false;
	if (!s->has_answer)
		note_change(conn_actor(survey->conn), s->change.mode, s->change.milliseconds);
	s->has_answer = true;
	s->is_busy |= is_busy != 0;
	return true;
}

static bool
ask(struct pause_survey *s, enum question kind)
{
	uint64_t words[QUESTION_WORDS];

	s->is_busy = s->has_rested = false;
	survey_ask(&s->survey, &pause_topic,
	    write_question(words, kind, s->change, s->survey.conn->session->id), SURVEY_EVERY_NODE,
	    kind == CHANGE ? SURVEY_REACHABLE : SURVEY_RESPONSIVE);
	return true;
}

/* A node that is down learns of the change with its next link. */
static bool
step(struct survey *survey)
{
	struct pause_survey *s = (struct pause_survey *)survey;

	if (s->deadline == 0) {
		s->deadline = monotonic_ms() + DRAIN_MS;
		return ask(s, CHANGE);
	}
	if (!s->has_answer) {
		resp_error(survey->conn, "ERR no node has accepted this command");
		return false;
	}
	if (!s->is_busy || monotonic_ms() >= s->deadline) {
		resp_ok(survey->conn);
		return false;
	}
	if (s->has_rested)
		return ask(s, CHECK);
	s->has_rested = true;
	survey_rest(survey, POLL_MS);
	return true;
}

/* The wall clock orders changes that have not heard of each other. */
static void
change_everywhere(const struct resp_call *call, enum pause_mode mode, uint64_t milliseconds)
{
	static const struct survey_ops ops = {step, merge, NULL};
	const uint64_t last = pause_state(call->conn->worker->server).stamp;
	const uint64_t now = clock_read_ns(CLOCK_REALTIME) / 1000;
	struct pause_survey *s =
	    survey_begin(call->conn, command_reply_to(call->cmd), &ops, sizeof(*s));

	/* A sidecar is asked no question, and must not wait for an EXEC with this command. */
	store_relaxed(&admin_of(call->conn->worker)->pauser, call->conn->session->id);
	if (s != NULL)
		s->change = (struct pause_state){mode, milliseconds, now > last ? now : last + 1};
}

void
resp_exec_client_pause(const struct resp_call *call)
{
	const struct slice mode = call->argc > 3 ? call->argv[3] : SLICE_LITERAL("all");
	struct conn *c = call->conn;
	int64_t timeout;

	if (call->argc > 4)
		resp_subcommand_error(call);
	else if (!resp_word_is(mode, "all") && !resp_word_is(mode, "write"))
		resp_error(c, "ERR CLIENT PAUSE mode must be WRITE or ALL");
	else if (!resp_parse_integer(call->argv[2], &timeout))
		resp_error(c, "ERR timeout is not an integer or out of range");
	else if (timeout < 0)
		resp_error(c, "ERR timeout is negative");
	else if (timeout > INT64_MAX - (int64_t)realtime_ms())
		resp_error(c, "ERR timeout is out of range");
	else if (admin_suits_members(call) && admin_suits_sidecars(call))
		change_everywhere(
		    call, resp_word_is(mode, "all") ? PAUSE_ALL : PAUSE_WRITE, (uint64_t)timeout);
}

void
resp_exec_client_unpause(const struct resp_call *call)
{
	change_everywhere(call, PAUSE_NONE, 0);
}

/* server/resp/script/convoy.c: runs consecutive scripts of a pipeline together.
 *
 * A script needs a plan, and a connection waits for each plan, so every script of a pipeline would
 * cost a transaction and a round trip. A *script convoy* has one plan for each primary instead, and
 * the plans run at the same time. For example, a client of node A pipelines EVALSHA three times,
 * with the keys x, y and z, where node B has x and z, and node C has y. A sends the first and third
 * script to B and the second to C, and replies in the client's order when both plans have ended.
 * Scripts that share a key share a plan, so they keep their order. A primary may skip the last
 * scripts of its plan (convoy/convoy_admit.c), and each of those gets its own plan when its reply
 * is due. Another primary may have run a later write by then, so a convoy with several plans that
 * write is finished even if its client has left (server/core/finish.h).
 */
#include <stdlib.h>
#include <sys/param.h>

#include "auth/users.h"
#include "base/key_name.h"
#include "server/command/routes.h"
#include "server/core/shortcut.h"
#include "server/resp/function/function.h"
#include "server/resp/guards.h"
#include "server/resp/impl.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/several.h"
#include "server/resp/script/script.h"
#include "server/resp/slots/redirect.h"

#define CONVOY_SCRIPTS 64u
#define AHEAD_MAX      16u

/* No key can be too long in so few bytes, and the parser keeps no progress. */
#define CONVOY_BYTES ((size_t)60 << 10)

/* Room for about 16 short followers, which saves growing the buffer step by step. */
#define EXPECTED_BYTES 2048u

struct convoy {
	struct conn_report report; /* must be the first field */
	struct buffer commands;    /* counted */
	struct slice unanswered;   /* of COMMANDS */
	bool has_left;             /* it has departed, and takes no more scripts */
	bool writes;               /* either all of its scripts may write, or none */
	unsigned count, answered, plan_count;
	struct resp_plan *replying; /* has the next reply; NULL: not known yet */
	struct resp_plan *alone;    /* of the next script, if that has not run with the others */
	struct resp_plan *plans[CONVOY_SCRIPTS];
	int nodes[CONVOY_SCRIPTS];       /* the primary of each plan */
	uint8_t plan_of[CONVOY_SCRIPTS]; /* for each script, its index in PLANS */
};

/* ---------------------------------------------------------------- taking scripts */

/* False unless all keys of CALL have one primary. */
static bool
find_primary(const struct resp_call *call, int *node)
{
	struct worker *w = call->conn->worker;
	struct resp_key k;

	*node = w->cluster != NULL ? command_routes(w)->primary(w, call->key, false) : ROUTE_LOCAL;
	for (uint32_t i = 1; w->cluster != NULL && i < resp_key_count(call); i++) {
		resp_key_init(&k, call->conn, call->argv[resp_key_index(call, i)]);
		if (command_routes(w)->primary(w, &k.key, false) != *node)
			return false;
	}
	return true;
}

/* Whether CALL, a follower whose primary is NODE, can bypass redirect_admit: it gets no MOVED. */
static bool
stays_here(const struct resp_call *call, int node)
{
	if (!resp_is_cluster_client(call->conn))
		return true;
	return call->conn->worker->cluster == NULL ||
	    (node == ROUTE_LOCAL && call->key->len < KEY_NAME_MAX &&
		redirect_follows_routes(call->conn)) ||
	    redirect_would_admit(call);
}

/* Adds CALL to the plan of its primary. False if it may not run with the earlier scripts. A script
 * that may push to a queue must not overtake any of them, so they must all be in its plan. */
static bool
join(struct convoy *v, const struct resp_call *call)
{
	enum script_order order;
	unsigned i = 0;
	int node;

	ASSERT(v->has_left && v->answered == 0 && v->count < CONVOY_SCRIPTS);
	if (call->key == NULL || ((call->row->flags & CMD_WRITE) != 0) != v->writes ||
	    !resp_is_permitted(call) || (order = script_order_of(call)) == SCRIPT_ALONE ||
	    can_tear(call) || !find_primary(call, &node) ||
	    (v->count > 0 && !stays_here(call, node)))
		return false;
	while (i < v->plan_count && v->nodes[i] != node)
		i++;
	if (order == SCRIPT_ORDERED && (i > 0 || v->plan_count > 1))
		return false;
	if (i == v->plan_count) {
		if ((v->plans[i] = resp_plan_new(call->conn)) == NULL)
			return false;
		resp_plan_make_convoy(v->plans[i]);
		v->nodes[v->plan_count++] = node;
	}
	resp_plan_add(v->plans[i], call, call->conn->dialect);
	v->plan_of[v->count++] = (uint8_t)i;
	return true;
}

/* Scripts that are parsed ahead, so that their routes are looked up together. */
struct ahead {
	unsigned count;
	struct store_key keys[AHEAD_MAX];
	struct command commands[AHEAD_MAX];
};

/* Adds the scripts that BYTES begin with to A, until it has MOST. */
static void
parse_ahead(struct conn *c, struct ahead *a, struct slice bytes, unsigned most)
{
	struct parse_error error;

	while (a->count < most && bytes.len > 0) {
		struct command *cmd = &a->commands[a->count];

		if (protocol_of(c)->parse(c, bytes, cmd, &error) != PARSE_COMMAND ||
		    cmd->op < RESP_OP_FIRST || resp_row(cmd->op)->group != RESP_GROUP_SCRIPTING ||
		    cmd->key.len == 0)
			return;
		a->keys[a->count++] = store_key(c->worker->store, cmd->key.ptr, cmd->key.len);
		slice_advance(&bytes, cmd->used);
	}
}

/* Tries to add CMD, which has KEY, to V. script_run has already copied the first script. */
static bool
take(struct conn *c, struct convoy *v, struct command *cmd, struct store_key *key)
{
	struct resp_call call;
	bool has_joined;

	if (!resp_call_init_hashed(&call, c, cmd, key)) {
		c->out.broken = true; /* its error has passed the earlier replies */
		return false;
	}
	has_joined = join(v, &call);
	if (has_joined && v->count > 1) {
		resp_audit(&call);
		buffer_append_counted(&v->commands, cmd->resp.bytes);
	}
	resp_call_fini(&call);
	return has_joined;
}

/* Moves scripts from the front of BYTES into V. The look-ahead grows with each success, so that a
 * script that cannot join wastes little parsing. */
static void
take_all(struct conn *c, struct convoy *v, struct slice *bytes)
{
	struct ahead a;
	unsigned most;

	do {
		most = MIN(MIN(v->count + 1, AHEAD_MAX), CONVOY_SCRIPTS - v->count);
		a.count = 0;
		parse_ahead(c, &a, *bytes, most);
		if (c->worker->cluster != NULL)
			command_prepare_routes(c->worker, a.keys, a.count);
		for (unsigned i = 0; i < a.count; i++) {
			if (!take(c, v, &a.commands[i], &a.keys[i]))
				return;
			slice_advance(bytes, a.commands[i].used);
		}
	} while (a.count == most && most > 0);
}

/* ---------------------------------------------------------------- replies */

static struct slice
next_command(const struct convoy *v)
{
	struct slice rest = v->unanswered, command = {0};

	(void)slice_take_counted(&rest, &command);
	return command;
}

/* Returns the plan that has the next reply, or NULL after an error reply. A script that has not run
 * gets its own plan, and is authorized again, because permissions may have changed. */
static struct resp_plan *
next_plan(struct conn *c, struct convoy *v)
{
	struct resp_plan *shared = v->count > 0 ? v->plans[v->plan_of[v->answered]] : NULL;
	struct stored_call s;

	ASSERT(v->has_left && v->alone == NULL);
	if (shared != NULL && !resp_plan_has_skipped(shared))
		return shared;
	if (!stored_call_init(&s, c, next_command(v)))
		return NULL;
	if (resp_requires(&s.call, USER_SCRIPT) && (v->alone = resp_plan_of(&s.call)) == NULL)
		resp_memory_error(c);
	if (shared != NULL && v->alone != NULL)
		resp_plan_mark_counted(v->alone);
	resp_call_fini(&s.call);
	return v->alone;
}

/* A running plan holds the output back, so the replies begin only when all plans are over. */
static enum report_result
convoy_more(struct conn *c, struct conn_report *report)
{
	struct convoy *v = (struct convoy *)report;
	bool are_over = true, ran_alone = false;

	if (v->commands.failed || c->out.broken)
		return REPORT_CLOSE;
	for (unsigned i = 0; i < v->plan_count; i++)
		are_over &= resp_plan_run(v->plans[i]);
	if (!are_over || (!v->has_left && !txn_may_start(c)))
		return REPORT_PAUSE;
	v->has_left = true;
	while (v->unanswered.len > 0 && !ran_alone && !conn_full(c)) {
		enum report_result result;
		struct slice command;

		if (v->replying == NULL)
			v->replying = next_plan(c, v);
		if (v->replying != NULL && (result = resp_plan_report(v->replying)) != REPORT_DONE)
			return result;
		ran_alone = v->alone != NULL;
		resp_plan_free(&v->alone);
		v->replying = NULL;
		v->answered++;
		(void)slice_take_counted(&v->unanswered, &command);
	}
	return v->unanswered.len > 0 ? REPORT_MORE : REPORT_DONE;
}

/* ---------------------------------------------------------------- life */

static bool
convoy_owes(const struct conn_report *report)
{
	const struct convoy *v = (const struct convoy *)report;

	if (v->plan_count < 2 || !v->writes || v->answered + 1 >= v->count)
		return false;
	for (unsigned i = 0; i < v->plan_count; i++)
		if (resp_plan_has_begun(v->plans[i]))
			return true;
	return false;
}

static void
convoy_free(struct conn_report *report)
{
	struct convoy *v = (struct convoy *)report;

	for (unsigned i = 0; i < v->plan_count; i++)
		resp_plan_free(&v->plans[i]);
	resp_plan_free(&v->alone);
	buffer_fini(&v->commands);
	free(v);
}

/* A script that starts at once and has no input behind it gets no followers. */
void
script_run(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct convoy *v;

	if (call->key == NULL && function_is_inert(call)) {
		resp_execute(call);
		return;
	}
	if (SHORTCUT_IS_OFF(SCRIPT_CONVOY) || call->key == NULL || call->cmd->used > CONVOY_BYTES ||
	    (call->cmd->resp.is_last && txn_may_start(c)) ||
	    !resp_path_is_open(c, FAST_CONVOY, FAST_NONE) || (v = malloc(sizeof(*v))) == NULL) {
		run_as_plan(call);
		return;
	}
	*v = (struct convoy){
	    .report = {.more = convoy_more, .free = convoy_free, .owes = convoy_owes},
	    .writes = call->row->flags & CMD_WRITE};
	buffer_append_counted(&v->commands, call->cmd->resp.bytes);
	v->unanswered = buffer_bytes(&v->commands);
	report_begin(c, &v->report);
}

/* The plans start in this same step, so the keys keep the primaries found here. The guards are
 * checked again, because the server's state may have changed since script_run. */
void
script_take_followers(struct conn *c, struct slice *input)
{
	struct convoy *v = (struct convoy *)c->report;
	struct slice first, followers = slice_of(input->ptr, MIN(input->len, CONVOY_BYTES));

	if (c->report->more != convoy_more || v->has_left || !txn_may_start(c))
		return;
	v->has_left = true;
	if (input->len == 0 || !fast_path_is_open(c, FAST_CONVOY, FAST_NONE))
		return;
	if (buffer_extend(&v->commands, EXPECTED_BYTES) != NULL)
		v->commands.len -= EXPECTED_BYTES;
	v->unanswered = buffer_bytes(&v->commands);
	first = next_command(v);
	take_all(c, v, &first);
	if (v->count == 0)
		return;
	take_all(c, v, &followers);
	slice_advance(input, (size_t)(followers.ptr - input->ptr));
	v->unanswered = buffer_bytes(&v->commands);
}

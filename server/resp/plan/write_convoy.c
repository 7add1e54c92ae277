/* server/resp/plan/write_convoy.c: see write_convoy.h. */
#include "server/resp/plan/write_convoy.h"

#include <stdlib.h>

#include "auth/selector.h"
#include "base/key_name.h"
#include "base/monotonic.h"
#include "server/core/compat.h"
#include "server/core/logins.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/guards.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan_impl.h"
#include "server/resp/script/script.h"
#include "server/resp/slots/redirect.h"
#include "server/resp/types/pops.h"
#include "slab/locks/keylock.h"
#include "slab/quota.h"

#define FOLLOWERS_MAX 511u
#define HALVINGS_MAX  6u

struct write_convoy {
	struct conn_report report; /* the first member */
	struct resp_plan *plan;
	struct slice *input; /* valid during a step */
	bool has_left;       /* it takes no more followers */
	size_t answered;

	/* What its first command allows. */
	bool pops;      /* a plain write must not wait or fail by the rules for pops */
	bool takes_any; /* otherwise only what release 0.4.0 cannot skip: one key, and no program */
	uint8_t name_len;
	char name[STORE_KEY_MAX]; /* of its first key */
};

/* ---------------------------------------------------------------- which commands */

/* With one key, GEORADIUS has no STORE. GETEX counts as a read. */
static bool
is_write(const struct resp_row *row)
{
	return (row->flags & (CMD_READ | CMD_WRITE)) == CMD_WRITE && row->last != RESP_STORE_OPTION;
}

static bool
call_writes(const struct resp_call *call)
{
	if (call->row->last == RESP_STORE_OPTION)
		return (call->row->flags & CMD_WRITE) && resp_key_count(call) > 1;
	return is_write(call->row);
}

static bool
is_script(const struct resp_call *call)
{
	return call->row->group == RESP_GROUP_SCRIPTING;
}

static bool
has_one_primary(const struct worker *w)
{
	return w->cluster == NULL || topology_is_single(w->cluster->topology);
}

static struct store_key
key_of(const struct resp_call *call, uint32_t i, char buffer[STORE_KEY_MAX])
{
	const struct slice name = stored_key_name(call, resp_db(call->conn), i, buffer);

	return store_key(call->conn->worker->store, name.ptr, name.len);
}

/* Whether CALL runs in one piece, on the same primary and replicas as the key NAME in any topology.
 * With several primaries, scripts have their own convoy. */
static bool
goes_with(const struct resp_call *call, struct slice name)
{
	const struct conn *c = call->conn;
	char buffer[STORE_KEY_MAX];

	if (stored_key_count(call) > PLAN_WHOLE_MAX || moves_between_groups(call, resp_db(c)))
		return false;
	if (is_script(call))
		return has_one_primary(c->worker) && resp_path_is_open(c, FAST_CONVOY, FAST_NONE) &&
		    script_is_known(call);
	for (uint32_t i = 0; !has_one_primary(c->worker) && i < stored_key_count(call); i++)
		if (!topology_are_grouped(c->worker->cluster->topology, name,
			stored_key_name(call, resp_db(c), i, buffer)))
			return false;
	return true;
}

/* Whether a second execution of CALL has the same effect and the same reply. */
static bool
is_repeatable(const struct resp_call *call)
{
	for (uint32_t i = 3; (call->row->flags & RESP_GET_OPTION) && i < call->argc; i++)
		if (resp_word_is(call->argv[i], "nx") || resp_word_is(call->argv[i], "get") ||
		    resp_word_is(call->argv[i], "ifeq"))
			return false;
	return call->row->flags & RESP_REPEATABLE;
}

static bool
batch_has_unsafe_write(const struct worker *w)
{
	for (unsigned i = 0; i < w->batched; i++) {
		const unsigned op = w->commands[i].op;

		if (op >= RESP_OP_FIRST && is_write(resp_row(op)) &&
		    !(resp_row(op)->flags & RESP_REPEATABLE))
			return true;
	}
	return false;
}

/* After one error, a library repeats its whole pipeline. So once a client has pipelined an unsafe
 * write, its repeatable writes must not fail either. A muted client sees no error. */
static bool
needs_receipt(const struct resp_call *call)
{
	const struct worker *w = call->conn->worker;
	struct resp_session *s = call->session;

	if (s->mutes != 0 || call->cmd->used > RECEIPT_COMMAND_MAX)
		return false;
	if (!s->has_unsafe_batch && w->batched > 1)
		s->has_unsafe_batch = !is_repeatable(call) || batch_has_unsafe_write(w);
	return s->has_unsafe_batch || !is_repeatable(call);
}

/* Whether no client can tell if CALL, which has no key, runs after later writes. */
static bool
may_run_late(const struct resp_call *call)
{
	const bool selects = call->cmd->op == OP_RESP_SELECT && has_one_primary(call->conn->worker);

	return ((call->row->flags & CMD_FENCE) || selects) && call->session->tracker == NULL &&
	    !resp_is_cluster_client(call->conn);
}

/* If not, run.c has to refuse CALL. */
static bool
all_know_database(const struct resp_call *call)
{
	const unsigned selected = resp_dialect_db(dialect_after(call, 0));
	char why[COMPAT_WHY_MAX];

	return !(call->row->flags & RESP_NAMES_DB) ||
	    compat_permits_database(
		call->conn->worker, resp_gathered_target_db(call, selected), why);
}

static bool
may_block(const struct resp_call *call)
{
	if (call->cmd->op != OP_RESP_XREADGROUP)
		return call->row->flags & RESP_BLOCKING;
	for (uint32_t i = 1; i < call->argc; i++)
		if (resp_word_is(call->argv[i], "block"))
			return true;
	return false;
}

static bool
has_valid_keys(const struct resp_call *call)
{
	for (uint32_t i = 0; i < resp_key_count(call); i++)
		if (call->argv[resp_key_index(call, i)].len > KEY_BYTES_MAX)
			return false;
	return has_whole_pairs(call);
}

/* Whether CALL may run late, or run.c would do nothing with it but have the primary of V execute it. */
static bool
may_follow(const struct write_convoy *v, const struct resp_call *call)
{
	/* All followers are authorized for the present database. */
	if (call->cmd->op == OP_RESP_SELECT && user_has_database_rules(conn_user(call->conn)))
		return false;
	if (call->key == NULL)
		return may_run_late(call) && resp_is_permitted(call) && all_know_database(call);
	if ((call->row->flags & (RESP_INTERNAL | RESP_UNQUEUED)) || may_block(call) ||
	    !has_valid_keys(call))
		return false;
	if ((!v->takes_any && resp_needs_locks(call)) ||
	    (!v->pops && pop_kind_of(call) != POPS_NOTHING))
		return false;
	/* skip_rest cannot take the long reply of a program back. */
	if (resp_is_program(call) && !call_writes(call))
		return false;
	if (call->session->tracker != NULL && !is_write(call->row))
		return false;
	if (resp_is_cluster_client(call->conn) && !redirect_would_admit(call))
		return false;
	return resp_is_permitted(call) && goes_with(call, slice_of(v->name, v->name_len)) &&
	    all_know_database(call);
}

/* ---------------------------------------------------------------- taking followers */

/* Takes a whole and valid command off BYTES. If the result is true, resp_call_fini must follow. */
static bool
take_call(struct conn *c, struct slice *bytes, struct stored_call *s)
{
	struct parse_error error;

	if (bytes->len == 0 || protocol_of(c)->parse(c, *bytes, &s->cmd, &error) != PARSE_COMMAND ||
	    s->cmd.op < RESP_OP_FIRST)
		return false;
	ASSERT(s->cmd.used == s->cmd.resp.bytes.len);
	slice_advance(bytes, s->cmd.used);
	if (resp_call_init(&s->call, c, &s->cmd, &s->key))
		return true;
	c->out.broken = true; /* its error has passed the earlier replies */
	return false;
}

/* The followers end with a write, because the replies of reads only enlarge the receipt. */
static struct slice
find_followers(struct conn *c, const struct write_convoy *v)
{
	const unsigned most = FOLLOWERS_MAX >> c->session->convoy_halvings;
	const struct slice input = *v->input;
	struct slice rest = input, found = slice_of(input.ptr, 0);
	struct stored_call s;
	bool follows = true;

	for (unsigned n = 0; follows && n < most && take_call(c, &rest, &s); n++) {
		follows = input.len - rest.len <= CONN_GATHERED_MAX && may_follow(v, &s.call);
		if (follows && call_writes(&s.call))
			found.len = input.len - rest.len;
		resp_call_fini(&s.call);
	}
	return found;
}

static void
take_followers(struct conn *c, struct write_convoy *v)
{
	uint16_t dialect = c->dialect;
	struct stored_call s;

	if (v->input->len == 0 || !resp_path_is_open(c, FAST_WRITE_CONVOY, FAST_NONE))
		return;
	c->gathers = true;
	for (struct slice rest = find_followers(c, v); take_call(c, &rest, &s);) {
		resp_audit(&s.call);
		if (s.call.key != NULL)
			resp_plan_add(v->plan, &s.call, dialect);
		else
			dialect = dialect_after(&s.call, dialect);
		resp_call_fini(&s.call);
	}
}

/* ---------------------------------------------------------------- replies */

/* Whether the next follower gets its reply from the plan. After a refusal, a read may succeed, and
 * so may any command if memory was the reason. Pops need more replicas than other writes. */
static bool
has_reply(const struct write_convoy *v)
{
	struct resp_plan *p = v->plan;
	struct outcome why;

	if (p->commands.failed || v->answered == plan_client_commands(p))
		return false;
	if (!resp_plan_has_failed(p))
		return !resp_plan_has_skipped(p);
	if (txn_result(p->txn, &why) != TXN_REFUSED)
		return true;
	if (v->pops && why.kind == OUTCOME_TOO_FEW_REPLICAS &&
	    plan_command_at(p, v->answered)->pops == POPS_NOTHING)
		return false;
	return why.kind != OUTCOME_NO_MEMORY &&
	    is_write(resp_row(plan_command_at(p, v->answered)->op));
}

static void
run_late(struct write_convoy *v, const struct resp_call *call)
{
	report_suspend(call->conn);
	resp_execute(call);
	ASSERT(call->conn->state == CONN_COMMANDS);
	report_resume(call->conn, &v->report);
}

/* Takes the plan's next command off the input, and runs those without a key before it. False if
 * memory is out. */
static bool
consume_follower(struct conn *c, struct write_convoy *v)
{
	bool is_planned = false;
	struct stored_call s;

	while (!is_planned) {
		if (!take_call(c, v->input, &s))
			return false;
		store_relaxed(&c->session->last_op, s.cmd.op);
		is_planned = s.call.key != NULL;
		if (!is_planned)
			run_late(v, &s.call);
		if (monitor_is_on(c->worker))
			monitor_note(&s.call);
		resp_call_fini(&s.call);
	}
	ASSERT(s.cmd.used == plan_command_at(v->plan, v->answered)->len);
	return true;
}

/* Skipped followers were parsed, sent and locked in vain, so the next convoy takes fewer. */
static void
adapt_length(struct resp_session *s, const struct write_convoy *v)
{
	const size_t taken = plan_client_commands(v->plan);

	if (v->answered < taken / 2 && s->convoy_halvings < HALVINGS_MAX)
		s->convoy_halvings++;
	else if (v->answered == taken && s->convoy_halvings > 0)
		s->convoy_halvings--;
}

/* An unconfirmed plan has no replies that show which followers have run. */
static enum report_result
reply(struct conn *c, struct write_convoy *v)
{
	struct resp_plan *p = v->plan;
	struct outcome why;

	while (!conn_full(c)) {
		if (resp_plan_has_failed(p))
			resp_plan_reply_failure(
			    p, v->answered > 0 && txn_result(p->txn, &why) == TXN_UNCONFIRMED);
		else if (!resp_plan_reply_next(p))
			break;
		plan_count(p, 1);
		v->answered++;
		if (!has_reply(v)) {
			adapt_length(c->session, v);
			return REPORT_DONE;
		}
		if (!consume_follower(c, v))
			return REPORT_CLOSE;
	}
	return REPORT_MORE;
}

/* ---------------------------------------------------------------- the report */

static enum report_result
convoy_more(struct conn *c, struct conn_report *report)
{
	struct write_convoy *v = (struct write_convoy *)report;

	if (!v->has_left) {
		if (!txn_may_start(c))
			return REPORT_PAUSE;
		take_followers(c, v);
		plan_forgo_room(v->plan);
		v->has_left = true;
	}
	if (c->out.broken)
		return REPORT_CLOSE;
	if (!resp_plan_run(v->plan))
		return REPORT_PAUSE;
	c->gathers = false;
	return reply(c, v);
}

static void
convoy_free(struct conn_report *report)
{
	struct write_convoy *v = (struct write_convoy *)report;

	resp_plan_free(&v->plan);
	free(v);
}

static bool
all_members_take_any(struct worker *w)
{
	return !links_have_older(w, FRAME_VERSION_0_5, true);
}

static void
begin(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct write_convoy *v = malloc(sizeof(*v));
	struct resp_plan *p = v != NULL ? resp_plan_of(call) : NULL;

	if (p == NULL ||
	    (p->programs.worker == NULL && !program_context_init(&p->programs, c, p->txn))) {
		resp_plan_free(&p);
		free(v);
		resp_memory_error(c);
		return;
	}
	p->programs.is_convoy = true;
	resp_plan_mark_counted(p);
	*v = (struct write_convoy){.report = {.more = convoy_more, .free = convoy_free},
	    .plan = p,
	    .name_len = (uint8_t)call->key->len,
	    .pops = p->pops,
	    .takes_any = all_members_take_any(c->worker)};
	memcpy(v->name, call->key->data, call->key->len);
	report_begin(c, &v->report);
}

bool
write_convoy_lead(const struct resp_call *call)
{
	struct conn *c = call->conn;

	if (call->key == NULL || !call_writes(call) ||
	    (call->cmd->resp.is_last && txn_may_start(c)))
		return false;
	if (!resp_path_is_open(c, FAST_WRITE_CONVOY, FAST_NONE) ||
	    !all_members_take_any(c->worker) ||
	    !goes_with(call, slice_of(call->key->data, call->key->len)))
		return false;
	begin(call);
	return true;
}

bool
write_convoy_run(const struct resp_call *call)
{
	if (call->key == NULL || !is_write(call->row) || !has_whole_pairs(call) ||
	    !receipt_is_due(call->conn))
		return false;
	if (pop_kind_of(call) != POPS_NOTHING) {
		if (!write_convoy_lead(call))
			run_as_plan(call);
		return true;
	}
	if (!needs_receipt(call))
		return false;
	begin(call);
	return true;
}

void
write_convoy_lend_input(struct conn *c, struct slice *input)
{
	if (c->report->more == convoy_more)
		((struct write_convoy *)c->report)->input = input;
}

/* ---------------------------------------------------------------- at the primary */

/* A read with a long reply counts as skipped too, so that the replies fit into the receipt. */
static void
skip_rest(struct resp_plan *p)
{
	const struct planned *last = plan_command_at(p, p->planned - 1);
	const bool has_read =
	    last->is_whole && !last->is_program && !(resp_row(last->op)->flags & CMD_WRITE);

	if (has_read && p->replies.len > TXN_SHARE_FREE && !p->replies.failed) {
		p->replies.len = p->joining;
		buffer_end_counted(&p->replies, p->joining);
		txn_share_clear(&p->share);
	}
	plan_skip_rest(p);
}

static bool
has_reserved_key(const struct resp_call *call)
{
	char buffer[STORE_KEY_MAX];

	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const struct store_key key = key_of(call, i, buffer);

		if (store_is_reserved(call->conn->worker->store, &key))
			return true;
	}
	return false;
}

static bool
has_had_its_turn(struct resp_plan *p)
{
	const uint64_t now = monotonic_us();

	if (p->planned == 0)
		p->convoy_ends = now + PLAN_CONVOY_US;
	else if (plan_command_at(p, p->planned)->pops == POPS_MANY &&
	    txn_budget_is_overdrawn(p->worker->server))
		return true;
	return p->replies.len > TXN_SHARE_FREE || now >= p->convoy_ends;
}

/* Blocked clients pop before later commands on their key. Further pushes are exempt, or idle
 * consumers would cause a sync for each job. */
static bool
should_stop(struct resp_plan *p, const struct resp_call *call)
{
	if (has_had_its_turn(p))
		return true;
	return p->planned > 0 && !resp_is_push(call->cmd->op) && has_reserved_key(call);
}

/* A script may use any key, and judges its own room. */
static bool
admit_script(struct resp_plan *p)
{
	if (has_had_its_turn(p) || (p->planned > 0 && txn_has_reserved(p->txn))) {
		skip_rest(p);
		return false;
	}
	p->programs.access = RESERVE_ACCESS_NONE;
	return true;
}

static bool
has_room(struct resp_plan *p, const struct resp_call *call)
{
	char buffer[STORE_KEY_MAX];
	enum write_effect effect;

	if (!call_writes(call))
		return true;
	effect = write_effect_of(p->worker, call->cmd, call->key);
	p->programs.access = effect == WRITE_REMOVES ? RESERVE_ACCESS_ALL : RESERVE_ACCESS_PART;
	for (uint32_t i = 0; i < stored_key_count(call); i++) {
		const struct store_key key = key_of(call, i, buffer);

		if (resp_row_writes_key(call->row, i) &&
		    !room_admits(room_for_key(p->worker, &key, false), effect)) {
			quota_count_refusal(p->worker->store, &key);
			return false;
		}
	}
	return true;
}

static void
refuse(struct resp_plan *p)
{
	counter_add(p->worker, store_no_memory, 1);
	buffer_append_counted(&p->replies, SLICE_LITERAL("-" ITEM_NO_MEMORY "\r\n"));
	p->joined = ++p->planned;
}

bool
write_convoy_admit(struct resp_plan *p)
{
	bool is_admitted = false;
	struct stored_call s;

	ASSERT(p->joined == p->planned && p->planned < plan_client_commands(p));
	if (resp_row(plan_command_at(p, p->planned)->op)->group == RESP_GROUP_SCRIPTING)
		return admit_script(p);
	if (!plan_parse(p, plan_command_at(p, p->planned), &s))
		return true; /* the transaction fails before this step */
	if (should_stop(p, &s.call))
		skip_rest(p);
	else if (has_room(p, &s.call))
		is_admitted = true;
	else
		refuse(p);
	resp_call_fini(&s.call);
	return is_admitted;
}

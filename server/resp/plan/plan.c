/* server/resp/plan/plan.c: see plan.h.
 *
 * A round has the steps of as many commands as possible: up to the reads of the next gathered one.
 * Each primary executes its steps in order, and steps at different primaries share no key.
 *
 * The replies of the last round stay in the transaction, and are joined as the client reads them.
 */
#include "server/resp/plan/plan.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/long_copy.h"
#include "base/progress.h"
#include "proto/resp/encode.h"
#include "proto/resp/write.h"
#include "server/command/command.h"
#include "server/command/delivery.h"
#include "server/command/needs_value.h"
#include "server/command/routes.h"
#include "server/core/dismiss.h"
#include "server/core/worker.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/convoy/write_convoy.h"
#include "server/resp/plan/plan_impl.h"
#include "server/resp/plan/several.h"
#include "server/resp/script/script.h"
#include "server/resp/types/pops.h"
#include "server/resp/types/sort/sort.h"

#define STEP_WORK 64u /* as progress: planning a command */

static size_t
command_count(const struct resp_plan *p)
{
	return p->commands.len / sizeof(struct planned);
}

bool
plan_parse(struct resp_plan *p, const struct planned *command, struct stored_call *parsed)
{
	if (p->parser == NULL)
		p->parser = conn_inner_new(p->worker, PROTOCOL_RESP);
	if (p->parser != NULL) {
		p->parser->dialect = command->dialect;
		if (stored_call_init(
			parsed, p->parser, slice_of(p->bytes.data + command->at, command->len)))
			return true;
	}
	txn_lacks_memory(p->txn);
	return false;
}

/* ---------------------------------------------------------------- rounds */

static bool
runs_whole(const struct resp_plan *p, const struct planned *command)
{
	for (uint32_t i = 1; i < command->keys; i++)
		if (part_of(p, command, i) != part_of(p, command, 0))
			return false;
	return command->keys <= plan_whole_max(command->op) ||
	    resp_has_trait(command->op, TRAIT_GATHERED);
}

static void
add_steps(struct resp_plan *p, struct planned *command)
{
	progress_add(STEP_WORK);
	command->is_whole = txn_is_guest(p->txn) || (!p->is_move && runs_whole(p, command));
	if (command->is_whole && p->is_staged) {
		step_lend_staged(p, command);
	} else if (command->is_whole) {
		char *to = step_add_command(
		    p->txn, part_of(p, command, 0), command->dialect, command->len, command->op);

		if (unlikely(command->place != PLACE_ALONE) && to != NULL && txn_is_guest(p->txn))
			step_set_place(to, (enum convoy_place)command->place);
		if (to != NULL)
			(void)long_copy(to, slice_of(p->bytes.data + command->at, command->len));
	} else if (resp_has_trait(command->op, TRAIT_GATHERED)) {
		gathering_begin(p, command);
	} else {
		plan_split(p, command);
	}
}

bool
plan_has_pieces(const struct resp_plan *p)
{
	return p->joined + (p->gathering.stage != STAGE_NONE) < p->planned;
}

struct slice
plan_next_piece(struct resp_plan *p)
{
	const struct planned *command = plan_command_at(p, p->joined);
	struct slice piece;

	if (command->is_whole)
		piece = txn_next_reply(p->txn, part_of(p, command, 0));
	else if (command->op == OP_RESP_MGET || command->op == OP_RESP_LOOKUP)
		piece = plan_next_element(p, command);
	else
		piece = plan_join_counts(p, command);
	p->joined += p->elements == 0;
	return piece;
}

/* Saves the replies of the round that has ended, because another one follows. False if that takes
 * another turn. */
static bool
join(struct resp_plan *p)
{
	for (size_t room = TXN_COPIED_AT_ONCE; p->piece.len > 0 || plan_has_pieces(p);) {
		size_t n;

		if (p->piece.len == 0 && p->elements == 0)
			p->joining = buffer_begin_counted(&p->replies);
		if (p->piece.len == 0)
			p->piece = plan_next_piece(p);
		n = p->piece.len < room ? p->piece.len : room;
		buffer_append(&p->replies, slice_of(p->piece.ptr, n));
		slice_advance(&p->piece, n);
		room -= n;
		if (p->piece.len > 0)
			return false;
		if (p->elements == 0)
			buffer_end_counted(&p->replies, p->joining);
	}
	if (p->gathering.stage != STAGE_NONE)
		gathering_advance(p);
	return true;
}

static bool
is_hosted(const struct resp_plan *p)
{
	return p->parts == NULL && txn_is_hosted(p->txn);
}

/* Passes the next slice of the replies on, and returns whether it was the last. The first reply is that
 * to the step of program_context_add_step, and has the lines for MONITOR. */
static bool
answer_guest(struct resp_plan *p)
{
	struct slice bytes = buffer_bytes(&p->replies);

	if (p->passed == 0) {
		const uint32_t size = htole32((uint32_t)p->programs.monitored.len);

		txn_host_reply(p->txn, slice_of((const char *)&size, sizeof(size)));
		txn_host_reply(p->txn, buffer_bytes(&p->programs.monitored));
		p->programs.monitored.len = 0;
	}
	slice_advance(&bytes, p->passed);
	bytes.len = bytes.len < TXN_COPIED_AT_ONCE ? bytes.len : TXN_COPIED_AT_ONCE;
	txn_host_reply(p->txn, bytes);
	p->passed += bytes.len;
	if (p->passed < p->replies.len)
		txn_yield(p->txn);
	return p->passed == p->replies.len;
}

/* The replies of a plan with pops are never dropped, so far above the budget it does not begin, and
 * neither do its programs. A single element is always popped. */
static bool
lacks_room_for_pops(const struct resp_plan *p)
{
	const bool has_several = plan_client_commands(p) > 1 && !p->programs.is_convoy;

	return p->pops && (has_several || plan_command_at(p, 0)->pops == POPS_MANY) &&
	    txn_budget_is_overdrawn(p->worker->server);
}

/* The primaries judge a first write that adds, and a script judges its own. */
static bool
lacks_room(const struct resp_plan *p)
{
	if (lacks_room_for_pops(p))
		return true;
	if (!room_need_is_update(&p->need) || txn_is_guest(p->txn) ||
	    txn_room(p->txn) != POOL_ROOM_LOW)
		return false;
	txn_count_refusal(p->txn);
	return true;
}

/* A program begins when all earlier commands have their replies. False if it needs another round. */
static bool
run_program(struct resp_plan *p, const struct planned *command)
{
	if (p->joined < p->planned)
		return false;
	if (p->frame == NULL && p->replies.len > TXN_SHARE_FREE && lacks_room_for_pops(p)) {
		buffer_append_counted(&p->replies, SLICE_LITERAL("-OOM out of memory\r\n"));
		p->joined = ++p->planned;
		return true;
	}
	if (p->frame == NULL) {
		p->frame =
		    frame_begin(&p->programs, slice_of(p->bytes.data + command->at, command->len),
			command->op, command->argc, command->dialect);
		p->frame_reply = buffer_begin_counted(&p->replies);
	}
	if (p->frame == NULL) {
		txn_lacks_memory(p->txn);
		return false;
	}
	if (!frame_advance(p->frame, &p->replies))
		return false;
	buffer_end_counted(&p->replies, p->frame_reply);
	frame_end(&p->frame);
	if (p->pops)
		txn_share_overdraw(&p->share, p->worker->server, p->replies.len - p->share.bytes);
	else
		p->replies.failed |= !txn_share_grow_reply(
		    &p->share, p->worker->server, p->replies.len - p->share.bytes);
	p->joined = ++p->planned;
	return true;
}

/* False if the next command needs another round. */
static bool
plan_next(struct resp_plan *p)
{
	struct planned *command = plan_command_at(p, p->planned);

	if (p->programs.is_convoy && p->frame == NULL && command->place != PLACE_IN_BLOCK &&
	    !txn_is_guest(p->txn)) {
		if (p->joined < p->planned)
			return false;
		if (!write_convoy_admit(p))
			return true;
	}
	if (unlikely(command->place != PLACE_ALONE) &&
	    resp_row(command->op)->group != RESP_GROUP_SCRIPTING)
		p->programs.member_has_written |= (resp_row(command->op)->flags & CMD_WRITE) != 0;
	if (command->is_program && !txn_is_guest(p->txn))
		return run_program(p, command);
	p->planned++;
	add_steps(p, command);
	return true;
}

/* False if P cannot run. */
static bool
begin_rounds(struct resp_plan *p)
{
	gathering_end(&p->gathering);
	buffer_clear(&p->replies);
	p->planned = p->joined = p->piece.len = p->elements = 0;
	p->programs.monitored.len = 0;
	p->programs.effort = progress_count;
	p->programs.access = p->need.access;
	frame_end(&p->frame);
	txn_share_clear(&p->share);
	if (unlikely(p->is_move))
		txn_secure_next(p->txn, true);
	if (p->programs.is_convoy)
		txn_note_convoy(p->txn);
	return (likely(p->receipt.count == 0) || receipt_begin(p)) && !lacks_room(p);
}

static bool
on_plan(void *context, unsigned round)
{
	struct resp_plan *p = context;
	const struct gathering *g = &p->gathering;
	const bool has_receipt = unlikely(p->receipt.count > 0) && !txn_is_guest(p->txn);
	const size_t end = has_receipt ? plan_client_commands(p) : command_count(p);

	if (p->bytes.failed || p->commands.failed || (round == 0 && !begin_rounds(p))) {
		txn_lacks_memory(p->txn);
		return true;
	}
	if (unlikely(p->may_update) && !plan_admit_update(p, round))
		return false;
	if (has_receipt && !receipt_read(p))
		return false;
	if (!join(p)) {
		txn_yield(p->txn);
		return false;
	}
	/* An interactive transaction counts only the replies of its present round. */
	if (p->programs.worker != NULL && p->frame == NULL)
		txn_share_overdraw(&p->share, p->worker->server, p->replies.len - p->share.bytes);
	if (txn_is_guest(p->txn))
		program_context_add_step(&p->programs);
	while (g->stage == STAGE_NONE && p->planned < end)
		if (!plan_next(p))
			return false;
	if (has_receipt && !receipt_write(p))
		return false;
	if (is_hosted(p))
		return p->joined == command_count(p) && answer_guest(p);
	return p->planned == command_count(p) && !gathering_needs_round(g);
}

/* ---------------------------------------------------------------- life */

static void
note_scripted(const struct resp_plan *p, struct slice lines)
{
	if (unlikely(lines.len > 0))
		monitor_end_scripted(p->worker, p->client, lines);
}

/* P has its result. */
static void
conclude(struct resp_plan *p)
{
	receipt_release(p);
	if (txn_is_hosted(p->txn))
		txn_host_answer(p->txn, p->replies.failed);
	else if (p->pops && (p->worker->holds_writes || p->worker->cluster != NULL))
		plan_check_delivery(p);
	if (p->client == NULL) {
		plan_free(p);
		return;
	}
	if (unlikely(p->receipt.is_withdrawn))
		receipt_end_withdrawn(p);
	if (likely(!p->is_counted))
		plan_count(p, plan_client_commands(p));
	p->unsent = buffer_bytes(&p->replies);
	p->over = true;
	if (p->client->session != NULL) {
		p->unread = p->share.bytes + txn_held_bytes(p->txn);
		p->client->session->unread_replies += p->unread;
	}
	if (p->client->paused)
		conn_wake(p->client);
}

static void
on_done(void *context)
{
	struct resp_plan *p = context;

	frame_end(&p->frame);
	if (unlikely(p->programs.split != NULL))
		split_write_free(&p->programs.split);
	note_scripted(p, buffer_bytes(&p->programs.monitored));
	if (p->client != NULL && txn_is_guest(p->txn) && !resp_plan_has_failed(p))
		note_scripted(p, txn_next_reply(p->txn, 0));
	if (likely(p->receipt.count <= 1) || !receipt_recovery_begin(p))
		conclude(p);
}

static void
describe(void *context, char name[TXN_NAME_MAX])
{
	const struct resp_plan *p = context;
	const char *sha = p->frame != NULL ? script_sha_of(p->frame) : NULL;
	char client[ENDPOINT_TEXT_MAX] = "that has left";

	if (p->programs.worker != NULL || p->client != NULL)
		endpoint_text(
		    p->programs.worker != NULL ? &p->programs.client : &p->client->endpoint,
		    client);
	if (sha != NULL)
		(void)snprintf(name, TXN_NAME_MAX, "the script %s of the client %s", sha, client);
	else if (plan_client_commands(p) == 1)
		(void)snprintf(name, TXN_NAME_MAX, "the command %s of the client %s",
		    resp_row(plan_command_at(p, 0)->op)->name, client);
	else
		(void)snprintf(name, TXN_NAME_MAX, "a transaction of the client %s", client);
}

struct resp_plan *
resp_plan_new(struct conn *c)
{
	static const struct txn_ops ops = {.plan = on_plan, .done = on_done, .describe = describe};
	struct resp_plan *p = plan_with_txn(c, &ops);

	if (p == NULL)
		return NULL;
	p->client = c;
	p->programs.txn = p->txn;
	p->begun = c->worker->tally.begun;
	return p;
}

struct resp_plan *
resp_plan_of(const struct resp_call *call)
{
	const unsigned op = call->cmd->op;
	struct resp_plan *p = resp_plan_new(call->conn);

	if (p == NULL)
		return NULL;
	resp_plan_add(p, call, call->conn->dialect);
	if (op == OP_RESP_MGET || op == OP_RESP_EXISTS || op == OP_RESP_TOUCH)
		txn_loosen(p->txn);
	return p;
}

void
resp_plan_free(struct resp_plan **plan)
{
	struct resp_plan *p = *plan;

	*plan = NULL;
	if (p == NULL)
		return;
	if (p->over && p->client->session != NULL)
		p->client->session->unread_replies -= p->unread;
	p->client = NULL;
	if (unlikely(p->receipt.recovery != NULL)) {
		receipt_recovery_end(p);
		conclude(p);
	} else if (p->started && !p->over) {
		txn_abandon(p->txn);
	} else {
		plan_free(p);
	}
}

struct txn *
resp_plan_txn(struct resp_plan *p)
{
	return p->txn;
}

static void
add_command(struct resp_plan *p, const struct resp_call *call, uint16_t dialect)
{
	struct planned command = {.at = p->bytes.len,
	    .len = call->cmd->resp.bytes.len,
	    .first_key = p->keys,
	    .keys = stored_key_count(call),
	    .argc = call->argc,
	    .op = call->cmd->op,
	    .dialect = dialect,
	    .pops = (uint8_t)pop_kind_of(call),
	    .is_program = resp_is_program(call)};

	ASSERT(!p->started && (call->key != NULL || command.is_program));
	if (unlikely(call->session->staged.len > 0)) {
		command.at = RESP_STAGED_FRONT;
		ASSERT(p->bytes.len == 0 && call->session->staged.len == command.at + command.len);
		buffer_fini(&p->bytes);
		p->bytes = call->session->staged;
		call->session->staged = (struct buffer){0};
		p->is_staged = true;
	} else {
		buffer_append(&p->bytes, call->cmd->resp.bytes);
	}
	if (unlikely(p->worker->flash != NULL))
		p->needs_values |=
		    command_needs_value(call->cmd) || resp_has_trait(command.op, TRAIT_GATHERED);
	p->pops |= command.pops != POPS_NOTHING;
	if (!(call->row->flags & CMD_WRITE))
		p->has_read = true;
	else if (p->has_read && (call->row->traits & TRAIT_POPS_AFTER_READ) &&
	    delivery_is_guarded(p->worker))
		p->pops = true;
	if (p->pops)
		txn_keep_replies(p->txn);
	buffer_append(&p->commands, slice_of((const char *)&command, sizeof(command)));
	p->keys += command.keys;
}

void
resp_plan_add(struct resp_plan *p, const struct resp_call *call, uint16_t dialect)
{
	const bool is_receipt = call->cmd->op == OP_RESP_RECEIPT_PUT;
	char name[STORE_KEY_MAX];

	add_command(p, call, dialect);
	if (unlikely(call->session->tracker != NULL)) {
		const struct tracking_tokens tokens = tracking_tokens_of(call->conn);

		p->programs.tokens.reader |=
		    tokens.reader; /* CLIENT CACHING NO may follow a script */
		p->programs.tokens.writer = tokens.writer;
	}
	p->is_move = command_count(p) == 1 && moves_between_groups(call, resp_dialect_db(dialect));
	if (unlikely(call->row->effect & RESP_MOVES))
		p->may_become_move = has_one_primary(p->worker);
	txn_note_untearable(p->txn,
	    p->is_move || (command_count(p) == 1 && (call->row->traits & TRAIT_WRITES_ONE_KEY)));
	if ((resp_is_program(call) || p->is_move || is_receipt) && p->programs.worker == NULL)
		p->commands.failed |= !program_context_init(&p->programs, p->client, p->txn);
	if (call->cmd->op == OP_RESP_SORT || call->cmd->op == OP_RESP_SORT_RO)
		sort_declare(call, p->txn, resp_dialect_db(dialect));
	if (call->row->group == RESP_GROUP_SCRIPTING)
		script_declare(call, p->txn, resp_dialect_db(dialect));
	if (unlikely(is_receipt))
		receipt_declare(p, call);
	else if (call->row->flags & CMD_WRITE)
		plan_note_write(p, call, resp_dialect_db(dialect));
	for (uint32_t i = 0; i < stored_key_count(call); i++)
		txn_add_key(p->txn, stored_key_name(call, resp_dialect_db(dialect), i, name),
		    resp_row_writes_key(call->row, i));
	p->writes |= (call->row->flags & CMD_WRITE) != 0;
}

void
resp_plan_make_convoy(struct resp_plan *p)
{
	p->programs.is_convoy = true;
	txn_try_once(p->txn);
}

void
resp_plan_mark_counted(struct resp_plan *p)
{
	p->is_counted = true;
}

/* Each member of a convoy has one hash tag, which only a script can leave. */
static void
note_members(struct resp_plan *p)
{
	if (p->programs.is_convoy && !txn_runs_once(p->txn))
		txn_note_untearable(p->txn, true);
}

/* P may have waited for a switch (txn_drain_own), after which its keys can be in two groups. */
static void
replan_move(struct resp_plan *p)
{
	const struct planned *command = plan_command_at(p, 0);
	struct stored_call s;

	if (has_one_primary(p->worker) || p->programs.is_convoy || p->bytes.failed ||
	    p->commands.failed || command_count(p) != 1 || !plan_parse(p, command, &s))
		return;
	p->is_move = moves_between_groups(&s.call, resp_dialect_db(command->dialect));
	resp_call_fini(&s.call);
	if (!p->is_move)
		return;
	txn_note_untearable(p->txn, true);
	if (p->programs.worker == NULL)
		p->commands.failed |= !program_context_init(&p->programs, p->client, p->txn);
}

bool
resp_plan_run(struct resp_plan *p)
{
	if (!p->started && txn_may_start(p->client)) {
		if (unlikely(p->may_become_move))
			replan_move(p);
		if (unlikely(p->worker->holds_writes) && !receipt_add(p))
			return false;
		if (unlikely(p->may_update))
			plan_prepare_update(p);
		if (unlikely(p->worker->flash != NULL) && !p->needs_values)
			txn_skip_values(p->txn);
		p->started = true;
		if (command_count(p) > 1)
			txn_note_several(p->txn);
		if (p->writes)
			conn_owe_reply(p->client);
		note_members(p);
		txn_start(p->txn);
	}
	if (unlikely(p->receipt.recovery != NULL) && receipt_recovery_run(p))
		conclude(p);
	return p->over;
}

/* ---------------------------------------------------------------- for programs */

/* A sidecar has sent the interests of these reads on other links, where they may arrive too late. So
 * the keys of other primaries are invalidated at once. */
static bool
track_reads(struct resp_plan *p)
{
	struct stored_call s;

	for (size_t i = 0; p->programs.tokens.reader != 0 && i < command_count(p); i++) {
		const struct planned *command = plan_command_at(p, i);

		p->client->dialect = command->dialect;
		if (p->bytes.failed ||
		    !stored_call_init(
			&s, p->client, slice_of(p->bytes.data + command->at, command->len)))
			return false;
		tracking_note_scripted(&s.call, p->programs.tokens.reader);
		resp_call_fini(&s.call);
	}
	return true;
}

struct txn *
resp_plan_host(struct conn *c, struct slice steps)
{
	struct resp_plan *p = resp_plan_new(c);
	struct slice first, step;
	enum convoy_place place;
	struct stored_call s;
	bool good = p != NULL && slice_take_counted(&steps, &first) &&
	    program_context_init(&p->programs, c, p->txn);

	while (good && slice_take_counted(&steps, &step) &&
	    (good = step_take_placed(step, c, &s, &place))) {
		resp_plan_add(p, &s.call, c->dialect);
		if (unlikely(place != PLACE_ALONE))
			plan_place_last(p, place);
		resp_call_fini(&s.call);
	}
	if (!good || !program_context_take_step(&p->programs, first, resp_db(c)) ||
	    (p->programs.for_sidecar && !track_reads(p))) {
		resp_plan_free(&p);
		return NULL;
	}
	if (p->need.has_plain_write && p->programs.is_convoy && !p->programs.for_sidecar)
		plan_forgo_room(p);
	note_members(p);
	p->client = NULL;
	return p->txn;
}

struct resp_plan *
resp_plan_within(struct txn *t, const struct resp_call *call)
{
	struct resp_plan *p = plan_alloc(call->conn->worker);
	char name[STORE_KEY_MAX];
	size_t number;

	if (p == NULL || (p->parts = calloc(stored_key_count(call), sizeof(p->parts[0]))) == NULL) {
		resp_plan_free(&p);
		return NULL;
	}
	p->txn = t;
	p->begun = latency_ticks();
	add_command(p, call, call->conn->dialect);
	for (uint32_t i = 0; i < p->keys; i++)
		if (txn_find_key(t, stored_key_name(call, resp_db(call->conn), i, name), &number))
			p->parts[i] = txn_part_of(t, number);
	return p;
}

bool
resp_plan_advance(struct resp_plan *p, struct buffer *reply)
{
	struct slice bytes = SLICE_LITERAL("");

	(void)on_plan(p, 1);
	if (p->joined == 0 || p->piece.len > 0)
		return false;
	p->unsent = buffer_bytes(&p->replies);
	reply->failed |= p->replies.failed || !slice_take_counted(&p->unsent, &bytes);
	buffer_append(reply, bytes);
	return true;
}

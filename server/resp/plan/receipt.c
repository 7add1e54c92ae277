/* server/resp/plan/receipt.c: see receipt.h.
 *
 *	RECEIPT_PUT name serial is_repeated              a plan's last command, which becomes two steps:
 *	RECEIPT_GET name serial is_repeated              the replies, null to go on, or an error
 *	RECEIPT_PUT name serial life replies             LIFE is LASTING, or any other word
 *
 * IS_REPEATED is 0, 1, or 2 for a transaction that had a watch.
 */
#include "server/resp/plan/receipt.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "server/core/dismiss.h"
#include "server/core/durable.h"
#include "server/core/finish.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan_impl.h"
#include "server/settings/settings.h"

/* A receipt expires after this time, and a transaction is repeated only in the first half of it. */
#define LIFE_MS         60000u
#define LASTING_LIFE_MS (24u * 3600 * 1000)
#define LASTING         "lasting"

#define SWEEP_MS 30000u

#define SERIAL_SIZE     sizeof(uint64_t)
#define REPLIES_MAX     ((size_t)1 << 20)
#define POP_REPLIES_MAX ((size_t)16 << 20)
#define LOST_REPLY      "-ERR this reply was too long to survive a failover\r\n"

enum { NAME = 1, SERIAL, IS_REPEATED, LIFE = IS_REPEATED, REPLIES };

/* ---------------------------------------------------------------- at the client's node */

bool
receipt_is_due(const struct conn *c)
{
	const struct worker *w = c->worker;
	const struct cluster_worker *cw = w->cluster;

	return w->holds_writes && cw != NULL && !c->inner && topology_is_single(cw->topology) &&
	    DURABLE_TOPOLOGY(RECEIPT, cw->topology) &&
	    load_relaxed(&w->server->settings->eviction) == STORE_EVICT_NONE &&
	    !cluster_owns(cw->cluster, cw->topology, RING_SINGLE_POINT);
}

static bool
take_slot(struct receipt_slots *slots, unsigned *slot)
{
	for (unsigned i = 0; i < RECEIPT_SLOTS / 64; i++) {
		if (slots->used[i] == UINT64_MAX)
			continue;
		*slot = 64 * i + (unsigned)__builtin_ctzll(~slots->used[i]);
		slots->used[i] |= UINT64_C(1) << *slot % 64;
		return true;
	}
	return false;
}

static void
add_command(struct resp_plan *p, unsigned slot, uint64_t serial)
{
	const uint64_t bytes = htole64(serial);
	char name[64], command[256];
	const int len = snprintf(name, sizeof(name), KEY_HIDDEN "receipt:%.16s:%" PRIu32 ":%u",
	    p->worker->server->resp->run_id, p->worker->id, slot);
	const struct slice words[] = {SLICE_LITERAL("RECEIPT_PUT"), slice_of(name, (size_t)len),
	    slice_of((const char *)&bytes, SERIAL_SIZE), SLICE_LITERAL("0")};
	const size_t size = words_size(words, REPLIES);
	const uint16_t dialect = p->client->dialect;
	struct stored_call s;

	ASSERT((size_t)len < sizeof(name) && size <= sizeof(command));
	write_words(command, words, REPLIES);
	p->client->dialect = 0;
	if (stored_call_init(&s, p->client, slice_of(command, size))) {
		resp_plan_add(p, &s.call, RESP_DIALECT_QUIET);
		resp_call_fini(&s.call);
	}
	p->client->dialect = dialect;
}

/* Release 0.4.0 has no lasting receipts, stores none for a script that returns nil, and aborts nothing. */
static bool
meets_older_node(struct worker *w)
{
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct link *l = link_to(w, i);

		if (l != NULL && link_up(l) && link_version(l) < FRAME_VERSION_0_5)
			return true;
	}
	return false;
}

static bool
is_eligible(const struct resp_plan *p)
{
	if (!p->writes || !receipt_is_due(p->client) || !txn_may_repeat(p->txn))
		return false;
	if ((txn_runs_once(p->txn) || txn_has_watch(p->txn)) && meets_older_node(p->worker))
		return false;
	return !p->is_staged || p->bytes.len <= RECEIPT_COMMAND_MAX;
}

static void
begin_wait(struct receipt_slots *slots, struct resp_plan *p)
{
	txn_log(p->txn, "waiting for a receipt: all slots are in use");
	if (TAILQ_EMPTY(&slots->waiting))
		TAILQ_INIT(&slots->waiting);
	TAILQ_INSERT_TAIL(&slots->waiting, p, receipt.entry);
	p->receipt.waits = true;
}

static void
end_wait(struct resp_plan *p)
{
	TAILQ_REMOVE(&p->worker->programs->receipts.waiting, p, receipt.entry);
	p->receipt.waits = false;
}

bool
receipt_add(struct resp_plan *p)
{
	struct receipt_slots *slots = &p->worker->programs->receipts;
	unsigned slot;

	if (p->receipt.stage != RECEIPT_NONE) /* see clear_slot */
		return true;
	if (p->receipt.slot == 0 && !p->receipt.waits) {
		if (!is_eligible(p))
			return true;
		if (take_slot(slots, &slot))
			p->receipt.slot = slot + 1;
		else
			begin_wait(slots, p);
	}
	if (p->receipt.waits)
		return false;
	p->is_staged = false;
	p->receipt.begun = monotonic_ms();
	p->receipt.lasts = p->pops;
	add_command(p, p->receipt.slot - 1, ++slots->serial);
	p->receipt.had_watch = txn_has_watch(p->txn);
	if (p->receipt.stage != RECEIPT_NONE)
		txn_allow_repetition(p->txn);
	return true;
}

/* Starts an empty transaction in SLOT, which goes on without its client C. */
static void
clear_slot(struct conn *c, struct receipt_slots *slots, unsigned slot)
{
	struct resp_plan *p = resp_plan_new(c);

	if (p == NULL)
		return;
	add_command(p, slot, ++slots->serial);
	if (p->receipt.stage != RECEIPT_NONE) {
		slots->used[slot / 64] |= UINT64_C(1) << slot % 64;
		p->receipt.slot = slot + 1;
		txn_log(p->txn, "freeing the idle receipt in slot %u", slot);
		(void)resp_plan_run(p);
	}
	resp_plan_free(&p);
}

static void
sweep(struct alarm *alarm)
{
	struct receipt_slots *slots = (struct receipt_slots *)alarm;
	struct conn *c = conn_inner_new(slots->worker, PROTOCOL_RESP);

	slots->worker = NULL;
	if (c == NULL)
		return;
	for (unsigned slot = 0; slot < RECEIPT_SLOTS; slot++)
		if ((slots->lasting[slot / 64] & ~slots->used[slot / 64]) >> slot % 64 & 1)
			clear_slot(c, slots, slot);
	conn_free(&c);
}

static void
pass_slot(struct receipt_slots *slots, unsigned slot)
{
	struct resp_plan *next = TAILQ_FIRST(&slots->waiting);

	if (next == NULL) {
		slots->used[slot / 64] &= ~(UINT64_C(1) << slot % 64);
		return;
	}
	end_wait(next);
	next->receipt.slot = slot + 1;
	conn_wake(next->client);
}

void
receipt_release(struct resp_plan *p)
{
	const unsigned slot = p->receipt.slot - 1;
	const uint64_t bit = UINT64_C(1) << slot % 64;
	struct receipt_slots *slots;

	if (unlikely(p->receipt.waits))
		end_wait(p);
	if (p->receipt.slot == 0)
		return;
	slots = &p->worker->programs->receipts;
	pass_slot(slots, slot);
	if (p->pops)
		slots->lasting[slot / 64] |= bit;
	else if (p->started && !resp_plan_has_failed(p))
		slots->lasting[slot / 64] &= ~bit;
	if ((slots->lasting[slot / 64] & bit) && slots->worker == NULL) {
		slots->worker = p->worker;
		slots->sweep.ring = sweep;
		alarm_set(p->worker, &slots->sweep, p->worker->now_ms + SWEEP_MS);
	}
}

/* P is repeated. If it has not run after all, it draws on the reserve. */
static void
admit_repetition(struct resp_plan *p)
{
	p->receipt.is_repeated = true;
	if (p->pops)
		plan_forgo_room(p);
}

void
receipt_declare(struct resp_plan *p, const struct resp_call *call)
{
	p->receipt.stage = RECEIPT_UNREAD;
	p->receipt.had_watch = slice_is(call->argv[IS_REPEATED], "2");
	if (!slice_is(call->argv[IS_REPEATED], "0"))
		admit_repetition(p);
}

/* A write that a block or a pipeline's gap still needs has to run, unless it would take a job. */
static bool
is_to_withdraw(const struct resp_plan *p)
{
	if (p->client == NULL || !conn_is_dismissed(p->client) || meets_older_node(p->worker))
		return false;
	return p->pops || !conn_report_owes(p->client);
}

bool
receipt_begin(struct resp_plan *p)
{
	p->receipt.stage = RECEIPT_UNREAD;
	if (p->receipt.lasts && meets_older_node(p->worker))
		p->receipt.lasts = false;
	if (!txn_is_repeated(p->txn))
		return true;
	if (txn_runs_once(p->txn) && p->pops && !p->receipt.lasts) {
		txn_log(p->txn, "no retry: an older node may have run its script");
		return false;
	}
	if (p->receipt.had_watch && meets_older_node(p->worker)) {
		txn_log(p->txn, "no retry: an older node would run it without its watch");
		return false;
	}
	if (is_to_withdraw(p))
		p->receipt.is_withdrawn = p->receipt.had_watch = true;
	admit_repetition(p);
	/* IS_REPEATED is the last word of the plan. */
	ASSERT(slice_has_prefix(slice_of(p->bytes.data + p->bytes.len - 7, 4), "$1\r\n"));
	p->bytes.data[p->bytes.len - 3] = p->receipt.had_watch ? '2' : '1';
	if (monotonic_ms() - p->receipt.begun < (p->receipt.lasts ? LASTING_LIFE_MS : LIFE_MS) / 2)
		return true;
	txn_log(p->txn, "too late for a retry: its receipt may have expired");
	return false;
}

void
receipt_end_withdrawn(struct resp_plan *p)
{
	struct slice replies, first;

	if (resp_plan_has_failed(p))
		return;
	replies = p->replies.len > 0 ? buffer_bytes(&p->replies) : txn_peek_replies(p->txn);
	if (slice_take_counted(&replies, &first) && first.len == 0)
		txn_count_as_refused(p->txn);
}

bool
receipt_shows_abort(struct resp_plan *p)
{
	return unlikely(p->receipt.is_repeated) && p->receipt.had_watch && resp_plan_has_skipped(p);
}

/* ---------------------------------------------------------------- the plan at the primary */

static void
add_step(struct resp_plan *p, unsigned op, struct slice replies)
{
	struct planned *command = plan_command_at(p, plan_client_commands(p));
	const unsigned n = op == OP_RESP_RECEIPT_PUT ? REPLIES + 1 : REPLIES;
	struct slice words[REPLIES + 1] = {
	    slice_of_string(resp_row(op)->name), [REPLIES] = replies};
	struct stored_call parsed;
	char *to;

	if (!plan_parse(p, command, &parsed))
		return;
	for (unsigned i = NAME; i < REPLIES; i++)
		words[i] = parsed.call.argv[i];
	if (op == OP_RESP_RECEIPT_PUT && p->pops)
		words[LIFE] = SLICE_LITERAL(LASTING);
	command->is_whole = true;
	to = step_add_command(p->txn, part_of(p, command, 0),
	    RESP_DIALECT_QUIET | RESP_DIALECT_REMOVES, words_size(words, n), op);
	if (to != NULL)
		write_words(to, words, n);
	resp_call_fini(&parsed.call);
}

bool
receipt_read(struct resp_plan *p)
{
	struct resp_element found;
	struct slice reply;

	if (p->receipt.stage > RECEIPT_ASKED)
		return true;
	if (p->receipt.stage++ == RECEIPT_UNREAD) {
		add_step(p, OP_RESP_RECEIPT_GET, SLICE_LITERAL(""));
		return false;
	}
	reply = txn_next_reply(p->txn, part_of(p, plan_command_at(p, plan_client_commands(p)), 0));
	if (!resp_take(&reply, &found) || found.type == '-') {
		txn_log(p->txn, "its receipt cannot show whether it has run");
		txn_lacks_memory(p->txn);
		return false;
	}
	if (found.type == '_') {
		if (p->receipt.is_repeated && p->receipt.had_watch)
			plan_skip_rest(p);
		return true;
	}
	txn_log(p->txn, "has run before: answering from its receipt");
	counter_add(p->worker, txn_replays, 1);
	buffer_append(&p->replies, found.text);
	p->planned = p->joined = plan_client_commands(p);
	return true;
}

/* An idle consumer would otherwise cause a write with each attempt. The reply of a script does not
 * show whether it has written. */
static bool
has_changed_nothing(const struct resp_plan *p)
{
	struct slice replies = buffer_bytes(&p->replies), reply;
	struct resp_element head;

	if (txn_runs_once(p->txn))
		return !txn_has_written(p->txn) && !p->receipt.is_repeated;
	return plan_client_commands(p) == 1 && p->pops && plan_command_at(p, 0)->is_program &&
	    slice_take_counted(&replies, &reply) && resp_take(&reply, &head) && head.type == '_';
}

static bool
can_store(const struct resp_plan *p, const struct buffer *replies)
{
	const size_t most = p->pops ? POP_REPLIES_MAX : REPLIES_MAX;

	return !replies->failed && replies->len <= MIN(most, store_item_max(p->worker->store));
}

/* A long read in a block of a convoy cannot be skipped, and must not cost the other members their
 * replies. With a pop, the read may be what has taken the data. */
static void
omit_long_reads(const struct resp_plan *p, struct buffer *to)
{
	struct slice rest = buffer_bytes(&p->replies), reply;

	to->failed = p->replies.failed || p->pops || !p->programs.is_convoy;
	for (size_t i = 0; !to->failed && slice_take_counted(&rest, &reply); i++) {
		const struct planned *command = plan_command_at(p, i);

		if (command->place != PLACE_ALONE && !(resp_row(command->op)->flags & CMD_WRITE) &&
		    reply.len > sizeof(LOST_REPLY) && to->len + reply.len > TXN_SHARE_FREE)
			reply = SLICE_LITERAL(LOST_REPLY);
		buffer_append_counted(to, reply);
	}
}

static void
add_put(struct resp_plan *p)
{
	struct buffer shorter = {0};

	if (can_store(p, &p->replies)) {
		add_step(p, OP_RESP_RECEIPT_PUT, buffer_bytes(&p->replies));
		return;
	}
	omit_long_reads(p, &shorter);
	add_step(p, OP_RESP_RECEIPT_PUT,
	    can_store(p, &shorter) ? buffer_bytes(&shorter) : SLICE_LITERAL(""));
	buffer_fini(&shorter);
}

/* A receipt that was found is written again, so that the answer waits until it is confirmed. */
bool
receipt_write(struct resp_plan *p)
{
	if (p->receipt.stage == RECEIPT_WRITTEN)
		return true;
	if (p->joined < plan_client_commands(p))
		return false;
	p->receipt.stage = RECEIPT_WRITTEN;
	p->planned++;
	if (has_changed_nothing(p)) {
		buffer_append_counted(&p->replies, RESP_OK);
		p->joined++;
	} else {
		add_put(p);
	}
	return true;
}

/* ---------------------------------------------------------------- the steps */

static bool
take_serial(void *serial, struct slice part)
{
	char **to = serial;

	*to = mempcpy(*to, part.ptr, part.len);
	return true;
}

/* On a node without room, a missing receipt may be one that could not be stored. */
void
resp_exec_receipt_get(const struct resp_call *call)
{
	struct slice word = call->argv[SERIAL];
	uint64_t serial = 0, stored = 0;
	char *to = (char *)&stored;
	struct snapshot s;
	struct target t;

	target_of(&t, call, 0);
	snapshot_read(&s, &t, 0);
	if (slice_take_u64(&word, &serial) && s.view.size >= SERIAL_SIZE)
		(void)snapshot_visit(&s, &t, 0, SERIAL_SIZE, take_serial, &to);
	stored = le64toh(stored);
	if (stored == serial && s.view.size > SERIAL_SIZE) {
		snapshot_reply_range(&s, &t, SERIAL_SIZE, s.view.size - SERIAL_SIZE);
		return;
	}
	snapshot_release(&s, &t);
	if (stored < serial &&
	    (slice_is(call->argv[IS_REPEATED], "0") ||
		room_for_key(call->conn->worker, call->key, false) != POOL_ROOM_LOW))
		resp_null(call->conn);
	else
		resp_error(call->conn, "ERR the transaction may have been executed");
}

static bool
store_receipt(const struct resp_call *call, struct slice replies)
{
	const struct slice serial = call->argv[SERIAL];
	const uint32_t life = slice_is(call->argv[LIFE], LASTING) ? LASTING_LIFE_MS : LIFE_MS;
	struct store_head head = {.size = serial.len + replies.len};
	struct store_pending pending;
	uint64_t version;
	struct target t;

	target_of(&t, call, 0);
	store_head_expire(&head, call->conn->worker->now_ms + life);
	return store_alloc_value(t.store, &pending, &t.key, &head, t.tail) == STORE_OK &&
	    store_pending_write(t.store, &pending, serial.ptr, serial.len) == STORE_OK &&
	    store_pending_write(t.store, &pending, replies.ptr, replies.len) == STORE_OK &&
	    store_put(t.store, &t.key, &pending,
		&(struct store_put){.mode = STORE_SET, .any_type = true}, &version) == STORE_OK;
}

/* The serial alone prevents a second execution. */
void
resp_exec_receipt_put(const struct resp_call *call)
{
	if (call->argc <= REPLIES || !store_receipt(call, call->argv[REPLIES]))
		(void)store_receipt(call, SLICE_LITERAL(""));
	resp_ok(call->conn);
}

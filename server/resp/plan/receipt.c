/* server/resp/plan/receipt.c: the receipts of a plan, on the client's node and on the primary. */
#include "server/resp/plan/receipt.h"

#include <endian.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "proto/resp/encode.h"
#include "proto/resp/take.h"
#include "server/core/dismiss.h"
#include "server/core/durable.h"
#include "server/core/finish.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/convoy/write_convoy_impl.h"
#include "server/resp/impl.h"
#include "server/resp/plan/receipt_impl.h"
#include "server/settings/settings.h"

#define REPLIES_MAX     ((size_t)1 << 20)
#define POP_REPLIES_MAX ((size_t)16 << 20)
#define LOST_REPLY      "-ERR this reply was too long to survive a failover\r\n"

/* ---------------------------------------------------------------- which plans get receipts */

/* Release 0.5.0 has receipts only with a single primary. A node outside the topology gets none,
 * because no sweep could ask it about them. */
bool
receipts_are_on(const struct conn *c)
{
	struct worker *w = c->worker;
	const struct cluster_worker *cw = w->cluster;

	if (!w->holds_writes || cw == NULL || c->inner || cw->self == CLUSTER_NOT_LISTED)
		return false;
	if (!DURABLE_TOPOLOGY(RECEIPT, cw->topology) ||
	    load_relaxed(&w->server->settings->eviction) != STORE_EVICT_NONE)
		return false;
	return topology_is_single(cw->topology) || !links_have_older(w, FRAME_VERSION_0_6, true);
}

static bool
is_remote(const struct worker *w, uint32_t point)
{
	return !cluster_owns(w->cluster->cluster, w->cluster->topology, point);
}

bool
receipt_is_due(const struct conn *c, const struct store_key *key)
{
	return receipts_are_on(c) &&
	    is_remote(c->worker,
		topology_point(c->worker->cluster->topology, slice_of(key->data, key->len)));
}

/* Release 0.4.0 cannot make a receipt lasting, abort a repetition, or store a script's nil. */
static bool
meets_release_0_4(struct worker *w)
{
	return links_have_older(w, FRAME_VERSION_0_5, false);
}

/* The point on the ring of the member of P that begins with command FIRST. A script without keys
 * has the point of its database. */
static uint32_t
point_of(const struct resp_plan *p, size_t first)
{
	const struct planned *command = plan_command_at(p, first);
	const struct topology *t = p->worker->cluster->topology;

	if (topology_is_single(t))
		return RING_SINGLE_POINT;
	if (command->first_key == txn_key_count(p->txn))
		return ring_group_point(resp_dialect_db(command->dialect));
	return topology_point(t, txn_name_at(p->txn, command->first_key));
}

/* Whether the keys of P from number FIRST up to END have one point in any topology. */
static bool
are_grouped(const struct resp_plan *p, size_t first, size_t end)
{
	for (size_t i = first + 1; i < end; i++)
		if (!topology_are_grouped(p->worker->cluster->topology, txn_name_at(p->txn, first),
			txn_name_at(p->txn, i)))
			return false;
	return true;
}

/* The number of members of the convoy P if each has one point, and otherwise 0. */
static unsigned
count_members(const struct resp_plan *p)
{
	unsigned members = 0;

	for (size_t i = 0; i < plan_client_commands(p); members++) {
		const size_t first = plan_command_at(p, i)->first_key;
		size_t end = p->keys;

		if ((i = convoy_member_end(p, i)) < plan_client_commands(p))
			end = plan_command_at(p, i)->first_key;
		if (first == end || !are_grouped(p, first, end))
			return 0;
	}
	return members;
}

/* How many receipts P needs: one if its keys have one point, or one for each member of a convoy. 0
 * if no receipt could prove that a replica has the writes of P. */
static unsigned
count_receipts(const struct resp_plan *p)
{
	const struct topology *t = p->worker->cluster->topology;
	const bool has_group = topology_groups(t, resp_dialect_db(plan_command_at(p, 0)->dialect));
	const size_t keys = txn_key_count(p->txn);

	if (topology_is_single(t))
		return 1;
	if (p->is_move || (txn_reach(p->txn) == TXN_WIDE && !has_group))
		return 0;
	if (keys == 0)
		return has_group && txn_runs_once(p->txn);
	if (are_grouped(p, 0, keys))
		return 1;
	return p->programs.is_convoy && txn_reach(p->txn) == TXN_CLOSED ? count_members(p) : 0;
}

static unsigned
count_due_receipts(const struct resp_plan *p)
{
	if (!p->writes || !receipts_are_on(p->client) || !txn_may_repeat(p->txn))
		return 0;
	if (p->bytes.failed || p->commands.failed || txn_lacks_keys(p->txn))
		return 0;
	if ((txn_runs_once(p->txn) || txn_has_watch(p->txn)) && meets_release_0_4(p->worker))
		return 0;
	if (p->is_staged && plan_command_at(p, 0)->len > RECEIPT_COMMAND_MAX)
		return 0;
	return is_remote(p->worker, point_of(p, 0)) ? count_receipts(p) : 0;
}

/* ---------------------------------------------------------------- at the client's node */

static void
add_command(struct resp_plan *p, struct slice name, uint64_t serial)
{
	const uint64_t bytes = htole64(serial);
	const struct slice words[] = {SLICE_LITERAL("RECEIPT_PUT"), name,
	    slice_of((const char *)&bytes, sizeof(bytes)), SLICE_LITERAL("0")};
	const size_t size = words_size(words, RECEIPT_REPLIES);
	const uint16_t dialect = p->client->dialect;
	char command[KEY_NAME_MAX + 64];
	struct stored_call s;

	ASSERT(size <= sizeof(command));
	write_words(command, words, RECEIPT_REPLIES);
	store_relaxed(&p->client->dialect, 0);
	if (stored_call_init(&s, p->client, slice_of(command, size))) {
		resp_plan_add(p, &s.call, RESP_DIALECT_QUIET);
		resp_call_fini(&s.call);
	} else {
		p->commands.failed = true;
	}
	store_relaxed(&p->client->dialect, dialect);
}

/* If the lease of this node ends, C is closed unless its unsent replies, such as that to MULTI, have
 * been checked against the lease. Checks them now. If it is too late, closes C before it takes a job. */
static bool
approve_earlier_replies(struct conn *c)
{
	if (outq_bytes(&c->out) == 0 || worker_may_send(c->worker, c) || conn_report_owes(c))
		return true;
	c->out.broken = true;
	worker_queue_turn(c->worker, c);
	return false;
}

bool
receipt_add(struct resp_plan *p)
{
	struct receipt_worker *rw;
	char name[KEY_NAME_MAX];
	size_t first = 0;
	unsigned count;
	uint64_t serial;

	ASSERT(!p->started);
	if (p->receipt.waits)
		return false;
	if (p->receipt.count > 0 || (count = count_due_receipts(p)) == 0 ||
	    (rw = receipt_worker_of(p->worker)) == NULL)
		return true;
	if (!approve_earlier_replies(p->client) || (serial = receipt_take_slot(rw, p)) == 0)
		return false;
	p->is_staged = false;
	p->receipt.begun = monotonic_ms();
	p->receipt.lasts = p->pops;
	for (unsigned i = 0; i < count && !p->commands.failed && !txn_lacks_keys(p->txn); i++) {
		add_command(p,
		    receipt_name(name, p->worker, p->receipt.slot - 1, i, point_of(p, first)),
		    serial);
		first = convoy_member_end(p, first);
	}
	p->receipt.is_aborted_if_missing = txn_has_watch(p->txn);
	if (count == 1 && !p->commands.failed)
		txn_allow_repetition(p->txn);
	return true;
}

void
receipt_continue(struct resp_plan *piece, const struct resp_plan *p, bool may_execute)
{
	ASSERT(piece->receipt.count == 1 && p->receipt.slot != 0);
	piece->receipt.begun = p->receipt.begun;
	piece->receipt.lasts = piece->pops;
	piece->receipt.is_aborted_if_missing = !may_execute;
	txn_allow_repetition(piece->txn);
	txn_continue_repetition(piece->txn, p->txn);
}

/* P is a repetition. A pop needs no room to start, because its receipt may hold a job. A script
 * must not leave the point of its receipt: the first attempt may have left writes at other
 * points. */
static void
admit_repetition(struct resp_plan *p)
{
	p->receipt.is_repeated = true;
	txn_forbid_tearing(p->txn);
	if (p->pops)
		plan_forgo_room(p);
}

void
receipt_declare(struct resp_plan *p, const struct resp_call *call)
{
	if (p->commands.failed)
		return;
	p->receipt.count++;
	p->receipt.is_aborted_if_missing = slice_is(call->argv[RECEIPT_REPETITION], "2");
	if (!slice_is(call->argv[RECEIPT_REPETITION], "0"))
		admit_repetition(p);
}

/* Why P may not be sent again, or NULL. */
static const char *
refuse_repetition(const struct resp_plan *p)
{
	const uint64_t life = p->receipt.lasts ? RECEIPT_LASTING_LIFE_MS : RECEIPT_LIFE_MS;
	struct worker *w = p->worker;

	if (txn_runs_once(p->txn) && p->pops && !p->receipt.lasts)
		return "an older node may have run its script";
	if (p->receipt.is_aborted_if_missing && meets_release_0_4(w))
		return "an older node would run it without its watch";
	if (!topology_is_single(w->cluster->topology) &&
	    links_have_older(w, FRAME_VERSION_0_6, false))
		return "an older node would not find its receipt";
	if (monotonic_ms() - p->receipt.begun >= life / 2)
		return "its receipt may have expired";
	return NULL;
}

/* Whether P is withdrawn because its client is dismissed. A write that the report owes
 * (server/core/finish.h) must still run, unless it is a pop, which would take a job. */
static bool
is_to_withdraw(const struct resp_plan *p)
{
	if (p->client == NULL || !conn_is_dismissed(p->client) || meets_release_0_4(p->worker))
		return false;
	return p->pops || !conn_report_owes(p->client);
}

bool
receipt_begin(struct resp_plan *p)
{
	const char *refusal;

	p->receipt.stage = RECEIPT_UNREAD;
	if (p->receipt.lasts && meets_release_0_4(p->worker))
		p->receipt.lasts = false;
	if (!txn_is_repeated(p->txn))
		return true;
	if ((refusal = refuse_repetition(p)) != NULL) {
		txn_log(p->txn, "no retry: %s", refusal);
		return false;
	}
	if (is_to_withdraw(p))
		p->receipt.is_withdrawn = p->receipt.is_aborted_if_missing = true;
	admit_repetition(p);
	/* REPETITION is the last word of the plan. */
	ASSERT(slice_has_prefix(slice_of(p->bytes.data + p->bytes.len - 7, 4), "$1\r\n"));
	p->bytes.data[p->bytes.len - 3] = p->receipt.is_aborted_if_missing ? '2' : '1';
	return true;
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
	return unlikely(p->receipt.is_repeated) && p->receipt.is_aborted_if_missing &&
	    resp_plan_has_skipped(p);
}

/* ---------------------------------------------------------------- the plan at the primary */

static struct planned *
command_of(const struct resp_plan *p, unsigned receipt)
{
	return plan_command_at(p, plan_client_commands(p) + receipt);
}

/* REPLIES are only for OP_RESP_RECEIPT_PUT. */
static void
add_step(struct resp_plan *p, unsigned receipt, unsigned op, struct slice replies)
{
	struct slice words[RECEIPT_IS_REPEATED + 1] = {slice_of_string(resp_row(op)->name),
	    [RECEIPT_REPLIES] = replies, [RECEIPT_IS_REPEATED] = SLICE_LITERAL("repeated")};
	struct planned *command = command_of(p, receipt);
	unsigned n = RECEIPT_REPLIES;
	struct stored_call parsed;
	char *to;

	if (!plan_parse(p, command, &parsed))
		return;
	for (unsigned i = RECEIPT_NAME; i < RECEIPT_REPLIES; i++)
		words[i] = parsed.call.argv[i];
	if (op == OP_RESP_RECEIPT_PUT) {
		n = p->receipt.is_repeated ? RECEIPT_IS_REPEATED + 1 : RECEIPT_REPLIES + 1;
		if (p->pops)
			words[RECEIPT_LIFE] = SLICE_LITERAL(RECEIPT_LASTING);
	}
	command->is_whole = true;
	to = step_add_command(p->txn, part_of(p, command, 0),
	    RESP_DIALECT_QUIET | RESP_DIALECT_REMOVES, words_size(words, n), op);
	if (to != NULL)
		write_words(to, words, n);
	resp_call_fini(&parsed.call);
}

/* The first call adds the steps that read the receipts, and the second takes their replies. A plan
 * with several receipts is sent only once. If it finds one, its own recovery has overtaken it, so
 * it fails. */
bool
receipt_read(struct resp_plan *p)
{
	struct resp_element found = {.type = '_'};

	if (p->receipt.stage > RECEIPT_ASKED)
		return true;
	if (p->receipt.stage++ == RECEIPT_UNREAD) {
		for (unsigned i = 0; i < p->receipt.count; i++)
			add_step(p, i, OP_RESP_RECEIPT_GET, SLICE_LITERAL(""));
		return false;
	}
	for (unsigned i = 0; i < p->receipt.count; i++) {
		struct slice reply = txn_next_reply(p->txn, part_of(p, command_of(p, i), 0));

		if (!resp_take(&reply, &found) || found.type == '-' ||
		    (found.type != '_' && p->receipt.count > 1)) {
			txn_log(p->txn, "its receipt cannot show whether it has run");
			txn_lacks_memory(p->txn);
			return false;
		}
	}
	if (found.type == '_') {
		if (p->receipt.is_repeated && p->receipt.is_aborted_if_missing)
			plan_skip_rest(p);
		return true;
	}
	txn_log(p->txn, "has run before: answering from its receipt");
	counter_add(p->worker, txn_replays, 1);
	buffer_append(&p->replies, found.text);
	p->planned = p->joined = plan_client_commands(p);
	return true;
}

/* Whether P needs no receipt, because it has changed nothing. Otherwise an idle consumer would
 * write with each attempt, and refused writes would use up a full node's reserve. A null reply
 * proves this for a pop such as BLPOP, but not for a script. */
static bool
has_changed_nothing(const struct resp_plan *p)
{
	struct slice replies = buffer_bytes(&p->replies), reply;
	struct resp_element head;

	if (!txn_has_written(p->txn) && !p->receipt.is_repeated)
		return true;
	if (txn_runs_once(p->txn))
		return false;
	return plan_client_commands(p) == 1 && p->pops && plan_command_at(p, 0)->is_program &&
	    slice_take_counted(&replies, &reply) && resp_take(&reply, &head) && head.type == '_';
}

/* Whether a script has used keys at other points. A replica can have its receipt and lack those
 * writes, so the receipt must not claim a success. */
static bool
has_strayed(const struct resp_plan *p)
{
	if (p->receipt.count > 1)
		return txn_reach(p->txn) != TXN_CLOSED;
	return txn_can_tear(p->txn);
}

static bool
can_store(const struct resp_plan *p, size_t bytes)
{
	const size_t most = p->pops ? POP_REPLIES_MAX : REPLIES_MAX;

	return bytes <= MIN(most, store_item_max(p->worker->store));
}

/* Copies REPLIES, which begin with command FIRST, to TO, with an error in place of each long read
 * in a block, so that the other members' replies fit into the receipt. Fails if P is no convoy, or
 * if it pops: a read may then hold the data that a later command has removed. */
static void
omit_long_reads(const struct resp_plan *p, size_t first, struct slice replies, struct buffer *to)
{
	struct slice reply;

	to->failed = p->pops || !p->programs.is_convoy;
	for (size_t i = first; !to->failed && slice_take_counted(&replies, &reply); i++) {
		const struct planned *command = plan_command_at(p, i);

		if (command->place != PLACE_ALONE && !(resp_row(command->op)->flags & CMD_WRITE) &&
		    reply.len > sizeof(LOST_REPLY) && to->len + reply.len > TXN_SHARE_FREE)
			reply = SLICE_LITERAL(LOST_REPLY);
		buffer_append_counted(to, reply);
	}
}

static void
add_put(struct resp_plan *p, unsigned receipt, size_t first, struct slice replies)
{
	struct buffer shorter = {0};

	if (p->replies.failed || has_strayed(p)) {
		replies.len = 0;
	} else if (!can_store(p, replies.len)) {
		omit_long_reads(p, first, replies, &shorter);
		replies = buffer_bytes(&shorter);
		if (shorter.failed || !can_store(p, shorter.len))
			replies.len = 0;
	}
	add_step(p, receipt, OP_RESP_RECEIPT_PUT, replies);
	buffer_fini(&shorter);
}

/* Each receipt gets the replies of one member, and the last one gets all that are left. */
static void
add_puts(struct resp_plan *p)
{
	struct slice rest = buffer_bytes(&p->replies), reply;
	size_t next = 0;

	for (unsigned i = 0; i + 1 < p->receipt.count; i++) {
		const size_t first = next, end = convoy_member_end(p, first);
		const struct slice before = rest;

		while (
		    next < MIN(end, plan_client_commands(p)) && slice_take_counted(&rest, &reply))
			next++;
		add_put(p, i, first, slice_of(before.ptr, before.len - rest.len));
	}
	add_put(p, p->receipt.count - 1, next, rest);
}

/* A receipt that was found is written again, so that the reply waits for its confirmation. */
bool
receipt_write(struct resp_plan *p)
{
	if (p->receipt.stage == RECEIPT_WRITTEN)
		return true;
	ASSERT(p->receipt.stage == RECEIPT_READ);
	if (p->joined < plan_client_commands(p))
		return false;
	p->receipt.stage = RECEIPT_WRITTEN;
	p->planned += p->receipt.count;
	if (!has_changed_nothing(p)) {
		add_puts(p);
		return true;
	}
	for (; p->joined < p->planned; p->joined++)
		buffer_append_counted(&p->replies, RESP_OK);
	return true;
}

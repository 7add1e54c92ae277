/* server/resp/plan/step.c: the steps of a transaction in the Redis protocol, and their execution at the
 * primary.
 *
 *	[STEP_COMMAND][dialect 1][a command]                       its reply
 *	[STEP_READ]   [database 1][with value 1][rank 8][key]      ['0' or '1'][item], or an error
 *	[STEP_CHANGE] [database 1][change 1][event 1][source database 1][size 4][key]
 *	              [size 4][source key][item]                   OK, or an error
 *	[STEP_WRITER] [token 8][one of the above]                  for CLIENT TRACKING with NOLOOP
 *
 *	item          [flags 8][remaining milliseconds 8][flushed 8][sequence number 8]
 *	              [type, plus 256 for a tree 8][rank 4][next rank 4][value]
 *
 * The upper six bits of the first byte are the bank of the database (base/key_name.h). The upper
 * two bits of CHANGE continue the source database.
 *
 * A guest sends only commands, so it has an enum convoy_place where the kind would be. Releases before
 * 0.5.0 get only PLACE_ALONE, and would refuse any other.
 *
 * The client's node has authorized each command. The primary checks the permissions that came with
 * the transaction again, and that the transaction has locked every key. A sidecar may send only
 * commands, and no internal one that writes, so it cannot store a malformed structure.
 */
#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/key_name.h"
#include "cluster/key_encode.h"
#include "proto/resp/encode.h"
#include "server/command/write_scope.h"
#include "server/core/logins.h"
#include "server/push/notify.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/plan/plan_impl.h"
#include "server/resp/plan/several.h"
#include "server/resp/tally.h"
#include "server/settings/settings.h"
#include "server/txn/txn.h"
#include "slab/locks/keylock.h"

enum step_kind { STEP_COMMAND, STEP_READ, STEP_CHANGE, STEP_WRITER };

#define STEP_HEAD   2u
#define KIND_BITS   2u
#define CHANGE_BITS 6u
#define CHANGE_HEAD 3u
#define ITEM_HEAD   (6 * sizeof(uint64_t))

static_assert(CONN_DIALECTS == 1u << (16 - KIND_BITS) && KEY_DATABASES == 1u << (16 - CHANGE_BITS),
    "a step can name each database, and no other");

static_assert((int)PLACE_ALONE == STEP_COMMAND && PLACE_ATTEMPT + 1 == 1u << KIND_BITS,
    "each kind is a place");

static char *
write_step_head(char *p, enum step_kind kind, unsigned dialect)
{
	p[0] = (char)(kind | dialect >> 8 << KIND_BITS);
	p[1] = (char)dialect;
	return p + STEP_HEAD;
}

static enum step_kind
kind_of(struct slice step)
{
	return (unsigned char)step.ptr[0] % (1u << KIND_BITS);
}

static uint16_t
dialect_of(struct slice step)
{
	return (
	    uint16_t)((unsigned char)step.ptr[0] >> KIND_BITS << 8 | (unsigned char)step.ptr[1]);
}

/* ---------------------------------------------------------------- items */

static char *
write_item_head(char *p, const struct resp_item *item)
{
	const uint64_t head[] = {htole64(item->flags), htole64(item->ttl_ms),
	    htole64(item->flushed), htole64(item->seqno),
	    htole64(item->piece.type | (uint64_t)item->piece.is_tree << 8),
	    htole64(item->piece.rank | (uint64_t)item->piece.next << 32)};

	return mempcpy(p, head, ITEM_HEAD);
}

static bool
take_item(struct slice bytes, struct resp_item *item)
{
	uint64_t flags, form, ranks;

	if (!slice_take_u64(&bytes, &flags) || !slice_take_u64(&bytes, &item->ttl_ms) ||
	    !slice_take_u64(&bytes, &item->flushed) || !slice_take_u64(&bytes, &item->seqno) ||
	    !slice_take_u64(&bytes, &form) || !slice_take_u64(&bytes, &ranks))
		return false;
	item->flags = (uint32_t)flags;
	item->piece = (struct item_piece){
	    (uint8_t)form, form >> 8 != 0, (uint32_t)ranks, (uint32_t)(ranks >> 32)};
	item->value = bytes;
	return true;
}

/* ---------------------------------------------------------------- at the client's node */

/* The host of a guest gets the writer with the first step. */
static ALWAYS_INLINE size_t
front_size(const struct txn *t, const struct resp_plan *plan)
{
	const bool has_writer = unlikely(plan->programs.tokens.writer != 0) && !txn_is_guest(t);

	return (has_writer ? 1 + sizeof(uint64_t) : 0) + STEP_HEAD;
}

static_assert(1 + sizeof(uint64_t) + STEP_HEAD <= RESP_STAGED_FRONT, "a step's front fits");

static ALWAYS_INLINE char *
write_front(char *p, const struct txn *t, const struct resp_plan *plan, enum step_kind kind,
    unsigned dialect, bool reads)
{
	const uint64_t writer = htole64(plan->programs.tokens.writer);

	if (front_size(t, plan) > STEP_HEAD) {
		p[0] = STEP_WRITER;
		p = mempcpy(p + 1, &writer, sizeof(writer));
	}
	if (!reads && !txn_is_guest(t) && plan->programs.access == RESERVE_ACCESS_ALL)
		dialect |= RESP_DIALECT_REMOVES;
	return write_step_head(p, kind, dialect);
}

static char *
add_step(
    struct txn *t, unsigned part, enum step_kind kind, unsigned dialect, size_t size, bool reads)
{
	const struct resp_plan *plan = txn_context(t);
	char *p = txn_add_step(t, part, front_size(t, plan) + size, reads);

	return p != NULL ? write_front(p, t, plan, kind, dialect, reads) : NULL;
}

void
step_lend_staged(struct resp_plan *p, const struct planned *command)
{
	const bool reads = !(resp_row(command->op)->flags & CMD_WRITE);
	const size_t front = front_size(p->txn, p);
	char *step = p->bytes.data + command->at - front;

	ASSERT(command->at == RESP_STAGED_FRONT && !txn_is_guest(p->txn));
	(void)write_front(step, p->txn, p, STEP_COMMAND, command->dialect, reads);
	txn_lend_step(p->txn, slice_of(step, front + command->len), reads);
}

char *
step_add_command(struct txn *t, unsigned part, uint16_t dialect, size_t size, unsigned op)
{
	return add_step(t, part, STEP_COMMAND, dialect, size,
	    !(resp_row(op)->flags & CMD_WRITE) && !txn_is_guest(t));
}

void
step_set_place(char *command, enum convoy_place place)
{
	char *head = command - STEP_HEAD;

	head[0] = (char)((unsigned char)head[0] | place);
}

void
step_append_command(struct buffer *steps, uint16_t dialect, struct slice command)
{
	char *p = buffer_extend_counted(steps, STEP_HEAD + command.len);

	if (p == NULL)
		return;
	memcpy(write_step_head(p, STEP_COMMAND, dialect), command.ptr, command.len);
}

void
step_add_call(struct txn *t, unsigned part, const struct resp_call *call)
{
	const struct slice bytes = call->cmd->resp.bytes;
	char *p = add_step(
	    t, part, STEP_COMMAND, call->conn->dialect, bytes.len, !(call->row->flags & CMD_WRITE));

	if (p != NULL)
		memcpy(p, bytes.ptr, bytes.len);
}

void
step_add_read(struct txn *t, unsigned part, const struct resp_item *item, bool with_value)
{
	const uint64_t rank = htole64(item->piece.rank);
	char *p = add_step(t, part, STEP_READ, resp_dialect_of_db(item->db),
	    1 + sizeof(rank) + item->name.len, true);

	if (p == NULL)
		return;
	p[0] = (char)with_value;
	memcpy(mempcpy(p + 1, &rank, sizeof(rank)), item->name.ptr, item->name.len);
}

bool
step_take_item(struct slice reply, struct resp_item *item)
{
	item->found = slice_take_prefix(&reply, "1");
	return (item->found || slice_take_prefix(&reply, "0")) && take_item(reply, item);
}

void
step_add_probe(struct txn *t, unsigned part, const struct resp_call *call)
{
	const struct resp_item item = {
	    .db = resp_db(call->conn), .name = call->argv[resp_key_index(call, 0)]};

	step_add_read(t, part, &item, false);
}

/* Before release 0.5.0, a read without the value shows no hash as a tree. */
bool
step_shows_update(struct slice reply)
{
	struct resp_item item;

	return step_take_item(reply, &item) && store_type_family(item.piece.type) == STORE_HASH &&
	    !item.piece.is_tree;
}

static char *
write_key(char *p, struct slice key)
{
	const uint32_t size = htole32((uint32_t)key.len);

	p = mempcpy(p, &size, sizeof(size));
	return key.len > 0 ? mempcpy(p, key.ptr, key.len) : p;
}

static void
add_set(struct txn *t, unsigned part, const struct resp_item *item)
{
	const struct slice words[] = {SLICE_LITERAL("SET"), item->name, item->value,
	    slice_of_string(expiry_form_names[item->expiry.form]), item->expiry.time};
	const unsigned n = item->expiry.form == EXPIRY_KEEPTTL ? 4 : 5;
	char *p = add_step(t, part, STEP_COMMAND, resp_dialect_of_db(item->db) | RESP_DIALECT_QUIET,
	    words_size(words, n), false);

	if (p != NULL)
		write_words(p, words, n);
}

static void
add_change(struct txn *t, unsigned part, const struct resp_item *item)
{
	const struct slice value = item->change == ITEM_PUT ? item->value : SLICE_LITERAL("");
	const size_t keys = 2 * sizeof(uint32_t) + item->name.len + item->source.len;
	char *p = add_step(t, part, STEP_CHANGE, resp_dialect_of_db(item->db),
	    CHANGE_HEAD + keys + ITEM_HEAD + value.len, false);

	if (p == NULL)
		return;
	p[0] = (char)(item->change | item->source_db >> 8 << CHANGE_BITS);
	p[1] = (char)item->event;
	p[2] = (char)item->source_db;
	p = write_key(write_key(p + CHANGE_HEAD, item->name), item->source);
	memcpy(write_item_head(p, item), value.ptr, value.len);
}

void
step_add_change(struct txn *t, unsigned part, const struct resp_item *item)
{
	if (item->change != ITEM_PUT || item->expiry.form == EXPIRY_NONE) {
		add_change(t, part, item);
		return;
	}
	add_set(t, part, item);
	add_change(t, part,
	    &(struct resp_item){.name = item->name, .db = item->db, .flushed = item->flushed});
}

/* ---------------------------------------------------------------- at the primary */

static bool
is_locked(const struct conn *c, struct slice name)
{
	const struct store_key key = store_key(c->worker->store, name.ptr, name.len);

	return store_claim_has(c->worker->store, &key);
}

static bool
can_be_planned(const struct resp_call *call)
{
	if ((call->key == NULL && !resp_is_program(call)) || (call->row->flags & RESP_UNQUEUED) ||
	    !has_whole_pairs(call))
		return false;
	for (uint32_t i = 0; i < resp_key_count(call); i++)
		if (call->argv[resp_key_index(call, i)].len > KEY_BYTES_MAX)
			return false;
	if (conn_front(call->conn)->for_sidecar)
		return resp_is_permitted(call) &&
		    (!(call->row->flags & RESP_INTERNAL) || call->cmd->op == OP_RESP_XPROBE) &&
		    (call->row->group != RESP_GROUP_SCRIPTING ||
			load_relaxed(&call->conn->worker->server->settings->scripts));
	return (call->conn->dialect & RESP_DIALECT_QUIET) || resp_is_permitted(call);
}

bool
step_take_placed(struct slice step, struct conn *c, struct stored_call *s, enum convoy_place *place)
{
	if (step.len < STEP_HEAD)
		return false;
	*place = (enum convoy_place)kind_of(step);
	if (*place != PLACE_ALONE && conn_front(c)->for_sidecar)
		return false;
	c->dialect = dialect_of(step);
	if (!stored_call_init(s, c, slice_of(step.ptr + STEP_HEAD, step.len - STEP_HEAD)))
		return false;
	if (can_be_planned(&s->call))
		return true;
	resp_call_fini(&s->call);
	return false;
}

bool
step_take_call(struct slice step, struct conn *c, struct stored_call *s)
{
	enum convoy_place place;

	return step.len > 0 && kind_of(step) == STEP_COMMAND &&
	    step_take_placed(step, c, s, &place);
}

bool
resp_updates_first(struct conn *c, struct slice steps)
{
	bool writes = false, updates = false;
	struct stored_call s;
	struct slice step;

	while (!writes && slice_take_counted(&steps, &step)) {
		if (step.len > sizeof(uint64_t) && step.ptr[0] == STEP_WRITER)
			slice_advance(&step, 1 + sizeof(uint64_t));
		if (!step_take_call(step, c, &s))
			return false;
		writes = s.call.row->flags & CMD_WRITE;
		updates = writes && write_effect_of(c->worker, &s.cmd, s.call.key) == WRITE_UPDATES;
		resp_call_fini(&s.call);
	}
	return updates;
}

static bool
has_locked_keys(const struct resp_call *call)
{
	char name[STORE_KEY_MAX];

	if (stored_key_count(call) == 1)
		return store_claim_has(call->conn->worker->store, call->key);
	for (uint32_t i = 0; i < stored_key_count(call); i++)
		if (!is_locked(call->conn, stored_key_name(call, resp_db(call->conn), i, name)))
			return false;
	return true;
}

/* The plan counts the client's request, so all that a step adds to the histograms is surplus. */
void
step_execute(const struct resp_call *call)
{
	struct worker *w = call->conn->worker;
	const uint64_t before = resp_tally_reads(w);

	if (call->conn->dialect & RESP_DIALECT_QUIET) {
		resp_execute_quietly(call);
		counter_add(w, surplus, resp_tally_reads(w) - before);
	} else {
		resp_execute(call);
		counter_add(w, surplus,
		    resp_tally_is_get(call->cmd->op) && resp_tally_reads(w) > before
			? resp_tally_reads(w) - before
			: 1);
	}
}

struct local_step {
	const struct resp_call *call;
	const struct program_context *programs;
};

/* The program has made the checks of run_command. */
static void
run_local_step(struct conn *c, const void *context)
{
	const struct local_step *step = context;
	struct resp_call call = *step->call;
	const uint64_t outer = tracking_writer;

	if ((call.session = resp_session_of(c)) == NULL) {
		resp_memory_error(c);
		return;
	}
	c->dialect = call.conn->dialect;
	call.conn = c;
	call.cmd->resp.call = &call;
	write_scope_next_command(
	    (call.row->flags & CMD_WRITE) && step->programs->access == RESERVE_ACCESS_ALL);
	tracking_writer = step->programs->tokens.writer;
	step_execute(&call);
	tracking_writer = outer;
	call.cmd->resp.call = step->call;
}

bool
step_run_call(struct txn *t, unsigned part, const struct resp_call *call, struct buffer *reply)
{
	const struct resp_plan *plan = txn_context(t);
	const enum txn_step result = txn_step_at_once(t, part, !(call->row->flags & CMD_WRITE),
	    run_local_step, &(struct local_step){call, &plan->programs}, reply);

	if (result == TXN_STEP_DECLINED)
		step_add_call(t, part, call);
	return result == TXN_STEP_DONE;
}

static bool
run_command(struct conn *c, struct slice bytes)
{
	struct stored_call s;
	bool valid;

	if (!stored_call_init(&s, c, bytes))
		return true;
	valid = !resp_is_program(&s.call) && can_be_planned(&s.call) && has_locked_keys(&s.call);
	if (valid)
		step_execute(&s.call);
	resp_call_fini(&s.call);
	return valid;
}

/* Whether the transaction has locked ITEM, and its user has one of the permissions GROUPS. */
static bool
may_use(const struct conn *c, const struct resp_item *item, unsigned groups)
{
	const struct user *user = conn_user(c);
	char name[STORE_KEY_MAX];

	return item->name.len <= KEY_BYTES_MAX && (user == NULL || (user->groups & groups) != 0) &&
	    is_locked(c, key_encode(name, item->db, item->name));
}

static bool
run_read(struct conn *c, struct slice bytes)
{
	struct resp_item item = {.db = resp_db(c)};
	char head[1 + ITEM_HEAD], *copy = NULL;
	uint64_t rank;

	if (bytes.len == 0)
		return false;
	item.name = slice_of(bytes.ptr + 1, bytes.len - 1);
	if (!slice_take_u64(&item.name, &rank) || !may_use(c, &item, USER_READ | USER_WRITE))
		return false;
	item.piece.rank = (uint32_t)rank;
	if (resp_item_read(c, &item, bytes.ptr[0] != 0, &copy)) {
		head[0] = item.found ? '1' : '0';
		(void)write_item_head(head + 1, &item);
		resp_raw(c, slice_of(head, sizeof(head)));
		resp_raw(c, item.value);
	} else {
		resp_memory_error(c);
	}
	free(copy);
	return true;
}

static bool
run_change(struct conn *c, struct slice bytes)
{
	const unsigned char *head = (const unsigned char *)bytes.ptr;
	struct resp_item item = {.db = resp_db(c)};

	if (bytes.len < CHANGE_HEAD || head[0] % (1u << CHANGE_BITS) > ITEM_DELETE ||
	    head[1] >= NOTIFY_CHANGES)
		return false;
	item.change = (enum item_change)(head[0] % (1u << CHANGE_BITS));
	item.event = head[1];
	item.source_db = (unsigned)head[0] >> CHANGE_BITS << 8 | head[2];
	slice_advance(&bytes, CHANGE_HEAD);
	if (!slice_take_counted(&bytes, &item.name) || !slice_take_counted(&bytes, &item.source) ||
	    item.source.len > KEY_BYTES_MAX || !take_item(bytes, &item) ||
	    !may_use(c, &item, USER_WRITE))
		return false;
	if (!resp_item_reply_refusal(c, resp_item_apply(c, &item)))
		resp_ok(c);
	return true;
}

static void
run_step(struct conn *c, struct slice step)
{
	static bool (*const kinds[])(struct conn * c, struct slice bytes) = {
	    [STEP_COMMAND] = run_command, [STEP_READ] = run_read, [STEP_CHANGE] = run_change};
	const unsigned char *head = (const unsigned char *)step.ptr;

	ASSERT(c->inner);
	if (step.len >= STEP_HEAD &&
	    kind_of(step) <= (conn_front(c)->for_sidecar ? STEP_COMMAND : STEP_CHANGE)) {
		c->dialect = dialect_of(step) & (uint16_t)~RESP_DIALECT_REMOVES;
		write_scope_next_command(head[1] & RESP_DIALECT_REMOVES);
		if (kinds[kind_of(step)](c, slice_of(step.ptr + STEP_HEAD, step.len - STEP_HEAD)))
			return;
	}
	resp_error(c, "NOPERM the key's primary does not permit this step of the transaction");
}

void
resp_run_step(struct conn *c, struct slice step)
{
	const uint64_t outer = tracking_writer;

	tracking_writer = 0;
	if (unlikely(step.len > 0 && step.ptr[0] == STEP_WRITER)) {
		slice_advance(&step, 1);
		if (!slice_take_u64(&step, &tracking_writer))
			step.len = 0;
	}
	run_step(c, step);
	tracking_writer = outer;
}

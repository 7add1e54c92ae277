/* server/resp/hll/pfadd.c: PFADD, and the internal command with which PFMERGE writes:
 *
 *	_pfraise key encoding registers    ENCODING is "dense" or "any"; a byte for each register
 *
 * A few elements change a dense value in place, under the stripe's lock. Any other write builds a
 * new item, and starts again if another writer was faster.
 */
#include "server/core/conn.h"
#include "server/exec/count.h"
#include "server/push/notify.h"
#include "server/resp/bits/bit_loops.h"
#include "server/resp/hll/value.h"
#include "slab/flash/stubs.h"

#define TRIES_MAX    1000
#define IN_PLACE_MAX 64u /* elements */

struct update {
	const struct resp_call *call;
	struct target target;
	const char *error;
	const char *ranks; /* of PFMERGE, or NULL */
	bool is_dense;     /* these come from a dense value */
	bool has_changed;
	bool is_short; /* MARKS has all elements */
	struct hll_mark marks[IN_PLACE_MAX];
};

/* ---------------------------------------------------------------- in place */

static void
patch(struct update *u, struct store_entry *entry, struct hll_span span, const unsigned char *bytes)
{
	store_entry_patch(entry, u->target.tail.len + span.at, (const char *)bytes, span.len);
	u->has_changed = true;
}

static bool
add_in_place(struct update *u, struct store_entry *entry)
{
	const struct store_view view = store_value_view(&u->target.key, &entry->view);
	unsigned char head[HLL_HEAD], bytes[2];

	if (view.size != HLL_DENSE_SIZE || !store_entry_may_patch(entry))
		return false;
	store_view_read(u->target.store, &view, 0, (char *)head, HLL_HEAD);
	if (hll_encoding_of(head, view.size) != HLL_DENSE)
		return false;
	for (uint32_t i = 0; i < u->call->argc - 2; i++) {
		const struct hll_span span = hll_dense_span(u->marks[i].index);

		store_view_read(u->target.store, &view, span.at, (char *)bytes, span.len);
		if (hll_dense_raise(bytes, u->marks[i]))
			patch(u, entry, span, bytes);
	}
	if (u->has_changed) {
		head[HLL_STALE_AT] |= HLL_STALE;
		patch(u, entry, (struct hll_span){HLL_STALE_AT, 1}, &head[HLL_STALE_AT]);
		store_entry_patched(entry);
	}
	return true;
}

/* ---------------------------------------------------------------- on a copy */

static enum hll_result
add_elements(const struct update *u, struct hll *h)
{
	enum hll_result all = HLL_UNCHANGED;

	for (uint32_t i = 2; i < u->call->argc && all != HLL_CORRUPT; i++) {
		const enum hll_result result =
		    hll_raise(h, u->is_short ? u->marks[i - 2] : hll_mark_of(u->call->argv[i]));

		all = result != HLL_UNCHANGED ? result : all;
	}
	return all;
}

/* RANKS come from sparse values, so most of them are 0. */
static enum hll_result
raise_each(struct hll *h, const uint8_t ranks[HLL_REGISTERS])
{
	const struct bit_loops *loops = bit_loops();

	for (size_t i = 0;; i++) {
		struct hll_mark mark;

		i += loops->span((const char *)ranks + i, HLL_REGISTERS - i, 0);
		if (i == HLL_REGISTERS)
			return HLL_RAISED;
		mark = (struct hll_mark){(uint16_t)i, ranks[i] & HLL_RANK_MAX};
		if (mark.rank > 0 && hll_raise(h, mark) == HLL_CORRUPT)
			return HLL_CORRUPT;
	}
}

/* To Redis, each PFMERGE is a change. */
static enum hll_result
add_registers(const struct update *u, struct hll *h)
{
	const uint8_t *ranks = (const uint8_t *)u->ranks;

	if (u->is_dense)
		return hll_merge_dense(h, ranks) ? HLL_RAISED : HLL_CORRUPT;
	return raise_each(h, ranks);
}

static enum store_result
add_to_copy(struct update *u, const struct snapshot *old)
{
	const struct target *t = &u->target;
	struct store_pending pending;
	enum store_result result;
	enum hll_result added;
	struct store_head head;
	struct hll h;

	if (!old->found)
		hll_init(&h);
	else if ((u->error = hll_load(&h, old, t)) != NULL)
		return STORE_NOT_STORED;
	added = u->ranks == NULL ? add_elements(u, &h) : add_registers(u, &h);
	if (added == HLL_CORRUPT) {
		u->error = HLL_CORRUPT_ERROR;
		return STORE_NOT_STORED;
	}
	if (added == HLL_UNCHANGED && old->found)
		return STORE_OK;
	h.bytes[HLL_STALE_AT] |= HLL_STALE;
	head = item_head_like(t, old, h.size);
	if ((result = item_make(t, &head, (const char *)h.bytes, &pending)) == STORE_OK)
		result = item_replace(t, old, &pending);
	u->has_changed = result == STORE_OK;
	return result;
}

/* ---------------------------------------------------------------- commands */

/* STORE_EXISTS if the item has changed meanwhile; STORE_NOT_STORED with u->error. */
static enum store_result
try_once(struct update *u)
{
	const struct target *t = &u->target;
	enum store_result result;
	struct store_entry entry;
	struct snapshot old;

	store_enter(t->store, &t->key, &entry);
	store_entry_need_value(&entry);
	if (entry.found && target_access(t) != 0)
		store_entry_count(&entry);
	if (entry.found && u->is_short && add_in_place(u, &entry)) {
		store_leave(&entry);
		return STORE_OK;
	}
	snapshot_take(&old, t, &entry);
	store_leave(&entry);
	result = add_to_copy(u, &old);
	snapshot_release(&old, t);
	return result;
}

/* False after an error reply. */
static bool
run(struct update *u)
{
	enum store_result result = STORE_EXISTS;
	struct conn *c = u->call->conn;

	target_of(&u->target, u->call, 0);
	note_lookup(c, &u->target.key);
	notify_begin(NOTIFY_PFADD);
	for (unsigned i = 0; i < TRIES_MAX && result == STORE_EXISTS; i++)
		result = try_once(u);
	notify_end();
	item_count_change(&u->target, result);
	counter_add(c->worker, unchanged, result == STORE_OK && !u->has_changed);
	if (result == STORE_EXISTS)
		resp_error(c, "TRYAGAIN other clients keep changing the key");
	else if (result == STORE_NOT_STORED)
		resp_error(c, "%s", u->error);
	else
		return !item_reply_refusal(c, result);
	return false;
}

void
resp_exec_pfadd(const struct resp_call *call)
{
	struct update u = {.call = call, .is_short = call->argc - 2 <= IN_PLACE_MAX};

	for (uint32_t i = 2; u.is_short && i < call->argc; i++)
		u.marks[i - 2] = hll_mark_of(call->argv[i]);
	if (run(&u))
		resp_integer(call->conn, u.has_changed);
}

void
hll_store_ranks(const struct resp_call *call, const char *ranks, bool is_dense)
{
	if (run(&(struct update){.call = call, .ranks = ranks, .is_dense = is_dense}))
		resp_ok(call->conn);
}

void
resp_exec_pfraise(const struct resp_call *call)
{
	if (call->argv[3].len != HLL_REGISTERS)
		resp_syntax_error(call->conn);
	else
		hll_store_ranks(call, call->argv[3].ptr, slice_is(call->argv[2], "dense"));
}

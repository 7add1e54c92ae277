/* server/resp/plan/receipt_item.c: a receipt as an item, and the steps that read and write it.
 *
 *	name    receipt:RUN:WORKER:SLOT:NODE:MEMBER, behind KEY_HIDDEN or, with several primaries,
 *	        KEY_PLACED. Releases before 0.6.0 end it after SLOT
 *	flags   WAS_REPEATED, IS_SPENT
 *	value   [serial 8][the replies, each counted; none if they are too long]
 *
 *	RECEIPT_PUT name serial repetition                in a plan, where it becomes these two steps:
 *	RECEIPT_GET name serial repetition                the replies, null to go on, or an error
 *	RECEIPT_PUT name serial life replies [repeated]   LIFE is RECEIPT_LASTING, or any other word
 *
 * REPETITION is 0 in the first attempt. It is 1 in later ones, or 2 if they may execute nothing.
 */
#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/number.h"
#include "cluster/key_encode.h"
#include "server/link/cluster.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/plan/receipt_impl.h"
#include "slab/flash/stubs.h"

#define SERIAL_SIZE sizeof(uint64_t)

enum { WAS_REPEATED = 1, IS_SPENT = 2 };

/* ---------------------------------------------------------------- names */

struct slice
receipt_name(char buffer[KEY_NAME_MAX], const struct worker *w, unsigned slot, unsigned member,
    uint32_t point)
{
	char text[KEY_PLACED_TEXT_MAX];
	const int len = snprintf(text, sizeof(text), "receipt:%.*s:%" PRIu32 ":%u:%" PRIu64 ":%u",
	    (int)RECEIPT_RUN_LEN, w->server->resp->run_id, w->id, slot,
	    w->cluster->cluster->node_id, member);
	const char *end;

	ASSERT(len > 0 && (size_t)len < sizeof(text));
	if (!topology_is_single(w->cluster->topology))
		return key_encode_placed(buffer, slice_of(text, (size_t)len), point);
	end = mempcpy(mempcpy(buffer, KEY_HIDDEN, sizeof(KEY_HIDDEN) - 1), text, (size_t)len);
	return slice_of(buffer, (size_t)(end - buffer));
}

bool
receipt_parse_name(struct slice name, struct receipt_owner *owner)
{
	struct slice run;

	if (!slice_take_prefix(&name, KEY_HIDDEN "receipt:") &&
	    !slice_take_prefix(&name, KEY_PLACED "receipt:"))
		return false;
	run = slice_take_until(&name, ':');
	if (run.len != RECEIPT_RUN_LEN ||
	    !number_parse_u32(slice_take_until(&name, ':'), &owner->worker) ||
	    !number_parse_u32(slice_take_until(&name, ':'), &owner->slot))
		return false;
	memcpy(owner->run, run.ptr, run.len);
	owner->has_node = number_parse_u64(slice_take_until(&name, ':'), &owner->node);
	return true;
}

/* ---------------------------------------------------------------- items */

bool
receipt_peek(struct store *st, const struct store_key *key, struct receipt_state *state)
{
	struct store_entry entry;
	uint64_t serial;
	bool is_found;

	store_enter(st, key, &entry);
	is_found = store_entry_has_string(&entry) && !(entry.view.marks & STORE_COPY) &&
	    !store_view_is_stub(&entry.view) && entry.view.size >= SERIAL_SIZE;
	if (is_found) {
		store_view_read(st, &entry.view, 0, (char *)&serial, SERIAL_SIZE);
		*state = (struct receipt_state){.serial = le64toh(serial),
		    .expiry = store_view_expiry(&entry.view),
		    .was_repeated = entry.view.flags & WAS_REPEATED,
		    .is_spent = entry.view.flags & IS_SPENT};
	}
	store_leave(&entry);
	return is_found;
}

bool
receipt_store(struct store *st, const struct store_key *key, const struct receipt_state *state,
    struct slice replies)
{
	const uint64_t serial = htole64(state->serial);
	struct store_head head = {.size = SERIAL_SIZE + replies.len};
	struct store_pending pending;
	uint64_t version;

	if (state->was_repeated)
		head.flags |= WAS_REPEATED;
	if (state->is_spent)
		head.flags |= IS_SPENT;
	store_head_expire(&head, state->expiry);
	return store_alloc_value(st, &pending, key, &head, SLICE_LITERAL("")) == STORE_OK &&
	    store_pending_write(st, &pending, (const char *)&serial, SERIAL_SIZE) == STORE_OK &&
	    store_pending_write(st, &pending, replies.ptr, replies.len) == STORE_OK &&
	    store_put(st, key, &pending, &(struct store_put){.mode = STORE_SET, .any_type = true},
		&version) == STORE_OK;
}

/* ---------------------------------------------------------------- the steps */

static uint64_t
serial_of(const struct resp_call *call)
{
	struct slice word = call->argv[RECEIPT_SERIAL];
	uint64_t serial = 0;

	(void)slice_take_u64(&word, &serial);
	return serial;
}

static bool
take_serial(void *serial, struct slice part)
{
	char **to = serial;

	*to = mempcpy(*to, part.ptr, part.len);
	return true;
}

/* Replies with the stored replies if the serial matches, or with null if the transaction has not
 * run. The reply is an error if that is unknown or the replies are gone: a higher serial shows that
 * the slot has been reused, and a node without room may have failed to store the receipt. */
void
resp_exec_receipt_get(const struct resp_call *call)
{
	const uint64_t serial = serial_of(call);
	uint64_t stored = 0;
	char *to = (char *)&stored;
	struct snapshot s;
	struct target t;

	target_of(&t, call, 0);
	snapshot_read(&s, &t, 0);
	if (s.view.size >= SERIAL_SIZE)
		(void)snapshot_visit(&s, &t, 0, SERIAL_SIZE, take_serial, &to);
	stored = le64toh(stored);
	if (stored == serial && s.view.size > SERIAL_SIZE) {
		snapshot_reply_range(&s, &t, SERIAL_SIZE, s.view.size - SERIAL_SIZE);
		return;
	}
	snapshot_release(&s, &t);
	if (stored < serial &&
	    (slice_is(call->argv[RECEIPT_REPETITION], "0") ||
		room_for_key(call->conn->worker, call->key, false) != POOL_ROOM_LOW))
		resp_null(call->conn);
	else
		resp_error(call->conn, "ERR the transaction may have been executed");
}

/* If the replies do not fit, stores only the serial, which still prevents a second execution. */
void
resp_exec_receipt_put(const struct resp_call *call)
{
	const bool lasts = slice_is(call->argv[RECEIPT_LIFE], RECEIPT_LASTING);
	const struct slice none = SLICE_LITERAL("");
	const struct slice replies =
	    call->argc > RECEIPT_REPLIES ? call->argv[RECEIPT_REPLIES] : none;
	struct worker *w = call->conn->worker;
	struct receipt_state earlier = {0};
	struct receipt_state state = {.serial = serial_of(call),
	    .expiry = w->now_ms + (lasts ? RECEIPT_LASTING_LIFE_MS : RECEIPT_LIFE_MS)};

	(void)receipt_peek(w->store, call->key, &earlier);
	state.was_repeated = earlier.was_repeated || call->argc > RECEIPT_IS_REPEATED;
	if (!receipt_store(w->store, call->key, &state, replies))
		(void)receipt_store(w->store, call->key, &state, none);
	receipt_note_stored(w, call->key, replies.len);
	resp_ok(call->conn);
}

/* server/region/values/receiver.c: applies the records of another region.
 *
 * An item is built first, and judged when its stripe is locked for linking it. It gets its sequence number
 * there, like a client's write.
 */
#include <stdlib.h>

#include "items/loader.h"
#include "server/command/command.h"
#include "server/core/objects.h"
#include "server/push/notify.h"
#include "server/region/values/parcel.h"

/* By so much can the expiries of equal TTLs differ between regions: whole seconds, and the clocks. */
#define EXPIRY_SLACK_MS (1000 + REGION_SKEW / REGION_MS)

struct values_receiver {
	struct worker *worker;
	struct region *region;
	unsigned slot;

	/* The item whose parts are arriving. */
	struct item_parts string;
	struct buffer members;
	struct {
		uint64_t hash, time;
		uint32_t size;
		uint8_t type;
	} begun;

	struct parcel own; /* for a comparison */
};

/* One record on its way into the store. */
struct arrival {
	struct values_receiver *receiver;
	const struct store_key *key;
	struct region_record record;
	struct body body;
	struct store_head head;
	enum region_verdict verdict; /* of the last judgement */
	struct region_stamp next;
	struct structure *draft;
	bool had_item; /* of a copy: its key had one at first sight */
	uint64_t had_expiry;
};

/* ---------------------------------------------------------------- judging */

/* Only with max-stale=off does an item outlive a gap, so only there can a copy be newer than an item. */
static bool
may_repair(const struct values_receiver *v)
{
	const struct quota_rules *rules = quota_rules(v->worker->store);

	return rules != NULL && rules->pools[v->slot] != NULL &&
	    rules->pools[v->slot]->max_stale == QUOTA_STALE_OFF;
}

/* It is always safe to leave out a copy. */
static bool
is_needless_copy(const struct arrival *a, const struct region_stamp *entry, bool found)
{
	if (found && !may_repair(a->receiver))
		return true;
	if (entry == NULL)
		return false;
	return found ? entry->time >= a->body.changed
		     : entry->author != 0 && entry->time > a->body.changed;
}

/* Without the stripe's lock, only REGION_IGNORE is final. */
static enum region_verdict
judge(struct arrival *a, bool found)
{
	const struct key_history h =
	    key_history_of(a->receiver->region, a->receiver->slot, a->key->hash);

	a->verdict = region_judge(&a->record.stamp, key_history_entry(&h), h.horizon, &a->next);
	if (a->record.kind == REGION_COPY &&
	    (a->verdict == REGION_CONFLICT || is_needless_copy(a, key_history_entry(&h), found)))
		a->verdict = REGION_IGNORE;
	return a->verdict;
}

/* The store_guard of the item. */
static bool
admits(void *context, const struct store_entry *entry)
{
	struct arrival *a = context;

	if (judge(a, entry->found) != REGION_APPLY)
		return false;
	key_history_note(a->receiver->region, a->key->hash, &a->next);
	if (a->draft != NULL)
		a->draft->stamp.seqno = store_seqno_take(a->receiver->worker->store);
	return true;
}

/* ---------------------------------------------------------------- deleting */

/* Deletes the key, on its replicas too, unless a client has written it since it got the entry a->next. */
static void
remove_judged(const struct arrival *a)
{
	const struct values_receiver *v = a->receiver;
	struct store_entry entry;
	bool is_done;

	do {
		store_enter(v->worker->store, a->key, &entry);
		is_done =
		    key_history_of(v->region, v->slot, a->key->hash).stamp.time > a->next.time;
		if (!is_done && entry.found) {
			store_entry_delete(&entry);
			is_done = true;
		}
		store_leave(&entry);
	} while (!is_done && !command_remove_missing(v->worker, a->key));
}

/* For a delete, and for an item that is not stored. */
static enum values_result
apply_delete(struct arrival *a)
{
	struct worker *w = a->receiver->worker;
	struct store_entry entry;
	bool found;

	if (a->record.kind == REGION_COPY)
		return VALUES_IGNORED;
	store_enter(w->store, a->key, &entry);
	found = entry.found;
	if (judge(a, found) != REGION_IGNORE) {
		key_history_note(a->receiver->region, a->key->hash, &a->next);
		if (found)
			store_entry_delete(&entry);
	}
	store_leave(&entry);
	if (a->verdict == REGION_IGNORE)
		return VALUES_IGNORED;
	if (!found && !command_remove_missing(w, a->key)) /* RULE(APPLY_ABSENT) */
		remove_judged(a);
	if (a->record.kind == REGION_DELETE && (a->verdict == REGION_APPLY || !found))
		return VALUES_APPLIED;
	return VALUES_CONFLICT;
}

/* ---------------------------------------------------------------- storing */

/* A flush may have begun between the judgement and the item's sequence number. The fence pairs with the one
 * in values_raise_horizon. */
static enum values_result
conclude(struct arrival *a)
{
	uint64_t *horizon = &a->receiver->region->values->pools[a->receiver->slot].horizon;

	fence_all(horizon);
	if (likely(a->record.stamp.base >= load_relaxed(horizon)))
		return VALUES_APPLIED;
	remove_judged(a);
	return VALUES_CONFLICT;
}

/* Links the complete string. The index lacks memory only for a key without an item. */
static enum values_result
store_string(struct arrival *a, struct store_pending *pending)
{
	struct store *st = a->receiver->worker->store;
	struct store_entry entry;
	bool is_stored;

	store_enter(st, a->key, &entry);
	is_stored = admits(a, &entry) && store_entry_put(&entry, pending, 0, 0);
	store_leave(&entry);
	store_abort(st, pending);
	return is_stored ? conclude(a) : apply_delete(a);
}

static enum values_result
store_structure(struct arrival *a, struct slice bytes)
{
	struct worker *w = a->receiver->worker;
	enum structure_result result = STRUCTURE_NO_MEMORY;
	struct item_record item;

	item_record_split(&item, a->record.key, bytes);
	a->draft = structure_draft_new(
	    w->store, a->key, item.tail, (enum store_type)store_type_family(a->body.type), false);
	if (a->draft != NULL) {
		w->server->objects->read_members(a->draft, a->body.type, item.value);
		a->draft->stamp.exptime = a->head.exptime;
		a->draft->stamp.ms = a->head.ms;
		notify_begin(NOTIFY_RESTORE);
		result = structure_draft_link(a->draft, admits, a);
		notify_end();
	}
	structure_draft_free(&a->draft);
	if (result == STRUCTURE_INVALID)
		return VALUES_INVALID;
	return result == STRUCTURE_OK ? conclude(a) : apply_delete(a);
}

static uint64_t
expiry_of(const struct store_head *head)
{
	return store_view_expiry(&(struct store_view){.exptime = head->exptime, .ms = head->ms});
}

static bool
is_longer(uint64_t expiry, uint64_t than)
{
	return than != 0 && (expiry == 0 || expiry > than + EXPIRY_SLACK_MS);
}

/* Whether the key has the value of a copy, with BYTES, already. */
static bool
has_same_value(const struct arrival *a, struct slice bytes)
{
	struct values_receiver *v = a->receiver;
	const struct body *own = &v->own.body;
	bool is_same;

	parcel_pack(&v->own, v->worker, v->slot, a->key, NULL);
	is_same = v->own.content == PARCEL_ITEM && v->own.pin == NULL &&
	    own->type == a->body.type && own->flags == a->body.flags &&
	    slice_equal(buffer_bytes(&v->own.bytes), bytes);
	parcel_empty(&v->own, v->worker);
	return is_same;
}

static enum values_result
store_whole(struct arrival *a, struct slice bytes)
{
	struct store *st = a->receiver->worker->store;
	struct store_pending pending;

	if (a->had_item && !is_longer(a->had_expiry, expiry_of(&a->head)) &&
	    !is_longer(expiry_of(&a->head), a->had_expiry) && has_same_value(a, bytes))
		return VALUES_IGNORED;
	if (a->body.type != STORE_STRING)
		return store_structure(a, bytes);
	if (store_alloc(st, &pending, a->key, &a->head) != STORE_OK ||
	    store_pending_write(st, &pending, bytes.ptr, bytes.len) != STORE_OK)
		return apply_delete(a);
	return store_string(a, &pending);
}

/* ---------------------------------------------------------------- parts */

static void
drop_parts(struct values_receiver *v)
{
	store_abort(v->worker->store, &v->string.pending);
	buffer_clear(&v->members);
	v->begun.size = 0;
}

/* False if the item is not being collected. */
static bool
add_part(const struct arrival *a)
{
	struct values_receiver *v = a->receiver;
	struct item_loader loader = {.store = v->worker->store};
	const struct body *b = &a->body;
	const struct item_record part = {.kind = ITEM_STRING,
	    .marks = a->head.tagged ? STORE_TAGGED : 0,
	    .ms = a->head.ms,
	    .exptime = a->head.exptime,
	    .flags = b->flags,
	    .size = b->size,
	    .offset = b->offset,
	    .key = a->key,
	    .value = b->bytes};

	if (b->offset == 0) {
		drop_parts(v);
		v->begun.hash = a->key->hash;
		v->begun.time = a->record.stamp.time;
		v->begun.size = b->size;
		v->begun.type = b->type;
	}
	if (v->begun.hash != a->key->hash || v->begun.time != a->record.stamp.time ||
	    v->begun.size != b->size || v->begun.type != b->type)
		return false;
	if (b->type == STORE_STRING)
		return item_parts_add(&loader, &v->string, &part) == ITEM_STORED;
	if (v->members.len != b->offset)
		return false;
	buffer_append(&v->members, b->bytes);
	return !v->members.failed;
}

/* If any part could not be kept, the last one counts as a delete. */
static enum values_result
apply_part(struct arrival *a, bool is_wanted)
{
	struct values_receiver *v = a->receiver;
	const bool is_kept = is_wanted && add_part(a);
	enum values_result result = VALUES_PART;

	if (a->body.offset + a->body.bytes.len == a->body.size) {
		if (!is_kept)
			result = apply_delete(a);
		else if (a->body.type == STORE_STRING)
			result = store_string(a, &v->string.pending);
		else
			result = store_whole(a, buffer_bytes(&v->members));
	}
	if (!is_kept || result != VALUES_PART)
		drop_parts(v);
	return result;
}

/* ---------------------------------------------------------------- expiries */

/* A TTL that the source has given to a missing item counts from now, so that it cannot cut short a session
 * that clients have kept alive here. */
static bool
limits(struct arrival *a, const struct key_history *h, uint64_t present)
{
	const uint64_t at = store_clock_ms(a->receiver->worker->store) + a->body.expiry;

	store_head_expire(&a->head, at);
	return h->stamp.base <= a->record.stamp.time && is_longer(present, at);
}

static bool
extends(const struct arrival *a, const struct key_history *h, uint64_t present)
{
	return region_may_extend(a->record.stamp.time, key_history_entry(h), h->horizon) &&
	    present != 0 && (a->head.exptime == 0 || expiry_of(&a->head) > present);
}

/* Like a client's touch, this passes a closed gate. */
static enum values_result
apply_touch(struct arrival *a)
{
	const struct values_receiver *v = a->receiver;
	struct store_entry entry;
	bool applies = false;

	store_enter(v->worker->store, a->key, &entry);
	if (entry.found && !view_is_provisional(&entry.view)) {
		const struct key_history h = key_history_of(v->region, v->slot, a->key->hash);
		const uint64_t present = store_view_expiry(&entry.view);

		applies =
		    a->body.bits & BODY_LIMIT ? limits(a, &h, present) : extends(a, &h, present);
	}
	notify_begin(a->head.exptime == 0 ? NOTIFY_PERSIST : NOTIFY_EXPIRE);
	if (applies && (a->head.ms == 0 || !store_entry_expire(&entry, expiry_of(&a->head))))
		store_entry_touch_ms(&entry, a->head.exptime, a->head.ms);
	notify_end();
	store_leave(&entry);
	return applies ? VALUES_APPLIED : VALUES_IGNORED;
}

/* ---------------------------------------------------------------- records */

/* Whether the copy A has the key's value with a longer TTL. A lost touch leaves no other trace. */
static bool
lost_touch(struct arrival *a)
{
	struct store_entry entry;

	store_enter(a->receiver->worker->store, a->key, &entry);
	a->had_item = entry.found;
	a->had_expiry = entry.found ? store_view_expiry(&entry.view) : 0;
	store_leave(&entry);
	return is_longer(expiry_of(&a->head), a->had_expiry) && !(a->body.bits & BODY_PART) &&
	    has_same_value(a, a->body.bytes);
}

enum values_result
values_apply(struct values_receiver *v, const struct region_record *record,
    const struct store_key *key, bool may_store)
{
	struct arrival a = {.receiver = v, .key = key, .record = *record};
	bool is_wanted;

	ASSERT(region_is_applying && record->kind != REGION_FLUSH);
	if (record->kind != REGION_DELETE && !body_read(record, &a.body))
		return VALUES_INVALID;
	/* No entry may be ahead of the clock, or it would cover this node's later writes. */
	/* RULE(RAISE_RECORD) */
	if (!region_clock_raise(&v->region->clock, record->stamp.time)) {
		a.record.stamp = region_stamp_write(region_now(&v->region->clock), 0);
		if (record->kind == REGION_TOUCH && !(a.body.bits & BODY_LIMIT))
			return VALUES_IGNORED;
		may_store = false;
	}
	if (record->kind == REGION_DELETE)
		return apply_delete(&a);
	a.head = body_head(&a.body, v->worker->server->clock);
	if (record->kind == REGION_TOUCH ||
	    (record->kind == REGION_COPY && may_store && lost_touch(&a)))
		return apply_touch(&a);
	is_wanted = may_store && judge(&a, a.had_item) == REGION_APPLY;
	if (a.body.bits & BODY_PART)
		return apply_part(&a, is_wanted);
	return is_wanted ? store_whole(&a, a.body.bytes) : apply_delete(&a); /* RULE(UNSTORABLE) */
}

struct values_receiver *
values_receiver_new(struct worker *w, unsigned slot)
{
	struct values_receiver *v = malloc(sizeof(*v));

	if (v != NULL)
		*v = (struct values_receiver){
		    .worker = w, .region = w->server->region, .slot = slot};
	return v;
}

void
values_receiver_free(struct values_receiver **v)
{
	if (*v == NULL)
		return;
	drop_parts(*v);
	buffer_fini(&(*v)->members);
	parcel_fini(&(*v)->own, (*v)->worker);
	free(*v);
	*v = NULL;
}

/* server/replicate/apply.c: see apply.h.
 *
 * A record is applied where its sequence number is above that of the present item and above the
 * tombstone of its key. Items with the same sequence number can differ, since a new expiry and new
 * marks do not change it. Then the later record wins: two records of one primary, which may come by
 * the links of different workers, bear stamps that tell which one is later. The table of stamps has
 * a fixed size; a stamp that it has forgotten counts as lower.
 *
 * A replica never passes a record on. Records are applied with the origin STORE_FROM_PEER, which
 * the observer ignores. Evictions that make room for a record hit other keys, and are reported.
 */
#include "server/replicate/apply.h"

#include <string.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/losses.h"
#include "base/probes.h"
#include "server/core/durable.h"
#include "server/flash/flash.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/apply_context.h"
#include "server/replicate/authority.h"
#include "server/replicate/compare.h"
#include "server/replicate/custody.h"
#include "server/replicate/mutation.h"
#include "server/replicate/placement.h"
#include "server/replicate/pool_set.h"
#include "server/replicate/session.h"
#include "server/replicate/shortfall.h"
#include "server/replicate/state.h"
#include "server/replicate/trace.h"
#include "server/replicate/wins.h"
#include "slab/flush.h"
#include "slab/headroom/memory_ceiling.h"

/* The marks that a record can change. The others are fixed when an item is made. */
#define MARKS_MUTABLE (STORE_STALE | STORE_WON)

/* Records whose keys are looked up together, so that they wait for memory at the same time. */
#define APPLIED_TOGETHER 16u

/* ---------------------------------------------------------------- sets */

/* Whether a record may fill a key that has no item here. A later write may have expired or been
 * evicted already: of the primary's records the stamps tell that, of others the source rule. */
static bool
may_fill(const struct apply_context *ctx)
{
	const struct replicate_worker *w = ctx->session->worker;

	if (ctx->late || ctx->self_is_primary) {
		const struct source_memory memory = {
		    ctx->deleted, lacks_forgotten(ctx->session, ctx->record->key)};

		return source_may_fill(ctx->record->seqno, &memory);
	}
	return tombstone_find(w->replicate->stamps, ctx->key.hash) <= ctx->record->stamp;
}

/* The last question before the item of a record is stored, or touched: whether the record is later
 * than the tombstone and, where it has the sequence number of the present item, later than the last
 * record applied. The store calls it with the key's stripe locked, when the sequence number is not
 * below that of the present item. */
bool
apply_is_newer(void *context, const struct store_entry *entry)
{
	struct apply_context *ctx = context;
	struct replicate *r = ctx->session->worker->replicate;
	const struct record *record = ctx->record;

	ctx->found = entry->found;
	ctx->deleted = tombstone_find(r->deleted, ctx->key.hash);
	if (ctx->deleted >= record->seqno)
		return false;
	if (!entry->found && !may_fill(ctx)) {
		/* The peer keeps an item that this node has asked for, and the round ends. */
		if (ctx->anti_entropy && ctx->self_is_primary)
			partial_lapse(ctx->session->peer);
		return false;
	}
	if (entry->found && store_view_seqno(&entry->view) == record->seqno) {
		if (!ctx->sender_is_primary ||
		    tombstone_find(r->stamps, ctx->key.hash) > record->stamp)
			return false;
	}
	if (ctx->sender_is_primary)
		tombstone_put(r->stamps, ctx->key.hash, record->stamp);
	if (unlikely(record->marks & STORE_WON))
		wins_note(r, &ctx->key, record->in_ms ? 0 : record->sent);
	return true;
}

static void
count_result(struct replica_session *session, bool is_applied)
{
	bump_relaxed(is_applied ? &session->counts.applied : &session->counts.stale, 1);
}

/* Whether the primary need not fail the writes that this node refuses. */
static bool
spares_writes(const struct replica_session *session)
{
	return shortfall_delays_writes(session) ||
	    (!session->worker->eligible && shortfall_is_sidelined(session->worker->replicate));
}

static void
refuse_in_ack(const struct apply_context *ctx)
{
	struct replica_ack *ack = ctx->ack;
	uint64_t pools;

	if (ctx->anti_entropy || (ack == &ctx->session->ack && spares_writes(ctx->session)))
		return;
	pools = pool_set_of(ctx->session->worker->replicate->store, ctx->record->key);
	ack->pools = ack->refuses ? pool_set_union(ack->pools, pools) : pools;
	ack->refuses = true;
}

void
apply_note_refused(const struct apply_context *ctx, enum structure_result why)
{
	/* What the primary lacks is deleted. Replicas would otherwise pass the item back and forth. */
	if (!ctx->self_is_primary || shortfall_can_yield(ctx->session))
		shortfall_note(ctx->session, &ctx->key, why);
	else if (ctx->anti_entropy)
		(void)replica_session_send_gone(
		    ctx->session, ctx->record->key, ctx->record->seqno, GONE_UNTRUSTED | GONE_LOST);
	refuse_in_ack(ctx);
	bump_relaxed(&ctx->session->counts.refused, 1);
}

/* The item of a record cannot be stored. The value that it overwrites must not be served, and the
 * primary must not count this node as a replica that has the write. */
static void
refuse(const struct apply_context *ctx, enum structure_result why)
{
	if (apply_makes_room(ctx)) {
		(void)apply_delete(
		    ctx->session->worker->replicate, &ctx->key, ctx->record->seqno - 1);
		if (ctx->session->worker->eligible)
			losses_add(LOSS_COPY_REFUSED, 1);
	}
	apply_note_refused(ctx, why);
}

/* Asks for a round of anti-entropy with the key's primary. One replica has got the item from
 * another; it may have been deleted, which only the primary knows for certain. */
static void
request_from_primary(const struct apply_context *ctx)
{
	struct replicate_worker *w = ctx->session->worker;
	uint16_t holders[HOLDERS_MAX];
	unsigned n = placement_holders(w, placement_point(w, ctx->record->key), holders);

	if (n > 0 && w->outgoing[holders[0]] != NULL)
		lacks_request_key(w->outgoing[holders[0]]->peer, &ctx->key,
		    "a replica has sent one of its items");
}

/* Whether the peer, which holds the record's key as this node does, is all that the key has of replicas. */
static bool
is_only_replica(const struct apply_context *ctx)
{
	const struct replicate_placement *placement = &ctx->session->worker->placement;

	return placement->copies + placement->replaced == 1;
}

void
apply_note_put(const struct apply_context *ctx, bool is_stored)
{
	struct store *st = ctx->session->worker->replicate->store;
	const struct record *record = ctx->record;

	count_result(ctx->session, is_stored);
	if (unlikely(record->warmth > STORE_COLD) && is_stored)
		store_warm(st, &ctx->key, record->warmth);
	if (unlikely(ctx->anti_entropy))
		custody_note_fetch(ctx->session, record->key, record->seqno);
	if (unlikely(ctx->self_is_primary) && is_stored && !ctx->found)
		custody_note_return(ctx->session->worker, record->key);
	if (is_stored && ctx->anti_entropy &&
	    (ctx->found ||
		!headroom_may_have_evicted(ctx->session->worker->replicate, record->seqno)))
		anti_entropy_repaired(ctx->session, record->seqno);
	/* The peer does not know of the deletion: it has lost its tombstone. */
	if (!is_stored && ctx->deleted >= record->seqno)
		replica_session_send_gone(ctx->session, record->key, ctx->deleted, 0);
	if (is_stored && !ctx->self_is_primary && !ctx->sender_is_primary)
		request_from_primary(ctx);
	/* The primary has got back an item that it had lost. Its other
	 * replicas may lack it, too; the one that sent it does not. */
	if (is_stored && ctx->self_is_primary && !(ctx->anti_entropy && is_only_replica(ctx)))
		mutation_propagate(ctx->session->worker, BACKLOG_SET, record->key, record->seqno);
}

static inline void
conclude(const struct apply_context *ctx, const struct item_loader *loader, enum item_result result)
{
	if (unlikely(result == ITEM_NO_MEMORY))
		refuse(ctx, loader->failure);
	else
		apply_note_put(ctx, result == ITEM_STORED);
}

/* Applies a set whose value is all in the record. */
static void
apply_set(struct apply_context *ctx)
{
	const struct item_record item = apply_item(ctx);
	struct item_loader loader = apply_loader(ctx, apply_is_newer);

	conclude(ctx, &loader, item_load_string(&loader, &item));
}

static __attribute__((noinline)) void
apply_patch(struct apply_context *ctx)
{
	struct item_record item = apply_item(ctx);
	struct item_loader loader = apply_loader(ctx, apply_is_newer);
	enum item_result result;

	item.kind = ITEM_PATCH;
	item.base = ctx->record->version;
	item.token = 0;
	result = item_load(&loader, &item);
	ctx->session->receiver.applier.effort += loader.effort;
	ctx->session->receiver.applier.copying += loader.effort;
	if (result == ITEM_MISSING_BASE)
		apply_miss_patch(ctx);
	else
		conclude(ctx, &loader, result);
}

/* A durable primary sends a touch with its value, for which this node may have no memory. */
static __attribute__((noinline)) bool
has_value(const struct apply_context *ctx)
{
	struct store_entry entry;
	bool has;

	store_enter(ctx->session->worker->replicate->store, &ctx->key, &entry);
	has = entry.found && store_view_seqno(&entry.view) == ctx->record->seqno;
	store_leave(&entry);
	return has;
}

/* ---------------------------------------------------------------- long values */

void
assemblies_abort(struct replica_session *session)
{
	for (unsigned i = 0; i < 2; i++)
		store_abort(
		    session->worker->replicate->store, &session->assemblies[i].parts.pending);
}

/* Applies a set whose record has a piece of the value. The item is stored with the last piece. Once
 * the store has had no memory, the pieces that follow are ignored. */
static void
apply_set_piece(struct apply_context *ctx)
{
	struct assembly *as = &ctx->session->assemblies[ctx->anti_entropy];
	const struct item_record item = apply_item(ctx);
	struct item_loader loader = apply_loader(ctx, apply_is_newer);
	const enum item_result result = item_parts_add(&loader, &as->parts, &item);

	ASSERT(replicate_worker_is_own(ctx->session->worker) && item.value.len < item.size);
	if (!ctx->anti_entropy)
		replica_session_note_progress(ctx->session, item.size);
	if (result == ITEM_MISSING_BASE)
		store_abort(loader.store, &as->parts.pending);
	else
		as->refused = result == ITEM_NO_MEMORY;
	if (result == ITEM_NO_MEMORY)
		refuse(ctx, loader.failure);
	else if (as->refused && as->parts.seqno == item.seqno)
		refuse_in_ack(ctx); /* only the ACK for the last piece covers the write */
	else if (result == ITEM_STORED && item.offset + item.value.len == item.size)
		conclude(ctx, &loader, item_parts_store(&loader, &as->parts, &item));
}

/* ---------------------------------------------------------------- deletions, touches, evictions */

bool
apply_delete(struct replicate *r, const struct store_key *key, uint64_t seqno)
{
	struct store_entry entry;
	bool deleted;

	store_enter_from(r->store, key, &entry, STORE_FROM_PEER);
	tombstone_put(r->deleted, key->hash, seqno);
	deleted = entry.found && store_view_seqno(&entry.view) <= seqno;
	if (deleted)
		store_entry_delete(&entry);
	store_leave(&entry);
	store_seqno_raise(r->store, seqno);
	return deleted;
}

bool
apply_drop(struct replicate *r, const struct store_key *key, uint64_t seqno, uint64_t deleted)
{
	struct store_entry entry;
	bool dropped;

	ASSERT(deleted < seqno);
	store_enter_from(r->store, key, &entry, STORE_FROM_PEER);
	if (deleted != 0)
		tombstone_put(r->deleted, key->hash, deleted);
	dropped = entry.found && store_view_seqno(&entry.view) <= seqno;
	if (dropped)
		store_entry_drop(&entry);
	store_leave(&entry);
	return dropped;
}

/* Asks the peer to send the item of the record's key once more. */
static void
ask_for_set(const struct apply_context *ctx)
{
	char body[1 + STORE_KEY_MAX];
	struct slice key = ctx->record->key;

	ASSERT(key.len > 0 && key.len <= STORE_KEY_MAX);
	body[0] = (char)key.len;
	memcpy(body + 1, key.ptr, key.len);
	if (!replica_session_send_want(ctx->session, slice_of(body, 1 + key.len), WANT_ALONE))
		anti_entropy_request(
		    ctx->session->peer, "the link did not take the request for an item");
}

/* Applies a new expiry and the marks that the item has at the primary. Where the item is not here
 * yet, its set is on its way on the link of another worker, and may have been written before the
 * touch: this node asks the peer to send the item once more. */
static void
apply_touch(struct apply_context *ctx)
{
	struct replicate *r = ctx->session->worker->replicate;
	const struct record *record = ctx->record;
	struct store_entry entry;
	uint64_t present;
	bool touched;

	store_enter_from(r->store, &ctx->key, &entry, STORE_FROM_PEER);
	present =
	    entry.found ? store_view_seqno(&entry.view) : tombstone_find(r->deleted, ctx->key.hash);
	touched = entry.found && present == record->seqno && apply_is_newer(ctx, &entry);
	if (touched) {
		const struct item_record item = apply_item(ctx);

		store_entry_touch_ms(&entry, item.exptime, item.ms);
		/* For new marks, the journal may have to save the whole value again. */
		if ((entry.view.marks ^ record->marks) & MARKS_MUTABLE)
			store_entry_mark(&entry, record->marks & MARKS_MUTABLE,
			    (uint8_t)~record->marks & MARKS_MUTABLE, 0);
	}
	store_leave(&entry);
	count_result(ctx->session, touched);
	if (touched && ctx->self_is_primary)
		mutation_propagate(ctx->session->worker, BACKLOG_TOUCH, record->key, record->seqno);
	if (present >= record->seqno || record->seqno <= store_flushed_key(r->store, &ctx->key))
		return;
	ctx->is_missing = DURABLE(WHOLE_TOUCH, ctx->session->worker);
	ask_for_set(ctx);
}

/* Applies a set whose value is here already. It may have come by another stream since the first
 * piece. */
static __attribute__((noinline)) void
apply_known_set(struct apply_context *ctx)
{
	struct assembly *as = &ctx->session->assemblies[ctx->anti_entropy];

	if (ctx->record->value.len < ctx->record->size)
		store_abort(ctx->session->worker->replicate->store, &as->parts.pending);
	apply_touch(ctx);
}

static void
apply_delete_record(struct apply_context *ctx)
{
	bool deleted = apply_delete(ctx->session->worker->replicate, &ctx->key, ctx->record->seqno);

	count_result(ctx->session, deleted);
	if (deleted && ctx->self_is_primary)
		mutation_propagate(
		    ctx->session->worker, BACKLOG_DELETE, ctx->record->key, ctx->record->seqno);
}

/* A full replica evicts a cold item of a resync on arrival, instead of an item that is in use. As
 * with any eviction of a replica, the primary is told. An item that is here already is overwritten
 * as usual, and the tombstone keeps out an older value that is still in flight. */
static bool
decline(const struct apply_context *ctx)
{
	struct replicate_worker *w = ctx->session->worker;
	const struct record *record = ctx->record;
	const struct item_record item = apply_item(ctx);
	const struct store_head head = item_record_head(&item);
	struct store_entry entry;
	bool declined;

	if (!ctx->anti_entropy || !ctx->sender_is_primary || record->offset != 0 ||
	    !store_would_evict(w->replicate->store, &ctx->key, &head) ||
	    flash_room(w->replicate->options.flash, quota_slot(w->replicate->store, &ctx->key)) >
		head.size)
		return false;
	store_enter(w->replicate->store, &ctx->key, &entry);
	declined = !entry.found;
	if (declined && record->seqno > 1)
		tombstone_put(w->replicate->deleted, ctx->key.hash, record->seqno - 1);
	store_leave(&entry);
	if (declined) {
		raise_relaxed(&w->replicate->vanished, record->seqno);
		raise_relaxed(&w->replicate->evicted_copy, record->seqno);
		mutation_propagate(w, BACKLOG_EVICT_COPY, record->key, record->seqno);
		bump_relaxed(&ctx->session->counts.declined, 1);
	}
	return declined;
}

/* A primary with free memory keeps the version that a replica has evicted, but no older one. A peer
 * with a later topology may be the primary by now, unless its record says otherwise. */
static void
apply_evict(const struct apply_context *ctx)
{
	struct replicate_worker *w = ctx->session->worker;
	const struct record *record = ctx->record;
	const bool from_replica = !ctx->ahead || (record->flags & EVICTED_BY_REPLICA);
	const bool keeps = from_replica && headroom_of(w, &ctx->key) != HEADROOM_NONE &&
	    placement_is_primary(w, record->key, w->placement.self);
	enum store_result result;

	/* Changes of the item may still be in an edit log, and would bring it back. */
	if (unlikely(record->flags & EVICTED_ORDERED) && !keeps)
		tombstone_put(w->replicate->deleted, ctx->key.hash, record->seqno);
	w->follows_eviction = true;
	result = store_unlink_older(w->replicate->store, &ctx->key,
	    keeps ? record->seqno - 1 : record->seqno, STORE_EVENT_EVICT, STORE_FROM_PEER);
	w->follows_eviction = false;
	count_result(ctx->session, result == STORE_OK);
	if (keeps && result == STORE_EXISTS)
		headroom_note_kept(ctx->session, &ctx->key);
}

static void
apply_record(struct apply_context *ctx)
{
	const struct record *record = ctx->record;

	switch (record->kind) {
	case RECORD_SET:
		if (unlikely(record->warmth == STORE_COLD) && decline(ctx))
			break;
		if (unlikely(DURABLE(TOUCH_IN_PLACE, ctx->session->worker)) && has_value(ctx))
			apply_known_set(ctx);
		else if (record->value.len == record->size)
			apply_set(ctx);
		else
			apply_set_piece(ctx);
		break;
	case RECORD_DELETE:
		apply_delete_record(ctx);
		break;
	case RECORD_TOUCH:
		apply_touch(ctx);
		break;
	case RECORD_EVICT:
		apply_evict(ctx);
		break;
	case RECORD_PATCH:
		apply_patch(ctx);
		break;
	default:
		if (record->kind != RECORD_PACKED || record->warmth != STORE_COLD || !decline(ctx))
			apply_structure(ctx);
		break;
	}
}

/* ---------------------------------------------------------------- frames */

/* Whether a record counts that the peer sent under the topology before the present one, when it was
 * the key's primary: a change that was acknowledged to a client must not be lost, or be seen only after
 * the next round of anti-entropy, because the key has another primary since. What that one has changed
 * is newer. A peer that is the primary no more cannot evict. */
static bool
is_authorised_by_last_epoch(struct apply_context *ctx)
{
	struct replicate_worker *w = ctx->session->worker;
	uint16_t holders[HOLDERS_MAX];
	unsigned n = placement_holders(w, placement_point(w, ctx->record->key), holders);
	unsigned here = n, there = n;

	for (unsigned i = 0; i < n; i++) {
		here = holders[i] == w->placement.self ? i : here;
		there = holders[i] == ctx->session->node ? i : there;
	}
	if (here == n)
		return false;
	ctx->self_is_primary = here == 0;
	ctx->late = there != 0;
	return there == 0 || ctx->record->kind != RECORD_EVICT;
}

/* Whether the record counts. A peer sends changes only of keys whose primary it is by its
 * own topology, so this node judges only those that were sent under an older one by which the two
 * shared something else. In a
 * round of anti-entropy any node that holds the key may send its item, so that a primary
 * gets back what it has lost. */
static bool
is_authorised(struct apply_context *ctx, const struct frame *frame)
{
	struct replicate_worker *w = ctx->session->worker;
	bool alike = frame->epoch >= w->placement.epoch ||
	    frame->epoch >= placement_since(w, ctx->session->node);

	ctx->self_is_primary = ctx->late = false;
	ctx->sender_is_primary = true;
	if (unlikely(DURABLE(PRIMARY_ONLY, w)))
		return authority_admits(ctx, frame);
	if (ctx->anti_entropy) {
		const uint32_t point = placement_point(w, ctx->record->key);
		const unsigned primary = placement_primary_at(w, point);

		ctx->self_is_primary = primary != NODE_NONE && primary == w->placement.self;
		ctx->sender_is_primary = primary != NODE_NONE && primary == ctx->session->node;
		/* This node has asked by its own topology, in which the peer may have another role. */
		return alike && frame->epoch <= w->placement.epoch &&
		    placement_both_hold_at(w, point, ctx->session->node);
	}
	/* A process that was no replica of the peer knows nothing of the writes since. */
	if (alike || !lacks_has_ever_resynced(ctx->session->peer))
		return alike;
	if (frame->epoch + 1 == w->placement.epoch)
		return is_authorised_by_last_epoch(ctx);
	/* A primary that shuts down follows no more epochs, and must not leave older values here. */
	if (!is_authorised_by_last_epoch(ctx) || ctx->late)
		return false;
	ctx->late = true;
	return true;
}

static __attribute__((noinline)) void
apply_admitted(struct apply_context *ctx)
{
	write_reserve_access = ctx->record->reserve;
	apply_record(ctx);
	write_reserve_access = RESERVE_ACCESS_NONE;
}

static __attribute__((noinline)) void
note_unauthorised(struct replica_session *session)
{
	bump_relaxed(&session->counts.refused, 1);
	trace_peer(session->peer, "write refused", "the topology has changed");
}

/* Returns whether the record was authorised. */
static inline bool
apply_if_authorised(struct apply_context *ctx, const struct frame *frame)
{
	bool authorised;

	ctx->deleted = 0;
	replicate_remove_if_stale(ctx->session->worker, &ctx->key);
	authorised = is_authorised(ctx, frame);
	if (unlikely(ctx->record->reserve != RESERVE_ACCESS_NONE) && authorised)
		apply_admitted(ctx);
	else if (authorised)
		apply_record(ctx);
	else
		note_unauthorised(ctx->session);
	/* A primary that is several epochs behind must not confirm a write that may not be applied. */
	if (unlikely(!authorised || ctx->late) && !ctx->anti_entropy &&
	    ctx->record->kind != RECORD_EVICT &&
	    frame->epoch + 1 < ctx->session->worker->placement.epoch)
		ctx->ack->refuses = ctx->ack->ignores = true;
	return authorised;
}

enum apply_result
apply_logged(struct replica_session *session, const struct frame *origin,
    const struct record *record, const struct store_key *key, struct structure *draft)
{
	const struct replicate *r = session->worker->replicate;
	struct replica_ack ack = {0};
	struct apply_context ctx = {.session = session,
	    .record = record,
	    .key = key != NULL ? *key : store_key(r->store, record->key.ptr, record->key.len),
	    .anti_entropy = origin->flags & DATA_ANTI_ENTROPY,
	    .ahead = origin->epoch > session->worker->placement.epoch,
	    .ack = &ack,
	    .draft = draft};
	const bool authorised = apply_if_authorised(&ctx, origin);

	store_seqno_raise(r->store, record->stamp);
	if (ctx.anti_entropy)
		return APPLY_DONE;
	if (unlikely(r->positions != NULL))
		raise_relaxed(&session->peer->stream_version, record->stamp);
	if (ack.ignores || (!authorised && !authority_has_dismissed(&ctx)))
		return APPLY_OUTDATED;
	if (ack.refuses)
		return APPLY_REFUSED;
	if (!ctx.is_missing)
		return APPLY_DONE;
	return ctx.is_behind ? APPLY_BEHIND : APPLY_MISSING;
}

/* Takes up to APPLIED_TOGETHER records off REST, and has what their keys will touch fetched into the cache. Returns how
 * many. *VALID is false where a record follows that no node may send. */
static unsigned
read_records(const struct replicate *r, struct slice *rest, struct record *records,
    struct store_key *keys, bool *valid)
{
	unsigned n = 0;

	while (n < APPLIED_TOGETHER && rest->len > 0 &&
	    (*valid = record_read(rest, &records[n]) && records[n].kind <= RECORD_PACKED)) {
		keys[n] = (struct store_key){
		    .data = records[n].key.ptr, .len = (uint16_t)records[n].key.len};
		n++;
	}
	store_prepare(r->store, keys, n);
	for (unsigned i = 0; i < n; i++) {
		tombstone_prefetch(r->deleted, keys[i].hash);
		tombstone_prefetch(r->stamps, keys[i].hash);
	}
	return n;
}

bool
apply_data(struct replica_session *session, const struct frame *frame)
{
	struct replicate *r = session->worker->replicate;
	struct slice rest = frame->body;
	struct record records[APPLIED_TOGETHER];
	struct store_key keys[APPLIED_TOGETHER];
	struct apply_context ctx = {.session = session,
	    .ack = &session->ack,
	    .anti_entropy = frame->flags & DATA_ANTI_ENTROPY,
	    .ahead = frame->epoch > session->worker->placement.epoch};
	uint64_t stamp = 0;
	bool valid = rest.len >= DATA_HEAD;

	ASSERT(session_is_up(session));
	if (!valid)
		return false;
	memcpy(&session->ack.time, rest.ptr, sizeof(session->ack.time));
	rest = slice_of(rest.ptr + DATA_HEAD, rest.len - DATA_HEAD);
	memory_ceiling_applies = true;
	while (valid && rest.len > 0) {
		unsigned n = read_records(r, &rest, records, keys, &valid);

		for (unsigned i = 0; i < n; i++)
			stamp = records[i].stamp > stamp ? records[i].stamp : stamp;
		/* If this node becomes the primary, its own stamps must be above those of the peer.
		 * Done first, this spares each record a raise of its own. */
		store_seqno_raise(r->store, stamp);
		for (unsigned i = 0; partial_records(&r->partial) && i < n; i++)
			partial_note(&r->partial, &keys[i]);
		for (unsigned i = 0; i < n; i++) {
			if (i + 1 < n && records[i + 1].value.len >= STORE_PREPARED_VALUE_MIN)
				store_prepare_value(&keys[i + 1], records[i + 1].value.len);
			ctx.record = &records[i];
			ctx.key = keys[i];
			(void)apply_if_authorised(&ctx, frame);
		}
	}
	memory_ceiling_applies = false;
	PROBE_FIRE(2, copies_taken, session->peer->id, frame->body.len);
	if (!ctx.anti_entropy) {
		session->ack.position = frame->id;
		replica_session_owe_ack(session, frame);
		if (unlikely(r->positions != NULL))
			raise_relaxed(&session->peer->stream_version, stamp);
	}
	return valid;
}

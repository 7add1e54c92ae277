/* server/region/follow/apply.c: a worker applies the letters of its inflows, in slices.
 *
 * Dropping the rest of an inflow is always safe: the checkpoint has not passed those changes, so the
 * next inflow brings them again.
 */
#include <stddef.h>
#include <sys/param.h>

#include "server/command/command.h"
#include "server/command/gate.h"
#include "server/command/routes.h"
#include "server/core/compat.h"
#include "server/exec/backup_pause.h"
#include "server/region/follow/inflow.h"
#include "server/region/values/values.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"
#include "slab/locks/holds.h"

#define SLICE_US     500u
#define CLOCK_STEPS  16u /* records between two looks at the clock */
#define RECALL_AHEAD 256u

/* A closed inflow that has applied nothing for this many ticks is dropped. */
#define IDLE_TICKS_MAX (5000u / REGION_TICK_MS)

/* Changes that arrive so late may have turned into deletes, so a copy follows. */
#define OUTAGE (2 * REGION_SECOND)

/* The latest start that a source with a correct clock can report, after this node's time. */
#define START_AHEAD (4 * REGION_SKEW)

/* The pause of a backup ends so long before a pool's deadline, in nanoseconds. */
#define CATCH_UP_NS UINT64_C(2500000000)

/* For replicate_track_writer, so that no client's `wait` covers these writes. */
#define WRITER UINT32_MAX

#define INFLOW_OF(pointer, member)                                                                 \
	((struct inflow *)(void *)((char *)(pointer)-offsetof(struct inflow, member)))

enum step {
	STEP_DONE,
	STEP_LONG,   /* done, and it has used up the slice */
	STEP_LOCKED, /* a transaction or a cached copy has the key */
	STEP_LATER,  /* this node may not write now, or the inflow has failed */
};

static void work(struct inflow *in);

static enum step
fail(struct inflow *in, const char *why)
{
	inflow_fail(in, why);
	return STEP_LATER;
}

static bool
is_void(const struct inflow *in)
{
	return load_acquire(&in->source->view) != in->view;
}

static unsigned
slot_of_inflow(const struct inflow *in)
{
	return slot_of(in->follow, in->pool);
}

static bool
may_apply(struct inflow *in)
{
	if (is_void(in))
		inflow_fail(in, "");
	return in->current != NULL && follow_has_lease(in->worker);
}

/* ---------------------------------------------------------------- records of one key */

static enum values_result
write_key(struct inflow *in, const struct region_record *record, const struct store_key *key)
{
	struct worker *w = in->worker;
	struct replicate_worker *replicate = w->cluster != NULL ? w->cluster->replicate : NULL;
	const uint32_t writer = replicate != NULL ? replicate_tracked_writer(replicate) : 0;
	enum values_result result = VALUES_APPLIED;

	if (replicate != NULL)
		replicate_track_writer(replicate, WRITER);
	region_is_applying = true;
	if (in->receiver != NULL)
		result = values_apply(
		    in->receiver, record, key, gate_refusal(w, GATE_WRITE, key) == OUTCOME_OK);
	else
		(void)command_remove(w, key); /* RULE(APPLY_ABSENT) */
	region_is_applying = false;
	if (replicate != NULL)
		replicate_track_writer(replicate, writer);
	return result;
}

static void
count(struct inflow *in, enum region_kind kind, enum values_result result)
{
	if (result == VALUES_PART)
		return;
	if (kind != REGION_COPY)
		(void)add_relaxed(&in->status->changes, 1);
	else if (result == VALUES_APPLIED)
		(void)add_relaxed(&in->status->copied_items, 1);
	if (result == VALUES_CONFLICT)
		(void)add_relaxed(&in->status->conflicts, 1);
}

/* A standalone server takes the ranges on trust, because it does not know the source's ring. */
static bool
is_within(const struct inflow *in, const struct store_key *key)
{
	const struct worker *w = in->worker;

	return quota_slot(w->store, key) == slot_of_inflow(in) &&
	    (w->cluster == NULL ||
		ring_times_at(&in->ranges,
		    topology_point(w->cluster->topology, slice_of(key->data, key->len))) !=
		    RING_TIME_NONE);
}

/* The key may look wrong because this node's pools are changing. */
static enum step
reject_key(struct inflow *in)
{
	if (!region_pools_are_current(in->follow->region) || is_void(in))
		return STEP_LATER;
	return fail(in, "it has sent a key outside the pool or the requested ranges");
}

/* Such a delete must not count as the first use of a high database, which rules out a rollback. */
static bool
deletes_in_missing_database(const struct inflow *in, const struct region_record *record)
{
	const struct worker *w = in->worker;

	if (in->share == QUOTA_SHARE_VALUES || store_uses_high_databases(w->store))
		return false;
	return key_name_db(record->key) >= settings_databases(w->server->settings);
}

static enum step
apply_key(struct inflow *in, const struct region_record *record)
{
	struct worker *w = in->worker;
	const struct store_key key = store_key(w->store, record->key.ptr, record->key.len);
	enum values_result result;
	char why[COMPAT_WHY_MAX];

	if (!is_within(in, &key))
		return reject_key(in);
	if (key_name_is_hidden(record->key) || deletes_in_missing_database(in, record))
		return STEP_DONE;
	if (!compat_permits_database(w, key_name_db(record->key), why))
		return fail(in,
		    "it uses a database above 15, for which all nodes, sidecars and followers of this region must be up and run release 0.5.0");
	if (in->share != QUOTA_SHARE_VALUES && record->kind != REGION_DELETE)
		return fail(in, "it has sent a value, but the pool has share=deletes");
	if (in->share == QUOTA_SHARE_VALUES && in->receiver == NULL &&
	    (in->receiver = values_receiver_new(w, slot_of_inflow(in))) == NULL)
		return STEP_LATER;
	if (w->cluster != NULL && command_routes(w)->primary(w, &key, false) != ROUTE_LOCAL)
		return STEP_LATER;
	if (await_is_on(w) && !store_admit(w->store, &key)) {
		in->locked_hash = key.hash;
		return STEP_LOCKED;
	}
	result = write_key(in, record, &key);
	if (await_is_on(w))
		store_dismiss(w->store);
	if (result == VALUES_INVALID)
		return fail(in, "it has sent a malformed item");
	if (result == VALUES_APPLIED &&
	    (record->kind == REGION_WRITE || record->kind == REGION_COPY))
		flushes_note_item(w, slot_of_inflow(in), record->stamp.base);
	count(in, record->kind, result);
	return record->body.len > REGION_BODY_MAX / 8 ? STEP_LONG : STEP_DONE;
}

/* ---------------------------------------------------------------- flushes */

static void
on_gate_open(struct flush_gate *gate)
{
	struct inflow *in = INFLOW_OF(gate, gate);

	in->is_waiting = false;
	work(in);
}

static enum step
apply_flush(struct inflow *in, struct region_record *record)
{
	struct worker *w = in->worker;
	const size_t common = MIN(record->key.len, in->prefix_len);

	if (!slice_equal(slice_of(record->key.ptr, common), slice_of(in->prefix, common)))
		return fail(in, "it has sent a flush outside the pool");
	if (record->key.len < in->prefix_len)
		record->key = slice_of(in->prefix, in->prefix_len);
	if (flushes_cover(w, slot_of_inflow(in), record))
		return STEP_DONE;
	if (w->cluster != NULL && !flush_gate_enter(w, &in->gate, on_gate_open)) {
		in->is_waiting = true;
		return STEP_LATER;
	}
	flushes_apply(w, slot_of_inflow(in), in->source, record);
	(void)add_relaxed(&in->status->changes, 1);
	return STEP_LONG;
}

/* A backup fails rather than have a pool flushed for being too stale. */
static bool
waits_for_backup(struct worker *w)
{
	if (likely(backup_pauses_left(w->server) == 0))
		return false;
	if (w->fresh_until == 0 || answer_clock() + CATCH_UP_NS < w->fresh_until)
		return true;
	backup_pauses_lapse(w->server, "a pool that follows a region was close to its max-stale");
	return false;
}

static enum step
apply_record(struct inflow *in)
{
	struct slice rest = in->rest;
	struct region_record record;
	enum step step;

	if (waits_for_backup(in->worker))
		return STEP_LATER;
	if (!region_record_read(&rest, &record))
		return fail(in, "it has sent a malformed change");
	step = record.kind == REGION_FLUSH ? apply_flush(in, &record) : apply_key(in, &record);
	if (step == STEP_DONE || step == STEP_LONG)
		in->rest = rest;
	return step;
}

/* ---------------------------------------------------------------- the other letters */

static void
take_progress(struct inflow *in, uint64_t progress, uint64_t now)
{
	struct followed_source *source = in->source;

	if (source->gap != 0) /* RULE(GAP_HOLDS) */
		return;
	if (in->share == QUOTA_SHARE_VALUES && source->lowest + OUTAGE < now &&
	    checkpoints_lowest(source, &in->ranges) + OUTAGE < now)
		copies_want(in->follow, in->pool, source, &in->ranges);
	checkpoints_raise(source, &in->ranges, MIN(progress, now));
	checkpoints_publish(in->follow);
	in->has_caught_up = progress + OUTAGE >= now;
}

/* The source cannot tell a first start from a restart, so it reports a gap to a follower that has
 * begun at about the same time. */
static void
take_gap(struct inflow *in, const struct letter *letter)
{
	struct followed_source *source = in->source;
	const uint64_t checkpoint = checkpoints_lowest(source, &in->ranges);

	if (checkpoint == source->first && checkpoint != 0 &&
	    region_is_harmless_gap(source->quiet, letter->time + letter->behind))
		source->harmless = MAX(source->harmless, letter->time);
	if (region_is_gap(MAX(checkpoint, source->harmless), letter->time))
		source->gap = MAX(source->gap, letter->time);
}

static enum step
apply_notice(struct inflow *in, const struct letter *letter)
{
	struct followed_source *source = in->source;
	const uint64_t now = region_now(&in->follow->region->clock);
	bool applies;

	if (letter->kind == LETTER_GAP && letter->time > now + START_AHEAD)
		return fail(in, "its log starts in the future: check the clocks of both regions");
	lock_take(&in->follow->lock);
	applies = !is_void(in);
	if (applies && letter->kind == LETTER_PROGRESS) {
		take_progress(in, letter->time, now);
	} else if (applies && letter->kind == LETTER_GAP) {
		take_gap(in, letter);
	} else if (applies && in->copy != 0) {
		copies_end(source, &in->ranges, in->copy);
		in->copy = 0;
	}
	lock_release(&in->follow->lock);
	return STEP_DONE;
}

/* ---------------------------------------------------------------- waiting for a key */

/* Has the cached copies of the next keys invalidated in the same round trip. */
static void
recall_ahead(const struct inflow *in)
{
	struct store *st = in->worker->store;
	struct slice rest = in->rest;
	struct region_record record;

	for (unsigned i = 0; i < RECALL_AHEAD && region_record_read(&rest, &record); i++)
		if (record.kind != REGION_FLUSH && record.kind != REGION_COPY)
			store_recall_holds(st, store_key(st, record.key.ptr, record.key.len).hash);
}

/* The inflow has its key for one record, and never waits with it. */
static void
use_claim(struct inflow *in)
{
	struct store_claim *outer = store_claim_enter(in->worker->store, &in->wait.claim);

	if (may_apply(in))
		(void)apply_record(in);
	store_claim_leave(outer);
	key_wait_end(&in->wait);
	in->is_waiting = false;
}

static void
on_granted(struct key_wait *wait)
{
	struct inflow *in = INFLOW_OF(wait, wait);

	use_claim(in);
	work(in);
}

static void
wait_for_key(struct inflow *in)
{
	in->lock = (struct store_lock){.note.hash = in->locked_hash};
	in->wait = (struct key_wait){
	    .claim = {.locks = &in->lock, .count = 1}, .granted = on_granted, .skips_values = true};
	in->is_waiting = true;
	if (key_wait_begin(in->worker, &in->wait))
		use_claim(in);
	else if (in->wait.claim.meets_holds)
		recall_ahead(in);
}

/* ---------------------------------------------------------------- slices */

static enum step
take_step(struct inflow *in)
{
	const bool is_notice = in->current->kind != LETTER_RECORDS;
	enum step step = STEP_DONE;

	if (is_notice)
		step = apply_notice(in, in->current);
	else if (in->rest.len > 0)
		step = apply_record(in);
	if (step == STEP_LOCKED)
		wait_for_key(in);
	if (step == STEP_LOCKED || step == STEP_LATER)
		return in->is_waiting ? STEP_LATER : step;
	in->idle_ticks = 0;
	if (in->rest.len == 0)
		(void)inflow_advance(in);
	return step;
}

static void
work_a_slice(struct inflow *in)
{
	const uint64_t until = monotonic_us() + SLICE_US;

	while (may_apply(in)) {
		enum step step = STEP_DONE;

		for (unsigned i = 0; i < CLOCK_STEPS && step == STEP_DONE && in->current != NULL;
		     i++)
			step = take_step(in);
		if (step == STEP_LATER)
			break;
		if (in->current != NULL && monotonic_us() >= until) {
			worker_wake(in->worker);
			break;
		}
	}
}

static void
work(struct inflow *in)
{
	if (!in->is_waiting && (in->current != NULL || inflow_advance(in)))
		work_a_slice(in);
	if (!in->is_waiting)
		flush_gate_leave(&in->gate);
}

void
inflows_work(struct worker *w)
{
	struct inflow *in;

	inflows_adopt(w);
	LIST_FOREACH(in, &w->region->follow->inflows, of_worker)
		work(in);
}

/* ---------------------------------------------------------------- ticks */

/* A copy waits until the changes have caught up, because a late one could delete a copied item.
 * Its stamps are later than the request, or the entries of flushed items would cover it. */
static void
begin_copy(struct inflow *in)
{
	struct region_follow *f = in->follow;
	uint64_t horizon;

	if (in->share != QUOTA_SHARE_VALUES || in->copy != 0 || !in->has_caught_up)
		return;
	lock_take(&f->lock);
	in->copy = is_void(in) ? 0 : copies_wanted(in->source, &in->ranges);
	lock_release(&f->lock);
	horizon = values_horizon(f->region, slot_of_inflow(in));
	if (in->copy != 0)
		inflow_ask_for_copy(in, MAX(in->copy, horizon));
}

static void
let_go(struct inflow *in)
{
	key_wait_end(&in->wait);
	flush_gate_leave(&in->gate);
	if (in->receiver != NULL)
		values_receiver_free(&in->receiver);
	LIST_REMOVE(in, of_worker);
}

void
inflows_tick(struct worker *w)
{
	struct inflow *next;

	for (struct inflow *in = LIST_FIRST(&w->region->follow->inflows); in != NULL; in = next) {
		bool is_drained;

		next = LIST_NEXT(in, of_worker);
		in->idle_ticks++;
		if (!inflow_is_closed(in, &is_drained)) {
			if (is_void(in))
				inflow_fail(in, "");
			else
				begin_copy(in);
		} else if (is_drained || is_void(in) || in->idle_ticks > IDLE_TICKS_MAX) {
			let_go(in);
			inflow_free(&in);
		}
	}
}

void
inflows_worker_fini(struct worker *w)
{
	struct inflow *in;

	while ((in = LIST_FIRST(&w->region->follow->inflows)) != NULL)
		let_go(in);
}

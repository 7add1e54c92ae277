/* server/region/log/observe.c: which changes and flushes enter the log. */
#include <string.h>

#include "server/link/cluster.h"
#include "server/region/log/impl.h"
#include "server/region/values/values.h"
#include "server/replicate/notes.h"
#include "slab/flush.h"

static enum quota_share
share_of(const struct store *st, const struct store_key *key, unsigned *slot)
{
	const struct quota_rules *rules = quota_rules(st);

	if (rules == NULL)
		return QUOTA_SHARE_NONE;
	*slot = quota_match(rules, slice_of(key->data, key->len));
	return rules->pools[*slot]->share;
}

/* ---------------------------------------------------------------- keys */

uint64_t
region_log_change(
    struct region *r, unsigned slot, enum region_kind kind, const struct store_key *key)
{
	const uint64_t time = log_append(r, slot, key->hash,
	    (struct region_entry){.kind = kind, .key = slice_of(key->data, key->len)});

	if (r->server->cluster != NULL)
		notes_enter(r->server->cluster->replicate, key, time, kind == REGION_TOUCH);
	return time;
}

/* A peer whose clock is too far ahead has its times ignored. */
static void
take_note(void *context, const struct store_key *key, uint64_t time, bool is_touch)
{
	struct region *r = context;
	unsigned slot = 0;
	const enum quota_share share = share_of(r->store, key, &slot);
	/* RULE(RAISE_REPLICA) */
	const struct region_entry entry = {.kind = share == QUOTA_SHARE_DELETES ? REGION_DELETE
		: is_touch                                                      ? REGION_TOUCH
										: REGION_WRITE,
	    .time = region_clock_raise(&r->clock, time) ? time : 0,
	    .key = slice_of(key->data, key->len)};

	if (share != QUOTA_SHARE_NONE) /* RULE(LOG_REPLICA) */
		(void)log_append(r, slot, key->hash, entry);
}

static uint64_t
raise_clock(void *context, uint64_t time)
{
	struct region *r = context;

	(void)region_clock_raise(&r->clock, time); /* RULE(RAISE_RESYNC) */
	return region_now(&r->clock);
}

/* Whether M, which is a client's, asks that no client reads the key's previous value any more. */
static bool
invalidates(const struct store *st, const struct store_mutation *m)
{
	if (region_intent != INTENT_AS_SEEN)
		return region_intent == INTENT_DELETE;
	if (m->event == STORE_EVENT_MARK)
		return (m->view->marks & (STORE_STALE | STORE_WON)) == STORE_STALE;
	return m->event == STORE_EVENT_DELETE ||
	    (m->view->exptime != 0 && m->view->ms == 0 && m->view->exptime <= store_clock(st));
}

static void
observe_change(struct region *r, const struct store_mutation *m)
{
	unsigned slot = 0;

	switch (share_of(r->store, m->key, &slot)) {
	case QUOTA_SHARE_DELETES:
		if (invalidates(r->store, m)) /* RULE(LOCAL_REFILL) */
			(void)region_log_change(r, slot, REGION_DELETE, m->key);
		break;
	case QUOTA_SHARE_VALUES:
		if (region_intent != INTENT_EXPIRE)
			values_observe(r, slot, m);
		break;
	default:
		break;
	}
}

bool
region_log_shares(const struct worker *w, const struct store_key *key)
{
	unsigned slot;

	return !region_is_applying && share_of(w->store, key, &slot) != QUOTA_SHARE_NONE;
}

bool
region_log_missing(struct worker *w, const struct store_key *key)
{
	struct region *r = w->server->region;
	unsigned slot = 0;
	const enum quota_share share = share_of(w->store, key, &slot);
	struct store_entry entry;

	if (share == QUOTA_SHARE_NONE || region_is_applying ||
	    (share == QUOTA_SHARE_DELETES && region_intent == INTENT_WRITE))
		return true;
	store_enter(w->store, key, &entry);
	/* RULE(LOG_ABSENT), RULE(LOG_FAILED_EDIT) */
	if (!entry.found && share == QUOTA_SHARE_VALUES)
		values_observe_missing(r, slot, key);
	else if (!entry.found)
		(void)region_log_change(r, slot, REGION_DELETE, key);
	store_leave(&entry);
	return !entry.found;
}

/* ---------------------------------------------------------------- flushes */

static struct slice
prefix_of(const struct quota_pool *pool)
{
	return slice_of(pool->prefix, pool->prefix_len);
}

/* Cuts *PREFIX to the keys of the pool in SLOT. False if that pool has none of them. */
static bool
cut_to_pool(const struct quota_pool *pools, unsigned slot, struct slice *prefix)
{
	if (slice_begins_with(prefix_of(&pools[slot]), *prefix)) {
		*prefix = prefix_of(&pools[slot]);
		return true;
	}
	for (unsigned i = 0; i < QUOTA_SLOTS; i++)
		if (pools[i].prefix_len > pools[slot].prefix_len &&
		    slice_begins_with(*prefix, prefix_of(&pools[i])))
			return false;
	return slice_begins_with(*prefix, prefix_of(&pools[slot]));
}

/* The store reports no flush of all items that has nothing to remove. A new sequence number makes it do so.
 * In a cluster, each flush takes one. */
static void
make_flush_visible(struct region *r)
{
	if (r->server->cluster == NULL)
		(void)store_seqno_take(r->store);
}

/* In a pool that follows, a peer's mark may be a follower's, which must not travel. */
static void
flush_pool(struct region *r, unsigned slot, const struct quota_pool *pool,
    const struct region_entry *e, enum flush_step step)
{
	uint64_t time;

	if (step == FLUSH_STEP_MISSED && pool->follows > 0)
		log_raise_start(r, slot, region_log_start(region_now(&r->clock)));
	if (step == FLUSH_STEP_MISSED || (step == FLUSH_STEP_HEARD && pool->follows > 0))
		return;
	/* RULE(LOG_FLUSH) */
	time = step == FLUSH_STEP_BEGINS ? region_now(&r->clock) : log_append(r, slot, 0, *e);
	if (pool->share == QUOTA_SHARE_VALUES)
		values_raise_horizon(r, slot, time);
}

void
region_log_flush(struct region *r, const struct store_flush_mark *mark, enum flush_step step)
{
	struct quota_pool pools[QUOTA_SLOTS];

	if (!load_acquire(&r->is_used) || region_is_applying)
		return;
	if (mark == NULL && step == FLUSH_STEP_BEGINS)
		make_flush_visible(r);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		(void)region_pool_settings(r, slot, &pools[slot]);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		struct region_entry e = {.kind = REGION_FLUSH,
		    .key = mark != NULL ? mark->prefix : SLICE_LITERAL(""),
		    .database = mark != NULL ? mark->database : REGION_EVERY_DATABASE};

		if (pools[slot].share != QUOTA_SHARE_NONE && cut_to_pool(pools, slot, &e.key))
			flush_pool(r, slot, &pools[slot], &e, step);
	}
}

/* ---------------------------------------------------------------- the observer */

/* A follower flushes only with marks, so a flush of all items is a client's, whichever node reports it. */
static void
observe(void *context, const struct store_mutation *m)
{
	struct region *r = context;

	if (m->event <= STORE_EVENT_MARK) {
		if (m->origin == STORE_FROM_CLIENT && !region_is_applying) /* RULE(NO_ECHO) */
			observe_change(r, m);
	} else if (m->event == STORE_EVENT_FLUSH && m->origin != STORE_FROM_DISK) {
		region_log_flush(r, NULL, FLUSH_STEP_DONE);
	}
}

bool
log_observe(struct region *r, bool observes)
{
	struct replicate *replicate =
	    r->server->cluster != NULL ? r->server->cluster->replicate : NULL;

	if (observes && replicate != NULL && !notes_start(replicate, take_note, raise_clock, r))
		return false;
	if (observes == r->log->observes)
		return true;
	r->log->observes = observes;
	(observes ? store_observe : store_unobserve)(r->store, observe, r);
	if (observes && store_flush_due(r->store) != 0)
		make_flush_visible(r);
	if (!observes && replicate != NULL)
		notes_stop(replicate);
	return true;
}

/* slab/observe.c: tells observers of mutations, and a replicated store which keys are hot.
 *
 * A slot belongs to one observer for good. So a thread that removes an observer need not wait for
 * threads that are just calling it.
 */
#include "slab/observe.h"

#include <sys/param.h>

#include "slab/index.h"
#include "slab/queue.h"
#include "slab/read.h"
#include "slab/ref.h"
#include "slab/thread.h"

static struct lock changes = LOCK_INITIALIZER(OBSERVERS);

_Thread_local const struct structure_change *thread_change;
_Thread_local struct store_intent store_intent;

/* "inline" saves the callers in this file a call on the path of every write. */
inline void
observers_tell(const struct store *st, const struct store_mutation *m)
{
	for (unsigned i = 0; i < load_acquire(&st->nobservers); i++)
		if (load_acquire(&st->observers[i].on))
			st->observers[i].call(st->observers[i].context, m);
}

/* The slot of this observer, or a new one. A thread that calls observers finds the old one there,
 * or none: the releases below pair with the acquires in observers_tell. */
static struct observer *
observer_slot(struct store *st, store_observer *observer, void *context)
{
	unsigned i = 0;

	while (i < STORE_OBSERVERS_MAX && st->observers[i].call != NULL &&
	    (st->observers[i].call != observer || st->observers[i].context != context))
		i++;
	ASSERT(i < STORE_OBSERVERS_MAX);
	return &st->observers[i];
}

static void
observers_count(struct store *st)
{
	unsigned n = STORE_OBSERVERS_MAX;

	while (n > 0 && !load_relaxed(&st->observers[n - 1].on))
		n--;
	store_release(&st->nobservers, n);
}

void
store_observe(struct store *st, store_observer *observer, void *context)
{
	struct observer *slot;

	lock_take(&changes);
	slot = observer_slot(st, observer, context);
	/* Other threads may still read the slot of an observer that comes back, so it is not
	 * written again. */
	if (slot->call == NULL) {
		slot->call = observer;
		slot->context = context;
	}
	store_release(&slot->on, true);
	observers_count(st);
	lock_release(&changes);
}

void
store_unobserve(struct store *st, store_observer *observer, void *context)
{
	lock_take(&changes);
	store_release(&observer_slot(st, observer, context)->on, false);
	observers_count(st);
	lock_release(&changes);
}

void
observers_tell_set(const struct store *st, const struct store_key *key, uint32_t ref, bool replaces)
{
	struct store_view view;

	item_view(st, ref, &view);
	observers_tell(st,
	    &(struct store_mutation){.event = STORE_EVENT_SET,
		.origin = STORE_FROM_CLIENT,
		.key = key,
		.view = &view,
		.version = view.version,
		.slab_class = st->classes[ref_class(st, ref)].number,
		.replaces = replaces});
}

static inline void
tell_entry(const struct store_entry *entry, enum store_event event, uint64_t version, bool created,
    bool replaces)
{
	observers_tell(entry->store,
	    &(struct store_mutation){.event = event,
		.origin = entry->origin,
		.key = entry->key,
		.view = &entry->view,
		.version = version,
		.slab_class = (int)queue_class(entry->store, entry->view.item)->number,
		.created = created,
		.replaces = replaces,
		.change =
		    event == STORE_EVENT_SET || event == STORE_EVENT_MARK ? thread_change : NULL});
}

void
observers_tell_entry(const struct store_entry *entry, enum store_event event, uint64_t version)
{
	tell_entry(entry, event, version, false, false);
}

void
observers_tell_put(const struct store_entry *entry, bool created, bool replaces)
{
	tell_entry(entry, STORE_EVENT_SET, entry->view.version, created, replaces);
}

/* ---------------------------------------------------------------- heat */

void
store_replicated(struct store *st, bool replicated)
{
	store_relaxed(&st->replicated, replicated);
}

#define HEAT_BATCH 16u /* items that are looked up together */

/* Visits the items that were at N REFS when their hit counters were raised. Another item may lie
 * there by now, or a reference lead to the middle of one: the index tells. */
static void
heat_tell(
    struct store *st, const uint32_t *refs, unsigned n, store_heat_visitor *visit, void *context)
{
	char names[HEAT_BATCH][UINT8_MAX];
	struct store_key keys[HEAT_BATCH];
	struct slot slot;

	for (unsigned i = 0; i < n; i++)
		__builtin_prefetch(item_at(st, refs[i]));
	for (unsigned i = 0; i < n; i++) {
		const struct item *it = item_at(st, refs[i]);

		keys[i].data = names[i];
		keys[i].len = load_relaxed(&it->nkey);
		chunk_read(names[i], it->data, keys[i].len);
	}
	store_prepare(st, keys, n);
	for (unsigned i = 0; i < n; i++)
		if (keys[i].len > 0 && keys[i].len <= STORE_KEY_MAX &&
		    index_find(st, &keys[i], &slot) == refs[i] &&
		    !item_is_copy(item_at(st, refs[i])))
			visit(context, &keys[i]);
}

unsigned
store_heat_take(struct store *st, store_heat_visitor *visit, void *context)
{
	struct thread_counters *mine = thread_counters(st);
	unsigned lost = mine->heats > HEATED_MAX ? mine->heats - HEATED_MAX : 0;
	uint32_t refs[HEAT_BATCH];

	for (unsigned i = lost, n; i < mine->heats;) {
		for (n = 0; n < HEAT_BATCH && i < mine->heats; n++)
			refs[n] = mine->heated[i++ % HEATED_MAX];
		heat_tell(st, refs, n, visit, context);
	}
	mine->heats = 0;
	return lost;
}

bool
store_heat(struct store *st, const struct store_key *key)
{
	uint16_t now = (uint16_t)load_relaxed(&st->now);
	struct slot slot;
	uint32_t ref = index_find(st, key, &slot);
	struct item *it = item_at(st, ref);
	unsigned heat;

	if (ref == 0 || !item_is_copy(it))
		return false;
	heat = load_relaxed(&it->heat);
	if (item_is_lfu(st, it))
		item_count_lfu(st, it);
	else if (heat < (HEAT_FETCHED | HITS_MAX))
		store_relaxed(&it->heat, (uint8_t)((heat + 1) | HEAT_FETCHED));
	if (load_relaxed(&it->atime) != now)
		store_relaxed(&it->atime, now);
	return true;
}

/* Clients get so many seconds to read a new item. */
#define COLD_AFTER 2u

uint8_t
store_entry_warmth(const struct store_entry *entry)
{
	const struct store *st = entry->store;
	const struct item *it = item_at(st, entry->view.ref);
	unsigned hits = load_relaxed(&it->heat) & HEAT_COUNT;

	ASSERT(entry->found);
	/* The hits that took an item to the main queue were spent there. */
	if (item_eviction(st, it) == STORE_EVICT_S3FIFO && (load_relaxed(&it->life) & LIFE_MAIN) &&
	    hits < st->options.promote_hits)
		hits = st->options.promote_hits;
	if (hits == 0 && (uint16_t)(load_relaxed(&st->now) - load_relaxed(&it->atime)) < COLD_AFTER)
		return STORE_WARMTH_UNKNOWN;
	return (uint8_t)(STORE_COLD + hits);
}

void
store_warm(struct store *st, const struct store_key *key, uint8_t warmth)
{
	unsigned hits = warmth > STORE_COLD ? warmth - (unsigned)STORE_COLD : 0, heat, most;
	struct store_entry entry;
	struct item *it;

	store_enter(st, key, &entry);
	if (entry.found) {
		it = item_at(st, entry.view.ref);
		most = item_is_lfu(st, it) ? HEAT_COUNT : HITS_MAX;
		hits = hits < most ? hits : most;
		heat = load_relaxed(&it->heat);
		if (hits > (heat & HEAT_COUNT))
			store_relaxed(&it->heat, (uint8_t)((heat & HEAT_FETCHED) | hits));
	}
	store_leave(&entry);
}

void
store_set_age(struct store *st, const struct store_key *key, uint64_t seconds)
{
	struct store_entry entry;

	store_enter(st, key, &entry);
	if (entry.found)
		store_relaxed(&item_at(st, entry.view.ref)->atime,
		    (uint16_t)(load_relaxed(&st->now) - MIN(seconds, STORE_AGE_EXACT)));
	store_leave(&entry);
}

/* Without HEAT_FETCHED, S3-FIFO would take the hits for overwrites. */
void
store_set_hits(struct store *st, const struct store_key *key, unsigned hits)
{
	struct store_entry entry;

	store_enter(st, key, &entry);
	if (entry.found) {
		struct item *it = item_at(st, entry.view.ref);
		const unsigned unread = item_is_lfu(st, it) ? LFU_NEW : 0;
		const unsigned count = unread + MIN(hits, HEAT_COUNT - LFU_NEW);

		store_relaxed(&it->heat, (uint8_t)(count | (hits > 0 ? HEAT_FETCHED : 0)));
	}
	store_leave(&entry);
}

/* server/journal/missing.c: see missing.h. */
#include "server/journal/missing.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/losses.h"
#include "server/journal/impl.h"

#define SLOTS    (1u << 17)
#define USED_MAX (SLOTS / 4 * 3)
#define KEYS_MAX (SLOTS / 2)

#define ITEM_HEAD_LEAST 24u /* bytes of an item besides its key and value */
#define ITEM_HEAD_MOST  64u

struct missing_key {
	uint64_t hash; /* 0 = the slot is free */
	uint64_t seqno;
	uint32_t exptime, bytes;
	enum missing_cause cause;
};

static uint32_t
bytes_of(const struct store_key *key, const struct store_view *view)
{
	return ITEM_HEAD_LEAST + key->len + view->size;
}

static bool
is_sampled(const struct missing *m, uint64_t hash)
{
	return hash != 0 && (hash >> 32 & ((UINT64_C(1) << m->shift) - 1)) == 0;
}

static struct missing_key *
slot_of(const struct missing *m, uint64_t hash)
{
	uint32_t i = (uint32_t)(hash * UINT64_C(0x9e3779b97f4a7c15) >> 40) % SLOTS;

	while (m->keys[i].hash != 0 && m->keys[i].hash != hash)
		i = (i + 1) % SLOTS;
	return &m->keys[i];
}

/* Frees the slots of keys that are back, and halves the sample if that is not enough. */
static bool
rebuild(struct missing *m)
{
	struct missing next = {.keys = calloc(SLOTS, sizeof(*m->keys)),
	    .shift = m->shift,
	    .has_refused = m->has_refused,
	    .needs = m->needs,
	    .is_inexact = m->is_inexact};
	const uint32_t slots = m->keys != NULL ? SLOTS : 0;
	uint32_t count = 0;

	if (next.keys == NULL)
		return false;
	for (uint32_t i = 0; i < slots; i++)
		count += m->keys[i].cause != MISSING_NOT;
	next.shift += count > KEYS_MAX && m->shift < 32;
	for (uint32_t i = 0; i < slots; i++) {
		if (m->keys[i].cause == MISSING_NOT || !is_sampled(&next, m->keys[i].hash))
			continue;
		*slot_of(&next, m->keys[i].hash) = m->keys[i];
		next.used++;
	}
	free(m->keys);
	*m = next;
	return m->used < USED_MAX;
}

void
missing_add(struct missing *m, const struct store_key *key, const struct store_view *view,
    enum missing_cause cause)
{
	struct missing_key *slot;

	m->has_refused |= cause == MISSING_REFUSED;
	if (((m->keys == NULL || m->used >= USED_MAX) && !rebuild(m)) ||
	    !is_sampled(m, key->hash)) {
		m->is_inexact = true;
		return;
	}
	slot = slot_of(m, key->hash);
	m->used += slot->hash == 0;
	*slot = (struct missing_key){.hash = key->hash, .seqno = STORE_SEQNO_MAX, .cause = cause};
	if (view == NULL)
		return;
	slot->seqno = store_view_seqno(view);
	slot->exptime = view->exptime;
	slot->bytes = bytes_of(key, view);
}

void
missing_add_refused(struct journal *j, const struct store_key *key, enum structure_result why)
{
	struct missing_needs *needs = &j->missing.needs;
	struct store_entry entry;

	store_enter_from(j->store, key, &entry, STORE_FROM_DISK);
	if (entry.found && entry.view.type != STORE_STRING)
		needs->bytes += structure_view_bytes(&entry.view);
	else if (entry.found)
		needs->bytes += entry.view.size;
	store_leave(&entry);
	needs->exceeds_item_max |= why == STRUCTURE_ENTRY_TOO_LARGE;
	needs->exceeds_key_max |= why == STRUCTURE_TOO_LARGE;
	missing_add(&j->missing, key, NULL, MISSING_REFUSED);
}

void
missing_rename(struct missing *m, const struct store_key *source, const struct store_key *key)
{
	if (m->keys != NULL && slot_of(m, source->hash)->cause != MISSING_NOT)
		missing_add(m, key, NULL, slot_of(m, source->hash)->cause);
}

struct adding {
	struct missing *missing;
	enum missing_cause cause;
};

static bool
add_visited(void *context, const struct store_key *key, const struct store_view *view)
{
	const struct adding *a = context;

	missing_add(a->missing, key, view, a->cause);
	return false;
}

void
missing_add_all(struct journal *j, enum missing_cause cause)
{
	(void)item_scan_all(j->store, &(struct item_scan_ops){.visit = add_visited},
	    &(struct adding){&j->missing, cause});
}

/* Every record counts that has left no item. The leaves of a tree may be only half full. */
static void
count_needs(struct journal *j, const struct store_key *key, const struct logfile_record *record)
{
	struct missing_needs *needs = &j->missing.needs;
	const uint64_t factor = record->type == LOGFILE_STRING ? 1 : 2;
	struct store_entry entry;

	store_enter_from(j->store, key, &entry, STORE_FROM_DISK);
	if (!entry.found) {
		needs->bytes += ITEM_HEAD_MOST + key->len + factor * record->value.len;
		needs->largest =
		    MAX(needs->largest, (uint64_t)ITEM_HEAD_MOST + key->len + record->size);
	}
	store_leave(&entry);
}

void
missing_follow(struct journal *j, const struct store_key *key, const struct logfile_record *record)
{
	struct missing_key *slot;
	struct store_entry entry;

	if (j->missing.has_refused && record->kind != LOGFILE_REMOVE)
		count_needs(j, key, record);
	if (!is_sampled(&j->missing, key->hash) ||
	    (slot = slot_of(&j->missing, key->hash))->cause == MISSING_NOT)
		return;
	store_enter_from(j->store, key, &entry, STORE_FROM_DISK);
	if (entry.found || record->kind == LOGFILE_REMOVE)
		slot->cause = MISSING_NOT;
	store_leave(&entry);
	slot->seqno = record->seqno;
	slot->exptime = journal_store_time(j, record->expiry);
}

void
missing_fini(struct missing *m)
{
	free(m->keys);
	*m = (struct missing){0};
}

/* ---------------------------------------------------------------- the result */

/* Returns the bytes of the evicted items. */
static uint64_t
count_by_cause(const struct journal *j, uint64_t counts[MISSING_CAUSES])
{
	const struct missing *m = &j->missing;
	const uint64_t flushed = store_flushed(j->store);
	const uint32_t now = store_clock(j->store);
	uint64_t evicted_bytes = 0;

	for (uint32_t i = 0; m->keys != NULL && i < SLOTS; i++) {
		const struct missing_key *k = &m->keys[i];

		if (k->seqno <= flushed || (k->exptime != 0 && k->exptime <= now))
			continue;
		counts[k->cause] += UINT64_C(1) << m->shift;
		evicted_bytes += k->cause == MISSING_EVICTED ? (uint64_t)k->bytes << m->shift : 0;
	}
	return evicted_bytes;
}

uint64_t
missing_refused(const struct journal *j)
{
	const struct missing *m = &j->missing;
	uint64_t counts[MISSING_CAUSES] = {0};

	(void)count_by_cause(j, counts);
	if (counts[MISSING_REFUSED] == 0 && m->has_refused)
		return m->is_inexact || m->shift > 0;
	return counts[MISSING_REFUSED];
}

uint64_t
missing_on_flash(const struct journal *j)
{
	uint64_t counts[MISSING_CAUSES] = {0};

	(void)count_by_cause(j, counts);
	return counts[MISSING_FLASH];
}

/* It tells what the store held when the last segment began. */
static struct logfile_head
newest_head(const struct journal *j)
{
	for (size_t i = j->syncer.count; i-- > 0;)
		if (j->syncer.segments[i].has_head)
			return j->syncer.segments[i].head;
	return (struct logfile_head){0};
}

static void
add_bytes(void *sum, const struct store_key *key, const struct store_view *view, int slab_class)
{
	(void)slab_class;
	*(uint64_t *)sum += bytes_of(key, view);
}

/* A full cache also evicts with the same -m, because a load divides the pages differently. The
 * store's statistics include expired items, so only a walk can confirm that they exceed -m. */
static bool
exceeds_memory(struct store *st, const struct logfile_head *head, uint64_t evicted_bytes)
{
	uint64_t cursor = 0, bytes = evicted_bytes;
	struct store_stats stats;

	store_stats(st, &stats);
	if (head->bytes > stats.memory_limit)
		return true;
	if (stats.bytes + evicted_bytes <= stats.memory_limit)
		return false;
	while (bytes <= stats.memory_limit && store_walk(st, &cursor, add_bytes, &bytes))
		;
	return bytes > stats.memory_limit;
}

void
missing_report(struct journal *j, bool damaged, bool partial)
{
	const struct logfile_head head = newest_head(j);
	const uint64_t loaded = j->loaded.items;
	uint64_t counts[MISSING_CAUSES] = {0}, no_room, lost, unexplained;
	const uint64_t evicted_bytes = count_by_cause(j, counts);

	no_room = counts[MISSING_REFUSED];
	if (evicted_bytes > 0 && exceeds_memory(j->store, &head, evicted_bytes))
		no_room += counts[MISSING_EVICTED];
	lost = no_room + counts[MISSING_FOREIGN] + counts[MISSING_BASE];
	unexplained = head.items - MIN(head.items, loaded + lost + counts[MISSING_FLASH]);
	if (counts[MISSING_FLASH] > 0 && j->salvage == NULL)
		losses_add(LOSS_FLASH_FILE, counts[MISSING_FLASH]);
	if (no_room > 0)
		losses_add(LOSS_LOAD_NO_ROOM, no_room);
	if (counts[MISSING_FOREIGN] > 0)
		losses_add(LOSS_JOURNAL_UNUSED, counts[MISSING_FOREIGN]);
	if (counts[MISSING_BASE] > 0)
		losses_add(LOSS_JOURNAL_INCOMPLETE, counts[MISSING_BASE]);
	if (j->salvage != NULL)
		return;
	damaged |= !j->exists && j->disk_bytes > j->syncer.count * LOGFILE_HEAD;
	if (damaged) {
		unexplained = MAX(unexplained, counts[MISSING_DAMAGED]);
		losses_add(LOSS_JOURNAL_DAMAGED, unexplained);
		lost += unexplained;
	} else if (partial && !j->options.clustered) {
		losses_add(LOSS_JOURNAL_INCOMPLETE, LOSS_UNKNOWN);
	}
	if (lost > 0 || damaged)
		aside_keep_all(j, loaded + lost, lost);
}

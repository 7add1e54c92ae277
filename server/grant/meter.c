/* server/grant/meter.c: finds the keys that are written too often to be cached.
 *
 * After a write has recalled a copy, an interest counts the key's changes, so that other keys cost
 * nothing. Each change moves the time DUE one interval ahead: a leaky bucket, in the form of the
 * generic cell rate algorithm (ITU-T I.371).
 */
#include "base/monotonic.h"
#include "server/grant/impl.h"

#define INTERVAL_MS 100u  /* ten writes a second */
#define BURST_MS    1000u /* a key is refused while DUE is further ahead */
#define AHEAD_MS    2000u /* so it is granted again a second after its last write */

static struct meter *
meter_of(struct grant_worker *gw, const struct store_key *key)
{
	return &gw->meters[(key->hash >> 32) % METERS];
}

static bool
measures(const struct meter *m, const struct store_key *key)
{
	return m->interest.changed != NULL && m->interest.note.hash == key->hash;
}

/* Two threads may lose a charge, which only delays the refusal. */
static void
charge(struct meter *m)
{
	const uint64_t now = monotonic_ms(), before = load_relaxed(&m->due);
	const uint64_t due = (before > now ? before : now) + INTERVAL_MS;

	store_relaxed(&m->due, due < now + AHEAD_MS ? due : now + AHEAD_MS);
}

static void
on_change(struct store_interest *interest, enum store_event event UNUSED)
{
	struct meter *m = (struct meter *)interest;

	store_relaxed(&m->has_changed, true);
	charge(m);
}

static void
stop(struct grant_worker *gw, struct meter *m)
{
	if (m->interest.changed != NULL)
		store_interest_remove(gw->worker->store, &m->interest);
	m->interest.changed = NULL;
}

/* A write that changes nothing, such as a failed add, has waited all the same. It is charged here,
 * once for all holders. */
void
meter_note_recall(struct grant_worker *gw, const struct store_key *key)
{
	struct meter *m = meter_of(gw, key);

	if (measures(m, key)) {
		if (m->was_fetched &&
		    !__atomic_exchange_n(&m->has_changed, false, __ATOMIC_RELAXED))
			charge(m);
		m->was_fetched = false;
	} else if (load_relaxed(&m->due) <= monotonic_ms()) {
		stop(gw, m);
		*m = (struct meter){.interest.changed = on_change, .due = monotonic_ms()};
		store_interest_add(gw->worker->store, key, &m->interest);
	}
}

bool
meter_allows(struct grant_worker *gw, const struct store_key *key)
{
	struct meter *m = meter_of(gw, key);

	if (!measures(m, key))
		return true;
	m->was_fetched = true;
	return load_relaxed(&m->due) <= monotonic_ms() + BURST_MS;
}

void
meters_expire(struct grant_worker *gw, bool all)
{
	const uint64_t now = monotonic_ms();

	for (struct meter *m = gw->meters; m < gw->meters + METERS; m++)
		if (all || load_relaxed(&m->due) + BURST_MS < now)
			stop(gw, m);
}

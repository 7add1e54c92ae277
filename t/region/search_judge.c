/* t/region/search_judge.c: what must not happen.
 *
 * A value is stale if a change of its key came after the set that began it, is not in its history,
 * and is max-stale old. So an edit does not make a deleted value new. The exceptions:
 *
 * - A failover has lost the change.
 * - With share=values, or for a flush: the set and the change are in different regions, and less
 *   than S apart.
 * - A failover has lost a write in the value's history, and the change is not S later than that write.
 * - With redelete: the source's log has lost the delete before its repeat.
 * - A region that does not follow the change's region has edited or copied the value.
 */
#include "t/region/search.h"

#define SETTLED REGION_SECOND /* without faults, all checkpoints have passed a change by then */

static void
find(struct world *w, enum harm harm, const char *what, unsigned key)
{
	if (w->harm != HARM_NONE || (w->wanted != HARM_NONE && w->wanted != harm))
		return;
	w->harm = harm;
	TRACE(w, "FAULT: %s %u", what, key);
}

static uint64_t
from(int change)
{
	return ~(BIT(change) - 1);
}

/* ---------------------------------------------------------------- changes */

static bool
is_followed_by_all(const struct world *w, unsigned region)
{
	for (unsigned i = 0; i < w->plan.regions; i++)
		if (i != region && !(w->plan.follows[i] & BIT(region)))
			return false;
	return true;
}

/* Whether a change in REGION can expect to build on the last one of KEY. */
static bool
is_orderly(struct world *w, unsigned region, unsigned key)
{
	const int id = w->judge.sessions[key].last;
	const struct change *last = &w->judge.changes[id != NO_CHANGE ? id : 0];
	const struct value *v = &primary_of(&w->regions[region], key)->items[key];

	return id == NO_CHANGE || last->region == region || last->made + SETTLED < w->now ||
	    (last->kind == SET && v->is_there && v->first == id);
}

int
judge_change(struct world *w, unsigned region, unsigned key, enum change_kind kind)
{
	static const char *const names[] = {"set", "edit", "shorten", "touch", "delete", "flush"};
	struct judge *j = &w->judge;
	const int id = j->count++;

	TRACE(w, "change %d: %s of key %u in %c", id, names[kind], key, 'A' + region);
	j->changes[id] = (struct change){kind, region, w->now, w->now, 0};
	for (unsigned k = 0; k < KEYS && kind != TOUCH; k++) {
		struct session *s = &j->sessions[k];

		if (k != key && kind != FLUSH)
			continue;
		j->of_key[k] |= BIT(id);
		s->is_disturbed |= kind == FLUSH || !is_orderly(w, region, k);
		s->is_edited |= kind != SET;
		s->last = id;
	}
	return id;
}

/* A log of REGION lacks what came before START. That is no gap for deletes that were sent once. */
void
judge_lost_repeats(struct world *w, unsigned region, uint64_t start)
{
	struct judge *j = &w->judge;

	for (int c = 0; c < j->count && w->plan.weather == STORM && w->plan.redelete > 0; c++)
		if (j->changes[c].region == region && j->changes[c].made < start)
			j->unrepeated |= BIT(c);
}

/* ---------------------------------------------------------------- the bound */

static bool
is_after(const struct change *c, uint64_t time, bool is_ordered)
{
	return c->made > time + (is_ordered ? 0 : REGION_SKEW);
}

static bool
replaces(const struct world *w, const struct change *c, const struct value *v, unsigned reader)
{
	const uint64_t binding =
	    w->plan.follows[reader] | (w->plan.shares_values ? BIT(reader) | v->authors : 0);

	if (!(binding & ~v->excused & BIT(c->region)))
		return false;
	if (!w->plan.shares_values)
		return is_after(c, v->born, c->kind != FLUSH);
	for (uint64_t lost = v->history & w->judge.lost; lost != 0; lost &= lost - 1)
		if (!is_after(c, w->judge.changes[__builtin_ctzll(lost)].made, false))
			return false;
	return is_after(c, v->born, c->region == v->region);
}

static bool
is_due(const struct world *w, uint64_t made, uint64_t read)
{
	return made + w->plan.max_stale * REGION_SECOND <= read;
}

/* The repeat of a delete comes `redelete` after the node that sends it has logged it. */
static bool
outlives_repeat(const struct world *w, const struct change *c, unsigned reader, uint64_t read)
{
	return (w->plan.follows[reader] & BIT(c->region)) &&
	    is_due(w, c->replicated + w->plan.redelete * REGION_SECOND, read);
}

/* Whether V is there only because a touch has undone a later TTL. */
static bool
outlives_ttl(const struct world *w, const struct value *v, uint64_t read)
{
	const struct change *changes = w->judge.changes;

	return v->extended != NO_CHANGE && is_due(w, changes[v->ttl].made, read) &&
	    read >= changes[v->ttl].expires &&
	    is_after(&changes[v->ttl], changes[v->extended].made, false);
}

/* A client in the region READER gets V at the real time READ, or just before V expires. */
static void
judge_value(struct world *w, unsigned reader, unsigned key, const struct value *v, uint64_t read)
{
	const struct judge *j = &w->judge;
	const uint64_t changes = j->of_key[key] & ~j->lost;

	read = read < v->expires ? read : v->expires - 1;
	for (uint64_t left = changes & from(v->first) & ~v->history; left != 0; left &= left - 1) {
		const struct change *c = &j->changes[__builtin_ctzll(left)];

		if (is_due(w, c->made, read) && replaces(w, c, v, reader))
			find(w, HARM_STALE, "a read misses change", (unsigned)(c - j->changes));
	}
	for (uint64_t left = changes & v->unseen & ~j->unrepeated; left != 0; left &= left - 1)
		if (outlives_repeat(w, &j->changes[__builtin_ctzll(left)], reader, read))
			find(w, HARM_STALE, "a refill has outlived redelete, key", key);
	if (outlives_ttl(w, v, read))
		find(w, HARM_STALE, "an earlier touch has undone the TTL of key", key);
}

/* Any moment can be the last before all links are cut and N stalls, with the slowest clock. N then
 * serves what it has until its deadline, and a cached copy lasts for one more read lease. */
static uint64_t
last_read(const struct world *w, const struct node *n)
{
	if (n->checkpoint == REGION_NEVER || !RULE(DEADLINE))
		return w->now;
	return later(w->now, region_deadline(n->checkpoint, w->plan.max_stale) + READ_LEASE - 1);
}

void
judge_reads(struct world *w, unsigned region, unsigned key)
{
	struct region *r = &w->regions[region];
	const struct node *n = primary_of(r, key);

	if (is_live(w, &n->items[key]) && (!RULE(LATE_FLUSH) || !node_is_late(w, n, 0)))
		judge_value(w, region, key, &n->items[key], last_read(w, n));
	if (is_live(w, &r->cached[key]) && w->now < r->ranges[key % RANGES].lease_ends)
		judge_value(w, region, key, &r->cached[key], w->now);
}

/* ---------------------------------------------------------------- needless flushes and misses */

/* A follower is about to delete KEY's item. */
void
judge_removal(struct world *w, unsigned key)
{
	const int last = w->judge.sessions[key].last;

	if (w->plan.weather == CALM &&
	    (last == NO_CHANGE ||
		w->judge.changes[last].made + w->plan.redelete * REGION_SECOND + SETTLED < w->now))
		find(w, HARM_MISSED, "no client has changed the deleted key", key);
}

void
judge_conflict(struct world *w, unsigned key)
{
	if (w->plan.weather == CALM && !w->judge.sessions[key].is_disturbed)
		find(w, HARM_MISSED, "a conflict without concurrent changes of key", key);
}

void
judge_flush(struct world *w, struct node *n, uint64_t gap)
{
	TRACE(
	    w, "%c%u flushes for %s", 'A' + n->region, n->id, gap != 0 ? "a gap" : "its deadline");
	if (w->plan.weather != STORM)
		find(w, HARM_FLUSHED, "a needless flush on node", n->id);
	if (gap != 0 && gap == n->closed_gap)
		find(w, HARM_FLUSHED, "a second flush for one gap on node", n->id);
	n->closed_gap = gap;
}

void
judge_reported_flush(struct world *w, struct node *n)
{
	unsigned flushes = 0;

	for (int c = 0; c < w->judge.count; c++)
		flushes += w->judge.changes[c].kind == FLUSH ? 1 + w->plan.redelete : 0;
	if (++n->reported_flushes > flushes && w->plan.weather == CALM && !w->plan.has_skew)
		find(w, HARM_FLUSHED, "a client's flush is applied twice on node", n->id);
}

static void
compare(struct world *w, unsigned key, const struct value *a, const struct value *b)
{
	const struct session *s = &w->judge.sessions[key];

	if (is_live(w, a) && is_live(w, b) && a->history != b->history)
		find(w, HARM_DIVERGED, "regions have different values of key", key);
	if (is_live(w, a) != is_live(w, b) && w->plan.weather == CALM &&
	    (!s->is_disturbed || !s->is_edited))
		find(w, HARM_MISSED, "a region lacks key", key);
}

/* Nothing has failed for a while, and all changes have arrived. */
void
judge_end(struct world *w)
{
	const struct judge *j = &w->judge;

	for (unsigned key = 0; key < KEYS && w->plan.shares_values; key++) {
		const struct session *s = &j->sessions[key];
		const struct value *first = &primary_of(&w->regions[0], key)->items[key];
		bool is_shared = (j->of_key[key] & j->lost) == 0 && s->last != NO_CHANGE;

		for (int c = 0; c < j->count; c++)
			if (j->of_key[key] & BIT(c))
				is_shared &= is_followed_by_all(w, j->changes[c].region);
		for (unsigned a = 0; a < w->plan.regions && is_shared; a++)
			compare(w, key, &primary_of(&w->regions[a], key)->items[key],
			    &primary_of(&w->regions[(a + 1) % w->plan.regions], key)->items[key]);
		if (is_shared && w->plan.weather == CALM && !is_live(w, first) &&
		    (!s->is_edited || (!s->is_disturbed && j->changes[s->last].kind == SET)))
			find(w, HARM_MISSED, "no set has won key", key);
	}
}

/* t/membership/judge_history.c: see judge_history.h. */
#include "t/membership/judge_history.h"

#include <stdarg.h>
#include <stdio.h>

/* Replication over healthy links takes no longer than this. */
#define MOMENT (20 * MILLISECOND)

/* With --durable --sync=second, a failure undoes no older write. */
#define SYNC_WINDOW (2 * SECOND)

/* Expiry counts whole seconds on each node's clock, and again after a restart. */
#define EXPIRY_GRAIN (2 * SECOND)

/* A node may go on retrying a write for so long after its client has gone (--failover-wait). */
#define ABANDONED (2500 * MILLISECOND)

#define FOR_WRITES(w, h, key)                                                                      \
	for (struct write *w = &(h)->writes[(h)->last[key]]; (w) != (h)->writes;                   \
	     (w) = &(h)->writes[(w)->before])

static const char *const kinds[] = {"set", "delete", "flush", "touch", "incr"};

/* ---------------------------------------------------------------- what happens */

void
write_history_init(struct write_history *h, const struct whole_options *options)
{
	*h = (struct write_history){.options = options,
	    .count = 1,
	    .room = 512,
	    .troubled_since = NEVER,
	    .undecided_since = NEVER};
	h->writes = malloc(h->room * sizeof(*h->writes));
	ASSERT(h->writes != NULL);
}

void
write_history_fini(struct write_history *h)
{
	free(h->writes);
}

uint32_t
write_history_add(struct write_history *h, enum write_kind kind, unsigned key, unsigned node,
    int ttl, uint64_t now)
{
	if (h->count == h->room) {
		h->room *= 2;
		h->writes = realloc(h->writes, h->room * sizeof(*h->writes));
		ASSERT(h->writes != NULL);
	}
	h->writes[h->count] = (struct write){.kind = kind,
	    .key = key,
	    .node = node,
	    .ttl = ttl,
	    .before = h->last[key],
	    .period = h->period,
	    .begun = now,
	    .ended = NEVER,
	    .confirmed = NEVER,
	    .troubled = h->troubled_since != NEVER,
	    .failures = now < h->unnoticed_until || h->votes_lost ? h->failures : 0};
	h->last[key] = h->count;
	return h->count++;
}

void
write_history_fault(struct write_history *h, unsigned failures, bool noticed, uint64_t now)
{
	if (h->troubled_since == NEVER)
		h->troubled_since = now;
	if (h->undecided_since == NEVER)
		h->undecided_since = now;
	if (!noticed)
		h->unnoticed_until = now + TWO_LEASES;
	h->failures = failures;
	for (struct write *w = h->writes + 1; w < h->writes + h->count; w++) {
		w->troubled = true;
		w->failures = failures > w->failures ? failures : w->failures;
	}
}

void
write_history_votes_lost(struct write_history *h, unsigned failures)
{
	h->votes_lost = true;
	h->failures = failures;
	for (struct write *w = h->writes + 1; w < h->writes + h->count; w++)
		w->failures = failures > w->failures ? failures : w->failures;
}

void
write_history_failover(struct write_history *h, unsigned node, uint32_t keys, uint64_t now)
{
	const uint64_t window = h->options->sync_second ? SYNC_WINDOW : MOMENT;

	if (h->undecided_since == NEVER)
		return;
	for (struct write *w = h->writes + 1; w < h->writes + h->count; w++) {
		/* Writes stop soon after a disk fails, and the last ones stay unsynced meanwhile. */
		bool stuck = h->options->sync_second && w->ended <= h->undecided_since + window;
		bool recent = w->ended == NEVER ||
		    ((stuck || w->ended + THREE_LEASES >= now) &&
			w->ended + window >= h->undecided_since);

		w->in_failover |=
		    recent && (w->kind == WRITE_FLUSH ? w->node == node : keys >> w->key & 1);
	}
}

void
write_history_decided(struct write_history *h)
{
	h->undecided_since = NEVER;
}

void
write_history_settle(struct write_history *h, uint64_t now)
{
	h->troubled_since = h->undecided_since = NEVER;
	h->unnoticed_until = h->failures = 0;
	h->votes_lost = false;
	h->period++;
	for (struct write *w = h->writes + 1; w < h->writes + h->count; w++)
		if (w->ended == NEVER)
			w->ended = now + ABANDONED;
}

/* ---------------------------------------------------------------- values */

static bool __attribute__((format(printf, 2, 3)))
complain(struct write_history *h, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	(void)vsnprintf(h->complaint, sizeof(h->complaint), format, args);
	va_end(args);
	return false;
}

/* Whether A has certainly taken effect before B, if at all. */
static bool
precedes(const struct write *a, const struct write *b)
{
	return a->begun == b->begun ? a < b && a->acknowledged : a->ended < b->begun;
}

/* Replies are judged in order, so an acknowledged write of R's pipeline was sent before R. */
static bool
must_see(const struct read *r, const struct write *w)
{
	return w->acknowledged && (w->ended < r->begun || w->begun == r->begun);
}

static bool
is_sent_after(const struct write_history *h, const struct write *w, const struct read *r)
{
	return w->begun == r->begun && w > &h->writes[r->behind];
}

static bool
comes_between(const struct write *w, const struct write *earlier, const struct read *r)
{
	return precedes(earlier, w) && must_see(r, w);
}

/* Returns the exception under which R may fail to see W. */
static enum history_exception
exception_for(const struct write_history *h, const struct write *w, const struct read *r)
{
	unsigned copies = w->confirmed < r->begun ? w->copies : 0;
	bool everywhere = copies > 0 && (h->options->durable || copies >= h->options->replicas);

	if (w->in_failover && !everywhere && (copies == 0 || w->failures > copies))
		return HISTORY_FAILOVER;
	if (r->lost_link && !everywhere && (!r->at_primary || w->kind == WRITE_FLUSH))
		return HISTORY_LOST_LINK;
	return r->no_quorum ? HISTORY_NO_QUORUM : HISTORY_NO_EXCEPTION;
}

/* Whether a touch that R must see has replaced the expiry that W gave. */
static bool
is_touched_since(const struct write_history *h, const struct write *w, const struct read *r)
{
	if (w->kind == WRITE_SET && w->in_failover && w->confirmed == NEVER && !h->options->durable)
		return false;
	FOR_WRITES(touch, h, r->key)
		if (touch->kind == WRITE_TOUCH && comes_between(touch, w, r) &&
		    exception_for(h, touch, r) == HISTORY_NO_EXCEPTION)
			return true;
	return false;
}

static bool
may_last_until(const struct write *w, uint64_t time)
{
	return w->ttl == 0 || w->ended == NEVER ||
	    w->ended + (uint64_t)(w->ttl > 0 ? w->ttl : 0) * SECOND + EXPIRY_GRAIN >= time;
}

static bool
has_expired(const struct write_history *h, const struct write *set, const struct read *r)
{
	FOR_WRITES(w, h, r->key)
		if ((w == set || (w->kind == WRITE_TOUCH && w->ended > set->begun)) &&
		    may_last_until(w, r->begun) && !is_touched_since(h, w, r))
			return false;
	return true;
}

bool
write_history_allows(struct write_history *h, const struct read *r, uint32_t id, uint64_t now)
{
	enum history_exception exception = HISTORY_NO_EXCEPTION;
	struct write *set = &h->writes[id < h->count ? id : 0];

	if (set == h->writes || set->key != r->key || set->kind != WRITE_SET)
		return complain(h, "invented: nobody has set k%u to #%u", r->key, id);
	if (is_sent_after(h, set, r))
		return complain(
		    h, "reordered: k%u is #%u, which was sent after the read", r->key, id);
	FOR_WRITES(w, h, r->key) {
		if (w->kind > WRITE_FLUSH || !comes_between(w, set, r))
			continue;
		if ((exception = exception_for(h, w, r)) == HISTORY_NO_EXCEPTION)
			return complain(h, "stale: k%u is #%u after the %s #%td", r->key, id,
			    kinds[w->kind], w - h->writes);
	}
	if (has_expired(h, set, r))
		return complain(h, "expired: k%u is #%u after its expiry", r->key, id);
	if (exception != HISTORY_NO_EXCEPTION)
		h->excepted[exception]++;
	/* The set has taken effect, so later writes supersede it. */
	if (set->ended > now)
		set->ended = now;
	return true;
}

/* ---------------------------------------------------------------- misses */

/* Whether W can have left its key without an item by NOW. */
static bool
may_remove(const struct write_history *h, const struct write *w, uint64_t now)
{
	bool stores = w->kind == WRITE_SET || w->kind == WRITE_INCR;

	if (w->kind == WRITE_DELETE || w->kind == WRITE_FLUSH || w->ttl < 0)
		return true;
	if (w->ttl > 0 && w->begun + (uint64_t)w->ttl * SECOND <= now + EXPIRY_GRAIN)
		return true;
	/* A node that has no memory for a write drops the item before it. */
	return stores && h->options->small_memory && !h->options->durable &&
	    (!w->acknowledged || (w->troubled && w->copies < h->options->replicas));
}

static bool
may_be_lost(const struct write_history *h, const struct write *set, const struct read *r)
{
	unsigned survives = h->n_failures || set->copies == 0 ? set->copies : 1;

	return set->confirmed < r->begun ? set->failures > survives : set->troubled;
}

/* Without voters, a partitioned node flushes when it reconnects. */
static bool
may_flush_late(const struct write_history *h, const struct write *w, const struct write *set)
{
	return h->options->replicas == 0 && w->kind == WRITE_FLUSH && w->troubled &&
	    set->troubled && w->period == set->period;
}

static bool
may_be_removed(
    const struct write_history *h, const struct write *set, const struct read *r, uint64_t now)
{
	FOR_WRITES(w, h, set->key)
		if ((!precedes(w, set) || may_flush_late(h, w, set)) && !is_sent_after(h, w, r) &&
		    may_remove(h, w, now))
			return true;
	return h->evicted[set->key] > set->begun;
}

bool
write_history_allows_miss(struct write_history *h, const struct read *r, uint64_t now)
{
	if (h->options->replicas == 0 && h->troubled_since != NEVER)
		return true;
	FOR_WRITES(w, h, r->key) {
		if (w->kind != WRITE_SET || !must_see(r, w) || may_be_lost(h, w, r))
			continue;
		/* What can have removed this set can have removed the earlier ones too. */
		if (r->no_quorum || may_be_removed(h, w, r, now))
			break;
		return complain(h, "lost: k%u misses after the set #%td", r->key, w - h->writes);
	}
	return true;
}

/* ---------------------------------------------------------------- printing */

static void
print_write(const struct write_history *h, const struct write *w)
{
	(void)fprintf(stderr, "%6" PRIu64 " ms  #%td %s at %c", w->begun / MILLISECOND,
	    w - h->writes, kinds[w->kind], 'a' + w->node);
	if (w->ttl != 0)
		(void)fprintf(stderr, ", TTL %d", w->ttl);
	if (w->acknowledged)
		(void)fprintf(stderr, ", acknowledged at %" PRIu64 " ms", w->ended / MILLISECOND);
	if (w->confirmed != NEVER)
		(void)fprintf(stderr, ", on %u replicas", w->copies);
	(void)fprintf(stderr, ", %u failures since%s\n", w->failures,
	    w->in_failover ? ", during a failover" : "");
}

void
write_history_print(const struct write_history *h, unsigned key)
{
	(void)fprintf(stderr, "writes of k%u:\n", key);
	for (const struct write *w = h->writes + 1; w < h->writes + h->count; w++)
		if (w->key == key)
			print_write(h, w);
}

/* server/core/client_share.c: see client_share.h. */
#include "server/core/client_share.h"

#include "base/atomics.h"
#include "server/core/counters.h"
#include "server/core/latency.h"

/* In the memcached protocols, the kind OTHER is that of the commands without a key. */
static uint64_t
executed(struct latency_history *latency)
{
	struct latency_figures figures;
	uint64_t rows = UINT64_C(1) << LATENCY_CLASS(LATENCY_RESP, LATENCY_OTHER);

	for (unsigned class = 0; class < LATENCY_CLASSES; class ++) {
		const unsigned kind = class % LATENCY_KINDS;

		if (kind != LATENCY_OTHER && kind != LATENCY_FORWARDED_READ &&
		    kind != LATENCY_FORWARDED_CHANGE)
			rows |= UINT64_C(1) << class;
	}
	latency_figures_of(latency, rows, LATENCY_ALL, &figures);
	return figures.count;
}

/* Acquire pairs with the release in store_count: a reader that has seen a reset also sees a total
 * that is at least as high. */
static struct client_count
load_count(const struct client_count *count)
{
	return (struct client_count){load_acquire(&count->local), load_acquire(&count->forwarded)};
}

static void
store_count(struct client_count *to, struct client_count count)
{
	store_release(&to->local, count.local);
	store_release(&to->forwarded, count.forwarded);
}

static struct client_count
since(struct client_count now, struct client_count before)
{
	return (struct client_count){now.local - before.local, now.forwarded - before.forwarded};
}

void
client_share_second(
    struct client_share *s, struct latency_history *latency, const struct counters *sum)
{
	const uint64_t local = executed(latency) - sum->surplus - sum->forwarded_in -
	    sum->shared_reads + sum->planned_here;
	struct client_count now = load_count(&s->total);

	/* The terms are not raised together, and a peer's request may be refused without running. */
	if ((int64_t)(local - now.local) > 0)
		now.local = local;
	now.forwarded = sum->forwarded_out + sum->shared_reads + sum->planned_away;
	store_count(&s->total, now);
	store_count(&s->recent, since(now, s->history[s->oldest]));
	s->history[s->oldest] = now;
	s->oldest = (s->oldest + 1) % CLIENT_SHARE_SECONDS;
}

void
client_share_reset(struct client_share *s)
{
	store_count(&s->reset, load_count(&s->total));
}

struct client_count
client_share_total(const struct client_share *s)
{
	const struct client_count reset = load_count(&s->reset);

	return since(load_count(&s->total), reset);
}

struct client_count
client_share_recent(const struct client_share *s)
{
	return load_count(&s->recent);
}

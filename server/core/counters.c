/* server/core/counters.c: see counters.h.
 *
 * A reset cannot set a counter to 0, because its worker may be adding to it. It notes the value of each counter in the
 * baseline, which readers subtract. A reader loads the baseline first, with acquire, which pairs with the release in
 * the reset. In the other order a reset in between would make the difference negative.
 */
#include "server/core/counters.h"

#include <stdlib.h>

#include "base/assert.h"
#include "server/core/accept.h"
#include "server/core/client_share.h"
#include "server/core/logins.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/journal/journal.h"
#include "server/settings/settings.h"

struct counter_baseline {
	struct counters counters;
	struct accept_stats accept;
	uint64_t saved; /* atomic: the changes at the last snapshot */
	uint64_t snapshots;
	struct client_share client_share;
};

struct counter_baseline *
counter_baseline_new(void)
{
	return calloc(1, sizeof(struct counter_baseline));
}

/* Sets *SUM to the sums of all workers' counters since the start. */
static void
sum_all(const struct server *server, struct counters *sum)
{
	*sum = (struct counters){0};
	for (uint32_t i = 0; i < server->worker_count; i++) {
		const struct counters *from = &server->workers[i]->counters;

#define COUNTER(name, unit, text) sum->name += load_relaxed(&from->name);
#include "server/core/tbl/counters.h"
#undef COUNTER
	}
	if (server->logins != NULL)
		logins_add_counters(server->logins, sum);
}

void
counters_sum(const struct server *server, struct counters *sum)
{
	const struct counters *base = &server->baseline->counters;
	struct counters before;

#define COUNTER(name, unit, text) before.name = load_acquire(&base->name);
#include "server/core/tbl/counters.h"
#undef COUNTER
	sum_all(server, sum);
#define COUNTER(name, unit, text) sum->name -= before.name;
#include "server/core/tbl/counters.h"
#undef COUNTER
}

void
counters_reset(struct server *server)
{
	struct counters *base = &server->baseline->counters;
	struct accept_stats *accept_base = &server->baseline->accept, accept_now;
	struct counters now;

	sum_all(server, &now);
#define COUNTER(name, unit, text) store_release(&base->name, now.name);
#include "server/core/tbl/counters.h"
#undef COUNTER
	client_share_reset(&server->baseline->client_share);
	if (server->acceptor == NULL)
		return;
	acceptor_stats(server->acceptor, &accept_now);
	store_release(&accept_base->rejected, accept_now.rejected);
	store_release(&accept_base->disabled_num, accept_now.disabled_num);
}

static void
add_changes(void *sum, struct worker *w)
{
	const struct counters *c = &w->counters;

	*(uint64_t *)sum += load_relaxed(&c->cmd_set) - load_relaxed(&c->unchanged) +
	    load_relaxed(&c->created) + load_relaxed(&c->delete_hits) +
	    load_relaxed(&c->touch_hits) + load_relaxed(&c->incr_hits) +
	    load_relaxed(&c->decr_hits);
}

/* The counters of one write are not raised together, so the sum can go back for a moment. */
uint64_t
counters_unsaved(const struct server *server)
{
	uint64_t sum = -load_relaxed(&server->baseline->saved);

	for (uint32_t i = 0; i < server->worker_count; i++)
		add_changes(&sum, server->workers[i]);
	return (int64_t)sum > 0 ? sum : 0;
}

uint64_t
counters_changes(const struct server *server)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < server->worker_count; i++) {
		const struct counters *c = &server->workers[i]->counters;

		add_changes(&sum, server->workers[i]);
		sum += load_relaxed(&c->cmd_flush) + load_relaxed(&c->cmd_flush_prefix);
	}
	return sum;
}

static void
add_requests(void *context, struct worker *w)
{
	struct counters *sum = context;

	sum->surplus += load_relaxed(&w->counters.surplus);
	sum->planned_here += load_relaxed(&w->counters.planned_here);
	sum->planned_away += load_relaxed(&w->counters.planned_away);
	sum->forwarded_in += load_relaxed(&w->counters.forwarded_in);
	sum->forwarded_out += load_relaxed(&w->counters.forwarded_out);
	sum->shared_reads += load_relaxed(&w->counters.shared_reads);
}

static void
update_client_share(struct server *server)
{
	struct counters sum = {0};
	uint32_t number = 0;

	while (latency_with_worker(server->latency, number, add_requests, &sum))
		number++;
	if (number == server->settings->threads)
		client_share_second(&server->baseline->client_share, server->latency, &sum);
}

const struct client_share *
counters_client_share(const struct server *server)
{
	return &server->baseline->client_share;
}

/* The caller's thread outlives the workers. */
void
counters_second(struct server *server)
{
	struct journal_stats journal = {0};
	uint32_t number = 0;
	uint64_t sum = 0;

	update_client_share(server);
	if (server->journal != NULL)
		journal_stats(server->journal, &journal);
	if (journal.snapshots == server->baseline->snapshots)
		return;
	while (latency_with_worker(server->latency, number, add_changes, &sum))
		number++;
	store_relaxed(&server->baseline->saved, sum);
	server->baseline->snapshots = journal.snapshots;
}

void
counters_accept(const struct server *server, struct accept_stats *stats)
{
	const struct accept_stats *base = &server->baseline->accept;
	uint64_t rejected = load_acquire(&base->rejected);
	uint64_t disabled_num = load_acquire(&base->disabled_num);

	*stats = (struct accept_stats){0};
	if (server->acceptor == NULL)
		return;
	acceptor_stats(server->acceptor, stats);
	ASSERT(stats->rejected >= rejected && stats->disabled_num >= disabled_num);
	stats->rejected -= rejected;
	stats->disabled_num -= disabled_num;
}

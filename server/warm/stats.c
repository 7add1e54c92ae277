/* server/warm/stats.c: `stats warm`. */
#include "server/stats/stats.h"

#include "base/atomics.h"
#include "server/core/worker.h"
#include "server/warm/impl.h"

static struct trust_source
trust_of(struct warm *warm, unsigned source)
{
	struct trust_source copy;

	lock_take(&warm->lock);
	copy = warm->trust.sources[source];
	lock_release(&warm->lock);
	return copy;
}

/* Nothing is stored until the other nodes have confirmed that warming goes on. */
static enum trust_phase
shown_phase(struct trust_source trusted)
{
	const enum trust_phase phase = trust_phase(trusted.state);

	return phase == TRUST_WARMING && !trusted.agreed ? TRUST_WAITING : phase;
}

static void
tell_source(struct warm *warm, const struct warm_source *s, struct stats_sink *sink)
{
	static const char *const names[TRUST_PHASES] = {"waiting", "warming", "stopped"};
	const struct stats_label of_server = {"server", slice_of_string(s->address->address)};
	const struct stats_label *label = &of_server;
	const struct trust_source trusted = trust_of(warm, s->index);
	const enum trust_phase phase = shown_phase(trusted);

	STAT_TEXT(state, TEXT, "", slice_of_string(names[phase]), "waiting, warming or stopped");
	if (phase == TRUST_STOPPED)
		STAT_TEXT(reason, TEXT, "", slice_of_string(warm_reason_text(trusted.reason)),
		    "why warming has stopped");
	STAT(up, GAUGE, "flag", !load_relaxed(&s->down), "0 if the old server does not respond");
	STAT(failures, COUNTER, "keys", load_relaxed(&s->failures),
	    "invalidations that have failed on this old server");
}

static void
tell_counters(const struct warm_counters *c, struct stats_sink *sink)
{
	const uint64_t past_fetches = load_relaxed(&c->past_fetches[0]);
	const uint64_t past_hits = load_relaxed(&c->past_hits[0]);
	const uint64_t hits = load_relaxed(&c->hits), fetches = load_relaxed(&c->fetches);
	const struct stats_label *label = NULL;
	char ratio[32];

	(void)snprintf(ratio, sizeof(ratio), "%.4f",
	    fetches > past_fetches ? (double)(hits - past_hits) / (double)(fetches - past_fetches)
				   : 0.0);
	STAT_TEXT(hit_ratio, GAUGE, "ratio", slice_of_string(ratio),
	    "share of the last 30 to 60 seconds' fetches that the old pool had an item for");
	STAT(fetches, COUNTER, "keys", fetches,
	    "missing keys that were requested from the old pool");
	STAT(hits, COUNTER, "keys", hits, "fetches that returned an item");
	STAT(fetch_failures, COUNTER, "keys", load_relaxed(&c->fetch_failures),
	    "fetches that failed or timed out");
	STAT(invalidations, COUNTER, "keys", load_relaxed(&c->invalidations),
	    "written or deleted keys that were to be deleted in the old pool");
	STAT(invalidation_failures, COUNTER, "keys", load_relaxed(&c->invalidation_failures),
	    "invalidations that failed or timed out");
}

void
warm_tell_stats(struct conn *c, struct stats_sink *sink)
{
	struct warm *warm = c->worker->server->warm;
	const struct stats_label *label = NULL;
	unsigned in_phase[TRUST_PHASES] = {0}, down = 0;

	for (unsigned i = 0; i < warm->count; i++) {
		in_phase[shown_phase(trust_of(warm, i))]++;
		down += load_relaxed(&warm->sources[i].down);
	}
	STAT(servers, GAUGE, "servers", warm->count, "old servers in --warm-from");
	STAT(servers_warming, GAUGE, "servers", in_phase[TRUST_WARMING],
	    "old servers whose items may be fetched");
	STAT(servers_stopped, GAUGE, "servers", in_phase[TRUST_STOPPED],
	    "old servers that may have stale items, and are not fetched from");
	STAT(servers_down, GAUGE, "servers", down, "old servers that do not respond");
	tell_counters(&warm->counters, sink);
	for (unsigned i = 0; i < warm->count; i++)
		tell_source(warm, &warm->sources[i], sink);
}

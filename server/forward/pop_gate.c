/* server/forward/pop_gate.c: see pop_gate.h. */
#include "server/forward/pop_gate.h"

#include "server/command/delivery.h"
#include "server/core/durable.h"
#include "server/forward/sync.h"
#include "server/replicate/prospect.h"
#include "server/replicate/wait.h"
#include "server/settings/settings.h"

/* A delayed pop asks at every tick. After so long a pause, the next wait has another cause. */
#define FORGET_MS 500u

enum ruling { POP_RUNS, POP_WAITS, POP_IS_REFUSED };

static enum ruling
rule(struct worker *w, const struct store_key *key)
{
	struct pop_wait *wait = &w->cluster->forward->pop_gate.waits[key->hash % POP_GATE_WAITS];
	const struct settings *s = w->server->settings;
	uint64_t now;

	if (!sync_is_on(w) || !delivery_is_guarded(w))
		return POP_RUNS;
	if (prospect_is_good(w->cluster->replicate, key, sync_replicas_needed(w))) {
		wait->since = 0;
		return POP_RUNS;
	}
	now = link_now(w);
	if (wait->since == 0 || now - wait->last > FORGET_MS)
		wait->since = now;
	wait->last = now;
	if (DURABLE_OPTION(POP_WAITS, s) && now - wait->since < s->failover_wait)
		return POP_WAITS;
	replicate_want_replica(w);
	return POP_IS_REFUSED;
}

bool
pop_gate_delays(struct worker *w, const struct store_key *key)
{
	return rule(w, key) == POP_WAITS;
}

bool
pop_gate_refuses(struct worker *w, const struct store_key *key)
{
	return rule(w, key) == POP_IS_REFUSED;
}

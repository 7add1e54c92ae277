/* server/replicate/trace.c: see trace.h. */
#include "server/replicate/trace.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "base/log_limit.h"
#include "server/replicate/state.h"

void
trace_name_peer(struct replicate *r, uint64_t id, struct slice name)
{
	struct replicate_peer *peer = replicate_peer_get(r, id);

	if (peer == NULL)
		return;
	lock_take(&r->lock);
	if (!load_relaxed(&peer->has_name)) {
		(void)snprintf(peer->name, sizeof(peer->name), "%.*s", (int)name.len, name.ptr);
		store_release(&peer->has_name, true);
	}
	lock_release(&r->lock);
}

void
trace_peer(const struct replicate_peer *peer, const char *decision, const char *why)
{
	if (!log_limit_admits((uintptr_t)why))
		return;
	if (load_acquire(&peer->has_name))
		log_debug("replication with %s: %s: %s", peer->name, decision, why);
	else
		log_debug("replication with node ID %" PRIu64 ": %s: %s", peer->id, decision, why);
}

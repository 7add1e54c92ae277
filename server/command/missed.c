/* server/command/missed.c: see missed.h. */
#include "server/command/missed.h"

#include "server/command/command.h"
#include "server/core/region_hooks.h"
#include "slab/sharing.h"

_Thread_local uint64_t missed_ttl_ms;

/* An item that has arrived meanwhile is later than the command, and stays. */
void
missed_edit(struct worker *w, const struct store_key *key)
{
	if (store_shares_values(w->store, key))
		(void)command_remove_missing(w, key);
}

void
missed_expiry(struct worker *w, const struct store_key *key, uint64_t at)
{
	uint64_t now;

	if (at == 0 || quota_rules(w->store) == NULL)
		return;
	if (at <= (now = store_clock_ms(w->store))) {
		command_remove_in_regions(w, key);
		return;
	}
	missed_ttl_ms = at - now;
	missed_edit(w, key);
	missed_ttl_ms = 0;
}

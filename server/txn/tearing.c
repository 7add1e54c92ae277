/* server/txn/tearing.c: finds the transactions of which a failure could leave a part.
 *
 * The rule looks at hash tags, not at primaries. Two keys of one primary can have different
 * replicas, and what is refused must not depend on the present members.
 */
#include "server/settings/settings.h"
#include "server/txn/impl.h"

void
txn_note_untearable(struct txn *t, bool is_untearable)
{
	t->is_untearable = is_untearable;
}

void
txn_note_convoy(struct txn *t)
{
	t->is_convoy = true;
}

bool
txn_may_tear(const struct worker *w)
{
	return load_relaxed(&w->server->settings->ungrouped_transactions);
}

bool
txn_check_groups(struct txn *t)
{
	const struct cluster_worker *cw = t->worker->cluster;

	if (cw == NULL || t->is_untearable || txn_key_count(t) < 2)
		return true;
	for (; t->compared < txn_key_count(t) && !t->can_tear; t->compared++) {
		if ((txn_key_at(t, t->compared)->use & (USE_WRITES | USE_GUARD)) != USE_WRITES)
			continue;
		if (t->first_written == 0)
			t->first_written = t->compared + 1;
		else
			t->can_tear = !topology_are_grouped(cw->topology,
			    txn_key_name(t, t->first_written - 1), txn_key_name(t, t->compared));
	}
	return !t->can_tear || txn_may_tear(t->worker);
}

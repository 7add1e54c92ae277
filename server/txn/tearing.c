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
	t->tearing.state = is_untearable ? TEARING_EXEMPT : TEARING_NOT_FOUND;
}

bool
txn_can_tear(const struct txn *t)
{
	return t->tearing.state == TEARING_POSSIBLE;
}

void
txn_forbid_tearing(struct txn *t)
{
	t->options.forbids_tearing = true;
}

void
txn_note_convoy(struct txn *t)
{
	t->options.is_convoy = true;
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
	struct txn_tearing *tearing = &t->tearing;

	if (cw == NULL || tearing->state == TEARING_EXEMPT || txn_key_count(t) < 2)
		return true;
	while (tearing->compared < txn_key_count(t) && tearing->state == TEARING_NOT_FOUND) {
		const size_t key = tearing->compared++;

		if ((txn_key_at(t, key)->use & (USE_WRITES | USE_GUARD)) != USE_WRITES)
			continue;
		if (tearing->first_written == 0)
			tearing->first_written = key + 1;
		else if (!topology_are_grouped(cw->topology,
			     txn_key_name(t, tearing->first_written - 1), txn_key_name(t, key)))
			tearing->state = TEARING_POSSIBLE;
	}
	if (tearing->state == TEARING_NOT_FOUND)
		return true;
	return !t->options.forbids_tearing && txn_may_tear(t->worker);
}

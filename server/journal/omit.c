/* server/journal/omit.c: leaves the pools with journal=no out of the log.
 *
 * After a start or a change of the table, the log may still have items of such a pool. So each write
 * to the pool logs a REMOVE at first, and the saver *purges* the log: it walks the store and logs a
 * REMOVE for each item of the pool. The log has no item that the store lacks, so it then has none of
 * the pool, and writes log nothing until the table changes. A load needs no table.
 *
 * The table is read under the key's stripe lock. A writer that saw an older table has therefore
 * appended its record before the walk reaches the key.
 *
 * A load cannot tell that an unfinished group has changed a key without a record. So after a change
 * of the table, the saver copies nothing until the groups with such changes have ended. */
#include "server/journal/impl.h"

#define WALK_CALLS 8 /* in one step */

static void
note_omission(struct omissions *o, uint64_t serial)
{
	uint64_t seen = load_relaxed(&o->since);

	while ((seen == 0 || seen > serial) &&
	    !__atomic_compare_exchange_n(
		&o->since, &seen, serial, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		;
}

/* The load of PURGED pairs with the release in omit_purge, so journal_position covers the purge. */
enum omit_verdict
omit_judge_by(struct journal *j, const struct quota_rules *rules, const struct store_key *key)
{
	if (quota_is_journaled(rules, slice_of(key->data, key->len)))
		return OMIT_NOTHING;
	note_omission(&j->omissions, rules->serial);
	return load_acquire(&j->omissions.purged) == rules->serial ? OMIT_RECORD : OMIT_VALUE;
}

void
omit_write(struct journal *j)
{
	struct journal_part *g = journal_current_part();

	if (g != NULL && g->omitted == NULL) {
		g->omitted = &j->omitted_groups;
		(void)add_relaxed(g->omitted, 1);
	}
}

/* The load pairs with the release at the end of a group, so a copy follows the group's COMMIT. */
bool
omit_delays_copies(const struct journal *j)
{
	const struct quota_rules *rules = quota_rules(j->store);
	const uint64_t purged = load_relaxed(&j->omissions.purged);

	return purged != 0 && (rules == NULL || rules->serial != purged) &&
	    load_acquire(&j->omitted_groups) > 0;
}

/* Under a new table, omitted items may belong into the log. */
bool
omit_follow_table(struct journal *j)
{
	const uint64_t since = load_acquire(&j->omissions.since);
	const struct quota_rules *rules = quota_rules(j->store);

	if (since != 0 && (rules == NULL || rules->serial != since)) {
		store_relaxed(&j->omissions.since, 0);
		store_relaxed(&j->has_holes, true);
		if (journal_is_strict(j))
			journal_snapshot(j);
	}
	if (rules == NULL || rules->serial == j->omissions.purged || j->settling ||
	    quota_table_journals_all(&rules->table))
		return false;
	if (j->saver.purge_serial != rules->serial)
		j->saver.purge_cursor = 0;
	j->saver.purge_serial = rules->serial;
	return true;
}

static void
visit(void *j, const struct store_key *key, const struct store_view *view, int slab_class UNUSED)
{
	if (omit_judge(j, key) == OMIT_VALUE)
		journal_append(j,
		    &(struct logfile_record){.kind = LOGFILE_REMOVE,
			.cause = LOGFILE_BY_EVICTION,
			.seqno = store_view_seqno(view),
			.key = slice_of(key->data, key->len)});
}

/* If the table has changed during this step, PURGED names an old table and has no effect. */
void
omit_purge(struct journal *j)
{
	for (int i = 0; i < WALK_CALLS; i++)
		if (!store_walk(j->store, &j->saver.purge_cursor, visit, j)) {
			j->saver.purge_cursor = 0;
			if (omit_delays_copies(j))
				return;
			store_relaxed(&j->omissions.purged_at, store_clock(j->store));
			store_release(&j->omissions.purged, j->saver.purge_serial);
			return;
		}
}

/* ringctl/backup/retention.c: see retention.h. */
#include "ringctl/backup/retention.h"

#include "ringctl/progress.h"

#define DROP_BYTES_MIN (UINT64_C(64) << 10)

/* A queue is one item however long it is, and exists again soon after a flush. So bytes count too,
 * with a wider margin, because they vary more. */
bool
retention_is_sharp_drop(struct backup_totals before, struct backup_totals after)
{
	if (before.items > 0 && after.items <= before.items / 2)
		return true;
	return before.bytes >= DROP_BYTES_MIN && after.bytes <= before.bytes / 10;
}

void
retention_report_drop(
    struct backup_totals before, struct backup_totals after, const char *kept, json_t *result)
{
	char items[2][HUMAN_MAX], bytes[2][HUMAN_MAX];

	progress_note(
	    "warning: a sharp drop from %s item%s (%s) to %s (%s). If that is a loss, restore %s",
	    human_count(items[0], before.items), before.items == 1 ? "" : "s",
	    human_bytes(bytes[0], before.bytes), human_count(items[1], after.items),
	    human_bytes(bytes[1], after.bytes), kept);
	(void)json_object_set_new(result, "dropped_from",
	    json_pack("{s:I, s:I}", "items", (json_int_t)before.items, "bytes",
		(json_int_t)before.bytes));
}

static bool
supersedes(const struct catalog_entry *later, const struct catalog_entry *e)
{
	return later->precedes_drop && !later->is_damaged &&
	    !retention_is_sharp_drop(e->totals, later->totals);
}

void
retention_limit_drops(struct catalog *c)
{
	for (size_t i = 0; i < c->count; i++) {
		struct catalog_entry *e = &c->entries[i];
		unsigned successors = 0;

		for (size_t later = i + 1; later < c->count && e->precedes_drop; later++) {
			successors += supersedes(&c->entries[later], e);
			e->precedes_drop = successors < RETENTION_DROPS;
		}
	}
}

/* Returns the index of the first entry that is at most SECONDS old. All later entries are younger,
 * whatever the clock said when they were written. */
static size_t
first_young(const struct catalog *c, uint64_t seconds, uint64_t now)
{
	for (size_t i = 0; i < c->count; i++)
		if (c->entries[i].created <= now && now - c->entries[i].created <= seconds)
			return i;
	return c->count;
}

void
retention_select(struct catalog *c, struct keep keep, uint64_t now)
{
	const size_t young = first_young(c, keep.seconds, now);
	uint64_t newer = 0;

	if (keep.count == 0 && keep.seconds == 0)
		return;
	for (size_t i = c->count; i-- > 0;) {
		struct catalog_entry *e = &c->entries[i];
		const bool stays_by_count = newer == 0 || newer < keep.count;
		const bool stays_by_age = keep.seconds > 0 && (i >= young || e->created > now);

		if (e->is_damaged || e->precedes_drop)
			continue;
		e->is_obsolete = !stays_by_count && !stays_by_age;
		newer++;
	}
}

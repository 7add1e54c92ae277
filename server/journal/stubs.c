/* server/journal/stubs.c: logs and loads the items whose values are on flash (slab/flash/stubs.h).
 *
 * A stub's record is a PUT of the type LOGFILE_STUB. It replaces the key's earlier records, so that a
 * load needs no more memory than the server had. The stub's checksum guards the value, so the log and
 * the flash file need no order between them.
 *
 * Earlier releases read the record as a removal, and do not log a later delete of that key. So a stub
 * counts only if all later segments have LOGFILE_KNOWS_STUBS.
 */
#include "slab/flash/stubs.h"
#include "server/journal/replay.h"

/* ---------------------------------------------------------------- logging */

/* The records are small, and they are all that --journal=keys keeps of a cold item. So they may use
 * more of the buffer than values. */
bool
journal_put_stub(
    struct journal *j, const struct store_key *key, const struct store_view *view, uint32_t group)
{
	const struct item_record item = item_record_of(j->store, key, view);
	struct logfile_record r = journal_head_of(j, &item, LOGFILE_BY_SNAPSHOT);
	char bytes[STUB_RECORD_MAX];

	r.type = LOGFILE_STUB;
	r.group = group;
	r.value = slice_of(bytes, stub_encode(j->store, view, bytes));
	if (!buffer_put(&j->buffer, &r, j->buffer.size / 8 * 5))
		return false;
	journal_wake_writer(j);
	return true;
}

/* Without the record, the log still has nothing stale. A change that is not committed cannot move,
 * because its key is locked. */
void
journal_observe_stub(void *journal, const struct store_key *key, const struct store_view *view)
{
	struct journal *j = journal;

	if (j->drops == NULL && omit_judge(j, key) == OMIT_NOTHING &&
	    !journal_put_stub(j, key, view, 0))
		store_relaxed(&j->has_holes, true);
}

/* ---------------------------------------------------------------- loading */

static bool
is_known_later(const struct replay *r)
{
	const struct syncer *all = &r->journal->syncer;

	for (const struct segment *s = all->segments; s < all->segments + all->count; s++)
		if (s->number > r->segment->number && s->has_head && !s->unused &&
		    !(s->head.flags & LOGFILE_KNOWS_STUBS))
			return false;
	return true;
}

/* Earlier records may have the value that the flash file lacks. */
static bool
keep_value(struct replay *r, const struct item_record *item)
{
	struct store_entry entry;
	bool is_kept;

	store_enter_from(r->store, item->key, &entry, STORE_FROM_DISK);
	is_kept = store_entry_has_string(&entry) && store_view_seqno(&entry.view) == item->seqno &&
	    ((entry.view.marks ^ item->marks) & (STORE_STALE | STORE_WON)) == 0;
	if (is_kept)
		store_entry_touch_ms(&entry, item->exptime, item->ms);
	store_leave(&entry);
	return is_kept;
}

void
replay_stub(struct replay *r, const struct item_record *item)
{
	const struct store_head head = item_record_head(item);
	const struct store_former former = item_former(item);
	enum store_result result;

	if (r->stubs_checked != r->segment->number) {
		r->stubs_checked = r->segment->number;
		r->stubs_count = is_known_later(r);
	}
	if (!r->stubs_count) {
		replay_postpone(r, item->key);
		return;
	}
	result = stub_restore(r->store, item->key, &head, &former, item->value);
	if (result == STORE_OK || keep_value(r, item))
		return;
	missing_add(&r->journal->missing, item->key, NULL,
	    result == STORE_NOT_FOUND ? MISSING_FLASH : MISSING_REFUSED);
	replay_postpone(r, item->key);
}

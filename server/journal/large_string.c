/* server/journal/large_string.c: logs edits of strings, and strings that do not fit into one record.
 *
 * A change takes one of three forms. Only the last removes the previous value
 * before the log has the next one.
 *
 *  1. An edit: a DEFERRED that has the changed bytes, or the string's previous name.
 *  2. The whole value, in consecutive parts, if the buffer has room.
 *  3. A plain DEFERRED. With --sync=always, a load ignores it until the saver has logged the value.
 *
 * An edit is of no use without its base. So the saver also follows up on the edit of a string that it
 * owes or is copying. A slot remembers that; keys that share one are only saved more often.
 *
 * Release 0.3.0 reads every DEFERRED of a string as a removal, and 0.4.0 that of a rename. So that
 * a rollback keeps the edited strings, a clean stop logs them whole. */
#include <assert.h>
#include <sys/statvfs.h>

#include "base/log.h"
#include "server/journal/impl.h"
#include "slab/strings/string_edit.h"

/* A stop saves edited strings in batches, and for a limited time. */
#define STOP_BATCH_BYTES ((uint64_t)8 << 20)
#define STOP_SCAN_STEPS  64u
#define STOP_US          (5 * SECOND_US)

static_assert(sizeof(struct logged_edit) + STRING_PATCH_MAX < BUFFER_RECORD_MAX / 4 * 3,
    "an edit is one record");

static struct string_slot *
slot_of(const struct journal *j, const struct store_key *key)
{
	return &j->strings.slots[key->hash % STRING_SLOTS];
}

/* ---------------------------------------------------------------- logging */

static void
read_value(const void *item, size_t offset, char *to, size_t n)
{
	item_record_read(item, offset, to, n);
}

bool
large_string_put(struct journal *j, const struct logfile_record *put,
    const struct item_record *item, size_t limit)
{
	struct logfile_record whole = *put;

	ASSERT(put->kind == LOGFILE_PUT && item->kind == ITEM_STRING);
	whole.size = item->size;
	return !large_string_is_huge(j, item->view) &&
	    buffer_put_read(&j->buffer, &whole, read_value, item, limit);
}

/* The key's stripe orders the accesses that matter: an outdated SAVED_UNTIL only causes a needless
 * copy. */
bool
large_value_is_owed(const struct journal *j, const struct store_key *key)
{
	return load_relaxed(&slot_of(j, key)->deferred) > load_relaxed(&j->strings.saved_until);
}

/* Whether the saver owes the value of KEY, or is copying it. */
static bool
may_lack_base(const struct journal *j, const struct store_key *key)
{
	return large_value_is_owed(j, key) ||
	    load_relaxed(&j->strings.pinned) == (key->hash | HASH_IN_USE);
}

/* As buffer_put, but returns the position behind R, or 0. journal_position will not do: another thread
 * may append at once, and the saver would never reach that later position. */
static uint64_t
put_deferred(struct journal *j, const struct logfile_record *r, size_t limit)
{
	const size_t size = logfile_record_size(r);
	uint64_t position;

	ASSERT(r->kind == LOGFILE_DEFERRED && size <= BUFFER_RECORD_MAX);
	if (!buffer_claim(&j->buffer, size, limit, &position))
		return 0;
	buffer_publish(&j->buffer, position, r, logfile_record_length(r));
	return position + size;
}

void
large_value_defer(struct journal *j, const struct store_key *key, const struct logfile_record *r)
{
	uint64_t end = put_deferred(j, r, j->buffer.capacity);

	if (end == 0) {
		buffer_overflow(&j->buffer);
		end = journal_position(j);
	}
	raise_relaxed(&slot_of(j, key)->deferred, end);
}

void
large_string_note_edit(struct journal *j, const struct store_key *key, uint64_t position)
{
	raise_relaxed(&slot_of(j, key)->edited, position);
}

/* Appends CHANGE of a string with SIZE bytes, whose PUT would be R. Returns as put_deferred. */
static uint64_t
put_edit(struct journal *j, struct logfile_record r, const struct structure_change *change,
    uint32_t size, uint8_t warmth)
{
	const struct logged_edit head = {htole64(r.version), htole32(size), EDIT_IS_PATCH};
	char bytes[sizeof(head) + STRING_PATCH_MAX];

	ASSERT(change->before != 0 && change->edits.len <= STRING_PATCH_MAX);
	memcpy(mempcpy(bytes, &head, sizeof(head)), change->edits.ptr, change->edits.len);
	r.kind = LOGFILE_DEFERRED;
	r.version = change->before;
	r.value = slice_of(bytes, sizeof(head) + change->edits.len);
	r.warmth = warmth;
	return put_deferred(j, &r, j->buffer.size / 2);
}

/* Edits can keep a huge value from being saved, because the saver needs many steps for it. */
bool
large_string_log_edit(
    struct journal *j, const struct store_mutation *m, const struct logfile_record *put)
{
	const struct item_record item = item_record_of(j->store, m->key, m->view);
	const bool has_base = !may_lack_base(j, m->key);
	uint8_t warmth = DEFERRED_HAS_BASE;
	uint64_t end;

	if (j->options.scope != JOURNAL_ALL || (!has_base && put->value.len == item.size))
		return false;
	if (!has_base) {
		if (large_string_put(j, put, &item, load_relaxed(&j->put_limit) / 4))
			return true;
		warmth = large_string_is_huge(j, m->view) ? DEFERRED_IS_OWED : 0;
	}
	if ((end = put_edit(j, *put, m->change, item.size, warmth)) == 0)
		return false;
	if (has_base)
		large_string_note_edit(j, m->key, end);
	else
		raise_relaxed(&slot_of(j, m->key)->deferred, end);
	return true;
}

/* False unless ITEM, whose PUT would be R, is the target of a move whose source the log has. */
static bool
log_move(struct journal *j, const struct item_record *item, struct logfile_record r)
{
	struct buffer room = {0};

	r.kind = LOGFILE_DEFERRED;
	r.warmth = 0;
	journal_move_describe(item, &r, &room);
	if (r.warmth == DEFERRED_HAS_SOURCE) {
		journal_append(j, &r);
		large_string_note_edit(j, item->key, journal_position(j));
	}
	buffer_fini(&room);
	return r.warmth == DEFERRED_HAS_SOURCE;
}

/* Only a change that could lose a value takes the saver's part of the buffer. */
void
large_string_log(struct journal *j, const struct store_mutation *m, struct logfile_record *put)
{
	const struct item_record item = item_record_of(j->store, m->key, m->view);
	const size_t share = load_relaxed(&j->put_limit) / 4;
	const bool yields = m->created || load_relaxed(&j->snapshot_is_starved);

	if (log_move(j, &item, *put) || large_string_put(j, put, &item, yields ? share : 3 * share))
		return;
	put->kind = LOGFILE_DEFERRED;
	put->version = 0;
	put->warmth = !m->created || (j->options.durable && put->cause == LOGFILE_BY_CLIENT)
	    ? DEFERRED_IS_OWED
	    : 0;
	large_value_defer(j, m->key, put);
}

/* ---------------------------------------------------------------- a clean stop */

struct stop {
	struct journal *journal;
	uint64_t bytes; /* of the batch */
};

static bool
is_edited(const struct journal *j, const struct string_slot *slot)
{
	return slot->edited != 0 && slot->edited >= j->strings.whole_until;
}

static bool
visit(void *context, const struct store_key *key, const struct store_view *view)
{
	struct journal *j = ((struct stop *)context)->journal;

	return view->type == STORE_STRING && view->size >= STRING_EDIT_SIZE_MIN &&
	    !store_view_is_stub(view) && is_edited(j, slot_of(j, key)) &&
	    omit_judge(j, key) == OMIT_NOTHING;
}

/* A full disk would cost the log its oldest segments. */
static bool
has_room(const struct journal *j, uint64_t bytes)
{
	struct statvfs space;

	if (j->phase != PHASE_RUNNING || j->broken || j->no_space || j->write_full)
		return false;
	return statvfs(j->options.directory, &space) == 0 &&
	    (uint64_t)space.f_bavail * space.f_frsize >
	    bytes + 2 * (uint64_t)j->options.segment_size;
}

/* An empty edit makes the saver log the value. */
static bool
take(void *context, const struct store_key *key)
{
	struct stop *stop = context;
	struct journal *j = stop->journal;
	struct store_entry entry;
	bool goes_on = true;

	store_enter_from(j->store, key, &entry, STORE_FROM_SELF);
	if (entry.found) {
		const struct item_record item = item_record_of(j->store, key, &entry.view);
		const struct structure_change nothing = {item.seqno, SLICE_LITERAL("")};

		stop->bytes += item.size;
		goes_on = has_room(j, stop->bytes) &&
		    put_edit(j, journal_head_of(j, &item, LOGFILE_BY_EVICTION), &nothing, item.size,
			0) != 0;
	}
	store_leave(&entry);
	if (stop->bytes >= STOP_BATCH_BYTES || buffer_used(&j->buffer) > j->buffer.size / 8) {
		journal_settle(j);
		stop->bytes = 0;
	}
	return goes_on;
}

void
large_string_save_edited(struct journal *j)
{
	static const struct item_scan_ops ops = {.visit = visit, .take = take};
	const uint64_t until = journal_now(j) + STOP_US;
	enum item_scan_result result = ITEM_SCAN_MORE;
	struct stop stop = {.journal = j};
	struct item_scan scan = {0};
	bool has_edits = false;

	for (unsigned i = 0; i < STRING_SLOTS; i++)
		has_edits |= is_edited(j, &j->strings.slots[i]);
	if (!has_edits || j->own_disk == NULL || j->options.scope != JOURNAL_ALL)
		return;
	item_scan_begin(&scan, j->store, &ops, &stop);
	while (result == ITEM_SCAN_MORE && journal_now(j) < until)
		result = item_scan_run(&scan, STOP_SCAN_STEPS);
	item_scan_fini(&scan);
	if (result != ITEM_SCAN_DONE)
		log_notice(
		    "journal: earlier releases may not load some large strings in %s; before "
		    "a rollback, save a snapshot while no client writes",
		    j->options.directory);
	journal_settle(j);
}

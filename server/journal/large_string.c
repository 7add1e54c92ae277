/* server/journal/large_string.c: logs strings that do not fit into one record.
 *
 * A change takes one of three forms. Only the last removes the previous value
 * before the log has the next one.
 *
 *  1. An edit: a DEFERRED that has the changed bytes.
 *  2. The whole value, in consecutive parts, if the buffer has room.
 *  3. A plain DEFERRED. With --sync=always, a load ignores it until the saver has logged the value.
 *
 * The saver follows up on an edit too, unless the item has changed again: release 0.3.0 reads every
 * DEFERRED of a string as a removal. */
#include "server/journal/impl.h"
#include "slab/string_edit.h"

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

/* Edits can keep a huge value from being saved, because the saver needs many steps for it. */
static bool
log_edit(struct journal *j, const struct item_record *item, struct logfile_record r)
{
	const struct string_edit *edit = &string_edit_reported;
	const struct logged_edit head = {
	    htole64(r.version), htole32(item->size), htole32(edit->offset)};
	char bytes[sizeof(head) + BUFFER_RECORD_MAX / 2];

	if (edit->before == 0 || edit->len > sizeof(bytes) - sizeof(head))
		return false;
	item_record_read(item, edit->offset, mempcpy(bytes, &head, sizeof(head)), edit->len);
	r.kind = LOGFILE_DEFERRED;
	r.version = edit->before;
	r.value = slice_of(bytes, sizeof(head) + edit->len);
	r.warmth = large_string_is_huge(j, item->view) ? DEFERRED_IS_OWED : 0;
	return buffer_put(&j->buffer, &r, j->buffer.size / 2);
}

/* Only a change that could lose a value takes the saver's part of the buffer. A load is faster with
 * the whole value than with a long series of edits that each copy it. */
void
large_string_log(struct journal *j, const struct store_mutation *m, struct logfile_record *put)
{
	const struct item_record item = item_record_of(j->store, m->key, m->view);
	const size_t share = load_relaxed(&j->put_limit) / 4;
	const bool yields = m->created || load_relaxed(&j->snapshot_is_starved);

	if ((string_edit_reported.has_copied && large_string_put(j, put, &item, share)) ||
	    log_edit(j, &item, *put) || large_string_put(j, put, &item, yields ? share : 3 * share))
		return;
	put->kind = LOGFILE_DEFERRED;
	put->version = 0;
	put->warmth = !m->created || (j->options.durable && put->cause == LOGFILE_BY_CLIENT)
	    ? DEFERRED_IS_OWED
	    : 0;
	journal_append(j, put);
}

/* ringctl/backup/journal_source.c: see journal_source.h. */
#include "ringctl/backup/journal_source.h"

#include <time.h>

#include "base/log.h"
#include "base/losses.h"
#include "ringctl/ringctl.h"
#include "server/journal/aside.h"
#include "server/resp/types/object/object.h"

void
journal_source_init(struct journal_source *source, const char *directory)
{
	struct journal_salvage salvage;
	char error[JOURNAL_ERROR_MAX];
	struct store_stats stats;

	log_init("ringctl", LOG_LEVEL_WARN, false);
	store_thread_join();
	if (!journal_salvage(&salvage, directory, error))
		die(STATUS_REFUSED, "%s. Nothing was restored", error);
	losses_log(0);
	store_stats(salvage.store, &stats);
	*source = (struct journal_source){.created = salvage.wall,
	    .items = stats.items,
	    .damaged = salvage.damaged,
	    .store = salvage.store,
	    .epoch_ms = store_epoch(salvage.store)};
	if (source->epoch_ms == 0)
		source->epoch_ms = ((int64_t)time(NULL) - store_clock(salvage.store)) * 1000;
}

void
journal_source_fini(struct journal_source *source)
{
	store_free(&source->store);
	store_thread_leave();
}

/* As in a backup, invalidated items and placeholders are left out. */
static void
note_key(void *keys, const struct store_key *key, const struct store_view *view, int slab_class)
{
	(void)slab_class;
	if (!(view->marks & STORE_STALE) && !((view->marks & STORE_WON) && view->size == 0))
		buffer_append_counted(keys, slice_of(key->data, key->len));
}

static void
append_object(struct store *st, const struct store_key *key, struct buffer *value)
{
	struct object_cursor cursor = {0};
	struct structure s;

	structure_init(&s, st, key, SLICE_LITERAL(""), STORE_STRING);
	if (structure_open(&s, STRUCTURE_LOCK) != STRUCTURE_OK)
		die(STATUS_REFUSED, "out of memory");
	ASSERT(s.found);
	(void)object_write(&cursor, &s, UINT64_MAX, value);
	structure_cancel(&s);
	structure_fini(&s);
}

static struct logfile_record
describe(const struct journal_source *source, struct slice name, const struct store_view *view)
{
	const uint64_t at = (uint64_t)source->epoch_ms + store_view_expiry(view);
	struct logfile_record item = {.kind = LOGFILE_PUT,
	    .type = view->type,
	    .key = name,
	    .marks = view->marks & STORE_TAGGED,
	    .flags = view->type == STORE_STRING ? view->flags : 0};

	if (view->exptime != 0) {
		item.expiry = (uint32_t)((at + (view->ms == 0)) / 1000);
		item.ms = view->ms != 0 ? (uint16_t)(at % 1000 + 1) : 0;
	}
	return item;
}

/* The item's value, which begins with the tail of a long key, is put into VALUE. */
static bool
read_item(const struct journal_source *source, struct slice name, struct logfile_record *item,
    struct buffer *value)
{
	const struct store_key key = store_key(source->store, name.ptr, name.len);
	struct store_entry entry;
	size_t len;

	store_enter(source->store, &key, &entry);
	if (!entry.found) {
		store_leave(&entry);
		return false;
	}
	*item = describe(source, name, &entry.view);
	len = item->type == STORE_STRING ? entry.view.size : key_name_tail_len(name);
	value->len = 0;
	if (len > 0)
		store_view_read(
		    source->store, &entry.view, 0, allocated(buffer_extend(value, len)), len);
	store_leave(&entry);
	if (item->type != STORE_STRING)
		append_object(source->store, &key, value);
	if (value->failed)
		die(STATUS_REFUSED, "out of memory");
	item->value = buffer_bytes(value);
	return true;
}

void
journal_source_each(
    const struct journal_source *source, journal_source_visitor *visit, void *context)
{
	struct buffer keys = {0}, value = {0};
	struct store_scan scan = {0};
	struct logfile_record item;

	for (bool more = true; more; keys.len = 0) {
		more = store_scan(source->store, &scan, note_key, &keys);
		if (keys.failed)
			die(STATUS_REFUSED, "out of memory");
		for (struct slice rest = buffer_bytes(&keys), name;
		     slice_take_counted(&rest, &name);)
			if (read_item(source, name, &item, &value))
				visit(context, &item);
	}
	buffer_fini(&keys);
	buffer_fini(&value);
}

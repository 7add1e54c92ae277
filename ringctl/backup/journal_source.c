/* ringctl/backup/journal_source.c: see journal_source.h. */
#include "ringctl/backup/journal_source.h"

#include <time.h>

#include "base/key_name.h"
#include "base/log.h"
#include "base/losses.h"
#include "items/record.h"
#include "items/scan.h"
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

struct reading {
	const struct journal_source *source;
	journal_source_visitor *visit;
	void *context;
	struct buffer value; /* it begins with the tail of a long key */
};

/* Returns the PUT for ITEM, and copies its bytes. Those of a structure are only the tail. */
static struct logfile_record
describe(struct reading *r, const struct item_record *item)
{
	const uint64_t at = (uint64_t)r->source->epoch_ms + item_record_expiry(item);
	struct logfile_record put = {.kind = LOGFILE_PUT,
	    .type = item->type,
	    .key = slice_of(item->key->data, item->key->len),
	    .marks = item->marks & STORE_TAGGED,
	    .flags = item->kind == ITEM_STRING ? item->flags : 0};

	if (item->exptime != 0) {
		put.expiry = (uint32_t)((at + (item->ms == 0)) / 1000);
		put.ms = item->ms != 0 ? (uint16_t)(at % 1000 + 1) : 0;
	}
	r->value.len = 0;
	if (item->kind == ITEM_STRING)
		item_record_copy(item, allocated(buffer_extend(&r->value, item->size)));
	else
		item_record_append_tail(item, &r->value);
	return put;
}

static bool
read_item(void *reading, const struct store_key *key)
{
	struct reading *r = reading;
	struct logfile_record put = {0};
	struct store_entry entry;

	if (key_name_is_hidden(slice_of(key->data, key->len)))
		return true;
	store_enter(r->source->store, key, &entry);
	if (entry.found) {
		const struct item_record item = item_record_of(entry.store, key, &entry.view);

		if (!item_record_is_provisional(&item))
			put = describe(r, &item);
	}
	store_leave(&entry);
	if (put.type != STORE_STRING)
		append_object(r->source->store, key, &r->value);
	if (r->value.failed)
		die(STATUS_REFUSED, "out of memory");
	put.value = buffer_bytes(&r->value);
	if (put.kind == LOGFILE_PUT)
		r->visit(r->context, &put);
	return true;
}

void
journal_source_each(
    const struct journal_source *source, journal_source_visitor *visit, void *context)
{
	struct reading r = {.source = source, .visit = visit, .context = context};

	if (!item_scan_all(
		source->store, &(struct item_scan_ops){.take = read_item, .each_once = true}, &r))
		die(STATUS_REFUSED, "out of memory");
	buffer_fini(&r.value);
}

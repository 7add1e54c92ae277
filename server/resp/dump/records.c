/* server/resp/dump/records.c: see records.h. */
#include "server/resp/dump/records.h"

#include <sys/param.h>
#include <unistd.h>

#include "base/atomics.h"
#include "base/key_name.h"
#include "items/record.h"
#include "proto/resp/rdb_writer.h"
#include "server/core/container.h"
#include "server/resp/types/object/object.h"
#include "slab/flash/stubs.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/quota.h"

/* A tree waits so often and so long for evictions. */
#define WAITS_MAX 5000u
#define WAIT_US   1000u

#define TREE_EFFORT       30000u /* of one LEAD */
#define STRING_PART_BYTES (UINT32_C(64) << 10)

/* The values of a pool with journal=no must not be found on the disk. */
static bool
wants(void *records, const struct store_key *key, const struct store_view *view)
{
	const struct item_record item = {.marks = view->marks, .size = view->size};
	const struct quota_rules *rules = quota_rules(((struct dump_records *)records)->store);
	const struct slice name = slice_of(key->data, key->len);

	return !item_record_is_provisional(&item) && !key_name_is_hidden(name) &&
	    (rules == NULL || quota_is_journaled(rules, name));
}

/* ---------------------------------------------------------------- one record */

/* A record whose value is being appended to TO. */
struct open_record {
	struct dump_head head;
	struct buffer *to;
	size_t at;
};

static uint32_t
tail_len_of(const struct moment_item *item)
{
	return (uint32_t)key_name_tail_len(slice_of(item->key->data, item->key->len));
}

static void
append_stored(const struct dump_records *r, const struct moment_item *item, uint32_t offset,
    uint32_t len, struct buffer *to)
{
	char *p = len > 0 ? buffer_extend(to, len) : NULL;

	if (p != NULL)
		store_view_read(r->store, item->view, offset, p, len);
}

static struct open_record
begin(const struct dump_records *r, const struct moment_item *item, struct dump_head head,
    struct buffer *to)
{
	const struct key_parts key = key_name_parse(slice_of(item->key->data, item->key->len));
	const size_t at = to->len;

	head.tree = item->tree;
	head.database = (uint16_t)key.db;
	if (item->view->exptime != 0)
		head.expires_ms = (uint64_t)r->epoch_ms + store_view_expiry(item->view);
	(void)buffer_extend(to, sizeof(head));
	if (head.index == 0) {
		head.key_len = (uint32_t)(key.head.len + key.tail_len);
		buffer_append(to, key.head);
		append_stored(r, item, 0, (uint32_t)key.tail_len, to);
	}
	return (struct open_record){head, to, at};
}

/* A record outside the batch goes to the scratch, and its buffer is freed. */
static bool
end(struct dump_records *r, struct open_record *record)
{
	struct buffer *to = record->to;
	bool is_copied = !to->failed;

	if (is_copied) {
		record->head.value_len =
		    to->len - record->at - sizeof(record->head) - record->head.key_len;
		memcpy(to->data + record->at, &record->head, sizeof(record->head));
	} else {
		to->len = record->at;
	}
	if (to == &r->batch)
		return is_copied;
	is_copied = is_copied && !load_relaxed(r->is_cancelled) && scratch_add(r->scratch, to);
	buffer_fini(to);
	return is_copied;
}

/* ---------------------------------------------------------------- strings */

static bool
copy_string_in_parts(struct dump_records *r, const struct moment_item *item)
{
	const uint32_t tail_len = tail_len_of(item), size = item->view->size - tail_len;
	struct dump_head head = {
	    .kind = KIND_PART, .type = STORE_STRING, .count = 1 + (size - 1) / STRING_PART_BYTES};
	bool is_copied = true;

	ASSERT(size > 0);
	for (; head.index < head.count && is_copied; head.index++) {
		const uint32_t offset = head.index * STRING_PART_BYTES;
		struct buffer own = {0};
		struct open_record record = begin(r, item, head, &own);

		append_stored(
		    r, item, tail_len + offset, MIN(size - offset, STRING_PART_BYTES), &own);
		is_copied = end(r, &record);
	}
	return is_copied;
}

static bool
copy_string(struct dump_records *r, const struct moment_item *item, struct buffer *to)
{
	const struct store_view *view = item->view;
	const uint32_t tail_len = tail_len_of(item), size = view->size - tail_len;
	struct open_record record = begin(r, item, (struct dump_head){.kind = KIND_STRING}, to);

	if (store_view_is_stub(view)) {
		struct stub stub = {0};

		record.head.kind = KIND_STUB;
		stub_of(&stub, item->key, view);
		buffer_append(to, slice_of((const char *)&stub, sizeof(stub)));
	} else {
		append_stored(r, item, tail_len, size, to);
	}
	return end(r, &record);
}

/* ---------------------------------------------------------------- structures */

/* An entry is copied whole, and twice. A failed dump is better than a killed server. */
static bool
has_room_for_entries(const struct dump_records *r, const struct moment_item *item)
{
	return container_holds_reply(r->store, 2 * (uint64_t)structure_view_longest(item->view));
}

/* Whether evictions are about to make that room, of which container_holds_reply grants a part. */
static bool
awaits_room(struct dump_records *r, const struct moment_item *item)
{
	const uint64_t bytes = 4 * (uint64_t)structure_view_longest(item->view);

	if (store_keeps_items(r->store) || bytes > store_limit(r->store) / 2 ||
	    ++r->waits > WAITS_MAX)
		return false;
	store_room_claim(r->store, bytes);
	return true;
}

static bool
copy_structure(struct dump_records *r, const struct moment_item *item, struct buffer *to)
{
	struct object_cursor cursor = {
	    .type = (uint8_t)object_oldest_type(item->structure, r->is_for_valkey)};
	struct open_record record =
	    begin(r, item, (struct dump_head){.kind = KIND_OBJECT, .type = cursor.type}, to);

	(void)object_write(&cursor, item->structure, UINT64_MAX, to);
	return end(r, &record);
}

static bool
copy(void *records, const struct moment_item *item)
{
	struct dump_records *r = records;
	struct buffer own = {0}, *to = item->is_scanned ? &r->batch : &own;

	if (item->structure != NULL)
		return copy_structure(r, item, to);
	if (item->tree != 0 && !store_view_is_stub(item->view))
		return copy_string_in_parts(r, item);
	return copy_string(r, item, to);
}

static bool
copy_part(void *records, const struct moment_item *item, struct moment_part part)
{
	const struct dump_head head = {.kind = KIND_PART,
	    .type = item->view->type,
	    .index = part.index,
	    .count = part.count,
	    .entries = part.entries};
	struct buffer own = {0};
	struct open_record record;

	if (!has_room_for_entries(records, item))
		return false;
	record = begin(records, item, head, &own);
	for (uint32_t i = 0; i < part.entries; i++)
		(void)structure_export(item->structure, part.rank + i, 1, &own);
	return end(records, &record);
}

/* Appends the piece INDEX, and returns whether it is the last. */
static bool
read_string(struct dump_records *r, const struct moment_item *item, uint32_t index)
{
	const uint32_t tail_len = tail_len_of(item), size = item->view->size - tail_len;
	const uint32_t offset = index * STRING_PART_BYTES;
	const uint32_t len = MIN(size - offset, STRING_PART_BYTES);

	if (index == 0)
		rdb_put_length(&r->batch, size);
	append_stored(r, item, tail_len + offset, len, &r->batch);
	return offset + len == size;
}

/* If memory is out, the batch has failed. */
static bool
read_tree(void *records, const struct moment_item *item)
{
	struct dump_records *r = records;
	struct open_record record;
	bool is_done;

	if (item->structure != NULL && !has_room_for_entries(r, item)) {
		r->batch.failed |= !awaits_room(r, item);
		r->has_read = r->tree == item->tree;
		return false;
	}
	r->waits = 0;
	if (r->tree != item->tree) {
		r->leads = 0;
		r->cursor = (struct object_cursor){0};
		if (item->structure != NULL)
			r->cursor.type =
			    (uint8_t)object_oldest_type(item->structure, r->is_for_valkey);
	}
	record = begin(r, item,
	    (struct dump_head){.kind = KIND_LEAD, .type = r->cursor.type, .index = r->leads++},
	    &r->batch);
	if (item->structure != NULL)
		is_done = object_write(&r->cursor, item->structure, TREE_EFFORT, &r->batch);
	else
		is_done = read_string(r, item, record.head.index);
	record.head.count = is_done ? r->leads : 0;
	(void)end(r, &record);
	r->tree = is_done ? 0 : item->tree;
	r->has_read = true;
	return is_done;
}

const struct moment_ops dump_record_ops = {.wants = wants,
    .copy = copy,
    .copy_part = copy_part,
    .read_tree = read_tree,
    .reads_strings = true};

enum moment_step
dump_records_step(struct dump_records *r, struct store_moment *moment)
{
	const uint32_t waits = r->waits;
	enum moment_step result;

	r->has_read = false;
	result = store_moment_step(moment);
	if (!r->has_read)
		r->tree = 0;
	if (r->waits != waits && r->waits != 0) {
		store_thread_pause();
		(void)usleep(WAIT_US);
		store_thread_resume();
	}
	return r->batch.failed ? MOMENT_LOST : result;
}

/* server/exec/moment/copier.c: see copier.h. */
#include "server/exec/moment/copier.h"

#include <sys/param.h>

#include "server/exec/impl.h"

#define TREE_EFFORT 30000u /* of one LEAD */
#define SHORT_VALUE 1024u  /* its record is made on the stack */

#define STRING_PART_BYTES (UINT32_C(64) << 10)
#define LENGTH_DIGITS     12 /* in a PART line */

#define RECORD_MAX(value_len) (BACKUP_LINE_MAX + STORE_KEY_MAX + (value_len) + 2)

static bool
wants(void *copier, const struct store_key *key, const struct store_view *view)
{
	const struct item_record item = {.marks = view->marks, .size = view->size};
	const struct copier *c = copier;

	return !item_record_is_provisional(&item) &&
	    !key_name_is_hidden(slice_of(key->data, key->len)) &&
	    (c->ops == NULL || c->ops->owns(c->share, key));
}

/* ---------------------------------------------------------------- records */

/* ITEM has no tail apart from its value. */
static char *
put_record(char *p, const struct copier *c, const struct item_record *item)
{
	p = backup_put_head(p, &c->clock, item);
	item_record_copy(item, p);
	return reply_line_end(p + item->value.len);
}

static void
append_record(struct buffer *to, const struct copier *c, const struct item_record *item)
{
	char *p = buffer_extend(to, RECORD_MAX(item->value.len));

	if (p != NULL)
		to->len = (size_t)(put_record(p, c, item) - to->data);
}

static bool
spill_item(const struct copier *c, const struct item_record *item)
{
	char room[RECORD_MAX(SHORT_VALUE)];
	struct buffer record = {0};

	if (item->value.len <= SHORT_VALUE)
		return spill_add(
		    c->spill, slice_of(room, (size_t)(put_record(room, c, item) - room)));
	append_record(&record, c, item);
	return spill_move(c->spill, &record);
}

/* The record of a structure, with VALUE. */
static struct item_record
record_with(const struct moment_item *item, const struct buffer *value)
{
	return (struct item_record){.kind = ITEM_PACKED,
	    .key = item->key,
	    .type = item->view->type,
	    .exptime = item->view->exptime,
	    .ms = item->view->ms,
	    .value = buffer_bytes(value)};
}

/* item_record_of would overwrite the entries that a writer has from structure_view_entries. */
static void
append_tail(struct buffer *to, const struct moment_item *item)
{
	const size_t len = key_name_tail_len(slice_of(item->key->data, item->key->len));
	char *p = len > 0 ? buffer_extend(to, len) : NULL;

	if (p != NULL)
		store_view_read(item->structure->store, item->view, 0, p, len);
}

/* ---------------------------------------------------------------- parts */

static void
vouch_for_workers(void *copier)
{
	const struct server *server = ((const struct copier *)copier)->server;

	for (uint32_t i = 0; i < server->worker_count; i++)
		server->cluster_hooks->vouch(server->workers[i]);
}

/* A background thread copies a huge key that has expired or was flushed. Workers that wait for its
 * stripe meanwhile are not hung. A worker reports its own progress: see server/core/busy.h. */
static void
share_progress(struct copier *c, bool begins)
{
	if (c->ops != NULL && worker_running == NULL)
		progress_listen(begins ? vouch_for_workers : NULL, c);
}

/* One entry can be huge, so the line has room for a length that is filled in later. */
struct part_record {
	struct buffer bytes;
	size_t line_len;
};

static struct part_record
begin_part(const struct moment_item *item, uint32_t index, uint32_t count)
{
	struct part_record r = {0};

	buffer_printf(
	    &r.bytes, "PART %u %u %u %0*d\r\n", item->tree, index, count, LENGTH_DIGITS, 0);
	r.line_len = r.bytes.len;
	return r;
}

/* Frees R. */
static bool
spill_part(const struct copier *c, struct part_record *r)
{
	char digits[NUMBER_U64_MAX_LEN];
	const size_t n = (size_t)(number_format_u64(digits, r->bytes.len - r->line_len) - digits);

	ASSERT(n <= LENGTH_DIGITS);
	buffer_append(&r->bytes, SLICE_LITERAL("\r\n"));
	if (!r->bytes.failed)
		memcpy(r->bytes.data + r->line_len - 2 - n, digits, n);
	return spill_move(c->spill, &r->bytes);
}

/* The reply has one more part than the store, in front: the item without its entries. */
static bool
spill_first_part(const struct copier *c, const struct moment_item *item, uint32_t count)
{
	struct part_record r = begin_part(item, 0, count);
	struct buffer tail = {0};
	struct item_record record;

	append_tail(&tail, item);
	record = record_with(item, &tail);
	append_record(&r.bytes, c, &record);
	r.bytes.failed |= tail.failed;
	buffer_fini(&tail);
	return spill_part(c, &r);
}

static bool
copy_part(void *copier, const struct moment_item *item, struct moment_part part)
{
	struct part_record r;

	if (part.index == 0 && !spill_first_part(copier, item, part.count + 1))
		return false;
	share_progress(copier, true);
	r = begin_part(item, part.index + 1, part.count + 1);
	for (uint32_t i = 0; i < part.entries; i++)
		(void)structure_export(item->structure, part.rank + i, 1, &r.bytes);
	share_progress(copier, false);
	return spill_part(copier, &r);
}

/* In parts, the string can go to the disk while it is copied. */
static bool
spill_large_string(
    struct copier *c, const struct moment_item *item, const struct item_record *whole)
{
	const uint32_t count = 2 + (whole->size - 1) / STRING_PART_BYTES;
	struct part_record r = begin_part(item, 0, count);
	struct item_record head = *whole;
	bool is_copied;

	head.value.len = 0;
	append_record(&r.bytes, c, &head);
	is_copied = spill_part(c, &r);
	share_progress(c, true);
	for (uint32_t i = 1; i < count && is_copied; i++) {
		const uint32_t offset = (i - 1) * STRING_PART_BYTES;
		const uint32_t len = MIN(whole->size - offset, STRING_PART_BYTES);
		char *p;

		r = begin_part(item, i, count);
		if ((p = buffer_extend(&r.bytes, len + 2)) != NULL) {
			item_record_read(whole, offset, p, len);
			r.bytes.len -= 2; /* for the line end */
		}
		is_copied = spill_part(c, &r);
	}
	share_progress(c, false);
	return is_copied;
}

/* ---------------------------------------------------------------- whole items */

static bool
deliver(const struct copier *c, const struct item_record *record, bool is_scanned)
{
	if (!is_scanned)
		return spill_item(c, record);
	backup_send_item(c->conn, &c->clock, record);
	return true;
}

static bool
copy_structure(struct copier *c, const struct moment_item *item)
{
	struct buffer own = {0}, *object = item->is_scanned ? &c->object : &own;
	struct object_cursor cursor = {0};
	struct item_record record;
	bool is_copied;

	object->len = 0;
	append_tail(object, item);
	(void)c->server->objects->write(&cursor, item->structure, UINT64_MAX, object);
	record = record_with(item, object);
	if (item->is_scanned && record.value.len > STRUCTURE_PACKED_BYTES) {
		backup_send_lead(c->conn, record.value);
		record.value.len = 0;
	}
	is_copied = !object->failed && deliver(c, &record, item->is_scanned);
	buffer_fini(&own);
	return is_copied;
}

static bool
copy(void *copier, const struct moment_item *item)
{
	struct copier *c = copier;
	struct item_record record;

	if (item->structure != NULL)
		return copy_structure(c, item);
	record = item_record_of(c->server->store, item->key, item->view);
	if (store_view_is_stub(item->view))
		return backup_stubs_add(&c->stubs, &record);
	if (item->tree != 0)
		return spill_large_string(c, item, &record);
	return deliver(c, &record, item->is_scanned);
}

/* ---------------------------------------------------------------- large trees */

static void
void_leads(struct copier *c)
{
	if (c->tree != 0)
		exec_reply(c->conn, SLICE_LITERAL("VOID\r\n"));
	c->tree = 0;
}

static bool
read_tree(void *copier, const struct moment_item *item)
{
	struct copier *c = copier;
	struct item_record record;
	bool is_done;

	c->object.len = 0;
	c->has_read = true;
	if (c->tree != item->tree) {
		void_leads(c);
		c->tree = item->tree;
		c->cursor = (struct object_cursor){0};
		append_tail(&c->object, item);
	}
	is_done = c->server->objects->write(&c->cursor, item->structure, TREE_EFFORT, &c->object);
	c->conn->out.broken |= c->object.failed;
	backup_send_lead(c->conn, buffer_bytes(&c->object));
	if (!is_done)
		return false;
	c->object.len = 0;
	c->tree = 0;
	record = record_with(item, &c->object);
	backup_send_item(c->conn, &c->clock, &record);
	return true;
}

const struct moment_ops copier_ops = {
    .wants = wants, .copy = copy, .copy_part = copy_part, .read_tree = read_tree};

enum moment_step
copier_step(struct copier *c, struct store_moment *moment)
{
	enum moment_step result;

	c->has_read = false;
	result = store_moment_step(moment);
	if (!c->has_read)
		void_leads(c);
	return result;
}

/* server/resp/dump/writer.c: see writer.h.
 *
 * The thread alternates between the scan and the records that writers have left in the scratch. An
 * unchanged large tree or string goes straight to the file. If a client changes it meanwhile, the file is cut
 * back, and the value comes again in parts.
 */
#include "server/resp/dump/writer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/key_name.h"
#include "base/monotonic.h"
#include "proto/resp/rdb_file.h"
#include "proto/resp/rdb_writer.h"
#include "server/core/clock.h"
#include "server/flash/flash.h"
#include "server/journal/kept.h"
#include "server/resp/dump/parts.h"
#include "server/resp/dump/records.h"
#include "server/resp/types/object/object.h"
#include "server/settings/settings.h"
#include "slab/flash/stubs.h"

#include "config.h"

#define BLOCK_BYTES   ((size_t)64 << 10)
#define BATCH_STEPS   256u
#define OBJECT_EFFORT 30000u
#define RESERVE_MS    100u /* between two looks at what the journal needs */

/* The page cache of a file: this part of -m, within these bounds. */
#define WINDOW_PART 128u
#define WINDOW_MIN  (UINT64_C(1) << 20)
#define WINDOW_MAX  (UINT64_C(32) << 20)

/* A dump has hardly ever less than this part of the items' memory. */
#define LEAST_PART 4u

/* How far the file has come. */
struct position {
	uint64_t size, crc;
	unsigned database;
	enum rdb_version version;
};

struct dump_writer {
	struct dump_order order;
	struct dump_budget budget;
	uint64_t reserve_at; /* as monotonic_ms */
	int error;

	struct dump_records records;
	struct store_moment *moment;
	struct buffer functions; /* as FUNCTION DUMP has them */

	struct dump_file file;
	struct buffer out; /* follows the file */
	struct position at, before_tree;
	uint32_t open_tree; /* the file ends amid its object; 0 = none */

	/* For the scratch. */
	uint64_t taken; /* bytes */
	struct buffer input;
	struct dump_parts **trees; /* by number; NULL unless it is incomplete */
	size_t tree_slots, incomplete;
};

static void
note(struct dump_writer *w, int error)
{
	if (w->error == 0)
		w->error = error;
}

/* ---------------------------------------------------------------- the file */

static void
renew_reserve(struct dump_writer *w)
{
	struct journal *journal = w->order.server->journal;
	const uint64_t now = monotonic_ms();

	if (journal == NULL || now < w->reserve_at)
		return;
	w->reserve_at = now + RESERVE_MS;
	store_thread_resume();
	store_relaxed(&w->budget.reserve, journal_space_needed(journal));
	store_thread_pause();
}

static void
write_bytes(struct dump_writer *w, struct slice bytes)
{
	if (load_relaxed(w->order.is_cancelled))
		note(w, DUMP_CANCELLED);
	if (w->error != 0)
		return;
	renew_reserve(w);
	w->at.crc = dump_checksum(w->at.crc, bytes);
	w->at.size += bytes.len;
	w->error = dump_file_append(&w->file, bytes);
}

static void
flush(struct dump_writer *w)
{
	if (w->out.failed)
		note(w, ENOMEM);
	write_bytes(w, buffer_bytes(&w->out));
	if (w->out.len > 4 * BLOCK_BYTES)
		buffer_fini(&w->out);
	w->out.len = 0;
}

static void
put(struct dump_writer *w, struct slice bytes)
{
	if (w->out.len + bytes.len >= BLOCK_BYTES)
		flush(w);
	if (bytes.len >= BLOCK_BYTES)
		write_bytes(w, bytes);
	else
		buffer_append(&w->out, bytes);
}

static void
drop_open_tree(struct dump_writer *w)
{
	if (w->open_tree == 0 || w->error != 0)
		return;
	w->open_tree = 0;
	w->out.len = 0;
	w->at = w->before_tree;
	w->error = dump_file_truncate(&w->file, w->at.size);
}

static void
put_key(struct dump_writer *w, const struct dump_head *head, struct slice key)
{
	drop_open_tree(w);
	if (head->database != w->at.database)
		rdb_file_put_database(&w->out, w->at.database = head->database);
	w->at.version = MAX(w->at.version, rdb_file_version_of(head->type));
	rdb_file_put_type(&w->out, head->expires_ms, head->type);
	rdb_put_string(&w->out, key);
}

/* ---------------------------------------------------------------- values */

static void
put_string(struct dump_writer *w, struct slice value)
{
	rdb_put_length(&w->out, value.len);
	put(w, value);
}

/* The file has lost the value of STUB, but the item may have been loaded or rewritten. Returns the
 * value from malloc, or NULL. */
static char *
look_again(struct dump_writer *w, struct stub *stub)
{
	struct store *st = w->records.store;
	const struct store_key key = stub_key(st, stub);
	struct store_entry entry;
	bool has_moved = false;
	char *value = NULL;

	store_thread_resume();
	store_enter_from(st, &key, &entry, STORE_FROM_SELF);
	if (store_entry_has_string(&entry) && store_view_seqno(&entry.view) == stub->seqno) {
		if ((has_moved = store_view_is_stub(&entry.view)))
			stub->place = store_view_place(&entry.view);
		else if ((value = malloc(stub->place.size)) != NULL)
			store_view_read(st, &entry.view, 0, value, stub->place.size);
	}
	store_leave(&entry);
	store_thread_pause();
	return has_moved ? flash_read_now(w->order.server->flash, &stub->place) : value;
}

static void
put_stub(struct dump_writer *w, struct slice bytes)
{
	struct stub stub;
	size_t tail_len;
	char *value;

	if (w->error != 0)
		return;
	memcpy(&stub, bytes.ptr, sizeof(stub));
	tail_len = key_name_tail_len(slice_of(stub.name, stub.name_len));
	if ((value = flash_read_now(w->order.server->flash, &stub.place)) == NULL)
		value = look_again(w, &stub);
	if (value != NULL)
		put_string(w, slice_of(value + tail_len, stub.place.size - tail_len));
	else
		note(w, DUMP_FLASH_LOST);
	free(value);
}

static void
put_lead(struct dump_writer *w, const struct dump_head *head, struct slice key, struct slice bytes)
{
	if (head->index == 0) {
		drop_open_tree(w);
		flush(w);
		w->before_tree = w->at;
		put_key(w, head, key);
	}
	put(w, bytes);
	w->open_tree = head->count == 0 ? head->tree : 0;
}

/* ---------------------------------------------------------------- parts */

static void
put_joined_string(struct dump_writer *w, const struct dump_parts *p)
{
	struct buffer part = {0};
	uint64_t size = 0;

	for (uint32_t i = 0; i < p->count; i++)
		size += p->places[i].len;
	rdb_put_length(&w->out, size);
	for (const struct part_place *at = p->places; at < p->places + p->count && w->error == 0;
	     at++) {
		note(w, scratch_read(w->records.scratch, at->offset, (size_t)at->len, &part));
		put(w, buffer_bytes(&part));
	}
	buffer_fini(&part);
}

static void
put_joined(struct dump_writer *w, struct dump_parts *p)
{
	struct dump_head head = {.expires_ms = p->expires_ms, .database = (uint16_t)p->database};
	struct structure *s = &p->tree.structure;
	struct object_cursor cursor = {0};
	bool is_done = false;

	if (s->type != STORE_STRING)
		cursor.type = head.type = (uint8_t)object_oldest_type(s, w->order.is_for_valkey);
	put_key(w, &head, buffer_bytes(&p->key));
	if (s->type == STORE_STRING) {
		put_joined_string(w, p);
		return;
	}
	while (!is_done && w->error == 0) {
		s->effort = 0;
		is_done = object_write(&cursor, s, OBJECT_EFFORT, &w->out);
		note(w, p->error);
		if (w->out.len >= BLOCK_BYTES)
			flush(w);
	}
}

/* NULL if memory is out. */
static struct dump_parts *
parts_of(struct dump_writer *w, const struct dump_head *head)
{
	if (head->tree >= w->tree_slots) {
		const size_t slots = 2 * (size_t)head->tree;
		struct dump_parts **trees =
		    reallocarray(w->trees, slots, sizeof(struct dump_parts *));

		if (trees == NULL)
			return NULL;
		while (w->tree_slots < slots)
			trees[w->tree_slots++] = NULL;
		w->trees = trees;
	}
	if (w->trees[head->tree] == NULL) {
		w->trees[head->tree] = dump_parts_new(w->records.scratch, head->type, head->count);
		w->incomplete++;
	}
	return w->trees[head->tree];
}

/* The record begins at w->taken. */
static void
take_part(struct dump_writer *w, const struct dump_head *head, struct slice key)
{
	const struct part_place place = {w->taken + sizeof(*head) + key.len, head->value_len};
	struct dump_parts *p = parts_of(w, head);

	if (p != NULL && head->index == 0) {
		buffer_append(&p->key, key);
		p->expires_ms = head->expires_ms;
		p->database = head->database;
	}
	if (p == NULL || p->key.failed) {
		note(w, ENOMEM);
	} else if (dump_parts_add(p, head->index, head->entries, place)) {
		put_joined(w, p);
		dump_parts_free(&w->trees[head->tree]);
		w->incomplete--;
	}
}

/* ---------------------------------------------------------------- records */

/* Returns how many bytes take_record needs of the record that BYTES begin with, as far as they
 * show. The value of a part stays in the scratch. */
static size_t
needed_len(struct slice bytes)
{
	struct dump_head head;

	if (bytes.len < sizeof(head))
		return sizeof(head);
	memcpy(&head, bytes.ptr, sizeof(head));
	return sizeof(head) + head.key_len + (head.kind != KIND_PART ? (size_t)head.value_len : 0);
}

/* Takes a record off RECORDS, and returns its length. */
static size_t
take_record(struct dump_writer *w, struct slice *records)
{
	struct dump_head head;
	struct slice key, value;
	size_t len;

	ASSERT(needed_len(*records) <= records->len);
	memcpy(&head, records->ptr, sizeof(head));
	key = slice_of(records->ptr + sizeof(head), head.key_len);
	value = slice_of(key.ptr + key.len, (size_t)head.value_len);
	len = sizeof(head) + key.len + value.len;
	slice_advance(records, MIN(len, records->len));
	if (head.kind != KIND_LEAD && head.kind != KIND_PART)
		put_key(w, &head, key);
	switch ((enum dump_kind)head.kind) {
	case KIND_STRING:
		put_string(w, value);
		break;
	case KIND_STUB:
		put_stub(w, value);
		break;
	case KIND_OBJECT:
		put(w, value);
		break;
	case KIND_LEAD:
		put_lead(w, &head, key, value);
		break;
	case KIND_PART:
		take_part(w, &head, key);
		break;
	}
	return len;
}

static void
take_scratch(struct dump_writer *w, bool is_complete)
{
	struct scratch *scratch = w->records.scratch;
	size_t wanted = BLOCK_BYTES;
	uint64_t size;

	note(w, scratch_size(scratch, is_complete, &size));
	while (w->error == 0 && w->taken < size) {
		struct slice rest;

		note(w, scratch_read(scratch, w->taken, MIN(wanted, size - w->taken), &w->input));
		rest = buffer_bytes(&w->input);
		while (w->error == 0 && needed_len(rest) <= rest.len)
			w->taken += take_record(w, &rest);
		wanted = MAX(needed_len(rest), BLOCK_BYTES);
		if (w->incomplete == 0)
			scratch_release(scratch, w->taken);
	}
}

static enum moment_step
scan(struct dump_writer *w)
{
	struct dump_records *r = &w->records;
	enum moment_step step = MOMENT_MORE;

	store_thread_resume();
	for (unsigned i = 0; i < BATCH_STEPS && step == MOMENT_MORE && r->batch.len < BLOCK_BYTES;
	     i++)
		step = dump_records_step(r, w->moment);
	store_thread_pause();
	for (struct slice rest = buffer_bytes(&r->batch); rest.len > 0;)
		(void)take_record(w, &rest);
	r->batch.len = 0;
	if (r->batch.capacity > 4 * BLOCK_BYTES && !r->batch.failed)
		buffer_fini(&r->batch);
	return step;
}

static void
end_moment(struct dump_writer *w)
{
	store_thread_resume();
	store_moment_free(&w->moment);
	store_thread_pause();
}

static void
put_keys(struct dump_writer *w)
{
	enum moment_step step = MOMENT_MORE;
	uint64_t size;

	while (step == MOMENT_MORE && w->error == 0) {
		step = scan(w);
		if (w->records.tree == 0)
			take_scratch(w, false);
	}
	end_moment(w);
	if (step == MOMENT_LOST) {
		note(w, scratch_size(w->records.scratch, false, &size));
		note(w, load_relaxed(w->order.is_cancelled) ? DUMP_CANCELLED : ENOMEM);
	}
	if (w->error == 0)
		take_scratch(w, true);
	ASSERT(w->error != 0 || (w->incomplete == 0 && w->open_tree == 0));
}

/* ---------------------------------------------------------------- the whole file */

static void
put_head(struct dump_writer *w)
{
	char text[32];

	put(w, rdb_file_magic(text, RDB_REDIS_5));
	rdb_file_put_aux(&w->out, DUMP_OWN_MARK, PACKAGE_VERSION);
	(void)snprintf(text, sizeof(text), "%lld", (long long)time(NULL));
	rdb_file_put_aux(&w->out, "ctime", text);
	if (w->functions.failed) {
		note(w, ENOMEM);
	} else if (w->functions.len > 0) {
		w->at.version = RDB_REDIS_7_0;
		put(w, slice_of(w->functions.data, w->functions.len - DUMP_TAIL_SIZE));
	}
	buffer_fini(&w->functions);
}

static void
put_end(struct dump_writer *w)
{
	char text[RDB_FILE_MAGIC_SIZE + 1];
	const struct slice magic = rdb_file_magic(text, w->at.version);

	rdb_file_put_byte(&w->out, RDB_FILE_END);
	flush(w);
	if (w->error != 0)
		return;
	buffer_append_u64(
	    &w->out, rdb_file_change_version(w->at.crc, w->at.size, RDB_REDIS_5, w->at.version));
	flush(w);
	errno = ENOSPC;
	if (w->error == 0 && pwrite(w->file.fd, magic.ptr, magic.len, 0) != (ssize_t)magic.len)
		w->error = errno;
	if (w->error == 0)
		w->error = dump_file_sync(&w->file);
}

int
dump_writer_run(struct dump_writer *w, struct dump_written *result)
{
	put_head(w);
	if (w->moment != NULL)
		put_keys(w);
	put_end(w);
	*result = (struct dump_written){w->file.size, w->at.version};
	return w->error;
}

bool
dump_writer_fix(struct dump_writer *writer, struct worker *w)
{
	writer->records.epoch_ms = clock_epoch_ms(w->server->clock);
	if (writer->moment != NULL && !store_moment_fix(writer->moment))
		return false;
	w->server->objects->dump_functions(w, &writer->functions);
	return true;
}

/* ---------------------------------------------------------------- life */

static int
prepare_moment(struct dump_writer *w)
{
	struct store *st = w->records.store;
	struct store_stats items;
	int error;

	store_thread_resume();
	store_stats(st, &items);
	w->moment = store_moment_new(st, &dump_record_ops, &w->records);
	store_thread_pause();
	if (w->moment == NULL)
		return ENOMEM;
	if ((error = dump_file_check_room(&w->file, items.bytes / LEAST_PART)) != 0)
		return error;
	w->records.scratch = scratch_new(w->order.directory, &w->budget);
	return w->records.scratch != NULL ? 0 : errno;
}

int
dump_writer_new(struct dump_writer **writer, const struct dump_order *order)
{
	struct dump_writer *w = *writer = malloc(sizeof(*w));
	const struct server *server = order->server;
	struct stat journal;

	if (w == NULL)
		return ENOMEM;
	*w = (struct dump_writer){.order = *order,
	    .budget.window =
		MIN(MAX(store_limit(server->store) / WINDOW_PART, WINDOW_MIN), WINDOW_MAX),
	    .records = {.store = server->store,
		.is_for_valkey = order->is_for_valkey,
		.is_cancelled = order->is_cancelled},
	    .at = {.database = KEY_DATABASES, .version = RDB_REDIS_5}};
	if (server->journal != NULL && stat(server->settings->data_dir, &journal) == 0)
		w->budget.device = journal.st_dev;
	renew_reserve(w);
	dump_file_init(&w->file, order->fd, &w->budget);
	return order->has_only_functions ? 0 : prepare_moment(w);
}

void
dump_writer_free(struct dump_writer **writer)
{
	struct dump_writer *w = *writer;

	if (w == NULL)
		return;
	end_moment(w);
	scratch_free(&w->records.scratch);
	for (size_t i = 0; i < w->tree_slots; i++)
		dump_parts_free(&w->trees[i]);
	free(w->trees);
	buffer_fini(&w->input);
	buffer_fini(&w->out);
	buffer_fini(&w->functions);
	buffer_fini(&w->records.batch);
	free(w);
	*writer = NULL;
}

/* ringctl/export/rdb.c: an RDB file as a target; see export.h.
 *
 * The file's version is known only after the last key: a regular file then gets a new head, and a
 * pipe keeps the highest version that the release loads.
 */
#include <stdio.h>
#include <time.h>

#include "ringctl/export/convert.h"
#include "ringctl/outfile.h"

#include "config.h"

#define BATCH_BYTES ((size_t)256 << 10)

/* The first aux field marks a file that a later export may replace. */
#define OWN_MARK "\xfa\x0dringcache-ver"

struct rdb_output {
	struct exporter *x;
	struct converter converter;
	struct outfile file;
	struct buffer batch;
	uint64_t crc;
	unsigned database;
	enum rdb_version announced, needed;
};

static void
write_bytes(struct rdb_output *r, struct slice bytes)
{
	if (!r->x->o->dry_run) {
		r->crc = dump_checksum(r->crc, bytes);
		outfile_write(&r->file, bytes);
	}
}

static void
flush(void *target)
{
	struct rdb_output *r = target;

	(void)allocated(r->batch.failed ? NULL : r);
	write_bytes(r, buffer_bytes(&r->batch));
	r->batch.len = 0;
}

static bool
is_own(struct slice head)
{
	if (head.len < RDB_FILE_MAGIC_SIZE)
		return false;
	slice_advance(&head, RDB_FILE_MAGIC_SIZE);
	return slice_has_prefix(head, OWN_MARK);
}

static void *
open_rdb(struct exporter *x)
{
	static const struct outfile_kind kind = {
	    .noun = "export", .description = "an RDB file of ringctl export", .is_own = is_own};
	struct rdb_output *r = allocated(calloc(1, sizeof(*r)));
	char text[32];

	r->x = r->converter.x = x;
	r->announced = release_rdb_version(x->release);
	r->needed = RDB_REDIS_5;
	r->database = KEY_DATABASES;
	if (!x->o->dry_run)
		outfile_init(&r->file, &kind, x->path, x->o->force);
	x->regular_path = r->file.path;
	buffer_append(&r->batch, rdb_file_magic(text, r->announced));
	rdb_file_put_aux(&r->batch, "ringcache-ver", PACKAGE_VERSION);
	(void)snprintf(text, sizeof(text), "%lld", (long long)time(NULL));
	rdb_file_put_aux(&r->batch, "ctime", text);
	return r;
}

static void
put(void *target, const struct walk_item *original)
{
	struct rdb_output *r = target;
	struct walk_item item = *original;
	enum rdb_version needs;

	if (!convert(&r->converter, &item, &needs))
		return;
	r->needed = needs > r->needed ? needs : r->needed;
	if (item.database != r->database)
		rdb_file_put_database(&r->batch, r->database = item.database);
	rdb_file_put_type(&r->batch, item.expires_ms,
	    item.kind == WALK_STRING ? RDB_TYPE_STRING : (unsigned char)item.value.ptr[0]);
	rdb_put_string(&r->batch, item.key);
	if (item.kind == WALK_STRING)
		rdb_put_length(&r->batch, item.value.len);
	else
		slice_advance(&item.value, 1);
	if (r->batch.len + item.value.len < BATCH_BYTES) {
		buffer_append(&r->batch, item.value);
	} else {
		flush(r);
		write_bytes(r, item.value);
	}
	r->x->exported++;
}

static void
put_library(void *target, struct slice name, struct slice code)
{
	struct rdb_output *r = target;

	if (r->announced < RDB_REDIS_7_0) {
		skips_add(r->x->skips, SKIP_LIBRARY, 0, name);
		return;
	}
	r->needed = r->needed > RDB_REDIS_7_0 ? r->needed : RDB_REDIS_7_0;
	rdb_file_put_byte(&r->batch, RDB_FILE_LIBRARY);
	rdb_put_string(&r->batch, code);
	r->x->libraries++;
}

static void
lower_version(struct rdb_output *r)
{
	char text[RDB_FILE_MAGIC_SIZE + 1];

	outfile_rewrite_head(&r->file, rdb_file_magic(text, r->needed));
	r->crc = rdb_file_change_version(r->crc, r->file.position, r->announced, r->needed);
}

static void
close_rdb(void *target)
{
	struct rdb_output *r = target;
	char crc[8];

	rdb_file_put_byte(&r->batch, RDB_FILE_END);
	flush(r);
	if (!r->x->o->dry_run) {
		if (r->file.path != NULL)
			lower_version(r);
		else
			r->needed = r->announced;
		(void)dump_write_little(crc, r->crc, sizeof(crc));
		outfile_write(&r->file, slice_of(crc, sizeof(crc)));
		outfile_finish(&r->file);
	}
	(void)json_object_set_new(r->x->result, "rdb_version", json_integer(r->needed));
	converter_fini(&r->converter);
	buffer_fini(&r->batch);
	free(r);
}

const struct target_type rdb_target = {
    .open = open_rdb, .put = put, .put_library = put_library, .flush = flush, .close = close_rdb};

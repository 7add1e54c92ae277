/* ringctl/export/rdb.c: an RDB file as a target; see export.h.
 *
 *	"REDIS0009"  aux fields  ([0xfe database] [0xfc expiry] type key value)*  0xff  CRC-64
 *
 * Keys come in no order, so the file selects a database whenever that changes. Its version is known
 * only after the last key: a regular file then gets a new head, and a pipe keeps the highest version
 * that the release loads.
 */
#include <stdio.h>
#include <time.h>

#include "ringctl/export/convert.h"
#include "ringctl/outfile.h"

#include "config.h"

#define BATCH_BYTES ((size_t)256 << 10)
#define MAGIC_SIZE  9u

/* The first aux field marks a file that a later export may replace. */
#define OWN_MARK "\xfa\x0dringcache-ver"

enum { OP_LIBRARY = 0xf5, OP_AUX = 0xfa, OP_EXPIRY = 0xfc, OP_SELECT = 0xfe, OP_END };

struct rdb_output {
	struct exporter *x;
	struct converter converter;
	struct outfile file;
	struct buffer batch;
	uint64_t crc;
	unsigned database;
	enum rdb_version announced, needed;
};

/* ---------------------------------------------------------------- the checksum */

/* Multiplies two polynomials modulo that of the CRC. Their highest bit is the coefficient of 1. */
static uint64_t
multiply(uint64_t a, uint64_t b)
{
	const uint64_t polynomial = UINT64_C(0x95ac9329ac4bc9b5);
	uint64_t product = 0;

	for (; a != 0; a <<= 1) {
		product ^= a >> 63 ? b : 0;
		b = b >> 1 ^ (b & 1 ? polynomial : 0);
	}
	return product;
}

/* Continues CRC over COUNT zero bytes, each of which multiplies it by x^8. */
static uint64_t
checksum_zeros(uint64_t crc, uint64_t count)
{
	for (uint64_t power = UINT64_C(1) << (63 - 8); count > 0; count >>= 1) {
		crc = count & 1 ? multiply(crc, power) : crc;
		power = multiply(power, power);
	}
	return crc;
}

/* ---------------------------------------------------------------- writing */

static struct slice
magic_of(char text[MAGIC_SIZE + 1], enum rdb_version version)
{
	if (version == RDB_VALKEY_9)
		return SLICE_LITERAL("VALKEY080");
	(void)snprintf(text, MAGIC_SIZE + 1, "REDIS%04u", (unsigned)version % 100);
	return slice_of(text, MAGIC_SIZE);
}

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

static void
put_byte(struct rdb_output *r, unsigned char byte)
{
	buffer_put(&r->batch, &byte, 1);
}

static void
put_aux(struct rdb_output *r, const char *name, const char *value)
{
	put_byte(r, OP_AUX);
	rdb_put_string(&r->batch, slice_of_string(name));
	rdb_put_string(&r->batch, slice_of_string(value));
}

static bool
is_own(struct slice head)
{
	if (head.len < MAGIC_SIZE)
		return false;
	slice_advance(&head, MAGIC_SIZE);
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
	buffer_append(&r->batch, magic_of(text, r->announced));
	put_aux(r, "ringcache-ver", PACKAGE_VERSION);
	(void)snprintf(text, sizeof(text), "%lld", (long long)time(NULL));
	put_aux(r, "ctime", text);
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
	if (item.database != r->database) {
		put_byte(r, OP_SELECT);
		rdb_put_length(&r->batch, r->database = item.database);
	}
	if (item.expires_ms != 0) {
		put_byte(r, OP_EXPIRY);
		buffer_append_u64(&r->batch, item.expires_ms);
	}
	put_byte(r, item.kind == WALK_STRING ? RDB_TYPE_STRING : (unsigned char)item.value.ptr[0]);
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
	put_byte(r, OP_LIBRARY);
	rdb_put_string(&r->batch, code);
	r->x->libraries++;
}

/* A CRC is linear, so the new head's share can replace the old one's without a second pass. */
static void
lower_version(struct rdb_output *r)
{
	char old_text[MAGIC_SIZE + 1], new_text[MAGIC_SIZE + 1];
	const struct slice head = magic_of(new_text, r->needed);
	const uint64_t change =
	    dump_checksum(0, magic_of(old_text, r->announced)) ^ dump_checksum(0, head);

	outfile_rewrite_head(&r->file, head);
	r->crc ^= checksum_zeros(change, r->file.position - MAGIC_SIZE);
}

static void
close_rdb(void *target)
{
	struct rdb_output *r = target;
	char crc[8];

	put_byte(r, OP_END);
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

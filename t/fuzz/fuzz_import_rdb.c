/* t/fuzz/fuzz_import_rdb.c: any bytes as an RDB file. Its records do not depend on how it arrives,
 * each structure is a whole object, and an error has its place. */
#include <stdint.h>

#include "proto/resp/rdb.h"
#include "ringctl/parsers/rdb_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct feed {
	struct slice rest;
	size_t piece;
};

static ssize_t
read_piece(void *context, char *to, size_t most)
{
	struct feed *feed = context;
	size_t n = feed->rest.len < feed->piece ? feed->rest.len : feed->piece;

	n = n < most ? n : most;
	if (n > 0)
		memcpy(to, feed->rest.ptr, n);
	slice_advance(&feed->rest, n);
	return (ssize_t)n;
}

static void
check_object(struct slice object)
{
	struct rdb_reader reader = {.string_max = IMPORT_VALUE_MAX};
	enum rdb_status status;
	struct rdb_event event;

	while ((status = rdb_next(&reader, &object, &event)) == RDB_OK)
		continue;
	ASSERT(status == RDB_END && object.len == 0);
	rdb_reader_fini(&reader);
}

static uint64_t
digest_of(struct slice bytes, size_t piece)
{
	struct feed feed = {bytes, piece};
	struct rdb_file *f = rdb_file_new(SLICE_LITERAL(""), read_piece, &feed);
	enum rdb_record_kind kind;
	struct rdb_record r;
	uint64_t digest = 0;

	ASSERT(f != NULL);
	while ((kind = rdb_file_next(f, &r)) != RDB_RECORD_END && kind != RDB_RECORD_ERROR) {
		digest = digest * 31 + kind + r.item.expires_ms + r.item.database + r.skip;
		digest = dump_checksum(dump_checksum(digest, r.item.key), r.item.value);
		digest = dump_checksum(dump_checksum(digest, r.name), r.value);
		if (kind == RDB_RECORD_KEY)
			ASSERT(r.item.key.len <= KEY_BYTES_MAX && r.item.database < KEY_DATABASES);
		if (kind == RDB_RECORD_KEY && r.item.is_structure)
			check_object(r.item.value);
	}
	if (kind == RDB_RECORD_END)
		ASSERT(rdb_file_offset(f) + rdb_file_rest(f).len + feed.rest.len == bytes.len);
	else
		ASSERT(strstr(rdb_file_error(f), " at byte ") != NULL);
	ASSERT(rdb_file_next(f, &r) == kind);
	digest = dump_checksum(digest, slice_of_string(rdb_file_error(f))) + rdb_file_offset(f);
	rdb_file_free(&f);
	return digest;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice bytes = slice_of((const char *)data, size);

	ASSERT(digest_of(bytes, SIZE_MAX) == digest_of(bytes, 1));
	return 0;
}

/* t/ringctl/test_rdb_file.c: the parts of RDB files that no installed server writes. */
#include <criterion/criterion.h>
#include <errno.h>
#include <inttypes.h>

#include "proto/resp/rdb.h"
#include "ringctl/parsers/rdb_file.h"

#define END        "\xff\0\0\0\0\0\0\0\0"
#define MODULE_ID  "\x81\0\0\0\0\0\0\x04\0" /* AAAAAAAAB */
#define ALL_FIELDS "\1\7\2\7\3four\4eight...\5\1x\0"

/* Like a socket, it has no end. */
static ssize_t
read_byte(void *context, char *to, size_t most UNUSED)
{
	struct slice *rest = context;

	errno = ETIMEDOUT;
	if (rest->len == 0)
		return -1;
	*to = rest->ptr[0];
	slice_advance(rest, 1);
	return 1;
}

static void
describe_value(struct buffer *out, const struct import_item *item)
{
	struct rdb_reader reader = {.string_max = 100};
	struct slice object = item->value;
	struct rdb_event e;

	if (!item->is_structure)
		buffer_append(out, object);
	while (item->is_structure && rdb_next(&reader, &object, &e) == RDB_OK)
		if (e.kind == RDB_MEMBER)
			buffer_printf(out, "(%.*s %.*s %" PRId64 ")", (int)e.name.len, e.name.ptr,
			    (int)e.value.len, e.value.ptr, e.n.time_ms);
	rdb_reader_fini(&reader);
}

static void
expect(struct slice bytes, const char *expected)
{
	struct rdb_file *f = rdb_file_new(SLICE_LITERAL(""), read_byte, &bytes);
	struct buffer out = {0};
	enum rdb_record_kind kind;
	struct rdb_record r;

	while ((kind = rdb_file_next(f, &r)) != RDB_RECORD_END && kind != RDB_RECORD_ERROR) {
		if (kind == RDB_RECORD_KEY) {
			buffer_printf(&out, "%.*s@%" PRIu64 "=", (int)r.item.key.len,
			    r.item.key.ptr, r.item.expires_ms);
			describe_value(&out, &r.item);
		}
		buffer_printf(
		    &out, "%s%s;", r.why != NULL ? r.why : "", r.dropped != NULL ? r.dropped : "");
	}
	buffer_printf(&out, "%s%c", rdb_file_error(f), '\0');
	cr_expect_str_eq(out.data, expected);
	buffer_fini(&out);
	rdb_file_free(&f);
}

#define EXPECT(bytes, expected) expect(SLICE_LITERAL(bytes), expected)

Test(rdb_file, reads_old_files_without_a_checksum)
{
	EXPECT("REDIS0003\xfd\2\0\0\0\0\1k\1v\0\xc0\7\0\xff", "k@2000=v;7@0=;");
	EXPECT("REDIS0002\x09\1h\x0d\2\1f\1\2v..\1g\0\0\xff\xff", "h@0=(f v 0)(g  0);");
	EXPECT("REDIS0002\x09\1h\4\xfe\1f\xff\xff",
	    "the file is damaged at byte 17, in key h of database 0");
}

Test(rdb_file, an_expiry_of_zero_has_passed)
{
	EXPECT("REDIS0009\xfc\0\0\0\0\0\0\0\0\0\1k\1v" END, "k@1=v;");
}

Test(rdb_file, tells_redis_from_valkey)
{
	EXPECT("REDIS0012\x16\1h\1\7\1f\1v" END, "h@0=(f v 7);");
	EXPECT("VALKEY080\x16\1h\1\1f\1v\7\0\0\0\0\0\0\0" END, "h@0=(f v 7);");
	EXPECT("REDIS0013\xf3\1name" ALL_FIELDS "\0\1k\1v\0\1l\1w" END,
	    "k@0=va module's metadata;l@0=w;");
	EXPECT("VALKEY080\xf3\1j\1\3\4\0\1k\1v" END,
	    "an unfinished slot migration (its keys may be incomplete);k@0=v;");
	EXPECT("VALKEY081\x17",
	    "RDB version 81 is too new, so import from the running server: unknown type 23 at byte 9");
}

Test(rdb_file, steps_over_modules_and_empty_structures)
{
	EXPECT("REDIS0009\xf7" MODULE_ID ALL_FIELDS "\7\1m" MODULE_ID ALL_FIELDS "\2\1s\0" END,
	    "the global state of the module type AAAAAAAAB;the module type AAAAAAAAB;"
	    "a structure without members;");
}

Test(rdb_file, refuses_sizes_that_lie)
{
	EXPECT("REDIS0009\0\1k\xc3\0\0" END,
	    "the file is damaged: invalid compressed data at byte 15, in key k of database 0");
	EXPECT("REDIS0009\0\1k\x80\x7f\0\0\0",
	    "the file is damaged, or has a string of more than 1 GiB, at byte 12, in key k of database 0");
	EXPECT("REDIS0009\2\1k\x80\x7f\0\0\0",
	    "cannot read (Connection timed out) at byte 17, in key k of database 0");
}

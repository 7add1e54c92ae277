/* t/fuzz/fuzz_region_item.c: any bytes as the body of a record from another region.
 *
 * A body that is accepted can be written and read again. So can the members of a structure, and the
 * store stays sound. */
#include <stdint.h>

#include "server/region/values/body.h"
#include "server/resp/types/object/object.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct store *st;

/* Stores a structure of TYPE with MEMBERS, and writes its members to OUT. */
static bool
convert(unsigned type, struct slice members, struct buffer *out)
{
	const struct store_key key = store_key(st, "k", 1);
	struct structure s,
	    *draft = structure_draft_new(
		st, &key, SLICE_LITERAL(""), (enum store_type)store_type_family(type), false);
	enum structure_result result;

	ASSERT(draft != NULL);
	object_read_members(draft, type, members);
	result = structure_draft_link(draft, NULL, NULL);
	structure_draft_free(&draft);
	if (result != STRUCTURE_OK)
		return false;
	structure_init(&s, st, &key, SLICE_LITERAL(""), STORE_STRING);
	ASSERT(structure_open(&s, STRUCTURE_LOCK) == STRUCTURE_OK && s.found);
	object_write_members(&s, out);
	structure_cancel(&s);
	structure_fini(&s);
	store_check(st);
	return true;
}

static void
check_members(const struct body *body)
{
	struct buffer once = {0}, twice = {0};

	if (convert(body->type, body->bytes, &once)) {
		struct slice a = body->bytes, b = buffer_bytes(&once), key, value;

		while (structure_take_entry(&a, &key, &value))
			ASSERT(structure_take_entry(&b, &key, &value));
		ASSERT(a.len == 0 && b.len == 0 && once.len <= body->bytes.len);
		if (body->type != STORE_EXPIRING_HASH)
			ASSERT(convert(body->type, buffer_bytes(&once), &twice) &&
			    twice.len == once.len);
	}
	buffer_fini(&once);
	buffer_fini(&twice);
}

static void
check_body(struct region_record record, struct body body)
{
	const struct clock clock = {.wall_zero = 1700000000, .epoch_ms = 1700000000123};
	struct buffer out = {0};
	struct body again;
	struct slice bytes;

	ASSERT((body_head(&body, &clock).exptime == 0) == (body.expiry == 0));
	body.bits &= (uint8_t)~BODY_PART;
	memcpy(body_begin(&out, record, &body), body.bytes.ptr, body.bytes.len);
	bytes = buffer_bytes(&out);
	ASSERT(region_record_read(&bytes, &record) && body_read(&record, &again));
	ASSERT(again.type == body.type && again.flags == body.flags &&
	    again.expiry == body.expiry && again.size == body.size && again.offset == body.offset &&
	    again.changed == body.changed && slice_equal(again.bytes, body.bytes));
	buffer_fini(&out);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct store_options options = {.memory_limit = 64u << 20, .index_power = 10};
	struct region_record record = {
	    .key = SLICE_LITERAL("k"), .body = slice_of((const char *)data, size)};
	const char *error;
	struct body body;

	if (size > REGION_BODY_MAX)
		return 0;
	store_thread_join();
	if (st == NULL)
		ASSERT(store_new(&st, &options, &error) == 0);
	for (record.kind = REGION_WRITE; record.kind <= REGION_COPY; record.kind++) {
		if (!body_read(&record, &body))
			continue;
		check_body(record, body);
		if (record.kind == REGION_WRITE && body.type != STORE_STRING)
			check_members(&body);
	}
	store_thread_leave();
	return 0;
}

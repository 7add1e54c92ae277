/* ringctl/backup/item_reader.c: see item_reader.h. */
#include "ringctl/backup/item_reader.h"

#include "base/number.h"

bool
backup_line_take(struct slice *line, struct slice word, uint64_t *numbers, unsigned count)
{
	if (!slice_equal(slice_take_until(line, ' '), word))
		return false;
	for (unsigned i = 0; i < count; i++)
		if (!number_parse_u64(slice_take_until(line, ' '), &numbers[i]))
			return false;
	return true;
}

/* Reads a word that follows the numbers of an ITEM line. */
static bool
parse_extra(struct slice word, struct logfile_record *item)
{
	uint64_t at;

	if (slice_is(word, "h"))
		return true;
	if (slice_is(word, "b")) {
		item->marks = LOGFILE_TAGGED;
		return true;
	}
	if (slice_take_prefix(&word, "t")) {
		item->type = number_parse_u64(word, &at) && at <= UINT8_MAX ? (uint8_t)at : 0;
		return item->type != LOGFILE_STRING;
	}
	if (!slice_take_prefix(&word, "p") || !number_parse_u64(word, &at) || at < 1000)
		return false;
	item->expiry = at / 1000 < UINT32_MAX ? (uint32_t)(at / 1000) : UINT32_MAX;
	item->ms = (uint16_t)(at % 1000 + 1);
	return true;
}

/* Reads an ITEM line into ITEM, with the lengths of key and value but not their bytes. */
static bool
parse_item(struct slice line, struct logfile_record *item)
{
	uint64_t n[4];

	if (!backup_line_take(&line, SLICE_LITERAL("ITEM"), n, 4) || n[0] - 1 >= LOGFILE_KEY_MAX ||
	    n[1] > UINT32_MAX || n[3] > LOGFILE_VALUE_MAX)
		return false;
	*item = (struct logfile_record){
	    .kind = LOGFILE_PUT,
	    .cause = LOGFILE_BY_SNAPSHOT,
	    .key.len = (size_t)n[0],
	    .flags = (uint32_t)n[1],
	    .expiry = n[2] < UINT32_MAX ? (uint32_t)n[2] : UINT32_MAX,
	    .value.len = (size_t)n[3],
	};
	while (line.len > 0)
		if (!parse_extra(slice_take_until(&line, ' '), item))
			return false;
	return true;
}

static bool
read_bytes(struct item_reader *r, struct logfile_record *item)
{
	struct slice bytes;

	if (!session_bytes(r->session, item->key.len + item->value.len + 2, &bytes))
		return false;
	item->key.ptr = bytes.ptr;
	item->value.ptr = bytes.ptr + item->key.len;
	return memcmp(bytes.ptr + bytes.len - 2, "\r\n", 2) == 0 ||
	    session_fail(r->session, "a value does not have the announced length");
}

/* Handles a LINE between two items, or returns false. */
static bool
read_between(struct item_reader *r, struct slice line)
{
	struct logfile_record lead = {0};
	uint64_t len;

	if (slice_is(line, "VOID"))
		buffer_reset(&r->leads, LOGFILE_PAYLOAD_MAX);
	if (slice_is(line, "VOID") || slice_is(line, "MORE"))
		return true;
	if (!backup_line_take(&line, SLICE_LITERAL("LEAD"), &len, 1) || len > LOGFILE_VALUE_MAX)
		return false;
	lead.value.len = (size_t)len;
	if (read_bytes(r, &lead))
		buffer_put(&r->leads, lead.value.ptr, lead.value.len);
	return true;
}

/* Makes ITEM of the parts that are complete. The first is an ITEM whose value is only the tail of its key. */
static bool
join_parts(struct item_reader *r, struct logfile_record *item)
{
	struct slice rest;
	size_t key_at;

	parts_take_first(&r->parts, &r->joined);
	rest = buffer_bytes(&r->joined);
	if (!parse_item(slice_take_until(&rest, '\r'), item) || !slice_take_prefix(&rest, "\n") ||
	    rest.len != item->key.len + item->value.len + 2)
		return false;
	key_at = r->joined.len - rest.len;
	r->joined.len -= 2;
	if (item->type == LOGFILE_STRING)
		parts_take_string(&r->parts, &r->joined);
	else if (!parts_take_object(&r->parts, item->type, &r->joined))
		return false;
	item->key.ptr = r->joined.data + key_at;
	item->value = buffer_bytes(&r->joined);
	slice_advance(&item->value, key_at + item->key.len);
	return true;
}

/* Reads what follows the PART in LINE. Returns whether that completes an ITEM. */
static bool
read_part(struct item_reader *r, struct slice line, struct logfile_record *item)
{
	enum parts_result result = PARTS_MALFORMED;
	uint64_t n[4];

	if (backup_line_take(&line, SLICE_LITERAL("PART"), n, 4) && n[3] <= SIZE_MAX / 4) {
		struct logfile_record part = {.value.len = (size_t)n[3]};

		if (!read_bytes(r, &part))
			return false;
		result = parts_add(&r->parts, (struct part_place){n[0], n[1], n[2]}, part.value);
	}
	if (result == PARTS_MORE)
		return false;
	if (result == PARTS_COMPLETE && join_parts(r, item))
		return true;
	return session_fail(r->session, "a part of a structure is malformed");
}

static bool
read_item(struct item_reader *r, struct logfile_record *item)
{
	if (!read_bytes(r, item))
		return false;
	if (r->leads.len > 0 && item->type != LOGFILE_STRING) {
		buffer_put(&r->leads, item->value.ptr, item->value.len);
		item->value = buffer_bytes(&r->leads);
	}
	return true;
}

enum item_reader_result
item_reader_next(struct item_reader *r, struct logfile_record *item, struct slice *line)
{
	buffer_reset(&r->leads, LOGFILE_PAYLOAD_MAX);
	buffer_reset(&r->joined, LOGFILE_PAYLOAD_MAX);
	while (session_line(r->session, line)) {
		if (parse_item(*line, item)) {
			if (read_item(r, item))
				return ITEM_READER_ITEM;
		} else if (slice_has_prefix(*line, "PART ")) {
			if (read_part(r, *line, item))
				return ITEM_READER_ITEM;
		} else if (slice_is(*line, "END")) {
			if (r->parts.incomplete == 0)
				return ITEM_READER_END;
			(void)session_fail(r->session, "a part of a structure is missing");
		} else if (!read_between(r, *line)) {
			return ITEM_READER_LINE;
		}
	}
	return ITEM_READER_FAILED;
}

void
item_reader_fini(struct item_reader *r)
{
	buffer_fini(&r->leads);
	buffer_fini(&r->joined);
	parts_fini(&r->parts);
}

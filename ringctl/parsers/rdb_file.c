/* ringctl/parsers/rdb_file.c: see rdb_file.h.
 *
 *	0            held         at                len
 *	+------------+------------+-----------------+
 *	| parsed     | an object  | not yet parsed  |    f->bytes
 *	+------------+------------+-----------------+
 *
 * A field that has not arrived whole is parsed again after the next read. A read first drops the
 * parsed bytes, and adds them to the checksum. After an error, every field is 0 or empty.
 */
#include "ringctl/parsers/rdb_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/number.h"
#include "base/printable.h"
#include "proto/resp/rdb.h"

#define READ_BYTES     ((size_t)128 << 10)
#define SHOWN_KEY_MAX  200u
#define CAUSE_MAX      200u
#define CHECKSUM_SINCE 5u  /* the RDB version */
#define REDIS_NEWEST   14u /* Redis 8.8 */
#define MODULE_NAME    9u

enum opcode {
	OP_FLASH_IDLE = 107, /* Redis Enterprise */
	OP_KEY_META = 243,   /* Redis 8.6; in Valkey 9, the slots that are being imported */
	OP_SLOT_INFO,
	OP_LIBRARY,
	OP_MODULE_AUX = 247,
	OP_IDLE,
	OP_FREQUENCY,
	OP_AUX,
	OP_SIZES,
	OP_EXPIRY_MS,
	OP_EXPIRY,
	OP_DATABASE,
	OP_END,
};

enum { MODULE_END, MODULE_SIGNED, MODULE_UNSIGNED, MODULE_FLOAT, MODULE_DOUBLE, MODULE_STRING };
enum { ARRAY_STRING, ARRAY_INTEGER, ARRAY_DOUBLE, ARRAY_SHORT_STRING };

/* Beside the RDB_DROPPED_ bits. */
#define DROPPED_META 4u

struct rdb_file {
	rdb_file_read *read;
	void *context;

	struct buffer bytes;
	size_t at, held;
	bool holds;
	uint64_t base; /* the offset of BYTES in the file */
	uint64_t crc;  /* of the file before BASE */

	uint32_t version; /* 0 before the header */
	bool is_valkey;
	uint32_t database;
	uint64_t expires_ms; /* of the next key; KeyDB has an aux field between the two */

	/* Of the current record. */
	struct buffer key, value;
	bool has_key;
	unsigned dropped;
	char replaced; /* the file's byte at HELD, where the object has its type */
	char text[CAUSE_MAX];

	bool has_ended, has_failed;
	char error[CAUSE_MAX + PRINTABLE_MAX(SHOWN_KEY_MAX) + 100];
};

/* ---------------------------------------------------------------- errors */

static void fail(struct rdb_file *f, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Keeps the first error, and adds the place to it. */
static void
fail(struct rdb_file *f, const char *format, ...)
{
	const bool is_long = f->key.len > SHOWN_KEY_MAX;
	char cause[CAUSE_MAX], text[PRINTABLE_MAX(SHOWN_KEY_MAX)];
	struct slice key = buffer_bytes(&f->key);
	va_list arguments;
	size_t len;

	if (f->has_failed)
		return;
	f->has_failed = true;
	va_start(arguments, format);
	(void)vsnprintf(cause, sizeof(cause), format, arguments);
	va_end(arguments);
	len = (size_t)snprintf(
	    f->error, sizeof(f->error), "%s at byte %" PRIu64, cause, rdb_file_offset(f));
	if (!f->has_key)
		return;
	key = printable_write(text, slice_of(key.ptr, is_long ? SHOWN_KEY_MAX : key.len));
	(void)snprintf(f->error + len, sizeof(f->error) - len,
	    ", in key %.*s%s of database %" PRIu32, (int)key.len, key.ptr, is_long ? "..." : "",
	    f->database);
}

static void
fail_with(struct rdb_file *f, enum rdb_status status)
{
	if (status == RDB_TOO_LARGE)
		fail(f, "the file is damaged, or has a string of more than 1 GiB,");
	else
		fail(f, status == RDB_NO_MEMORY ? "out of memory" : "the file is damaged");
}

static void
fail_unknown(struct rdb_file *f, unsigned type)
{
	if (f->has_failed)
		return;
	f->at--;
	if (rdb_file_is_newer(f))
		fail(f,
		    "RDB version %" PRIu32
		    " is too new, so import from the running server: unknown type %u",
		    f->version, type);
	else
		fail(f, "the file is damaged, or from another kind of server: unknown type %u",
		    type);
}

/* ---------------------------------------------------------------- fields */

static struct slice
unparsed(const struct rdb_file *f)
{
	return slice_of(f->bytes.data + f->at, f->bytes.len - f->at);
}

static void
read_more(struct rdb_file *f)
{
	const size_t parsed = f->holds ? f->held : f->at;
	char *room;
	ssize_t n;

	if (parsed > 0) {
		f->crc = dump_checksum(f->crc, slice_of(f->bytes.data, parsed));
		f->bytes.len -= parsed;
		memmove(f->bytes.data, f->bytes.data + parsed, f->bytes.len);
		f->base += parsed;
		f->at -= parsed;
		f->held = 0;
	}
	if ((room = buffer_extend(&f->bytes, READ_BYTES)) == NULL) {
		fail_with(f, RDB_NO_MEMORY);
		return;
	}
	n = f->read(f->context, room, READ_BYTES);
	f->bytes.len -= READ_BYTES - (n > 0 ? (size_t)n : 0);
	if (n < 0) {
		fail(f, "cannot read (%s)", strerror(errno));
	} else if (n == 0) {
		f->at = f->bytes.len;
		fail(f, "the file is truncated or damaged: it ends too early");
	}
}

static struct rdb_input
input(const struct rdb_file *f)
{
	return (struct rdb_input){unparsed(f), f->has_failed ? RDB_BAD : RDB_OK};
}

/* Accepts what was taken from IN. False if that must be repeated, since more bytes have arrived. */
static bool
settle(struct rdb_file *f, const struct rdb_input *in)
{
	if (in->status == RDB_OK)
		f->at = f->bytes.len - in->bytes.len;
	else if (in->status == RDB_MORE)
		read_more(f);
	else
		fail_with(f, in->status);
	return in->status != RDB_MORE;
}

static uint64_t
take_number(struct rdb_file *f, unsigned width)
{
	struct rdb_input in;
	uint64_t number;

	do {
		in = input(f);
		number = rdb_take_little(&in, width);
	} while (!settle(f, &in));
	return number;
}

static uint64_t
take_length(struct rdb_file *f)
{
	struct rdb_input in;
	uint64_t length;

	do {
		in = input(f);
		length = rdb_take_length(&in);
	} while (!settle(f, &in));
	return length;
}

static void
skip_lengths(struct rdb_file *f, uint64_t count)
{
	while (count-- > 0 && !f->has_failed)
		(void)take_length(f);
}

/* The result lasts until the next field is taken. */
static struct dump_string
take_encoded(struct rdb_file *f)
{
	struct dump_string string;
	struct rdb_input in;

	do {
		in = input(f);
		string = rdb_take_string(&in, IMPORT_VALUE_MAX);
	} while (!settle(f, &in));
	return string;
}

static struct slice
decode(struct rdb_file *f, const struct dump_string *string, struct buffer *to)
{
	to->len = 0;
	if (f->has_failed)
		return SLICE_LITERAL("");
	if (buffer_extend(to, string->size) == NULL) {
		fail_with(f, RDB_NO_MEMORY);
	} else if (!dump_decode(string, to->data)) {
		f->at -= string->bytes.len;
		fail(f, "the file is damaged: invalid compressed data");
	}
	return buffer_bytes(to);
}

/* The result lasts for the record. */
static struct slice
take_name(struct rdb_file *f)
{
	const struct dump_string string = take_encoded(f);

	return decode(f, &string, &f->key);
}

/* Takes the last field of a record. */
static struct slice
take_value(struct rdb_file *f)
{
	const struct dump_string string = take_encoded(f);

	return string.encoding == DUMP_PLAIN ? string.bytes : decode(f, &string, &f->value);
}

/* ---------------------------------------------------------------- what Ringcache does not have */

static void
skip_module_data(struct rdb_file *f)
{
	uint64_t kind;

	while ((kind = take_length(f)) != MODULE_END && !f->has_failed) {
		if (kind == MODULE_SIGNED || kind == MODULE_UNSIGNED)
			(void)take_length(f);
		else if (kind == MODULE_FLOAT || kind == MODULE_DOUBLE)
			(void)take_number(f, kind == MODULE_FLOAT ? 4 : 8);
		else if (kind == MODULE_STRING)
			(void)take_encoded(f);
		else
			fail_with(f, RDB_BAD);
	}
}

/* Returns WHAT and the name of the module's type. Its ID is nine digits of 6 bits, and a version. */
static const char *
skip_module(struct rdb_file *f, const char *what)
{
	static const char digits[] =
	    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
	const uint64_t id = take_length(f);
	char name[MODULE_NAME + 1] = "";

	for (unsigned i = 0; i < MODULE_NAME; i++)
		name[i] = digits[id >> (58 - 6 * i) & 63];
	skip_module_data(f);
	(void)snprintf(f->text, sizeof(f->text), "%s %s", what, name);
	return f->text;
}

static void
skip_array(struct rdb_file *f)
{
	uint64_t count = take_length(f);

	skip_lengths(f, take_length(f) != 0); /* where ARINSERT continues */
	while (count-- > 0 && !f->has_failed) {
		uint64_t kind;

		(void)take_length(f); /* the index */
		if ((kind = take_length(f)) == ARRAY_STRING || kind == ARRAY_SHORT_STRING)
			(void)take_encoded(f);
		else if (kind == ARRAY_INTEGER || kind == ARRAY_DOUBLE)
			(void)take_number(f, 8);
		else
			fail_with(f, RDB_BAD);
	}
}

static void
skip_key_meta(struct rdb_file *f)
{
	for (uint64_t classes = take_length(f); classes > 0 && !f->has_failed; classes--) {
		(void)take_number(f, 4);
		skip_module_data(f);
	}
	f->dropped |= DROPPED_META;
}

static void
skip_slot_import(struct rdb_file *f)
{
	(void)take_encoded(f);
	for (uint64_t ranges = take_length(f); ranges > 0 && !f->has_failed; ranges--)
		skip_lengths(f, 2);
}

static const char *
describe_dropped(struct rdb_file *f)
{
	static const char *const nouns[] = {"the idempotency records of XADD IDMP",
	    "the order of entries after XNACK (they stay pending)", "a module's metadata"};
	size_t len = 0;

	for (unsigned i = 0; f->dropped >> i != 0; i++)
		if (f->dropped >> i & 1)
			len += (size_t)snprintf(f->text + len, sizeof(f->text) - len, "%s%s",
			    len > 0 ? " and " : "", nouns[i]);
	return len > 0 ? f->text : NULL;
}

/* ---------------------------------------------------------------- keys */

/* Valkey has its own types from 22 on. */
static bool
is_known(const struct rdb_file *f, unsigned type)
{
	if (type == RDB_TYPE_HASH_TIMES || (f->is_valkey && type > RDB_TYPE_HASH_DEADLINES))
		return false;
	return type == RDB_TYPE_STRING || type == RDB_TYPE_MODULE || type == RDB_TYPE_ARRAY ||
	    rdb_family_of(type) != RDB_OTHER;
}

/* The file has the key between the type and the data. To spare a copy, the type replaces the key's
 * last byte until the next record. Returns false if the structure is empty. */
static bool
take_object(struct rdb_file *f, unsigned type, struct slice *object)
{
	struct rdb_reader reader = {.string_max = IMPORT_VALUE_MAX};
	bool has_content = false;
	struct rdb_event event;
	struct rdb_input in;

	if (type == RDB_TYPE_HASH_DEADLINES && !f->is_valkey)
		type = RDB_TYPE_HASH_TIMES;
	f->holds = true;
	f->held = --f->at;
	f->replaced = f->bytes.data[f->held];
	f->bytes.data[f->held] = (char)type;
	do {
		in = input(f);
		while ((in.status = rdb_next(&reader, &in.bytes, &event)) == RDB_OK)
			has_content |= event.kind != RDB_NOTHING;
		f->at = f->bytes.len - in.bytes.len;
	} while (in.status != RDB_END && !settle(f, &in) && !f->has_failed);
	rdb_reader_fini(&reader);
	f->dropped |= reader.dropped;
	*object = slice_of(f->bytes.data + f->held, f->at - f->held);
	return has_content;
}

static enum rdb_record_kind
skipped(struct rdb_record *record, enum skip skip, const char *why)
{
	record->skip = skip;
	record->why = why;
	return RDB_RECORD_SKIPPED;
}

static enum rdb_record_kind
read_key(struct rdb_file *f, unsigned type, struct rdb_record *record)
{
	struct import_item *item = &record->item;

	if (!is_known(f, type))
		fail_unknown(f, type);
	item->key = take_name(f);
	item->database = f->database;
	item->expires_ms = f->expires_ms;
	f->expires_ms = 0;
	if (f->has_failed)
		return RDB_RECORD_ERROR;
	f->has_key = true;
	if (type == RDB_TYPE_MODULE)
		return skipped(record, SKIP_TYPE, skip_module(f, "the module type"));
	if (type == RDB_TYPE_ARRAY) {
		skip_array(f);
		return skipped(record, SKIP_TYPE, "an array");
	}
	item->is_structure = type != RDB_TYPE_STRING;
	if (!item->is_structure)
		item->value = take_value(f);
	else if (!take_object(f, type, &item->value))
		return skipped(record, SKIP_GONE, "a structure without members");
	if (item->key.len > KEY_BYTES_MAX)
		return skipped(record, SKIP_KEY_LENGTH, "a key of more than 64 KiB");
	record->dropped = describe_dropped(f);
	if (item->database >= KEY_DATABASES)
		return skipped(record, SKIP_DATABASE, "a database above 1023");
	return RDB_RECORD_KEY;
}

/* ---------------------------------------------------------------- the file */

static bool
parse_magic(struct slice head, bool *is_valkey, uint32_t *version)
{
	if (head.len < RDB_MAGIC_SIZE)
		return false;
	head.len = RDB_MAGIC_SIZE;
	*is_valkey = slice_take_prefix(&head, "VALKEY");
	return (*is_valkey || slice_take_prefix(&head, "REDIS")) &&
	    number_parse_u32(head, version) && *version > 0;
}

bool
rdb_file_has_magic(struct slice head)
{
	return slice_has_prefix(head, "REDIS") || slice_has_prefix(head, "VALKEY");
}

static void
read_magic(struct rdb_file *f)
{
	while (f->bytes.len < RDB_MAGIC_SIZE && !f->has_failed)
		read_more(f);
	if (parse_magic(unparsed(f), &f->is_valkey, &f->version))
		f->at = RDB_MAGIC_SIZE;
	else
		fail(f, "not an RDB file: invalid header");
}

static enum rdb_record_kind
read_end(struct rdb_file *f)
{
	const uint64_t expected = dump_checksum(f->crc, slice_of(f->bytes.data, f->at));
	const uint64_t found = f->version >= CHECKSUM_SINCE ? take_number(f, 8) : 0;

	if (found != 0 && found != expected) {
		f->at -= 8;
		fail(f, "the file is damaged: its content does not match the checksum");
	}
	f->has_ended = true;
	return RDB_RECORD_END;
}

/* In an item, 0 means never. In the file, that is -1. */
static uint64_t
expiry_of(int64_t ms)
{
	return ms > 0 ? (uint64_t)ms : ms != -1;
}

/* Reads what OPCODE says about the keys that follow. False if it begins a record. */
static bool
read_prefix(struct rdb_file *f, unsigned opcode)
{
	uint64_t database;

	switch (opcode) {
	case OP_EXPIRY_MS:
		f->expires_ms = expiry_of((int64_t)take_number(f, 8));
		return true;
	case OP_EXPIRY:
		f->expires_ms = expiry_of((int32_t)take_number(f, 4) * INT64_C(1000));
		return true;
	case OP_DATABASE:
		if ((database = take_length(f)) > INT32_MAX)
			fail_with(f, RDB_BAD);
		f->database = (uint32_t)database;
		return true;
	case OP_FREQUENCY:
		(void)take_number(f, 1);
		return true;
	case OP_FLASH_IDLE:
	case OP_IDLE:
	case OP_SIZES:
	case OP_SLOT_INFO:
		skip_lengths(f, opcode == OP_SLOT_INFO ? 3 : opcode == OP_SIZES ? 2 : 1);
		return true;
	case OP_KEY_META:
		if (!f->is_valkey)
			skip_key_meta(f);
		return !f->is_valkey;
	default:
		return false;
	}
}

static enum rdb_record_kind
read_record(struct rdb_file *f, struct rdb_record *record)
{
	unsigned opcode;

	do
		opcode = (unsigned)take_number(f, 1);
	while (read_prefix(f, opcode));
	switch (opcode) {
	case OP_END:
		return read_end(f);
	case OP_AUX:
		record->name = take_name(f);
		record->value = take_value(f);
		return RDB_RECORD_AUX;
	case OP_LIBRARY:
		record->value = take_value(f);
		return RDB_RECORD_LIBRARY;
	case OP_MODULE_AUX:
		record->dropped = skip_module(f, "the global state of the module type");
		return RDB_RECORD_DROPPED;
	case OP_KEY_META:
		skip_slot_import(f);
		record->dropped = "an unfinished slot migration (its keys may be incomplete)";
		return RDB_RECORD_DROPPED;
	default:
		return read_key(f, opcode, record);
	}
}

enum rdb_record_kind
rdb_file_next(struct rdb_file *f, struct rdb_record *record)
{
	enum rdb_record_kind kind = RDB_RECORD_END;

	*record =
	    (struct rdb_record){.item = {.value = {"", 0}, .is_redis = true}, .skip = SKIP_NONE};
	if (f->holds)
		f->bytes.data[f->held] = f->replaced;
	f->holds = f->has_key = false;
	f->dropped = 0;
	if (f->has_failed)
		return RDB_RECORD_ERROR;
	if (f->version == 0)
		read_magic(f);
	if (!f->has_ended)
		kind = read_record(f, record);
	return f->has_failed ? RDB_RECORD_ERROR : kind;
}

struct rdb_file *
rdb_file_new(struct slice head, rdb_file_read *read, void *context)
{
	struct rdb_file *f = calloc(1, sizeof(*f));

	if (f == NULL)
		return NULL;
	f->read = read;
	f->context = context;
	if (buffer_extend(&f->bytes, head.len) == NULL)
		rdb_file_free(&f);
	else if (head.len > 0)
		memcpy(f->bytes.data, head.ptr, head.len);
	return f;
}

void
rdb_file_free(struct rdb_file **f)
{
	buffer_fini(&(*f)->bytes);
	buffer_fini(&(*f)->key);
	buffer_fini(&(*f)->value);
	free(*f);
	*f = NULL;
}

bool
rdb_file_is_newer(const struct rdb_file *f)
{
	return f->version > (f->is_valkey ? DUMP_FOR_VALKEY_9 : REDIS_NEWEST);
}

const char *
rdb_file_error(const struct rdb_file *f)
{
	return f->error;
}

uint64_t
rdb_file_offset(const struct rdb_file *f)
{
	return f->base + f->at;
}

struct slice
rdb_file_rest(const struct rdb_file *f)
{
	return unparsed(f);
}

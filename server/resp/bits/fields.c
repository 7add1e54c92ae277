/* server/resp/bits/fields.c: BITFIELD, and GETBIT and SETBIT as fields of one bit.
 *
 * A few fields are read and written in place, under the stripe's lock. If the value is pinned or
 * outgrows its chunk, a write builds a new item, and starts again if another writer was faster.
 */
#include <stdlib.h>

#include "server/core/conn.h"
#include "server/exec/count.h"
#include "server/push/notify.h"
#include "server/resp/item.h"
#include "slab/flash/stubs.h"
#include "slab/locks/loan.h"
#include "slab/strings/string_edit.h"

#define TRIES_MAX    1000
#define IN_PLACE_MAX 64u        /* operations under one lock */
#define OFFSET_MAX   UINT32_MAX /* Redis' limit, in bits */
#define SPAN_MAX     9u         /* bytes that a field touches */

#define BAD_OFFSET "ERR bit offset is not an integer or out of range"
#define BAD_TYPE                                                                                   \
	"ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."

enum verb { VERB_GET, VERB_SET, VERB_INCRBY, VERB_OVERFLOW, VERBS };
enum overflow { OVERFLOW_WRAP, OVERFLOW_SAT, OVERFLOW_FAIL, OVERFLOWS };

struct operation {
	int64_t operand, result;
	uint32_t offset;
	uint8_t width, verb, overflow;
	bool is_signed, has_failed;
};

struct fields {
	struct target target;
	struct operation *operations;
	size_t count;
	size_t size;   /* that the writes need; 0 without writes */
	unsigned type; /* of the item */
};

/* ---------------------------------------------------------------- one field */

static size_t
span_of(const struct operation *op)
{
	return (op->offset % 8 + op->width + 7u) / 8;
}

/* The number that the field holds if it gets the low bits of BITS. */
static int64_t
wrapped(const struct operation *op, uint64_t bits)
{
	const uint64_t top = UINT64_C(1) << (op->width - 1);

	bits &= top | (top - 1);
	return (int64_t)(op->is_signed ? (bits ^ top) - top : bits);
}

static int64_t
field_get(const struct operation *op, const unsigned char *span)
{
	uint64_t bits = 0;

	for (unsigned i = op->offset % 8, end = i + op->width; i < end; i++)
		bits = bits << 1 | ((span[i / 8] & (0x80u >> i % 8)) != 0);
	return wrapped(op, bits);
}

static void
field_flip(const struct operation *op, unsigned char *span, uint64_t bits)
{
	for (unsigned i = op->offset % 8 + op->width; i-- > op->offset % 8; bits >>= 1)
		span[i / 8] ^= (unsigned char)((bits & 1) << (7 - i % 8));
}

/* Redis takes a negative number that is SET in an unsigned field for a very large one. */
static int64_t
saturated(const struct operation *op)
{
	const int64_t max = (int64_t)((UINT64_C(1) << (op->width - op->is_signed)) - 1);

	if (op->operand > 0 || (op->verb == VERB_SET && !op->is_signed))
		return max;
	return op->is_signed ? -max - 1 : 0;
}

/* Runs OP on the bytes of its field, and returns whether they have changed. */
static bool
operate(struct operation *op, unsigned char *span)
{
	const int64_t old = field_get(op, span);
	int64_t sum;
	bool overflows;

	op->result = old;
	if (op->verb == VERB_GET)
		return false;
	overflows = __builtin_add_overflow(op->verb == VERB_INCRBY ? old : 0, op->operand, &sum) ||
	    wrapped(op, (uint64_t)sum) != sum;
	op->has_failed = overflows && op->overflow == OVERFLOW_FAIL;
	if (op->has_failed)
		return false;
	sum =
	    overflows && op->overflow == OVERFLOW_SAT ? saturated(op) : wrapped(op, (uint64_t)sum);
	if (op->verb == VERB_INCRBY)
		op->result = sum;
	field_flip(op, span, (uint64_t)(sum ^ old));
	return sum != old;
}

/* ---------------------------------------------------------------- the item */

/* Runs all operations on VIEW, beyond whose end all bits are 0. Changes go to COPY, which is VIEW's
 * value, or else to ENTRY. Returns whether there were any. */
static bool
operate_all(struct fields *f, const struct store_view *view, struct store_entry *entry, char *copy)
{
	bool changed = false;

	for (struct operation *op = f->operations; op < f->operations + f->count; op++) {
		const size_t at = op->offset / 8, n = span_of(op);
		char span[SPAN_MAX] = {0};

		if (at < view->size)
			store_view_read(f->target.store, view, at, span,
			    n < view->size - at ? n : view->size - at);
		if (!operate(op, (unsigned char *)span))
			continue;
		changed = true;
		if (copy != NULL)
			memcpy(copy + at, span, n);
		else
			store_entry_patch(entry, f->target.tail.len + at, span, n);
	}
	return changed;
}

/* The value grows even if all writes overflow, but Redis sends no event then. */
static enum notify_change
event_of(const struct fields *f)
{
	for (size_t i = 0; i < f->count; i++)
		if (f->operations[i].verb != VERB_GET && !f->operations[i].has_failed)
			return NOTIFY_SETBIT;
	return NOTIFY_SILENT;
}

/* Results as of string_grow. */
static enum store_result
operate_in_place(struct fields *f, struct store_entry *entry)
{
	const size_t tail = f->target.tail.len;
	const bool grows = f->size > 0 && tail + f->size > entry->view.size;
	enum store_result result = STORE_OK;
	struct store_view view;
	bool changed;

	if (f->count > IN_PLACE_MAX || (f->size > 0 && !store_entry_may_patch(entry)) ||
	    (grows && (entry->view.size < tail || !string_may_write(entry, 0))))
		return STORE_NOT_STORED;
	if (grows && (result = string_grow(entry, tail + f->size)) != STORE_OK)
		return result;
	view = store_value_view(&f->target.key, &entry->view);
	changed = operate_all(f, &view, entry, NULL);
	if (grows) {
		notify_begin(event_of(f));
		string_written(entry, 0);
	} else if (changed) {
		store_entry_patched(entry);
	} else {
		counter_add(f->target.conn->worker, unchanged, f->size > 0);
	}
	return result;
}

static enum store_result
operate_on_copy(struct fields *f, const struct snapshot *old)
{
	const struct target *t = &f->target;
	const size_t size = f->size > old->view.size ? f->size : old->view.size;
	const struct store_head head = item_head_like(t, old, size);
	enum store_result result = STORE_OK;
	struct store_pending pending;
	char *copy;

	if (size > store_item_max(t->store))
		return STORE_TOO_LARGE;
	if ((copy = calloc(1, size)) == NULL)
		return STORE_NO_MEMORY;
	snapshot_copy(old, t, copy);
	if (operate_all(
		f, &(struct store_view){.value = copy, .size = (uint32_t)size}, NULL, copy) ||
	    size > old->view.size) {
		notify_begin(event_of(f));
		result = item_make(t, &head, copy, &pending);
		if (result == STORE_OK)
			result = item_replace(t, old, &pending);
	} else {
		counter_add(t->conn->worker, unchanged, 1);
	}
	free(copy);
	return result;
}

/* STORE_EXISTS if the item has changed meanwhile; STORE_NOT_FOUND for a read of a missing key. */
static enum store_result
try_once(struct fields *f)
{
	const struct target *t = &f->target;
	enum store_result result;
	struct store_entry entry;
	struct snapshot old;

	if (store_is_lent(&t->key)) {
		snapshot_read(&old, t, 0);
		f->type = old.view.type;
		(void)operate_all(f, &old.view, NULL, NULL);
		return STORE_OK;
	}
	notify_begin(NOTIFY_SETBIT);
	item_enter_living(t, &entry);
	store_entry_need_value(&entry);
	f->type = entry.found ? entry.view.type : STORE_STRING;
	if (entry.found && target_access(t) != 0)
		store_entry_count(&entry);
	if (!entry.found)
		result = STORE_NOT_STORED;
	else
		result = f->type == STORE_STRING ? operate_in_place(f, &entry) : STORE_OK;
	if (result != STORE_NOT_STORED) {
		store_leave(&entry);
		return result;
	}
	snapshot_take(&old, t, &entry);
	store_leave(&entry);
	if (f->size > 0) {
		result = operate_on_copy(f, &old);
	} else {
		(void)operate_all(f, &old.view, NULL, NULL);
		result = old.found ? STORE_OK : STORE_NOT_FOUND;
	}
	snapshot_release(&old, t);
	return result;
}

/* False after an error reply. */
static bool
run(const struct resp_call *call, struct fields *f)
{
	enum store_result result = STORE_EXISTS;
	struct conn *c = call->conn;

	target_of(&f->target, call, 0);
	if (call->row->flags & CMD_WRITE)
		note_lookup(c, &f->target.key);
	for (unsigned i = 0; i < TRIES_MAX && result == STORE_EXISTS; i++)
		result = try_once(f);
	notify_end();
	if (!(call->row->flags & CMD_WRITE))
		item_count_read(&f->target, result == STORE_OK);
	else if (f->size > 0 && f->type == STORE_STRING)
		item_count_change(&f->target, result);
	if (result != STORE_EXISTS)
		return !item_reply_wrong_type(c, f->type) && !item_reply_refusal(c, result);
	resp_error(c, "TRYAGAIN other clients keep changing the key");
	return false;
}

/* ---------------------------------------------------------------- arguments */

static bool
parse_offset(struct slice word, unsigned unit, struct operation *op)
{
	int64_t n;

	if (!resp_parse_integer(word, &n) || n < 0 || n > OFFSET_MAX / unit)
		return false;
	op->offset = (uint32_t)n * unit;
	return true;
}

/* WORDS follow the verb. Returns an error, or NULL. */
static const char *
parse_operation(const struct slice *words, struct operation *op)
{
	struct slice type = words[0], offset = words[1];
	const bool counts_fields = slice_take_prefix(&offset, "#");
	int64_t width;

	op->is_signed = slice_take_prefix(&type, "i");
	if ((!op->is_signed && !slice_take_prefix(&type, "u")) ||
	    !resp_parse_integer(type, &width) || width < 1 || width > (op->is_signed ? 64 : 63))
		return BAD_TYPE;
	op->width = (uint8_t)width;
	if (!parse_offset(offset, counts_fields ? op->width : 1, op))
		return BAD_OFFSET;
	return op->verb == VERB_GET || resp_parse_integer(words[2], &op->operand)
	    ? NULL
	    : RESP_NOT_AN_INTEGER;
}

static uint8_t
index_of(struct slice word, const char *const *names, uint8_t n)
{
	uint8_t i = 0;

	while (i < n && !resp_word_is(word, names[i]))
		i++;
	return i;
}

static const char *
parse_fields(const struct resp_call *call, struct fields *f)
{
	static const char *const verbs[VERBS] = {"get", "set", "incrby", "overflow"};
	static const char *const overflows[OVERFLOWS] = {"wrap", "sat", "fail"};
	static const uint8_t words[VERBS] = {3, 4, 4, 2};
	struct operation op = {.overflow = OVERFLOW_WRAP};
	const char *error;

	for (uint32_t i = 2; i < call->argc; i += words[op.verb]) {
		op.verb = index_of(call->argv[i], verbs, VERBS);
		if (op.verb == VERBS || call->argc - i < words[op.verb])
			return RESP_SYNTAX_ERROR;
		if (op.verb == VERB_OVERFLOW) {
			op.overflow = index_of(call->argv[i + 1], overflows, OVERFLOWS);
			if (op.overflow == OVERFLOWS)
				return "ERR Invalid OVERFLOW type specified";
			continue;
		}
		if ((error = parse_operation(call->argv + i + 1, &op)) != NULL)
			return error;
		if (op.verb != VERB_GET && f->size < op.offset / 8 + span_of(&op))
			f->size = op.offset / 8 + span_of(&op);
		f->operations[f->count++] = op;
	}
	if (f->size > 0 && !(call->row->flags & CMD_WRITE))
		return "ERR BITFIELD_RO only supports the GET subcommand";
	return NULL;
}

/* ---------------------------------------------------------------- commands */

void
resp_exec_bitfield(const struct resp_call *call)
{
	struct fields f = {.operations = calloc(call->argc / 3 + 1, sizeof(*f.operations))};
	const char *error;

	if (f.operations == NULL) {
		resp_memory_error(call->conn);
	} else if ((error = parse_fields(call, &f)) != NULL) {
		resp_error(call->conn, "%s", error);
	} else if (run(call, &f)) {
		resp_array(call->conn, f.count);
		for (size_t i = 0; i < f.count; i++) {
			if (f.operations[i].has_failed)
				resp_null(call->conn);
			else
				resp_integer(call->conn, f.operations[i].result);
		}
	}
	free(f.operations);
}

void
resp_exec_getbit(const struct resp_call *call)
{
	struct operation op = {.verb = VERB_GET, .width = 1};

	if (!parse_offset(call->argv[2], 1, &op))
		resp_error(call->conn, BAD_OFFSET);
	else if (run(call, &(struct fields){.operations = &op, .count = 1}))
		resp_integer(call->conn, op.result);
}

void
resp_exec_setbit(const struct resp_call *call)
{
	struct operation op = {
	    .verb = VERB_SET, .width = 1, .operand = slice_is(call->argv[3], "1")};

	if (!parse_offset(call->argv[2], 1, &op))
		resp_error(call->conn, BAD_OFFSET);
	else if (op.operand == 0 && !slice_is(call->argv[3], "0"))
		resp_error(call->conn, "ERR bit is not an integer or out of range");
	else if (run(call,
		     &(struct fields){.operations = &op, .count = 1, .size = op.offset / 8 + 1}))
		resp_integer(call->conn, op.result);
}

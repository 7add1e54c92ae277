/* server/resp/strings/counters.c: INCR and the other commands for values that are numbers.
 *
 * An integer that keeps its length is overwritten under the stripe's lock. Any other result needs a
 * new item, which cannot be allocated under that lock. It is linked if the counter has not changed
 * meanwhile; otherwise the command starts again.
 */
#include <math.h>

#include "proto/resp/number.h"
#include "server/core/conn.h"
#include "server/exec/count.h"
#include "server/push/notify.h"
#include "server/resp/item.h"
#include "server/resp/reply.h"

#define NOT_A_FLOAT "ERR value is not a valid float"

struct counter {
	struct target target;
	struct snapshot old;
	const char *error; /* why there is no new value */
	struct slice text; /* the new value, in BUFFER */
	char buffer[RESP_FLOAT_MAX];
};

/* The present value. A large one reads as empty, which is no number either. */
static struct slice
old_text(const struct counter *counter)
{
	const struct snapshot *old = &counter->old;

	return slice_of(old->copy, old->view.pin == NULL ? old->view.size : 0);
}

static enum store_result
replace(struct counter *counter)
{
	const struct store_head head =
	    item_head_like(&counter->target, &counter->old, counter->text.len);
	struct store_pending pending;
	const enum store_result result =
	    item_make(&counter->target, &head, counter->text.ptr, &pending);

	return result != STORE_OK ? result
				  : item_replace(&counter->target, &counter->old, &pending);
}

static void
begin(struct counter *counter, const struct resp_call *call, enum notify_change change)
{
	target_of(&counter->target, call, 0);
	counter->error = NULL;
	note_lookup(call->conn, &counter->target.key);
	notify_begin(change);
}

/* Counts the command. False after an error reply. */
static bool
end(struct counter *counter, enum store_result result, bool decrements)
{
	const struct target *t = &counter->target;

	notify_end();
	snapshot_release(&counter->old, t);
	if (counter->error != NULL) {
		resp_error(t->conn, "%s", counter->error);
		return false;
	}
	if (item_reply_refusal(t->conn, result)) {
		item_count_change(t, result);
		return false;
	}
	count_delta(t->conn->worker, decrements, counter->old.found ? DELTA_OK : DELTA_NOT_FOUND);
	counter_add(t->conn->worker, created, !counter->old.found);
	if (!counter->old.found)
		note_created(t->conn, &t->key);
	return true;
}

/* ---------------------------------------------------------------- integers */

static bool
sum_integers(struct counter *counter, int64_t amount, int64_t *sum)
{
	int64_t old = 0;

	if (counter->old.view.type != STORE_STRING)
		counter->error = RESP_WRONG_TYPE;
	else if (counter->old.found && !resp_parse_integer(old_text(counter), &old))
		counter->error = RESP_NOT_AN_INTEGER;
	else if (__builtin_add_overflow(old, amount, sum))
		counter->error = "ERR increment or decrement would overflow";
	else
		counter->text = slice_of(counter->buffer,
		    (size_t)(resp_format_integer(counter->buffer, *sum) - counter->buffer));
	return counter->error == NULL;
}

static enum store_result
add_integer(struct counter *counter, int64_t amount, int64_t *sum)
{
	const struct target *t = &counter->target;
	struct store_entry entry;
	bool done;

	store_enter(t->store, &t->key, &entry);
	if (entry.found)
		store_entry_count(&entry);
	snapshot_take(&counter->old, t, &entry);
	done = !sum_integers(counter, amount, sum) ||
	    (entry.found && t->tail.len == 0 &&
		store_entry_overwrite(&entry, counter->text.ptr, counter->text.len, 0));
	store_leave(&entry);
	return done ? STORE_OK : replace(counter);
}

static void
increment(const struct resp_call *call, int64_t amount, bool decrements)
{
	enum store_result result;
	struct counter counter;
	int64_t sum = 0;

	begin(&counter, call, NOTIFY_INCRBY);
	do {
		result = add_integer(&counter, amount, &sum);
	} while (result == STORE_EXISTS);
	if (end(&counter, result, decrements))
		resp_integer(call->conn, sum);
}

void
resp_exec_incr(const struct resp_call *call)
{
	increment(call, 1, false);
}

void
resp_exec_decr(const struct resp_call *call)
{
	increment(call, -1, true);
}

void
resp_exec_incrby(const struct resp_call *call)
{
	int64_t amount;

	if (resp_integer_arg(call, 2, &amount))
		increment(call, amount, false);
}

void
resp_exec_decrby(const struct resp_call *call)
{
	int64_t amount;

	if (!resp_integer_arg(call, 2, &amount))
		return;
	if (amount == INT64_MIN)
		resp_error(call->conn, "ERR decrement would overflow");
	else
		increment(call, -amount, true);
}

/* ---------------------------------------------------------------- floats */

/* Parsing and printing can take long, so they happen without the lock. */
static enum store_result
add_float(struct counter *counter, long double amount)
{
	long double old = 0;

	snapshot_read(&counter->old, &counter->target, STORE_READ_COUNT);
	if (counter->old.view.type != STORE_STRING)
		counter->error = RESP_WRONG_TYPE;
	else if (counter->old.found && !resp_parse_float(old_text(counter), &old))
		counter->error = NOT_A_FLOAT;
	else if (!isfinite(old + amount))
		counter->error = "ERR increment would produce NaN or Infinity";
	if (counter->error != NULL)
		return STORE_NOT_STORED;
	counter->text = slice_of(counter->buffer,
	    (size_t)(resp_format_float(counter->buffer, old + amount) - counter->buffer));
	return replace(counter);
}

void
resp_exec_incrbyfloat(const struct resp_call *call)
{
	enum store_result result;
	struct counter counter;
	long double amount;

	if (!resp_parse_float(call->argv[2], &amount)) {
		target_of(&counter.target, call, 0);
		if (!item_peek(&counter.target, 0, &counter.old.view) ||
		    !item_reply_wrong_type(call->conn, counter.old.view.type))
			resp_error(call->conn, NOT_A_FLOAT);
		return;
	}
	begin(&counter, call, NOTIFY_INCRBYFLOAT);
	do {
		result = add_float(&counter, amount);
	} while (result == STORE_EXISTS);
	if (end(&counter, result, false))
		resp_bulk(call->conn, counter.text);
}

/* server/exec/arithmetic.c: incr, decr and ma: items whose value is a number.
 *
 * The new number is written over the old one where it fits. Otherwise it needs a new item, a *spare*, whose memory must
 * not be allocated under the lock of the item: so the lock is released, the spare is made, and the work begins anew
 * with the spare in hand. If the item has changed meanwhile the spare may not fit any more, and another one is made.
 */
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/number.h"
#include "server/command/missed.h"
#include "server/core/worker.h"
#include "server/exec/impl.h"
#include "slab/flash/stubs.h"
#include "slab/quota.h"

/* Longer values are not read: they are no numbers. */
#define NUMBER_LEN_MAX 8192u

/* Values longer than this memcached keeps in chunks, and says that they are no numbers before it compares the
 * version. */
#define COMPARED_LEN_MAX (512u << 10)

static bool
is_digit(char ch)
{
	return ch >= '0' && ch <= '9';
}

/* Reads a value as memcached does, with strtoull: blanks in front and a sign are allowed, and what follows must
 * begin with a blank. */
static bool
parse_number(struct slice value, uint64_t *number)
{
	size_t i = 0, first;
	bool negative = false;
	uint64_t n = 0;

	while (i < value.len && byte_is_space(value.ptr[i]))
		i++;
	if (i < value.len && (value.ptr[i] == '+' || value.ptr[i] == '-'))
		negative = value.ptr[i++] == '-';
	for (first = i; i < value.len && is_digit(value.ptr[i]); i++)
		if (__builtin_mul_overflow(n, 10u, &n) ||
		    __builtin_add_overflow(n, (uint64_t)(value.ptr[i] - '0'), &n))
			return false;
	if (i == first || (i < value.len && !byte_is_space(value.ptr[i]) && value.ptr[i] != '\0'))
		return false;
	if (negative)
		n = 0 - n;
	*number = n;
	return !(negative && n > INT64_MAX);
}

/* The new number as text, padded to the length of the value that it replaces. */
struct number_text {
	uint32_t len;
	char bytes[NUMBER_LEN_MAX + NUMBER_U64_MAX_LEN];
};

static void
number_text(struct number_text *text, uint64_t number, uint32_t old_len)
{
	char *end = number_format_u64(text->bytes, number);

	ASSERT(old_len <= NUMBER_LEN_MAX);
	text->len = (uint32_t)(end - text->bytes);
	if (text->len < old_len) {
		memset(end, ' ', old_len - text->len);
		text->len = old_len;
	}
}

static uint64_t
new_number(const struct delta *delta, uint64_t old)
{
	if (!delta->decrement)
		return old + delta->amount;
	return old > delta->amount ? old - delta->amount : 0;
}

/* Reads the number of ENTRY and writes the new one to TEXT. Any other result than DELTA_OK is the command's. */
static enum delta_result
work_out(const struct worker *w, const struct store_entry *entry, struct delta *delta,
    struct number_text *text)
{
	const struct store_view *view = &entry->view;
	const char *value;
	uint64_t old;

	delta->created = !entry->found;
	delta->old_exptime = entry->found ? view->exptime : 0;
	if (!entry->found) {
		delta->number = delta->initial;
		number_text(text, delta->initial, 0);
		return delta->create ? DELTA_OK : DELTA_NOT_FOUND;
	}
	if (view->size == 0 || view->size > COMPARED_LEN_MAX)
		return DELTA_NOT_NUMERIC;
	if (delta->compare && !cas_is(w, view, delta->compare_to))
		return DELTA_EXISTS;
	if (view->size > NUMBER_LEN_MAX || (value = store_view_value(w->store, view)) == NULL ||
	    !parse_number(slice_of(value, view->size), &old))
		return DELTA_NOT_NUMERIC;
	delta->number = new_number(delta, old);
	number_text(text, delta->number, view->size);
	return DELTA_OK;
}

struct spare {
	struct store_pending pending;

	/* The item that it was made to replace, if one was found. */
	bool found;
	struct store_view view;
};

/* Makes SPARE for TEXT in place of what it held. False where memory is out. */
static bool
spare_make(struct worker *w, const struct store_key *key, const struct delta *delta,
    const struct number_text *text, struct spare *spare)
{
	struct store_head head = {
	    .flags = spare->found ? spare->view.flags : 0,
	    .exptime = spare->found ? spare->view.exptime : delta->create_exptime,
	    .ms = spare->found ? spare->view.ms : 0,
	    .size = text->len,
	    .versioned = delta->version != 0,
	    .tagged = spare->found ? (spare->view.marks & STORE_TAGGED) != 0 : delta->tagged,
	};

	store_abort(w->store, &spare->pending);
	return storage_make(w, &spare->pending, key, &head, text->bytes);
}

/* Whether SPARE was made to replace what ENTRY holds. */
static bool
spare_fits(const struct spare *spare, const struct store_entry *entry)
{
	if (spare->pending.ref == 0 || spare->found != entry->found)
		return false;
	return !entry->found ||
	    (spare->view.version == entry->view.version &&
		store_view_expiry(&spare->view) == store_view_expiry(&entry->view));
}

/* Puts SPARE in the place of what ENTRY holds. As in memcached, a number that has grown is a new item: not stale,
 * and not fetched yet. One of the same length, which needs a spare only for a version of the client's choice, keeps
 * its marks. */
static bool
spare_put(struct store_entry *entry, const struct delta *delta, struct spare *spare)
{
	bool same = entry->found && spare->pending.size == entry->view.size;
	uint8_t marks = same ? entry->view.marks & (STORE_STALE | STORE_WON) : 0;
	bool fetched = same && entry->view.fetched;

	if (!store_entry_put(entry, &spare->pending, delta->version, marks))
		return false;
	if (fetched)
		store_entry_count(entry);
	return true;
}

/* Writes TEXT over the value of ENTRY, or puts SPARE in its place. False if another SPARE must be made first. */
static bool
write_number(struct store_entry *entry, const struct delta *delta, const struct number_text *text,
    struct spare *spare, enum delta_result *result)
{
	if (entry->found && text->len == entry->view.size &&
	    store_entry_overwrite(entry, text->bytes, text->len, delta->version))
		return true;
	if (!spare_fits(spare, entry))
		return false;
	if (!spare_put(entry, delta, spare))
		*result = DELTA_NO_MEMORY;
	return true;
}

static enum delta_result
change(struct worker *w, const struct store_key *key, struct delta *delta)
{
	struct spare spare = {0};
	struct store_entry entry;
	struct number_text text;
	enum delta_result result;

	for (;;) {
		store_enter(w->store, key, &entry);
		store_entry_need_value(&entry);
		if (entry.found && !store_entry_has_string(&entry))
			result = DELTA_NOT_NUMERIC;
		else
			result = work_out(w, &entry, delta, &text);
		if (result != DELTA_OK || write_number(&entry, delta, &text, &spare, &result))
			break;
		spare.found = entry.found;
		spare.view = entry.view;
		store_leave(&entry);
		if (!spare_make(w, key, delta, &text, &spare))
			return DELTA_NO_MEMORY;
	}
	if (result == DELTA_OK) {
		delta->cas = cas_shown(w, entry.view.version);
		if (delta->touch && !delta->created)
			store_entry_touch(&entry, delta->exptime);
	}
	store_leave(&entry);
	store_abort(w->store, &spare.pending);
	return result;
}

enum delta_result
delta_apply(struct conn *c, const struct store_key *key, struct delta *delta)
{
	enum delta_result result;

	ASSERT(worker_is_own(c->worker) && delta->version <= STORE_VERSION_MAX);
	note_lookup(c, key);
	result = change(c->worker, key, delta);
	if (result == DELTA_NOT_FOUND)
		missed_edit(c->worker, key);
	if (unlikely(result == DELTA_NO_MEMORY))
		quota_count_refusal(c->worker->store, key);
	else if (!delta->created || result == DELTA_NOT_FOUND)
		count_delta(c->worker, delta->decrement, result);
	else if (result == DELTA_OK)
		note_created(c, key);
	return result;
}

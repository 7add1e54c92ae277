/* server/exec/value.h: how executors answer with a value.
 *
 *	[head, formatted by the surface][value, copied, or pinned if it is large][tail]
 *
 * A read without a lock may see an item in the middle of a change. So the answer is written into the free memory behind
 * the output, and becomes part of it (outq_commit) only when store_read_end says that the read was sound. These
 * functions are inlined into the executors, and the functions of the surface into them.
 */
#ifndef SERVER_EXEC_VALUE_H
#define SERVER_EXEC_VALUE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/assert.h"
#include "base/slice.h"
#include "server/core/conn.h"
#include "server/core/worker.h"
#include "slab/store.h"

/* Writes at P the head of the answer with VIEW, at most head_max bytes, and returns its end. It may be called
 * several times for one answer, and for a view that turns out to be unsound. */
typedef char *value_head(char *p, const void *context, const struct store_view *view);

struct value_format {
	value_head *head;
	const void *context;
	size_t head_max;
	struct slice tail;
	bool omit; /* the answer has no value */
};

/* Answers with the value of VIEW without copying it. PIN holds the value, and belongs to the output from then on. */
static inline void
value_pinned(struct conn *c, const struct store_view *view, struct store_pin *pin,
    const struct value_format *format)
{
	struct outq_source *src = &c->worker->source;
	char *p = outq_reserve(&c->out, src, format->head_max);

	if (p == NULL) {
		store_unpin(c->worker->store, pin);
		return;
	}
	outq_commit(&c->out, format->head(p, format->context, view));
	outq_pin(&c->out, src, pin, view->size);
	outq_append_slice(&c->out, src, format->tail);
}

/* Writes the whole answer with VIEW behind the output, and returns its end, which the caller commits. NULL where
 * memory is out. */
static ALWAYS_INLINE char *
value_copied(struct conn *c, const struct store_view *view, const struct value_format *format)
{
	size_t size = format->omit ? 0 : view->size;
	char *p =
	    outq_reserve(&c->out, &c->worker->source, format->head_max + size + format->tail.len);

	if (unlikely(p == NULL))
		return NULL;
	p = format->head(p, format->context, view);
	if (!format->omit)
		store_copy(p, view->value, size);
	p += size;
	memcpy(p, format->tail.ptr, format->tail.len);
	return p + format->tail.len;
}

/* Answers with the value of KEY, which it reads without a lock. False, and nothing is answered, if there is no such
 * item. */
static ALWAYS_INLINE bool
value_read(
    struct conn *c, const struct store_key *key, unsigned how, const struct value_format *format)
{
	struct store *st = c->worker->store;
	struct store_view view;
	char *end = NULL;

	do {
		if (!store_read_begin(st, key, how, &view))
			return false;
		if (likely(view.pin == NULL))
			end = value_copied(c, &view, format);
	} while (!store_read_end(st, &view));
	if (unlikely(view.pin != NULL)) {
		struct value_format copy =
		    *format; /* the compiler sees through what no call can reach */

		value_pinned(c, &view, view.pin, &copy);
	} else if (likely(end != NULL)) {
		outq_commit(&c->out, end);
	}
	return true;
}

/* Answers with VIEW, which is of ENTRY, and leaves ENTRY. */
static inline void
value_leave(struct conn *c, struct store_entry *entry, struct store_view *view,
    const struct value_format *format)
{
	struct store_pin *pin = NULL;
	char *end = NULL;

	if (!format->omit)
		view->value = store_view_value(c->worker->store, view);
	if (!format->omit && view->value == NULL && view->size > 0)
		pin = store_entry_pin(entry);
	else
		end = value_copied(c, view, format);
	store_leave(entry);
	if (pin != NULL)
		value_pinned(c, view, pin, format);
	else if (end != NULL)
		outq_commit(&c->out, end);
}

#endif

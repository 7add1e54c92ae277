/* slab/hidden.c: see hidden.h. */
#include "slab/hidden.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/atomics.h"
#include "base/lock.h"
#include "slab/state.h"

struct hidden_name {
	STAILQ_ENTRY(hidden_name) entry;
	uint8_t len;
	char bytes[];
};

struct hidden_names {
	struct lock lock;
	STAILQ_HEAD(, hidden_name) all;
	size_t count; /* atomic; it changes under LOCK */
};

void
store_hidden_add(const struct store *st, struct slice name)
{
	struct hidden_names *h = st->hidden;
	struct hidden_name *n = malloc(sizeof(*n) + name.len);

	ASSERT(key_name_is_hidden(name) && name.len <= KEY_NAME_MAX);
	if (n == NULL)
		return;
	n->len = (uint8_t)name.len;
	memcpy(n->bytes, name.ptr, name.len);
	lock_take(&h->lock);
	STAILQ_INSERT_TAIL(&h->all, n, entry);
	store_relaxed(&h->count, h->count + 1);
	lock_release(&h->lock);
}

size_t
store_hidden_count(const struct store *st)
{
	return load_relaxed(&st->hidden->count);
}

/* NULL if the list is empty. */
static struct hidden_name *
take_first(struct hidden_names *h)
{
	struct hidden_name *n;

	lock_take(&h->lock);
	if ((n = STAILQ_FIRST(&h->all)) != NULL) {
		STAILQ_REMOVE_HEAD(&h->all, entry);
		store_relaxed(&h->count, h->count - 1);
	}
	lock_release(&h->lock);
	return n;
}

size_t
store_hidden_take(const struct store *st, struct buffer *names, size_t most)
{
	struct hidden_name *n;
	size_t taken = 0;

	for (; taken < most && (n = take_first(st->hidden)) != NULL; taken++) {
		buffer_append_counted(names, slice_of(n->bytes, n->len));
		free(n);
	}
	return taken;
}

int
hidden_init(struct store *st)
{
	if ((st->hidden = calloc(1, sizeof(*st->hidden))) == NULL)
		return -ENOMEM;
	lock_init(&st->hidden->lock, LOCK_HIDDEN);
	STAILQ_INIT(&st->hidden->all);
	return 0;
}

void
hidden_fini(struct store *st)
{
	struct hidden_name *n;

	if (st->hidden == NULL)
		return;
	while ((n = take_first(st->hidden)) != NULL)
		free(n);
	lock_fini(&st->hidden->lock);
	free(st->hidden);
}

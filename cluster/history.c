/* cluster/history.c: see history.h. */
#include "cluster/history.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/topology.h"

void
history_init(struct history *h)
{
	*h = (struct history){0};
	lock_init(&h->lock, LOCK_CLUSTER);
}

void
history_fini(struct history *h)
{
	for (unsigned i = 0; i < HISTORY_LENGTH; i++)
		free((char *)(uintptr_t)h->entries[i].text.ptr);
	lock_fini(&h->lock);
}

static struct history_entry *
entry_of(struct history *h, uint64_t epoch)
{
	ASSERT(lock_is_held(&h->lock) && epoch > 0);
	return &h->entries[epoch % HISTORY_LENGTH];
}

/* Puts a copy of T's text into H, unless H has one of an epoch from KEEP on in its place. */
static void
put(struct history *h, const struct topology *t, uint64_t keep)
{
	struct slice text = topology_encode(t);
	char *copy = malloc(text.len), *former = copy;
	struct history_entry *e;

	if (copy != NULL)
		memcpy(copy, text.ptr, text.len);
	lock_take(&h->lock);
	e = entry_of(h, topology_epoch(t));
	if (e->epoch < keep) {
		former = (char *)(uintptr_t)e->text.ptr;
		e->epoch = copy != NULL ? topology_epoch(t) : 0;
		e->text = slice_of(copy, copy != NULL ? text.len : 0);
	}
	lock_release(&h->lock);
	free(former);
}

void
history_add(struct history *h, const struct topology *t)
{
	put(h, t, UINT64_MAX);
}

void
history_learn(struct history *h, struct slice text)
{
	struct topology *t;

	if (topology_decode(&t, text) != TOPOLOGY_OK)
		return;
	put(h, t, topology_epoch(t));
	topology_free(&t);
}

void
history_forget(struct history *h, uint64_t epoch)
{
	lock_take(&h->lock);
	for (unsigned i = 0; i < HISTORY_LENGTH; i++)
		if (h->entries[i].epoch < epoch)
			h->entries[i].epoch = 0;
	lock_release(&h->lock);
}

bool
history_has(struct history *h, uint64_t first, uint64_t end)
{
	bool all = end - first <= HISTORY_LENGTH;

	ASSERT(first > 0 && first <= end);
	lock_take(&h->lock);
	for (uint64_t epoch = first; all && epoch < end; epoch++)
		all = entry_of(h, epoch)->epoch == epoch;
	lock_release(&h->lock);
	return all;
}

size_t
history_copy(struct history *h, uint64_t epoch, char *to)
{
	const struct history_entry *e;
	size_t len = 0;

	lock_take(&h->lock);
	e = entry_of(h, epoch);
	if (e->epoch == epoch) {
		len = e->text.len;
		ASSERT(len > 0 && len <= TOPOLOGY_TEXT_MAX);
		memcpy(to, e->text.ptr, len);
	}
	lock_release(&h->lock);
	return len;
}

struct topology *
history_topology(struct history *h, uint64_t epoch)
{
	char *text = malloc(TOPOLOGY_TEXT_MAX);
	size_t len = text == NULL ? 0 : history_copy(h, epoch, text);
	struct topology *t = NULL;

	if (len > 0)
		(void)topology_decode(&t, slice_of(text, len));
	free(text);
	return t;
}

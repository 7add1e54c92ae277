/* auth/denials.c: see denials.h. An entry is one block: a struct denial, and then its strings. */
#include "auth/denials.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "base/atomics.h"
#include "base/lock.h"

/* Redis' limits for counting an entry again. */
#define SIMILAR_ENTRIES 10u
#define SIMILAR_MS      60000u

struct entry {
	TAILQ_ENTRY(entry) link;
	struct denial denial;
	char strings[];
};

TAILQ_HEAD(entry_list, entry);

static struct lock lock = LOCK_INITIALIZER(AUTH);
static struct entry_list entries = TAILQ_HEAD_INITIALIZER(entries); /* newest first */
static unsigned entry_count;
static uint64_t next_id;
static uint64_t totals[DENIAL_REASONS]; /* atomic */

static struct entry *
entry_new(struct denial d)
{
	struct slice *const strings[] = {&d.object, &d.user, &d.client};
	const size_t count = sizeof(strings) / sizeof(strings[0]);
	size_t size = 0;
	struct entry *e;

	for (size_t i = 0; i < count; i++) {
		strings[i]->len = MIN(strings[i]->len, DENIAL_TEXT_MAX);
		size += strings[i]->len;
	}
	if ((e = malloc(sizeof(*e) + size)) == NULL)
		return NULL;
	for (size_t i = 0; i < count; i++) {
		size -= strings[i]->len;
		bytes_copy(e->strings + size, strings[i]->ptr, strings[i]->len);
		strings[i]->ptr = e->strings + size;
	}
	e->denial = d;
	return e;
}

static bool
are_similar(const struct denial *old, const struct denial *d)
{
	return old->reason == d->reason && old->context == d->context &&
	    d->updated_ms <= old->updated_ms + SIMILAR_MS && slice_equal(old->object, d->object) &&
	    slice_equal(old->user, d->user);
}

static struct entry *
find_similar(const struct denial *d)
{
	struct entry *e = TAILQ_FIRST(&entries);

	lock_assert_held(&lock);
	for (unsigned i = 0; e != NULL && i < SIMILAR_ENTRIES; i++, e = TAILQ_NEXT(e, link))
		if (are_similar(&e->denial, d))
			return e;
	return NULL;
}

void
denials_add(struct denial denial, uint64_t now_ms)
{
	struct entry *e, *old;

	ASSERT(denial.reason < DENIAL_REASONS);
	(void)add_relaxed(&totals[denial.reason], (uint64_t)1);
	denial.count = 1;
	denial.created_ms = denial.updated_ms = now_ms;
	if ((e = entry_new(denial)) == NULL)
		return;
	lock_take(&lock);
	if ((old = find_similar(&e->denial)) != NULL) {
		e->denial.id = old->denial.id;
		e->denial.count += old->denial.count;
		e->denial.created_ms = old->denial.created_ms;
	} else {
		e->denial.id = next_id++;
		old = entry_count == DENIALS_MAX ? TAILQ_LAST(&entries, entry_list) : NULL;
	}
	if (old != NULL)
		TAILQ_REMOVE(&entries, old, link);
	else
		entry_count++;
	TAILQ_INSERT_HEAD(&entries, e, link);
	lock_release(&lock);
	free(old);
}

size_t
denials_copy(struct buffer *copy, size_t most)
{
	const struct entry *e;
	size_t count = 0;

	lock_take(&lock);
	for (e = TAILQ_FIRST(&entries); e != NULL && count < most; e = TAILQ_NEXT(e, link)) {
		buffer_append(copy, slice_of((const char *)&e->denial, sizeof(e->denial)));
		buffer_append_counted(copy, e->denial.object);
		buffer_append_counted(copy, e->denial.user);
		buffer_append_counted(copy, e->denial.client);
		count++;
	}
	lock_release(&lock);
	return count;
}

bool
denials_take(struct slice *copy, struct denial *denial)
{
	if (copy->len < sizeof(*denial))
		return false;
	memcpy(denial, copy->ptr, sizeof(*denial));
	slice_advance(copy, sizeof(*denial));
	return slice_take_counted(copy, &denial->object) &&
	    slice_take_counted(copy, &denial->user) && slice_take_counted(copy, &denial->client);
}

void
denials_clear(void)
{
	struct entry *e, *next;

	lock_take(&lock);
	e = TAILQ_FIRST(&entries);
	TAILQ_INIT(&entries);
	entry_count = 0;
	lock_release(&lock);
	for (; e != NULL; e = next) {
		next = TAILQ_NEXT(e, link);
		free(e);
	}
}

uint64_t
denials_total(enum denial_reason reason)
{
	ASSERT(reason < DENIAL_REASONS);
	return load_relaxed(&totals[reason]);
}

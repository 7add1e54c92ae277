/* server/push/registry.c: see registry.h. */
#include "server/push/registry.h"

#include <search.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/atomics.h"
#include "base/lock.h"

struct topic_stripe {
	_Alignas(64) struct lock lock;
	void *tree GUARDED_BY(lock); /* tsearch(3) */
	LIST_HEAD(, topic) topics[PUSH_KINDS] GUARDED_BY(lock);
};

struct registry {
	struct topic_stripe stripes[REGISTRY_STRIPES];
	struct registry_totals totals;                /* atomic */
	uint64_t port_topics[PORT_ROLES][PUSH_KINDS]; /* atomic */

	/* Atomic. Raised with release after a change, so a thread that has acquired a version finds
	 * at least its patterns. */
	uint64_t patterns_version;
};

struct registry *
registry_new(void)
{
	struct registry *r = aligned_alloc(_Alignof(struct registry), sizeof(*r));

	if (r == NULL)
		return NULL;
	memset(r, 0, sizeof(*r));
	for (unsigned i = 0; i < REGISTRY_STRIPES; i++)
		lock_init(&r->stripes[i].lock, LOCK_TOPICS);
	return r;
}

void
registry_free(struct registry **registry)
{
	struct registry *r = *registry;

	*registry = NULL;
	for (unsigned i = 0; r != NULL && i < REGISTRY_STRIPES; i++) {
		ASSERT(r->stripes[i].tree == NULL);
		lock_fini(&r->stripes[i].lock);
	}
	free(r);
}

/* ---------------------------------------------------------------- topics */

static int
compare_topics(const void *left, const void *right)
{
	const struct topic *a = left, *b = right;

	if (a->hash != b->hash)
		return a->hash < b->hash ? -1 : 1;
	if (a->kind != b->kind)
		return a->kind < b->kind ? -1 : 1;
	if (a->name.len != b->name.len)
		return a->name.len < b->name.len ? -1 : 1;
	return a->name.len == 0 ? 0 : memcmp(a->name.ptr, b->name.ptr, a->name.len);
}

/* A topic to search for. */
static struct topic
topic_key(enum push_kind kind, struct slice name)
{
	return (struct topic){.name = name, .hash = XXH3_64bits(name.ptr, name.len), .kind = kind};
}

static struct topic_stripe *
stripe_of(struct registry *r, const struct topic *t)
{
	return &r->stripes[t->hash % REGISTRY_STRIPES];
}

static struct topic *
topic_find(struct topic_stripe *s, const struct topic *key) REQUIRES(s->lock)
{
	struct topic **found = tfind(key, &s->tree, compare_topics);

	return found != NULL ? *found : NULL;
}

/* T has appeared (CHANGE is 1) or disappeared (-1). */
static void
count_topic(struct registry *r, const struct topic *t, int64_t change)
{
	(void)add_relaxed(&r->totals.topics[t->kind], (uint64_t)change);
	(void)add_relaxed(&r->totals.name_bytes, (uint64_t)change * t->name.len);
	if (t->kind == PUSH_PATTERN)
		(void)__atomic_add_fetch(&r->patterns_version, 1, __ATOMIC_RELEASE);
}

static struct topic *
topic_add(struct registry *r, struct topic_stripe *s, const struct topic *key) REQUIRES(s->lock)
{
	struct topic *t = malloc(sizeof(*t) + key->name.len);

	if (t == NULL)
		return NULL;
	*t = *key;
	t->name.ptr = (char *)(t + 1);
	bytes_copy((char *)(t + 1), key->name.ptr, key->name.len);
	if (tsearch(t, &s->tree, compare_topics) == NULL) {
		free(t);
		return NULL;
	}
	LIST_INSERT_HEAD(&s->topics[t->kind], t, entry);
	count_topic(r, t, 1);
	return t;
}

static void
topic_remove(struct registry *r, struct topic_stripe *s, struct topic *t) REQUIRES(s->lock)
{
	(void)tdelete(t, &s->tree, compare_topics);
	LIST_REMOVE(t, entry);
	count_topic(r, t, -1);
	free(t);
}

/* ---------------------------------------------------------------- holders */

struct holder *
registry_find(
    struct registry *r, const struct registry_owner *owner, enum push_kind kind, struct slice name)
{
	const struct topic key = topic_key(kind, name), *t;
	struct topic_stripe *s = stripe_of(r, &key);
	struct holder *h;

	lock_take(&s->lock);
	t = topic_find(s, &key);
	h = t != NULL ? LIST_FIRST(&t->holders) : NULL;
	while (h != NULL && h->owner != owner)
		h = LIST_NEXT(h, of_topic);
	lock_release(&s->lock);
	return h;
}

/* Enters H under the topic KEY. False if memory is out. */
static bool
holder_link(struct registry *r, struct holder *h, const struct topic *key)
{
	struct topic_stripe *s = stripe_of(r, key);

	lock_take(&s->lock);
	h->topic = topic_find(s, key);
	if (h->topic == NULL)
		h->topic = topic_add(r, s, key);
	if (h->topic != NULL)
		LIST_INSERT_HEAD(&h->topic->holders, h, of_topic);
	lock_release(&s->lock);
	return h->topic != NULL;
}

struct holder *
registry_add(struct registry *r, struct registry_owner *owner, enum push_kind kind,
    struct slice name, uint32_t count)
{
	const struct topic key = topic_key(kind, name);
	struct holder *h = malloc(sizeof(*h));

	ASSERT(count > 0);
	if (h == NULL)
		return NULL;
	*h = (struct holder){.owner = owner, .count = count};
	if (!holder_link(r, h, &key)) {
		free(h);
		return NULL;
	}
	LIST_INSERT_HEAD(&owner->holders, h, of_owner);
	(void)add_relaxed(&r->totals.subscriptions, count);
	return h;
}

void
registry_change(struct registry *r, struct holder *h, uint32_t count)
{
	struct topic *t = h->topic;
	struct topic_stripe *s = stripe_of(r, t);

	(void)add_relaxed(&r->totals.subscriptions, (uint64_t)count - h->count);
	lock_take(&s->lock);
	h->count = count;
	if (count == 0)
		LIST_REMOVE(h, of_topic);
	if (LIST_EMPTY(&t->holders))
		topic_remove(r, s, t);
	lock_release(&s->lock);
	if (count > 0)
		return;
	ASSERT(LIST_EMPTY(&h->subscriptions));
	LIST_REMOVE(h, of_owner);
	free(h);
}

void
registry_count_port(struct registry *r, const struct holder *h, enum port_role port, int change)
{
	struct topic *t = h->topic;
	struct topic_stripe *s = stripe_of(r, t);

	if (port == PORT_CLIENT)
		return;
	lock_take(&s->lock);
	ASSERT(change > 0 || t->on_port[port] > 0);
	t->on_port[port] += (uint32_t)change;
	if (t->on_port[port] == (change > 0 ? 1 : 0))
		(void)add_relaxed(&r->port_topics[port][t->kind], (uint64_t)change);
	lock_release(&s->lock);
}

bool
registry_clear(struct registry *r, struct registry_owner *owner, size_t most)
{
	struct holder *h, *next;

	for (h = LIST_FIRST(&owner->holders); h != NULL && most > 0; h = next, most--) {
		next = LIST_NEXT(h, of_owner);
		registry_change(r, h, 0);
	}
	return h == NULL;
}

/* ---------------------------------------------------------------- cursors */

void
registry_cursor_open(struct registry_cursor *cursor, struct registry_owner *owner)
{
	ASSERT(!cursor->is_open);
	*cursor = (struct registry_cursor){.is_open = true};
	LIST_INSERT_HEAD(&owner->holders, &cursor->place, of_owner);
}

struct holder *
registry_cursor_peek(const struct registry_cursor *cursor)
{
	struct holder *h = LIST_NEXT(&cursor->place, of_owner);

	while (h != NULL && h->topic == NULL)
		h = LIST_NEXT(h, of_owner);
	return h;
}

void
registry_cursor_pass(struct registry_cursor *cursor, struct holder *h)
{
	LIST_REMOVE(&cursor->place, of_owner);
	LIST_INSERT_AFTER(h, &cursor->place, of_owner);
}

void
registry_cursor_close(struct registry_cursor *cursor)
{
	if (cursor->is_open)
		LIST_REMOVE(&cursor->place, of_owner);
	cursor->is_open = false;
}

/* ---------------------------------------------------------------- reading */

void
registry_visit_holders(struct registry *r, enum push_kind kind, struct slice name,
    holder_visitor *visit, void *context)
{
	const struct topic key = topic_key(kind, name), *t;
	struct topic_stripe *s = stripe_of(r, &key);
	const struct holder *h;

	lock_take(&s->lock);
	if ((t = topic_find(s, &key)) != NULL)
		LIST_FOREACH(h, &t->holders, of_topic)
			visit(context, h);
	lock_release(&s->lock);
}

void
registry_visit_topics(struct registry *r, enum port_role port, enum push_kind kind, unsigned stripe,
    topic_visitor *visit, void *context)
{
	struct topic_stripe *s = &r->stripes[stripe];
	const struct topic *t;

	lock_take(&s->lock);
	LIST_FOREACH(t, &s->topics[kind], entry)
		if (port == PORT_CLIENT || t->on_port[port] > 0)
			visit(context, t->name);
	lock_release(&s->lock);
}

uint64_t
registry_count(struct registry *r, enum port_role port, enum push_kind kind, struct slice name)
{
	const struct topic key = topic_key(kind, name), *t;
	struct topic_stripe *s = stripe_of(r, &key);
	const struct holder *h;
	uint64_t sum = 0;

	lock_take(&s->lock);
	t = topic_find(s, &key);
	if (t != NULL && port != PORT_CLIENT)
		sum = t->on_port[port];
	else if (t != NULL)
		LIST_FOREACH(h, &t->holders, of_topic)
			sum += h->count;
	lock_release(&s->lock);
	return sum;
}

uint64_t
registry_topics(const struct registry *r, enum port_role port, enum push_kind kind)
{
	return load_relaxed(
	    port == PORT_CLIENT ? &r->totals.topics[kind] : &r->port_topics[port][kind]);
}

struct registry_totals
registry_totals(const struct registry *r)
{
	struct registry_totals totals = {.subscriptions = load_relaxed(&r->totals.subscriptions),
	    .name_bytes = load_relaxed(&r->totals.name_bytes)};

	for (unsigned kind = 0; kind < PUSH_KINDS; kind++)
		totals.topics[kind] = load_relaxed(&r->totals.topics[kind]);
	return totals;
}

uint64_t
registry_patterns_version(const struct registry *r)
{
	return load_acquire(&r->patterns_version);
}

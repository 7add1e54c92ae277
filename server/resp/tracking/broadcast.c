/* server/resp/tracking/broadcast.c: BCAST at a primary.
 *
 * The store's observer collects the changed keys of each prefix, and the worker sends them to the
 * prefix's followers. A write never waits for that: too many changes become one null invalidation.
 */
#include <stdlib.h>

#include "base/key_name.h"
#include "server/core/logins.h"
#include "server/resp/tracking/impl.h"
#include "server/settings/settings.h"

/* The bytes that a worker collects, that it sends at a time, and after which a message ends. */
#define COLLECTED_MAX ((size_t)4 << 20)
#define SENT_MAX      ((size_t)16 << 20)
#define MESSAGE_BYTES ((size_t)32 << 10)

struct tracked_prefix {
	LIST_ENTRY(tracked_prefix) entry;
	LIST_HEAD(, prefix_listener) listeners;
	struct buffer changes; /* under the worker's lock: [writer 8][size 4][key] for each */
	bool has_changes;      /* atomic */
	struct slice text;
	char bytes[];
};

struct prefix_listener {
	struct follower *follower;
	struct tracked_prefix *prefix;
	LIST_ENTRY(prefix_listener) of_prefix, of_follower;
};

/* ---------------------------------------------------------------- prefixes */

static struct tracked_prefix *
find_prefix(const struct tracking_worker *tw, struct slice text)
{
	struct tracked_prefix *p;

	LIST_FOREACH(p, &tw->prefixes, entry)
		if (slice_equal(p->text, text))
			break;
	return p;
}

bool
broadcast_has(const struct tracking_worker *tw, struct slice prefix)
{
	return find_prefix(tw, prefix) != NULL;
}

static struct tracked_prefix *
prefix_new(struct tracking_worker *tw, struct slice text)
{
	struct tracked_prefix *p = calloc(1, sizeof(*p) + text.len);

	if (p == NULL)
		return NULL;
	p->text = slice_of(memcpy(p->bytes, text.ptr, text.len), text.len);
	lock_take(&tw->lock);
	LIST_INSERT_HEAD(&tw->prefixes, p, entry);
	store_relaxed(&tw->listens, tw->listens + 1);
	lock_release(&tw->lock);
	TRACKING_COUNT(tw, prefixes, 1);
	return p;
}

static void
prefix_free(struct tracking_worker *tw, struct tracked_prefix *p)
{
	lock_take(&tw->lock);
	LIST_REMOVE(p, entry);
	store_relaxed(&tw->listens, tw->listens - 1);
	tw->prefix_bytes -= p->changes.len;
	lock_release(&tw->lock);
	TRACKING_COUNT(tw, prefixes, -1);
	buffer_fini(&p->changes);
	free(p);
}

static bool
listen_to(struct follower *f, struct slice text)
{
	struct tracked_prefix *p = find_prefix(f->home, text);
	struct prefix_listener *l;

	LIST_FOREACH(l, &f->listeners, of_follower)
		if (l->prefix == p)
			return true;
	if ((l = malloc(sizeof(*l))) == NULL ||
	    (p == NULL && (p = prefix_new(f->home, text)) == NULL)) {
		free(l);
		return false;
	}
	*l = (struct prefix_listener){.follower = f, .prefix = p};
	LIST_INSERT_HEAD(&p->listeners, l, of_prefix);
	LIST_INSERT_HEAD(&f->listeners, l, of_follower);
	return true;
}

bool
broadcast_listen(struct follower *f, struct slice prefixes)
{
	struct slice text;

	while (slice_take_counted(&prefixes, &text))
		if (!listen_to(f, text))
			return false;
	return true;
}

void
broadcast_leave(struct follower *f)
{
	struct prefix_listener *l, *next;

	for (l = LIST_FIRST(&f->listeners); l != NULL; l = next) {
		next = LIST_NEXT(l, of_follower);
		LIST_REMOVE(l, of_prefix);
		if (LIST_EMPTY(&l->prefix->listeners))
			prefix_free(f->home, l->prefix);
		free(l);
	}
	LIST_INIT(&f->listeners);
}

/* ---------------------------------------------------------------- any thread */

/* Only the primary reports a key. Flushed items arrive as expired, after the flush has been reported. */
static bool
is_news(const struct store *st, const struct store_mutation *m)
{
	if (m->event == STORE_EVENT_EXPIRE &&
	    (m->view->exptime == 0 || m->view->exptime > store_clock(st)))
		return false;
	return !(m->view->marks & STORE_COPY) ||
	    (m->origin == STORE_FROM_CLIENT && m->event != STORE_EVENT_EXPIRE &&
		m->event != STORE_EVENT_EVICT);
}

static void
collect(struct tracking_worker *tw, struct tracked_prefix *p, const struct store_mutation *m,
    const struct key_parts *parts)
{
	const size_t before = p->changes.len;
	char *to;

	store_relaxed(&p->has_changes, true);
	p->changes.failed |= tw->prefix_bytes > COLLECTED_MAX;
	if (p->changes.failed)
		return;
	buffer_append_u64(&p->changes, writer_of(m->event));
	to = buffer_extend_counted(&p->changes, parts->head.len + parts->tail_len);
	if (to != NULL && parts->tail_len > 0)
		(void)store_view_key(tw->server->store, m->key, m->view, to);
	else if (to != NULL)
		memcpy(to, parts->head.ptr, parts->head.len);
	tw->prefix_bytes += p->changes.len - before;
}

void
broadcast_note(struct tracking_worker *tw, const struct store_mutation *m)
{
	const struct key_parts parts = key_name_parse(slice_of(m->key->data, m->key->len));
	struct tracked_prefix *p;
	bool matches = false;

	if (!is_news(tw->server->store, m) ||
	    key_name_is_hidden(slice_of(m->key->data, m->key->len)))
		return;
	lock_take(&tw->lock);
	LIST_FOREACH(p, &tw->prefixes, entry)
		if (slice_begins_with(parts.head, p->text)) {
			collect(tw, p, m, &parts);
			matches = true;
		}
	lock_release(&tw->lock);
	if (matches)
		tracking_wake(tw);
}

/* ---------------------------------------------------------------- the worker */

static void
send_changes(struct follower *f, struct slice changes)
{
	struct slice key, last = {0};
	struct buffer keys = {0};
	uint64_t writer;

	while (!keys.failed && slice_take_u64(&changes, &writer) &&
	    slice_take_counted(&changes, &key)) {
		if (writer == f->token || (last.ptr != NULL && slice_equal(key, last)))
			continue;
		if (keys.len >= MESSAGE_BYTES) {
			follower_invalidate(f, buffer_bytes(&keys));
			keys.len = 0;
		}
		buffer_append_counted(&keys, key);
		last = key;
	}
	if (last.ptr != NULL)
		follower_invalidate(f, keys.failed ? ALL_KEYS : buffer_bytes(&keys));
	buffer_fini(&keys);
}

void
broadcast_serve(struct tracking_worker *tw)
{
	const struct prefix_listener *l;
	struct tracked_prefix *p;
	struct buffer changes;
	size_t sent = 0;

	LIST_FOREACH(p, &tw->prefixes, entry) {
		if (!load_relaxed(&p->has_changes))
			continue;
		lock_take(&tw->lock);
		changes = p->changes;
		p->changes = (struct buffer){0};
		store_relaxed(&p->has_changes, false);
		tw->prefix_bytes -= changes.len;
		lock_release(&tw->lock);
		LIST_FOREACH(l, &p->listeners, of_prefix)
			if (changes.failed || !follower_may_read(l->follower, p->text, true) ||
			    (sent += changes.len) > SENT_MAX)
				follower_reset(l->follower);
			else
				send_changes(l->follower, buffer_bytes(&changes));
		buffer_fini(&changes);
	}
}

bool
broadcast_is_permitted(const struct conn *c)
{
	const struct user *user = conn_user(c);

	return load_relaxed(&c->worker->server->settings->tracking_bcast) &&
	    (user == NULL || !(user->groups & USER_NO_BCAST));
}

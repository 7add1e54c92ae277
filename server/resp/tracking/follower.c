/* server/resp/tracking/follower.c: the tracking clients of all nodes, as a primary knows them. */
#include <stdlib.h>

#include "auth/selector.h"
#include "base/number.h"
#include "cluster/key_encode.h"
#include "server/command/routes.h"
#include "server/link/sidecar.h"
#include "server/resp/tracking/impl.h"
#include "slab/flush.h"

/* No invalidation is added to a link with so many bytes unsent: replies need the rest. */
#define LINK_BUSY ((size_t)8 << 20)

/* A node with trackers probes several times in so many milliseconds. */
#define UNHEARD_MS 500u

static struct tenure
tenure_of(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	if (cw == NULL)
		return (struct tenure){0};
	return (struct tenure){topology_epoch(cw->topology), cw->lapsed,
	    cw->standing == CLUSTER_ANSWERS && load_relaxed(&cw->cluster->settled),
	    cw->next != NULL, command_routes(w)->is_marked(w)};
}

/* ---------------------------------------------------------------- life */

static struct follower *
follower_new(struct tracking_worker *tw, uint64_t token)
{
	struct follower *f = malloc(sizeof(*f));

	if (f == NULL)
		return NULL;
	*f = (struct follower){.token = token, .home = tw};
	if (tsearch(f, &tw->followers_by_token, number_compare_u64) == NULL) {
		free(f);
		return NULL;
	}
	followers_take_flush(tw);
	if (LIST_EMPTY(&tw->followers)) {
		tw->tenure = tenure_of(tw->worker);
		tracking_observe(tw, true);
	}
	LIST_INSERT_HEAD(&tw->followers, f, entry);
	return f;
}

struct follower *
follower_begin(struct tracking_worker *tw, struct link *l, uint64_t token, struct slice prefixes)
{
	struct follower *f = tracking_find(&tw->followers_by_token, token);

	if (f == NULL && (f = follower_new(tw, token)) == NULL)
		return NULL;
	f->link = l;
	if (broadcast_listen(f, prefixes))
		return f;
	follower_end(f);
	return NULL;
}

void
follower_end(struct follower *f)
{
	struct tracking_worker *tw = f->home;

	interests_drop(f);
	broadcast_leave(f);
	(void)tdelete(f, &tw->followers_by_token, number_compare_u64);
	LIST_REMOVE(f, entry);
	buffer_fini(&f->user);
	free(f);
	if (LIST_EMPTY(&tw->followers))
		tracking_observe(tw, false);
}

void
tracking_link_closed(struct link *l)
{
	struct worker *w = link_worker(l);
	struct follower *f, *next;

	if (w->server->resp == NULL)
		return;
	for (f = LIST_FIRST(&tracking_worker_of(w)->followers); f != NULL; f = next) {
		next = LIST_NEXT(f, entry);
		if (f->link != l)
			continue;
		if (f->recipient.id != 0)
			recipient_post(f->home, f->token, f->recipient, ALL_KEYS);
		follower_end(f);
	}
}

/* ---------------------------------------------------------------- invalidations */

void
follower_invalidate(struct follower *f, struct slice keys)
{
	if (f->link == NULL)
		tracker_invalidate(tracking_find(&f->home->trackers_by_token, f->token), keys);
	else if (f->owes_reset || (keys.len > 0 && link_unsent(f->link) > LINK_BUSY))
		f->owes_reset = true;
	else
		tracking_send(f->link, TRACK_INVALIDATE, f->token, 0, keys);
}

void
follower_invalidate_key(struct follower *f, struct slice key)
{
	struct buffer keys = {0};

	buffer_append_counted(&keys, key);
	follower_invalidate(f, keys.failed ? ALL_KEYS : buffer_bytes(&keys));
	buffer_fini(&keys);
}

void
follower_reset(struct follower *f)
{
	f->owes_reset = false;
	interests_drop(f);
	follower_invalidate(f, ALL_KEYS);
}

bool
follower_may_read(const struct follower *f, struct slice key, bool is_prefix)
{
	const struct user *user =
	    f->link != NULL ? link_user(f->link, buffer_bytes(&f->user)) : NULL;

	return user == NULL ||
	    (user_has(user, USER_READ) && user_reaches_key(user, key, is_prefix, KEY_ACCESS_ANY));
}

/* A node that has just started leaves its peers' reads to a replica. */
static bool
answers_for(const struct follower *f, const struct store_key *key)
{
	struct worker *w = f->home->worker;

	if (f->link != NULL && !load_relaxed(&w->cluster->cluster->settled))
		return false;
	return w->cluster == NULL || command_routes(w)->primary(w, key, false) == ROUTE_LOCAL;
}

void
follower_read(struct follower *f, unsigned db, struct slice key)
{
	struct worker *w = f->home->worker;
	char buffer[KEY_NAME_MAX];
	const struct slice name = key_encode(buffer, db, key);
	const struct store_key k = store_key(w->store, name.ptr, name.len);

	if (!answers_for(f, &k) || !follower_may_read(f, key, false) || !interest_add(f, &k, key))
		follower_invalidate_key(f, key);
}

/* Observers hear of a flush mark just before it takes effect. The empty visit waits for that, so a
 * client that reads again cannot get a flushed value. */
void
followers_take_flush(struct tracking_worker *tw)
{
	struct follower *f;

	if (!__atomic_exchange_n(&tw->flushed, false, __ATOMIC_ACQUIRE) ||
	    LIST_EMPTY(&tw->followers))
		return;
	(void)store_visit_flush_marks(tw->server->store, UINT64_MAX, NULL, NULL);
	LIST_FOREACH(f, &tw->followers, entry)
		follower_reset(f);
}

/* ---------------------------------------------------------------- ticks */

static void
watch_link(struct follower *f)
{
	const bool is_unheard = link_now(f->home->worker) - link_heard(f->link) > UNHEARD_MS;

	if (is_unheard && !f->is_unheard)
		recipient_post(f->home, f->token, f->recipient, ALL_KEYS);
	f->is_unheard = is_unheard;
}

/* Until its items are marked, a new primary takes some of them for replicas, and broadcasts neither
 * their expiry nor their eviction. */
void
followers_tick(struct tracking_worker *tw)
{
	const struct tenure was = tw->tenure, is = tenure_of(tw->worker);
	const bool has_changed = is.epoch != was.epoch || is.lapsed != was.lapsed ||
	    is.answers != was.answers || is.releases != was.releases;
	struct follower *f;

	tw->tenure = is;
	LIST_FOREACH(f, &tw->followers, entry) {
		if (f->owes_reset || (has_changed && f->interests != NULL) ||
		    ((has_changed || is.is_marked != was.is_marked) && !LIST_EMPTY(&f->listeners)))
			follower_reset(f);
		if (f->recipient.id != 0)
			watch_link(f);
	}
}

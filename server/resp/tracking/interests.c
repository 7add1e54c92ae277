/* server/resp/tracking/interests.c: the keys that followers have read.
 *
 * An interest ends with its first invalidation: after a change, at the item's expiry, or because the
 * table is full. The thread that changes the key puts it into the list CHANGED. From then on only
 * that list frees it.
 */
#include <stdlib.h>

#include "server/resp/tracking/impl.h"
#include "server/settings/settings.h"
#include "slab/locks/keylock.h"

/* A key counts once more towards the limit for so many bytes. */
#define KEY_WEIGHT_BYTES 256u

struct interest_set {
	struct tracking_worker *home;
	uint64_t token;
	struct follower *follower; /* NULL: an orphan, which is freed in slices */
	void *keys;                /* tsearch(3) */
	SLIST_ENTRY(interest_set) entry;
};

struct tracked_key {
	struct store_interest interest; /* the first member */
	struct interest_set *set;       /* NULL: it has ended */
	TAILQ_ENTRY(tracked_key) of_age;
	STAILQ_ENTRY(tracked_key) of_changed;
	uint32_t place; /* in the heap of expiries, from 1; 0 = none */
	uint32_t len;
	bool has_changed; /* under the stripe's lock */
	char key[];
};

/* ---------------------------------------------------------------- the heap of expiries */

struct expiry {
	uint64_t at;
	struct tracked_key *key;
};

static size_t
heap_size(const struct tracking_worker *tw)
{
	return tw->expiries.len / sizeof(struct expiry);
}

static struct expiry *
heap_at(const struct tracking_worker *tw, size_t place)
{
	return (struct expiry *)(void *)tw->expiries.data + (place - 1);
}

static void
heap_put(const struct tracking_worker *tw, size_t place, struct expiry e)
{
	*heap_at(tw, place) = e;
	e.key->place = (uint32_t)place;
}

/* Puts E into the heap, which has a hole at PLACE. */
static void
heap_settle(const struct tracking_worker *tw, size_t place, struct expiry e)
{
	for (; place > 1 && heap_at(tw, place / 2)->at > e.at; place /= 2)
		heap_put(tw, place, *heap_at(tw, place / 2));
	for (size_t child; (child = 2 * place) <= heap_size(tw); place = child) {
		child +=
		    child < heap_size(tw) && heap_at(tw, child + 1)->at < heap_at(tw, child)->at;
		if (heap_at(tw, child)->at >= e.at)
			break;
		heap_put(tw, place, *heap_at(tw, child));
	}
	heap_put(tw, place, e);
}

static void
heap_remove(struct tracking_worker *tw, size_t place)
{
	const struct expiry last = *heap_at(tw, heap_size(tw));

	tw->expiries.len -= sizeof(last);
	if (place <= heap_size(tw))
		heap_settle(tw, place, last);
	else if (place == 1)
		buffer_clear(&tw->expiries);
}

static void
on_alarm(struct alarm *alarm)
{
	tracking_wake((void *)((char *)alarm - offsetof(struct tracking_worker, alarm)));
}

static void
set_alarm(struct tracking_worker *tw)
{
	tw->alarm.ring = on_alarm;
	alarm_set(tw->worker, &tw->alarm, heap_at(tw, 1)->at);
}

/* If memory is out, the store reports the expiry when it frees the item. */
static void
note_expiry(struct tracking_worker *tw, struct tracked_key *k, const struct store_key *name)
{
	struct store_entry entry;
	uint64_t last;

	store_enter(tw->server->store, name, &entry);
	last = entry.found ? store_view_expiry(&entry.view) : 0;
	store_leave(&entry);
	if (last == 0 || buffer_extend(&tw->expiries, sizeof(struct expiry)) == NULL)
		return;
	heap_settle(tw, heap_size(tw), (struct expiry){last + 1, k});
	if (k->place == 1)
		set_alarm(tw);
}

/* ---------------------------------------------------------------- one interest */

static int
compare_keys(const void *left, const void *right)
{
	const struct tracked_key *a = left, *b = right;

	if (a->interest.note.hash != b->interest.note.hash)
		return a->interest.note.hash < b->interest.note.hash ? -1 : 1;
	return a->len != b->len ? (int)a->len - (int)b->len : memcmp(a->key, b->key, a->len);
}

/* Any thread. The interest outlasts its own client's write, since the client may keep that value. */
static void
on_changed(struct store_interest *interest, enum store_event event)
{
	struct tracked_key *k = (struct tracked_key *)interest;
	struct tracking_worker *tw = k->set->home;

	if (k->has_changed || writer_of(event) == k->set->token)
		return;
	k->has_changed = true;
	lock_take(&tw->lock);
	STAILQ_INSERT_TAIL(&tw->changed, k, of_changed);
	lock_release(&tw->lock);
	tracking_wake(tw);
}

/* SIGN is 1 or -1. */
static void
count(struct tracking_worker *tw, const struct tracked_key *k, int sign)
{
	const size_t weight = (1 + k->len / KEY_WEIGHT_BYTES) * (size_t)sign;

	store_relaxed(&tw->weight, tw->weight + weight);
	(void)add_relaxed(&tracking_node_of(tw->server)->weight, weight);
	TRACKING_COUNT(tw, keys, sign);
}

static void
invalidate(struct tracking_worker *tw, struct tracked_key *k)
{
	struct follower *f = k->set->follower;

	store_interest_remove(tw->server->store, &k->interest);
	(void)tdelete(k, &k->set->keys, compare_keys);
	TAILQ_REMOVE(&tw->by_age, k, of_age);
	if (k->place != 0)
		heap_remove(tw, k->place);
	count(tw, k, -1);
	k->set = NULL;
	if (f != NULL)
		follower_invalidate_key(f, slice_of(k->key, k->len));
}

static void
end(struct tracking_worker *tw, struct tracked_key *k)
{
	invalidate(tw, k);
	if (!k->has_changed)
		free(k);
}

/* ---------------------------------------------------------------- steps; false: nothing was due */

static bool
send_changed(struct tracking_worker *tw)
{
	struct tracked_key *k;

	lock_take(&tw->lock);
	if ((k = STAILQ_FIRST(&tw->changed)) != NULL)
		STAILQ_REMOVE_HEAD(&tw->changed, of_changed);
	lock_release(&tw->lock);
	if (k == NULL)
		return false;
	if (k->set != NULL)
		invalidate(tw, k);
	free(k);
	return true;
}

static bool
send_expired(struct tracking_worker *tw)
{
	if (heap_size(tw) == 0 || LIST_EMPTY(&tw->followers) ||
	    heap_at(tw, 1)->at > worker_clock_ms(tw->worker))
		return false;
	end(tw, heap_at(tw, 1)->key);
	return true;
}

static bool
reap_orphan(struct tracking_worker *tw)
{
	struct interest_set *set = SLIST_FIRST(&tw->orphans);

	if (set == NULL)
		return false;
	if (set->keys != NULL) {
		end(tw, *(struct tracked_key **)set->keys);
	} else {
		SLIST_REMOVE_HEAD(&tw->orphans, entry);
		free(set);
	}
	return true;
}

/* The limit is the node's. A worker with less than half the keys of another leaves the work to it. */
static bool
evict_oldest(struct tracking_worker *tw)
{
	struct tracking_node *node = tracking_node_of(tw->server);

	if (load_relaxed(&node->weight) <= load_relaxed(&tw->server->settings->tracking_keys))
		return false;
	for (uint32_t id = 0; id < load_relaxed(&node->used); id++)
		if (load_relaxed(&node->workers[id].weight) > 2 * tw->weight) {
			tracking_wake(&node->workers[id]);
			return false;
		}
	if (TAILQ_EMPTY(&tw->by_age))
		return false;
	TRACKING_COUNT(tw, evictions, 1);
	end(tw, TAILQ_FIRST(&tw->by_age));
	return true;
}

bool
interests_serve(struct tracking_worker *tw)
{
	for (unsigned i = 0; i < TRACKING_SLICE; i++) {
		if (send_changed(tw) || send_expired(tw) || reap_orphan(tw) || evict_oldest(tw))
			continue;
		if (heap_size(tw) > 0)
			set_alarm(tw);
		return false;
	}
	return true;
}

void
tracking_set_limit(struct worker *w, uint32_t keys)
{
	store_relaxed(&w->server->settings->tracking_keys, keys);
	tracking_wake(tracking_worker_of(w));
}

/* ---------------------------------------------------------------- a follower's interests */

static struct interest_set *
set_of(struct follower *f)
{
	if (f->interests == NULL && (f->interests = malloc(sizeof(*f->interests))) != NULL)
		*f->interests =
		    (struct interest_set){.home = f->home, .token = f->token, .follower = f};
	return f->interests;
}

/* An interest that has changed already is good enough: its invalidation follows this read's reply. */
bool
interest_add(struct follower *f, const struct store_key *name, struct slice key)
{
	const size_t size = offsetof(struct tracked_key, key) + key.len;
	struct tracking_worker *tw = f->home;
	struct tracked_key *k, **found;

	if (set_of(f) == NULL || (k = malloc(size > sizeof(*k) ? size : sizeof(*k))) == NULL)
		return false;
	*k = (struct tracked_key){.interest = {.note.hash = name->hash, .changed = on_changed},
	    .set = f->interests,
	    .len = (uint32_t)key.len};
	memcpy(k->key, key.ptr, key.len);
	if ((found = tsearch(k, &f->interests->keys, compare_keys)) == NULL || *found != k) {
		free(k);
		return found != NULL;
	}
	TAILQ_INSERT_TAIL(&tw->by_age, k, of_age);
	count(tw, k, 1);
	store_interest_add(tw->server->store, name, &k->interest);
	note_expiry(tw, k, name);
	for (size_t i = 0; i < 2 + key.len / KEY_WEIGHT_BYTES; i++)
		if (!reap_orphan(tw) && !evict_oldest(tw))
			return true;
	tracking_wake(tw);
	return true;
}

void
interests_drop(struct follower *f)
{
	if (f->interests == NULL)
		return;
	f->interests->follower = NULL;
	SLIST_INSERT_HEAD(&f->home->orphans, f->interests, entry);
	f->interests = NULL;
	tracking_wake(f->home);
}

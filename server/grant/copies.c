/* server/grant/copies.c: the records of cached copies, from the grant to the acknowledgement.
 *
 *	live --a thread recalls it--> inbox --> recalled --INVALIDATE--> sent --settled--> freed
 *
 * A record stays in the live list until it is sent. Whoever marks its hold as recalled moves it on.
 */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/grant/impl.h"
#include "server/settings/settings.h"

#define RECALLS_AT_ONCE   1024u
#define DEFAULT_LIMIT_MIN 250000u

/* A lease that ends sooner after an invalidation says nothing against its holder. */
#define SILENCE_MS 50u

static struct grant_session *
session_of(const struct granted *g)
{
	return (struct grant_session *)g->hold.holder;
}

static void
queue_add(struct granted_queue *q, struct granted *g)
{
	g->next = NULL;
	*(q->first != NULL ? &q->last->next : &q->first) = g;
	q->last = g;
}

static void
leave_live(struct grant_session *s, struct granted *g)
{
	TAILQ_REMOVE(&s->live, g, entry);
	store_relaxed(&s->facts.keys, s->facts.keys - 1);
	(void)sub_relaxed(&grant_node_of(s->owner->worker)->live, 1);
}

static void
release(struct worker *w, struct granted *g)
{
	store_hold_remove(w->store, &g->hold);
	(void)sub_relaxed(&grant_node_of(w)->holds, 1);
	free(g);
}

/* ---------------------------------------------------------------- granting */

uint64_t
granted_limit(const struct worker *w)
{
	const uint64_t by_memory = store_limit(w->store) >> 10;

	if (w->server->settings->held_keys_max != 0)
		return w->server->settings->held_keys_max;
	return by_memory > DEFAULT_LIMIT_MIN ? by_memory : DEFAULT_LIMIT_MIN;
}

/* The table may pass its limit by a sixteenth while the oldest copies are being invalidated. */
static enum near_refusal
make(struct grant_session *s, struct store_entry *entry, struct granted **out)
{
	struct grant_node *node = grant_node_of(s->owner->worker);
	const uint64_t limit = granted_limit(s->owner->worker);
	enum store_hold_result result;
	struct granted *g;

	if (load_relaxed(&node->holds) > limit + limit / 16 ||
	    (g = malloc(sizeof(*g) + entry->key->len)) == NULL)
		return NEAR_REFUSED_BUSY;
	*g = (struct granted){.hold.holder = &s->holder, .len = (uint8_t)entry->key->len};
	memcpy(g->name, entry->key->data, g->len);
	if ((result = store_entry_hold(entry, &g->hold)) != STORE_HOLD_OK) {
		free(g);
		return result == STORE_HOLD_CROWDED ? NEAR_REFUSED_CROWDED : NEAR_REFUSED_BUSY;
	}
	store_relaxed(&s->facts.keys, s->facts.keys + 1);
	(void)add_relaxed(&node->live, 1);
	(void)add_relaxed(&node->holds, 1);
	*out = g;
	return NEAR_REFUSALS;
}

enum near_refusal
granted_add(struct grant_session *s, struct store_entry *entry)
{
	struct granted *g = (struct granted *)store_entry_find_hold(entry, &s->holder);
	const struct slice name = slice_of(entry->key->data, entry->key->len);
	enum near_refusal why;

	if (g != NULL && (g->hold.is_recalled || !slice_equal(slice_of(g->name, g->len), name)))
		return NEAR_REFUSED_BUSY;
	if (g != NULL)
		TAILQ_REMOVE(&s->live, g, entry);
	else if ((why = make(s, entry, &g)) != NEAR_REFUSALS)
		return why;
	TAILQ_INSERT_TAIL(&s->live, g, entry);
	g->generation = s->generation;
	s->has_copies = true;
	return NEAR_REFUSALS;
}

/* ---------------------------------------------------------------- invalidating */

/* The release pairs with the exchange in granted_send_recalls. The caller's stripe keeps G, and so
 * its worker, from being freed. */
void
granted_recall(struct store_hold *hold)
{
	struct granted *g = (struct granted *)hold;
	struct grant_worker *gw = session_of(g)->owner;
	struct granted *top = load_relaxed(&gw->inbox);

	do
		g->next = top;
	while (!__atomic_compare_exchange_n(
	    &gw->inbox, &top, g, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED));
	if (top == NULL)
		worker_wake(gw->worker);
}

static void
invalidate(struct granted *g)
{
	struct grant_session *s = session_of(g);
	struct worker *w = s->owner->worker;

	leave_live(s, g);
	g->wait = read_grant_invalidate(&s->grant);
	g->sent_at = (uint32_t)link_now(w);
	queue_add(&s->sent, g);
	(void)grant_session_send(s,
	    &(struct near_message){
		.kind = NEAR_INVALIDATE, .number = g->wait.number, .key = {g->name, g->len}});
	counter_add(w, grant_invalidations, 1);
	grant_session_attend(s);
}

/* G is recalled. After a settled RESET, the holder has no such copy to invalidate. */
static void
finish(struct granted *g, uint64_t now)
{
	struct grant_session *s = session_of(g);

	if (g->generation == s->generation || !read_grant_is_settled(&s->grant, s->reset, now)) {
		invalidate(g);
		return;
	}
	leave_live(s, g);
	release(s->owner->worker, g);
	grant_session_attend(s);
}

void
granted_withdraw(struct granted *g)
{
	if (store_hold_withdraw(session_of(g)->owner->worker->store, &g->hold))
		invalidate(g);
}

bool
granted_send_recalls(struct grant_worker *gw, uint64_t now)
{
	struct granted *g;

	if (gw->recalled == NULL && load_relaxed(&gw->inbox) != NULL)
		gw->recalled = __atomic_exchange_n(&gw->inbox, NULL, __ATOMIC_ACQUIRE);
	for (unsigned n = 0; n < RECALLS_AT_ONCE && (g = gw->recalled) != NULL; n++) {
		const struct store_key key = store_key(gw->worker->store, g->name, g->len);

		gw->recalled = g->next;
		if (load_relaxed(&g->hold.is_awaited))
			meter_note_recall(gw, &key);
		finish(g, now);
	}
	return gw->recalled != NULL || load_relaxed(&gw->inbox) != NULL;
}

/* ---------------------------------------------------------------- freeing */

static bool
free_sent(struct grant_session *s, uint64_t now)
{
	struct worker *w = s->owner->worker;
	struct granted *g = s->sent.first;

	if (g == NULL || !read_grant_is_settled(&s->grant, g->wait, now))
		return false;
	if (s->grant.acked < g->wait.number && load_relaxed(&g->hold.is_awaited) &&
	    (uint32_t)link_now(w) - g->sent_at >= SILENCE_MS)
		grant_session_penalize(s);
	s->sent.first = g->next;
	release(w, g);
	return true;
}

/* In a full table, the holders with more than an equal share give way. */
static bool
has_too_many(const struct grant_session *s)
{
	const struct grant_node *node = grant_node_of(s->owner->worker);
	const uint64_t limit = granted_limit(s->owner->worker);

	return load_relaxed(&node->live) > limit &&
	    s->facts.keys > limit / load_relaxed(&node->session_count);
}

/* If the oldest copy has been recalled, its invalidation brings the worker back here. */
static bool
end_oldest(struct grant_session *s, uint64_t now)
{
	struct worker *w = s->owner->worker;
	struct granted *g = TAILQ_FIRST(&s->live);
	const bool is_obsolete = g != NULL && g->generation != s->generation;

	if (g == NULL ||
	    !(is_obsolete ? read_grant_is_settled(&s->grant, s->reset, now) : has_too_many(s)) ||
	    !store_hold_withdraw(w->store, &g->hold))
		return false;
	finish(g, now);
	return true;
}

/* Writes wait for the sent copies, so other sessions cannot use up the time for those. */
bool
granted_settle(struct grant_session *s, uint64_t now, unsigned *budget)
{
	unsigned freed = 0;

	while (freed < RECALLS_AT_ONCE && free_sent(s, now))
		freed++;
	while (*budget > 0 && end_oldest(s, now))
		--*budget;
	return freed == RECALLS_AT_ONCE || *budget == 0;
}

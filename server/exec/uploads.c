/* server/exec/uploads.c: see uploads.h.
 *
 * Most values never come here but for one look at how much is held. While values wait, others have a grant, or the first that waits
 * has been woken and will get one. It is woken when another one leaves, and when the one before it goes on, since there may be
 * room for both.
 */
#include "server/exec/uploads.h"

#include <stdlib.h>

#include "base/assert.h"

/* The term of a grant: so many seconds, and one more for each MiB that is yet to come. */
#define TERM_LEAST 3u

TAILQ_HEAD(upload_list, upload);

struct uploads {
	struct lock lock;           /* guards the rest */
	uint32_t count;             /* atomic: of those that wait; written with the lock held */
	uint32_t since;             /* when the first of them came */
	uint64_t size;              /* bytes of all values that have a grant */
	struct upload_list waiting; /* the oldest first */
	struct upload_list granted;
};

struct uploads *
uploads_new(void)
{
	struct uploads *all = calloc(1, sizeof(*all));

	if (all == NULL)
		return NULL;
	lock_init(&all->lock, LOCK_UPLOADS);
	TAILQ_INIT(&all->waiting);
	TAILQ_INIT(&all->granted);
	return all;
}

void
uploads_free(struct uploads **uploads)
{
	struct uploads *all = *uploads;

	*uploads = NULL;
	if (all == NULL)
		return;
	ASSERT(all->count == 0 && all->size == 0);
	lock_fini(&all->lock);
	free(all);
}

/* ---------------------------------------------------------------- asking */

/* Takes U out of the list that it is in. */
static void
set_free(struct uploads *all, struct upload *u)
{
	lock_assert_held(&all->lock);
	if (u->state == UPLOAD_WAITS) {
		TAILQ_REMOVE(&all->waiting, u, entry);
		store_relaxed(&all->count, all->count - 1);
	} else if (u->state == UPLOAD_GRANTED) {
		ASSERT(all->size >= u->size);
		TAILQ_REMOVE(&all->granted, u, entry);
		all->size -= u->size;
	}
	u->state = UPLOAD_FREE;
}

static void
set_waiting(struct uploads *all, struct upload *u, uint32_t now)
{
	lock_assert_held(&all->lock);
	if (u->state == UPLOAD_WAITS)
		return;
	ASSERT(u->state == UPLOAD_FREE);
	if (all->count == 0)
		all->since = now;
	TAILQ_INSERT_TAIL(&all->waiting, u, entry);
	store_relaxed(&all->count, all->count + 1);
	u->state = UPLOAD_WAITS;
}

static void
set_granted(struct uploads *all, struct upload *u, size_t size, size_t left, uint32_t now)
{
	set_free(all, u);
	u->state = UPLOAD_GRANTED;
	u->size = (uint32_t)size;
	u->since = now;
	u->term = TERM_LEAST + (uint32_t)(left >> 20);
	TAILQ_INSERT_TAIL(&all->granted, u, entry);
	all->size += u->size;
}

/* Whether U is the next to get a grant, and there is one. */
static bool
can_grant(const struct uploads *all, const struct upload *u, size_t size, uint64_t limit)
{
	if (all->count > 0 && TAILQ_FIRST(&all->waiting) != u)
		return false;
	return all->size == 0 || all->size + size <= limit / 2;
}

/* Has the next that waits ask again, if any. The calling worker is W. Whoever goes on calls this for the one behind it. */
static void
wake_next(struct uploads *all, const struct worker *w)
{
	const struct upload *next = TAILQ_FIRST(&all->waiting);

	lock_assert_held(&all->lock);
	if (next == NULL)
		return;
	if (next->conn->worker == w)
		conn_wake(next->conn);
	else
		worker_wake(next->conn->worker);
}

/* The share is taken, or U has waited: says what becomes of it. */
static enum upload_answer
settle(struct conn *c, struct upload *u, size_t size, size_t left, bool fits)
{
	struct uploads *all = c->worker->server->uploads;
	uint64_t limit = store_limit(c->worker->store);
	bool waits;

	lock_take(&all->lock);
	if (fits)
		set_free(all, u);
	else if (can_grant(all, u, size, limit))
		set_granted(all, u, size, left, c->worker->now);
	else
		set_waiting(all, u, c->worker->now);
	waits = u->state == UPLOAD_WAITS;
	if (!waits)
		wake_next(all, c->worker);
	lock_release(&all->lock);
	conn_pause(c, waits);
	return waits ? UPLOAD_WAIT : UPLOAD_GO;
}

enum upload_answer
uploads_take_turn(struct conn *c, struct upload *u, size_t size, size_t left, bool fits)
{
	if (u->state == UPLOAD_GRANTED || likely(fits && u->state == UPLOAD_FREE))
		return UPLOAD_GO;
	return settle(c, u, size, left, fits);
}

enum upload_answer
uploads_ask(struct conn *c, struct upload *u, const struct store_pending *pending, size_t n)
{
	const struct store *st = c->worker->store;
	uint64_t quarter = store_limit(st) / 4;
	bool fits;

	ASSERT(worker_is_own(c->worker) && c->state == CONN_STREAM);
	if (u->state == UPLOAD_GRANTED)
		return UPLOAD_GO;
	fits = store_may_hold(st, pending, n, c->inner ? 3 * quarter : quarter);
	if (c->inner)
		return fits ? UPLOAD_GO : UPLOAD_REFUSED;
	return uploads_take_turn(c, u, pending->size, pending->size - pending->written, fits);
}

/* ---------------------------------------------------------------- waking */

void
uploads_leave(struct conn *c, struct upload *u)
{
	struct uploads *all = c->worker->server->uploads;

	ASSERT(worker_is_own(c->worker));
	if (likely(u->state == UPLOAD_FREE && load_relaxed(&all->count) == 0))
		return;
	lock_take(&all->lock);
	set_free(all, u);
	wake_next(all, c->worker);
	lock_release(&all->lock);
	conn_pause(c, false);
}

/* Whether others have waited for U as long as they must. */
static bool
is_overdue(const struct uploads *all, const struct upload *u, uint32_t now)
{
	uint32_t since = u->since > all->since ? u->since : all->since;

	lock_assert_held(&all->lock);
	return u->state == UPLOAD_GRANTED && all->count > 0 && now > since + u->term;
}

/* The next value of W whose term is over; NULL where there is none. */
static const struct upload *
overdue(struct uploads *all, const struct worker *w)
{
	const struct upload *u, *found = NULL;

	lock_take(&all->lock);
	TAILQ_FOREACH(u, &all->granted, entry)
		if (u->conn->worker == w && is_overdue(all, u, w->now))
			found = u;
	lock_release(&all->lock);
	return found;
}

void
uploads_wake(struct worker *w)
{
	struct uploads *all = w->server->uploads;
	const struct upload *u;

	if (likely(load_relaxed(&all->count) == 0))
		return;
	while ((u = overdue(all, w)) != NULL)
		u->give_up(u->conn);
	lock_take(&all->lock);
	if (all->count > 0 && TAILQ_FIRST(&all->waiting)->conn->worker == w)
		conn_wake(TAILQ_FIRST(&all->waiting)->conn);
	lock_release(&all->lock);
}

void
uploads_second(struct uploads *all, uint32_t now)
{
	const struct upload *u;

	if (load_relaxed(&all->count) == 0)
		return;
	lock_take(&all->lock);
	TAILQ_FOREACH(u, &all->granted, entry)
		if (is_overdue(all, u, now))
			worker_wake(u->conn->worker);
	lock_release(&all->lock);
}

/* server/link/write_tracking.c: see write_tracking.h. */
#include "server/link/write_tracking.h"

#include "server/link/impl.h"

/* The last bit, for links that find no other. */
#define SHARED (UINT32_C(1) << 31)

/* Frees BITS, whose links have broken: every connection of W that has written through one of them has unconfirmed
 * changes. Connections keep the shared bit, because other links may have it, too. */
static void
free_bits(struct worker *w, uint32_t bits)
{
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all)
		write_tracking_abandon(c, bits);
}

uint32_t
write_tracking_begin(struct worker *w)
{
	struct write_tracking *tracking = &w->cluster->links->tracking;
	uint32_t free = ~(tracking->up | tracking->broken | SHARED), bit;

	ASSERT(worker_is_own(w) && (tracking->up & tracking->broken) == 0);
	if (unlikely(free == 0 && tracking->broken != 0)) {
		free_bits(w, tracking->broken);
		free = tracking->broken;
		tracking->broken = 0;
	}
	if (unlikely(free == 0)) {
		tracking->sharing++;
		return SHARED;
	}
	bit = free & -free;
	tracking->up |= bit;
	return bit;
}

void
write_tracking_end(struct worker *w, uint32_t bit)
{
	struct write_tracking *tracking = &w->cluster->links->tracking;

	if (unlikely(bit == SHARED)) {
		ASSERT(tracking->sharing > 0);
		free_bits(w, SHARED);
		tracking->sharing--;
		return;
	}
	ASSERT((tracking->up & bit) == bit);
	tracking->up &= ~bit;
	tracking->broken |= bit;
}

void
write_tracking_note(struct conn *c, uint32_t bit)
{
	ASSERT(worker_is_own(c->worker));
	c->links_written |= bit;
	conn_forget_reported_loss(c);
}

void
write_tracking_lose(struct conn *c)
{
	c->unconfirmed = true;
	c->reported = false;
}

void
write_tracking_abandon(struct conn *c, uint32_t bits)
{
	if (!(c->links_written & bits))
		return;
	c->links_written &= ~bits | SHARED;
	write_tracking_lose(c);
}

void
write_tracking_settle(struct conn *c, bool confirmed)
{
	const struct write_tracking *tracking = &c->worker->cluster->links->tracking;
	const uint32_t broken = tracking->broken | (tracking->sharing == 0 ? SHARED : 0);

	if (confirmed) {
		c->links_written = 0;
		return;
	}
	c->unconfirmed = c->unconfirmed || (c->links_written & broken);
	c->links_written &= ~broken;
	c->reported = c->unconfirmed;
}

bool
write_tracking_knows_all(const struct link *l)
{
	return l->count == 0;
}

struct conn *
write_tracking_guest(struct link *l)
{
	return l->conn;
}

bool
write_tracking_take_loss(struct conn *c)
{
	bool has_loss;

	write_tracking_settle(c, false);
	has_loss = c->unconfirmed;
	c->unconfirmed = c->reported = false;
	return has_loss;
}

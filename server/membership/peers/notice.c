/* server/membership/peers/notice.c: see notice.h. */
#include "server/membership/peers/notice.h"

#include "base/assert.h"

/* So many losses are told at once; each is forgotten after so many milliseconds. */
#define LOSSES     5u
#define LOSS_AFTER 120000u

void
notice_lost(struct notice *n, uint64_t now)
{
	if (n->lost)
		return;
	n->lost = true;
	n->lost_at = now;
}

bool
notice_is_due(struct notice *n, uint64_t now)
{
	uint64_t from = n->rested_at > now ? n->rested_at : now;

	ASSERT(!n->told || n->lost);
	if (!n->lost || n->told || from - now > (LOSSES - 1) * LOSS_AFTER)
		return false;
	n->told = true;
	n->rested_at = from + LOSS_AFTER;
	return true;
}

void
notice_told(struct notice *n)
{
	ASSERT(n->lost);
	n->told = true;
}

bool
notice_back(struct notice *n, uint64_t now, uint64_t *away)
{
	bool told = n->told;

	*away = n->lost ? now - n->lost_at : 0;
	n->lost = n->told = false;
	return told;
}

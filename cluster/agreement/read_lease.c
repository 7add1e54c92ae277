/* cluster/agreement/read_lease.c: see read_lease.h. */
#include "cluster/agreement/read_lease.h"

#include "base/assert.h"
#include "cluster/agreement/lease.h"
#include "cluster/agreement/rules.h"

/* ---------------------------------------------------------------- the holder */

bool
read_lease_ask(struct read_lease *l, uint64_t now)
{
	if (l->awaited || (l->asked != 0 && now < l->asked + READ_LEASE_RENEW))
		return false;
	l->asked = now;
	l->awaited = true;
	return true;
}

bool
read_lease_take(struct read_lease *l, uint64_t asked, uint64_t length, uint64_t now)
{
	uint64_t until;

	if (!l->awaited || asked != l->asked || length > READ_LEASE_MAX)
		return false;
	l->awaited = false;
	until = (RULE(READ_ASKED) ? asked : now) + (RULE(READ_DRIFT) ? lease_use(length) : length);
	/* Even an empty lease would cover a reader that read its clock before ASKED. */
	if (length > 0 && until > l->until)
		store_release(&l->until, until);
	return true;
}

void
read_lease_close(struct read_lease *l)
{
	if (RULE(READ_CLOSE))
		store_release(&l->until, 0);
	l->asked = 0;
	l->awaited = false;
}

/* ---------------------------------------------------------------- the primary */

bool
read_grant_enter(struct read_grant *g, uint64_t epoch)
{
	const bool changed = g->epoch != 0 && g->epoch != epoch;

	ASSERT(epoch > 0);
	g->epoch = epoch;
	return changed && RULE(READ_EPOCH);
}

void
read_grant_extend(struct read_grant *g, uint64_t length, uint64_t now)
{
	ASSERT(length <= READ_LEASE_MAX);
	if (length > 0 && read_lease_end(length, now) > g->until)
		g->until = read_lease_end(length, now);
}

struct read_wait
read_grant_invalidate(struct read_grant *g)
{
	return (struct read_wait){.number = ++g->sent, .deadline = g->until};
}

bool
read_grant_acknowledge(struct read_grant *g, uint64_t number)
{
	if (number > g->sent)
		return false;
	if (number > g->acked)
		g->acked = RULE(READ_NUMBER) ? number : g->sent;
	return true;
}

bool
read_grant_is_settled(const struct read_grant *g, struct read_wait wait, uint64_t now)
{
	return g->acked >= wait.number || now >= wait.deadline || !RULE(READ_WAIT);
}

bool
read_grant_is_over(const struct read_grant *g, uint64_t now)
{
	return now >= g->until || !RULE(READ_BROKEN);
}

/* ---------------------------------------------------------------- the primary's own lease */

uint64_t
read_lease_length(uint64_t own_until, uint64_t now)
{
	if (own_until <= now)
		return 0;
	if (lease_use(own_until - now) >= READ_LEASE_MAX || !RULE(READ_WITHIN))
		return READ_LEASE_MAX;
	return lease_use(own_until - now);
}

uint64_t
read_lease_end(uint64_t length, uint64_t now)
{
	return now + (RULE(READ_DRIFT) ? lease_silence(length) : length);
}

bool
read_lease_lets_go(uint64_t latest, uint64_t now)
{
	return now >= latest || !RULE(READ_GONE);
}

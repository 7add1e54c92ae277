/* cluster/flush_plan.c: see flush_plan.h. */
#include "cluster/flush_plan.h"

void
flush_plan_init(struct flush_plan *plan)
{
	*plan = (struct flush_plan){0};
	lock_init(&plan->lock, LOCK_CLUSTER);
}

void
flush_plan_fini(struct flush_plan *plan)
{
	lock_fini(&plan->lock);
}

bool
flush_plan_learn(struct flush_plan *plan, uint64_t seqno, uint64_t now, uint64_t milliseconds)
{
	bool news;

	lock_take(&plan->lock);
	news = seqno > plan->seqno;
	if (news) {
		plan->seqno = seqno;
		plan->due = milliseconds > 0 ? now + milliseconds : 0;
	}
	lock_release(&plan->lock);
	return news;
}

uint64_t
flush_plan_last(struct flush_plan *plan, uint64_t now, uint64_t *milliseconds)
{
	uint64_t seqno;

	lock_take(&plan->lock);
	seqno = plan->seqno;
	if (plan->due == 0)
		*milliseconds = 0;
	else
		*milliseconds = plan->due > now ? plan->due - now : 1;
	lock_release(&plan->lock);
	return seqno;
}

bool
flush_plan_due(struct flush_plan *plan, uint64_t now, uint64_t *seqno)
{
	bool due;

	lock_take(&plan->lock);
	due = plan->due != 0 && now >= plan->due;
	*seqno = plan->seqno;
	lock_release(&plan->lock);
	return due;
}

bool
flush_plan_done(struct flush_plan *plan, uint64_t seqno)
{
	bool done;

	lock_take(&plan->lock);
	done = plan->seqno == seqno && plan->due != 0;
	if (done)
		plan->due = 0;
	lock_release(&plan->lock);
	return done;
}

uint64_t
flush_plan_raise_floor(struct flush_plan *plan, uint64_t seqno)
{
	lock_take(&plan->lock);
	if (seqno > plan->floor)
		plan->floor = seqno;
	seqno = plan->floor;
	lock_release(&plan->lock);
	return seqno;
}

void
flush_plan_note_receipt(
    struct flush_plan *plan, unsigned node, uint64_t incarnation, uint64_t serial)
{
	ASSERT(node < TOPOLOGY_NODES_MAX);
	lock_take(&plan->lock);
	plan->receipts[node] = (struct flush_receipt){incarnation, serial};
	lock_release(&plan->lock);
}

/* A process has several receipts if its index has changed. */
uint64_t
flush_plan_receipt(struct flush_plan *plan, uint64_t incarnation)
{
	uint64_t serial = 0;

	lock_take(&plan->lock);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		if (plan->receipts[i].incarnation == incarnation &&
		    plan->receipts[i].serial > serial)
			serial = plan->receipts[i].serial;
	lock_release(&plan->lock);
	return serial;
}

/* server/io/coalesce.c: see coalesce.h. */
#include "server/io/coalesce.h"

#include "server/core/worker.h"

static bool
answers_several_clients(const struct worker *w)
{
	const struct conn *c;
	unsigned answered = 0;

	TAILQ_FOREACH(c, &w->turns, turn)
		if (!c->linked && outq_sendable(&c->out) && ++answered == COALESCE_CLIENTS)
			return true;
	return false;
}

void
coalesce_decide(struct coalesce *co, const struct worker *w)
{
	uint64_t now;

	if (co->turns == COALESCE_TURNS || !answers_several_clients(w)) {
		co->turns = 0;
		return;
	}
	now = co->clock();
	if (co->turns == 0)
		co->since = now;
	co->turns = now - co->since < COALESCE_US ? co->turns + 1 : 0;
}

/* server/replicate/wait_failback.c: see wait_failback.h. */
#include "server/replicate/wait_failback.h"

#include <stdlib.h>

#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/link/write_tracking.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait_disk.h"

struct loss_question {
	struct pending_call call; /* the first member */
	struct worker *worker;
	uint32_t link_bit;
};

static void
end_question(struct pending_call *call, bool is_lost)
{
	struct loss_question *q = (struct loss_question *)call;
	struct conn *c;

	if (is_lost)
		TAILQ_FOREACH(c, &q->worker->conns, all)
			if (c->links_written & q->link_bit)
				write_tracking_lose(c);
	free(q);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	(void)flags;
	if (last)
		end_question(call, body.len != 1 || body.ptr[0] != 0);
}

/* The node may have forgotten a loss. */
static void
on_fail(struct pending_call *call, enum link_failure why)
{
	end_question(call, why != LINK_UNSENT);
}

/* Without the question, the node goes on reporting the loss itself. */
static void
ask(struct link *l)
{
	static const struct pending_call_kind kind = {.reply = on_reply, .fail = on_fail};
	static const char no_terms[sizeof(uint64_t)];
	struct loss_question *q = malloc(sizeof(*q));
	uint64_t id;

	if (q == NULL)
		return;
	*q = (struct loss_question){
	    .call.kind = &kind, .worker = link_worker(l), .link_bit = link_write_bit(l)};
	id = link_expect(l, &q->call);
	if (id != 0 &&
	    link_write(l, FRAME_WAIT, WAIT_COLLECTS, id, slice_of(no_terms, sizeof(no_terms))))
		return;
	link_cancel(&q->call);
	free(q);
}

static bool
serves_keys(const struct topology_node *node)
{
	return node->eligible && !node->awaited;
}

void
wait_failback_ask(struct worker *w, const struct topology *from)
{
	const struct topology *to = w->cluster->topology;

	for (unsigned i = 0; i < topology_count(to); i++) {
		const struct topology_node *node = topology_node(to, i);
		struct link *l = link_to(w, i);
		unsigned before;

		if (!serves_keys(node) || !topology_find_id(from, node->id, &before) ||
		    serves_keys(topology_node(from, before)))
			continue;
		if (l != NULL && link_version(l) >= FRAME_VERSION_0_5 &&
		    write_tracking_knows_all(l))
			ask(l);
	}
}

bool
wait_failback_answer(struct link *l, uint64_t id, uint32_t writer)
{
	const char is_lost = (char)replicate_take_loss(link_worker(l)->cluster->replicate, writer);

	return link_write(l, FRAME_REPLY, FRAME_LAST, id, slice_of(&is_lost, 1));
}

void
wait_failback_gather(struct conn *c, uint32_t writer)
{
	const struct cluster_worker *cw = c->worker->cluster;
	uint32_t serving = 0;

	if (c->inner)
		return;
	if (replicate_take_loss(cw->replicate, writer))
		write_tracking_lose(c);
	for (unsigned i = 0; i < topology_count(cw->topology); i++) {
		const struct link *l = link_to(c->worker, i);

		if (l != NULL && serves_keys(topology_node(cw->topology, i)))
			serving |= link_write_bit(l);
	}
	/* The rest includes a link that has broken in this turn, and is not closed yet. */
	write_tracking_abandon(c, ~serving);
}

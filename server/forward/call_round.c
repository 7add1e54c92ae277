/* server/forward/call_round.c: see call_round.h. */
#include "server/forward/call_round.h"

#include <stdlib.h>

#include "base/assert.h"
#include "server/core/worker.h"
#include "server/forward/request.h"
#include "server/link/cluster.h"

static void
end_call(struct node_answer *a, enum outcome_kind error)
{
	struct call_round *r = a->round;

	ASSERT(worker_is_own(r->worker) && a->was_asked && r->open > 0);
	link_cancel(&a->call);
	a->error = error;
	if (error == OUTCOME_PEER_SILENT)
		buffer_clear(&a->body);
	if (--r->open > 0)
		return;
	if (r->done != NULL)
		r->done(r);
	else
		conn_wake(r->conn);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	struct node_answer *a = (struct node_answer *)call;

	buffer_append(&a->body, body);
	if (flags & FRAME_NOT_MINE)
		end_call(a, OUTCOME_PEER_UNSETTLED);
	else if (flags & FORWARD_FORBIDDEN)
		end_call(a, OUTCOME_NOT_PERMITTED);
	else if (flags & FORWARD_REFUSES)
		end_call(a, OUTCOME_PEER_REFUSED);
	else if (a->body.failed || a->body.len >= a->round->answer_limit)
		end_call(a, OUTCOME_PEER_MEMORY);
	else if (last)
		end_call(a, OUTCOME_OK);
}

static void
on_failure(struct pending_call *call, enum link_failure why UNUSED)
{
	end_call((struct node_answer *)call, OUTCOME_PEER_SILENT);
}

static void
on_silence(struct pending_call *call)
{
	struct node_answer *a = (struct node_answer *)call;

	if (a->round->skips_silent)
		end_call(a, OUTCOME_PEER_SILENT);
}

bool
call_round_init(struct call_round *r, struct worker *w)
{
	const struct topology *t = w->cluster->topology;

	ASSERT(worker_is_own(w) && r->answers == NULL);
	ASSERT(r->answer_limit > 0 && (r->done != NULL || r->conn != NULL));
	if ((r->answers = calloc(topology_count(t), sizeof(*r->answers))) == NULL)
		return false;
	r->worker = w;
	r->count = (unsigned)topology_count(t);
	for (unsigned i = 0; i < r->count; i++)
		r->answers[i] = (struct node_answer){.round = r,
		    .node_id = topology_node(t, i)->id,
		    .name = forward_name_of(w, i),
		    .error = OUTCOME_PEER_DOWN};
	return true;
}

void
call_round_fini(struct call_round *r)
{
	for (unsigned i = 0; i < r->count; i++) {
		link_cancel(&r->answers[i].call);
		buffer_fini(&r->answers[i].body);
	}
	free(r->answers);
	r->answers = NULL;
	r->count = r->open = 0;
}

void
call_round_clear(struct call_round *r)
{
	ASSERT(worker_is_own(r->worker) && r->open == 0);
	for (struct node_answer *a = r->answers; a < r->answers + r->count; a++) {
		a->was_asked = false;
		a->error = OUTCOME_PEER_DOWN;
		buffer_clear(&a->body);
	}
}

uint64_t
call_round_expect(struct node_answer *a, struct link *l)
{
	static const struct pending_call_kind kind = {
	    .reply = on_reply, .fail = on_failure, .silent = on_silence};
	uint64_t id;

	ASSERT(worker_is_own(a->round->worker) && !a->was_asked);
	a->call = (struct pending_call){.kind = &kind};
	if (l == NULL || (id = link_expect(l, &a->call)) == 0)
		return 0;
	a->was_asked = true;
	a->round->open++;
	return id;
}

void
call_round_withdraw(struct node_answer *a)
{
	ASSERT(a->was_asked == (a->call.link != NULL));
	link_cancel(&a->call);
	a->round->open -= a->was_asked;
	a->was_asked = false;
}

bool
call_round_ask(
    struct node_answer *a, struct link *l, enum frame_type type, uint8_t flags, struct slice body)
{
	const uint64_t id = call_round_expect(a, l);

	if (id != 0 && !link_write(l, type, flags, id, body))
		call_round_withdraw(a);
	return a->was_asked;
}

const struct node_answer *
call_round_find(const struct call_round *r, uint64_t node_id)
{
	for (unsigned i = 0; i < r->count; i++)
		if (r->answers[i].node_id == node_id)
			return &r->answers[i];
	return NULL;
}

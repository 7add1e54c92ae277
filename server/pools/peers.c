/* server/pools/peers.c: the POOLS frame. Worker 0 sends it on its outgoing links, so the states of
 * one node arrive in order. Any worker may receive it. */
#include "base/monotonic.h"
#include "server/pools/impl.h"

const struct pools_vote *
pools_vote_of(const struct pools *p, uint64_t id)
{
	if (id == p->node)
		return &p->state.vote;
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		if (p->peers[i].id == id)
			return &p->peers[i].vote;
	}
	return NULL;
}

/* A new peer takes the place of the one that has been silent longest. */
static void
note_vote(struct pools *p, uint64_t id, const struct pools_vote *vote)
{
	struct pools_peer *place = p->peers;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX && place->id != id; i++) {
		if (p->peers[i].id == id || p->peers[i].heard < place->heard)
			place = &p->peers[i];
	}
	*place = (struct pools_peer){id, monotonic_ms(), *vote};
}

/* If L has no room, the next tick sends to all peers. */
static void
send_on(struct pools *p, struct link *l, const struct buffer *state)
{
	if (l != NULL && link_up(l) && link_version(l) >= FRAME_VERSION_REDIS &&
	    (state->failed || !link_write(l, FRAME_POOLS, 0, 0, buffer_bytes(state))))
		p->must_send = true;
}

void
pools_send(struct pools *p, struct worker *w)
{
	struct buffer state = {0};

	p->must_send = false;
	pools_note_flash(p);
	pools_state_encode(&p->state, &state);
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++)
		send_on(p, link_to(w, i), &state);
	buffer_fini(&state);
}

void
pools_link_up(struct link *l)
{
	struct pools *p = link_worker(l)->server->pools;
	struct buffer state = {0};

	if (p == NULL || !load_relaxed(&p->is_used) || link_worker(l)->id != 0 || !link_outgoing(l))
		return;
	lock_take(&p->lock);
	pools_state_encode(&p->state, &state);
	send_on(p, l, &state);
	lock_release(&p->lock);
	buffer_fini(&state);
}

static void
merge(struct pools *p, const struct pools_state *theirs)
{
	struct pools_state *s = &p->state;
	const struct pools_ballot record = s->record.ballot, settings = s->settings.ballot;

	if (!pools_state_merge(s, theirs))
		return;
	p->must_send = true;
	if (pools_ballot_compare(settings, s->settings.ballot) != 0)
		pools_settings_changed(p);
	else if (pools_ballot_compare(record, s->record.ballot) != 0)
		pools_record_changed(p);
	if (s->proposal.change[0] != '\0' && !pools_vote_promises(&s->vote, s->record.ballot))
		pools_judge(p);
}

bool
pools_on_frame(struct link *l, const struct frame *frame)
{
	struct pools *p = link_worker(l)->server->pools;
	struct pools_state theirs;

	if (p != NULL && link_role(l) == HANDSHAKE_OPERATOR)
		return pools_on_operator(l, frame);
	if (p == NULL || link_outgoing(l) || link_role(l) != HANDSHAKE_PEER ||
	    !pools_state_decode(&theirs, frame->body))
		return false;
	lock_take(&p->lock);
	note_vote(p, link_node_id(l), &theirs.vote);
	if (pools_ballot_compare(theirs.record.ballot, p->state.record.ballot) <= 0 ||
	    pools_can_run_with(p, &theirs.record.table))
		merge(p, &theirs);
	pools_wake(p);
	lock_release(&p->lock);
	return true;
}

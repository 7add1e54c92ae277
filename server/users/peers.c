/* server/users/peers.c: the USERS frame. Worker 0 sends the reports on its outgoing links, so those of
 * one node arrive in order. Any worker may receive a frame. */
#include <sys/param.h>

#include "server/users/impl.h"

/* A new peer takes the place of the one that has been unused longest. */
struct users_peer *
users_peer(struct cluster_users *u, uint64_t node)
{
	struct users_peer *place = u->peers;

	lock_assert_held(&u->lock);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX && place->id != node; i++)
		if (u->peers[i].id == node || u->peers[i].used_at < place->used_at)
			place = &u->peers[i];
	if (place->id != node)
		*place = (struct users_peer){.id = node};
	place->used_at = logins_clock();
	return place;
}

const struct users_report *
users_report_of(const struct cluster_users *u, uint64_t node)
{
	if (node == u->node)
		return &u->own;
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		if (u->peers[i].id == node)
			return u->peers[i].incarnation != 0 ? &u->peers[i].report : NULL;
	return NULL;
}

void
cluster_users_note_down(struct cluster_users *u, uint64_t node)
{
	if (u == NULL)
		return;
	lock_take(&u->lock);
	users_peer(u, node)->down_at = logins_clock();
	lock_release(&u->lock);
}

/* ---------------------------------------------------------------- sending */

bool
users_write(struct link *l, enum users_message message, uint64_t id, struct buffer *body)
{
	const bool is_written =
	    !body->failed && link_write(l, FRAME_USERS, (uint8_t)message, id, buffer_bytes(body));

	buffer_fini(body);
	return is_written;
}

/* An older release cannot be asked, but it is known to use its users file. */
void
users_probe(struct cluster_users *u, struct link *l)
{
	struct buffer body = {0};

	if (l == NULL || !link_up(l))
		return;
	if (link_version(l) >= FRAME_VERSION_0_5) {
		buffer_append_u64(&body, u->last_edit);
		(void)users_write(l, USERS_PROBE, logins_clock(), &body);
	} else if (link_answers(l)) {
		struct users_peer *peer = users_peer(u, link_node_id(l));

		peer->answer = (struct users_answer){0};
		peer->asked_at = logins_clock();
	}
}

static void
send_report(struct cluster_users *u, struct link *l)
{
	struct buffer body = {0};

	if (l == NULL || !link_up(l) || link_version(l) < FRAME_VERSION_0_5)
		return;
	users_report_encode(&u->own, &body);
	if (!users_write(l, USERS_REPORT, 0, &body))
		u->must_send = true;
}

void
users_send(struct cluster_users *u, struct worker *w)
{
	u->must_send = false;
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++)
		send_report(u, link_to(w, i));
}

void
cluster_users_link_up(struct link *l)
{
	struct worker *w = link_worker(l);
	struct cluster_users *u = w->server->users;
	struct users_peer *peer;

	if (u == NULL || !link_outgoing(l))
		return;
	lock_take(&u->lock);
	peer = users_peer(u, link_node_id(l));
	peer->down_at = 0;
	if (peer->incarnation != link_incarnation(l))
		peer->incarnation = 0;
	if (w->id == 0 && !w->server->settings->sidecar)
		send_report(u, l);
	users_probe(u, l);
	users_wake(u);
	lock_release(&u->lock);
}

void
cluster_users_link_down(struct link *l)
{
	struct cluster_users *u = link_worker(l)->server->users;

	if (u == NULL)
		return;
	lock_take(&u->lock);
	if (link_role(l) == HANDSHAKE_OPERATOR)
		users_forget_operator(u, l);
	else if (link_role(l) == HANDSHAKE_SIDECAR)
		users_forget_sidecar(u, l);
	else if (link_outgoing(l) && link_node_id(l) == u->fetch.node)
		u->fetch.deadline = 0;
	lock_release(&u->lock);
}

/* ---------------------------------------------------------------- merging */

/* Whether THEIRS can take the place of OWN, if it is later. If not, asks for its text. */
static bool
has_text_for(struct cluster_users *u, struct link *l, const struct users_record *theirs,
    const struct users_record *own)
{
	if (pools_ballot_compare(theirs->ballot, own->ballot) <= 0 ||
	    users_has_text(u, theirs->digest))
		return true;
	if (l != NULL && link_answers(l))
		(void)users_fetch(u, l, theirs->digest);
	return false;
}

void
users_catch_up(struct cluster_users *u, struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	struct users_state *own = &u->own.state;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct users_report *r = users_report_of(u, topology_node(t, i)->id);

		if (r == NULL || r == &u->own)
			continue;
		if (!has_text_for(u, link_to(w, i), &r->state.agreed, &own->agreed) ||
		    !has_text_for(u, link_to(w, i), &r->state.record, &own->record))
			continue;
		if (users_state_merge(own, &r->state))
			users_state_changed(u);
	}
}

/* ---------------------------------------------------------------- receiving */

static bool
on_report(struct cluster_users *u, const struct link *l, struct slice body)
{
	struct users_report report;
	struct users_peer *peer;

	if (link_role(l) != HANDSHAKE_PEER || !users_report_decode(&report, body))
		return false;
	peer = users_peer(u, link_node_id(l));
	peer->report = report;
	peer->incarnation = link_incarnation(l);
	users_wake(u);
	return true;
}

/* A node that has been removed gets no more changes, and so vouches for nothing. */
static void
send_answer(struct link *l, uint64_t id, const struct users_answer *answer)
{
	struct buffer body = {0};

	if (link_worker(l)->cluster->self == CLUSTER_NOT_LISTED)
		return;
	users_answer_encode(answer, &body);
	(void)users_write(l, USERS_ANSWER, id, &body);
}

static bool
on_probe(struct cluster_users *u, struct link *l, const struct frame *frame)
{
	const uint64_t now = logins_clock();
	const struct users_answer answer = {.vote = users_vote_of(&u->own.state),
	    .version = u->version,
	    .last_edit = u->last_edit,
	    .lease_ms = MAX(logins_proven_lease(u->server->logins), now) - now,
	    .takes_part = true};
	struct slice body = frame->body;
	uint64_t last_edit;

	if (!slice_take_u64(&body, &last_edit))
		return false;
	if (link_role(l) == HANDSHAKE_SIDECAR)
		users_note_sidecar(u, l, last_edit);
	send_answer(l, frame->id, &answer);
	return true;
}

static void
on_fetch(struct cluster_users *u, struct link *l, uint64_t id)
{
	if (link_role(l) == HANDSHAKE_SIDECAR && id == u->last_edit && u->version > 0)
		users_serve_sidecar(u, l, id);
	else if (link_role(l) == HANDSHAKE_PEER && users_has_text(u, id))
		users_send_text(l, id, users_text(u, id));
	else
		(void)link_write(l, FRAME_USERS, USERS_NO_TEXT, id, SLICE_LITERAL(""));
}

static bool
on_answer(struct cluster_users *u, struct link *l, const struct frame *frame)
{
	struct users_peer *peer = users_peer(u, link_node_id(l));
	struct users_answer answer;

	if (!users_answer_decode(&answer, frame->body) || frame->id > logins_clock())
		return false;
	if (frame->id < peer->asked_at)
		return true;
	peer->answer = answer;
	peer->asked_at = frame->id;
	if (u->server->settings->sidecar)
		users_follow(u, l, peer);
	else if (logins_are_in_doubt(u->server->logins))
		users_renew(u, link_worker(l)); /* worker 0 may still be busy */
	users_wake(u);
	return true;
}

static bool
on_piece(struct cluster_users *u, const struct link *l, const struct frame *frame)
{
	const enum users_piece piece = users_on_piece(u, l, frame);

	users_wake(u);
	if (piece != USERS_PIECE_LAST)
		return piece != USERS_PIECE_BAD;
	if (!u->server->settings->sidecar)
		return users_add_text(u, &u->fetch.bytes) == frame->id;
	users_take_fetched(u);
	return true;
}

static bool
dispatch(struct cluster_users *u, struct link *l, const struct frame *frame)
{
	switch (frame->flags) {
	case USERS_REPORT:
		return on_report(u, l, frame->body);
	case USERS_PROBE:
		return on_probe(u, l, frame);
	case USERS_FETCH:
		on_fetch(u, l, frame->id);
		return true;
	case USERS_ANSWER:
		return on_answer(u, l, frame);
	case USERS_PIECE:
	case USERS_NO_TEXT:
		return on_piece(u, l, frame);
	case USERS_NEWS:
		users_probe(u, l);
		return true;
	default:
		return false;
	}
}

bool
cluster_users_on_frame(struct link *l, const struct frame *frame)
{
	struct cluster_users *u = link_worker(l)->server->users;
	const bool is_reply = frame->flags >= USERS_ANSWER;
	bool good;

	if (is_reply != link_outgoing(l) || link_role(l) == HANDSHAKE_OPERATOR)
		return false;
	if (u == NULL) {
		if (frame->flags == USERS_PROBE)
			send_answer(l, frame->id, &(struct users_answer){0});
		return frame->flags == USERS_PROBE || link_role(l) == HANDSHAKE_PEER;
	}
	lock_take(&u->lock);
	good = dispatch(u, l, frame);
	lock_release(&u->lock);
	return good;
}

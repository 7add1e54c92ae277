/* server/link/input.c: cuts what arrives on links into frames, and gives each to the handler of its type.
 *
 * Every frame bears the epoch of its sender's topology. Where that is another one than this node has, the node with
 * the older topology gets the newer one, and those in between before it (cluster/history.h).
 */
#include "server/link/impl.h"
#include "server/settings/settings.h"

/* A flag of TOPOLOGY frames: the topology is one that the other node has missed, and a later one follows.
 * server/membership/repair/own_mark.c has the other flags. */
enum { TOPOLOGY_MISSED = 1 };

/* ---------------------------------------------------------------- frames about links */

bool
link_on_ping(struct link *l, const struct frame *frame)
{
	(void)link_write(l, FRAME_PONG, 0, frame->id, SLICE_LITERAL(""));
	return true;
}

/* link_input has already noted the sign of life. Only outgoing links are pinged. */
bool
link_on_pong(struct link *l, const struct frame *frame)
{
	if (l->outgoing && (frame->flags & FRAME_CLOSING))
		link_retire(l);
	if (l->outgoing && (frame->flags & FRAME_HANDOVER))
		l->drains = frame->epoch;
	return l->outgoing;
}

/* Sends the topologies between the epoch THEIRS and OURS, in their order, where this node has them all: without one of
 * them the others are of no use. */
static void
send_missed(struct link *l, uint64_t theirs, uint64_t ours)
{
	struct history *history = &l->worker->cluster->cluster->history;

	if (theirs + 1 >= ours || !history_has(history, theirs + 1, ours))
		return;
	for (uint64_t epoch = theirs + 1; epoch < ours; epoch++) {
		char *p = link_frame(l, TOPOLOGY_TEXT_MAX);
		size_t len = p == NULL ? 0 : history_copy(history, epoch, p);

		if (len == 0)
			return;
		link_frame_end(l, FRAME_TOPOLOGY, TOPOLOGY_MISSED, 0, p + len);
	}
}

/* Sends T to a tool of version 0.1.0. Nodes of that version are not linked while T is not plain. */
static void
send_plain(struct link *l, const struct topology *t)
{
	char *p = link_frame(l, TOPOLOGY_TEXT_MAX);

	if (p != NULL)
		link_frame_end(
		    l, FRAME_TOPOLOGY, 0, 0, p + topology_write_plain(t, topology_epoch(t), p));
}

/* The other node has the epoch THEIRS, 0 where it is none. */
static void
send_topology(struct link *l, uint64_t theirs)
{
	const struct topology *t = l->worker->cluster->topology;

	if (l->role == HANDSHAKE_OPERATOR && link_version(l) < FRAME_VERSION_0_2 &&
	    !topology_is_plain(t)) {
		send_plain(l, t);
		return;
	}
	if (l->role == HANDSHAKE_PEER && link_version(l) >= FRAME_VERSION_0_2 && theirs > 0)
		send_missed(l, theirs, topology_epoch(t));
	(void)link_write(l, FRAME_TOPOLOGY, 0, 0, topology_encode(t));
}

/* The other node sends a topology, or, without a body, asks for this node's. */
bool
link_on_topology(struct link *l, const struct frame *frame)
{
	if (frame->body.len == 0)
		send_topology(l, frame->epoch);
	else if (frame->flags & TOPOLOGY_MISSED)
		history_learn(&l->worker->cluster->cluster->history, frame->body);
	else
		hooks_of(l)->offer(l->worker->cluster->cluster, l->node_id, frame->body);
	return true;
}

/* The other node has the epoch THEIRS, and this one another. Sends the newer topology or asks for it, once for each
 * pair of epochs. Sidecars go by status reports instead. */
static void
exchange_topologies(struct link *l, uint64_t theirs)
{
	uint64_t ours = topology_epoch(l->worker->cluster->topology);

	ASSERT(ours != theirs);
	if (l->role == HANDSHAKE_SIDECAR || l->worker->server->settings->sidecar ||
	    (l->epoch_ours == ours && l->epoch_theirs == theirs))
		return;
	l->epoch_ours = ours;
	l->epoch_theirs = theirs;
	if (theirs > ours)
		(void)link_write(l, FRAME_TOPOLOGY, 0, 0, SLICE_LITERAL(""));
	else
		send_topology(l, theirs);
}

/* ---------------------------------------------------------------- all frames */

/* Whether the other node asks for something to be executed. It does so on links that it has made: on an outgoing one,
 * no room above has a place for what is under way. */
static bool
is_request(uint8_t type)
{
	return type == FRAME_COMMAND || type == FRAME_KEYS || type == FRAME_STREAM_BEGIN ||
	    type == FRAME_STREAM_DATA || type == FRAME_STREAM_END || type == FRAME_FLUSH ||
	    type == FRAME_STATS || type == FRAME_WAIT || type == FRAME_CREDIT || type == FRAME_TXN;
}

bool
link_dispatch(struct link *l, const struct frame *frame)
{
	link_handler *handler;

	ASSERT(frame->type < FRAME_TYPES);
	handler = l->role == HANDSHAKE_SIDECAR ? hooks_of(l)->from_sidecar
					       : hooks_of(l)->frames[frame->type];
	l->epoch_heard = frame->epoch;
	l->worker->cluster->work_frames += frame->type != FRAME_PING && frame->type != FRAME_PONG &&
	    frame->type != FRAME_STATS && frame->type != FRAME_USERS;
	if (unlikely(frame->epoch != topology_epoch(l->worker->cluster->topology)))
		exchange_topologies(l, frame->epoch);
	if (unlikely(l->outgoing) && is_request(frame->type))
		return false;
	return handler != NULL && handler(l, frame);
}

static bool
looks_ahead(struct link *l, const struct frame *frame)
{
	return (frame->type == FRAME_COMMAND || frame->type == FRAME_KEYS) &&
	    hooks_of(l)->look_ahead != NULL;
}

/* After conn_close L may be freed. */
bool
link_input(struct conn *c, struct slice *input)
{
	const uint64_t effort_limit = progress_count + WORKER_STEP_WORK;
	struct link *l = c->link;
	size_t unseen = input->len;

	ASSERT(worker_is_own(c->worker) && c->state == CONN_LINK && l->conn == c);
	if (unlikely(l->broken != NULL)) {
		conn_close(c, CONN_ERROR);
		return true;
	}
	l->heard = link_now(c->worker);
	l->silent = l->retired != 0;
	l->probed = false;
	while (input->len > 0) {
		struct frame frame;
		size_t used;
		enum frame_result result = frame_parse(&l->in, *input, &frame, &used);

		if (result == FRAME_MORE) {
			store_relaxed(&c->in.need, (uint32_t)used);
			return false;
		}
		if (input->len <= unseen && result == FRAME_WHOLE && used < input->len &&
		    looks_ahead(l, &frame))
			unseen = hooks_of(l)->look_ahead(l, *input);
		if (result == FRAME_BAD || !link_dispatch(l, &frame)) {
			l->broken = result == FRAME_BAD ? "received a corrupt frame"
							: "received an unexpected frame";
			conn_close(c, CONN_ERROR);
			return true;
		}
		slice_advance(input, used);
		if (unlikely(conn_full(c) || progress_count >= effort_limit))
			return true;
	}
	return false;
}

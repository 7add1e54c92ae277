/* server/keeper/peers.c: the connections with other keepers, after the server has shaken hands on them. Each node opens one to
 * every other one, so there are two between any two; the newest is used.
 *
 * Messages may be lost: what matters is said again. So a connection on which much waits loses them, and one on which questions
 * have had no answer for a while ends, since the system would send them again ever more slowly (RFC 6298). */
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/core/lease.h"
#include "server/keeper/impl.h"

/* Bytes that wait on a connection at most. */
#define UNSENT_MAX ((size_t)4 * FRAME_MAX)

/* A connection ends where questions have had no answer for such a part of a lease. */
#define SILENT_PART 2u

/* Between two requests for connections, in such parts. */
#define DIAL_PART 8u

struct keeper_link {
	struct keeper_process *keeper;
	struct bufferevent *io;
	uint64_t node, incarnation;
	bool outgoing, broken;
	struct frame_lane in, out;
	struct evbuffer *plain; /* what has come, decrypted; NULL: in clear text */
	struct seal seal_in, seal_out;
	uint64_t asked; /* when the first question was sent that has no answer; 0 = there is none */
	TAILQ_ENTRY(keeper_link) entry;
};

static void
link_free(struct keeper_link *l)
{
	TAILQ_REMOVE(&l->keeper->links, l, entry);
	bufferevent_free(l->io);
	if (l->plain != NULL)
		evbuffer_free(l->plain);
	explicit_bzero(l, sizeof(*l));
	free(l);
}

/* ---------------------------------------------------------------- input */

/* Takes the frame at the front of INPUT. False where it is not whole, or the connection is broken. */
static bool
take_frame(struct keeper_link *l, struct evbuffer *input)
{
	size_t have = evbuffer_get_length(input), used;
	struct vote_message m;
	struct frame frame;

	if (have < FRAME_HEAD)
		return false;
	switch (frame_parse(
	    &l->in, slice_of((char *)evbuffer_pullup(input, -1), have), &frame, &used)) {
	case FRAME_MORE:
		return false;
	case FRAME_WHOLE:
		l->broken = frame.type != FRAME_VOTE || !vote_message_decode(&m, frame.body);
		break;
	default:
		l->broken = true;
	}
	if (l->broken)
		return false;
	(void)evbuffer_drain(input, used);
	l->asked = 0;
	agreement_take(&l->keeper->agreement, l->node, &m, answer_clock());
	return !l->broken;
}

static void
on_input(struct bufferevent *io, void *link)
{
	struct keeper_link *l = link;
	struct evbuffer *input = bufferevent_get_input(io);

	if (l->plain != NULL) {
		l->broken |= !seal_read(&l->seal_in, input, l->plain);
		input = l->plain;
	}
	while (!l->broken && take_frame(l, input))
		;
	keeper_write_page(l->keeper);
	(void)keeper_pace(l->keeper);
	if (l->broken)
		link_free(l);
}

static void
on_end(struct bufferevent *io, short what, void *link)
{
	(void)io;
	(void)what;
	link_free(link);
}

/* ---------------------------------------------------------------- connections */

static uint32_t *
dials_to(struct keeper_process *k, uint64_t node)
{
	struct keeper_dials *d = k->dials;

	while (d < k->dials + TOPOLOGY_NODES_MAX - 1 && d->node != 0 && d->node != node)
		d++;
	d->node = node;
	return &d->count;
}

void
peers_take(struct keeper_process *k, const struct keeper_message *m, int fd)
{
	struct keeper_link *l = calloc(1, sizeof(*l)), *old, *next;
	struct bufferevent *io = bufferevent_socket_new(k->base, fd, BEV_OPT_CLOSE_ON_FREE);

	*dials_to(k, m->node) += m->flag;
	if (l == NULL || io == NULL) {
		if (io != NULL)
			bufferevent_free(io);
		else
			(void)close(fd);
		free(l);
		return;
	}
	/* Nothing more comes from a process that has a successor, and of two connections of one direction the first is dead. */
	for (old = TAILQ_FIRST(&k->links); old != NULL; old = next) {
		next = TAILQ_NEXT(old, entry);
		if (old->node == m->node &&
		    (old->incarnation != m->incarnation || old->outgoing == m->flag))
			link_free(old);
	}
	*l = (struct keeper_link){.keeper = k,
	    .io = io,
	    .node = m->node,
	    .incarnation = m->incarnation,
	    .outgoing = m->flag,
	    .in = {.key = m->key_in},
	    .out = {.key = m->key_out}};
	if (m->sealed) {
		memcpy(l->seal_in.key, m->seal_in, SEAL_KEY);
		memcpy(l->seal_out.key, m->seal_out, SEAL_KEY);
		l->plain = evbuffer_new();
		l->broken = l->plain == NULL;
	}
	TAILQ_INSERT_HEAD(&k->links, l, entry);
	bufferevent_setcb(io, on_input, NULL, on_end, l);
	(void)bufferevent_enable(io, EV_READ | EV_WRITE);
}

void
peers_close(struct keeper_process *k, uint64_t node, bool outgoing)
{
	struct keeper_link *l;

	TAILQ_FOREACH(l, &k->links, entry)
		if (l->node == node && l->outgoing == outgoing)
			break;
	if (l != NULL)
		link_free(l);
}

static struct keeper_link *
find(const struct keeper_process *k, uint64_t node)
{
	struct keeper_link *l;

	TAILQ_FOREACH(l, &k->links, entry)
		if (l->node == node && !l->broken)
			return l;
	return NULL;
}

void
peers_send(struct keeper_process *k, uint64_t node, const struct vote_message *m)
{
	static char bytes[FRAME_HEAD + VOTE_MESSAGE_MAX];
	struct frame frame = {.epoch = m->epoch, .type = FRAME_VOTE};
	struct keeper_link *l = find(k, node);
	size_t size;

	if (l == NULL || evbuffer_get_length(bufferevent_get_output(l->io)) > UNSENT_MAX)
		return;
	size = vote_message_encode(m, bytes + FRAME_HEAD);
	frame_seal(&l->out, bytes, &frame, size);
	l->broken = l->plain != NULL
	    ? !seal_write(&l->seal_out, bufferevent_get_output(l->io), bytes, FRAME_HEAD + size)
	    : bufferevent_write(l->io, bytes, FRAME_HEAD + size) != 0;
	if (l->asked == 0 && m->type <= VOTE_MAP)
		l->asked = answer_clock();
}

static void
dial(struct keeper_process *k, uint64_t node)
{
	const struct keeper_message m = {
	    .type = KEEPER_DIAL, .node = node, .count = *dials_to(k, node)};

	(void)keeper_send(k->server, &m, -1);
}

/* Asks the server for a connection to each node of the newest map that this one has not connected to. */
static void
dial_missing(struct keeper_process *k)
{
	const struct topology *t = k->agreement.voter.vote.map->topology;
	const struct keeper_link *l;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const uint64_t node = topology_node(t, i)->id;

		TAILQ_FOREACH(l, &k->links, entry)
			if (l->node == node && l->outgoing)
				break;
		if (l == NULL && node != k->options->node)
			dial(k, node);
	}
}

void
peers_tick(struct keeper_process *k, uint64_t now)
{
	const uint64_t lease = k->options->lease;
	struct keeper_link *l, *next;

	for (l = TAILQ_FIRST(&k->links); l != NULL; l = next) {
		next = TAILQ_NEXT(l, entry);
		if (l->broken || (l->asked != 0 && now > l->asked + lease / SILENT_PART))
			link_free(l);
	}
	if (now - k->dialled < lease / DIAL_PART)
		return;
	k->dialled = now;
	dial_missing(k);
}

/* t/membership/whole_sessions.c: the handshakes of simulated nodes (whole.h). The real dial.c
 * decides when to connect, and the real admit.c judges and learns from the other node's hello.
 * Only the bytes and the proof of the secret are left out. A relay (detour.h) is chosen by the real code
 * too, but a tunnel is just a link whose path leads through a third node. */
#include "cluster/secrets.h"
#include "server/link/link.h"
#include "t/membership/whole.h"
#include "t/membership/whole_wrap.h"

/* A handshake has this long in all (server/membership/peers/session.h). */
#define TIMEOUT (2 * SECOND)

/* A descriptor that no real system call accepts. */
#define NO_SOCKET (1 << 30)

struct whole_session {
	struct session session; /* first */
	uint64_t began;
};

/* What admit has handed to a worker. */
static struct link_start *handed_over;

/* ---------------------------------------------------------------- instead of sockets */

WRAP(int, socket, (int domain, int type, int protocol))
{
	(void)domain;
	(void)type;
	(void)protocol;
	return NO_SOCKET;
}

WRAP(int, connect, (int fd, const struct sockaddr *address, socklen_t size))
{
	(void)address;
	(void)size;
	ASSERT(fd == NO_SOCKET);
	return 0;
}

WRAP(int, getpeername, (int fd, struct sockaddr *address, socklen_t *size))
{
	const struct sockaddr_in any = {.sin_family = AF_INET};

	if (fd != NO_SOCKET)
		return __real_getpeername(fd, address, size);
	memcpy(address, &any, sizeof(any));
	*size = sizeof(any);
	return 0;
}

WRAP(bool, port_open, (struct port * p, const struct topology *t, unsigned self, char *error))
{
	(void)t;
	(void)self;
	error[0] = '\0';
	p->count = 0;
	return true;
}

WRAP(struct secrets *, secret_of, (const struct settings *settings, char *error))
{
	(void)settings;
	error[0] = '\0';
	return secrets_of_certificates();
}

/* All nodes have the same --peers, so none has to ask for another list. */
WRAP(unsigned, join_at_start, (struct membership_thread * t))
{
	(void)t;
	return 0;
}

WRAP(void, join_on_other_list, (struct membership_thread * t, const struct hello *theirs))
{
	join_on_node(t, theirs);
}

WRAP(bool, worker_hand_over_link, (struct worker * w, int fd, struct link_start *start))
{
	(void)w;
	(void)fd;
	ASSERT(handed_over == NULL);
	start->fd = -1;
	handed_over = start;
	return true;
}

/* ---------------------------------------------------------------- instead of session.c */

static struct session *
session_make(struct membership_thread *t, struct dial *dial, const struct hello *mine)
{
	struct whole_session *s = calloc(1, sizeof(*s));

	ASSERT(s != NULL);
	s->began = world->now;
	s->session.thread = t;
	s->session.dial = dial;
	s->session.fd = NO_SOCKET;
	s->session.secrets = t->cluster->secrets;
	s->session.handshake.mine = *mine;
	return &s->session;
}

WRAP(struct session *, session_new,
    (struct membership_thread * t, struct whole_node *n, int fd, struct dial *dial,
	const struct hello *mine))
{
	struct session *s = session_make(t, dial, mine);

	ASSERT(fd == NO_SOCKET && dial != NULL);
	TAILQ_INSERT_TAIL(&n->sessions, s, entry);
	return s;
}

WRAP(void, session_stop, (struct session * s))
{
	(void)s;
}

WRAP(void, session_free, (struct session * s, bool close_socket))
{
	(void)close_socket;
	if (s->dial != NULL)
		TAILQ_REMOVE(&world->current->sessions, s, entry);
	free(s);
}

/* ---------------------------------------------------------------- handshakes */

static void
conclude(struct session *s, const struct session *other, enum refusal mine, enum refusal theirs)
{
	struct handshake *h = &s->handshake;

	s->connected = s->heard = true;
	h->theirs = other->handshake.mine;
	h->refusal = mine != REFUSAL_NONE ? mine : theirs;
	h->by_them = mine == REFUSAL_NONE && theirs != REFUSAL_NONE;
	h->state = h->refusal == REFUSAL_NONE ? HANDSHAKE_DONE : HANDSHAKE_FAILED;
	h->key_out = world->link_keys + (s->dial != NULL);
	h->key_in = world->link_keys + (s->dial == NULL);
}

/* Ends S at N. Returns the link that N's worker has made of it, or NULL. */
static struct whole_end *
finish(struct whole_node *n, struct session *s, unsigned other)
{
	enum session_end end =
	    s->handshake.state == HANDSHAKE_DONE ? SESSION_DONE : SESSION_REFUSED;
	struct link_start *start;

	world->current = n;
	if (end == SESSION_DONE)
		n->met |= 1u << other;
	if (s->dial != NULL) {
		dial_session_ended(s, end);
	} else {
		TAILQ_INSERT_TAIL(&s->thread->accepted, s, entry);
		s->thread->accepted_count++;
		accept_session_ended(s, end);
	}
	start = handed_over;
	handed_over = NULL;
	return start != NULL ? whole_adopt(n, other, start) : NULL;
}

static void
shake_hands(struct whole_node *from, struct session *asker, struct whole_node *to,
    const struct whole_node *relay)
{
	struct hello hello = admit_hello(to->cluster);
	struct session *answerer = session_make(to->cluster->thread, NULL, &hello);
	enum refusal by_asker, by_answerer;
	struct whole_end *out, *in;

	world->link_keys += 2;
	asker->handshake.version = answerer->handshake.version = FRAME_VERSION_MAX;
	/* The ring of slots and durable clusters admit no release before 0.4.0. */
	if (world->options.slots || world->options.durable || world->options.partial ||
	    world->options.switches || world->options.pins)
		asker->handshake.asker_accepts = answerer->handshake.asker_accepts =
		    FRAME_VERSION_ACCEPTED;
	by_asker = session_judge(asker, &hello);
	world->current = to;
	by_answerer = session_judge(answerer, &asker->handshake.mine);
	conclude(asker, answerer, by_asker, by_answerer);
	conclude(answerer, asker, by_answerer, by_asker);
	in = finish(to, answerer, from->index);
	/* Workers run while the asker waits in its admission. */
	if (in != NULL)
		in->connects = true;
	out = finish(from, asker, to->index);
	if (in != NULL) {
		in->connects = false;
		to->worker_due = 0;
	}
	if (in != NULL && in->c != NULL && out != NULL) {
		in->peer = out;
		out->peer = in;
		in->relay = out->relay = relay;
	}
}

static struct whole_node *
node_with_id(uint64_t id)
{
	for (unsigned i = 0; i < world->options.count; i++)
		if (world->nodes[i].id == id)
			return &world->nodes[i];
	return NULL;
}

/* A probe, or the request for a tunnel, leaves nothing behind at the node that answers it. */
static void
only_answer(struct session *asker, const struct whole_node *to)
{
	asker->connected = asker->heard = true;
	asker->handshake.theirs = admit_hello(to->cluster);
	asker->handshake.version = FRAME_VERSION_MAX;
	asker->handshake.state = HANDSHAKE_DONE;
	dial_session_ended(asker, SESSION_DONE);
}

static bool
answers_handshakes(const struct whole_node *n)
{
	return whole_is_running(n) && n->part == WHOLE_WAITS && n->phase != WHOLE_DRAINS;
}

/* Whether RELAY has closed a tunnel to TO, or has not opened it (server/membership/peers/tunnel.c). */
static bool
drops_tunnel(const struct whole_node *relay, const struct whole_node *to)
{
	return relay->phase == WHOLE_DOWN || to->phase == WHOLE_DOWN ||
	    dial_address(relay->cluster->thread, to->id) == NULL;
}

/* Returns whether S has ended. */
static bool
session_run(struct whole_node *n, struct session *s)
{
	const struct dial *d = s->dial;
	uint64_t age = world->now - ((struct whole_session *)(void *)s)->began;
	struct whole_node *to = node_with_id(d->tunnelling ? d->via : d->node_id);
	const struct whole_node *relay = d->tunnelling ? NULL : node_with_id(d->via);
	bool reaches = age > 0 && whole_has_path(world, n->index, to->index, relay);

	s->connected |= relay != NULL || (reaches && to->phase != WHOLE_DOWN);
	if (age >= TIMEOUT) {
		dial_session_ended(s, s->connected ? SESSION_TIMED_OUT : SESSION_UNREACHABLE);
	} else if (relay != NULL && age > 0 && drops_tunnel(relay, to)) {
		dial_session_ended(s, SESSION_DROPPED);
	} else if (reaches && to->phase == WHOLE_DOWN) {
		s->port_closed = !to->machine_is_down;
		dial_session_ended(s, SESSION_UNREACHABLE);
	} else if (!reaches || !answers_handshakes(to)) {
		uint64_t again = world->now + (age == 0 ? 1 : 20) * MILLISECOND;

		n->thread_due = again < n->thread_due ? again : n->thread_due;
		return false;
	} else if (d->tunnelling || d->worker == DIAL_PROBE) {
		only_answer(s, to);
	} else {
		shake_hands(n, s, to, relay);
	}
	return true;
}

void
whole_sessions_run(struct whole_node *n)
{
	struct session *s = TAILQ_FIRST(&n->sessions);

	/* The end of a session may end others. */
	while (s != NULL)
		s = session_run(n, s) ? TAILQ_FIRST(&n->sessions) : TAILQ_NEXT(s, entry);
}

/* server/membership/peers/tunnel.c: see tunnel.h. */
#include "server/membership/peers/tunnel.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/resolve.h"
#include "server/membership/impl.h"

#define TUNNELS_MAX 1024u

/* One end is not read while the other end has this many bytes to send. */
#define QUEUED_MAX ((size_t)256 << 10)

/* The longest wait for a connection, or for an end to accept bytes. */
static const struct timeval STALLED = {10, 0};

struct tunnel {
	struct tunnels *tunnels;
	struct bufferevent *caller, *target;
	bool closing; /* one end has closed; the other end gets what is queued */
	LIST_ENTRY(tunnel) entry;
};

static void
tunnel_free(struct tunnel *tunnel)
{
	LIST_REMOVE(tunnel, entry);
	tunnel->tunnels->count--;
	if (tunnel->caller != NULL)
		bufferevent_free(tunnel->caller);
	if (tunnel->target != NULL)
		bufferevent_free(tunnel->target);
	free(tunnel);
}

static struct bufferevent *
other_end(const struct tunnel *tunnel, const struct bufferevent *end)
{
	return end == tunnel->caller ? tunnel->target : tunnel->caller;
}

static size_t
queued(struct bufferevent *end)
{
	return evbuffer_get_length(bufferevent_get_output(end));
}

static void
on_read(struct bufferevent *end, void *tunnel)
{
	struct bufferevent *other = other_end(tunnel, end);

	if (bufferevent_write_buffer(other, bufferevent_get_input(end)) != 0)
		tunnel_free(tunnel);
	else if (queued(other) >= QUEUED_MAX)
		(void)bufferevent_disable(end, EV_READ);
}

/* END has sent all of its output. */
static void
on_drained(struct bufferevent *end, void *context)
{
	struct tunnel *tunnel = context;

	if (tunnel->closing || bufferevent_enable(other_end(tunnel, end), EV_READ) != 0)
		tunnel_free(tunnel);
}

static void
on_event(struct bufferevent *end, short what, void *context)
{
	struct tunnel *tunnel = context;
	struct bufferevent *other = other_end(tunnel, end);

	if (what & BEV_EVENT_CONNECTED)
		return;
	if (!(what & BEV_EVENT_EOF) || queued(other) == 0) {
		tunnel_free(tunnel);
		return;
	}
	tunnel->closing = true;
	(void)bufferevent_disable(end, EV_READ | EV_WRITE);
	(void)bufferevent_disable(other, EV_READ);
}

/* Makes one end of TUNNEL, which owns FD from then on. NULL if memory is out: FD stays open. */
static struct bufferevent *
end_new(struct membership_thread *t, struct tunnel *tunnel, int fd)
{
	struct bufferevent *end = bufferevent_socket_new(t->base, fd, BEV_OPT_CLOSE_ON_FREE);

	if (end == NULL)
		return NULL;
	bufferevent_setcb(end, on_read, on_drained, on_event, tunnel);
	(void)bufferevent_set_timeouts(end, NULL, &STALLED);
	(void)bufferevent_enable(end, EV_READ | EV_WRITE);
	return end;
}

static bool
connect_target(
    struct membership_thread *t, struct tunnel *tunnel, const struct resolved_address *to)
{
	int fd = dial_connect(t, to);

	if (fd < 0)
		return false;
	if ((tunnel->target = end_new(t, tunnel, fd)) == NULL) {
		(void)close(fd);
		return false;
	}
	/* Without an address, libevent waits for the connect(2) that is under way. */
	return bufferevent_socket_connect(tunnel->target, NULL, 0) == 0;
}

bool
tunnel_is_requested(const struct session *s)
{
	const struct hello *theirs = &s->handshake.theirs;

	return s->dial == NULL && theirs->role == HANDSHAKE_PEER &&
	    theirs->worker >= TUNNEL_WORKER && theirs->worker < TUNNEL_WORKER + TOPOLOGY_NODES_MAX;
}

bool
tunnel_open(struct membership_thread *t, struct session *s)
{
	const struct topology *top = t->cluster->topology;
	const unsigned index = s->handshake.theirs.worker - TUNNEL_WORKER;
	const struct resolved_address *to =
	    index < topology_count(top) ? dial_address(t, topology_node(top, index)->id) : NULL;
	struct tunnel *tunnel;

	ASSERT(membership_thread_is_own(t) && tunnel_is_requested(s));
	if (to == NULL || t->tunnels.count == TUNNELS_MAX ||
	    (tunnel = calloc(1, sizeof(*tunnel))) == NULL)
		return false;
	tunnel->tunnels = &t->tunnels;
	LIST_INSERT_HEAD(&t->tunnels.all, tunnel, entry);
	t->tunnels.count++;
	session_stop(s);
	if (connect_target(t, tunnel, to) && (tunnel->caller = end_new(t, tunnel, s->fd)) != NULL)
		return true;
	tunnel_free(tunnel);
	return false;
}

void
tunnels_fini(struct membership_thread *t)
{
	struct tunnel *tunnel, *next;

	for (tunnel = LIST_FIRST(&t->tunnels.all); tunnel != NULL; tunnel = next) {
		next = LIST_NEXT(tunnel, entry);
		tunnel_free(tunnel);
	}
}

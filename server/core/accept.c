/* server/core/accept.c: see accept.h. The poll is level-triggered: connections that one round leaves are there in the
 * next. */
#include "server/core/accept.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "proto/reply.h"
#include "server/core/listen.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

/* The most connections to accept on one socket before the others have their turn. */
#define ACCEPTS_PER_ROUND 128

/* Milliseconds between two attempts while accepting is stopped. */
#define PAUSE_MS 10

/* How often a connection is offered to workers that are behind, a millisecond apart. */
#define OFFERS 100

struct acceptor {
	const struct settings *settings;
	const struct listener *sockets;
	size_t count;
	uint32_t most;        /* atomic: connections */
	struct pollfd *polls; /* the wake descriptor, then the sockets */

	/* Atomic: the accepting thread writes, any thread reads. */
	uint64_t rejected, disabled_num, disabled_us; /* see struct accept_stats */
	uint64_t disabled_since; /* microseconds of CLOCK_MONOTONIC; 0 = accepting */
};

struct acceptor *
acceptor_new(const struct listen *listen, const struct settings *s, uint32_t most)
{
	struct acceptor *a = calloc(1, sizeof(*a));

	if (a == NULL)
		return NULL;
	a->settings = s;
	a->most = most;
	a->sockets = listen_sockets(listen, &a->count);
	a->polls = calloc(a->count + 1, sizeof(*a->polls));
	if (a->polls == NULL)
		acceptor_free(&a);
	return a;
}

void
acceptor_set_limit(struct acceptor *a, uint32_t most)
{
	store_relaxed(&a->most, most);
}

void
acceptor_free(struct acceptor **acceptor)
{
	struct acceptor *a = *acceptor;

	*acceptor = NULL;
	free(a->polls);
	free(a);
}

static void
stop_accepting(struct acceptor *a, const char *why)
{
	if (a->disabled_since != 0)
		return;
	log_debug("not accepting connections: %s", why);
	bump_relaxed(&a->disabled_num, 1);
	store_relaxed(&a->disabled_since, monotonic_us());
}

static void
accept_again(struct acceptor *a)
{
	if (a->disabled_since == 0)
		return;
	log_debug("accepting connections again");
	bump_relaxed(&a->disabled_us, monotonic_us() - a->disabled_since);
	store_relaxed(&a->disabled_since, (uint64_t)0);
}

static bool
expects_redis(const struct acceptor *a, const struct listener *from)
{
	return from->protocol == BINDING_RESP ||
	    (settings_replace_redis(a->settings) &&
		(from->protocol == BINDING_AUTO || from->with_resp));
}

/* Reads what the client has sent already: the kernel would reset the connection otherwise, and the client might never see the answer. */
void
acceptor_turn_away(struct acceptor *a, int fd, const struct listener *from, struct slice redis,
    struct slice memcached)
{
	/* A record with the fatal alert internal_error, see RFC 8446, 5.1 and 6. It needs no handshake. */
	static const char alert[] = {21, 3, 3, 0, 2, 2, 80};
	const struct slice line = expects_redis(a, from) ? redis : memcached;
	const struct slice said =
	    from->tls == TLS_OFF ? line : (struct slice){alert, sizeof(alert)};
	char ignored[4096];

	bump_relaxed(&a->rejected, 1);
	(void)send(fd, said.ptr, said.len, MSG_NOSIGNAL | MSG_DONTWAIT);
	(void)shutdown(fd, SHUT_WR);
	for (int i = 0; i < 16 && recv(fd, ignored, sizeof(ignored), MSG_DONTWAIT) > 0; i++)
		;
	(void)close(fd);
}

static void
reject(struct acceptor *a, int fd, const struct listener *from)
{
	acceptor_turn_away(a, fd, from, SLICE_LITERAL("-ERR max number of clients reached\r\n"),
	    REPLY_TOO_MANY_CONNECTIONS);
}

/* Gives FD to SINK. Waits up to OFFERS milliseconds for workers that are behind, then closes the connection. */
static void
hand_over(struct acceptor *a, const struct accept_sink *sink, int fd, const struct listener *from)
{
	for (int i = 0; i < OFFERS; i++) {
		if (sink->take(sink->context, fd, from))
			return;
		(void)poll(NULL, 0, 1);
	}
	reject(a, fd, from);
}

/* Tells whether as many connections are open as there may be. */
static bool
is_full(const struct acceptor *a, const struct accept_sink *sink)
{
	return sink->count(sink->context) >= load_relaxed(&a->most);
}

/* Acts on ERROR of accept4: stops accepting where the system is out of something. True where the next call may succeed
 * at once. */
static bool
accept_failed(struct acceptor *a, int error)
{
	switch (error) {
	case EAGAIN:
		accept_again(a);
		return false;
	case EINTR:
	case ECONNABORTED:
	case EPROTO:
	case EPERM:
		return true;
	case EMFILE:
	case ENFILE:
		if (a->disabled_since == 0)
			log_warn(
			    "Too many open connections: out of file descriptors; raise ulimit -n or lower -c");
		break;
	default:
		if (a->disabled_since == 0)
			log_warn("cannot accept connections: %s", strerror(error));
		break;
	}
	stop_accepting(a, strerror(error));
	return false;
}

/* Accepts the connections that wait on LISTENER, up to ACCEPTS_PER_ROUND. False where accepting has stopped. */
static bool
accept_round(struct acceptor *a, const struct listener *listener, const struct accept_sink *sink)
{
	for (int i = 0; i < ACCEPTS_PER_ROUND; i++) {
		bool full = is_full(a, sink);
		int fd;

		if (full && !a->settings->maxconns_fast) {
			stop_accepting(a, "the connection limit (-c) is reached");
			return false;
		}
		fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd < 0) {
			if (!accept_failed(a, errno))
				return a->disabled_since == 0;
			continue;
		}
		accept_again(a);
		if (full)
			reject(a, fd, listener);
		else
			hand_over(a, sink, fd, listener);
	}
	return true;
}

/* Waits until a connection comes or, while accepting is stopped, until PAUSE_MS have passed. True where WAKE_FD is
 * readable. */
static bool
wait_for_work(struct acceptor *a, int wake_fd)
{
	bool stopped = a->disabled_since != 0;
	int timeout = stopped ? PAUSE_MS : -1;

	a->polls[0] = (struct pollfd){.fd = wake_fd, .events = POLLIN};
	for (size_t i = 0; i < a->count; i++)
		a->polls[i + 1] =
		    (struct pollfd){.fd = stopped ? -1 : a->sockets[i].fd, .events = POLLIN};
	if (poll(a->polls, a->count + 1, timeout) < 0)
		return false;
	return a->polls[0].revents != 0;
}

void
acceptor_run(struct acceptor *a, const struct accept_sink *sink, int wake_fd)
{
	ASSERT(worker_running == NULL);
	while (!wait_for_work(a, wake_fd)) {
		bool stopped = a->disabled_since != 0;

		for (size_t i = 0; i < a->count; i++) {
			if ((stopped || a->polls[i + 1].revents != 0) &&
			    !accept_round(a, &a->sockets[i], sink))
				break;
		}
	}
}

void
acceptor_stats(const struct acceptor *a, struct accept_stats *stats)
{
	uint64_t since = load_relaxed(&a->disabled_since);

	stats->rejected = load_relaxed(&a->rejected);
	stats->disabled_num = load_relaxed(&a->disabled_num);
	stats->disabled_us = load_relaxed(&a->disabled_us);
	stats->accepting = since == 0;
	if (since != 0)
		stats->disabled_us += monotonic_us() - since;
}

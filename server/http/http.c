/* server/http/http.c: see http.h. The thread, and the limits of its connections.
 *
 * evhttp has no limit of connections, and tells nobody when one is closed. So there are several of them, one after the other:
 *
 *	rounds[0]   32 connections, all accepted      the oldest: freed, with those that are left, when the newest is full
 *	rounds[1]   32 connections, all accepted
 *	rounds[2]   7 connections, accepts            the newest
 *
 * A connection is reused only while its round is one of the two newest, so a busy client reconnects
 * before its round is freed. In a flood the oldest connections go first, but each has LIFE_MIN_MS,
 * so scrapers and probes still get their answers.
 *
 * evhttp keeps a request until it is whole. Where those of all connections take more than ARRIVING_MAX, the newest round ends before it is
 * full, and the oldest goes as well. A connection that was closed within its request still counts, until its round goes: nobody says so.
 */
#include "server/http/http.h"

#include <errno.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <limits.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "server/core/clock.h"
#include "server/core/listen.h"
#include "server/core/server.h"
#include "server/http/history/recorder.h"
#include "server/http/impl.h"
#include "server/http/origin.h"
#include "server/http/reply.h"
#include "server/http/session.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"
#include "server/tls/tls.h"

#define ROUNDS      4u
#define ROUND_CONNS (HTTP_CONNS_MAX / ROUNDS)

/* So long the last connection of a round lives at least, in milliseconds: meanwhile others wait to be accepted. */
#define LIFE_MIN_MS 10u

/* Bytes of a request: its first lines; and its body, for a server with values up to ITEM_MAX. A client whose value is somewhat too large is told
 * so in a sentence of ours. What comes beyond is not read. */
#define HEAD_MAX           8192
#define BODY_MAX(item_max) (2 * (item_max))

/* Bytes of all requests that are not whole. */
#define ARRIVING_MAX(item_max) ((32u << 20) + BODY_MAX(item_max))

/* The thread gives way to those that serve the cache: nice(2). */
#define NICENESS 10

/* A connection, which may be closed already. */
struct arrival {
	struct http *http;
	struct session session;
	size_t bytes; /* that have come of a request, as long as it is not whole */
};

/* A socket, on which connections are accepted. */
struct entrance {
	struct http *http;
	const struct listener *socket;
};

struct round {
	struct evhttp **servers; /* one for each entrance; NULL: there was no such round yet */
	uint64_t full_at;        /* when it has accepted its last connection */
	unsigned accepted;
	struct arrival arrivals[ROUND_CONNS];
};

struct http {
	struct http_site site;
	struct entrance *entrances;
	size_t entrance_count;
	pthread_t thread;
	int stop_fd; /* an eventfd: the thread is to end */

	/* For the thread. */
	struct event_base *base;
	struct event *stop;
	struct event *next; /* it is time for another round */
	struct round rounds[ROUNDS];
	unsigned newest;
	bool ending;     /* the newest round accepts no more */
	size_t arriving; /* the sum of arrival.bytes */
};

/* ---------------------------------------------------------------- rounds */

/* Forgets what has come on IO: it is a whole request, or will never be one. */
static void
forget(struct arrival *arrival)
{
	ASSERT(arrival->http->arriving >= arrival->bytes);
	arrival->http->arriving -= arrival->bytes;
	arrival->bytes = 0;
}

/* Returns the connection that uses IO, and in *AGE how many rounds began after it; NULL if there is
 * none. The search starts with the newest, since IO may have the address of a closed connection. */
static struct arrival *
find_arrival(struct http *h, const struct bufferevent *io, unsigned *age)
{
	for (*age = 0; *age < ROUNDS; ++*age) {
		struct round *round = &h->rounds[(h->newest + ROUNDS - *age) % ROUNDS];

		for (unsigned i = round->accepted; i-- > 0;)
			if (round->arrivals[i].session.io == io)
				return &round->arrivals[i];
	}
	return NULL;
}

static void
on_request(struct evhttp_request *request, void *http)
{
	struct bufferevent *io =
	    evhttp_connection_get_bufferevent(evhttp_request_get_connection(request));
	struct http *h = http;
	unsigned age;
	struct arrival *arrival = find_arrival(h, io, &age);

	if (arrival == NULL) {
		reply_header(request, "Connection", "close");
		reply_error(request, HTTP_SERVUNAVAIL, "the server is out of memory");
		return;
	}
	/* Pipelined requests still count. */
	forget(arrival);
	arrival->bytes = evbuffer_get_length(bufferevent_get_input(io));
	h->arriving += arrival->bytes;
	if (session_begin_request(&arrival->session, request, age < 2))
		answer_request(&h->site, request);
}

static void
accept_no_more(struct evhttp_bound_socket *socket, void *context)
{
	(void)context;
	(void)evconnlistener_disable(evhttp_bound_socket_get_listener(socket));
}

/* The newest round accepts no more, and there will be another one as soon as the oldest may go. */
static void
end_round(struct http *h)
{
	uint64_t now = monotonic_ms();
	uint64_t end = h->rounds[(h->newest + 1) % ROUNDS].full_at + LIFE_MIN_MS;
	const struct timeval wait = {0, end > now ? (suseconds_t)(end - now) * 1000 : 0};

	ASSERT(wait.tv_usec <= LIFE_MIN_MS * 1000);
	if (h->ending)
		return;
	h->ending = true;
	h->rounds[h->newest].full_at = now;
	for (size_t i = 0; i < h->entrance_count; i++)
		evhttp_foreach_bound_socket(h->rounds[h->newest].servers[i], accept_no_more, NULL);
	(void)event_add(h->next, &wait);
}

/* A body is buffered before its sender is authenticated, so only an explicit -I allows hundreds of MB. */
static uint64_t
value_max(const struct http *h)
{
	const struct settings *s = h->site.server->settings;
	const uint64_t common = profile_common_item_size(s);

	return common != 0 && common < s->item_size_max ? common : s->item_size_max;
}

/* Bytes have come on a connection, or were taken. */
static void
on_bytes(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arrival)
{
	struct arrival *a = arrival;
	struct http *h = a->http;

	(void)input;
	if (info->n_added == 0)
		return;
	session_received(&a->session, info->n_added);
	a->bytes += info->n_added;
	h->arriving += info->n_added;
	if (h->arriving > ARRIVING_MAX(value_max(h)))
		end_round(h);
}

/* Returns what reads and writes a connection of SOCKET, whose descriptor follows; NULL where memory is out. */
static struct bufferevent *
io_new(struct event_base *base, const struct http *h, const struct listener *socket)
{
	SSL *ssl;

	/* Without BEV_OPT_CLOSE_ON_FREE, evhttp closes the socket before its events are deleted.
	 * epoll_ctl then gets a descriptor that another thread may have reused. */
	if (socket->tls == TLS_OFF)
		return bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
	if ((ssl = tls_accept(h->site.server->tls, (uintptr_t)socket, socket->tls, -1)) == NULL)
		return NULL;
	/* libevent waits for the socket, whatever OpenSSL has read ahead. */
	SSL_set_read_ahead(ssl, 0);
	/* Without the option SSL would stay. evhttp leaves the descriptor to it then. */
	return bufferevent_openssl_socket_new(
	    base, -1, ssl, BUFFEREVENT_SSL_ACCEPTING, BEV_OPT_CLOSE_ON_FREE);
}

/* A connection was accepted: makes what evhttp reads and writes it with. */
static struct bufferevent *
on_connection(struct event_base *base, void *entrance)
{
	const struct entrance *e = entrance;
	struct http *h = e->http;
	struct round *round = &h->rounds[h->newest];
	struct bufferevent *io = io_new(base, h, e->socket);
	struct arrival *arrival = &round->arrivals[round->accepted], *older;
	unsigned age;

	ASSERT(round->accepted < ROUND_CONNS);
	if (io != NULL && (older = find_arrival(h, io, &age)) != NULL)
		forget(older);
	*arrival = (struct arrival){.http = h};
	if (io != NULL) {
		session_init(&arrival->session, io);
		bufferevent_setwatermark(io, EV_READ, 0, HEAD_MAX + BODY_MAX(value_max(h)));
		/* libevent writes 16 KB per turn by default, and a flood frees a round within a
		 * few turns. The kernel still sends what it has taken. */
		(void)bufferevent_set_max_single_write(io, INT_MAX);
		(void)evbuffer_add_cb(bufferevent_get_input(io), on_bytes, arrival);
	}
	if (++round->accepted == ROUND_CONNS)
		end_round(h);
	return io;
}

/* There are no descriptors left, or no memory. libevent would try again at once, for ever. */
static void
on_accept_error(struct evconnlistener *listener, void *context)
{
	const struct timespec moment = {0, 50000000};

	(void)listener;
	(void)context;
	(void)nanosleep(&moment, NULL);
}

static void
free_round(struct http *h, struct round *round)
{
	for (size_t i = 0; round->servers != NULL && i < h->entrance_count; i++)
		if (round->servers[i] != NULL)
			evhttp_free(round->servers[i]);
	for (unsigned i = 0; i < round->accepted; i++)
		forget(&round->arrivals[i]);
	free(round->servers);
	*round = (struct round){0};
}

/* Returns a server that accepts connections at E, whose socket stays open when it is freed; NULL where memory is out. */
static struct evhttp *
server_new(struct http *h, struct entrance *e)
{
	const ev_ssize_t body_max = (ev_ssize_t)BODY_MAX(value_max(h));
	struct evconnlistener *listener =
	    evconnlistener_new(h->base, NULL, NULL, LEV_OPT_CLOSE_ON_EXEC, 0, e->socket->fd);
	struct evhttp *server = evhttp_new(h->base);

	if (listener == NULL || server == NULL || evhttp_bind_listener(server, listener) == NULL) {
		if (listener != NULL)
			evconnlistener_free(listener);
		if (server != NULL)
			evhttp_free(server);
		return NULL;
	}
	evconnlistener_set_error_cb(listener, on_accept_error);
	evhttp_set_gencb(server, on_request, h);
	evhttp_set_bevcb(server, on_connection, e);
	evhttp_set_timeout(server, SESSION_STALL_MAX);
	evhttp_set_max_headers_size(server, HEAD_MAX);
	evhttp_set_max_body_size(server, body_max);
	evhttp_set_allowed_methods(server, UINT16_MAX);
	return server;
}

/* Begins a round in the place of the oldest one. False where memory is out. */
static bool
begin_round(struct http *h)
{
	unsigned next = (h->newest + 1) % ROUNDS;
	struct round *round = &h->rounds[next];

	free_round(h, round);
	if ((round->servers = calloc(h->entrance_count, sizeof(struct evhttp *))) == NULL)
		return false;
	for (size_t i = 0; i < h->entrance_count; i++) {
		round->servers[i] = server_new(h, &h->entrances[i]);
		if (round->servers[i] == NULL) {
			free_round(h, round);
			return false;
		}
	}
	h->newest = next;
	return true;
}

static void
on_next(evutil_socket_t fd, short what, void *http)
{
	const struct timeval retry = {0, 50000};
	struct http *h = http;

	(void)fd;
	(void)what;
	ASSERT(h->ending);
	if (!begin_round(h)) {
		(void)event_add(h->next, &retry);
		return;
	}
	h->ending = false;
	if (h->arriving > ARRIVING_MAX(value_max(h)))
		end_round(h);
}

/* ---------------------------------------------------------------- the thread */

static void
on_stop(evutil_socket_t fd, short what, void *http)
{
	const struct http *h = http;

	(void)what;
	ASSERT(fd == h->stop_fd);
	(void)event_base_loopbreak(h->base);
}

static void *
http_main(void *http)
{
	struct http *h = http;

	/* Of the calling thread, on Linux. */
	(void)setpriority(PRIO_PROCESS, 0, NICENESS);
	(void)event_base_dispatch(h->base);
	return NULL;
}

/* Makes all that the thread needs. Zero or an errno. */
static int
prepare(struct http *h)
{
	if ((h->stop_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) < 0 || !metrics_init(&h->site))
		return errno;
	if ((h->base = event_base_new()) == NULL)
		return ENOMEM;
	h->site.base = h->base;
	h->stop = event_new(h->base, h->stop_fd, EV_READ, on_stop, h);
	h->next = event_new(h->base, -1, 0, on_next, h);
	if (h->stop == NULL || h->next == NULL || event_add(h->stop, NULL) != 0 || !begin_round(h))
		return ENOMEM;
	if (!h->site.probes_only &&
	    (h->site.recorder = recorder_new(h->base, h->site.server)) == NULL)
		return ENOMEM;
	return 0;
}

/* Frees H, whose thread does not run. */
static void
release(struct http *h)
{
	for (unsigned i = 0; i < ROUNDS; i++)
		free_round(h, &h->rounds[i]);
	if (h->stop != NULL)
		event_free(h->stop);
	if (h->next != NULL)
		event_free(h->next);
	recorder_free(&h->site.recorder);
	if (h->base != NULL)
		event_base_free(h->base);
	metrics_fini(&h->site);
	view_fini(&h->site);
	if (h->stop_fd >= 0)
		(void)close(h->stop_fd);
	free(h->entrances);
	free(h);
}

/* Zero or an errno. */
static int
make_entrances(struct http *h, const struct listen *listen)
{
	size_t count;
	const struct listener *sockets = listen_sockets(listen, &count);

	if ((h->entrances = calloc(count, sizeof(*h->entrances))) == NULL)
		return ENOMEM;
	h->entrance_count = count;
	for (size_t i = 0; i < count; i++)
		h->entrances[i] = (struct entrance){h, &sockets[i]};
	return 0;
}

static void
announce(const struct http *h)
{
	bool on_loopback = false;

	for (size_t i = 0; i < h->entrance_count; i++) {
		const struct listener *socket = h->entrances[i].socket;

		/* A name is "tcp:" or "tcp6:" and the address. */
		log_info("metrics and health at http%s://%s", socket->tls != TLS_OFF ? "s" : "",
		    strchr(socket->name, ':') + 1);
		on_loopback |= origin_listens_on_loopback(socket->fd);
	}
	if (on_loopback)
		access_warn_of_proxies(&h->site);
}

static int
start(struct http **out, const struct http_site *site, const struct listen *listen)
{
	struct http *h = calloc(1, sizeof(*h));
	int error;

	if (h == NULL)
		return -ENOMEM;
	h->site = *site;
	error = make_entrances(h, listen);
	if (error == 0)
		error = prepare(h);
	if (error == 0)
		error = pthread_create(&h->thread, NULL, http_main, h);
	if (error != 0) {
		release(h);
		return -error;
	}
	(void)pthread_setname_np(h->thread, "http");
	*out = h;
	return 0;
}

int
http_start(
    struct http **out, struct server *server, const struct listen *listen, struct tokens *tokens)
{
	const uint64_t started = (uint64_t)time(NULL) - clock_uptime(server->clock);
	const int result = start(out,
	    &(struct http_site){.server = server, .tokens = tokens, .started = started}, listen);

	if (result == 0)
		announce(*out);
	return result;
}

int
http_start_probes(struct http **out, struct server *server, const struct listen *listen)
{
	return start(out, &(struct http_site){.server = server, .probes_only = true}, listen);
}

void
http_stop(struct http **http)
{
	struct http *h = *http;

	ASSERT(!pthread_equal(h->thread, pthread_self()));
	*http = NULL;
	(void)eventfd_write(h->stop_fd, 1);
	ASSERT(pthread_join(h->thread, NULL) == 0);
	release(h);
}

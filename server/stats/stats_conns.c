/* server/stats/stats_conns.c: `stats conns`: every connection of every worker.
 *
 * Each worker's list is copied under its lock, which is quick; the copies are told piece by piece, without a lock. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "server/core/clock.h"
#include "server/core/endpoint.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/stats/impl.h"

/* Connections in one piece. */
#define PIECE 32u

/* A connection or a listening socket, as it was when the answer began. */
struct shown {
	int fd;
	uint32_t idle; /* seconds since the last command */
	const char *state;
	const struct listener *from;
	struct endpoint endpoint;
	bool listening;
};

struct conns_cursor {
	struct stats_cursor base;
	size_t next, count, capacity;
	struct shown *conns;
};

/* Names the state of C in memcached's words. memcached shows a client that has sent half a command as one whose
 * value is still to come. */
static const char *
state_name(const struct conn *c)
{
	unsigned state = load_relaxed(&c->state);

	if (state == CONN_COMMANDS && load_relaxed(&c->in.need) > 0)
		state = CONN_STREAM;
	return c->worker->server->handlers[state].name;
}

static void
tell_conn(struct stats_sink *sink, const struct shown *shown)
{
	char fd[NUMBER_U64_MAX_LEN], text[ENDPOINT_TEXT_MAX];
	const struct stats_label conn = stats_label_number("fd", (uint64_t)shown->fd, fd);
	const struct stats_label *label = &conn;
	struct slice address, listener = {NULL, 0};

	if (shown->from != NULL && shown->from->name[0] != '\0')
		listener = slice_of_string(shown->from->name);
	if (shown->listening) {
		address = listener;
		listener = slice_of(NULL, 0);
	} else {
		endpoint_text(&shown->endpoint, text);
		address = slice_of_string(text);
	}
	STAT_TEXT(
	    addr, TEXT, "", address, "client address, or the local address of a listening socket");
	STAT_TEXT(listen_addr, TEXT, "", listener, "local address on which the client connected");
	STAT_TEXT(state, TEXT, "", slice_of_string(shown->state),
	    "connection state, as named by memcached");
	STAT(secs_since_last_cmd, GAUGE, "seconds", shown->idle, "time since the last command");
}

static enum report_result
conns_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct conns_cursor *list = (struct conns_cursor *)cursor;

	ASSERT(list->next <= list->count && list->count <= list->capacity);
	for (unsigned i = 0; i < PIECE && list->next < list->count; i++)
		tell_conn(sink, &list->conns[list->next++]);
	return list->next < list->count ? REPORT_MORE : REPORT_DONE;
}

static void
conns_free(struct stats_cursor *cursor)
{
	struct conns_cursor *list = (struct conns_cursor *)cursor;

	free(list->conns);
	free(list);
}

/* Adds the clients of W, as far as there is room. ASKER, which executes this command, is shown in the state that
 * memcached has then. */
static void
add_worker(struct conns_cursor *list, struct worker *w, const struct conn *asker, uint32_t now)
{
	struct conn *c;

	lock_take(&w->conns_lock);
	TAILQ_FOREACH(c, &w->conns, all) {
		uint32_t last = load_relaxed(&c->last_active);

		if (load_relaxed(&c->state) == CONN_LINK)
			continue;
		if (list->count == list->capacity)
			break;
		list->conns[list->count++] = (struct shown){
		    .fd = c->fd,
		    .idle = now > last ? now - last : 0,
		    .state = c == asker ? "conn_parse_cmd" : state_name(c),
		    .from = c->from,
		    .endpoint = c->endpoint,
		};
	}
	lock_release(&w->conns_lock);
}

static void
add_listeners(
    struct conns_cursor *list, const struct listener *sockets, size_t count, uint32_t uptime)
{
	ASSERT(count <= list->capacity);
	for (size_t i = 0; i < count; i++)
		list->conns[list->count++] = (struct shown){
		    .fd = sockets[i].fd,
		    .idle = uptime,
		    .state = "conn_listening",
		    .from = &sockets[i],
		    .listening = true,
		};
}

static int
by_fd(const void *a, const void *b)
{
	const struct shown *x = a, *y = b;

	return (x->fd > y->fd) - (x->fd < y->fd);
}

struct stats_cursor *
stats_conns(struct conn *c)
{
	const struct server *server = c->worker->server;
	struct conns_cursor *list = calloc(1, sizeof(*list));
	const struct listener *sockets = NULL;
	size_t count = 0;

	if (list == NULL)
		return NULL;
	if (server->listen != NULL)
		sockets = listen_sockets(server->listen, &count);
	list->base = (struct stats_cursor){conns_more, conns_free};
	/* A few connections may come while the lists are copied. */
	list->capacity = count + workers_connections(server) + 16;
	if ((list->conns = calloc(list->capacity, sizeof(*list->conns))) == NULL) {
		free(list);
		return NULL;
	}
	add_listeners(list, sockets, count, clock_uptime(server->clock));
	for (uint32_t i = 0; i < server->worker_count; i++)
		add_worker(list, server->workers[i], c, clock_now(server->clock));
	qsort(list->conns, list->count, sizeof(*list->conns), by_fd);
	return &list->base;
}

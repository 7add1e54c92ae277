/* net/resolve.c: see resolve.h. */
#include "net/resolve.h"

#include <event2/event.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/monotonic.h"

/* The event loop's side. */
struct resolve {
	struct event *answer; /* FD has the addresses, or its other end is closed */
	int fd;
	resolve_done *done;
	void *context;
};

/* The thread's side, which the thread frees. */
struct lookup {
	int fd; /* the other end; the thread closes it */
	uint16_t port;
	char host[];
};

/* Adds the address of A, unless LIST has it: /etc/hosts may name it in several lines. */
static void
add_address(struct address_list *list, const struct addrinfo *a)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (list->at[i].len == a->ai_addrlen &&
		    memcmp(&list->at[i].address, a->ai_addr, a->ai_addrlen) == 0)
			return;
	memcpy(&list->at[list->count].address, a->ai_addr, a->ai_addrlen);
	list->at[list->count++].len = a->ai_addrlen;
}

/* Fills in FOUND; FLAGS are those of getaddrinfo. */
static void
look_up(const char *host, uint16_t port, int flags, struct address_list *found)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags},
			*list;
	char service[8];

	memset(found, 0, sizeof(*found));
	(void)snprintf(service, sizeof(service), "%u", port);
	if (getaddrinfo(host, service, &hints, &list) != 0)
		return;
	for (const struct addrinfo *a = list; a != NULL && found->count < RESOLVE_ADDRESSES;
	     a = a->ai_next)
		add_address(found, a);
	freeaddrinfo(list);
}

void
resolve_now(const char *host, uint16_t port, struct address_list *list)
{
	look_up(host, port, 0, list);
}

void
resolve_numeric(const char *host, uint16_t port, struct address_list *list)
{
	look_up(host, port, AI_NUMERICHOST, list);
}

static void *
thread_main(void *arg)
{
	struct lookup *q = arg;
	struct address_list list;

	(void)pthread_setname_np(pthread_self(), "resolve");
	resolve_now(q->host, q->port, &list);
	(void)send(q->fd, &list, sizeof(list), MSG_NOSIGNAL);
	(void)close(q->fd);
	free(q);
	return NULL;
}

static void
on_answer(evutil_socket_t fd, short what, void *arg)
{
	struct resolve *r = arg;
	resolve_done *done = r->done;
	void *context = r->context;
	struct address_list list;

	(void)what;
	if (recv(fd, &list, sizeof(list), 0) != (ssize_t)sizeof(list))
		list.count = 0;
	ASSERT(list.count <= RESOLVE_ADDRESSES);
	resolve_cancel(&r);
	done(context, &list);
}

/* Starts a thread that looks up HOST, sends the addresses on FD and closes it. False where memory or threads are out:
 * FD is the caller's. */
static bool
start_lookup(const char *host, uint16_t port, int fd, pthread_t *thread)
{
	size_t n = strlen(host) + 1;
	struct lookup *q = malloc(sizeof(*q) + n);

	if (q == NULL)
		return false;
	q->fd = fd;
	q->port = port;
	memcpy(q->host, host, n);
	if (pthread_create(thread, NULL, thread_main, q) == 0)
		return true;
	free(q);
	return false;
}

struct asked {
	int fd; /* from which the addresses come; -1 = there is no thread */
	pthread_t thread;
};

/* Begins to look up what Q asks. Returns the socket from which the addresses come, or -1. */
static int
ask(struct resolve_query *q, pthread_t *thread)
{
	int ends[2];

	resolve_numeric(q->host, q->port, &q->found);
	if (q->found.count > 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
		return -1;
	if (start_lookup(q->host, q->port, ends[1], thread))
		return ends[0];
	(void)close(ends[0]);
	(void)close(ends[1]);
	return -1;
}

/* Takes the answer to Q, for which it waits until END at most. A thread that has answered is
 * joined, because the caller may fork next, and an exiting thread takes a lock of the resolver. */
static void
await(struct resolve_query *q, const struct asked *asked, uint64_t end)
{
	uint64_t now = monotonic_ms();
	struct pollfd answer = {.fd = asked->fd, .events = POLLIN};

	if (poll(&answer, 1, now < end ? (int)(end - now) : 0) > 0 &&
	    recv(asked->fd, &q->found, sizeof(q->found), 0) == (ssize_t)sizeof(q->found)) {
		(void)pthread_join(asked->thread, NULL);
	} else {
		q->found.count = 0;
		(void)pthread_detach(asked->thread);
	}
	(void)close(asked->fd);
}

void
resolve_wait(struct resolve_query *queries, unsigned count, unsigned milliseconds)
{
	uint64_t end = monotonic_ms() + milliseconds;
	struct asked *asked = calloc(count, sizeof(*asked));

	for (unsigned i = 0; asked != NULL && i < count; i++)
		asked[i].fd = ask(&queries[i], &asked[i].thread);
	for (unsigned i = 0; asked != NULL && i < count; i++)
		if (asked[i].fd >= 0)
			await(&queries[i], &asked[i], end);
	free(asked);
}

struct resolve *
resolve_start(
    struct event_base *base, const char *host, uint16_t port, resolve_done *done, void *context)
{
	struct resolve *r = calloc(1, sizeof(*r));
	pthread_t thread;
	int ends[2];

	if (r == NULL)
		return NULL;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
		free(r);
		return NULL;
	}
	r->fd = ends[0];
	r->done = done;
	r->context = context;
	r->answer = event_new(base, r->fd, EV_READ, on_answer, r);
	if (r->answer == NULL || event_add(r->answer, NULL) != 0 ||
	    !start_lookup(host, port, ends[1], &thread)) {
		(void)close(ends[1]);
		resolve_cancel(&r);
		return NULL;
	}
	(void)pthread_detach(thread);
	return r;
}

void
resolve_cancel(struct resolve **resolve)
{
	struct resolve *r = *resolve;

	*resolve = NULL;
	if (r == NULL)
		return;
	if (r->answer != NULL)
		event_free(r->answer);
	(void)close(r->fd);
	free(r);
}

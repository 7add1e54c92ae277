/* ringctl/kept.c: see kept.h. */
#include "ringctl/kept.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

struct kept {
	struct kept *next;
	struct channel client;    /* fd is -1 if there is none */
	struct peer_client *peer; /* or NULL */
	bool is_locked;
	uint16_t port;
	char host[];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct kept *all;

/* A node logs a TLS connection that ends without a shutdown. */
static void
close_all(void)
{
	(void)pthread_mutex_lock(&lock);
	for (struct kept *k = all; k != NULL; k = k->next) {
		channel_close(&k->client);
		operator_close(&k->peer);
	}
	(void)pthread_mutex_unlock(&lock);
}

/* Takes the lock, and returns the entry for A. */
static struct kept *
enter(const struct address *a)
{
	struct kept *k;

	(void)pthread_mutex_lock(&lock);
	for (k = all; k != NULL; k = k->next)
		if (k->port == a->port && slice_is(a->host, k->host))
			return k;
	if (all == NULL)
		(void)atexit(close_all);
	k = allocated(calloc(1, sizeof(*k) + a->host.len + 1));
	memcpy(k->host, a->host.ptr, a->host.len);
	k->port = a->port;
	k->client.fd = -1;
	k->next = all;
	all = k;
	return k;
}

static void
leave(void)
{
	(void)pthread_mutex_unlock(&lock);
}

/* No reply is due, so anything that has arrived is the end of the connection, or its announcement. */
static bool
is_usable(struct channel *c, const struct options *o)
{
	struct pollfd input = {.fd = c->fd, .events = POLLIN};

	return c->fd >= 0 && poll(&input, 1, 0) == 0 && channel_set_timeouts(c, o->timeout);
}

void
kept_put_client(const struct options *o, const struct address *a, struct channel *c)
{
	if (o->keeps_connections) {
		struct kept *k = enter(a);
		const struct channel previous = k->client;

		k->client = *c;
		*c = previous;
		leave();
	}
	channel_close(c);
}

bool
kept_take_client(const struct options *o, const struct address *a, struct channel *c)
{
	struct kept *k;

	if (!o->keeps_connections)
		return false;
	k = enter(a);
	*c = k->client;
	k->client = (struct channel){.fd = -1};
	leave();
	if (is_usable(c, o))
		return true;
	channel_close(c);
	return false;
}

void
kept_put_peer(const struct options *o, const struct address *a, struct peer_client **op)
{
	if (o->keeps_connections) {
		struct kept *k = enter(a);
		struct peer_client *previous = k->peer;

		k->peer = *op;
		*op = previous;
		leave();
	}
	operator_close(op);
}

struct peer_client *
kept_take_peer(const struct options *o, const struct address *a)
{
	struct peer_client *op;
	struct kept *k;

	if (!o->keeps_connections)
		return NULL;
	k = enter(a);
	op = k->peer;
	k->peer = NULL;
	leave();
	if (op != NULL && !is_usable(&op->channel, o))
		operator_close(&op);
	return op;
}

void
kept_note_locked(const struct options *o, const struct address *a)
{
	if (!o->keeps_connections)
		return;
	enter(a)->is_locked = true;
	leave();
}

bool
kept_is_locked(const struct options *o, const struct address *a)
{
	struct kept *k;
	bool is_locked;

	if (!o->keeps_connections)
		return false;
	k = enter(a);
	is_locked = k->is_locked && k->peer != NULL && is_usable(&k->peer->channel, o);
	leave();
	return is_locked;
}

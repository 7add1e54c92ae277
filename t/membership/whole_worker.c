/* t/membership/whole_worker.c: the worker of a simulated node (whole.h): its turns, and the driver
 * that carries the bytes of its clients and links. */
#include <stdio.h>

#include "server/command/await.h"
#include "server/link/link.h"
#include "server/membership/membership.h"
#include "server/replicate/state.h"
#include "server/resp/plan/receipt.h"
#include "t/membership/whole.h"
#include "t/membership/whole_wrap.h"

/* A link takes no more bytes while this many are on their way. */
#define SOCKET_BUFFER ((size_t)256 << 10)

/* The end for the link that is being adopted. */
static struct whole_end *adopted;

static struct whole_node *
node_of(const struct worker *w)
{
	return (void *)((char *)w->server - offsetof(struct whole_node, m.server));
}

WRAP(void, worker_wake, (struct worker * w))
{
	node_of(w)->worker_due = 0;
}

/* ---------------------------------------------------------------- the driver */

static struct whole_client *
client_of(const struct conn *c)
{
	struct whole_client *client;

	LIST_FOREACH(client, &node_of(c->worker)->clients, entry)
		if (client->c == c)
			break;
	return client;
}

static void
end_close(struct whole_end *e)
{
	if (e->peer != NULL) {
		e->peer->peer = NULL;
		world->nodes[e->other].worker_due = 0;
	}
	e->peer = NULL;
	e->c = NULL;
}

static bool
on_attach(struct conn *c)
{
	adopted->c = c;
	return true;
}

static void
on_close(struct conn *c)
{
	struct whole_client *client = client_of(c);
	struct whole_end *e;

	LIST_FOREACH(e, &node_of(c->worker)->ends, entry)
		if (e->c == c)
			end_close(e);
	if (client != NULL) {
		LIST_REMOVE(client, entry);
		client->c = NULL;
		world->replied = true;
	}
	conn_free(&c);
}

/* Sends C's output to TO, or to nobody, if the lease allows it. False if C is closed instead. */
static bool
transmit(struct conn *c, struct answer *to)
{
	struct answer nobody = {0};

	if (!worker_may_send(c->worker, c)) {
		on_close(c);
		return false;
	}
	while (machine_take(c, to != NULL ? to : &nobody, SIZE_MAX) > 0 && outq_sendable(&c->out))
		;
	answer_free(&nobody);
	return true;
}

static void
on_serve(struct conn *c)
{
	unsigned want;

	if (!c->linked && node_of(c->worker)->part == WHOLE_WAITS && outq_sendable(&c->out)) {
		struct whole_client *client = client_of(c);

		world->replied = true;
		if (!transmit(c, client != NULL ? &client->reply : NULL))
			return;
	}
	want = conn_want(c);
	if (!c->linked && (want & CONN_WANT_INPUT) && client_of(c) == NULL) {
		conn_eof(c);
		want = conn_want(c);
	}
	if (want == CONN_WANT_CLOSE)
		on_close(c);
	else if (want & CONN_WANT_TURN)
		worker_queue_turn(c->worker, c);
}

const struct io_driver whole_driver = {
    .name = "whole", .attach = on_attach, .serve = on_serve, .close = on_close};

/* Up to N bytes arrive at C, which may close it. Returns how many. */
static size_t
arrive(struct conn *c, const char *bytes, size_t n)
{
	size_t room;
	char *to;

	if (!(conn_want(c) & CONN_WANT_INPUT) || (to = conn_receive_buffer(c, &room)) == NULL)
		return 0;
	n = n < room ? n : room;
	memcpy(to, bytes, n);
	conn_received(c, n);
	on_serve(c);
	return n;
}

/* ---------------------------------------------------------------- links */

/* A relay that has exited passes on that its tunnels are closed. */
static bool
is_open(const struct whole_node *n, const struct whole_end *e)
{
	if (e->relay != NULL && e->peer == NULL)
		return !whole_is_apart(world, n->index, e->relay->index);
	return whole_has_path(world, n->index, e->other, e->relay);
}

bool
whole_is_relayed(const struct whole_node *n, unsigned other)
{
	const struct whole_end *e;

	LIST_FOREACH(e, &n->ends, entry)
		if (e->other == other && e->relay != NULL && e->peer != NULL && is_open(n, e))
			return true;
	return false;
}

unsigned
whole_dead_tunnels(const struct whole_node *n)
{
	const struct whole_end *e;
	unsigned others = 0;

	LIST_FOREACH(e, &n->ends, entry)
		if (e->relay != NULL && !whole_has_path(world, n->index, e->other, e->relay))
			others |= 1u << e->other;
	return others;
}

static void
link_receive(struct whole_node *n, struct whole_end *e)
{
	size_t left = e->input.len - e->at;

	if (left > 0 && random_below(&world->r, 8) == 0)
		left = random_below(&world->r, left) + 1;
	while (left > 0 && e->c != NULL) {
		size_t taken = arrive(e->c, e->input.bytes + e->at, left);

		if (taken == 0)
			break;
		e->at += taken;
		left -= taken;
	}
	if (e->at < e->input.len) {
		n->worker_due = 0;
		return;
	}
	if (e->input.len > SOCKET_BUFFER)
		world->nodes[e->other].worker_due = 0;
	e->at = e->input.len = 0;
	if (e->peer == NULL && e->c != NULL) {
		conn_eof(e->c);
		on_serve(e->c);
	}
}

static void
links_receive(struct whole_node *n)
{
	struct whole_end *e;

	LIST_FOREACH(e, &n->ends, entry)
		if (e->c != NULL && !e->stalled && !e->connects &&
		    (e->input.len > 0 || e->peer == NULL) && is_open(n, e))
			link_receive(n, e);
}

static void
link_send(struct whole_node *n, struct whole_end *e)
{
	if (!outq_sendable(&e->c->out) || (e->peer != NULL && e->peer->input.len > SOCKET_BUFFER))
		return;
	if (e->peer != NULL && is_open(n, e))
		world->nodes[e->other].worker_due = 0;
	if (transmit(e->c, e->peer != NULL ? &e->peer->input : NULL))
		on_serve(e->c);
}

static void
free_closed_ends(struct whole_node *n)
{
	struct whole_end *e, *next;

	for (e = LIST_FIRST(&n->ends); e != NULL; e = next) {
		next = LIST_NEXT(e, entry);
		if (e->c != NULL || e->connects)
			continue;
		LIST_REMOVE(e, entry);
		answer_free(&e->input);
		free(e);
	}
}

void
whole_break(struct whole *a, unsigned node, unsigned other)
{
	struct whole_end *e;

	whole_note(a, "the links between %c and %c break", 'a' + node, 'a' + other);
	LIST_FOREACH(e, &a->nodes[node].ends, entry) {
		struct whole_end *both[] = {e, e->peer};

		for (unsigned i = 0; i < 2 && e->other == other && both[1] != NULL; i++) {
			struct whole_end *one = both[i];

			one->peer = NULL;
			one->input.len =
			    one->at + random_below(&a->r, one->input.len - one->at + 1);
		}
	}
	a->nodes[node].worker_due = a->nodes[other].worker_due = 0;
}

/* ---------------------------------------------------------------- turns */

static struct worker *
enter(struct whole_node *n)
{
	struct worker *w = n->m.worker;

	world->current = n;
	replicate_current = w->cluster->replicate;
	w->cluster->now = 0;
	return w;
}

static void
turn_begin(struct worker *w)
{
	w->now = store_clock(w->store);
	membership_turn_begin(w);
}

struct whole_end *
whole_adopt(struct whole_node *n, unsigned other, struct link_start *start)
{
	struct worker *w = enter(n);

	adopted = calloc(1, sizeof(*adopted));
	ASSERT(adopted != NULL);
	adopted->other = other;
	LIST_INSERT_HEAD(&n->ends, adopted, entry);
	turn_begin(w);
	link_adopt(w, start);
	replicate_current = NULL;
	n->worker_due = 0;
	return adopted->c != NULL ? adopted : NULL;
}

/* Commands of clients arrive. Returns whether there are replies. */
static bool
take_commands(struct whole_node *n)
{
	struct whole_client *client, *next;
	bool replies = false;

	for (client = LIST_FIRST(&n->clients); client != NULL; client = next) {
		size_t left = client->request.len - client->at, taken;

		next = LIST_NEXT(client, entry);
		if (left == 0 || client->c == NULL)
			continue;
		taken = arrive(client->c, client->request.bytes + client->at, left);
		client->at += taken;
		if (taken > 0 && taken < left)
			n->worker_due = 0;
		replies |= client->c != NULL && outq_sendable(&client->c->out);
	}
	return replies;
}

/* Goes on with the connections that have work left, as worker_turn_end does. */
static void
run_turns(struct worker *w)
{
	struct conn *last = TAILQ_LAST(&w->turns, conn_turns), *c;
	bool more = last != NULL;

	while (more && (c = TAILQ_FIRST(&w->turns)) != NULL) {
		more = c != last;
		TAILQ_REMOVE(&w->turns, c, turn);
		c->queued = false;
		conn_resume(c);
		on_serve(c);
	}
}

/* Goes to PART of the turn. True if the worker pauses there. */
static bool
pauses_at(struct whole_node *n, enum whole_part part)
{
	n->part = part;
	if (n->pause_for == 0 || n->pause_at != part || world->sleeping)
		return false;
	n->paused = world->now + n->pause_for;
	n->pause_for = 0;
	n->worker_due = 0;
	return true;
}

static void
turn_end(struct whole_node *n, struct worker *w)
{
	struct whole_client *client, *next;
	struct whole_end *e;
	uint32_t wait_us;

	n->part = WHOLE_WAITS;
	for (client = LIST_FIRST(&n->clients); client != NULL; client = next) {
		next = LIST_NEXT(client, entry);
		if (client->c != NULL && outq_sendable(&client->c->out))
			on_serve(client->c);
	}
	run_turns(w);
	world->skips_pauses = true;
	wait_us = membership_turn_end(w);
	world->skips_pauses = false;
	if (w->commit.due)
		commit_turn_end(w);
	LIST_FOREACH(e, &n->ends, entry)
		if (e->c != NULL && !e->connects)
			link_send(n, e);
	free_closed_ends(n);
	if (!TAILQ_EMPTY(&w->turns) || w->alarms.first != NULL)
		n->worker_due = 0;
	else if (wait_us != WORKER_WAITS && n->worker_due == NEVER)
		n->worker_due = world->now + wait_us * UINT64_C(1000);
}

/* Runs one turn, or the rest of one. */
void
whole_worker_run(struct whole_node *n)
{
	struct worker *w = enter(n);

	/* A turn that was interrupted has not seen what has arrived since. */
	n->worker_due = n->part == WHOLE_WAITS ? NEVER : 0;
	if (n->part == WHOLE_WAITS) {
		turn_begin(w);
		if (pauses_at(n, WHOLE_EXECUTES))
			return;
	}
	if (n->part == WHOLE_EXECUTES) {
		commit_check(w);
		await_wake(w);
		alarms_ring(w);
		if (w->server->resp != NULL)
			receipts_woken(w);
		links_receive(n);
		if (take_commands(n) && pauses_at(n, WHOLE_ANSWERS))
			return;
	}
	turn_end(n, w);
}

void
whole_worker_close_all(struct whole_node *n)
{
	struct worker *w = enter(n);
	struct conn *c;

	store_relaxed(&w->stopping, true);
	while ((c = TAILQ_FIRST(&w->conns)) != NULL)
		on_close(c);
	free_closed_ends(n);
	for (unsigned i = 0; i < world->options.count; i++) {
		struct whole_end *e;

		LIST_FOREACH(e, &world->nodes[i].ends, entry)
			if (e->relay == n)
				e->peer = NULL;
		world->nodes[i].worker_due = 0;
	}
}

/* ---------------------------------------------------------------- clients */

bool
whole_connect(struct whole *a, unsigned node, struct whole_client *client)
{
	struct whole_node *n = &a->nodes[node];

	ASSERT(client->c == NULL);
	if ((n->phase != WHOLE_SERVES && n->phase != WHOLE_LEAVES) || !whole_is_running(n) ||
	    n->part != WHOLE_WAITS)
		return false;
	(void)enter(n);
	client->c = machine_conn(&n->m);
	/* Write tracking tells connections apart by their addresses in memory and their ports. */
	client->c->endpoint.port = (uint16_t)random_next(&a->r);
	client->node = node;
	client->request.len = client->at = 0;
	LIST_INSERT_HEAD(&n->clients, client, entry);
	return true;
}

static void
add_head(struct answer *request, char type, size_t number)
{
	char head[32];

	answer_add(request, head, (size_t)snprintf(head, sizeof(head), "%c%zu\r\n", type, number));
}

void
whole_add_command(struct whole_client *client, const char *format, va_list args)
{
	unsigned words = 1;
	char *text, *rest;

	ASSERT(vasprintf(&text, format, args) > 0);
	for (const char *p = strchr(text, ' '); p != NULL; p = strchr(p + 1, ' '))
		words++;
	add_head(&client->request, '*', words);
	for (char *word = strtok_r(text, " ", &rest); word != NULL;
	     word = strtok_r(NULL, " ", &rest)) {
		add_head(&client->request, '$', strlen(word));
		answer_add(&client->request, word, strlen(word));
		answer_add(&client->request, "\r\n", 2);
	}
	free(text);
}

void
whole_send(struct whole *a, struct whole_client *client)
{
	client->at = client->reply.len = 0;
	a->nodes[client->node].worker_due = 0;
}

void
whole_disconnect(struct whole *a, struct whole_client *client)
{
	if (client->c == NULL)
		return;
	worker_queue_turn(client->c->worker, client->c);
	a->nodes[client->node].worker_due = 0;
	LIST_REMOVE(client, entry);
	client->c = NULL;
}

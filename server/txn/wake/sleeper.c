/* server/txn/wake/sleeper.c: a wait at the client's node. It keeps a ticket at each key's primary. */
#include <endian.h>
#include <search.h>
#include <stdlib.h>

#include "server/link/cluster.h"
#include "server/link/sidecar.h"
#include "server/txn/wake/impl.h"

/* One target of a sleeper, and where it is queued: here, at another node, or nowhere yet. */
struct place {
	struct ticket ticket; /* the first member; used if the key is this node's */
	struct sleeper *sleeper;
	struct place *next;
	struct wake_target target; /* points into BYTES */
	struct census_key *counted;
	bool is_called;

	/* At another node, unless NUMBER is 0. */
	uint64_t number, node_id, incarnation;
	uint32_t generation;

	char bytes[];
};

struct sleeper {
	TAILQ_ENTRY(sleeper) entry;
	struct conn *conn;
	struct place *places,
	    **end; /* in the order of the keys, which the next sleeper is called in */
	uint64_t since;
	bool has_call;
};

/* ---------------------------------------------------------------- calls */

static int
compare_places(const void *left, const void *right)
{
	const struct place *a = left, *b = right;

	return (a->number > b->number) - (a->number < b->number);
}

static void
on_call(struct ticket *ticket)
{
	struct place *p = (struct place *)ticket;

	p->is_called = p->sleeper->has_call = true;
	conn_wake(p->sleeper->conn);
}

void
sleepers_on_call(struct worker *w, uint64_t number, bool is_plain)
{
	const struct place wanted = {.number = number};
	void **found = tfind(&wanted, &wake_worker_of(w)->places, compare_places);

	if (found == NULL)
		return;
	((struct ticket *)*found)->is_plain = is_plain;
	on_call(*found);
}

bool
sleeper_take_call(struct sleeper *s)
{
	const bool had_call = s->has_call;

	s->has_call = false;
	return had_call;
}

uint32_t
sleeper_list_calls(const struct sleeper *s, bool *called)
{
	uint32_t i = 0, calls = 0;

	for (const struct place *p = s->places; p != NULL; p = p->next) {
		called[i++] = p->is_called;
		calls += p->is_called;
	}
	return calls;
}

bool
sleeper_has_plain_calls(const struct sleeper *s, uint64_t age_ms)
{
	for (const struct place *p = s->places; p != NULL; p = p->next)
		if (p->is_called && !p->ticket.is_plain)
			return false;
	return worker_clock_ms(s->conn->worker) >= s->since + age_ms;
}

void
sleeper_catch_up(struct sleeper *s)
{
	tickets_serve(s->conn->worker);
}

void
sleepers_rouse(struct worker *w)
{
	wake_signal(w, &wake_worker_of(w)->is_roused);
}

/* The exchanges pair with that in wake_signal. */
void
wake_serve(struct worker *w)
{
	struct wake_worker *ww = wake_worker_of(w);
	const struct sleeper *s;

	if (__atomic_exchange_n(&ww->has_due, false, __ATOMIC_ACQ_REL))
		tickets_serve(w);
	if (__atomic_exchange_n(&ww->has_slow_call, false, __ATOMIC_ACQ_REL))
		deadlock_break(w);
	if (__atomic_exchange_n(&ww->is_roused, false, __ATOMIC_ACQ_REL))
		TAILQ_FOREACH(s, &ww->sleepers, entry)
			conn_wake(s->conn);
}

/* ---------------------------------------------------------------- places */

/* The link on which P has joined its queue. NULL if there is none, or its connection has ended. */
static struct link *
link_of(const struct place *p)
{
	struct worker *w = p->ticket.worker;

	for (unsigned i = 0; p->number != 0 && i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && link_node_id(l) == p->node_id &&
		    link_incarnation(l) == p->incarnation && link_generation(l) == p->generation)
			return l;
	}
	return NULL;
}

static void
leave(struct place *p)
{
	struct link *l = link_of(p);

	if (p->ticket.queue != NULL)
		ticket_leave(&p->ticket);
	if (l != NULL)
		wake_send(l, WAKE_LEAVE, p->number);
	if (p->number != 0)
		(void)tdelete(p, &wake_worker_of(p->ticket.worker)->places, compare_places);
	p->number = 0;
	p->is_called = false;
}

static void
rest(struct place *p, bool retest)
{
	struct link *l = link_of(p);

	if (p->ticket.queue != NULL)
		ticket_rest(&p->ticket, retest);
	else if (l != NULL)
		wake_send(l, retest ? WAKE_RETEST : WAKE_REST, p->number);
	p->is_called = false;
}

/* False if L is busy or memory is out. A crowd of sleepers leaves room on L for requests. */
static bool
join_at(struct place *p, struct link *l, uint64_t waited_ms)
{
	const size_t size = p->target.name.len + p->target.condition.len;
	struct wake_worker *ww = wake_worker_of(p->ticket.worker);
	const uint64_t waited = htole64(waited_ms);
	char *to;

	link_act_for(l, p->sleeper->conn);
	if (link_unsent(l) > LINK_UNSENT_MAX / 2 ||
	    (to = link_frame(l, WAKE_JOIN_HEAD + size)) == NULL)
		return false;
	p->number = ++ww->numbers;
	if (tsearch(p, &ww->places, compare_places) == NULL) {
		p->number = 0;
		return false;
	}
	p->node_id = link_node_id(l);
	p->incarnation = link_incarnation(l);
	p->generation = link_generation(l);
	to = mempcpy(to, &waited, sizeof(waited));
	*to++ = (char)p->target.use;
	*to++ = (char)p->target.name.len;
	link_frame_end(l, FRAME_WAKE, WAKE_JOIN, p->number, mempcpy(to, p->bytes, size));
	return true;
}

/* Whether this node is the primary of P's key. If not, *L becomes a usable link to it, or stays. */
static bool
find_primary(const struct place *p, struct link **l)
{
	const struct cluster_worker *cw = p->ticket.worker->cluster;
	struct link *found;
	uint32_t point;
	uint16_t node;

	if (cw == NULL)
		return true;
	point = topology_point(cw->topology, p->target.name);
	if (topology_holders(cw->topology, point, &node, 1) == 0)
		return false;
	found = link_to(p->ticket.worker, node);
	if (found != NULL && link_up(found) && link_version(found) >= FRAME_VERSION_REDIS)
		*l = found;
	return node == cw->self;
}

/* Queues P at its key's primary, unless it is there. A link that comes up notes new routes. */
static void
follow_key(struct place *p, uint64_t waited_ms)
{
	struct link *l = NULL;
	const bool is_here = find_primary(p, &l);

	if (is_here ? p->ticket.queue != NULL : l != NULL && l == link_of(p))
		return;
	leave(p);
	if (is_here ? !ticket_join(&p->ticket, &p->target, waited_ms)
		    : l != NULL && !join_at(p, l, waited_ms))
		wake_note_routes(p->ticket.worker);
}

void
wake_note_routes(struct worker *w)
{
	if (w->server->wake != NULL)
		wake_worker_of(w)->has_new_routes = true;
}

void
wake_tick(struct worker *w)
{
	const struct sleeper *s;
	uint64_t now;

	if (w->server->wake == NULL || !wake_worker_of(w)->has_new_routes)
		return;
	wake_worker_of(w)->has_new_routes = false;
	now = worker_clock_ms(w);
	TAILQ_FOREACH(s, &wake_worker_of(w)->sleepers, entry)
		for (struct place *p = s->places; p != NULL; p = p->next)
			follow_key(p, now - s->since);
}

/* ---------------------------------------------------------------- sleepers */

struct sleeper *
sleeper_new(struct conn *c)
{
	struct sleeper *s = malloc(sizeof(*s));

	if (s == NULL)
		return NULL;
	*s = (struct sleeper){.conn = c, .end = &s->places, .since = worker_clock_ms(c->worker)};
	TAILQ_INSERT_TAIL(&wake_worker_of(c->worker)->sleepers, s, entry);
	return s;
}

void
sleeper_free(struct sleeper **sleeper)
{
	struct sleeper *s = *sleeper;
	struct place *p;

	*sleeper = NULL;
	if (s == NULL)
		return;
	while ((p = s->places) != NULL) {
		s->places = p->next;
		leave(p);
		census_remove(p->ticket.worker, &p->target, p->counted);
		free(p);
	}
	TAILQ_REMOVE(&wake_worker_of(s->conn->worker)->sleepers, s, entry);
	free(s);
}

bool
sleeper_add(struct sleeper *s, const struct wake_target *target)
{
	const struct slice name = target->name, condition = target->condition;
	struct place *p = malloc(sizeof(*p) + name.len + condition.len);

	ASSERT(condition.len <= WAKE_CONDITION_MAX);
	if (p == NULL)
		return false;
	*p = (struct place){.ticket = {.worker = s->conn->worker, .call = on_call},
	    .sleeper = s,
	    .target = *target};
	p->target.name.ptr = memcpy(p->bytes, name.ptr, name.len);
	p->target.condition.ptr = memcpy(p->bytes + name.len, condition.ptr, condition.len);
	p->counted = census_add(s->conn->worker, target);
	*s->end = p;
	s->end = &p->next;
	follow_key(p, 0);
	return p->ticket.queue != NULL || s->conn->worker->cluster != NULL;
}

void
sleeper_rest(struct sleeper *s, bool retest)
{
	for (struct place *p = s->places; p != NULL; p = p->next)
		if (p->is_called)
			rest(p, retest);
}

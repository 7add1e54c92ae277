/* server/core/input_budget.c: see input_budget.h.
 *
 * No wake-up is lost: a worker sets input_starved and then reads input_held, and whoever frees memory
 * lowers input_held and then reads input_starved. All four are sequentially consistent, so at least
 * one of the two sees the other's write.
 */
#include "server/core/input_budget.h"

#include <assert.h>
#include <sys/param.h>

#include "base/log.h"
#include "base/log_limit.h"
#include "server/core/container.h"
#include "server/core/dismiss.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/worker.h"
#include "slab/headroom/memory_ceiling.h"

/* The time to send the rest of a request that is too large. */
#define OVERSIZED_SECONDS 30u

static_assert(INPUT_AHEAD_STRANGER_MAX - WORKER_RECEIVE >= POOL_LARGEST,
    "a connection at its limit has a large buffer");

static void
wake_starved(const struct server *server)
{
	for (uint32_t i = 0; i < server->worker_count; i++) {
		struct worker *w = server->workers[i];

		if (__atomic_load_n(&w->input_starved, __ATOMIC_SEQ_CST))
			worker_wake(w);
	}
}

/* What all buffers take if that of C, which its pool counts as OWN, is filled with NEED bytes. malloc
 * keeps about half as much again, in the gaps that growing buffers leave. */
static uint64_t
all_buffers(const struct conn *c, size_t own, size_t need)
{
	const struct server *server = c->worker->server;
	uint64_t others = 0;

	for (uint32_t i = 0; i < server->worker_count; i++)
		others += load_relaxed(&server->workers[i]->pool.bytes_out);
	others -= MIN(others, own);
	return others + others / 2 + MAX(need, c->in.len);
}

static bool
fit_container(const struct conn *c, size_t own, size_t need)
{
	const struct worker *w = c->worker;
	const uint64_t bytes = load_relaxed(&w->pool.bytes_out) * w->server->worker_count;

	if (likely(store_room_left(w->store) == UINT64_MAX) ||
	    (container_has_budget(w->store, bytes) &&
		container_holds_buffers(w->store, 4 * (uint64_t)need)))
		return true;
	if (!conn_is_stranger(c))
		store_room_claim(w->store, all_buffers(c, own, need));
	return false;
}

/* An inner connection's buffer is limited by the node that forwards to it. */
void
input_budget_resize(struct conn *c, size_t capacity)
{
	struct server *server = c->worker->server;
	const size_t before = c->input_counted ? c->in.capacity : 0;

	if (unlikely(capacity >= INPUT_CLAIMING_BYTES) && !fit_container(c, capacity, 0) &&
	    conn_is_stranger(c) && c->waiting && !c->paused) {
		c->out.broken = true;
		worker_queue_turn(c->worker, c);
	}
	c->input_counted = capacity > POOL_LARGEST && !c->inner;
	if (!c->input_counted)
		capacity = 0;
	if (capacity == before)
		return;
	(void)__atomic_add_fetch(&server->input_held, capacity - before, __ATOMIC_SEQ_CST);
	if (capacity < before && !load_relaxed(&c->worker->stopping))
		wake_starved(server);
}

bool
input_budget_has_room(const struct server *server)
{
	const size_t held = __atomic_load_n(&server->input_held, __ATOMIC_SEQ_CST);

	return container_has_budget(server->store, held);
}

bool
input_budget_fit_container(const struct conn *c, size_t need)
{
	return fit_container(c, c->in.capacity, need);
}

/* A claim takes at most half of the limit. */
enum input_room
input_budget_room(const struct conn *c, size_t need)
{
	struct store *st = c->worker->store;

	if (likely(store_room_left(st) == UINT64_MAX) ||
	    container_holds_buffers(st, all_buffers(c, c->in.capacity, need)))
		return INPUT_ROOM_NOW;
	if (store_unevictable_bytes(st) > store_limit(st) / 2 ||
	    !container_holds_buffers(st, need - MIN(need, store_limit(st) / 2)))
		return INPUT_ROOM_NONE;
	return INPUT_ROOM_SOON;
}

bool
input_budget_is_at_limit(const struct conn *c)
{
	const size_t most = conn_is_stranger(c) ? INPUT_AHEAD_STRANGER_MAX : INPUT_AHEAD_MAX;

	return c->in.len - c->in.at + WORKER_RECEIVE > most;
}

/* Bytes that fit into a large buffer need no more memory. */
bool
input_budget_reads_ahead(const struct conn *c)
{
	struct worker *w = c->worker;

	if (c->inner || !(outq_sendable(&c->out) || conn_is_blocked(c) || conn_gathers(c)) ||
	    input_budget_is_at_limit(c))
		return false;
	if (c->in.capacity - c->in.len >= WORKER_RECEIVE || input_budget_has_room(w->server))
		return true;
	__atomic_store_n(&w->input_starved, true, __ATOMIC_SEQ_CST);
	return input_budget_has_room(w->server);
}

void
input_budget_linger(struct conn *c, uint8_t seconds)
{
	ASSERT(c->state == CONN_CLOSING && (c->session != NULL || conn_is_dismissed(c)));
	c->lingers = seconds;
	store_relaxed(&c->worker->input_lingers, true);
}

void
input_budget_note_refusal(struct conn *c, struct slice reply)
{
	const bool closes = c->state == CONN_CLOSING;
	char name[ENDPOINT_TEXT_MAX];

	if (closes && c->session != NULL && !c->inner)
		input_budget_linger(
		    c, conn_is_stranger(c) ? INPUT_STALL_SECONDS : OVERSIZED_SECONDS);
	if (!log_limit_admits_any((uintptr_t)input_budget_note_refusal))
		return;
	(void)slice_take_prefix(&reply, "-");
	reply =
	    reply.len > 0 ? slice_take_until(&reply, '\r') : SLICE_LITERAL("the line is too long");
	endpoint_text(&c->endpoint, name);
	log_notice("refused an oversized request from %s%s: %.*s", name,
	    closes ? ", and closed the connection" : "", (int)reply.len, reply.ptr);
}

/* A client that never stops writing must learn that its commands are dropped, so its connection is
 * reset in the end. */
static void
check_lingering(struct conn *c)
{
	if (c->worker->now > c->last_active + 1 && c->dismissal != DISMISSAL_LINGERS)
		c->lingers = 0;
	else if (--c->lingers == 0)
		c->out.broken = true;
	else
		store_relaxed(&c->worker->input_lingers, true);
	worker_queue_turn(c->worker, c);
}

/* Clients can also hoard the memory for transactions, and that of other nodes. */
static bool
replies_are_held(const struct server *server)
{
	return load_relaxed(&server->txn_held) > 0 || load_relaxed(&server->shed_at) != 0;
}

static void
check_stalls(struct worker *w)
{
	struct conn *c;

	store_relaxed(&w->input_due, false);
	store_relaxed(&w->input_lingers, false);
	TAILQ_FOREACH(c, &w->conns, all) {
		if (c->lingers > 0)
			check_lingering(c);
		else if (c->session != NULL && (c->input_counted || replies_are_held(w->server)))
			protocol_of(c)->check_stall(c);
	}
}

void
input_budget_wake(struct worker *w)
{
	struct conn *c;

	if (unlikely(load_relaxed(&w->input_due)))
		check_stalls(w);
	if (likely(!load_relaxed(&w->input_starved)) || !input_budget_has_room(w->server))
		return;
	store_relaxed(&w->input_starved, false);
	TAILQ_FOREACH(c, &w->conns, all)
		if (c->session != NULL && (conn_full(c) || conn_is_blocked(c)))
			worker_queue_turn(w, c);
}

static void
request_check(void *context UNUSED, struct worker *w)
{
	if (load_relaxed(&w->server->input_held) == 0 && !load_relaxed(&w->input_lingers) &&
	    !replies_are_held(w->server))
		return;
	store_relaxed(&w->input_due, true);
	worker_wake(w);
}

void
input_budget_second(const struct server *server)
{
	uint32_t number = 0;

	while (latency_with_worker(server->latency, number, request_check, NULL))
		number++;
}

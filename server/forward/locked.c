/* server/forward/locked.c: see locked.h. */
#include "server/forward/locked.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/command/await.h"
#include "server/command/write_scope.h"
#include "server/core/barrier.h"
#include "server/core/durable.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/report.h"
#include "server/forward/answer.h"
#include "server/forward/impl.h"
#include "server/forward/origin.h"
#include "server/forward/request.h"
#include "server/forward/sync.h"
#include "server/link/cluster.h"
#include "server/replicate/replicate.h"
#include "server/replicate/wait.h"
#include "server/settings/settings.h"
#include "slab/locks/holds.h"

/* Bytes of the requests of one link. */
#define LOCKED_MAX ((size_t)128 << 20)

#define HEARTBEAT_MAX_MS 60u

struct locked {
	struct key_wait wait; /* the first member */
	LIST_ENTRY(locked) entry;
	TAILQ_ENTRY(locked) by_heartbeat;
	uint64_t heartbeat; /* when the next one is due */
	struct link *link;
	link_handler *handler;
	struct frame frame;
	size_t size;
	struct conn *conn; /* see locked_take_over */
	bool is_half_done; /* it counts for server/core/barrier.h */
	uint64_t position; /* of the replication backlog before the request ran */
	unsigned unserved; /* a held reply also waits for so many LOCKS behind the first, in turn */
	bool has_written;
	bool is_in_line;
	bool is_delayed;       /* by the gate, in its last run */
	struct key_wait place; /* in the line, for a write that does not wait for its turn */
	struct store_lock place_lock;
	struct change_group group; /* of its slices */
	struct store_lock locks[]; /* its keys, find_awaited, the line; then FRAME's body */
};

uint64_t
locked_heartbeat_ms(const struct worker *w)
{
	return MIN(w->server->settings->peer_timeout / 4, HEARTBEAT_MAX_MS);
}

static void
schedule_heartbeat(struct locked *r)
{
	struct worker *w = link_worker(r->link);

	r->heartbeat = link_now(w) + locked_heartbeat_ms(w);
	TAILQ_INSERT_TAIL(&w->cluster->forward->locked, r, by_heartbeat);
}

void
locked_tick(struct worker *w)
{
	struct forward_worker *fw = w->cluster->forward;
	const uint64_t now = link_now(w);
	struct locked *r;

	while ((r = TAILQ_FIRST(&fw->locked)) != NULL && r->heartbeat < now) {
		TAILQ_REMOVE(&fw->locked, r, by_heartbeat);
		schedule_heartbeat(r);
		if (link_up(r->link) && link_role(r->link) != HANDSHAKE_OPERATOR &&
		    link_version(r->link) >= FRAME_VERSION_REDIS)
			(void)link_write(r->link, FRAME_REPLY, 0, r->frame.id, SLICE_LITERAL(""));
	}
}

static void
on_first_in_line(struct key_wait *place UNUSED)
{
}

/* Without holders, reads queue behind a write that waits, so no client sees that it was overtaken. */
static bool
needs_line(struct link *l)
{
	return answerer_of(l)->waiting_writes > 0 || await_was_delayed() ||
	    load_relaxed(&link_worker(l)->cluster->cluster->grant.session_count) > 0;
}

/* Call this before the claim of R begins, so that no write is behind R for a key but ahead in the line. */
static void
join_line(struct locked *r)
{
	struct worker *w = link_worker(r->link);
	const uintptr_t name = (uintptr_t)r->link;
	/* A shadow, because a client could use the same bytes as a key. */
	const uint64_t line =
	    store_shadow_of(store_key(w->store, (const char *)&name, sizeof(name)).hash);

	r->is_in_line = true;
	answerer_of(r->link)->waiting_writes++;
	if (r->frame.flags & FORWARD_FLAG_FOLLOWS) {
		r->locks[r->wait.claim.count++].note.hash = line;
		return;
	}
	r->place_lock.note.hash = line;
	r->place = (struct key_wait){
	    .claim = {.locks = &r->place_lock, .count = 1}, .granted = on_first_in_line};
	(void)key_wait_begin(w, &r->place);
}

static void
leave_line(struct locked *r)
{
	answerer_of(r->link)->waiting_writes -= r->is_in_line;
	r->is_in_line = false;
	key_wait_end(&r->place);
}

static void
locked_free(struct locked *r)
{
	leave_line(r);
	TAILQ_REMOVE(&link_worker(r->link)->cluster->forward->locked, r, by_heartbeat);
	LIST_REMOVE(r, entry);
	answerer_of(r->link)->locked_bytes -= r->size;
	if (r->is_half_done)
		barrier_count_half_done(link_worker(r->link), false);
	if (r->conn != NULL)
		conn_free(&r->conn);
	key_wait_end(&r->wait);
	free(r);
}

static void
take_conn(struct locked *r, struct conn *v)
{
	ASSERT(r != NULL && answerer_of(r->link)->inner[v->protocol] == v);
	answerer_of(r->link)->inner[v->protocol] = NULL;
	r->conn = v;
	conn_front(v)->user = NULL;
}

void
locked_take_over(struct link *l, struct conn *v)
{
	struct locked *r = answerer_of(l)->granted;

	take_conn(r, v);
	r->is_half_done = !r->wait.claim.only_reads;
	if (r->is_half_done)
		barrier_count_half_done(link_worker(l), true);
}

static bool
is_unfinished(const struct locked *r)
{
	return r->conn != NULL && r->conn->state == CONN_REPORT;
}

/* Executes R, or its next slice. */
static void
run(struct locked *r)
{
	struct worker *w = link_worker(r->link);
	struct write_scope scope = {
	    .claim = &r->wait.claim, .group = r->conn != NULL ? &r->group : NULL};
	uint64_t before;

	write_scope_enter(&scope, w->store);
	before = replicate_position(w->cluster->replicate);
	if (link_up(r->link))
		replicate_track_link(r->link);
	if (r->conn != NULL) {
		report_advance(r->conn);
		scope.ends_group = !is_unfinished(r);
	} else {
		r->position = before;
		answerer_of(r->link)->granted = r;
		if (!r->handler(r->link, &r->frame))
			link_break(r->link, "received an unexpected frame");
		answerer_of(r->link)->granted = NULL;
	}
	write_scope_leave(&scope);
	r->has_written |= replicate_position(w->cluster->replicate) != before;
}

/* Whether R, a held reply, goes on to wait for another key. It holds no key while it waits, as in
 * server/txn/branch.c, because a blocked BLMOVE may need that key. */
static bool
awaits_next_key(struct locked *r)
{
	while (r->unserved > 0) {
		key_wait_end(&r->wait);
		r->locks[0].note.hash = r->locks[r->unserved--].note.hash;
		r->wait.claim =
		    (struct store_claim){.locks = r->locks, .count = 1, .pipeline = r->link};
		if (!key_wait_begin(link_worker(r->link), &r->wait))
			return true;
	}
	return false;
}

static void
on_granted(struct key_wait *wait)
{
	struct locked *r = (struct locked *)wait;

	if (awaits_next_key(r))
		return;
	/* It may run in slices, and would then be half-done. */
	if (r->conn == NULL && !wait->claim.only_reads && barrier_delays(link_worker(r->link))) {
		key_wait_delay(wait);
		return;
	}
	r->is_delayed = false;
	if (!DURABLE_OPTION(WRITES_WAIT, link_worker(r->link)->server->settings))
		leave_line(r);
	if ((r->conn == NULL && link_up(r->link)) || is_unfinished(r))
		run(r);
	if (r->is_delayed) {
		key_wait_delay(wait); /* it keeps its keys and its place in the line */
		return;
	}
	leave_line(r);
	if (is_unfinished(r)) {
		key_wait_yield(wait);
		return;
	}
	if (r->conn != NULL && link_up(r->link)) {
		if (r->has_written)
			sync_mark_since(link_worker(r->link), r->position);
		else
			sync_mark(link_worker(r->link));
		link_note_executed(r->link);
		reply_command(r->link, &r->frame, r->conn);
	}
	locked_free(r);
}

/* The id of the first request that FRAME must not pass (order_token), or its own. */
static uint64_t
first_awaited(struct link *l, const struct frame *frame)
{
	struct slice body = frame->body;
	struct origin origin;

	if (frame->type != FRAME_COMMAND || !origin_read(frame->flags, &body, &origin) ||
	    origin.token == 0 ||
	    link_worker(l)->server->protocols[origin.protocol]->run_step == NULL)
		return frame->id;
	return frame->id - (uint32_t)(frame->id - origin.token);
}

/* Counts the writes that wait and that FRAME must not pass. Puts a key of each into LOCKS, unless that
 * is NULL. Apart from held replies, the list has the newest request first. */
static unsigned
find_awaited(struct link *l, const struct frame *frame, struct store_lock *locks)
{
	const uint64_t first = first_awaited(l, frame);
	const struct locked *r;
	unsigned n = 0;

	LIST_FOREACH(r, &answerer_of(l)->locked, entry) {
		if (first == frame->id || (r->handler != NULL && r->frame.id < first))
			break;
		if (r->handler == NULL || r->wait.claim.only_reads || r->wait.claim.count == 0 ||
		    r->frame.id >= frame->id)
			continue;
		if (locks != NULL)
			locks[n].note.hash = r->locks[0].note.hash;
		n++;
	}
	return n;
}

bool
locked_precedes(struct link *l, const struct frame *frame)
{
	const struct answerer *a = answerer_of(l);

	return unlikely(!LIST_EMPTY(&a->locked)) && a->granted == NULL &&
	    find_awaited(l, frame, NULL) > 0;
}

/* NULL if too many requests wait. Without a HANDLER, FRAME has been executed. */
static struct locked *
locked_new(struct link *l, const struct frame *frame, link_handler *handler, const uint64_t *hashes,
    unsigned keys)
{
	const unsigned n = keys + (handler != NULL ? find_awaited(l, frame, NULL) : 0);
	const size_t size =
	    sizeof(struct locked) + (n + 1) * sizeof(struct store_lock) + frame->body.len;
	struct answerer *a = answerer_of(l);
	struct locked *r = a->locked_bytes + size <= LOCKED_MAX ? malloc(size) : NULL;

	if (r == NULL)
		return NULL;
	*r = (struct locked){
	    .wait = {.claim = {.locks = r->locks, .count = n, .pipeline = l},
		.granted = on_granted},
	    .link = l,
	    .handler = handler,
	    .frame = *frame,
	    .size = size,
	};
	r->frame.body.ptr = memcpy(&r->locks[n + 1], frame->body.ptr, frame->body.len);
	for (unsigned i = 0; i < keys; i++)
		r->locks[i].note.hash = hashes[i];
	if (n > keys)
		(void)find_awaited(l, frame, r->locks + keys);
	LIST_INSERT_HEAD(&a->locked, r, entry);
	schedule_heartbeat(r);
	a->locked_bytes += size;
	return r;
}

bool
locked_defer(struct link *l, const struct frame *frame, link_handler *handler,
    const uint64_t *hashes, unsigned n, bool only_reads)
{
	struct locked *r = answerer_of(l)->granted;

	if (r != NULL && await_was_delayed()) {
		r->is_delayed = true;
		return true;
	}
	if ((r = locked_new(l, frame, handler, hashes, n)) == NULL) {
		reply_flags(l, frame->id, FORWARD_REFUSES);
		return false;
	}
	r->wait.claim.only_reads = only_reads;
	if ((!only_reads || (frame->flags & FORWARD_FLAG_FOLLOWS)) && needs_line(l))
		join_line(r);
	if (key_wait_begin(link_worker(l), &r->wait))
		on_granted(&r->wait);
	else
		counter_add(link_worker(l), lock_waits, !r->wait.claim.meets_holds);
	return true;
}

/* A wait for replicas has to begin in the topology of its write, so such a reply is not held here. */
bool
locked_hold_reply_for(
    struct link *l, const struct frame *frame, struct conn *v, const uint64_t *shadows, unsigned n)
{
	struct locked *r;

	ASSERT(n > 0);
	if (sync_is_on(v->worker) || (r = locked_new(l, frame, NULL, shadows, n)) == NULL)
		return false;
	r->wait.claim.count = 1;
	r->unserved = n - 1;
	take_conn(r, v);
	if (key_wait_begin(link_worker(l), &r->wait))
		on_granted(&r->wait);
	return true;
}

bool
locked_hold_reply(struct link *l, const struct frame *frame, struct conn *v)
{
	uint64_t hash;

	if (!await_take_served(v, &hash))
		return false;
	if (store_is_held(v->worker->store, hash)) {
		outq_clear(&v->out, &v->worker->source);
		conn_inner_reset(v);
		(void)locked_defer(l, frame, forward_on_command, &hash, 1, false);
		return true;
	}
	return locked_hold_reply_for(l, frame, v, &hash, 1);
}

void
locked_link_closed(struct link *l)
{
	struct answerer *a = answerer_of(l);
	struct locked *r, *next;

	for (r = a != NULL ? LIST_FIRST(&a->locked) : NULL; r != NULL; r = next) {
		next = LIST_NEXT(r, entry);
		while (is_unfinished(r))
			run(r);
		locked_free(r);
	}
}

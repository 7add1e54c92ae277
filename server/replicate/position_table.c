/* server/replicate/position_table.c: see position_table.h. */
#include "server/replicate/position_table.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "base/monotonic.h"
#include "server/core/durable.h"
#include "server/link/link.h"
#include "server/replicate/lacks.h"
#include "server/replicate/level.h"
#include "server/replicate/state.h"

struct position_table {
	uint64_t window; /* never changed */

	/* Atomic. */
	bool serving;
	uint64_t announcements; /* see position_table_announcements */

	/* Worker 0 only: SERVING as last announced. */
	bool announced;

	/* Guarded by the lock of struct replicate. */
	uint64_t origin;        /* log time minus monotonic_ms, modulo 2^64 */
	uint64_t waits_since;   /* as monotonic_ms */
	struct positions own;   /* of the log while the table is frozen */
	struct positions known; /* see position_table_known */
	bool durable;           /* the topology of the last position_table_read was */
	uint64_t synced_time, synced_version, announced_version;
	unsigned report_count;
	struct positions *reports[TOPOLOGY_NODES_MAX];
};

static bool
is_frozen(const struct position_table *t)
{
	return t->own.flags & POSITIONS_UNDECIDED;
}

static uint64_t
log_time(const struct position_table *t)
{
	return t->origin + monotonic_ms();
}

/* Makes the log time leap past TIME, which an earlier process of this node has reached. */
static void
leap_past(struct position_table *t, uint64_t time)
{
	if (log_time(t) < time + POSITIONS_LEAP)
		t->origin = time + POSITIONS_LEAP - monotonic_ms();
}

/* Takes over what P knows. A peer may remember a log time from a disk that this node has lost. */
static void
learn(struct position_table *t, const struct positions *p)
{
	const uint64_t served = positions_of(p, t->own.node).served;

	if (served > positions_of(&t->own, t->own.node).served)
		leap_past(t, served);
	positions_learn(&t->own, p, t->window);
}

/* ---------------------------------------------------------------- the cluster's thread */

bool
position_table_new(struct replicate *r, const struct positions *start, uint64_t window)
{
	struct position_table *t = r->positions = calloc(1, sizeof(*t));

	if (t == NULL)
		return false;
	t->window = window;
	t->durable = (start->flags & POSITIONS_LOADED) && start->window == 0;
	t->own = t->known = *start;
	t->waits_since = monotonic_ms();
	t->origin = realtime_ms() - monotonic_ms();
	leap_past(t, start->time);
	return true;
}

void
position_table_free(struct replicate *r)
{
	for (unsigned i = 0; r->positions != NULL && i < r->positions->report_count; i++)
		free(r->positions->reports[i]);
	free(r->positions);
	r->positions = NULL;
}

void
position_table_set_serving(struct replicate *r, bool serving)
{
	store_relaxed(&r->positions->serving, serving);
}

void
position_table_set_synced(struct replicate *r, uint64_t time, uint64_t version)
{
	lock_take(&r->lock);
	r->positions->synced_time = time;
	r->positions->synced_version = version;
	lock_release(&r->lock);
}

/* Replicas stay current when their primary falls silent: SERVED tells up to when they are. */
static void
update_entry(struct position *e, const struct replicate_peer *peer)
{
	const uint64_t version = load_relaxed(&peer->stream_version);

	if (version != 0)
		e->version = version;
	e->current = lacks_is_fit(peer) || (e->current && lacks_trust(peer) == SOURCE_CURRENT);
	e->rank = load_relaxed(&peer->learner_rank);
}

void
position_table_read(struct replicate *r, const struct topology *top, struct positions *p)
{
	struct position_table *t = r->positions;
	const struct replicate_peer *peer;

	lock_take(&r->lock);
	ASSERT(!is_frozen(t));
	t->durable = DURABLE_TOPOLOGY(SYNCED_POSITION, top);
	*p = (struct positions){.node = t->own.node,
	    .epoch = topology_epoch(top),
	    .time = log_time(t),
	    .version = store_seqno(r->store),
	    .window = t->durable ? 0 : t->window,
	    .count = (unsigned)topology_count(top)};
	for (unsigned i = 0; i < p->count; i++) {
		p->entries[i] = positions_of(&t->own, topology_node(top, i)->id);
		p->entries[i].node = topology_node(top, i)->id;
		p->entries[i].level = false;
	}
	LIST_FOREACH(peer, &r->peers, entry) {
		unsigned index;

		if (!topology_find_id(top, peer->id, &index))
			continue;
		update_entry(&p->entries[index], peer);
		p->entries[index].level = level_claim(r, peer);
	}
	p->flags = t->own.flags;
	t->own = *p;
	p->flags = 0;
	lock_release(&r->lock);
}

static const struct positions *
find_report(const struct position_table *t, uint64_t node_id)
{
	for (unsigned i = 0; i < t->report_count; i++)
		if (t->reports[i]->node == node_id)
			return t->reports[i];
	return NULL;
}

const struct positions *
position_table_report(struct replicate *r, uint64_t node_id)
{
	const struct positions *report;

	lock_take(&r->lock);
	report = find_report(r->positions, node_id);
	lock_release(&r->lock);
	return report;
}

bool
position_table_has_heard(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);

	return peer != NULL && load_acquire(&peer->past) != REPLICATE_NOT_MET &&
	    (!load_relaxed(&peer->has_positions) || position_table_report(r, node_id) != NULL);
}

bool
position_table_lags(struct replicate *r, uint64_t node_id)
{
	const struct replicate_peer *peer = replicate_peer_get(r, node_id);
	struct position e;

	if (r->positions == NULL || peer == NULL || !load_relaxed(&peer->has_positions))
		return false;
	lock_take(&r->lock);
	e = positions_of(&r->positions->own, node_id);
	lock_release(&r->lock);
	update_entry(&e, peer);
	return e.served == 0 || !e.current;
}

uint64_t
position_table_waited(struct replicate *r, bool restart)
{
	struct position_table *t = r->positions;
	uint64_t waited;

	lock_take(&r->lock);
	if (restart)
		t->waits_since = monotonic_ms();
	waited = monotonic_ms() - t->waits_since;
	lock_release(&r->lock);
	return waited;
}

uint64_t
position_table_idle_ms(struct replicate *r)
{
	const struct position_table *t = r->positions;
	uint64_t served, now;

	if (t == NULL)
		return 0;
	lock_take(&r->lock);
	served = positions_of(&t->own, t->own.node).served;
	now = log_time(t);
	lock_release(&r->lock);
	return now > served ? now - served : 0;
}

uint64_t
position_table_announcements(struct replicate *r)
{
	return load_relaxed(&r->positions->announcements);
}

void
position_table_known(struct replicate *r, struct positions *known)
{
	lock_take(&r->lock);
	*known = r->positions->known;
	lock_release(&r->lock);
}

void
position_table_thaw(struct replicate *r)
{
	struct position_table *t = r->positions;

	lock_take(&r->lock);
	if (is_frozen(t))
		learn(t, &t->known);
	t->own.flags &= POSITIONS_LOADED;
	lock_release(&r->lock);
}

/* ---------------------------------------------------------------- log times */

struct slice
position_table_announce(struct replicate *r, bool idle, uint64_t *bytes, bool *news)
{
	struct position_table *t = r->positions;
	struct position *own;

	*bytes = 0;
	*news = false;
	if (t == NULL)
		return SLICE_LITERAL("");
	*news = !t->announced;
	t->announced = !idle && load_relaxed(&t->serving);
	*news &= t->announced;
	lock_take(&r->lock);
	if ((t->durable ? t->synced_time != 0 : t->announced) && !is_frozen(t) &&
	    (own = positions_add(&t->own, t->own.node)) != NULL) {
		*news |= t->durable && t->announced_version != t->synced_version;
		t->announced_version = t->synced_version;
		own->served = t->durable ? t->synced_time : log_time(t);
		*bytes = htole64(own->served);
	}
	lock_release(&r->lock);
	return slice_of((const char *)bytes, sizeof(*bytes));
}

/* A process without --data-dir announces nothing, and outdates the log of its predecessor. */
static void
take_status(struct position *e, const struct replica_session *session, struct slice body)
{
	struct replicate_peer *peer = session->peer;
	uint64_t time;

	if (body.len < sizeof(time)) {
		if (e->served != 0 && peer->unlogged != session->peer_incarnation)
			e->served += POSITIONS_LEAP;
		peer->unlogged = session->peer_incarnation;
		return;
	}
	memcpy(&time, body.ptr, sizeof(time));
	time = le64toh(time);
	if (time <= e->served || time >= POSITIONS_TIME_MAX)
		return;
	e->served = time;
	(void)add_relaxed(&session->worker->replicate->positions->announcements, 1);
	e->current &= !load_relaxed(&peer->freshness.lapsed);
}

void
position_table_on_status(const struct replica_session *session, struct slice body)
{
	struct replicate *r = session->worker->replicate;
	struct position *e;

	if (r->positions == NULL)
		return;
	lock_take(&r->lock);
	if (!is_frozen(r->positions) &&
	    (e = positions_add(&r->positions->own, session->peer->id)) != NULL)
		take_status(e, session, body);
	lock_release(&r->lock);
}

/* ---------------------------------------------------------------- reports */

static void
send_report(struct link *l, struct replicate *r, enum frame_type type)
{
	const struct replicate_peer *peer =
	    ((const struct replica_session *)*link_session(l))->peer;
	struct position_table *t = r->positions;
	struct position *e;
	char bytes[POSITIONS_MAX];
	size_t len;

	lock_take(&r->lock);
	if (!is_frozen(t) && (e = positions_add(&t->own, peer->id)) != NULL)
		update_entry(e, peer);
	t->own.waited = is_frozen(t) ? monotonic_ms() - t->waits_since : 0;
	len = positions_encode(&t->own, bytes);
	lock_release(&r->lock);
	(void)link_write(l, type, FRAME_POSITIONS, 0, slice_of(bytes, len));
}

void
position_table_on_link_up(struct link *l)
{
	const struct replica_session *session = *link_session(l);

	if (session != NULL && session->worker->replicate->positions != NULL && link_outgoing(l))
		send_report(l, session->worker->replicate, FRAME_PING);
}

/* Only a peer's first report counts. A later one may tell of writes made since this node started.
 * */
static void
collect(struct position_table *t, const struct positions *p)
{
	struct positions *copy;

	if (find_report(t, p->node) != NULL || t->report_count == TOPOLOGY_NODES_MAX ||
	    (copy = malloc(sizeof(*copy))) == NULL)
		return;
	*copy = *p;
	t->reports[t->report_count++] = copy;
	positions_merge(&t->known, p);
	if (p->waited > monotonic_ms() - t->waits_since)
		t->waits_since = monotonic_ms() - p->waited;
}

bool
position_table_receive(struct link *l, const struct frame *frame)
{
	const struct replica_session *session = *link_session(l);
	struct replicate *r = session->worker->replicate;
	struct slice body = frame->body;
	struct positions theirs;

	if (r->positions == NULL)
		return true;
	if (!positions_decode(&theirs, &body) || theirs.node != session->peer->id)
		return false;
	if (frame->type == FRAME_PING && !link_outgoing(l))
		send_report(l, r, FRAME_PONG);
	lock_take(&r->lock);
	if (is_frozen(r->positions))
		collect(r->positions, &theirs);
	else
		learn(r->positions, &theirs);
	lock_release(&r->lock);
	return true;
}

/* server/region/follow/replicas.c: what the nodes of a follower tell each other.
 *
 * Worker 0 packs the checkpoints for one replica into a *parcel*, and holds it back until the replica
 * has all that this node did before:
 *
 *	worker 0      pack                                            send ---> the replica keeps it
 *	each worker        notes its backlog's head ... acknowledged ^     <--- receipt
 *
 * All workers count, because a client's write can be the reason why a change was ignored.
 * The replicas that would take over earlier must have all that too. So the checkpoint stays valid when
 * one of them does, and two nodes can fail together.
 */
#include <stdlib.h>

#include "cluster/arcs.h"
#include "server/region/follow/news.h"
#include "server/region/follow/state.h"
#include "server/replicate/replicate.h"

#define PARCEL_MS 100u /* between two parcels for a replica that has had one */

struct parcel {
	struct pending_call call; /* the first member */
	struct courier *courier;
	struct ring_times shared; /* region_follow.owned, where the node is a replica */
	struct buffer bodies;     /* of the frames, each counted */
	uint64_t marks;           /* the serial number of the last flush mark before it */
	uint64_t packed_at;       /* as link_now */
	uint32_t generation;      /* of the link */
	bool is_whole;            /* it has all of SHARED */
	bool has_marks;           /* the replica has acknowledged MARKS */
	uint64_t confirmed;       /* the serial of the last whole one that was ready to be sent */
	bool is_behind[TOPOLOGY_NODES_MAX]; /* that node would take over some of SHARED earlier */
};

struct courier {
	struct region_follow *follow;
	uint64_t epoch;
	unsigned count;
	struct parcel parcels[]; /* by node */
};

static bool
takes_news(const struct link *l)
{
	return l != NULL && link_up(l) && link_version(l) >= FRAME_VERSION_0_4;
}

static struct follow_news
news_of(const struct followed_pool *pool, const struct followed_source *source)
{
	return (struct follow_news){
	    .pool = slice_of_string(pool->settings.name), .source = slice_of_string(source->name)};
}

/* ---------------------------------------------------------------- the courier, on worker 0 */

void
replicas_worker_fini(struct worker *w)
{
	struct courier *courier = w->region->follow->courier;

	for (unsigned i = 0; courier != NULL && i < courier->count; i++) {
		link_cancel(&courier->parcels[i].call);
		ring_times_fini(&courier->parcels[i].shared);
		buffer_fini(&courier->parcels[i].bodies);
	}
	free(courier);
	w->region->follow->courier = NULL;
}

static bool
share_arc(struct ring_times *shared, const struct arcs *arc, uint64_t since)
{
	const uint64_t end = shared->count > 0 ? shared->steps[shared->count - 1].end : 0;

	return (end == arc->begin || ring_times_append(shared, arc->begin, RING_TIME_NONE)) &&
	    ring_times_append(shared, arc->end, since);
}

static bool
find_replicas(struct courier *courier, const struct topology *t)
{
	struct arcs arcs = arcs_of(t, t);

	while (arcs_next(&arcs)) {
		const uint64_t since = ring_times_at(&courier->follow->owned, (uint32_t)arcs.begin);
		uint16_t holders[TOPOLOGY_HOLDERS_MAX];
		const unsigned n = since == RING_TIME_NONE
		    ? 0
		    : topology_holders(t, (uint32_t)arcs.begin, holders, TOPOLOGY_HOLDERS_MAX);

		for (unsigned i = 1; i < n; i++) {
			struct parcel *p = &courier->parcels[holders[i]];

			if (!share_arc(&p->shared, &arcs, since))
				return false;
			for (unsigned j = 1; j < i; j++)
				p->is_behind[holders[j]] = topology_node(t, holders[j])->eligible;
		}
	}
	return true;
}

/* Returns the courier of W's topology. NULL if memory is out. */
static struct courier *
courier_of(struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	struct courier **courier = &w->region->follow->courier;

	if (*courier != NULL && (*courier)->epoch == topology_epoch(t))
		return *courier;
	replicas_worker_fini(w);
	if ((*courier = calloc(1, sizeof(**courier) + topology_count(t) * sizeof(struct parcel))) ==
	    NULL)
		return NULL;
	(*courier)->follow = follow_of(w);
	(*courier)->epoch = topology_epoch(t);
	(*courier)->count = (unsigned)topology_count(t);
	if (!find_replicas(*courier, t))
		replicas_worker_fini(w);
	return *courier;
}

static void
on_receipt(struct pending_call *call, uint8_t flags UNUSED, struct slice body, bool last)
{
	const struct parcel *p = (struct parcel *)call;
	struct region_follow *f = p->courier->follow;

	lock_take(&f->lock);
	if (last && p->courier->epoch == f->epoch)
		f->parcels[p - p->courier->parcels].is_informed = body.len == 1 && body.ptr[0] == 1;
	lock_release(&f->lock);
}

/* The next parcel follows anyway. */
static void
on_failure(struct pending_call *call UNUSED, enum link_failure why UNUSED)
{
}

/* A replica may lack what the previous primary of a range wrote, until it has resynced with this one. */
static uint64_t
if_resynced(const void *resynced, uint64_t checkpoint, uint64_t since)
{
	return since <= *(const uint64_t *)resynced ? checkpoint : RING_TIME_NONE;
}

static void
pack(struct worker *w, struct parcel *p, unsigned node, uint64_t resynced)
{
	struct region_follow *f = follow_of(w);

	buffer_clear(&p->bodies);
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			struct follow_news news = news_of(pool, source);

			p->bodies.failed |= !ring_times_combine(
			    &news.times, &source->own, &p->shared, if_resynced, &resynced);
			for (size_t i = 0; i < news.times.count; i += FOLLOW_NEWS_STEPS) {
				const size_t begin = buffer_begin_counted(&p->bodies);

				follow_news_write(&p->bodies, &news, i);
				buffer_end_counted(&p->bodies, begin);
			}
			ring_times_fini(&news.times);
		}
	}
	p->marks = store_flush_stats(w->store).serial;
	p->has_marks = false;
	p->packed_at = link_now(w);
	p->is_whole = ring_times_highest(&p->shared) <= resynced;
	p->generation = link_generation(link_to(w, node));
	f->parcels[node].missing = w->server->worker_count;
	store_release(&f->parcels[node].serial, ++f->serials);
}

static void
discard(struct region_follow *f, struct parcel *p, unsigned node)
{
	buffer_clear(&p->bodies);
	store_relaxed(&f->parcels[node].serial, 0);
}

/* The last frame asks for a receipt if ASKS is set. */
static void
send_parcel(struct parcel *p, struct link *l, bool asks)
{
	static const struct pending_call_kind kind = {.reply = on_receipt, .fail = on_failure};
	struct slice bodies = buffer_bytes(&p->bodies), body;

	while (!p->bodies.failed && slice_take_counted(&bodies, &body)) {
		uint64_t id = 0;

		if (bodies.len == 0 && asks && p->call.link == NULL) {
			p->call = (struct pending_call){.kind = &kind};
			id = link_expect(l, &p->call);
		}
		if (!link_write(l, FRAME_REGION, NEWS_CHECKPOINT, id, body)) {
			link_cancel(&p->call);
			return;
		}
	}
}

/* Without the lock, which ranks above that of the receipts. */
static void
check_marks(struct worker *w, struct courier *courier)
{
	const bool has_none = store_flush_stats(w->store).marks == 0;
	struct flush_plan *plan = &w->cluster->cluster->flush;

	for (unsigned i = 0; i < courier->count; i++) {
		struct parcel *p = &courier->parcels[i];
		const struct link *l = link_to(w, i);

		if (p->bodies.len > 0 && !p->has_marks && takes_news(l))
			p->has_marks =
			    has_none || flush_plan_receipt(plan, link_incarnation(l)) >= p->marks;
	}
}

static bool
awaits_others(const struct parcel *p, uint64_t serial)
{
	for (unsigned i = 0; i < p->courier->count; i++)
		if (p->is_behind[i] && p->courier->parcels[i].confirmed < serial)
			return true;
	return false;
}

static void
serve_replica(struct worker *w, struct parcel *p, unsigned node)
{
	struct region_follow *f = follow_of(w);
	struct parcel_state *state = &f->parcels[node];
	struct link *l = link_to(w, node);
	const uint64_t resynced = replicate_resynced_epoch(w->cluster->replicate, node);
	const bool is_current = takes_news(l) && resynced != 0;

	if (!is_current || p->generation != link_generation(l)) {
		state->is_informed = false;
		discard(f, p, node);
	}
	if (!is_current || ring_times_lowest(&p->shared) > resynced)
		return;
	/* Two parcels that are not whole could wait for each other. */
	if (!p->is_whole && ring_times_highest(&p->shared) <= resynced)
		discard(f, p, node);
	/* RULE(ACKNOWLEDGED) */
	if (state->serial != 0 && state->missing == 0 && (p->has_marks || p->bodies.len == 0)) {
		if (p->is_whole)
			p->confirmed = state->serial;
		if (awaits_others(p, state->serial))
			return;
		send_parcel(p, l, p->is_whole && !state->is_informed);
		discard(f, p, node);
	}
	if (state->serial == 0 && (!state->is_informed || link_now(w) >= p->packed_at + PARCEL_MS))
		pack(w, p, node, resynced);
}

/* Whether NODE is about to fail over. One that has done so is awaited, so that it knows that on its return. */
static bool
is_lost(struct worker *w, unsigned node)
{
	return topology_node(w->cluster->topology, node)->eligible && !takes_news(link_to(w, node));
}

static void
serve_replicas(struct worker *w)
{
	struct region_follow *f = follow_of(w);
	struct courier *courier = w->region->follow->courier;

	if (courier != NULL && courier->epoch == topology_epoch(w->cluster->topology))
		check_marks(w, courier);
	lock_take(&f->lock);
	if (topology_epoch(w->cluster->topology) == f->epoch && (courier = courier_of(w)) != NULL) {
		ranges_forget_doubted(w);
		for (unsigned i = 0; i < courier->count; i++) {
			const bool is_served =
			    courier->parcels[i].shared.count > 0 && follow_has_lease(w);

			courier->parcels[i].courier = courier;
			if (is_served)
				serve_replica(w, &courier->parcels[i], i);
			f->parcels[i].is_ready =
			    !is_served || f->parcels[i].is_informed || is_lost(w, i);
		}
	}
	lock_release(&f->lock);
}

/* ---------------------------------------------------------------- all workers */

static void
confirm(struct worker *w, unsigned node)
{
	struct region_follow *f = follow_of(w);
	struct parcel_wait *wait = &w->region->follow->parcels[node];
	const uint64_t serial = load_acquire(&f->parcels[node].serial);

	if (serial == 0)
		return;
	if (serial != wait->serial)
		*wait =
		    (struct parcel_wait){serial, replicate_position(w->cluster->replicate), false};
	if (wait->is_confirmed || !replicate_has_acked(w->cluster->replicate, node, wait->position))
		return;
	lock_take(&f->lock);
	if (topology_epoch(w->cluster->topology) == f->epoch && f->parcels[node].serial == serial) {
		wait->is_confirmed = true;
		f->parcels[node].missing--;
	}
	lock_release(&f->lock);
}

void
replicas_tick(struct worker *w)
{
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++)
		confirm(w, i);
	if (w->id == 0)
		serve_replicas(w);
}

void
replicas_tell_flushed(struct worker *w, const struct followed_pool *pool,
    const struct followed_source *source, uint64_t time)
{
	struct follow_news news = news_of(pool, source);
	struct buffer body = {0};

	if (w->cluster == NULL)
		return;
	news.times = (struct ring_times){&(struct ring_step){RING_SPACE, time}, 1, 1};
	follow_news_write(&body, &news, 0);
	for (unsigned i = 0; i < topology_count(w->cluster->topology) && !body.failed; i++)
		if (takes_news(link_to(w, i)))
			(void)link_write(
			    link_to(w, i), FRAME_REGION, NEWS_FLUSHED, 0, buffer_bytes(&body));
	buffer_fini(&body);
}

/* ---------------------------------------------------------------- taking frames */

static struct followed_source *
find_source(struct region_follow *f, const struct follow_news *news)
{
	FOR_EACH_POOL(pool, f) {
		FOR_EACH_SOURCE(source, pool) {
			if (slice_is(news->pool, pool->settings.name) &&
			    slice_is(news->source, source->name))
				return source;
		}
	}
	return NULL;
}

static bool
read_news(struct link *l, const struct frame *frame, struct follow_news *news)
{
	return !link_outgoing(l) && link_role(l) == HANDSHAKE_PEER &&
	    follow_news_read(frame->body, news);
}

/* A time that is ahead of this node's clock may be from before the clocks were set back. */
static bool
keep(struct link *l, const struct frame *frame, struct follow_news *news)
{
	struct worker *w = link_worker(l);
	struct region_follow *f = follow_of(w);
	struct followed_source *source = find_source(f, news);
	const uint64_t highest = ring_times_highest(&news->times);
	struct ring_times ranges = {0};
	unsigned primary;
	bool is_kept;

	if (source == NULL || frame->epoch != f->epoch ||
	    topology_epoch(w->cluster->topology) != f->epoch ||
	    !topology_find_id(w->cluster->topology, link_node_id(l), &primary) ||
	    !replicate_is_current(w->cluster->replicate, primary) ||
	    highest > region_wall() + REGION_SKEW)
		return false;
	is_kept = ranges_copied_from(f, primary, &ranges) &&
	    ring_times_combine(&ranges, &news->times, &ranges, ring_time_within, NULL) &&
	    ring_times_combine(&source->kept, &source->kept, &ranges, ring_time_replaced, NULL);
	ring_times_fini(&ranges);
	if (!is_kept) /* the new times may have been lower */
		ring_times_fini(&source->kept);
	return is_kept;
}

bool
replicas_on_checkpoint(struct link *l, const struct frame *frame)
{
	struct region_follow *f = follow_of(link_worker(l));
	struct follow_news news;
	char is_kept;

	if (!read_news(l, frame, &news))
		return false;
	lock_take(&f->lock);
	is_kept = (char)keep(l, frame, &news);
	lock_release(&f->lock);
	ring_times_fini(&news.times);
	if (frame->id != 0)
		(void)link_write(l, FRAME_REPLY, FRAME_LAST, frame->id, slice_of(&is_kept, 1));
	return true;
}

bool
replicas_on_flushed(struct link *l, const struct frame *frame)
{
	struct region_follow *f = follow_of(link_worker(l));
	struct followed_source *source;
	struct follow_news news;
	uint64_t time;

	if (!read_news(l, frame, &news))
		return false;
	time = ring_times_lowest(&news.times);
	ring_times_fini(&news.times);
	lock_take(&f->lock);
	if ((source = find_source(f, &news)) != NULL && follow_has_lease(link_worker(l)) &&
	    time > source->peer_flushed && time <= region_wall() + REGION_SKEW)
		source->peer_flushed = time;
	lock_release(&f->lock);
	return true;
}

/* ---------------------------------------------------------------- planned handovers */

bool
follow_awaits_receipt(struct region *r, uint64_t epoch, unsigned node)
{
	struct region_follow *f = r->follow;
	bool awaits = false;

	if (!load_acquire(&f->is_used))
		return false;
	lock_take(&f->lock);
	FOR_EACH_POOL(pool, f) {
		awaits = f->has_served && (epoch != f->epoch || !f->parcels[node].is_ready);
	}
	lock_release(&f->lock);
	return awaits;
}

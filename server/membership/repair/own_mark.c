/* server/membership/repair/own_mark.c: see own_mark.h. */
#include "server/membership/repair/own_mark.h"

#include "base/atomics.h"
#include "cluster/agreement/map.h"
#include "server/link/link.h"
#include "server/membership/impl.h"

/* Flags of TOPOLOGY frames. Flag 1 belongs to server/link/input.c. */
enum { OWN_MARK_REPORT = 2, OWN_MARK_REMINDER = 4 };

static bool
is_marked(const struct topology *top, uint64_t node_id)
{
	unsigned index;

	return topology_find_id(top, node_id, &index) && !topology_node(top, index)->eligible;
}

/* Whether MARK is still its node's own in the epoch NOW. An operator takes a mark over by giving
 * the same topology again. */
static bool
has_lasted(struct cluster *cl, struct own_mark mark, uint64_t now)
{
	uint64_t previous = 0;

	if (mark.epoch == 0 || mark.epoch > now)
		return false;
	for (uint64_t epoch = mark.epoch; epoch <= now; epoch++) {
		struct topology *top = history_topology(&cl->history, epoch);
		bool lasts;

		if (top == NULL)
			return false;
		lasts = is_marked(top, mark.node_id) && topology_digest(top) != previous;
		previous = topology_digest(top);
		topology_free(&top);
		if (!lasts)
			return false;
	}
	return true;
}

/* Returns the peer's report, or else the oldest one. */
static struct own_mark *
place_of(struct membership_thread *t, uint64_t node_id)
{
	struct own_mark *peers = t->own_marks.peers, *oldest = peers;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		if (peers[i].node_id == node_id)
			return &peers[i];
		if (peers[i].epoch < oldest->epoch)
			oldest = &peers[i];
	}
	return oldest;
}

static void
send_message(struct link *l, uint8_t flag)
{
	const uint64_t epoch = topology_epoch(link_worker(l)->cluster->topology);

	if (link_up(l) && link_version(l) >= FRAME_VERSION_0_5)
		(void)link_write(l, FRAME_TOPOLOGY, flag, epoch, SLICE_LITERAL(""));
}

static bool
has_own_mark(const struct worker *w)
{
	const struct cluster *cl = w->cluster->cluster;

	return cl->thread != NULL && load_relaxed(&cl->thread->own_marks.is_own) &&
	    is_marked(w->cluster->topology, cl->node_id);
}

static void
remind(struct link *l)
{
	const struct cluster_worker *cw = link_worker(l)->cluster;
	struct membership_thread *t = cw->cluster->thread;
	struct own_mark mark;

	if (!is_marked(cw->topology, link_node_id(l)))
		return;
	lock_take(&t->lock);
	mark = *place_of(t, link_node_id(l));
	lock_release(&t->lock);
	if (mark.node_id == link_node_id(l) &&
	    has_lasted(cw->cluster, mark, topology_epoch(cw->topology)))
		send_message(l, OWN_MARK_REMINDER);
}

static void
report(struct link *l)
{
	send_message(l, OWN_MARK_REPORT);
}

static void
tell_peers(struct worker *w, void (*tell)(struct link *))
{
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL)
			tell(l);
	}
}

void
own_mark_link_up(struct link *l)
{
	if (link_worker(l)->cluster->cluster->thread == NULL || link_role(l) != HANDSHAKE_PEER)
		return;
	if (has_own_mark(link_worker(l)))
		report(l);
	remind(l);
}

void
own_mark_report(struct worker *w)
{
	struct membership_thread *t = w->cluster->cluster->thread;
	const uint64_t epoch = topology_epoch(w->cluster->topology);
	uint64_t inherited;

	if (t == NULL)
		return;
	inherited = load_relaxed(&t->own_marks.inherited);
	if (inherited != 0 && inherited <= epoch) {
		store_relaxed(&t->own_marks.inherited, UINT64_C(0));
		tell_peers(w, remind);
	}
	if (has_own_mark(w) && load_relaxed(&t->own_marks.reported) < epoch) {
		raise_relaxed(&t->own_marks.reported, epoch);
		tell_peers(w, report);
	}
}

static void
remember(struct membership_thread *t, struct own_mark mark)
{
	struct own_mark *place;

	lock_take(&t->lock);
	place = place_of(t, mark.node_id);
	if (mark.epoch > place->epoch)
		*place = mark;
	lock_release(&t->lock);
}

void
own_mark_inherit(
    struct membership_thread *t, const struct topology *top, const struct map_set *waiting)
{
	const uint64_t epoch = topology_epoch(top);

	ASSERT(membership_thread_is_own(t));
	for (unsigned i = 0; i < topology_count(top); i++) {
		const uint64_t node_id = topology_node(top, i)->id;

		if (!map_set_has(waiting, i))
			continue;
		if (node_id == t->cluster->node_id) {
			t->settle.marked = 0;
			raise_relaxed(&t->own_marks.reminded, epoch);
		} else {
			remember(t, (struct own_mark){node_id, epoch});
			store_relaxed(&t->own_marks.inherited, epoch);
		}
	}
}

bool
own_mark_on_frame(struct link *l, const struct frame *frame)
{
	struct membership_thread *t = link_worker(l)->cluster->cluster->thread;

	if (t == NULL || link_role(l) != HANDSHAKE_PEER)
		return false;
	if (frame->flags & OWN_MARK_REMINDER) {
		raise_relaxed(&t->own_marks.reminded, frame->id);
		return true;
	}
	if (!(frame->flags & OWN_MARK_REPORT))
		return false;
	remember(t, (struct own_mark){link_node_id(l), frame->id});
	return true;
}

bool
own_mark_take_reminder(struct membership_thread *t)
{
	const uint64_t now = topology_epoch(t->cluster->topology);
	struct own_mark mark = {t->cluster->node_id, load_relaxed(&t->own_marks.reminded)};

	ASSERT(membership_thread_is_own(t));
	/* A reminder can arrive before its topology. */
	if (mark.epoch == 0 || mark.epoch > now)
		return false;
	if (!__atomic_compare_exchange_n(
		&t->own_marks.reminded, &mark.epoch, 0, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		return false;
	return has_lasted(t->cluster, mark, now);
}

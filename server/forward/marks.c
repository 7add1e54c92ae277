/* server/forward/marks.c: see marks.h. */
#include "server/forward/marks.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "server/command/flush.h"
#include "server/core/compat.h"
#include "server/core/region_hooks.h"
#include "server/forward/flush_news.h"
#include "server/forward/impl.h"
#include "server/forward/request.h"
#include "server/forward/sync.h"
#include "server/journal/announce.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"

#define NEWS_MAX   ((size_t)32 << 10) /* bytes of one frame */
#define SWEEP_BODY 12u

/* A mark stays for so many peer timeouts after all peers have it, and at least for GRACE_MS. */
#define GRACE_TIMEOUTS 10u
#define GRACE_MS       10000u

/* ---------------------------------------------------------------- the rounds */

bool
marks_can_send(const struct link *l)
{
	return l != NULL && link_up(l) && link_role(l) == HANDSHAKE_PEER &&
	    link_version(l) >= FRAME_VERSION_REDIS;
}

bool
marks_send(struct link *l, uint8_t flag, uint64_t id, const struct store_flush_mark *mark)
{
	char body[STORE_FLUSH_MARK_MAX];
	const char *end = store_flush_mark_encode(body, mark);

	return link_write(l, FRAME_FLUSH_MARKS, flag, id, slice_of(body, (size_t)(end - body)));
}

bool
marks_send_sweep(struct link *l, uint64_t id, uint64_t ticket, uint32_t databases)
{
	const uint64_t body[] = {htole64(ticket), htole64(databases)};

	return link_write(
	    l, FRAME_FLUSH_MARKS, MARKS_FLAG_SWEEP, id, slice_of((const char *)body, SWEEP_BODY));
}

uint64_t
marks_so_far(
    struct worker *w, struct store_flush_mark mark, enum store_origin origin, uint64_t limit)
{
	command_will_mark(w, mark.database);
	server_tell_regions(w->server, &mark, FLUSH_STEP_BEGINS);
	journal_announce_mark(w->server->journal, mark.database, mark.prefix);
	mark.seqno = store_flush_prefix_now(w->store, mark.database, mark.prefix, origin, limit);
	server_tell_regions(w->server, &mark, FLUSH_STEP_DONE);
	return mark.seqno;
}

bool
marks_set(struct worker *w, const struct store_flush_mark *mark, enum store_origin origin)
{
	server_tell_regions(w->server, mark, FLUSH_STEP_BEGINS);
	(void)store_flush_prefix(w->store, mark, origin);
	journal_announce_end(w->server->journal, mark, mark->seqno);
	server_tell_regions(w->server, mark, FLUSH_STEP_DONE);
	counter_add(w, cmd_flush_prefix, 1);
	return !flush_is_ahead(w, mark->seqno);
}

/* ---------------------------------------------------------------- taking frames */

static void
reply(struct link *l, const struct frame *frame, uint8_t flags, uint64_t number)
{
	const uint64_t bytes = htole64(number);
	const struct slice body = {(const char *)&bytes, sizeof(bytes)};

	if (frame->id != 0 &&
	    (frame->flags != FLUSH_FLAG_TELL || flags != 0 || !sync_defer_flush(l, frame, body)))
		(void)link_write(l, FRAME_REPLY, FRAME_LAST | flags, frame->id, body);
}

/* As in flush_all, a first round that was stuck in a partition must not remove later writes. */
static void
take_round(struct link *l, const struct frame *frame)
{
	struct worker *w = link_worker(l);
	struct slice body = frame->body;
	struct store_flush_mark mark;
	char why[COMPAT_WHY_MAX];
	uint8_t flags = 0;

	ASSERT(store_flush_mark_decode(&mark, &body));
	(void)compat_permits(w, COMPAT_WRITES, why);
	if (frame->flags == FLUSH_FLAG_TELL)
		flags = marks_set(w, &mark, STORE_FROM_PEER) ? 0 : FORWARD_REFUSES;
	else if (!flush_is_outdated(mark.seqno, store_seqno(w->store)))
		(void)marks_so_far(w, mark, STORE_FROM_PEER, flush_reach(mark.seqno));
	reply(l, frame, flags, flush_highest(w));
}

/* A flush is confirmed without a node that has no keys. One without a lease may have lost its keys. */
static bool
may_have_missed_rounds(const struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;

	return cw->self == CLUSTER_NOT_LISTED || !topology_node(cw->topology, cw->self)->eligible ||
	    cw->standing != CLUSTER_ANSWERS || worker_lease_has_ended(w);
}

/* A frame without an id is the first of its link, and has the marks from while that was down. A node
 * that is still unreachable may have sent the rounds too. */
static void
take_news(struct link *l, const struct frame *frame)
{
	struct worker *w = link_worker(l);
	unsigned node;
	const bool was_away =
	    may_have_missed_rounds(w) && (frame->id == 0 || flush_find_unreachable(w, &node));
	struct slice body = frame->body;
	struct store_flush_mark mark;

	while (store_flush_mark_decode(&mark, &body)) {
		if (store_flush_prefix(w->store, &mark, STORE_FROM_PEER))
			server_tell_regions(w->server, &mark, FLUSH_STEP_HEARD);
		if (was_away)
			server_tell_regions(w->server, &mark, FLUSH_STEP_MISSED);
	}
	reply(l, frame, 0, store_seqno(w->store));
}

/* Every node passes each mark on, so most marks are known and must not invalidate anything. */
static bool
take_marks(struct link *l, const struct frame *frame)
{
	const bool is_round = frame->flags != MARKS_FLAG_NEWS;
	struct slice body = frame->body;
	struct store_flush_mark mark;
	bool removes = is_round;
	unsigned count = 0;

	for (; store_flush_mark_decode(&mark, &body); count++)
		removes = removes || store_flush_mark_is_news(link_worker(l)->store, &mark);
	if (body.len > 0 || (is_round && count != 1))
		return false;
	flush_gate_pass(l, frame, removes, is_round ? take_round : take_news);
	return true;
}

static bool
take_sweep(struct link *l, const struct frame *frame)
{
	struct store *st = link_worker(l)->store;
	uint64_t body[2] = {0}, ticket;

	if (frame->body.len != SWEEP_BODY)
		return false;
	memcpy(body, frame->body.ptr, SWEEP_BODY);
	if ((ticket = le64toh(body[0])) == 0)
		ticket = store_sweep_begin(st, (uint32_t)le64toh(body[1]));
	reply(l, frame, 0, store_sweep(st, ticket) ? 0 : ticket);
	return true;
}

bool
forward_on_flush_marks(struct link *l, const struct frame *frame)
{
	if (link_outgoing(l) && (frame->flags != MARKS_FLAG_NEWS || frame->id != 0))
		return false;
	switch (frame->flags) {
	case FLUSH_FLAG_ASK:
	case FLUSH_FLAG_TELL:
	case MARKS_FLAG_NEWS:
		return take_marks(l, frame);
	case MARKS_FLAG_SWEEP:
		return take_sweep(l, frame);
	default:
		return false;
	}
}

/* ---------------------------------------------------------------- sending news */

struct news {
	char *at;
	const char *end;
	bool is_for_old_peer;
};

static bool
add_to_news(void *context, const struct store_flush_mark *mark)
{
	struct news *news = context;

	if (news->is_for_old_peer && key_db_is_high(mark->database))
		return true;
	if (news->end - news->at < STORE_FLUSH_MARK_MAX)
		return false;
	news->at = store_flush_mark_encode(news->at, mark);
	return true;
}

/* Sends one frame with marks behind *SERIAL, and advances that. False if L takes none. */
static bool
send_news(struct link *l, uint64_t id, uint64_t *serial)
{
	char *body = link_frame(l, NEWS_MAX);
	struct news news;

	if (body == NULL)
		return false;
	news = (struct news){body, body + NEWS_MAX, link_version(l) < FRAME_VERSION_0_5};
	*serial = store_visit_flush_marks(link_worker(l)->store, *serial, add_to_news, &news);
	link_frame_end(l, FRAME_FLUSH_MARKS, MARKS_FLAG_NEWS, id, news.at);
	return true;
}

static uint64_t
receipt_of(const struct link *l)
{
	return flush_plan_receipt(&link_worker(l)->cluster->cluster->flush, link_incarnation(l));
}

/* A receipt comes on the link of worker 0, so the rounds of its marks may have missed L. A node without
 * keys has to hear of that, because its region log would lack those flushes: see take_news. */
static bool
needs_all_marks(const struct link *l)
{
	const struct worker *w = link_worker(l);
	unsigned node;

	return w->server->settings->region != NULL &&
	    !(topology_find_id(w->cluster->topology, link_node_id(l), &node) &&
		topology_node(w->cluster->topology, node)->eligible);
}

void
forward_send_marks(struct link *l)
{
	const struct store_flush_stats marks = store_flush_stats(link_worker(l)->store);

	if (marks.marks == 0 || !marks_can_send(l))
		return;
	for (uint64_t serial = needs_all_marks(l) ? 0 : receipt_of(l); serial < marks.serial;) {
		if (!send_news(l, 0, &serial)) {
			link_break(l, "cannot send the flush marks: the link's output is full");
			return;
		}
	}
}

/* ---------------------------------------------------------------- receipts, in worker 0 */

/* The news that is on its way to one node. */
struct delivery {
	struct pending_call call;
	struct flush_plan *plan;
	unsigned node;
	uint64_t incarnation, serial;
};

struct marks_courier {
	uint64_t ripening, since; /* all peers have had the marks up to RIPENING since then */
	struct delivery deliveries[TOPOLOGY_NODES_MAX]; /* by node */
};

static void
on_receipt(struct pending_call *call, uint8_t flags UNUSED, struct slice body UNUSED, bool last)
{
	const struct delivery *d = (struct delivery *)call;

	if (last)
		flush_plan_note_receipt(d->plan, d->node, d->incarnation, d->serial);
}

/* The next tick sends the marks again. */
static void
on_failure(struct pending_call *call UNUSED, enum link_failure why UNUSED)
{
}

static const struct pending_call_kind delivery_kind = {.reply = on_receipt, .fail = on_failure};

static void
deliver(struct delivery *d, struct link *l, unsigned node, uint64_t receipt)
{
	uint64_t id;

	*d = (struct delivery){{.kind = &delivery_kind}, &link_worker(l)->cluster->cluster->flush,
	    node, link_incarnation(l), receipt};
	if ((id = link_expect(l, &d->call)) != 0 && !send_news(l, id, &d->serial))
		link_cancel(&d->call);
}

/* Returns the serial number up to which NODE has the marks. A node that is down may return from an
 * older file, so it counts as having none. */
static uint64_t
keep_informed(struct worker *w, unsigned node, uint64_t serial)
{
	struct delivery *d = &w->cluster->forward->courier->deliveries[node];
	struct link *l = link_to(w, node);
	uint64_t receipt;

	if (!marks_can_send(l))
		return 0;
	receipt = receipt_of(l);
	if (receipt < serial && d->call.link == NULL)
		deliver(d, l, node, receipt);
	return receipt;
}

static void
release_ripe(struct worker *w, uint64_t known)
{
	struct marks_courier *courier = w->cluster->forward->courier;
	const uint64_t grace = GRACE_TIMEOUTS * (uint64_t)w->server->settings->peer_timeout;

	if (courier->ripening != 0 && known >= courier->ripening) {
		if (link_now(w) - courier->since < (grace > GRACE_MS ? grace : GRACE_MS))
			return;
		store_release_flush_marks(w->store, courier->ripening);
	}
	courier->ripening = known;
	courier->since = link_now(w);
}

void
marks_tick(struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;
	const struct store_flush_stats marks = store_flush_stats(w->store);
	const bool is_crowded = marks.marks > STORE_FLUSH_MARKS_MAX / 2;
	uint64_t known = marks.serial;

	if (w->id != 0 || marks.marks == 0)
		return;
	if (cw->forward->courier == NULL &&
	    (cw->forward->courier = calloc(1, sizeof(struct marks_courier))) == NULL)
		return;
	for (unsigned i = 0; i < topology_count(cw->topology); i++) {
		const struct topology_node *node = topology_node(cw->topology, i);
		const uint64_t receipt = i == cw->self ? known : keep_informed(w, i, marks.serial);

		if (receipt >= known || node->witness)
			continue;
		if (node->eligible || !is_crowded)
			known = receipt;
		else
			replicate_leave_behind(cw->cluster->replicate, node->id);
	}
	release_ripe(w, known);
}

void
marks_free(struct worker *w)
{
	struct marks_courier *courier = w->cluster->forward->courier;

	for (unsigned i = 0; courier != NULL && i < TOPOLOGY_NODES_MAX; i++)
		link_cancel(&courier->deliveries[i].call);
	free(courier);
	w->cluster->forward->courier = NULL;
}

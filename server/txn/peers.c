/* server/txn/peers.c: the branches and watches that other nodes have begun here, by link and number.
 *
 * Both end with their link. A branch also ends when its coordinator has been silent for the peer
 * timeout, and later messages get the verdict EXPIRED. A branch that has begun the steps of a message
 * executes them all.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "server/command/delivery.h"
#include "server/forward/answer.h"
#include "server/forward/locked.h"
#include "server/forward/sync.h"
#include "server/link/write_tracking.h"
#include "server/replicate/wait.h"
#include "server/settings/settings.h"
#include "server/txn/impl.h"

/* Bytes of one message, beyond the size of the largest item. Front ends allow far less. */
#define MESSAGE_MAX ((size_t)1 << 30)

struct peer_branch {
	struct branch branch; /* the first member */
	LIST_ENTRY(peer_branch) chain, all;
	struct link *link; /* NULL: nobody waits for it, and it is in no chain */
	size_t capacity;   /* of its buffer, which is from the worker's pool */
	uint64_t number;
	struct buffer message; /* as far as it has come */
	uint64_t id;           /* of the answer that it owes */
	struct outq replies;   /* for that answer */
	uint16_t credit;       /* for its first piece */
	struct txn_share share;
	uint64_t heard, told; /* when the coordinator last sent or got a frame, as link_now */
};

struct peer_watch {
	struct watch_set set;
	struct txn_watch *hosted; /* for a sidecar, in place of SET */
	LIST_ENTRY(peer_watch) chain;
	struct link *link;
	uint64_t number;
};

static struct txn_worker *
part_of(const struct link *l)
{
	return link_worker(l)->cluster->txn;
}

/* ---------------------------------------------------------------- watches */

static struct peer_watch *
watch_find(const struct link *l, uint64_t number)
{
	struct peer_watch *watch;

	LIST_FOREACH(watch, &part_of(l)->watches[number % TXN_CHAINS], chain)
		if (watch->link == l && watch->number == number)
			return watch;
	return NULL;
}

static void
watch_free(struct peer_watch *watch)
{
	LIST_REMOVE(watch, chain);
	watch_set_clear(link_worker(watch->link), &watch->set);
	txn_watch_free(&watch->hosted);
	free(watch);
}

static struct peer_watch *
watch_lookup(struct branch *b, uint64_t number, bool create)
{
	struct link *l = ((struct peer_branch *)b)->link;
	struct peer_watch *watch = l != NULL ? watch_find(l, number) : NULL;

	if (watch == NULL && l != NULL && create && (watch = calloc(1, sizeof(*watch))) != NULL) {
		watch->link = l;
		watch->number = number;
		LIST_INSERT_HEAD(&part_of(l)->watches[number % TXN_CHAINS], watch, chain);
	}
	return watch;
}

static struct watch_set *
watch_of(struct branch *b, uint64_t number, bool create)
{
	struct peer_watch *watch = watch_lookup(b, number, create);

	return watch != NULL ? &watch->set : NULL;
}

static struct txn_watch **
hosted_watch_of(struct branch *b, uint64_t number, bool create)
{
	struct peer_watch *watch = watch_lookup(b, number, create);

	return watch != NULL ? &watch->hosted : NULL;
}

/* ---------------------------------------------------------------- branches */

static struct peer_branch *
branch_find(const struct link *l, uint64_t number)
{
	struct peer_branch *pb;

	LIST_FOREACH(pb, &part_of(l)->peers[number % TXN_CHAINS], chain)
		if (pb->link == l && pb->number == number)
			return pb;
	return NULL;
}

static void
branch_free(struct peer_branch *pb)
{
	if (pb->link != NULL)
		LIST_REMOVE(pb, chain);
	LIST_REMOVE(pb, all);
	branch_fini(&pb->branch);
	buffer_fini(&pb->message);
	outq_clear(&pb->replies, &pb->branch.worker->source);
	txn_share_clear(&pb->share);
	pool_release(&pb->branch.worker->pool, (char *)pb, pb->capacity);
}

/* The coordinator of PB is gone, or has given up. */
static void
branch_drop(struct peer_branch *pb)
{
	if (pb->branch.state != BRANCH_RUNNING && pb->branch.state != BRANCH_HOSTING) {
		branch_free(pb);
		return;
	}
	LIST_REMOVE(pb, chain);
	pb->link = NULL;
	if (pb->branch.hosted != NULL)
		txn_abandon(pb->branch.hosted);
}

static void
send_verdict(struct link *l, uint64_t id, enum verdict verdict)
{
	const char byte = (char)verdict;

	(void)link_write(l, FRAME_REPLY, FRAME_LAST, id, slice_of(&byte, 1));
}

/* The last answer waits for replicas and the disk, and the keys are free by then. */
static void
send_replies(struct peer_branch *pb, enum verdict verdict)
{
	const char ok = (char)verdict;
	const struct slice head = slice_of(&ok, !pb->branch.is_forwarded);
	const struct frame request = {.id = pb->id, .credit = pb->credit};
	struct branch *b = &pb->branch;
	struct conn *v = b->conn;

	outq_clear(&v->out, &b->worker->source);
	v->out = pb->replies;
	v->out.is_prompt = !b->is_forwarded;
	v->out.is_kept = b->has_popped;
	outq_init(&pb->replies);
	replicate_track_link(pb->link);
	if (sync_is_on(b->worker) && b->state == BRANCH_OVER && b->writes) {
		sync_mark_since(b->worker, b->position);
		if (b->asked & ASK_POPS)
			sync_mark_pop(b->worker);
		if (sync_defer(pb->link, &request, head, v))
			return;
	}
	reply_from(pb->link, pb->id, head, v, pb->credit);
}

static void
on_answered(struct branch *b, enum verdict verdict)
{
	struct peer_branch *pb = (struct peer_branch *)b;

	pb->heard = link_now(b->worker);
	if (b->has_popped && (pb->link == NULL || !link_up(pb->link)))
		delivery_fail(b->worker, DELIVERY_LINK);
	if (pb->link != NULL && link_up(pb->link) &&
	    (verdict == VERDICT_OK || verdict == VERDICT_SPREAD))
		send_replies(pb, verdict);
	else if (pb->link != NULL && b->is_forwarded &&
	    (verdict == VERDICT_MOVED || (verdict == VERDICT_CUT_SHORT && !b->writes)))
		reply_flags(pb->link, pb->id, FRAME_NOT_MINE);
	else if (pb->link != NULL)
		send_verdict(pb->link, pb->id, verdict);
	if (pb->link == NULL || b->state == BRANCH_OVER)
		branch_free(pb);
}

static void
on_running(struct branch *b)
{
	struct link *l = ((struct peer_branch *)b)->link;

	if (l != NULL && link_up(l))
		replicate_track_link(l);
}

static struct conn *
guest_of(struct branch *b)
{
	struct link *l = ((struct peer_branch *)b)->link;

	return l != NULL ? write_tracking_guest(l) : NULL;
}

static char *
extend_replies(struct branch *b, size_t n)
{
	struct outq *replies = &((struct peer_branch *)b)->replies;
	char *p = outq_reserve(replies, &b->worker->source, n);

	if (p != NULL)
		outq_commit(replies, p + n);
	return p;
}

/* Other primaries may have written, even if this one has not, or has only a guard. */
static bool
has_written(const struct branch *b)
{
	return b->writes || b->guards_writes;
}

static void
describe(const struct branch *b, char name[TXN_NAME_MAX])
{
	const struct link *l = ((const struct peer_branch *)b)->link;
	const struct slice node = txn_node_name(b->worker, l != NULL ? link_node_id(l) : 0);

	(void)snprintf(name, TXN_NAME_MAX, "a transaction or script of %s%.*s",
	    node.len > 0 ? "node " : "another node", (int)node.len, node.ptr);
}

static struct peer_branch *
branch_new(struct link *l, uint64_t number)
{
	static const struct branch_ops ops = {.running = on_running,
	    .watch = watch_of,
	    .hosted_watch = hosted_watch_of,
	    .guest = guest_of,
	    .extend = extend_replies,
	    .has_written = has_written,
	    .describe = describe,
	    .answered = on_answered};
	struct peer_branch *pb;
	size_t capacity;

	if (answerer_make(l) == NULL ||
	    (pb = (void *)pool_take(&link_worker(l)->pool, sizeof(*pb), &capacity)) == NULL)
		return NULL;
	*pb = (struct peer_branch){.capacity = capacity};
	branch_init(&pb->branch, link_worker(l), &ops, &pb->share);
	outq_init(&pb->replies);
	pb->branch.sidecar = link_role(l) == HANDSHAKE_SIDECAR ? l : NULL;
	pb->branch.is_for_older = link_version(l) < FRAME_VERSION_0_6;
	pb->link = l;
	pb->branch.wait.claim.pipeline = l;
	pb->number = number;
	LIST_INSERT_HEAD(&part_of(l)->peers[number % TXN_CHAINS], pb, chain);
	LIST_INSERT_HEAD(&part_of(l)->all_peers, pb, all);
	return pb;
}

static bool
owes_answer(const struct peer_branch *pb)
{
	return pb->branch.state == BRANCH_WAITING || pb->branch.state == BRANCH_RUNNING ||
	    pb->branch.state == BRANCH_HOSTING;
}

/* ---------------------------------------------------------------- frames */

/* BYTES are the part of a message that FRAME has. */
static bool
take_bytes(struct peer_branch *pb, const struct frame *frame, struct slice bytes)
{
	struct worker *w = pb->branch.worker;

	pb->heard = link_now(w);
	if ((frame->flags & TXN_MORE) && bytes.len == 0)
		return true;
	if (owes_answer(pb) || pb->message.len > MESSAGE_MAX + store_item_max(w->store))
		return false;
	buffer_append(&pb->message, bytes);
	if (frame->flags & TXN_MORE)
		return true;
	if (pb->branch.sidecar != NULL && !(frame->flags & ASK_END))
		return false; /* it would hold locks */
	txn_share_clear(&pb->share);
	pb->id = frame->id;
	pb->credit = frame->credit;
	pb->told = pb->heard;
	if (load_relaxed(&w->cluster->cluster->settled))
		return branch_take(&pb->branch, frame->flags & ASK_ANY, &pb->message);
	send_verdict(pb->link, frame->id, VERDICT_MOVED);
	branch_free(pb);
	return true;
}

bool
txn_on_frame(struct link *l, const struct frame *frame)
{
	struct slice bytes = frame->body;
	struct peer_branch *pb;
	struct peer_watch *watch;
	uint64_t number;

	if (link_role(l) == HANDSHAKE_OPERATOR || !slice_take_u64(&bytes, &number))
		return false;
	if ((frame->flags & TXN_UNWATCH) && frame->id == 0) {
		if ((watch = watch_find(l, number)) != NULL)
			watch_free(watch);
		return true;
	}
	if (frame->flags == TXN_RELEASE && number == TXN_DRAINS &&
	    link_role(l) != HANDSHAKE_SIDECAR)
		txn_hold_wide(link_worker(l));
	pb = branch_find(l, number);
	if (frame->flags == TXN_ANNOUNCES)
		return pb == NULL || branch_announce(&pb->branch, bytes);
	if (pb != NULL && (frame->flags & (TXN_RELEASE | TXN_BEGINS)))
		branch_drop(pb);
	if (frame->flags & TXN_RELEASE)
		return true;
	if (frame->flags & TXN_BEGINS)
		pb = branch_new(l, number);
	if (pb != NULL)
		return take_bytes(pb, frame, bytes);
	if (!(frame->flags & TXN_MORE))
		send_verdict(l, frame->id, VERDICT_EXPIRED);
	return true;
}

/* ---------------------------------------------------------------- forwarded transactions */

void
txn_forwarded_add_key(struct txn_forwarded *f, struct slice name, bool writes)
{
	const char head[] = {
	    (char)(!writes ? 0 : USE_WRITES | (f->needs_room ? USE_ADDS : 0)), (char)name.len};

	buffer_append(&f->keys, slice_of(head, sizeof(head)));
	buffer_append(&f->keys, name);
}

/* Its number is none that a coordinator reaches. */
void
txn_forwarded_start(struct txn_forwarded *f, struct link *l, const struct frame *request)
{
	struct peer_branch *pb = branch_new(l, request->id | UINT64_C(1) << 63);
	char origin[ORIGIN_MAX];

	if (pb == NULL) {
		send_verdict(l, request->id, VERDICT_NO_MEMORY);
	} else {
		pb->branch.is_forwarded = true;
		pb->id = request->id;
		pb->credit = request->credit;
		pb->told = pb->heard = link_now(link_worker(l));
		outq_append_slice(&pb->replies, &link_worker(l)->source, f->head);
		buffer_append(&pb->message, slice_of(origin, origin_write(f->conn, origin)));
		buffer_append_u64(&pb->message, 0);
		buffer_append_counted(&pb->message, buffer_bytes(&f->keys));
		buffer_append(&pb->message, buffer_bytes(&f->steps));
		pb->message.failed |= f->keys.failed || f->steps.failed || pb->replies.broken;
		if (!branch_take(&pb->branch, ASK_WAIT | ASK_END, &pb->message))
			panic("a forwarded transaction has a malformed message");
	}
	buffer_fini(&f->keys);
	buffer_fini(&f->steps);
}

enum outcome_kind
txn_forwarded_failure(uint8_t verdict, bool *has_run)
{
	if (verdict >= VERDICT_UNSENT || verdict_outcome((enum verdict)verdict) == OUTCOME_OK)
		verdict = VERDICT_WRONG;
	*has_run = verdict_has_run((enum verdict)verdict);
	return verdict_outcome((enum verdict)verdict);
}

/* ---------------------------------------------------------------- failures */

static void
branch_expire(struct peer_branch *pb, const char *decision)
{
	txn_log_peer(pb->link, pb->number, decision);
	counter_add(pb->branch.worker, txn_expired, pb->branch.state == BRANCH_HOLDING);
	branch_drop(pb);
}

void
txn_link_closed(struct link *l)
{
	struct txn_worker *tw = part_of(l);
	struct peer_branch *pb, *next;
	struct peer_watch *watch, *rest;

	for (pb = LIST_FIRST(&tw->all_peers); pb != NULL; pb = next) {
		next = LIST_NEXT(pb, all);
		if (pb->link == l)
			branch_expire(pb, "dropped: its link has closed");
	}
	for (unsigned i = 0; i < TXN_CHAINS; i++)
		for (watch = LIST_FIRST(&tw->watches[i]); watch != NULL; watch = rest) {
			rest = LIST_NEXT(watch, chain);
			if (watch->link == l)
				watch_free(watch);
		}
}

/* An empty piece of the answer renews the deadline of the coordinator's call. */
void
peer_branches_tick(struct worker *w)
{
	const uint64_t now = link_now(w);
	struct peer_branch *pb, *next;

	for (pb = LIST_FIRST(&w->cluster->txn->all_peers); pb != NULL; pb = next) {
		next = LIST_NEXT(pb, all);
		if (!owes_answer(pb) && now - pb->heard >= w->server->settings->peer_timeout) {
			branch_expire(pb, "dropped: its coordinator is silent");
		} else if (owes_answer(pb) && pb->link != NULL &&
		    now - pb->told >= locked_heartbeat_ms(w)) {
			pb->told = now;
			(void)link_write(pb->link, FRAME_REPLY, 0, pb->id, SLICE_LITERAL(""));
		}
	}
}

void
peer_branches_free(struct worker *w)
{
	struct peer_branch *pb, *next;

	for (pb = LIST_FIRST(&w->cluster->txn->all_peers); pb != NULL; pb = next) {
		next = LIST_NEXT(pb, all);
		branch_free(pb);
	}
}

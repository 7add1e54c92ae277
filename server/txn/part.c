/* server/txn/part.c: the coordinator's side of a part: which keys it has, and how its messages reach
 * the branch over a link. local.c has a branch on this node. */
#include <endian.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/monotonic.h"
#include "base/progress.h"
#include "server/forward/request.h"
#include "server/forward/route.h"
#include "server/link/write_tracking.h"
#include "server/replicate/written_pools.h"
#include "server/txn/impl.h"

#define ROUTE_WORK 128u /* for each key, as progress */

/* A long message waits while its link has more than this to send. */
#define UNSENT_MAX ((size_t)8 << 20)

/* A long answer comes in pieces of so many KiB, so that other replies on its link can pass. */
#define ANSWER_CREDIT 128u

#define NUMBER_SIZE sizeof(uint64_t)

/* ---------------------------------------------------------------- links */

/* NULL unless the link is up. */
static struct link *
link_of(struct worker *w, uint64_t node_id)
{
	struct link *l = NULL;
	unsigned node;

	if (topology_find_id(w->cluster->topology, node_id, &node))
		l = link_to(w, node);
	return l != NULL && link_up(l) ? l : NULL;
}

/* NULL unless it is the connection on which the branch of P has begun. */
static struct link *
link_of_branch(const struct part *p)
{
	struct link *l = link_of(p->txn->worker, p->node_id);

	return l != NULL && link_generation(l) == p->generation ? l : NULL;
}

struct slice
txn_node_name(struct worker *w, uint64_t node_id)
{
	const struct forward_name *name = NULL;
	unsigned node;

	if (w->cluster != NULL && topology_find_id(w->cluster->topology, node_id, &node))
		name = forward_name_of(w, node);
	return name != NULL ? forward_name_text(name) : SLICE_LITERAL("");
}

static bool
write_frame(struct link *l, unsigned flags, uint64_t id, uint64_t number, struct slice bytes)
{
	char *p = link_frame(l, NUMBER_SIZE + bytes.len);

	if (p == NULL)
		return false;
	number = htole64(number);
	p = mempcpy(mempcpy(p, &number, NUMBER_SIZE), bytes.ptr, bytes.len);
	link_frame_end_credit(l, FRAME_TXN, (uint8_t)flags, id, id != 0 ? ANSWER_CREDIT : 0, p);
	return true;
}

void
txn_tell(struct worker *w, uint64_t node_id, unsigned flags, uint64_t number)
{
	struct link *l = link_of(w, node_id);

	if (l != NULL && link_version(l) >= FRAME_VERSION_REDIS)
		(void)write_frame(l, flags, 0, number, SLICE_LITERAL(""));
}

bool
part_is_linked(const struct part *p)
{
	return p->is_here || link_of_branch(p) != NULL;
}

unsigned
part_link_version(const struct part *p)
{
	const struct link *l = link_of_branch(p);

	return l != NULL ? link_version(l) : 0;
}

void
part_tell(const struct part *p, unsigned flags, struct slice body)
{
	struct link *l = link_of_branch(p);

	if (l != NULL)
		(void)write_frame(l, flags, 0, p->txn->number, body);
}

void
part_keep(const struct part *p)
{
	if (p->holds && !p->is_here)
		txn_tell(p->txn->worker, p->node_id, TXN_MORE, p->txn->number);
}

/* ---------------------------------------------------------------- dividing the keys */

/* Why NODE, which is not this one, cannot be asked now. As for any write, nothing is sent to a
 * silent node that another one may soon replace. */
static enum outcome_kind
node_refusal(const struct txn *t, unsigned node, bool *retry)
{
	struct worker *w = t->worker;
	const struct link *l = link_to(w, node);

	*retry = false;
	if (l == NULL || !link_up(l)) {
		*retry = forward_node_awaited(w, node, t->times.deadline) != 0;
		return OUTCOME_PEER_DOWN;
	}
	if (link_version(l) < FRAME_VERSION_REDIS)
		return OUTCOME_PEER_TOO_OLD;
	*retry = !link_answers(l) && (w->cluster->votes || link_retires(l));
	return *retry ? OUTCOME_PEER_DOWN : OUTCOME_OK;
}

static struct txn_key *
keys_of(const struct txn *t, size_t *count)
{
	*count = t->keys.len / sizeof(struct txn_key);
	return (void *)t->keys.data;
}

/* Sets the PART of each key to its primary's index, and marks that in USED. */
static enum outcome_kind
route_keys(struct txn *t, size_t from, bool used[TOPOLOGY_NODES_MAX], bool *retry)
{
	struct worker *w = t->worker;
	const struct topology *topology = w->cluster->topology;
	size_t count;
	struct txn_key *keys = keys_of(t, &count);

	for (size_t i = from; i < count; i++) {
		struct store_key key = store_key(w->store, t->names.data + keys[i].at, keys[i].len);
		const int found = route(w, &key, false);
		const unsigned node = found == ROUTE_LOCAL ? w->cluster->self : (unsigned)found;
		const bool exists = node < topology_count(topology);
		enum outcome_kind refusal = OUTCOME_OK;

		if (t->parts != NULL && keys[i].state == KEY_HELD)
			continue;
		progress_add(ROUTE_WORK);
		if (found != ROUTE_LOCAL && (!exists || !used[node]))
			refusal = node_refusal(t, node, retry);
		if (refusal != OUTCOME_OK) {
			t->failure.why.peer =
			    txn_node_name(w, exists ? topology_node(topology, node)->id : 0);
			return refusal;
		}
		used[node] = true;
		keys[i].part = (uint16_t)node;
	}
	return OUTCOME_OK;
}

/* Makes a part for each node in USED, in the order of node ids, and notes its number in PARTS. */
static void
order_parts(struct txn *t, const bool *used, uint16_t *parts)
{
	const struct cluster_worker *cw = t->worker->cluster;
	const unsigned nodes = (unsigned)topology_count(cw->topology);

	for (unsigned i = 0; i < nodes; i++) {
		const uint64_t id = topology_node(cw->topology, i)->id;

		if (!used[i])
			continue;
		parts[i] = 0;
		for (unsigned j = 0; j < nodes; j++)
			if (used[j] && topology_node(cw->topology, j)->id < id)
				parts[i]++;
		t->parts[parts[i]] =
		    (struct part){.txn = t, .is_here = i == cw->self, .node_id = id};
	}
}

bool
parts_allocate(struct txn *t, unsigned n, bool may_grow)
{
	const struct cluster_worker *cw = t->worker->cluster;

	t->part_room =
	    may_grow && cw != NULL ? (unsigned)topology_count(cw->topology) + 1 : MAX(n, 1);
	t->parts = &t->only_part;
	if (t->part_room > 1)
		t->parts = (void *)pool_take(
		    &t->worker->pool, t->part_room * sizeof(t->parts[0]), &t->parts_capacity);
	if (t->parts == NULL)
		return false;
	t->part_count = n;
	t->locked = txn_key_count(t);
	return true;
}

/* WAIT could not follow a host to further nodes. */
bool
parts_suit_one_peer(const struct txn *t, unsigned n, bool has_own)
{
	return t->kind == KIND_INTERACTIVE && t->host == NULL && !t->options.stays &&
	    !t->failure.was_declined && n == 1 && !has_own && !txn_may_spread(t);
}

enum outcome_kind
parts_make(struct txn *t, bool *retry)
{
	const bool alone = t->worker->cluster == NULL;
	bool used[TOPOLOGY_NODES_MAX] = {false};
	uint16_t parts[TOPOLOGY_NODES_MAX] = {0};
	const enum outcome_kind refusal = alone ? OUTCOME_OK : route_keys(t, 0, used, retry);
	unsigned n = alone && t->keys.len > 0;
	bool has_own;
	size_t count;
	struct txn_key *keys = keys_of(t, &count);

	if (refusal != OUTCOME_OK)
		return refusal;
	for (unsigned i = 0; !alone && i < topology_count(t->worker->cluster->topology); i++)
		n += used[i];
	*retry = false;
	has_own = alone ||
	    (t->worker->cluster->self != CLUSTER_NOT_LISTED && used[t->worker->cluster->self]);
	if (!parts_allocate(
		t, n, t->kind == KIND_INTERACTIVE && !parts_suit_one_peer(t, n, has_own)))
		return OUTCOME_NO_MEMORY;
	if (alone || n == 0)
		t->parts[0] = (struct part){.txn = t, .is_here = true};
	else
		order_parts(t, used, parts);
	for (size_t i = 0; i < count; i++) {
		keys[i].part = parts[keys[i].part];
		t->parts[keys[i].part].writes |= keys[i].use & USE_WRITES;
	}
	return OUTCOME_OK;
}

/* A watch stays with the host of its first keys. If that node is out of reach, another one is asked,
 * which finds the watch incomplete. */
static uint64_t
host_of(const struct txn *t)
{
	const uint64_t first = t->parts[txn_key_at(t, 0)->part].node_id;
	struct txn_watch *watch = t->watch;

	if (watch == NULL)
		return first;
	if (t->kind == KIND_LOOSE && t->watch_place == 0) {
		if (watch->host_id != 0)
			txn_tell(t->worker, watch->host_id, TXN_UNWATCH, watch->number);
		watch->host_id = first;
	}
	return link_of(t->worker, watch->host_id) != NULL ? watch->host_id : first;
}

bool
parts_choose_host(struct txn *t)
{
	struct part host = {.txn = t, .writes = t->options.writes_all};

	if (t->options.stays)
		t->part_count = 0;
	if (t->part_count == 0 ||
	    (t->watch == NULL && t->kind != KIND_INTERACTIVE &&
		(t->kind == KIND_LOOSE || t->part_count == 1)))
		return false;
	host.node_id = host_of(t);
	for (unsigned i = 0; i < t->part_count; i++)
		host.writes |= t->parts[i].writes;
	for (size_t i = 0; i < txn_key_count(t); i++)
		txn_key_at(t, i)->part = 0;
	t->parts[0] = host;
	t->part_count = 1;
	return true;
}

/* The part of NODE, which may be new. NULL if nodes have joined, and there is no room for it. */
static struct part *
part_of_node(struct txn *t, unsigned node)
{
	const struct cluster_worker *cw = t->worker->cluster;
	const uint64_t id = cw != NULL ? topology_node(cw->topology, node)->id : 0;
	struct part *p = t->parts;

	for (; p < t->parts + t->part_count; p++)
		if (p->node_id == id)
			return p;
	if (t->part_count == t->part_room)
		return NULL;
	*p = (struct part){.txn = t, .is_here = cw == NULL || node == cw->self, .node_id = id};
	t->part_count++;
	return p;
}

enum outcome_kind
parts_extend(struct txn *t, bool *retry)
{
	bool used[TOPOLOGY_NODES_MAX] = {false};
	const enum outcome_kind refusal =
	    t->worker->cluster == NULL ? OUTCOME_OK : route_keys(t, t->locked, used, retry);

	for (size_t i = t->locked; refusal == OUTCOME_OK && i < txn_key_count(t); i++) {
		struct txn_key *key = txn_key_at(t, i);
		struct part *p;

		if (key->state == KEY_HELD)
			continue;
		if ((p = part_of_node(t, key->part)) == NULL)
			return OUTCOME_PEER_CHANGING;
		key->part = (uint16_t)(p - t->parts);
	}
	return refusal;
}

/* Frees B, unless it is small and can become SPARE. */
static void
keep_or_free(struct buffer *spare, struct buffer *b)
{
	if (spare->data != NULL) {
		buffer_fini(b);
		return;
	}
	buffer_clear(b);
	*spare = *b;
}

void
parts_free(struct txn *t)
{
	for (unsigned i = 0; i < t->part_count; i++) {
		part_release(&t->parts[i]);
		keep_or_free(&t->kit.message, &t->parts[i].message);
		keep_or_free(&t->kit.answer, &t->parts[i].answer);
	}
	if (t->parts != &t->only_part)
		pool_release(&t->worker->pool, (char *)t->parts, t->parts_capacity);
	t->parts = NULL;
	t->part_count = 0;
	txn_share_clear(&t->share);
}

/* ---------------------------------------------------------------- the first message */

size_t
part_begin_keys(struct part *p)
{
	const struct txn *t = p->txn;
	const uint64_t none = t->options.skips_values ? WATCH_SKIPS_VALUES : 0;
	const uint64_t watch = t->role == ROLE_HOST ? t->host->watch : none;

	if (!p->holds) {
		buffer_append(&p->message, slice_of(t->origin, t->origin_len));
		buffer_append_u64(&p->message, t->watch != NULL ? t->watch->number : watch);
	}
	return buffer_begin_counted(&p->message);
}

/* An older release would apply the rules of a write to the guard. */
static bool
marks_guards(const struct part *p)
{
	const struct link *l;

	if (p->is_here || !p->txn->options.writes_all || p->txn->role == ROLE_GUEST)
		return false;
	l = link_of(p->txn->worker, p->node_id);
	return l != NULL && link_version(l) >= FRAME_VERSION_0_6;
}

void
part_write_key(struct part *part, size_t number, unsigned use)
{
	const struct txn *t = part->txn;
	const struct txn_key *key = txn_key_at(t, number);
	struct buffer *message = &part->message;
	char *p = buffer_extend(message, 2u + key->len);

	if (p == NULL)
		return;
	if ((key->use & USE_GUARD) && marks_guards(part))
		use |= USE_WRITES;
	p[0] = (char)(key->use | use | (t->scope.reach != TXN_CLOSED ? USE_OPEN : 0) |
	    (t->options.needs_room && t->round == 0 && (key->use & USE_WRITES) ? USE_ADDS : 0));
	p[1] = (char)key->len;
	memcpy(p + 2, t->names.data + key->at, key->len);
	if (key->use & (USE_WATCH | USE_CHECK))
		buffer_append_u64(message, t->watch_place + number - t->watch_from);
}

void
parts_write_keys(struct txn *t, const struct part *only, unsigned use)
{
	const unsigned first = only != NULL ? (unsigned)(only - t->parts) : 0;
	const unsigned end = only != NULL ? first + 1 : t->part_count;
	const size_t begin = t->origin_len + NUMBER_SIZE + sizeof(uint32_t); /* of the keys */
	size_t count;
	const struct txn_key *keys = keys_of(t, &count);

	if (first < end && t->parts[first].message.data == NULL &&
	    t->parts[first].answer.data == NULL && !t->parts[first].message.failed) {
		t->parts[first].message = t->kit.message;
		t->parts[first].answer = t->kit.answer;
		t->kit.message = t->kit.answer = (struct buffer){0};
	}
	for (unsigned i = first; i < end; i++)
		(void)part_begin_keys(&t->parts[i]);
	for (size_t i = 0; i < count; i++)
		if (keys[i].part >= first && keys[i].part < end)
			part_write_key(&t->parts[keys[i].part], i, use);
	for (unsigned i = first; i < end; i++)
		buffer_end_counted(&t->parts[i].message, begin);
}

/* ---------------------------------------------------------------- verdicts */

static void
stop_asking(struct part *p)
{
	if (p->is_sending)
		TAILQ_REMOVE(&p->txn->worker->cluster->txn->sending, p, entry);
	p->is_sending = false;
	link_cancel(&p->call);
	write_waiter_cancel(&p->sync);
	buffer_clear(&p->message);
	p->txn->pending -= p->asked;
	p->asked = false;
}

void
part_release(struct part *p)
{
	stop_asking(p);
	if (p->has_branch && p->is_here)
		branch_fini(&p->branch);
	else if (p->has_branch)
		txn_tell(p->txn->worker, p->node_id, TXN_RELEASE, p->txn->number);
	p->has_branch = p->holds = p->has_kit = false;
}

static bool
are_replies(struct slice replies, size_t count)
{
	struct slice reply;

	for (; count > 0; count--)
		if (!slice_take_counted(&replies, &reply))
			return false;
	return replies.len == 0;
}

/* False if the coordinator may have found VERDICT itself, so the primary may still hold the locks. */
static bool
is_from_primary(enum verdict verdict)
{
	return verdict < VERDICT_UNSENT && verdict != VERDICT_NO_MEMORY &&
	    verdict != VERDICT_REPLY_LOST;
}

void
part_conclude(struct part *p, enum verdict verdict)
{
	if (verdict == VERDICT_SPREAD && p->txn->conn != NULL)
		write_tracking_lose(
		    p->txn->conn); /* WAIT cannot ask the nodes that the host has used */
	if (verdict == VERDICT_SPREAD)
		verdict = VERDICT_OK;
	/* Release 0.3.0 answers an empty step, with an error. */
	if (verdict == VERDICT_OK && !are_replies(p->replies, p->steps) &&
	    !(p->secures && are_replies(p->replies, p->steps + 1)))
		verdict = VERDICT_WRONG;
	stop_asking(p);
	if (p->txn->times.asked_at != 0 && p->txn->pending == 0) {
		p->txn->times.waited_us += monotonic_us() - p->txn->times.asked_at;
		p->txn->times.asked_at = 0;
	}
	p->verdict = verdict;
	if (unlikely(verdict != VERDICT_OK))
		part_log_verdict(p);
	if (unlikely(verdict == VERDICT_NOT_NOW))
		p->verdict = VERDICT_MOVED;
	if (likely(verdict != VERDICT_NOT_NOW) || !(p->flags & ASK_GROW))
		p->holds = verdict == VERDICT_OK && !(p->flags & ASK_END);
	if (!p->holds && !p->is_here && is_from_primary(verdict))
		p->has_branch = false;
	if (!p->holds)
		part_release(p);
	txn_on_verdict(p->txn);
}

/* An answer that grew step by step would be copied whole in one turn. */
void
part_expect_answer(struct part *p, size_t n)
{
	if (buffer_extend(&p->answer, n) != NULL)
		p->answer.len -= n;
}

/* ---------------------------------------------------------------- a branch on another node */

static struct part *
part_of_call(struct pending_call *call)
{
	return (void *)((char *)call - offsetof(struct part, call));
}

static enum verdict
verdict_of_reply(struct part *p, uint8_t flags)
{
	if (flags & FORWARD_REFUSES)
		return flags & FORWARD_UNSYNCED ? VERDICT_NOT_SYNCED : VERDICT_NOT_REPLICATED;
	if (p->answer.failed)
		return VERDICT_REPLY_LOST;
	if (p->answer.len == 0 || (unsigned char)p->answer.data[0] >= VERDICT_UNSENT)
		return VERDICT_WRONG;
	p->replies = slice_of(p->answer.data + 1, p->answer.len - 1);
	return (enum verdict)p->answer.data[0];
}

/* Short replies need no share of the budget, so a transaction that only writes is always answered. */
static bool
has_room_for(struct part *p, size_t n)
{
	if (p->txn->options.keeps_replies)
		txn_share_overdraw(&p->txn->share, p->txn->worker->server, n);
	return p->txn->options.keeps_replies ||
	    p->answer.len + n <= 1 + p->steps * (sizeof(uint32_t) + SHORT_REPLY_MAX) ||
	    txn_share_grow_reply(&p->txn->share, p->txn->worker->server, n);
}

/* A script can write keys that this node does not know of. A program comes here in each round, so
 * it would take too long with many keys. */
static void
note_pools(const struct txn *t, const struct conn *c)
{
	enum { PROGRAM_KEYS_MAX = 64 };
	const struct quota_rules *rules = quota_rules(t->worker->store);
	const bool is_known = !t->options.writes_all &&
	    (t->kind != KIND_INTERACTIVE || txn_key_count(t) <= PROGRAM_KEYS_MAX);
	uint32_t bits = WRITTEN_POOLS_UNKNOWN;

	if (rules == NULL)
		return;
	for (size_t i = 0; is_known && i < txn_key_count(t); i++)
		if (txn_key_at(t, i)->use & USE_WRITES)
			bits |= pool_set_bit(rules, txn_key_name(t, i));
	written_pools_note(c, rules, bits);
}

static void
on_reply(struct pending_call *call, uint8_t flags, struct slice body, bool last)
{
	struct part *p = part_of_call(call);
	const struct txn *t = p->txn;
	struct conn *c = t->role == ROLE_SIDECAR_HOST ? t->host->ops->guest(t->host) : t->conn;
	const struct link *l;

	p->answer.failed = p->answer.failed || !has_room_for(p, body.len);
	buffer_append(&p->answer, body);
	if (!last)
		return;
	if (c != NULL && p->writes && p->steps > 0) {
		note_pools(t, c);
		if ((l = link_of_branch(p)) != NULL)
			write_tracking_note(c, link_write_bit(l));
		else
			write_tracking_lose(c);
	}
	part_conclude(p, verdict_of_reply(p, flags));
}

static void
on_blocked(struct pending_call *call, uint16_t left)
{
	if (part_of_call(call)->answer.len < ANSWER_CREDIT * (size_t)FRAME_CREDIT_UNIT)
		part_expect_answer(
		    part_of_call(call), (size_t)left * FRAME_CREDIT_UNIT + FRAME_BODY_MAX);
	if (!link_resume(call, ANSWER_CREDIT))
		link_break(call->link, "no room to ask for the rest of a reply");
}

static void
on_failure(struct pending_call *call, enum link_failure why)
{
	part_conclude(part_of_call(call), why == LINK_UNSENT ? VERDICT_UNSENT : VERDICT_LOST);
}

static bool
send_last(struct part *p, struct link *l, struct slice bytes)
{
	static const struct pending_call_kind kind = {
	    .reply = on_reply, .fail = on_failure, .blocked = on_blocked};
	uint64_t id;

	if (p->txn->options.keeps_replies && link_version(l) >= FRAME_VERSION_0_5)
		p->flags |= ASK_POPS;
	p->call = (struct pending_call){.kind = &kind};
	return (id = link_expect(l, &p->call)) != 0 &&
	    write_frame(l, p->flags, id, p->txn->number, bytes);
}

/* Sends as much of the message as the link should take now. False if the link is lost or full. */
static bool
send_some(struct part *p)
{
	const size_t room = FRAME_BODY_MAX - NUMBER_SIZE;
	struct link *l = link_of_branch(p);
	struct slice rest = buffer_bytes(&p->message);
	const size_t enough = p->sent + TXN_COPIED_AT_ONCE;

	if (l == NULL)
		return false;
	for (slice_advance(&rest, p->sent); rest.len > room; slice_advance(&rest, room)) {
		if (link_unsent(l) > UNSENT_MAX)
			return true;
		/* Tests play workers that have no eventfd. */
		if (p->sent >= enough && p->txn->worker->wake_fd >= 0) {
			worker_wake(p->txn->worker);
			return true;
		}
		if (!write_frame(
			l, p->flags | TXN_MORE, 0, p->txn->number, slice_of(rest.ptr, room)))
			return false;
		p->flags &= ~(unsigned)TXN_BEGINS;
		p->sent += room;
	}
	TAILQ_REMOVE(&p->txn->worker->cluster->txn->sending, p, entry);
	p->is_sending = false;
	return send_last(p, l, rest);
}

static void
ask_peer(struct part *p)
{
	struct worker *w = p->txn->worker;
	const struct link *l;

	if ((p->flags & TXN_BEGINS) && (l = link_of(w, p->node_id)) != NULL)
		p->generation = link_generation(l);
	if (p->txn->kind == KIND_INTERACTIVE && p->txn->role != ROLE_GUEST &&
	    p->txn->times.asked_at == 0)
		p->txn->times.asked_at = monotonic_us();
	p->sent = 0;
	p->is_sending = true;
	TAILQ_INSERT_TAIL(&w->cluster->txn->sending, p, entry);
	if (p->message.failed)
		part_conclude(p, VERDICT_NO_MEMORY);
	else if (!send_some(p))
		part_conclude(p, VERDICT_UNSENT);
}

void
part_ask(struct part *p, unsigned flags)
{
	ASSERT(!p->asked && p->holds == p->has_branch);
	buffer_clear(&p->answer);
	p->replies = SLICE_LITERAL("");
	p->flags = p->holds ? flags : flags | TXN_BEGINS;
	p->asked = p->has_branch = true;
	p->txn->pending++;
	if (p->is_here)
		part_ask_here(p);
	else
		ask_peer(p);
}

/* A verdict can free other parts, so the walk begins again after each. */
void
txn_turn_end(struct worker *w)
{
	struct part *p = TAILQ_FIRST(&w->cluster->txn->sending), *next;

	for (; p != NULL; p = next) {
		next = TAILQ_NEXT(p, entry);
		if (send_some(p))
			continue;
		part_conclude(p, VERDICT_UNSENT);
		next = TAILQ_FIRST(&w->cluster->txn->sending);
	}
}

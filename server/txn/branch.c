/* server/txn/branch.c: see branch.h. */
#include "server/txn/branch.h"
#include "server/command/write_scope.h"

#include <endian.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "server/core/compat.h"
#include "server/core/durable.h"
#include "server/core/protocol.h"
#include "server/core/report.h"
#include "server/forward/route.h"
#include "server/forward/sync.h"
#include "server/replicate/replicate.h"
#include "server/settings/settings.h"
#include "server/txn/impl.h"

/* Other connections have their turn after so many steps, or bytes of steps, replies and effort. */
#define SLICE_STEPS 512u
#define SLICE_BYTES ((size_t)1 << 20)

/* A byte of a reply counts so many times, because it is copied to fresh memory. */
#define REPLY_WEIGHT 8u

/* A branch that gives way does so after this time if the node has any open branch: the claims in
 * front of it may be waiting for that one. */
#define GIVE_WAY_MS 15u

/* The room of a struct growth. */
#define GROWTH_MIN 8u
#define GROWTH_MAX 4096u

enum outcome_kind
verdict_outcome(enum verdict verdict)
{
	static const enum outcome_kind outcomes[] = {
#define VERDICT(symbol, outcome, retry, ran) OUTCOME_##outcome,
#include "server/txn/tbl/verdicts.h"
#undef VERDICT
	};

	return outcomes[verdict];
}

/* ---------------------------------------------------------------- life */

void
branch_init(
    struct branch *b, struct worker *w, const struct branch_ops *ops, struct txn_share *share)
{
	*b = (struct branch){.ops = ops, .worker = w, .share = share};
	if (w->cluster != NULL)
		TAILQ_INSERT_TAIL(&w->cluster->txn->branches, b, entry);
}

void
branch_unlock(struct branch *b)
{
	fetch_cancel(b->worker, &b->fetch);
	write_waiter_cancel(&b->secured);
	change_group_end(&b->group);
	branch_set_half_done(b, false);
	key_wait_end(&b->further);
	while (b->growths != NULL) {
		struct growth *g = b->growths;

		b->growths = g->next;
		store_claim_end(
		    b->worker->store, &(struct store_claim){.locks = g->locks, .count = g->count});
		free(g);
	}
	key_wait_end(&b->wait);
	if (b->is_open)
		(void)add_relaxed(&b->worker->server->open_branches, UINT32_MAX);
	b->is_open = false;
	b->state = BRANCH_OVER;
}

void
branch_fini(struct branch *b)
{
	if (b->state != BRANCH_OVER)
		branch_unlock(b);
	if (b->worker->cluster != NULL)
		TAILQ_REMOVE(&b->worker->cluster->txn->branches, b, entry);
	if (b->conn != NULL)
		conn_free(&b->conn);
	free(b->user);
	free(b->wait.claim.locks);
	buffer_fini(&b->first);
	buffer_fini(&b->later);
	buffer_fini(&b->all_keys);
}

void
branch_answer(struct branch *b, enum verdict verdict)
{
	if ((verdict == VERDICT_OK || verdict == VERDICT_SPREAD) && b->lost_reply)
		verdict = VERDICT_REPLY_LOST;
	if ((verdict == VERDICT_OK && !(b->asked & ASK_END)) || verdict == VERDICT_NOT_NOW)
		b->state = BRANCH_HOLDING;
	else
		branch_unlock(b);
	b->ops->answered(b, verdict);
}

/* ---------------------------------------------------------------- may it have its keys? */

static bool
are_local(const struct branch *b, struct slice keys)
{
	struct branch_key k;

	while (b->worker->cluster != NULL && branch_take_key(b, &keys, &k))
		if (route(b->worker, &k.key, false) != ROUTE_LOCAL)
			return false;
	return true;
}

/* Whether this node is the primary of all keys of B. It looks at them only if that may have changed.
 * The lease is checked here, because the replies can reach the client many turns later. */
static bool
owns_keys(struct branch *b)
{
	struct worker *w = b->worker;
	struct route_view now;

	if (w->cluster == NULL)
		return true;
	if (worker_lease_has_ended(w))
		return false;
	now = route_view_of(w);
	if (b->state != BRANCH_NEW && b->paused_at == 0 && route_view_equal(now, b->view))
		return true;
	if (!are_local(b, b->keys))
		return false;
	b->view = now;
	b->paused_at = 0;
	return true;
}

/* Begins to watch keys of B, or checks that they have not changed. */
static enum verdict
watch_verdict(struct branch *b)
{
	struct watch_set *set = NULL;
	struct watched *cursor = NULL;
	struct slice keys = b->keys;
	struct branch_key k = {0};
	bool checks = false;

	while (b->watch != 0 && branch_take_key(b, &keys, &k)) {
		if (!(k.use & (USE_WATCH | USE_CHECK)))
			continue;
		if (set == NULL && (set = b->ops->watch(b, b->watch, k.use & USE_WATCH)) != NULL)
			cursor = set->first;
		if (k.use & USE_WATCH) {
			if (set == NULL || !watch_set_add(b->worker, set, &k.key, k.place))
				return VERDICT_NO_MEMORY;
			continue;
		}
		if (!watch_set_find(&cursor, k.place))
			return VERDICT_CONFLICT;
		store_interest_refresh(b->worker->store, &k.key);
		checks = true;
	}
	return !checks || watch_set_holds(b->worker, set) ? VERDICT_OK : VERDICT_CONFLICT;
}

/* B has just been granted its keys, and has entered its claim. */
static enum verdict
admit(struct branch *b)
{
	enum verdict verdict;

	branch_start_clock(b);
	verdict = watch_verdict(b);
	return verdict == VERDICT_OK ? branch_gate_verdict(b) : verdict;
}

/* ---------------------------------------------------------------- steps */

static enum outcome_kind
reply_refusal(struct branch *b)
{
	const size_t size = outq_bytes(&b->conn->out);
	const size_t most = b->replied == 0 ? CONN_PAYLOAD_MAX : TXN_REPLIES_MAX;

	if (b->conn->out.broken) /* OOM would tell the client that nothing was changed */
		return OUTCOME_REPLY_TOO_LARGE;
	if (size <= SHORT_REPLY_MAX)
		return OUTCOME_OK;
	if (b->conn->out.is_kept)
		txn_share_overdraw(b->share, b->worker->server, size);
	else if (b->replied + size > most + store_item_max(b->worker->store) ||
	    !txn_share_grow_reply(b->share, b->worker->server, size))
		return OUTCOME_REPLY_TOO_LARGE;
	return OUTCOME_OK;
}

/* Writes the size of the reply that a step has left in the inner connection's output. */
static void
begin_reply(struct branch *b)
{
	const enum outcome_kind refusal = reply_refusal(b);
	struct outq *out = &b->conn->out;
	uint32_t size;
	char *to;

	if (refusal != OUTCOME_OK) {
		outq_clear(out, &b->worker->source);
		out->broken = false;
		outcome_reply(b->conn, (struct reply_to){0}, (struct outcome){.kind = refusal});
	}
	b->replied += outq_bytes(out);
	b->has_popped |= out->is_kept;
	if (b->is_forwarded && !out->broken)
		return;
	size = htole32((uint32_t)outq_bytes(out));
	if ((to = out->broken ? NULL : b->ops->extend(b, sizeof(size))) != NULL)
		memcpy(to, &size, sizeof(size));
	b->lost_reply |= to == NULL;
}

/* Passes on the next piece of that reply, and returns its size. Large values stay pinned until then. */
static size_t
continue_reply(struct branch *b)
{
	struct outq *out = &b->conn->out;
	const size_t n = outq_bytes(out) < OUTQ_BLOCK ? outq_bytes(out) : OUTQ_BLOCK;
	char *to = n > 0 && !b->lost_reply ? b->ops->extend(b, n) : NULL;

	b->lost_reply |= n > 0 && to == NULL;
	if (to != NULL)
		(void)outq_take(out, &b->worker->source, to, n);
	if (to == NULL || outq_bytes(out) == 0)
		outq_clear(out, &b->worker->source);
	return n;
}

static bool
has_more(const struct branch *b)
{
	return b->has_begun || b->steps.len > 0 || b->lent.len > 0 ||
	    outq_bytes(&b->conn->out) > 0 || b->conn->state == CONN_REPORT;
}

static bool
may_secure(const struct branch *b)
{
	return b->worker->cluster != NULL && !(b->asked & ASK_END);
}

/* Executes the next step, or the next slice of a long one. Returns its size and effort. */
static size_t
run_step(struct branch *b)
{
	const uint64_t effort = progress_count;
	struct slice step = {0};

	b->conn->slicing = SLICING_LOCKED;
	if (b->conn->state == CONN_REPORT) {
		report_advance(b->conn);
	} else if (slice_take_counted(&b->steps, &step)) {
		if (unlikely(step.len == 0) && may_secure(b)) {
			b->secures = true;
			return 0;
		}
		protocol_of(b->conn)->run_step(b->conn, step);
	} else if (b->lent.len > 0) {
		step = b->lent;
		b->lent.len = 0;
		protocol_of(b->conn)->run_step(b->conn, step);
	}
	if (b->conn->state != CONN_REPORT)
		begin_reply(b);
	return step.len + (size_t)(progress_count - effort);
}

static void
run_slice(struct branch *b)
{
	struct worker *w = b->worker;
	struct write_scope scope = {
	    .group = &b->group, .now_ms = b->now_ms, .access = RESERVE_ACCESS_PART};
	size_t bytes = 0;

	b->has_run = true;
	branch_set_half_done(b, b->writes);
	write_scope_enter(&scope, w->store);
	(void)worker_clock_ms(w);
	if (unlikely(b->has_begun) && b->conn->state != CONN_REPORT)
		begin_reply(b);
	b->has_begun = false;
	for (unsigned n = 0; n < SLICE_STEPS && bytes < SLICE_BYTES && has_more(b); n++) {
		if (outq_bytes(&b->conn->out) == 0 || b->conn->state == CONN_REPORT)
			bytes += run_step(b);
		if (b->conn->state == CONN_REPORT)
			break;
		bytes += REPLY_WEIGHT * continue_reply(b);
	}
	write_scope_leave(&scope);
	(void)worker_clock_ms(w);
}

bool
branch_may_step(struct branch *b)
{
	ASSERT(b->state == BRANCH_HOLDING);
	return !b->is_unsecured && !b->has_lapsed && !b->lost_reply && owns_keys(b);
}

/* The branch checks its lease again before the next step, and before its last answer. */
bool
branch_step(struct branch *b, txn_step_function *execute, const void *context, struct buffer *reply)
{
	struct worker *w = b->worker;
	const uint64_t now_ms = w->now_ms;
	struct outq *out = &b->conn->out;
	struct write_scope scope = {
	    .claim = &b->wait.claim, .group = &b->group, .now_ms = b->now_ms};

	b->ops->running(b);
	write_scope_enter(&scope, w->store);
	branch_set_half_done(b, b->writes);
	w->now_ms = b->now_ms;
	b->conn->slicing = SLICING_LOCKED;
	execute(b->conn, context);
	w->now_ms = now_ms;
	write_scope_leave(&scope);
	b->has_begun = b->conn->state == CONN_REPORT || out->broken || !outq_is_plain(out) ||
	    outq_bytes(out) > OUTQ_BLOCK || outq_bytes(out) == 0;
	if (b->has_begun)
		return false;
	buffer_append(reply, outq_plain(out));
	outq_sent(out, &w->source, outq_bytes(out));
	b->has_popped |= out->is_kept;
	out->is_kept = false;
	return true;
}

/* Made when the keys are locked, so that no later round fails for want of it. */
bool
branch_make_conn(struct branch *b)
{
	if (b->conn == NULL && (b->conn = conn_inner_new(b->worker, b->origin.protocol)) == NULL)
		return false;
	ASSERT(b->conn->protocol == b->origin.protocol);
	conn_front(b->conn)->for_sidecar = b->sidecar != NULL;
	if (b->user != NULL)
		conn_front(b->conn)->user = b->user;
	else
		conn_front(b->conn)->user = b->origin.user.name.len > 0 ? &b->origin.user : NULL;
	return true;
}

/* A durable primary that loses its lease, or releases its keys, would keep and replicate a part of
 * the group. So a branch that has begun to write runs to its end, and then reports a failure. */
static bool
must_finish(struct branch *b)
{
	const struct cluster_worker *cw = b->worker->cluster;

	if (cw == NULL || b->group.replication.count == 0 ||
	    !DURABLE_OPTION(FINISH_BRANCH, b->worker->server->settings) ||
	    !branch_is_primary(b, cw->topology))
		return false;
	return b->has_lapsed = true;
}

/* Does the next piece of work with the keys of B. VERDICTS: there is more. */
static enum verdict
work(struct branch *b)
{
	struct write_scope scope = {.claim = &b->wait.claim};
	enum verdict verdict = VERDICT_OK;

	if (b->lingers)
		return VERDICT_OK;
	if ((!owns_keys(b) && !must_finish(b)) || branch_delays_move(b) || b->is_unsecured)
		return b->has_run ? VERDICT_CUT_SHORT : VERDICT_MOVED;
	b->ops->running(b);
	write_scope_enter(&scope, b->worker->store);
	if (b->state == BRANCH_WAITING)
		verdict = branch_make_conn(b) ? admit(b) : VERDICT_NO_MEMORY;
	b->state = BRANCH_RUNNING;
	if (verdict == VERDICT_OK && has_more(b))
		run_slice(b);
	if (verdict == VERDICT_OK && ((b->asked & ASK_END) || b->secures) &&
	    b->worker->gates_writes && b->worker->cluster != NULL && !has_more(b))
		branch_restate_keys(b);
	write_scope_leave(&scope);
	if (verdict != VERDICT_OK)
		return verdict;
	if (b->has_run && !owns_keys(b) && !must_finish(b))
		return VERDICT_CUT_SHORT;
	if (unlikely(b->has_lapsed) && (b->asked & ASK_END) && !has_more(b))
		return VERDICT_CUT_SHORT;
	return has_more(b) ? VERDICTS : VERDICT_OK;
}

/* If the writes of B have reserved keys for blocked clients, unlocks, and waits for each in turn.
 * Such a wait always leads to a newer reservation, so a circle of BLMOVEs cannot deadlock. A wait
 * for replicas has to begin in the topology of its write, and is not put off. */
static bool
linger(struct branch *b)
{
	struct store_lock *locks = b->wait.claim.locks;

	if (!b->lingers)
		b->lock_count = b->worker->holds_writes ? 0 : b->wait.claim.count;
	for (; b->served < b->lock_count; b->served++) {
		if (!locks[b->served].has_reserved)
			continue;
		branch_unlock(b);
		b->state = BRANCH_RUNNING;
		b->lingers = true;
		b->wait.claim = (struct store_claim){.locks = locks, .count = 1};
		locks[b->served].has_reserved = false;
		locks[0].note.hash = store_shadow_of(locks[b->served].note.hash);
		if (!key_wait_begin(b->worker, &b->wait))
			return true;
	}
	return false;
}

static void
on_secured(struct write_waiter *waiter, enum outcome_kind result)
{
	struct branch *b = (void *)((char *)waiter - offsetof(struct branch, secured));

	b->is_unsecured = result != OUTCOME_OK;
	key_wait_yield(&b->wait);
}

static void
secure(struct branch *b)
{
	b->secures = false;
	b->secured.done = on_secured;
	change_group_end(&b->group);
	sync_wait(b->worker, b->position, &b->secured);
}

void
branch_on_keys(struct key_wait *wait)
{
	struct branch *b = (struct branch *)wait;
	enum verdict verdict;

	if (branch_is_delayed(b, wait))
		return;
	if (unlikely(!owns_keys(b)) && !b->has_lapsed && branch_awaits_vote(b)) {
		b->state = BRANCH_RUNNING;
		key_wait_delay(wait);
		return;
	}
	if ((verdict = work(b)) == VERDICTS)
		key_wait_yield(wait);
	else if (verdict == VERDICT_OK && unlikely(b->secures) && b->worker->gates_writes)
		secure(b);
	else if (verdict != VERDICT_OK || !(b->asked & ASK_END) || !linger(b))
		branch_answer(b, verdict);
}

void
branch_hurry(struct branch *b)
{
	enum verdict verdict;

	ASSERT(b->state == BRANCH_RUNNING);
	b->asked |= ASK_END;
	while ((verdict = work(b)) == VERDICTS)
		continue;
	branch_answer(b, verdict);
}

/* ---------------------------------------------------------------- locking */

/* Further keys pass the gate only if the first ones did not, so that it stops no script half-way. */
static void
on_growth(struct key_wait *wait)
{
	struct branch *b = (void *)((char *)wait - offsetof(struct branch, further));

	if (branch_is_delayed(b, wait))
		return;
	store_claim_adopt(b->worker->store, &b->wait.claim, &wait->claim);
	b->growths->count += wait->claim.count;
	wait->claim.count = 0;
	key_wait_end(wait);
	branch_note_locks(b);
	branch_answer(b, b->is_gated ? VERDICT_OK : branch_gate_verdict(b));
}

struct store_lock *
branch_spare_locks(struct branch *b, size_t n)
{
	struct growth *g = b->growths;

	if (g == NULL || g->room - g->count < n) {
		const size_t room = MAX(n, g != NULL ? MIN(2 * g->room, GROWTH_MAX) : GROWTH_MIN);

		if ((g = malloc(sizeof(*g) + room * sizeof(g->locks[0]))) == NULL)
			return NULL;
		*g = (struct growth){.next = b->growths, .room = room};
		b->growths = g;
	}
	return g->locks + g->count;
}

/* Returns the wait for b->wanted, with room for its locks. NULL if memory is out. */
static struct key_wait *
make_wait(struct branch *b)
{
	struct store_lock *locks;

	if (b->wait.claim.locks == NULL) {
		b->wait.granted = branch_on_keys;
		b->wait.claim.locks = malloc((b->wanted_count + 1) * sizeof(struct store_lock));
		return b->wait.claim.locks != NULL ? &b->wait : NULL;
	}
	if ((locks = branch_spare_locks(b, b->wanted_count)) == NULL)
		return NULL;
	b->further = (struct key_wait){.claim.locks = locks, .granted = on_growth};
	return &b->further;
}

/* The holder of a guard also passes those who wait for the guard. */
static void
lock_keys(struct branch *b)
{
	struct key_wait *wait = make_wait(b);

	if (wait == NULL) {
		branch_answer(b, VERDICT_NO_MEMORY);
		return;
	}
	branch_add_locks(b, &wait->claim);
	wait->claim.is_open = b->is_open;
	wait->claim.only_reads = !b->writes;
	wait->claim.is_lone = wait == &b->wait && (b->asked & ASK_END) && b->wanted_count == 1;
	wait->claim.holds_others = b->uses & USE_GIVES_WAY;
	wait->claim.rank = (b->uses & USE_CALLED) || b->is_forwarded ? 1 : 0;
	if (b->asked & ASK_GROW)
		wait->claim.rank = b->uses & USE_GUARD ? 2 : 3;
	if (key_wait_begin(b->worker, wait))
		wait->granted(wait);
	else if (!(b->asked & ASK_WAIT))
		branch_answer(b, VERDICT_BUSY);
	else if ((b->uses & USE_GIVES_WAY) && !b->is_open && wait->claim.meets_open)
		branch_answer(b, VERDICT_GIVE_WAY);
	else
		counter_add(b->worker, lock_waits, !wait->claim.meets_holds && !b->is_forwarded);
}

/* The item source is asked before the keys are locked, as it is before any command. */
static void
ask_source(struct branch *b)
{
	struct slice keys = b->wanted;
	struct branch_key k;

	fetch_begin(b->worker, &b->fetch);
	while (branch_take_name(&keys, &k))
		if (!(k.use & USE_GUARD))
			fetch_ask(b->worker, &b->fetch, slice_of(k.key.data, k.key.len),
			    k.use & USE_WRITES ? FETCH_ITEM | FETCH_DROP : FETCH_ITEM);
	fetch_submit(b->worker);
}

static void
on_source(struct fetch_wait *wait)
{
	struct branch *b = (void *)((char *)wait - offsetof(struct branch, fetch));

	if (!fetch_waits(wait) && !fetch_is_current(b->worker, wait))
		ask_source(b);
	if (fetch_waits(wait))
		return;
	if (wait->refused)
		branch_answer(b, VERDICT_NOT_INVALIDATED);
	else
		lock_keys(b);
}

void
branch_open(struct branch *b)
{
	if (!b->is_open)
		(void)add_relaxed(&b->worker->server->open_branches, 1);
	b->is_open = true;
}

static void
begin(struct branch *b)
{
	const bool is_first = b->state == BRANCH_NEW;
	const bool lacks_further = !is_first && !are_local(b, b->wanted);

	if (b->worker->cluster != NULL && (b->asked & ASK_GROW))
		b->worker->cluster->txn->grown_at = link_now(b->worker);
	if (lacks_further && !b->is_for_older && !(b->asked & ASK_END)) {
		branch_drop_wanted(b);
		branch_answer(b, VERDICT_NOT_NOW);
		return;
	}
	/* Further keys may be locked while the branch is paused. */
	if ((!owns_keys(b) || lacks_further) && (is_first || !branch_awaits_vote(b))) {
		branch_answer(b, VERDICT_MOVED);
		return;
	}
	if (b->uses & USE_OPEN)
		branch_open(b);
	b->state = BRANCH_WAITING;
	b->begun = b->worker->cluster != NULL ? link_now(b->worker) : 0;
	if (b->worker->server->source == NULL || b->is_forwarded) {
		lock_keys(b);
		return;
	}
	b->fetch.done = on_source;
	ask_source(b);
	on_source(&b->fetch);
}

static void
host(struct branch *b)
{
	b->asked |= ASK_END;
	if (branch_make_conn(b))
		txn_host(b);
	else
		branch_answer(b, VERDICT_NO_MEMORY);
}

bool
branch_take(struct branch *b, unsigned asked, struct buffer *message)
{
	const bool is_first = b->state == BRANCH_NEW;
	struct buffer *mine = is_first ? &b->first : &b->later;
	const struct buffer used = *mine;

	ASSERT(is_first || b->state == BRANCH_HOLDING);
	*mine = *message;
	*message = used;
	buffer_clear(message);
	b->asked = asked;
	b->has_run = false;
	b->replied = 0;
	b->steps = buffer_bytes(mine);
	if (mine->failed)
		branch_answer(b, VERDICT_NO_MEMORY);
	else if (is_first ? !branch_read_first(b) : !branch_read_later(b))
		return false;
	else if (b->sidecar != NULL && !branch_may_lock(b))
		branch_answer(b, VERDICT_FORBIDDEN);
	else if (is_first && (asked & ASK_HOST))
		host(b);
	else if (is_first || (asked & ASK_GROW))
		begin(b);
	else
		branch_on_keys(&b->wait);
	return true;
}

/* A script that has to finish does not give up on a key after a write. Only a guard can deadlock. */
static bool
waits_for_good(const struct branch *b)
{
	return settings_finish_scripts(b->worker->server->settings) && (b->asked & ASK_GROW) &&
	    !(b->uses & USE_GUARD) && b->ops->has_written(b);
}

/* A branch outwaits the locks of a silent coordinator, and of loads. An answer can free other
 * branches, so the search begins again after each. */
void
branches_tick(struct worker *w)
{
	const uint64_t limit =
	    (uint64_t)w->server->settings->peer_timeout * 3 / 2 + flash_extra_lock_ms(w);
	struct branch *b = TAILQ_FIRST(&w->cluster->txn->branches);

	while (b != NULL) {
		const bool gives_way = (b->uses & USE_GIVES_WAY) &&
		    load_relaxed(&w->server->open_branches) > (uint32_t)b->is_open;

		if (b->state != BRANCH_WAITING || (!gives_way && waits_for_good(b)) ||
		    link_now(w) - b->begun < (gives_way ? GIVE_WAY_MS : limit)) {
			b = TAILQ_NEXT(b, entry);
			continue;
		}
		branch_answer(b, gives_way ? VERDICT_GIVE_WAY : VERDICT_BUSY);
		b = TAILQ_FIRST(&w->cluster->txn->branches);
	}
}

/* server/warm/ticket.c: the workers' side of requests to the old pool.
 *
 * All replies for one key come over one connection, and pass through the mailbox of one worker, the
 * key's home, which stores the values. So a value that was requested before a key's deletion is
 * stored before the write that waits for this deletion is executed.
 */
#include "base/assert.h"
#include "base/atomics.h"
#include "base/key_name.h"
#include "base/monotonic.h"
#include "proto/base64.h"
#include "server/core/worker.h"
#include "server/exec/backup_pause.h"
#include "server/link/cluster.h"
#include "server/warm/impl.h"

/* The requests of one wait. It belongs to the worker that asks, and outlives a cancelled wait. */
struct warm_ticket {
	struct fetch_wait *wait; /* NULL: cancelled */
	unsigned pending;
	struct warm_ops failed; /* invalidations whose stop is not settled */
	LIST_ENTRY(warm_ticket) entry;
};

static struct warm_worker *
part_of(const struct worker *w)
{
	return &w->server->warm->workers[w->id];
}

static bool
is_primary(struct worker *w, const struct store_key *key)
{
	return w->cluster == NULL || command_routes(w)->primary(w, key, false) == ROUTE_LOCAL;
}

/* ---------------------------------------------------------------- asking */

struct warm_op *
warm_op_new(enum op_kind kind, struct slice key)
{
	struct warm_op *op = malloc(sizeof(*op) + key.len);

	if (op == NULL)
		return NULL;
	*op = (struct warm_op){.kind = kind, .key_len = (uint16_t)key.len};
	memcpy(op->key, key.ptr, key.len);
	return op;
}

/* False if memory is out. */
static bool
queue(struct worker *w, struct fetch_wait *wait, enum op_kind kind, const struct store_key *key,
    unsigned source)
{
	const struct warm *warm = w->server->warm;
	struct warm_op *op = warm_op_new(kind, slice_of(key->data, key->len));
	struct warm_ticket *t = wait->ticket;

	if (op != NULL && t == NULL && (t = wait->ticket = calloc(1, sizeof(*t))) != NULL) {
		t->wait = wait;
		STAILQ_INIT(&t->failed);
		part_of(w)->tickets++;
	}
	if (op == NULL || t == NULL) {
		free(op);
		return false;
	}
	op->ticket = t;
	op->ticket->pending++;
	op->source = source;
	op->home = (uint32_t)(key->hash % warm->worker_count);
	op->asker = w->id;
	op->state = load_relaxed(&warm->sources[source].state);
	op->epoch = cluster_epoch_of(w);
	op->asked = w->now;
	STAILQ_INSERT_TAIL(&part_of(w)->outbox, op, entry);
	return true;
}

static bool
has_item(struct worker *w, const struct store_key *key)
{
	struct store_view view;

	if (!store_read_begin(w->store, key, STORE_READ_ANY, &view))
		return false;
	(void)store_read_end(w->store, &view);
	return true;
}

/* A key that the meta protocol cannot express is never fetched, so it needs no invalidation. The
 * same holds for keys that only Redis clients can name. */
static bool
is_exempt(struct slice key)
{
	return slice_is(key, WARM_MARKER) || key_name_form(key) != 0 ||
	    (BASE64_ENCODED_LEN(key.len) > PROTO_KEY_MAX && warm_key_is_binary(key));
}

static void
ask(struct worker *w, struct fetch_wait *wait, const struct store_key *key, unsigned needs)
{
	const struct slice name = slice_of(key->data, key->len);
	const struct warm *warm = w->server->warm;
	const struct warm_source *s;

	if (is_exempt(name))
		return;
	if ((needs & FETCH_ITEM) && has_item(w, key))
		needs &= ~(unsigned)FETCH_ITEM;
	if (needs == 0)
		return;
	s = &warm->sources[sharding_server(warm->pool, name)];
	if ((needs & FETCH_ITEM) && !load_relaxed(&s->down) &&
	    trust_phase(load_relaxed(&s->state)) != TRUST_STOPPED)
		(void)queue(w, wait, OP_KIND_FETCH, key, s->index);
	if ((needs & FETCH_DROP) && !queue(w, wait, OP_KIND_DROP, key, s->index))
		wait->refused = true;
}

static void
submit(struct worker *w)
{
	struct warm *warm = w->server->warm;
	bool first;

	if (STAILQ_EMPTY(&part_of(w)->outbox))
		return;
	lock_take(&warm->inbox_lock);
	first = STAILQ_EMPTY(&warm->inbox);
	STAILQ_CONCAT(&warm->inbox, &part_of(w)->outbox);
	lock_release(&warm->inbox_lock);
	if (first)
		warm_ring(warm);
}

static void
cancel(void *ticket)
{
	((struct warm_ticket *)ticket)->wait = NULL;
}

const struct item_source warm_item_source = {ask, submit, cancel, warm_tick};

/* ---------------------------------------------------------------- storing a value */

static uint32_t
exptime_of(const struct worker *w, const struct warm_op *op)
{
	const uint32_t most = w->server->settings->warm_max_ttl;
	const int64_t ttl = most > 0 && (op->ttl < 0 || op->ttl > most) ? most : op->ttl;

	if (ttl < 0)
		return 0;
	return ttl < (int64_t)STORE_EXPTIME_MAX - op->asked ? op->asked + (uint32_t)ttl
							    : STORE_EXPTIME_MAX;
}

/* The put is under warm->lock, so no value is stored after a stop. A node that was partitioned
 * can learn of a flush before it learns of the stop that came with the flush. */
static void
put_if_trusted(struct warm *warm, const struct warm_op *op, struct store_entry *entry,
    struct store_pending *pending, uint64_t flushed)
{
	lock_take(&warm->lock);
	if (!trust_may_fill(&warm->trust, op->source, op->state, op->epoch)) {
		lock_release(&warm->lock);
	} else if (flushed > warm->sources[op->source].flushed) {
		trust_stop(&warm->trust, op->source, TRUST_FLUSH);
		warm_commit(warm);
	} else {
		backup_pause_ignores_change = true;
		(void)store_entry_put(entry, pending, 0, 0);
		backup_pause_ignores_change = false;
		lock_release(&warm->lock);
	}
}

static void
fill(struct worker *w, const struct warm_op *op)
{
	const struct store_key key = store_key(w->store, op->key, op->key_len);
	const struct store_head head = {.flags = op->flags,
	    .exptime = exptime_of(w, op),
	    .size = op->size,
	    .tagged = warm_key_is_binary(slice_of(op->key, op->key_len))};
	struct store_pending pending;
	struct store_entry entry;
	uint64_t flushed;

	if (op->epoch != cluster_epoch_of(w) || !is_primary(w, &key) ||
	    store_alloc(w->store, &pending, &key, &head) != STORE_OK ||
	    store_pending_write(w->store, &pending, op->value, op->size) != STORE_OK)
		return;
	flushed = store_flushed_ever(w->store);
	store_enter(w->store, &key, &entry);
	if (!entry.found)
		put_if_trusted(w->server->warm, op, &entry, &pending, flushed);
	store_leave(&entry);
	store_abort(w->store, &pending);
}

/* ---------------------------------------------------------------- the end of a wait */

void
warm_post(struct warm *warm, unsigned worker, struct warm_op *op)
{
	struct warm_worker *ww = &warm->workers[worker];
	bool first;

	lock_take(&ww->lock);
	first = STAILQ_EMPTY(&ww->mailbox);
	STAILQ_INSERT_TAIL(&ww->mailbox, op, entry);
	if (first && ww->worker != NULL)
		worker_wake(ww->worker);
	lock_release(&ww->lock);
}

static void
ticket_free(struct warm_ticket *t)
{
	struct warm_op *op;

	while ((op = STAILQ_FIRST(&t->failed)) != NULL) {
		STAILQ_REMOVE_HEAD(&t->failed, entry);
		free(op);
	}
	free(t);
}

static void
ticket_end(struct worker *w, struct warm_ticket *t)
{
	struct fetch_wait *wait = t->wait;

	part_of(w)->tickets--;
	ticket_free(t);
	if (wait == NULL)
		return;
	ASSERT(fetch_waits(wait));
	wait->ticket = NULL;
	wait->done(wait);
}

/* Whether T, which has failed invalidations, need not wait for the other nodes any longer. They
 * have as long as a failover may take. The stop is repeated, because a resume may have undone it. */
static bool
has_verdict(struct warm *warm, struct warm_ticket *t)
{
	const struct settings *s = warm->server->settings;
	const uint64_t limit =
	    s->failover_wait > s->peer_timeout ? s->failover_wait : s->peer_timeout;
	const struct warm_op *op;
	bool waits = false;

	if (t->wait == NULL)
		return true;
	lock_take(&warm->lock);
	STAILQ_FOREACH(op, &t->failed, entry) {
		trust_stop(&warm->trust, op->source, TRUST_INVALIDATION);
		if (warm->peers == NULL || trust_is_settled(&warm->trust, op->source))
			continue;
		if (monotonic_ms() - warm->sources[op->source].changed_at < limit)
			waits = true;
		else
			t->wait->refused = true;
	}
	warm_commit(warm);
	return !waits;
}

/* OP is back with the worker that has asked. */
static void
come_back(struct worker *w, struct warm_op *op)
{
	struct warm_ticket *t = op->ticket;

	if (op->kind == OP_KIND_DROP && op->failed)
		STAILQ_INSERT_TAIL(&t->failed, op, entry);
	else
		free(op);
	if (--t->pending > 0)
		return;
	if (STAILQ_EMPTY(&t->failed) || has_verdict(w->server->warm, t)) {
		ticket_end(w, t);
		return;
	}
	LIST_INSERT_HEAD(&part_of(w)->held, t, entry);
	t->wait->held = true;
	t->wait->done(t->wait);
}

static void
take_op(struct worker *w, struct warm_op *op)
{
	if (op->value != NULL)
		fill(w, op);
	free(op->value);
	op->value = NULL;
	if (op->asker == w->id)
		come_back(w, op);
	else
		warm_post(w->server->warm, op->asker, op);
}

void
warm_collect(struct worker *w)
{
	struct warm_ops ops = STAILQ_HEAD_INITIALIZER(ops);
	struct warm_worker *ww = part_of(w);
	struct warm_ticket *t, *next;
	struct warm_op *op;

	ASSERT(worker_is_own(w));
	lock_take(&ww->lock);
	STAILQ_CONCAT(&ops, &ww->mailbox);
	lock_release(&ww->lock);
	while ((op = STAILQ_FIRST(&ops)) != NULL) {
		STAILQ_REMOVE_HEAD(&ops, entry);
		take_op(w, op);
	}
	for (t = LIST_FIRST(&ww->held); t != NULL; t = next) {
		next = LIST_NEXT(t, entry);
		if (!has_verdict(w->server->warm, t))
			continue;
		LIST_REMOVE(t, entry);
		ticket_end(w, t);
	}
}

/* A worker without tickets stays too, because the others' replies pass through its mailbox. The
 * tickets are counted before the mail is taken, so the commands that it releases get a round. */
bool
warm_drain(struct worker *w, unsigned round)
{
	struct warm *warm = w->server->warm;
	struct warm_worker *ww = part_of(w);
	const bool drained = ww->tickets == 0;

	if (drained && !ww->drained)
		(void)sub_relaxed(&warm->undrained, 1);
	else if (!drained && ww->drained)
		(void)add_relaxed(&warm->undrained, 1);
	ww->drained = drained;
	warm_collect(w);
	return load_relaxed(&warm->undrained) > 0 && round < 2 * w->server->settings->warm_timeout;
}

void
warm_tickets_fini(struct warm *warm) NO_LOCK_ANALYSIS
{
	struct warm_ticket *t, *next;
	struct warm_op *op;

	for (unsigned i = 0; i < warm->worker_count; i++) {
		STAILQ_CONCAT(&warm->inbox, &warm->workers[i].mailbox);
		for (t = LIST_FIRST(&warm->workers[i].held); t != NULL; t = next) {
			next = LIST_NEXT(t, entry);
			ticket_free(t);
		}
	}
	while ((op = STAILQ_FIRST(&warm->inbox)) != NULL) {
		STAILQ_REMOVE_HEAD(&warm->inbox, entry);
		if (--op->ticket->pending == 0)
			ticket_free(op->ticket);
		free(op->value);
		free(op);
	}
}

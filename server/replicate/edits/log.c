/* server/replicate/edits/log.c: see log.h. */
#include "server/replicate/edits/log.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/core/durable.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/mutation.h"
#include "server/replicate/placement.h"

#define RECENT_KEYS 16384u
#define REFUSALS    4096u

/* A writer that is further ahead of a peer pauses. At twice the distance the pause is longest. */
#define AHEAD_BYTES  ((uint64_t)2 << 20)
#define PAUSE_MAX_US 10000u

/* A log begins with so much of its share, and doubles while peers keep it from reusing that. Beyond
 * DOUBLED_BYTES it takes its whole share, because each step copies the entries. */
#define FIRST_BYTES   ((uint64_t)256 << 10)
#define DOUBLED_BYTES ((uint64_t)2 << 20)

/* For edit_log_admit, all logs together can grow by so many times the size of the backlog. */
#define ADMITTED_BACKLOGS 4u

/* As in reclaim.c. */
#define RECLAIM_US    1000000u
#define RECLAIM_BYTES ((uint64_t)256 << 10)

/* The kernel frees so much in about 0.2 ms. */
#define RELEASE_BYTES ((uint64_t)2 << 20)

/* ---------------------------------------------------------------- making and freeing */

static uint64_t
first_size(const struct replicate *r)
{
	return MIN(FIRST_BYTES, r->log_share);
}

bool
edit_logs_init(struct replicate *r)
{
	const unsigned n = r->options.workers;
	bool made = (r->logs = calloc(n, sizeof(r->logs[0]))) != NULL;

	for (unsigned i = 0; r->logs != NULL && i < n; i++) {
		struct edit_log *log = &r->logs[i];

		lock_init(&log->lock, LOCK_MUTATIONS);
		log->recent = calloc(RECENT_KEYS, sizeof(log->recent[0]));
		made &= log->recent != NULL && backlog_init(&log->entries, r->options.backlog / n);
	}
	r->log_share = made ? r->logs[0].entries.mask + 1 : 0;
	for (unsigned i = 0; made && i < n; i++)
		backlog_confine(&r->logs[i].entries, first_size(r));
	r->grouped = calloc(GROUPED_KEYS, sizeof(r->grouped[0]));
	r->awaiting = calloc(n, sizeof(r->awaiting[0]));
	r->backoffs = tombstones_new(REFUSALS);
	return made && r->grouped != NULL && r->awaiting != NULL && r->backoffs != NULL;
}

void
edit_logs_fini(struct replicate *r)
{
	for (unsigned i = 0; r->logs != NULL && i < r->options.workers; i++) {
		backlog_fini(&r->logs[i].entries);
		free(r->logs[i].recent);
		lock_fini(&r->logs[i].lock);
	}
	tombstones_free(&r->backoffs);
	free(r->awaiting);
	free(r->grouped);
	free(r->logs);
}

bool
edit_followers_init(const struct replicate *r, struct replicate_peer *peer)
{
	peer->followers = calloc(r->options.workers, sizeof(peer->followers[0]));
	for (unsigned i = 0; peer->followers != NULL && i < r->options.workers; i++)
		jobs_init(&peer->followers[i].jobs, peer);
	peer->refusals = tombstones_new(REFUSALS);
	return peer->followers != NULL && peer->refusals != NULL;
}

void
edit_followers_fini(const struct replicate *r, struct replicate_peer *peer)
{
	for (unsigned i = 0; peer->followers != NULL && i < r->options.workers; i++)
		jobs_clear(&peer->followers[i].jobs);
	tombstones_free(&peer->refusals);
	free(peer->followers);
}

void
edit_followers_meet(struct replicate *r, struct replicate_peer *peer, uint64_t incarnation)
{
	for (unsigned i = 0; i < r->options.workers; i++) {
		struct edit_follower *f = &peer->followers[i];

		lock_take(&r->logs[i].lock);
		if (f->incarnation != incarnation) {
			f->incarnation = incarnation;
			jobs_clear_waiting(&f->jobs);
			store_release(&f->fit, false);
			store_release(&f->acked, r->logs[i].entries.head);
		}
		lock_release(&r->logs[i].lock);
	}
}

/* ---------------------------------------------------------------- writers */

/* Nobody has advanced SETTLED while the logs were not used. */
static void
settle_unmarked(struct replicate_worker *w)
{
	struct replica_session *session;

	LIST_FOREACH(session, &w->sessions, entry)
		session->settled = session->settling = w->backlog.head;
}

/* Whether an entry of SIZE could overwrite POSITION. It may need a filler of the same size. */
static bool
overwrites(const struct backlog *b, size_t size, uint64_t position)
{
	return b->head + 2 * (size + 2 * sizeof(struct backlog_entry)) > position + b->mask + 1;
}

/* Within its share, a log grows rather than overwrite what any peer may lack. Beyond that, it doubles
 * for a connected peer. All logs together can grow by the size of the backlog. */
static __attribute__((noinline)) void
grow_for(struct replicate *r, struct edit_log *log, size_t size)
{
	struct backlog *b = &log->entries;
	const uint64_t needed = load_relaxed(&log->needed);
	uint64_t present;

	while ((present = b->mask + 1) < r->log_share &&
	    overwrites(b, size, load_relaxed(&log->spent)))
		backlog_confine(b, present < DOUBLED_BYTES ? 2 * present : r->log_share);
	if (present < r->log_share || !overwrites(b, size, needed) || needed < b->tail)
		return;
	if (__atomic_add_fetch(&r->log_growth, present, __ATOMIC_RELAXED) > r->options.backlog ||
	    !backlog_resize(b, 2 * present))
		(void)add_relaxed(&r->log_growth, -present);
}

void
edit_log_prefault(const struct replicate *r, struct edit_log *log, size_t offset, size_t len)
{
	lock_take(&log->lock);
	if (log->entries.mask + 1 < r->log_share)
		backlog_confine(&log->entries, r->log_share);
	backlog_prefault(&log->entries, log->entries.head + offset, len);
	lock_release(&log->lock);
}

void
edit_log_fit(struct replicate *r, struct edit_log *log, size_t bytes)
{
	struct backlog *b = &log->entries;

	ASSERT(lock_is_held(&log->lock));
	if (b->mask + 1 < r->log_share)
		backlog_confine(b, r->log_share);
	(void)add_relaxed(&r->log_growth, backlog_fit(b, bytes));
}

/* Half a share stays free for the entries that follow, which may not make the log grow any more. */
bool
edit_log_admit(struct replicate *r, struct edit_log *log, size_t size)
{
	struct backlog *b = &log->entries;
	const uint64_t needed = load_relaxed(&log->needed), applied = load_relaxed(&log->applied);
	const uint64_t lacked = b->head - MAX(b->tail, MIN(needed, applied));
	uint64_t wanted, growth;

	ASSERT(lock_is_held(&log->lock));
	if (b->mask + 1 < r->log_share)
		backlog_confine(b, r->log_share);
	for (wanted = b->mask + 1; wanted < lacked + 2 * size + r->log_share / 2;)
		wanted *= 2;
	if ((growth = wanted - (b->mask + 1)) == 0)
		return true;
	if (__atomic_add_fetch(&r->log_growth, growth, __ATOMIC_RELAXED) <=
		ADMITTED_BACKLOGS * r->options.backlog &&
	    backlog_resize(b, wanted))
		return true;
	(void)add_relaxed(&r->log_growth, -growth);
	return false;
}

static void
end_group(struct edit_log *log)
{
	const uint64_t bytes = log->entries.head - log->group_begin;

	log->group_begin = log->entries.head;
	if (bytes <= log->large_bytes && log->large_end > load_relaxed(&log->applied))
		return;
	store_relaxed(&log->large_bytes, bytes);
	store_relaxed(&log->large_end, log->entries.head);
}

void
edit_log_prefetch(const struct edit_log *log, const struct store_key *key)
{
	__builtin_prefetch(&log->recent[key->hash % RECENT_KEYS], 1);
}

char *
edit_log_append(struct replicate_worker *w, const struct store_key *key, uint32_t point,
    uint64_t seqno, size_t size, bool more)
{
	struct edit_place place = {.log = edit_log_of(w->replicate, point)};
	struct edit_log *log = &w->replicate->logs[place.log];
	struct backlog_entry *e, *marker;

	ASSERT(lock_is_held(&log->lock));
	if (unlikely(overwrites(&log->entries, size, load_relaxed(&log->spent))))
		grow_for(w->replicate, log, size);
	e = backlog_append_with(
	    &log->entries, BACKLOG_SET, SLICE_LITERAL(""), w->placement.epoch, more, size);
	e->point = point;
	if (!more)
		end_group(log);
	place.position = log->entries.head;
	store_relaxed(&log->recent[key->hash % RECENT_KEYS], place.position);

	if (unlikely(w->marked == 0))
		settle_unmarked(w);
	mutation_track(w);
	marker = backlog_append_with(&w->backlog, BACKLOG_LOGGED, slice_of(key->data, key->len),
	    seqno, w->writer, sizeof(place));
	marker->skips = BACKLOG_SKIPS_ALL;
	marker->has_point = true;
	marker->point = point;
	memcpy(marker->key + marker->nkey, &place, sizeof(place));
	w->logged[place.log].position = place.position;
	w->logged[place.log].is_news = true;
	w->marked = w->backlog.head;
	return e->key;
}

static void
wake(const struct replicate_worker *w, unsigned id)
{
	const struct replicate *r = w->replicate;

	if (id != w->id && r->transport->wake != NULL)
		r->transport->wake(r->options.context, id);
}

/* The log's worker clears FLAG by an exchange before it looks for work, so it misses no wakeup. */
static bool
raises(bool *flag)
{
	return !__atomic_exchange_n(flag, true, __ATOMIC_ACQ_REL);
}

/* Many workers can write a log faster than one worker of the peer applies it. */
static void
slow_down(const struct replicate *r, uint64_t ahead)
{
	const uint64_t allowed = edit_log_room(r) < AHEAD_BYTES ? edit_log_room(r) : AHEAD_BYTES;

	if (ahead <= allowed || r->transport->pause == NULL)
		return;
	r->transport->pause(ahead >= 2 * allowed
		? PAUSE_MAX_US
		: (uint32_t)((ahead - allowed) * PAUSE_MAX_US / allowed));
}

/* The position from which a writer's lead is measured. One large group is no sign of a slow peer. */
static uint64_t
lead_origin(const struct edit_log *log)
{
	const uint64_t applied = load_relaxed(&log->applied);

	return applied +
	    (load_relaxed(&log->large_end) > applied ? load_relaxed(&log->large_bytes) : 0);
}

void
edit_logs_signal(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;
	uint64_t ahead = 0;

	for (unsigned i = 0; i < r->options.workers; i++) {
		struct edit_log *log = &r->logs[i];
		struct logged *mine = &w->logged[i];
		bool wakes = mine->is_news && raises(&log->signalled);

		if (w->hurries && i != w->id &&
		    (mine->is_news || mine->position > load_relaxed(&log->prompted)))
			wakes |= raises(&log->hurries);
		if (mine->is_news) {
			const uint64_t applied = lead_origin(log);

			ahead = mine->position > applied + ahead ? mine->position - applied : ahead;
		}
		mine->is_news = false;
		if (wakes)
			wake(w, i);
	}
	slow_down(r, ahead);
}

void
edit_logs_tell_writers(struct replicate_worker *w)
{
	struct replicate *r = w->replicate;

	(void)__atomic_add_fetch(&r->log_acks, 1, __ATOMIC_SEQ_CST);
	for (unsigned i = 0; i < r->options.workers; i++)
		if (__atomic_load_n(&r->awaiting[i], __ATOMIC_SEQ_CST) &&
		    __atomic_exchange_n(&r->awaiting[i], false, __ATOMIC_SEQ_CST))
			wake(w, i);
}

static void
shrink(struct replicate *r, struct edit_log *log, uint64_t acked)
{
	struct backlog *b = &log->entries;
	const uint64_t size = b->mask + 1;

	if (size == first_size(r) || acked < b->head)
		return;
	backlog_release(b, b->head);
	if (size > r->log_share) {
		if (!backlog_resize(b, r->log_share))
			return;
		(void)add_relaxed(&r->log_growth, r->log_share - size);
	}
	backlog_confine(b, first_size(r));
}

/* Releases some of the entries before ACKED. Returns whether more are left. */
static bool
release_some(struct backlog *b, uint64_t acked)
{
	uint64_t end = b->tail;

	while (end < acked && end < b->tail + RELEASE_BYTES)
		(void)backlog_next(b, &end);
	backlog_release(b, end < acked ? end : acked);
	return end < acked;
}

void
edit_log_reclaim(struct replicate_worker *w)
{
	struct edit_log *log = &w->replicate->logs[w->id];
	const uint64_t now = w->replicate->transport->clock();
	const struct replica_session *session;
	bool goes_on = false, is_quiet;
	uint64_t acked;

	if (now < log->reclaim_at)
		return;
	lock_take(&log->lock);
	acked = log->entries.head;
	LIST_FOREACH(session, &w->sessions, entry)
		if (session->node != NODE_NONE && session->peer->followers[w->id].acked < acked)
			acked = session->peer->followers[w->id].acked;
	is_quiet = log->entries.head - log->reclaim_head < RECLAIM_BYTES;
	if (is_quiet && acked >= log->entries.tail + RECLAIM_BYTES)
		goes_on = release_some(&log->entries, acked);
	if (!goes_on) {
		if (is_quiet || log->entries.mask >= w->replicate->log_share)
			shrink(w->replicate, log, acked);
		log->reclaim_head = log->entries.head;
		log->reclaim_at = now + RECLAIM_US;
	}
	lock_release(&log->lock);
}

/* ---------------------------------------------------------------- questions */

bool
edit_is_in_flight(const struct replica_session *session, const struct store_key *key)
{
	const struct replicate *r = session->worker->replicate;
	uint64_t acked;
	uint32_t point;
	bool is_held;
	unsigned i;

	if (load_relaxed(&session->peer->takes_union))
		return false;
	if (capture_is_grouped(r, key))
		return true;
	point = placement_point_cached(session->worker, key);
	i = edit_log_of(r, point);
	acked = load_acquire(&session->peer->followers[i].acked);
	if (load_relaxed(&r->logs[i].entries.head) > acked &&
	    load_relaxed(&r->logs[i].recent[key->hash % RECENT_KEYS]) > acked)
		return true;
	if (load_acquire(&session->peer->held_jobs[hold_bucket(point)]) == 0)
		return false;
	lock_take(&r->logs[i].lock);
	is_held = jobs_hold(&session->peer->followers[i].jobs, key);
	lock_release(&r->logs[i].lock);
	return is_held;
}

static bool
has_reached_goals(const struct replica_session *session)
{
	for (unsigned i = 0; i < session->worker->replicate->options.workers; i++)
		if (load_acquire(&session->peer->followers[i].acked) < session->goals[i])
			return false;
	return true;
}

/* The goals are the worker's positions in all logs at one moment, so no marker has to be read. */
void
edit_logs_settle(struct replica_session *session)
{
	struct replicate_worker *w = session->worker;

	while (session->settled < w->backlog.head && has_reached_goals(session)) {
		/* A sender with a later placement may have skipped these entries. */
		partial_seed(w);
		session->settled = session->settling;
		session->settling = w->backlog.head;
		for (unsigned i = 0; i < w->replicate->options.workers; i++)
			session->goals[i] = w->logged[i].position;
	}
}

static bool
is_trusted(const struct replica_session *session, uint64_t log)
{
	const struct replicate_worker *w = session->worker;

	/* A sender with a later placement has skipped the entries of keys that have moved. */
	return load_acquire(&session->peer->followers[log].fit) &&
	    load_relaxed(&w->replicate->logs[log].epoch) <= w->placement.epoch;
}

bool
edit_logs_owe(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	if (load_acquire(&session->peer->owed_jobs) > 0)
		return true;
	for (unsigned i = 0; i < w->replicate->options.workers; i++)
		if (w->logged[i].position != 0 && !is_trusted(session, i))
			return true;
	return false;
}

/* A refusal is noted before its job ends, and both before the acknowledgement. A durable peer may
 * turn unfit instead. */
bool
edit_is_confirmed(const struct replica_session *session, struct backlog_entry *e)
{
	const struct replicate_peer *peer = session->peer;
	struct replicate *r = session->worker->replicate;
	const struct store_key key = store_key(r->store, e->key, e->nkey);
	struct edit_place place = {
	    .log = edit_log_of(r, placement_entry_point(session->worker, e))};
	bool owed = false;

	if (e->what == BACKLOG_LOGGED) {
		memcpy(&place, e->key + e->nkey, sizeof(place));
		if (load_acquire(&peer->followers[place.log].acked) < place.position ||
		    !is_trusted(session, place.log))
			return false;
	}
	if (load_acquire(&peer->owed_jobs) > 0) {
		lock_take(&r->logs[place.log].lock);
		owed = jobs_owe(&peer->followers[place.log].jobs, &key, e->seqno);
		lock_release(&r->logs[place.log].lock);
	}
	if (tombstones_count(peer->refusals) > 0)
		e->refused |= tombstone_find(peer->refusals, key.hash) >= e->seqno ||
		    tombstones_forgotten(peer->refusals) >= e->seqno;
	if (DURABLE(FIT_LOG, session->worker) && !load_acquire(&peer->followers[place.log].fit))
		return false;
	return !owed && !e->refused;
}

/* server/stats/checkup.c: see checkup.h. */
#include "server/stats/checkup.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "cluster/health/exposure.h"
#include "cluster/health/problems.h"
#include "server/core/accept.h"
#include "server/core/clock.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/flash/flash.h"
#include "server/journal/journal.h"
#include "server/settings/flash_pools.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"
#include "server/stats/writable.h"
#include "server/tls/tls.h"
#include "slab/headroom/free_space.h"
#include "slab/headroom/memory_ceiling.h"

/* In seconds. The first outlasts a failover; the second keeps a flapping cause to one log line. */
#define FAILING 3u
#define ENDED   3u

#define REFUSAL_MS  2000u  /* so long a failed allocation outweighs writes that succeed */
#define FULL_KEY_MS 10000u /* two refusals in this time mean that a key is full */

/* A pool, as it was when it had last failed to allocate. */
struct refusal_mark {
	uint64_t failures, commands, sets, free_bytes, max_bytes;
	uint64_t at;      /* as monotonic_ms */
	bool is_repeated; /* more than one command has failed */
	bool holds;       /* false once the pool has had room */
};

struct peer_users {
	uint64_t node, at;
	uint32_t digest;
};

struct checkup {
	struct lock lock;
	struct refusal_mark marks[QUOTA_SLOTS] GUARDED_BY(lock);
	struct peer_users users[TOPOLOGY_NODES_MAX] GUARDED_BY(lock);
	uint64_t full_key_at GUARDED_BY(lock); /* the last refusal, as monotonic_ms; 0 = none */

	bool is_due;              /* atomic */
	bool ignores_users;       /* atomic */
	uint64_t full_key_until;  /* atomic */
	uint32_t failing_seconds; /* atomic, in a row; worker 0 writes it */
	uint64_t lasting; /* likewise: the causes of exam.routine in both of the last two looks */

	bool is_hung; /* as checkup_second has logged it */

	/* Worker 0. */
	uint64_t failed_requests;
	uint64_t routine;         /* of the last look */
	uint64_t logged;          /* the causes that the log has as present */
	uint8_t unlogged[CAUSES]; /* seconds for which a cause has differed from LOGGED */
};

/* One look at the server. FACTS refers to the texts. */
struct exam {
	struct facts *facts;
	unsigned self;
	struct node_facts *own;
	uint64_t routine; /* present causes that a failover or a backup brings for a moment */
	uint64_t causes;  /* the result, which has routine causes only if they last */
	char digests[TOPOLOGY_NODES_MAX][sizeof("01234567")];
	struct buffer full_pools, pause;
};

struct checkup *
checkup_new(void)
{
	struct checkup *c = calloc(1, sizeof(*c));

	if (c != NULL)
		lock_init(&c->lock, LOCK_HEALTH);
	return c;
}

void
checkup_free(struct checkup **checkup)
{
	if (*checkup != NULL)
		lock_fini(&(*checkup)->lock);
	free(*checkup);
	*checkup = NULL;
}

/* ---------------------------------------------------------------- memory */

/* Only a write finds out that a volatile policy has nothing left to evict, or that the free chunks
 * have the wrong size. In a pool that is nearly full, that holds until a write succeeds or memory is
 * freed. One large value that does not fit says little about the others. */
static bool
still_refuses(struct checkup *c, unsigned slot, const struct quota_stats *s, uint64_t free_bytes)
{
	const uint64_t now = monotonic_ms();
	struct refusal_mark *mark;
	bool refuses;

	lock_take(&c->lock);
	mark = &c->marks[slot];
	if (s->refused_writes > mark->failures)
		*mark = (struct refusal_mark){.sets = s->sets,
		    .free_bytes = free_bytes,
		    .max_bytes = s->max_bytes,
		    .at = now,
		    .is_repeated =
			s->refused_commands > mark->commands + 1 || now < mark->at + REFUSAL_MS,
		    .holds = true};
	mark->commands = s->refused_commands;
	mark->failures = s->refused_writes;
	if (!mark->holds || s->max_bytes > mark->max_bytes ||
	    free_bytes > mark->free_bytes + s->max_bytes / 256)
		refuses = false;
	else if (mark->is_repeated && now < mark->at + REFUSAL_MS)
		refuses = free_bytes < s->max_bytes / 2;
	else
		refuses = free_bytes < s->max_bytes / 8 && s->sets == mark->sets;
	mark->holds = refuses;
	lock_release(&c->lock);
	return refuses;
}

/* A replica takes writes above its limit while --memory-ceiling allows it. */
static bool
limits_writes(const struct exam *e, const struct store *st)
{
	return facts_is_primary(e->facts, e->self) ||
	    (facts_is_serving(e->facts, e->self) && !memory_ceiling_has_room(st));
}

static void
note_full(struct exam *e, const struct store *st, const char *pool, bool is_capped)
{
	if (!limits_writes(e, st)) {
		e->own->observed |= cause_bit(PROBLEM_REPLICA_FULL);
	} else if (is_capped) {
		e->own->observed |= cause_bit(PROBLEM_POOL_FULL);
		if (e->full_pools.len < 64) /* the statistics of a node have a limited size */
			buffer_printf(
			    &e->full_pools, "%s%s", e->full_pools.len > 0 ? "," : "", pool);
	} else {
		e->own->observed |= cause_bit(PROBLEM_MEMORY_FULL);
	}
}

static void
examine_pools(struct exam *e, const struct server *server)
{
	struct free_space space;
	struct quota_stats s;
	uint64_t writable = 0;

	free_space_measure(server->store, &space);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		const struct pool_space *pool = &space.pools[slot];

		if (!quota_stats(server->store, slot, &s))
			continue;
		if (pool->may_refuse &&
		    (still_refuses(server->checkup, slot, &s, pool->bytes) || pool->is_full))
			note_full(e, server->store, s.pool.name, pool->is_capped);
		else
			writable += pool->bytes;
		e->own->observed |= cause_if(PROBLEM_FLASH_STRANDED,
		    store_stubs_in(server->store, slot) > 0 &&
			!flash_pool_is_eligible(&s.pool, s.eviction));
		e->own->refusing_pools += pool->may_refuse;
		e->own->pools_without_journal +=
		    server->journal != NULL && s.pool.journal == QUOTA_OFF;
		if (server->settings->durable) {
			e->own->evicting_pools += s.eviction != STORE_EVICT_NONE;
			e->own->unjournaled_pools += s.pool.journal == QUOTA_OFF;
		}
	}
	e->own->writable_bytes = MIN(writable, space.bytes);
	writable_examine(e->own, server, space.bytes);
	e->own->full_pools = buffer_bytes(&e->full_pools);
}

void
checkup_note_full_key(struct worker *w)
{
	struct checkup *c = w->server->checkup;

	counter_add(w, store_no_memory, 1);
	lock_take(&c->lock);
	if (c->full_key_at != 0)
		store_relaxed(&c->full_key_until, c->full_key_at + FULL_KEY_MS);
	c->full_key_at = monotonic_ms();
	lock_release(&c->lock);
}

/* ---------------------------------------------------------------- users */

/* The entry of NODE, or else the oldest one. */
static struct peer_users *
users_of(struct checkup *c, uint64_t node) REQUIRES(c->lock)
{
	struct peer_users *oldest = c->users;

	for (struct peer_users *p = c->users; p < c->users + TOPOLOGY_NODES_MAX; p++) {
		if (p->node == node)
			return p;
		if (p->at < oldest->at)
			oldest = p;
	}
	return oldest;
}

void
checkup_note_users(struct checkup *c, uint64_t node, uint32_t digest)
{
	lock_take(&c->lock);
	*users_of(c, node) = (struct peer_users){node, monotonic_ms(), digest};
	lock_release(&c->lock);
}

static void
set_digest(struct exam *e, unsigned node, uint32_t digest)
{
	(void)snprintf(e->digests[node], sizeof(e->digests[node]), "%08x", digest);
	e->facts->nodes[node].users_digest = slice_of_string(e->digests[node]);
}

/* Readiness names only its first fault, which can hide users that are not current. */
static void
examine_users(struct exam *e, const struct server *server)
{
	const struct logins_status own = logins_status(server->logins);
	const uint64_t now = monotonic_ms();
	struct checkup *c = server->checkup;

	e->own->observed |= cause_if(PROBLEM_USERS_NOT_CURRENT, !own.is_current);
	e->own->observed |= cause_if(PROBLEM_USERS_IGNORED, load_relaxed(&c->ignores_users));
	if (own.version > 0 || e->self == e->facts->count)
		return;
	set_digest(e, e->self, own.digest);
	lock_take(&c->lock);
	for (unsigned i = 0; i < e->facts->count; i++) {
		const uint64_t id = topology_node(e->facts->topology, i)->id;
		const struct peer_users *peer = users_of(c, id);

		if (peer->node == id && now < peer->at + 3 * CHECKUP_USERS_MS)
			set_digest(e, i, peer->digest);
	}
	lock_release(&c->lock);
}

/* ---------------------------------------------------------------- the rest of the server */

static void
examine_journal(struct node_facts *own, const struct server *server)
{
	struct journal_stats s;

	journal_stats(server->journal, &s);
	own->journal_state = slice_of_string(journal_state_name(s.state));
	own->sync_always = server->settings->sync == JOURNAL_SYNC_ALWAYS;
}

static void
examine_listeners(struct node_facts *own, const struct server *server)
{
	struct tls_figures tls = {0};
	struct accept_stats listen;

	if (server->tls != NULL)
		tls_figures(server->tls, &tls);
	counters_accept(server, &listen);
	own->ssl_cert_ends = tls.ends;
	own->curr_connections = workers_connections(server);
	own->max_connections = load_relaxed(&server->settings->conn_limit);
	own->observed |=
	    cause_if(PROBLEM_CONNECTION_LIMIT, server->acceptor != NULL && !listen.accepting);
}

static void
conclude(struct exam *e, const struct checkup *c)
{
	const uint64_t found = facts_causes(e->facts);

	e->routine = cause_bit(PROBLEM_PRIMARY_DOWN);
	e->routine |= cause_if(PROBLEM_TOO_FEW_REPLICAS, e->facts->topology != NULL);
	e->routine |= cause_if(PROBLEM_PAUSED, slice_is(e->own->pause, CHECKUP_BACKUP_PAUSE));
	e->routine &= found;
	e->causes = (found & ~e->routine) | (e->routine & load_relaxed(&c->lasting));
	if (load_relaxed(&c->failing_seconds) >= FAILING) {
		e->own->observed |= cause_bit(PROBLEM_REQUESTS_FAILING);
		e->causes = causes_without_symptom(e->causes | cause_bit(PROBLEM_REQUESTS_FAILING));
	}
}

/* False if memory is out. */
static bool
exam_init(struct exam *e, struct worker *w)
{
	struct server *server = w->server;
	const struct settings *s = server->settings;
	const struct checkup *c = server->checkup;

	ASSERT(worker_is_own(w));
	*e = (struct exam){0};
	e->facts =
	    w->cluster != NULL ? server->cluster_hooks->facts(w, &e->self) : facts_new(NULL, 0);
	if (e->facts == NULL)
		return false;
	e->facts->now = (uint64_t)clock_wall(server->clock);
	e->own = &e->facts->nodes[e->self];
	e->own->state = SLICE_LITERAL("self");
	e->own->health = slice_of_string(health_name(health_read(server).state));
	e->own->durable = s->durable;
	server->front->describe_pause(server, &e->pause);
	e->own->pause = buffer_bytes(&e->pause);
	examine_listeners(e->own, server);
	if (!s->sidecar && !s->witness)
		examine_pools(e, server);
	if (server->journal != NULL)
		examine_journal(e->own, server);
	if (server->flash != NULL && flash_state(server->flash) == FLASH_FAILED)
		e->own->observed |= cause_bit(PROBLEM_FLASH_FAILED);
	if (w->cluster == NULL && load_relaxed(&s->min_replicas) > 0)
		e->own->observed |= cause_bit(PROBLEM_TOO_FEW_REPLICAS);
	if (server->logins != NULL && settings_have_users(s))
		examine_users(e, server);
	if (monotonic_ms() < load_relaxed(&c->full_key_until))
		e->own->observed |= cause_bit(PROBLEM_KEY_FULL);
	conclude(e, c);
	return true;
}

static void
exam_fini(struct exam *e)
{
	buffer_fini(&e->full_pools);
	buffer_fini(&e->pause);
	free(e->facts);
}

static enum persistence
persistence_of(const struct settings *s)
{
	if (s->data_dir == NULL)
		return s->memory_file != NULL ? PERSISTENCE_MEMORY_FILE : PERSISTENCE_NONE;
	if (s->journal == JOURNAL_KEYS)
		return PERSISTENCE_JOURNAL_KEYS;
	if (s->sync == JOURNAL_SYNC_NEVER)
		return PERSISTENCE_SYNC_NEVER;
	return s->sync == JOURNAL_SYNC_ALWAYS ? PERSISTENCE_SYNC_ALWAYS : PERSISTENCE_SYNC_SECOND;
}

static void
tell_room(const struct node_facts *own, const struct server *server, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;

	STAT(writable_bytes, GAUGE, "bytes", own->writable_bytes,
	    "item memory that is left before the node evicts or refuses writes");
	if (own->memory_fits_bytes > 0)
		STAT(memory_fits_bytes, GAUGE, "bytes", own->memory_fits_bytes,
		    "largest memory limit that fits the machine or container");
	if (own->refusing_pools > 0)
		STAT(refusing_pools, GAUGE, "number", own->refusing_pools,
		    "pools that can refuse writes when they are full");
	if (server->flash == NULL)
		return;
	STAT(writable_flash_bytes, GAUGE, "bytes", own->writable_flash_bytes,
	    "size of the values that can still move to flash");
	STAT(stored_flash_bytes, GAUGE, "bytes", own->stored_flash_bytes,
	    "size of the values that are on flash");
}

void
checkup_tell(struct worker *w, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;
	char text[CAUSES_TEXT_MAX];
	struct exam e;

	if (!exam_init(&e, w))
		return;
	tell_room(e.own, w->server, sink);
	STAT_TEXT(problems, TEXT, "", causes_write(e.causes, text),
	    "causes of the node's problems, separated by commas, or none");
	STAT_TEXT(persistence, TEXT, "",
	    slice_of_string(persistence_name(persistence_of(w->server->settings))),
	    "what keeps the items across a restart");
	if (e.own->pools_without_journal > 0)
		STAT(pools_without_journal, GAUGE, "number", e.own->pools_without_journal,
		    "pools with journal=no");
	if (e.full_pools.len > 0)
		STAT_TEXT(full_pools, TEXT, "", e.own->full_pools,
		    "pools that refuse writes at their maximum");
	if (e.pause.len > 0)
		STAT_TEXT(pause, TEXT, "", e.own->pause, "what pauses the clients");
	if (e.own->evicting_pools + e.own->unjournaled_pools > 0) {
		STAT(evicting_pools, GAUGE, "number", e.own->evicting_pools,
		    "pools that evict despite --durable");
		STAT(unjournaled_pools, GAUGE, "number", e.own->unjournaled_pools,
		    "pools with journal=no despite --durable");
	}
	exam_fini(&e);
}

/* ---------------------------------------------------------------- once a second */

static void
log_problem(const struct facts *f, enum cause cause)
{
	struct problem p;

	problem_init(&p, f, cause);
	log_write(cause_row(cause)->log, "problem %s: %.*s. %.*s. %.*s", cause_row(cause)->name,
	    (int)p.summary.len, buffer_bytes(&p.summary).ptr, (int)p.detail.len,
	    buffer_bytes(&p.detail).ptr, (int)p.advice.len, buffer_bytes(&p.advice).ptr);
	problem_fini(&p);
}

/* A cause that can be part of a planned change must last from one look to the next. */
static void
log_changes(struct checkup *c, const struct facts *f, uint64_t present)
{
	for (enum cause cause = 0; cause < CAUSES; cause++) {
		const struct cause_row *row = cause_row(cause);
		const bool holds = present & cause_bit(cause);
		const unsigned begins_after = row->log == LOG_LEVEL_WARN ? 1 : 2;

		if (!((present ^ c->logged) & cause_bit(cause))) {
			c->unlogged[cause] = 0;
			continue;
		}
		if (++c->unlogged[cause] < (holds ? begins_after : ENDED))
			continue;
		c->unlogged[cause] = 0;
		c->logged ^= cause_bit(cause);
		if (holds)
			log_problem(f, cause);
		else
			log_write(row->log, "problem %s has ended", row->name);
	}
}

/* Failures count only while no other cause explains them, so they do not outlast that cause. */
static void
count_failures(struct checkup *c, const struct server *server, uint64_t present)
{
	const uint64_t symptom = cause_bit(PROBLEM_REQUESTS_FAILING), before = c->failed_requests;
	const bool is_unexplained = causes_without_symptom(present | symptom) & symptom;
	struct counters sum;

	counters_sum(server, &sum);
	c->failed_requests = counters_failed_requests(&sum);
	store_relaxed(&c->failing_seconds,
	    is_unexplained && c->failed_requests > before ? c->failing_seconds + 1 : 0);
}

/* Worker 0 cannot log this cause, because it may be the thread that hangs. */
static void
log_hung_thread(struct checkup *c, const struct health_report *health)
{
	const struct cause_row *row = cause_row(PROBLEM_THREAD_HUNG);
	const bool is_hung = health->state == HEALTH_HUNG;

	if (is_hung && !c->is_hung)
		log_write(row->log, "problem %s: %s. %s. %s", row->name, health->reason,
		    row->effect, row->advice);
	else if (!is_hung && c->is_hung)
		log_write(row->log, "problem %s has ended", row->name);
	c->is_hung = is_hung;
}

void
checkup_second(struct server *server)
{
	const struct health_report health = health_read(server);

	log_hung_thread(server->checkup, &health);
	/* During a load, the workers may not have the real store and journal yet. */
	if (!load_gate_is_closed(server))
		store_relaxed(&server->checkup->is_due, true);
}

void
checkup_wake(struct worker *w)
{
	struct checkup *c = w->server->checkup;
	struct exam e;

	if (w->id != 0 || !load_relaxed(&c->is_due))
		return;
	store_relaxed(&c->is_due, false);
	if (!exam_init(&e, w))
		return;
	store_relaxed(&c->lasting, c->routine & e.routine);
	c->routine = e.routine;
	count_failures(c, w->server, e.causes);
	log_changes(c, e.facts, e.causes & ~cause_bit(PROBLEM_THREAD_HUNG));
	exam_fini(&e);
}

void
checkup_note_ignored_users(struct checkup *c, bool are_ignored)
{
	store_relaxed(&c->ignores_users, are_ignored);
}

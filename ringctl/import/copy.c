/* ringctl/import/copy.c: see copy.h. */
#include "ringctl/import/copy.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/sharding.h"
#include "ringctl/import/interrupt.h"
#include "ringctl/import/source.h"
#include "ringctl/progress.h"

#define SERVERS_MAX     1024u
#define THREADS_MAX     32u /* that copy, unless --parallel alone is higher */
#define FIRST_STEP_KEYS 16u
#define STEP_BYTES      (2u << 20)
/* Two readings of an unchanged TTL differ by the round trip, and because memcached's clock ticks
 * once a second, or less often under load. */
#define TTL_SLACK_MS    5000u

struct pool {
	const struct upstream_settings *settings;
	const struct source_type *type;
	struct sink *sink;
	unsigned parallel;
	bool dry_run;
	struct url_server servers[SERVERS_MAX];
	unsigned count;
	struct sharding *sharding; /* of SERVERS; NULL without --source-hash */
	atomic_uint next;          /* the first server that no thread has taken */
};

/* The copying of one server. */
struct job {
	struct pool *pool;
	const struct url_server *server;
	struct spool *spool;
	atomic_bool failed; /* only the first error is reported */
};

/* One thread of a job. */
struct copier {
	struct job *job;
	pthread_t thread;
	struct upstream upstream;
	struct sink_lane lane;
	struct key_batch batch;
	size_t width;      /* the most keys in the next step */
	uint64_t asked_ms; /* of the fetch that is running */
	/* The keys of one step that were sent to the target, and their state when they were read. */
	const struct listed_key *step;
	struct listed_key sent[BATCH_KEYS];
	struct reading as_read[BATCH_KEYS];
	struct writer_receipt receipts[BATCH_KEYS];
	bool is_checked[BATCH_KEYS];
	size_t sent_count;
	uint64_t bytes_read;
};

static struct sink *running_sink; /* for warn_of_unchecked_items */

static bool
open_upstream(const struct pool *p, const struct url_server *server, struct upstream *s)
{
	return p->type->open(s, p->settings, server);
}

static void
close_upstream(const struct pool *p, struct upstream *s)
{
	p->type->close(s);
}

/* ---------------------------------------------------------------- one batch */

static void
store_item(void *context, size_t i, const struct reading *r)
{
	struct copier *c = context;

	c->bytes_read += r->item.value.len;
	if (r->skip != SKIP_NONE) {
		sink_skip_key(c->lane.sink, r->skip, r->item.database, r->item.key);
	} else if (sink_put(&c->lane, &r->item, &c->receipts[c->sent_count])) {
		c->is_checked[c->sent_count] = false;
		c->sent[c->sent_count] = c->step[i];
		c->as_read[c->sent_count] = *r;
		c->as_read[c->sent_count++].item.key = c->step[i].key;
	}
}

static bool
is_unchanged(const struct reading *before, const struct reading *now, uint64_t round_trip_ms)
{
	const bool expires_sooner = now->item.expires_ms != 0 &&
	    (before->item.expires_ms == 0 ||
		now->item.expires_ms + round_trip_ms + TTL_SLACK_MS < before->item.expires_ms);

	return now->skip == SKIP_NONE && now->version == before->version &&
	    now->item.flags == before->item.flags && !expires_sooner;
}

static void
check_item(void *context, size_t i, const struct reading *r)
{
	struct copier *c = context;
	const uint64_t now = realtime_ms();

	if (!is_unchanged(&c->as_read[i], r, now > c->asked_ms ? now - c->asked_ms : 0))
		sink_take_back(&c->lane, &c->as_read[i].item, &c->receipts[i]);
	c->is_checked[i] = true;
}

static bool
fetch(struct copier *c, struct fetch f)
{
	f.asked_ms = c->asked_ms = realtime_ms();
	f.context = c;
	return c->job->pool->type->fetch(&c->upstream, &f);
}

/* If the source fails, the keys that could not be checked are taken back too. */
static bool
copy_step(struct copier *c, const struct listed_key *keys, size_t count)
{
	bool ok;

	c->step = keys;
	c->sent_count = 0;
	c->bytes_read = 0;
	ok = fetch(c, (struct fetch){.keys = keys, .count = count, .visit = store_item});
	sink_flush(&c->lane);
	if (c->job->pool->dry_run)
		return ok;
	ok = ok &&
	    fetch(c,
		(struct fetch){.keys = c->sent,
		    .count = c->sent_count,
		    .only_version = true,
		    .visit = check_item});
	for (size_t i = 0; i < c->sent_count; i++)
		if (!c->is_checked[i])
			sink_take_back(&c->lane, &c->as_read[i].item, &c->receipts[i]);
	sink_flush(&c->lane);
	return ok;
}

/* A key on a server where clients do not look for it has missed their writes and deletes. */
static void
drop_misplaced(struct copier *c)
{
	const struct pool *p = c->job->pool;
	size_t kept = 0;

	for (size_t i = 0; i < c->batch.count; i++) {
		if (&p->servers[sharding_server(p->sharding, c->batch.keys[i].key)] ==
		    c->job->server)
			c->batch.keys[kept++] = c->batch.keys[i];
		else
			sink_skip(p->sink, SKIP_MISPLACED);
	}
	c->batch.count = kept;
}

/* Redis copies all replies to a step into its memory, where they count against maxmemory and evict
 * items. So steps start small, and grow only while their values add up to less than STEP_BYTES. */
static void
adjust_width(struct copier *c, size_t last_step)
{
	const uint64_t fitting = (uint64_t)last_step * STEP_BYTES / (c->bytes_read + 1);
	const size_t grown = c->width < BATCH_KEYS / 4 ? 4 * c->width : BATCH_KEYS;

	c->width = fitting >= grown ? grown : fitting > 0 ? (size_t)fitting : 1;
}

static bool
copy_batch(struct copier *c)
{
	if (c->job->pool->sharding != NULL)
		drop_misplaced(c);
	for (size_t done = 0; done < c->batch.count;) {
		const size_t left = c->batch.count - done;
		const size_t step = sink_step(c->lane.sink, left < c->width ? left : c->width);

		if (spool_is_aborted(c->job->spool) || !sink_pace(c->lane.sink, step) ||
		    !copy_step(c, c->batch.keys + done, step))
			return false;
		adjust_width(c, step);
		done += step;
	}
	return true;
}

/* ---------------------------------------------------------------- one server */

static void
abandon(struct job *job, const struct upstream *s)
{
	spool_abort(job->spool);
	if (s->status != STATUS_OK && !atomic_exchange(&job->failed, true))
		sink_fail(job->pool->sink, s->status, "%s: %s", job->server->name, s->error);
}

/* Connects only once there is work: the server may drop a connection that waits for a crawler. */
static void *
run_copier(void *copier)
{
	struct copier *c = copier;
	struct job *job = c->job;
	bool ok;

	if (!spool_take(job->spool, &c->batch))
		return NULL;
	sink_lane_init(&c->lane, job->pool->sink);
	ok = open_upstream(job->pool, job->server, &c->upstream) && copy_batch(c);
	while (ok && spool_take(job->spool, &c->batch))
		ok = copy_batch(c);
	if (!ok)
		abandon(job, &c->upstream);
	close_upstream(job->pool, &c->upstream);
	sink_lane_fini(&c->lane);
	return NULL;
}

static void
list_keys(struct job *job)
{
	const struct pool *p = job->pool;
	struct upstream s;

	if (open_upstream(p, job->server, &s) && p->type->list(&s, job->spool, p->sink))
		spool_finish(job->spool);
	else
		abandon(job, &s);
	close_upstream(p, &s);
}

static void
copy_server(struct pool *p, const struct url_server *server)
{
	struct job job = {.pool = p, .server = server, .spool = spool_new(p->type->key_max)};
	struct copier *copiers = allocated(calloc(p->parallel, sizeof(*copiers)));
	int error;

	for (unsigned i = 0; i < p->parallel; i++) {
		copiers[i].job = &job;
		copiers[i].width = FIRST_STEP_KEYS;
		if ((error = pthread_create(&copiers[i].thread, NULL, run_copier, &copiers[i])) !=
		    0)
			die(STATUS_USAGE, "cannot start a thread: %s; lower --parallel",
			    strerror(error));
	}
	list_keys(&job);
	for (unsigned i = 0; i < p->parallel; i++)
		(void)pthread_join(copiers[i].thread, NULL);
	if ((error = spool_error(job.spool)) != 0)
		sink_fail(p->sink, STATUS_REFUSED,
		    "%s: cannot keep the list of keys in %s: %s; set TMPDIR to another directory",
		    server->name, spool_directory(), strerror(error));
	free(copiers);
	spool_free(&job.spool);
}

/* ---------------------------------------------------------------- all servers */

static void
take_servers(void *pool, unsigned thread)
{
	struct pool *p = pool;
	unsigned i;

	(void)thread;
	while (!interrupt_pending() && (i = atomic_fetch_add(&p->next, 1)) < p->count)
		copy_server(p, &p->servers[i]);
}

static void
add_server(void *pool, const struct url_server *server)
{
	struct pool *p = pool;

	for (unsigned i = 0; i < p->count; i++)
		if (strcmp(p->servers[i].name, server->name) == 0 &&
		    p->servers[i].database == server->database)
			return;
	if (p->count == SERVERS_MAX)
		die(STATUS_USAGE, "the source has more than %u servers", SERVERS_MAX);
	p->servers[p->count++] = *server;
}

_Noreturn static void
refuse_server(const struct upstream *s)
{
	die(s->status, "%s: %s. Nothing was imported", s->server->name, s->error);
}

static void
discover_servers(struct pool *p)
{
	struct url url = p->settings->url;
	struct url_server server;
	struct upstream s;

	while (url_next_server(&url, &server)) {
		server.database = url.database;
		if (!open_upstream(p, &server, &s) || !p->type->discover(&s, add_server, p))
			refuse_server(&s);
		close_upstream(p, &s);
	}
}

static void
check_databases(const struct pool *p)
{
	for (unsigned i = 0; i < p->count; i++)
		if (p->servers[i].database >= KEY_DATABASES)
			die(STATUS_REFUSED,
			    "%s: database %u is above %u, the highest that Ringcache has. Nothing was "
			    "imported; import each database on its own, and use --redis-db for this one",
			    p->servers[i].name, p->servers[i].database, KEY_DATABASES - 1);
}

static struct sharding *
make_sharding(const struct pool *p, const char *hash)
{
	char error[SHARDING_ERROR_MAX];
	struct sharding *sharding;
	struct buffer list = {0};

	for (unsigned i = 0; i < p->count; i++) {
		buffer_put(&list, p->servers[i].name, strlen(p->servers[i].name));
		buffer_put(&list, i + 1 < p->count ? "," : "", 1);
	}
	if ((sharding = sharding_new(list.data, hash, error)) == NULL)
		die(STATUS_USAGE, "--source-hash: %s", error);
	buffer_fini(&list);
	return sharding;
}

static uint64_t
count_keys(const struct pool *p)
{
	uint64_t total = 0, keys;
	struct upstream s;

	for (unsigned i = 0; i < p->count; i++) {
		if (!open_upstream(p, &p->servers[i], &s) || !p->type->count(&s, &keys))
			refuse_server(&s);
		close_upstream(p, &s);
		total += keys;
	}
	return total;
}

/* The servers of a Redis Cluster have the same libraries. */
static void
read_libraries(const struct pool *p, struct buffer *payload)
{
	struct upstream s;

	if (p->type->libraries == NULL)
		return;
	if (!open_upstream(p, &p->servers[0], &s) || !p->type->libraries(&s, payload))
		refuse_server(&s);
	close_upstream(p, &s);
}

/* A second import would find these items in the target and keep them. */
static void
warn_of_unchecked_items(void)
{
	if (sink_has_stored(running_sink))
		(void)fputs(
		    "ringctl: the last items were not checked against the source and may be "
		    "stale; delete the imported keys before you import again, or flush the target "
		    "if it has no keys of its own\n",
		    stderr);
}

static void
copy_pool(struct pool *p)
{
	const unsigned at_once = (THREADS_MAX + p->parallel - 1) / p->parallel;

	running_sink = p->sink;
	on_die(warn_of_unchecked_items);
	in_parallel(p->count < at_once ? p->count : at_once, take_servers, p);
	on_die(NULL);
}

void
copy_servers(const struct options *o, const struct upstream_settings *settings, struct sink *sink)
{
	struct pool *p = allocated(calloc(1, sizeof(*p)));
	struct buffer libraries = {0};
	uint64_t total;

	p->settings = settings;
	p->type = settings->url.protocol == URL_REDIS ? &redis_source : &memcached_source;
	p->sink = sink;
	p->parallel = o->import.parallel;
	p->dry_run = o->dry_run;
	discover_servers(p);
	if (!o->has_redis_db)
		check_databases(p);
	if (o->import.hash != NULL)
		p->sharding = make_sharding(p, o->import.hash);
	total = count_keys(p);
	read_libraries(p, &libraries);
	interrupt_defer();
	progress_begin("import");
	progress_expect(PROGRESS_ITEMS, total);
	copy_pool(p);
	if (interrupt_pending())
		sink_fail(sink, STATUS_REFUSED, "interrupted; run the import again to finish it");
	progress_end();
	if (libraries.len > 0 && !interrupt_pending())
		sink_put_libraries(sink, buffer_bytes(&libraries));
	buffer_fini(&libraries);
	if (p->sharding != NULL)
		sharding_free(&p->sharding);
	free(p);
}

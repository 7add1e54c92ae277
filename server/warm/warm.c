/* server/warm/warm.c: set-up, the commands that stop and resume warming, and their log lines. */
#include "server/warm/warm.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <strings.h>
#include <unistd.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/link/cluster.h"
#include "server/warm/impl.h"

/* ---------------------------------------------------------------- changes of trust */

const char *
warm_reason_text(enum trust_reason reason)
{
	static const char *const texts[] = {
	    [TRUST_BY_PEER] = "another node has stopped warming",
	    [TRUST_INVALIDATION] = "an invalidation has failed",
	    [TRUST_FLUSH] = "the cache was flushed",
	    [TRUST_RESTART] = "an earlier process may have missed an invalidation",
	    [TRUST_FOREIGN_PEER] = "a node runs without the same --warm-from and --warm-hash",
	};

	return texts[reason];
}

void
warm_wake(struct warm *warm, unsigned worker)
{
	struct warm_worker *ww = &warm->workers[worker];

	lock_take(&ww->lock);
	if (ww->worker != NULL)
		worker_wake(ww->worker);
	lock_release(&ww->lock);
}

static void
trust_changed(struct trust *trust, unsigned source, uint64_t before)
{
	struct warm *warm = (struct warm *)trust;
	struct warm_source *s = &warm->sources[source];
	const struct trust_source *now = &trust->sources[source];

	store_relaxed(&s->state, now->state);
	s->changed_at = monotonic_ms();
	s->flushed = store_flushed_ever(warm->server->store);
	if (trust_phase(now->state) == TRUST_WARMING)
		log_notice("warming from %s", s->address->address);
	else if (trust_phase(now->state) == TRUST_STOPPED && trust_phase(before) != TRUST_STOPPED)
		log_warn(
		    "stopped warming from %s: %s. It stays stopped until you run ringctl warm resume; "
		    "first see \"Resume warming\" in migration.md",
		    s->address->address, warm_reason_text(now->reason));
	warm_wake(warm, 0);
}

void
warm_review(struct warm *warm, const struct trust_cluster *cluster)
{
	trust_review(&warm->trust, cluster);
	for (unsigned i = 0; i < warm->count; i++)
		if (warm->trust.sources[i].may_claim) {
			store_relaxed(&warm->claims, true);
			warm_ring(warm);
			return;
		}
}

void
warm_commit(struct warm *warm)
{
	if (warm->peers == NULL)
		warm_review(warm, &(struct trust_cluster){.serving = true, .leads = true});
	lock_release(&warm->lock);
}

/* ---------------------------------------------------------------- commands */

static void
on_flush(struct warm *warm)
{
	lock_take(&warm->lock);
	for (unsigned i = 0; i < warm->count; i++)
		trust_stop(&warm->trust, i, TRUST_FLUSH);
	warm_commit(warm);
}

static bool
is_named(const struct warm_source *s, struct slice name)
{
	const char *address = s->address->address;

	return slice_is(name, "all") ||
	    (strlen(address) == name.len && strncasecmp(address, name.ptr, name.len) == 0);
}

static enum warm_resume
resume_verdict(const struct warm *warm, struct slice name) REQUIRES(warm->lock)
{
	bool found = false;

	for (unsigned i = 0; i < warm->count; i++) {
		if (!is_named(&warm->sources[i], name))
			continue;
		if (load_relaxed(&warm->sources[i].down) || warm->trust.sources[i].dirty)
			return WARM_SOURCE_DOWN;
		found = true;
	}
	if (!found)
		return WARM_NO_SUCH_SOURCE;
	return warm->trust.serving ? WARM_RESUMED : WARM_NO_KEYS;
}

static enum warm_resume
on_resume(struct warm *warm, struct slice name)
{
	enum warm_resume verdict;

	lock_take(&warm->lock);
	verdict = resume_verdict(warm, name);
	for (unsigned i = 0; verdict == WARM_RESUMED && i < warm->count; i++)
		if (is_named(&warm->sources[i], name))
			trust_resume(&warm->trust, i);
	warm_commit(warm);
	return verdict;
}

static const struct warm_hooks hooks = {
    .flush = on_flush, .resume = on_resume, .stats = warm_tell_stats, .drain = warm_drain};

/* ---------------------------------------------------------------- the state file */

/* Creates PATH, a file in DIRECTORY, durably. Returns 0 or an errno. */
static int
create_file(const char *directory, const char *path)
{
	const int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	int dir, error;

	if (file < 0)
		return errno;
	(void)close(file);
	if ((dir = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
		return errno;
	error = fsync(dir) == 0 ? 0 : errno;
	(void)close(dir);
	return error;
}

/* The file tells the next process that this one has run, even if the marker is lost. */
static bool
record_start(struct warm *warm, char *error)
{
	const struct server *server = warm->server;
	const struct settings *s = server->settings;
	const char *directory = s->state_dir != NULL ? s->state_dir : s->data_dir;
	int failure = ENOMEM;

	if (directory == NULL) {
		log_warn("--warm-from without --state-dir: only the key " WARM_MARKER
			 " in the old pool prevents stale values after a crash");
		return true;
	}
	if (asprintf(&warm->state_file, "%s/warm-%016" PRIx64, directory,
		server->cluster != NULL ? server->cluster->node_id : 0) < 0)
		warm->state_file = NULL;
	else
		failure = create_file(directory, warm->state_file);
	warm->trust.restarted = failure == EEXIST;
	if (failure == 0 || failure == EEXIST)
		return true;
	(void)snprintf(error, SETTINGS_ERROR_MAX, "--warm-from: cannot create a file in %s: %s",
	    directory, strerror(failure));
	return false;
}

/* A standalone server that has missed no invalidation lets its successor warm. */
static void
record_stop(const struct warm *warm)
{
	if (warm->state_file == NULL || warm->server->cluster != NULL)
		return;
	for (unsigned i = 0; i < warm->count; i++)
		if (trust_phase(warm->sources[i].state) == TRUST_STOPPED)
			return;
	(void)unlink(warm->state_file);
}

/* ---------------------------------------------------------------- life */

static struct sharding *
pool_new(const struct settings *settings, char *error)
{
	char reason[SHARDING_ERROR_MAX];
	struct sharding *pool = sharding_new(settings->warm_from, settings->warm_hash, reason);

	if (pool == NULL)
		(void)snprintf(error, SETTINGS_ERROR_MAX, "--warm-from, --warm-hash: %s", reason);
	return pool;
}

bool
warm_check(const struct settings *settings, char error[SETTINGS_ERROR_MAX])
{
	struct sharding *pool = pool_new(settings, error);
	const bool good = pool != NULL;

	sharding_free(&pool);
	return good;
}

static bool
make_workers(struct warm *warm, unsigned count) NO_LOCK_ANALYSIS
{
	if ((warm->workers = aligned_alloc(64, count * sizeof(*warm->workers))) == NULL)
		return false;
	memset(warm->workers, 0, count * sizeof(*warm->workers));
	warm->worker_count = warm->undrained = count;
	for (unsigned i = 0; i < count; i++) {
		STAILQ_INIT(&warm->workers[i].outbox);
		STAILQ_INIT(&warm->workers[i].mailbox);
		lock_init(&warm->workers[i].lock, LOCK_WARM_MAIL);
	}
	return true;
}

static bool
make_sources(struct warm *warm, unsigned count)
{
	warm->sources = calloc(count, sizeof(*warm->sources));
	warm->trust.sources = calloc(count, sizeof(*warm->trust.sources));
	if (warm->sources == NULL || warm->trust.sources == NULL)
		return false;
	warm->count = warm->trust.count = count;
	warm->trust.changed = trust_changed;
	for (unsigned i = 0; i < count; i++) {
		warm->sources[i] = (struct warm_source){
		    .warm = warm, .address = sharding_at(warm->pool, i), .index = i};
		STAILQ_INIT(&warm->sources[i].sent);
	}
	return true;
}

static void
release(struct warm *warm)
{
	warm_tickets_fini(warm);
	warm_peers_free(&warm->peers);
	sharding_free(&warm->pool);
	free(warm->state_file);
	free(warm->trust.sources);
	free(warm->sources);
	free(warm->workers);
	free(warm);
}

bool
warm_new(struct server *server, char error[SETTINGS_ERROR_MAX])
{
	struct warm *warm = calloc(1, sizeof(*warm));

	(void)snprintf(error, SETTINGS_ERROR_MAX, "--warm-from: out of memory or descriptors");
	if (warm == NULL)
		return false;
	warm->server = server;
	lock_init(&warm->lock, LOCK_WARM);
	if (!warm_thread_init(warm) || (warm->pool = pool_new(server->settings, error)) == NULL ||
	    !make_workers(warm, server->settings->threads) ||
	    !make_sources(warm, sharding_count(warm->pool)) ||
	    (server->cluster != NULL && (warm->peers = warm_peers_new()) == NULL) ||
	    !record_start(warm, error)) {
		warm_thread_fini(warm);
		release(warm);
		return false;
	}
	server->warm = warm;
	server->warm_hooks = &hooks;
	exec_use_source(server, &warm_item_source);
	lock_take(&warm->lock);
	warm_commit(warm);
	return true;
}

static void
attach(struct warm *warm, struct worker *const *workers)
{
	for (unsigned i = 0; i < warm->worker_count; i++) {
		lock_take(&warm->workers[i].lock);
		warm->workers[i].worker = workers != NULL ? workers[i] : NULL;
		lock_release(&warm->workers[i].lock);
	}
}

bool
warm_start(struct warm *warm)
{
	ASSERT(warm->server->worker_count == warm->worker_count);
	attach(warm, warm->server->workers);
	if (warm_thread_start(warm))
		return true;
	warm_detach(warm);
	return false;
}

void
warm_detach(struct warm *warm)
{
	attach(warm, NULL);
}

void
warm_free(struct server *server)
{
	struct warm *warm = server->warm;

	warm_thread_fini(warm);
	record_stop(warm);
	server->source = NULL;
	server->warm = NULL;
	release(warm);
}

void
warm_tick(struct worker *w)
{
	warm_peers_turn(w);
	warm_collect(w);
}

void
warm_on_topology(struct worker *w)
{
	warm_peers_turn(w);
}

/* ringctl/upstream/fetcher.c: see fetcher.h. */
#include "ringctl/upstream/fetcher.h"

#include <stdatomic.h>
#include <stdio.h>

#include "ringctl/progress.h"
#include "ringctl/upstream/interrupt.h"
#include "ringctl/upstream/redis_client.h"

#define PAUSE_MS 100u
#define NOTE_MS  5000u
#define HOPS_MAX 8u /* redirects in a row that read no key */

struct fetcher_link {
	struct fetcher_link *next;
	struct url_server server;
	struct upstream upstream;
	bool is_open, was_open;
	uint64_t age;
};

/* The keys of one fetcher_read. */
struct errand {
	const struct fetch *fetch;
	size_t left;
	bool is_done[BATCH_KEYS];

	/* Those of the present request, and their numbers in FETCH. */
	struct listed_key keys[BATCH_KEYS];
	size_t numbers[BATCH_KEYS];

	/* The first redirect among its replies, and the keys that got the same one. */
	bool has_redirect, needs_asking;
	struct url_server redirect;
	bool is_redirected[BATCH_KEYS];
};

/* ---------------------------------------------------------------- the origin */

void
origin_init(struct origin *origin, const struct upstream_settings *settings)
{
	origin->settings = settings;
	origin->type = settings->url.protocol == URL_REDIS ? &redis_source : &memcached_source;
	origin->processes = allocated(json_object());
	(void)pthread_mutex_init(&origin->lock, NULL);
}

void
origin_fini(struct origin *origin)
{
	(void)pthread_mutex_destroy(&origin->lock);
	json_decref(origin->processes);
}

uint64_t
origin_patience(const struct origin *origin, const struct redis_cluster *cluster)
{
	const uint64_t wait = 1000 * (uint64_t)origin->settings->busy_wait,
		       timeout = (uint64_t)origin->settings->timeout;

	return wait < timeout || (cluster != NULL && cluster->count > cluster->primaries) ? wait
											  : timeout;
}

static bool
is_first_process(struct origin *origin, const char *name, uint64_t process)
{
	bool is_first;

	(void)pthread_mutex_lock(&origin->lock);
	if (json_object_get(origin->processes, name) == NULL)
		(void)json_object_set_new_nocheck(
		    origin->processes, name, json_integer((json_int_t)process));
	is_first = number_in(origin->processes, name) == (json_int_t)process;
	(void)pthread_mutex_unlock(&origin->lock);
	return is_first;
}

/* ---------------------------------------------------------------- connections */

static void
turn_to(struct fetcher *f, const struct url_server *server)
{
	for (f->link = f->links; f->link != NULL; f->link = f->link->next)
		if (strcmp(f->link->server.name, server->name) == 0)
			return;
	f->link = allocated(calloc(1, sizeof(*f->link)));
	f->link->server = *server;
	f->link->next = f->links;
	f->links = f->link;
}

static void
close_link(const struct fetcher *f, struct fetcher_link *link)
{
	if (link->is_open)
		f->origin->type->close(&link->upstream);
	link->is_open = false;
}

void
fetcher_init(struct fetcher *f, struct origin *origin, const struct url_server *server,
    const struct redis_cluster *cluster)
{
	*f = (struct fetcher){
	    .origin = origin, .cluster = cluster, .patience_ms = origin_patience(origin, cluster)};
	turn_to(f, server);
}

void
fetcher_fini(struct fetcher *f)
{
	while ((f->link = f->links) != NULL) {
		f->links = f->link->next;
		close_link(f, f->link);
		free(f->link);
	}
}

/* Outside a cluster, one address may stand for several replicas, so a first connection is free. */
static bool
has_restarted(struct fetcher *f)
{
	const bool is_first = is_first_process(f->origin, f->link->server.name, f->survey.process);

	return f->survey.age < f->link->age ||
	    (!is_first && (f->link->was_open || f->cluster != NULL));
}

struct upstream *
fetcher_connect(struct fetcher *f)
{
	struct fetcher_link *link = f->link;
	struct upstream *s = &link->upstream;

	if (link->is_open)
		return s;
	link->is_open = true;
	if (!f->origin->type->open(s, f->origin->settings, &link->server) ||
	    !f->origin->type->survey(s, &f->survey))
		return NULL;
	if (has_restarted(f)) {
		(void)upstream_fail(s, STATUS_NO_SERVER,
		    "the server has restarted or been replaced, and may have lost keys that were not "
		    "read yet; check it, and repeat the command");
		s->is_lost = true;
		return NULL;
	}
	link->was_open = true;
	link->age = f->survey.age;
	return s;
}

/* Reports the retries of all fetchers at most once in NOTE_MS. */
static void
note_retry(const struct fetcher *f, uint64_t now)
{
	static _Atomic uint64_t next_ms;
	uint64_t due = atomic_load(&next_ms);

	if (now >= due && atomic_compare_exchange_strong(&next_ms, &due, now + NOTE_MS))
		progress_note("%s; retrying", f->error);
}

/* The first retry is silent and immediate: a server may close any connection that is idle. A silent
 * server has used up --timeout already, unless a replica can take over. */
bool
fetcher_recover(struct fetcher *f, bool has_advanced)
{
	const struct upstream *s = &f->link->upstream;
	const uint64_t now = monotonic_ms();

	f->status = s->status;
	f->needs_no_login = s->needs_no_login;
	f->may_pass = s->is_unavailable ||
	    (s->status == STATUS_NO_SERVER && !s->is_lost && (!s->is_silent || f->cluster != NULL));
	(void)snprintf(f->error, sizeof(f->error), "%s: %s", f->link->server.name, s->error);
	close_link(f, f->link);
	f->failures = has_advanced ? 1 : f->failures + 1;
	if (!f->may_pass || interrupt_pending() || (f->failures > 1 && now >= f->deadline_ms))
		return false;
	if (f->failures == 1) {
		f->deadline_ms = now + f->patience_ms;
	} else {
		note_retry(f, now);
		rest(PAUSE_MS);
	}
	f->status = STATUS_OK;
	return true;
}

/* ---------------------------------------------------------------- reading keys */

static void
take_reading(void *errand, size_t i, const struct reading *reading)
{
	struct errand *e = errand;
	const size_t number = e->numbers[i];

	if (reading->skip != SKIP_MOVED) {
		e->is_done[number] = true;
		e->left--;
		e->fetch->visit(e->fetch->context, number, reading);
		return;
	}
	if (!e->has_redirect) {
		e->has_redirect = true;
		e->redirect = *reading->moved_to;
		e->needs_asking = reading->needs_asking;
	}
	e->is_redirected[number] = reading->needs_asking == e->needs_asking &&
	    strcmp(reading->moved_to->name, e->redirect.name) == 0;
}

/* Asks for the keys of the redirect if there is one, and otherwise for all that are left. After
 * ASKING, a node reports a miss for a key that it has not received yet, so no other key may go along. */
static bool
ask(struct fetcher *f, struct errand *e)
{
	struct fetch job = {.keys = e->keys,
	    .only_version = e->fetch->only_version,
	    .visit = take_reading,
	    .context = e};
	struct upstream *s;
	bool ok;

	for (size_t i = 0; i < e->fetch->count; i++) {
		if (!e->is_done[i] && (!e->has_redirect || e->is_redirected[i])) {
			e->keys[job.count] = e->fetch->keys[i];
			e->numbers[job.count++] = i;
		}
		e->is_redirected[i] = false;
	}
	if (e->has_redirect)
		turn_to(f, &e->redirect);
	if ((s = fetcher_connect(f)) == NULL)
		return false;
	s->is_asking = e->has_redirect && e->needs_asking;
	e->has_redirect = false;
	job.asked_ms = realtime_ms();
	ok = f->origin->type->fetch(s, &job);
	s->is_asking = false;
	return ok;
}

/* Turns to the node that another node regards as the primary of the first key that is left. */
static void
find_primary(struct fetcher *f, const struct errand *e)
{
	struct redis_cluster view;
	size_t i = 0;
	uint16_t owner;

	while (e->is_done[i])
		i++;
	redis_cluster_copy(&view, f->cluster);
	(void)redis_cluster_refresh(&view, f->origin->settings, f->failures);
	if ((owner = view.owner[slot_of_key(e->fetch->keys[i].key)]) != REDIS_NO_OWNER)
		turn_to(f, &view.nodes[owner]);
	redis_cluster_fini(&view);
}

bool
fetcher_read(struct fetcher *f, struct fetch job)
{
	struct errand e = {.fetch = &job, .left = job.count};

	ASSERT(job.count <= BATCH_KEYS);
	f->failures = 0;
	for (unsigned hops = 0; e.left > 0;) {
		const size_t before = e.left;
		const bool ok = ask(f, &e);

		hops = e.left < before ? 0 : hops + 1;
		if (ok && hops <= HOPS_MAX)
			continue;
		if (ok) {
			f->link->upstream.is_unavailable = true;
			(void)upstream_fail(&f->link->upstream, STATUS_REFUSED,
			    "the nodes of the Redis Cluster disagree on the primary of a key");
		}
		if (!fetcher_recover(f, e.left < before))
			return false;
		e.has_redirect = false;
		hops = 0;
		if (f->cluster != NULL && e.left > 0)
			find_primary(f, &e);
	}
	return true;
}

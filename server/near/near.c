/* server/near/near.c: sets up the near cache, and keeps its sessions in line with the topology. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "server/near/impl.h"
#include "server/settings/settings.h"

#define BYTES_PER_BUCKET 512u

static void *
aligned_zeros(size_t size)
{
	void *p = aligned_alloc(_Alignof(struct near), size);

	return p != NULL ? memset(p, 0, size) : NULL;
}

/* The host name and the client port, or the process id if there is no fixed port. */
static void
set_name(struct near *n)
{
	const struct settings *s = n->settings;
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	(void)snprintf(n->name, sizeof(n->name), "%s:%d", host,
	    s->port > 0 && (s->unix_socket == NULL || s->keep_tcp) ? s->port : getpid());
}

bool
near_start(struct cluster *cl)
{
	const struct settings *settings = cl->server->settings;
	size_t buckets = 1;
	struct near *n;

	ASSERT(cl->near == NULL && settings->threads > 0);
	if (!settings->hot_keys && !settings->sidecar)
		return true;
	if (settings->hot_keys && (settings->failover == FAILOVER_OFF || settings->replicas == 0))
		log_warn("--hot-keys has no effect without automatic failover; remove %s",
		    settings->replicas == 0 ? "--replicas=0" : "--failover=off");
	if ((cl->near = n = aligned_zeros(sizeof(*n))) == NULL)
		return false;
	n->settings = settings;
	n->is_sidecar = settings->sidecar;
	n->warm_reads = n->is_sidecar ? 1 : (settings->hot_keys_rate + 1) / 2;
	n->worker_count = settings->threads;
	n->user_count = 1;
	set_name(n);
	lock_init(&n->lock, LOCK_NEAR);
	TAILQ_INIT(&n->entries);
	near_segments_init(n);
	while (buckets < near_limit(n) / BYTES_PER_BUCKET)
		buckets *= 2;
	n->mask = buckets - 1;
	n->bytes = n->index_bytes =
	    buckets * (sizeof(struct near_entry *) + sizeof(*n->candidates));
	n->buckets = calloc(buckets, sizeof(struct near_entry *));
	n->candidates = calloc(buckets, sizeof(*n->candidates));
	n->workers = aligned_zeros(n->worker_count * sizeof(*n->workers));
	return n->buckets != NULL && n->candidates != NULL && n->workers != NULL;
}

void
near_stop(struct cluster *cl)
{
	struct near *n = cl->near;

	if (n == NULL)
		return;
	near_segments_fini(n);
	for (uint32_t i = 0; i < n->session_count; i++)
		buffer_fini(&n->sessions[i].notes);
	lock_fini(&n->lock);
	free(n->workers);
	free(n->candidates);
	free(n->buckets);
	free(n);
	cl->near = NULL;
}

static void
set_running(struct near_worker *nw, struct worker *w)
{
	lock_take(&nw->near->lock);
	nw->worker = w;
	lock_release(&nw->near->lock);
}

void
near_worker_init(struct worker *w)
{
	struct near *n = w->cluster->cluster->near;

	if (n == NULL)
		return;
	ASSERT(w->id < n->worker_count);
	w->near = &n->workers[w->id];
	w->near->near = n;
	set_running(w->near, w);
	near_on_topology(w);
}

void
near_worker_fini(struct worker *w)
{
	if (w->near != NULL)
		set_running(w->near, NULL);
	w->near = NULL;
}

/* ---------------------------------------------------------------- sessions */

static struct near_session *
find_session(struct near *n, uint64_t node_id)
{
	for (uint32_t i = 0; i < n->session_count; i++)
		if (n->sessions[i].node_id == node_id)
			return &n->sessions[i];
	return NULL;
}

static struct near_session *
open_session(struct near *n, uint64_t node_id)
{
	struct near_session *s = find_session(n, node_id);

	if (s == NULL && (s = find_session(n, 0)) == NULL) {
		if (n->session_count == NEAR_SESSIONS)
			return NULL;
		s = &n->sessions[n->session_count++];
		STAILQ_INIT(&s->wanted);
		STAILQ_INIT(&s->asked);
	}
	s->node_id = node_id;
	s->workers++;
	return s;
}

/* A key with a new primary is looked up in that node's session, where it has no copy yet. */
void
near_on_topology(struct worker *w)
{
	const struct topology *t = w->cluster->topology;
	struct near_session *before[TOPOLOGY_NODES_MAX];
	struct near *n = w->cluster->cluster->near;

	ASSERT(worker_is_own(w));
	if (w->near == NULL)
		return;
	lock_take(&n->lock);
	memcpy(before, w->near->sessions, sizeof(before));
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++)
		w->near->sessions[i] = i < topology_count(t) && i != w->cluster->self
		    ? open_session(n, topology_node(t, i)->id)
		    : NULL;
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		if (before[i] != NULL && --before[i]->workers == 0) {
			near_close(before[i]);
			before[i]->node_id = 0;
		}
	}
	lock_release(&n->lock);
}

struct near_session *
near_session_of(const struct link *l)
{
	const struct worker *w = link_worker(l);
	struct near_session *s = find_session(w->near->near, link_node_id(l));

	return s != NULL && s->link == l ? s : NULL;
}

void
near_link_down(struct link *l)
{
	const struct near_worker *nw = link_worker(l)->near;
	struct near_session *s;

	if (nw == NULL)
		return;
	lock_take(&nw->near->lock);
	if ((s = near_session_of(l)) != NULL)
		near_close(s);
	lock_release(&nw->near->lock);
}

/* ---------------------------------------------------------------- turns and ticks */

static void
send_all(struct worker *w)
{
	const unsigned nodes = (unsigned)topology_count(w->cluster->topology);
	struct near_worker *nw = w->near;

	lock_take(&nw->near->lock);
	store_relaxed(&nw->is_due, false);
	for (unsigned i = 0; i < nodes; i++) {
		struct near_session *s = nw->sessions[i];

		if (s != NULL && near_owns(w, s))
			near_send(w, s, link_to(w, i));
	}
	lock_release(&nw->near->lock);
}

void
near_turn_end(struct worker *w)
{
	if (unlikely(load_relaxed(&w->near->is_due)))
		send_all(w);
}

void
near_tick(struct worker *w)
{
	struct near *n = w->cluster->cluster->near;

	ASSERT(worker_is_own(w));
	if (w->near == NULL)
		return;
	store_release(&w->near->round, load_acquire(&n->round));
	if (w->id == 0) {
		near_collect(n);
		lock_take(&n->lock);
		near_sweep(n, w->now);
		lock_release(&n->lock);
	}
	near_report(w);
	send_all(w);
}

/* server/membership/sidecar/follow.c: see follow.h. */
#include "server/membership/sidecar/follow.h"

#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "server/core/worker.h"
#include "server/link/consult.h"
#include "server/membership/changes/joining.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/impl.h"
#include "server/settings/settings.h"

/* Milliseconds without an agreeing node before the search begins, and before the sidecar is unready. */
#define LOST_MS    300u
#define UNREADY_MS 2000u

/* The pause of a search between two nodes. */
#define PAUSE_MS 500u

bool
follow_begin(struct cluster *cl, const struct settings *s, char *error)
{
	struct topology *seeds;

	if (!joining_targets(&seeds, s, error))
		return false;
	cl->topology = seeds;
	cl->settled = true;
	ASSERT(getrandom(&cl->node_id, sizeof(cl->node_id), 0) == (ssize_t)sizeof(cl->node_id));
	return true;
}

/* Names the addresses of --join, since a port that was left out follows from -p. */
static void
describe_loss(struct follow *f)
{
	const size_t count = topology_count(f->seeds);
	const struct topology_node *first = topology_node(f->seeds, 0);
	const bool is_ipv6 = memchr(first->host.ptr, ':', first->host.len) != NULL;

	f->loss.state = HEALTH_LINK_DOWN;
	(void)snprintf(f->loss.reason, sizeof(f->loss.reason),
	    "the sidecar reaches no node that has quorum. It tries %s%.*s%s:%u, the peer port for client "
	    "port %u%s; check --join=HOST:PORT, the firewall and --peer-tls",
	    is_ipv6 ? "[" : "", (int)MIN(first->host.len, 64), first->host.ptr, is_ipv6 ? "]" : "",
	    first->peer_port, first->port, count > 1 ? ", and others" : "");
}

bool
follow_init(struct membership_thread *t)
{
	for (unsigned i = 0; i < FOLLOW_SEARCHES; i++)
		t->follow.searches[i].fd = -1;
	if (topology_renew(&t->follow.seeds, t->cluster->topology, 1) != TOPOLOGY_OK)
		return false;
	describe_loss(&t->follow);
	return true;
}

void
follow_fini(struct follow *f)
{
	for (unsigned i = 0; f->seeds != NULL && i < FOLLOW_SEARCHES; i++)
		if (f->searches[i].fd >= 0)
			(void)close(f->searches[i].fd);
	topology_free(&f->seeds);
}

/* ---------------------------------------------------------------- topologies */

static void
adopt(struct membership_thread *t, struct topology *top)
{
	const struct timespec moment = {0, 200000};
	struct cluster *cl = t->cluster;
	struct topology *before = (struct topology *)(uintptr_t)cl->topology;

	ASSERT(membership_thread_is_own(t));
	store_release(&cl->topology, top);
	store_relaxed(&cl->sidecars.has_topology, true);
	for (uint32_t i = 0; i < cl->server->worker_count; i++)
		worker_wake(cl->server->workers[i]);
	while (!publish_is_taken(cl))
		(void)nanosleep(&moment, NULL);
	topology_free(&before);
	log_info("topology epoch %llu: %zu nodes", (unsigned long long)topology_epoch(top),
	    topology_count(top));
	dial_all_at_once(t);
}

void
follow_offer(struct membership_thread *t, struct topology *top)
{
	if (topology_epoch(top) > topology_epoch(t->cluster->topology))
		adopt(t, top);
	else
		topology_free(&top);
}

/* ---------------------------------------------------------------- the search */

static bool
is_lost(const struct follow *f, uint64_t milliseconds)
{
	return f->agreed_at == 0 || monotonic_ms() - f->agreed_at >= milliseconds;
}

/* The first search goes through the last topology, whose addresses may all be dead. */
static void
search_begin(struct membership_thread *t, struct follow_search *s)
{
	struct follow *f = &t->follow;
	const struct topology *among = s == f->searches ? t->cluster->topology : f->seeds;
	const unsigned node = f->asked[s == f->searches]++ % (unsigned)topology_count(among);
	const struct slice name = topology_node_name(among, node);

	(void)snprintf(s->name, sizeof(s->name), "%.*s", (int)name.len, name.ptr);
	s->fd = consult_as_sidecar(among, node, t->cluster->secrets, t->cluster->tls);
}

static void
note_refusal(struct follow *f, const struct follow_search *s, enum refusal refusal)
{
	const uint32_t bit = UINT32_C(1) << (refusal < REFUSALS ? refusal : REFUSALS);

	f->rejection.state = HEALTH_REJECTED;
	(void)snprintf(f->rejection.reason, sizeof(f->rejection.reason),
	    "%s rejected this sidecar: it %s", s->name, refusal_text(refusal));
	if (!(f->refusals & bit))
		log_error("%s; still trying", f->rejection.reason);
	f->refusals |= bit;
}

/* Only a sidecar that has never found the cluster is likely to be misconfigured. */
static void
note_fault(struct follow *f, const struct follow_search *s, enum consult_fault fault)
{
	const uint32_t bit = UINT32_C(1) << fault;

	if (f->agreed_at == 0 && !(f->faults & bit))
		log_notice("--join: %s %s", s->name, consult_fault_text(fault));
	f->faults |= bit;
}

static void
search_end(struct membership_thread *t, struct follow_search *s)
{
	const struct cluster *cl = t->cluster;
	struct consult_failure failure;
	struct topology *top = consult_answer(s->fd, &failure);

	s->fd = -1;
	s->next = monotonic_ms() + PAUSE_MS;
	if (failure.refusal != REFUSAL_NONE)
		note_refusal(&t->follow, s, (enum refusal)failure.refusal);
	else if (top == NULL)
		note_fault(&t->follow, s, (enum consult_fault)failure.fault);
	if (top != NULL && is_lost(&t->follow, LOST_MS) &&
	    !(cl->sidecars.has_topology &&
		slice_equal(topology_encode(top), topology_encode(cl->topology)))) {
		log_notice("found the cluster at %s", s->name);
		adopt(t, top);
	} else {
		topology_free(&top);
	}
}

static void
report_health(struct membership_thread *t)
{
	static const struct health_report up = {HEALTH_OK, ""};
	struct server *server = t->cluster->server;
	const struct follow *f = &t->follow;

	bump_relaxed(&server->health.cluster_pulse.beats, 1);
	if (is_lost(f, UNREADY_MS))
		health_set_cluster(server, f->refusals != 0 ? &f->rejection : &f->loss);
	else
		health_set_cluster(server, &up);
}

void
follow_tick(struct membership_thread *t)
{
	struct follow *f = &t->follow;
	const bool is_new = f->agreed_at == 0;

	known_tick(&t->known);
	secret_tick(t);
	if (load_relaxed(&t->cluster->sidecars.agreeing) > 0) {
		f->agreed_at = monotonic_ms();
		f->refusals = 0;
	}
	for (struct follow_search *s = f->searches; s < f->searches + FOLLOW_SEARCHES; s++) {
		if (s->fd >= 0 && poll(&(struct pollfd){.fd = s->fd, .events = POLLIN}, 1, 0) > 0)
			search_end(t, s);
		else if (s->fd < 0 && is_lost(f, LOST_MS) && monotonic_ms() >= s->next)
			search_begin(t, s);
	}
	report_health(t);
	if (is_new && f->agreed_at != 0)
		(void)eventfd_write(t->met_fd, 1);
}

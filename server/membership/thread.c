/* server/membership/thread.c: the life of the cluster's thread, its ticks, and the topologies that it is offered. See
 * thread.h. */
#include "server/membership/thread.h"

#include <event2/event.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/membership/changes/halt.h"
#include "server/membership/changes/joining.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/epochs/release.h"
#include "server/membership/epochs/votes.h"
#include "server/membership/idle.h"
#include "server/membership/impl.h"
#include "server/membership/repair/failback.h"
#include "server/membership/restart/recovery.h"
#include "server/membership/restart/vet.h"
#include "server/membership/status/advance.h"
#include "server/membership/status/coverage.h"
#include "server/membership/status/discovery.h"
#include "server/membership/status/strict.h"

static const struct timeval TICK = {0, 20000};

/* For so many milliseconds a topology waits at most. */
#define POSTPONED_MS 200u

/* Set in the cluster's thread only. */
static _Thread_local const struct membership_thread *running;

bool
membership_thread_is_own(const struct membership_thread *t)
{
	return running == t || !t->started;
}

void
thread_note_met(struct membership_thread *t)
{
	ASSERT(membership_thread_is_own(t));
	if (known_has_met_all(&t->known))
		(void)eventfd_write(t->met_fd, 1);
}

/* ---------------------------------------------------------------- offered topologies */

void
thread_publish(struct membership_thread *t, struct topology *top)
{
	if (!vet_topology(t, top)) {
		topology_free(&top);
		return;
	}
	recovery_check_voters(t->cluster);
	recovery_check_growth(t, top);
	promotion_on_topology(t, top);
	if (!publish_topology(t->cluster, top))
		return;
	t->votes.next = 0;
	votes_tick(t);
	compat_review(t);
	dial_all_at_once(t);
	thread_note_met(t);
}

bool
thread_lacks_topologies(const struct membership_thread *t, uint64_t epoch)
{
	uint64_t present = topology_epoch(t->cluster->topology);

	return epoch > present + 1 && !history_has(&t->cluster->history, present + 1, epoch);
}

/* Keeps the later one of TOP, which is the function's, and the topology that waits already. */
static void
postpone(struct membership_thread *t, struct topology *top)
{
	if (t->postponed == NULL)
		t->postponed_at = monotonic_ms();
	if (t->postponed == NULL || topology_epoch(top) > topology_epoch(t->postponed)) {
		topology_free(&t->postponed);
		t->postponed = top;
	} else {
		topology_free(&top);
	}
}

/* Whether TOP is better published a moment later. */
static bool
must_wait(const struct membership_thread *t, const struct topology *top)
{
	return thread_lacks_topologies(t, topology_epoch(top)) || release_is_awaited(t, top);
}

/* Publishes the topology that waits when it need not any more, or has waited for long enough. */
static void
publish_postponed(struct membership_thread *t)
{
	struct topology *top = t->postponed;

	if (top == NULL || (monotonic_ms() - t->postponed_at < POSTPONED_MS && must_wait(t, top)))
		return;
	t->postponed = NULL;
	thread_publish(t, top);
}

void
thread_publish_own(struct membership_thread *t, struct topology *top)
{
	/* Where this node does not know yet how the cluster decides, the list is made again later. */
	if (votes_may_rule(t->cluster)) {
		/* A topology that is made from a disputed one would carry its marks along. */
		if (votes_rule(t->cluster) &&
		    load_relaxed(&t->cluster->disputed) != topology_epoch(t->cluster->topology))
			votes_wish(t, top);
		topology_free(&top);
		return;
	}
	store_relaxed(&t->cluster->made, topology_epoch(top));
	if (release_is_awaited(t, top)) {
		history_add(&t->cluster->history, top);
		store_release(&t->cluster->offered, topology_epoch(top));
		postpone(t, top);
	} else {
		thread_publish(t, top);
	}
}

/* Whether the present list differs from the one before in nothing but the epoch. The first vote makes such a list, perhaps while an
 * operator makes another one. */
static bool
is_only_renewed(const struct cluster *cl)
{
	uint64_t epoch = topology_epoch(cl->topology);
	struct topology *before = epoch > 1
	    ? history_topology((struct history *)(uintptr_t)&cl->history, epoch - 1)
	    : NULL;
	bool same = before != NULL && topology_digest(before) == topology_digest(cl->topology);

	topology_free(&before);
	return same;
}

/* Where keepers vote, a list of an operator, who is FROM 0, is a wish. What another node has is decided, and the keeper tells when this
 * one is to go by it. */
static void
take_offer_to_vote(struct membership_thread *t, uint64_t from, struct topology *top)
{
	const struct topology *present = t->cluster->topology;
	struct topology *next;

	if (from == 0 && topology_epoch(top) == topology_epoch(present) &&
	    is_only_renewed(t->cluster) &&
	    topology_renew(&next, top, topology_epoch(top) + 1) == TOPOLOGY_OK) {
		topology_free(&top);
		top = next;
	}
	if (from == 0) {
		votes_wish(t, top);
		topology_free(&top);
		return;
	}
	known_told(&t->known, from, topology_epoch(top));
	/* The keeper may skip this epoch, and an unknown topology would cost all items. */
	history_learn(&t->cluster->history, topology_encode(top));
	supervise_offer(t, top);
}

void
thread_take_offer(struct membership_thread *t, uint64_t from, struct slice bytes)
{
	struct topology *top;
	enum topology_status status = topology_decode(&top, bytes);

	ASSERT(membership_thread_is_own(t));
	if (status != TOPOLOGY_OK) {
		log_warn("rejected a topology: %s", topology_status_text(status));
		return;
	}
	if (thread_is_sidecar(t)) {
		follow_offer(t, top);
		return;
	}
	/* Only a job can switch. */
	if (from == 0 && !topology_same_kind(t->cluster->topology, top)) {
		log_warn("rejected topology epoch %llu: it has a different ring type",
		    (unsigned long long)topology_epoch(top));
		topology_free(&top);
		return;
	}
	if (votes_rule(t->cluster)) {
		take_offer_to_vote(t, from, top);
		return;
	}
	if (from == 0 && votes_may_rule(t->cluster)) {
		log_warn(
		    "rejected a new topology: this node has not connected to enough peers yet");
		topology_free(&top);
		return;
	}
	if (from == 0) {
		if ((top = growth_take_offer(t, top)) == NULL)
			return;
		t->votes.operators = topology_epoch(top);
		settle_heed(t, top);
		replace_heed(t, top);
	} else {
		known_told(&t->known, from, topology_epoch(top));
		/* An operator may have made TOP while this node was down. */
		if (t->settle.resumes && t->settle.unmarked == 0)
			settle_heed(t, top);
	}
	if (topology_settle_tie(&top, t->cluster->topology))
		log_warn("two different topologies have epoch %llu; one of them becomes epoch %llu",
		    (unsigned long long)topology_epoch(top) - 1,
		    (unsigned long long)topology_epoch(top));
	if (topology_epoch(top) > topology_epoch(t->cluster->topology) && must_wait(t, top))
		postpone(t, top);
	else
		thread_publish(t, top);
}

/* Several nodes may find it due at the same time. They make the same list then, which is no tie. */
void
thread_renew_epoch(struct membership_thread *t)
{
	const struct topology *present = t->cluster->topology;
	uint64_t epoch = topology_epoch(present), begin = epoch << TOPOLOGY_EPOCH_SHIFT;
	uint64_t due = begin + (UINT64_C(3) << (TOPOLOGY_EPOCH_SHIFT - 2));
	uint64_t given = store_seqno(t->cluster->server->store);
	struct topology *next;

	ASSERT(membership_thread_is_own(t));
	/* Versions above the epoch are of one whose list is on its way. */
	if (given < due || given >> TOPOLOGY_EPOCH_SHIFT > epoch ||
	    topology_renew(&next, present, epoch + 1) != TOPOLOGY_OK)
		return;
	log_info(
	    "epoch %llu is running out of version numbers; starting a new epoch with the same topology",
	    (unsigned long long)epoch);
	thread_publish_own(t, next);
}

/* ---------------------------------------------------------------- ticks */

static void
member_tick(struct membership_thread *t)
{
	if (vet_has_refused(t->cluster) || !vet_topology(t, t->cluster->topology))
		return;
	accept_resume(t);
	known_tick(&t->known);
	compat_tick(t);
	discovery_tick(t);
	join_tick(t);
	joining_tick(t);
	addresses_tick(t);
	publish_postponed(t);
	votes_follow_postponed(t);
	identity_tick(t);
	advance_tick(t);
	recovery_tick(t);
	growth_tick(t);
	settle_tick(t);
	diagnosis_tick(t);
	settle_tell(t);
	leave_tick(t);
	unfit_tick(t);
	learner_tick(t);
	if (!halt_is_paused(t->cluster))
		replace_tick(t);
	zone_tick(t);
	room_tick(t);
	coverage_tick(t);
	secret_tick(t);
	keeper_certs_tick(t);
	detour_tick(t);
	dial_report_hung(t);
	supervise_tick(t);
	votes_tick(t);
	thread_renew_epoch(t);
	(void)publish_reap(t->cluster);
}

static void
on_tick(evutil_socket_t fd UNUSED, short what UNUSED, void *thread)
{
	struct membership_thread *t = thread;
	const struct server *server = t->cluster->server;

	locator_tick(t);
	(thread_is_sidecar(t) ? follow_tick : member_tick)(t);
	t->ticks++;
	for (uint32_t i = 0; i < server->worker_count; i++) {
		if (!idle_needs_tick(server->workers[i], t->ticks))
			continue;
		store_relaxed(&server->workers[i]->cluster->tick, true);
		worker_wake(server->workers[i]);
	}
}

/* ---------------------------------------------------------------- life */

/* Listens where the other nodes expect this one. */
static bool
open_port(struct membership_thread *t, char *error)
{
	const struct topology *topology = recovery_configured(t->cluster);
	unsigned self;

	ASSERT(topology_find_id(topology, t->cluster->node_id, &self));
	return port_open(&t->port, topology, self, error);
}

static bool
make_events(struct membership_thread *t)
{
	t->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	t->met_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	t->settle.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	t->leave.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	t->base = event_base_new();
	if (t->wake_fd < 0 || t->met_fd < 0 || t->settle.fd < 0 || t->leave.fd < 0 ||
	    t->base == NULL || !votes_init(t) || !(thread_is_sidecar(t) || addresses_init(t)))
		return false;
	t->wake = event_new(t->base, t->wake_fd, EV_READ | EV_PERSIST, requests_on_wake, t);
	t->tick = event_new(t->base, -1, EV_PERSIST, on_tick, t);
	return t->wake != NULL && t->tick != NULL && event_add(t->wake, NULL) == 0 &&
	    event_add(t->tick, &TICK) == 0 && accept_init(t);
}

struct membership_thread *
membership_thread_new(struct cluster *cl, char *error)
{
	struct membership_thread *t = calloc(1, sizeof(*t));

	(void)snprintf(error, SETTINGS_ERROR_MAX, "cannot start the cluster thread: out of memory");
	if (t == NULL)
		return NULL;
	t->cluster = cl;
	store_relaxed(&cl->catching_up, true); /* until leave_tick knows better */
	t->wake_fd = t->met_fd = t->settle.fd = t->leave.fd = -1;
	TAILQ_INIT(&t->accepted);
	TAILQ_INIT(&t->dials);
	identity_init(t);
	known_init(&t->known, cl);
	compat_review(t);
	requests_init(t);
	locator_init(t);
	if (cl->server->settings->sidecar ? !follow_init(t) : !open_port(t, error)) {
		membership_thread_free(&t);
		return NULL;
	}
	(void)snprintf(error, SETTINGS_ERROR_MAX, "cannot start the cluster thread: out of memory");
	if (!make_events(t) || !strict_init(t) || !failback_init(t))
		membership_thread_free(&t);
	else
		thread_note_met(t);
	return t;
}

bool
thread_reaches_primaries(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;

	for (unsigned i = 0; i < topology_count(top); i++) {
		const struct topology_node *node = topology_node(top, i);

		if (node->eligible && !node->witness && !node->awaited &&
		    node->id != t->cluster->node_id && !known_is_there(&t->known, node->id))
			return false;
	}
	return true;
}

static void *
thread_main(void *thread)
{
	struct membership_thread *t = thread;

	running = t;
	t->known.begun = monotonic_ms();
	(void)pthread_setname_np(pthread_self(), "cluster");
	(void)event_base_dispatch(t->base);
	return NULL;
}

bool
membership_thread_start(struct membership_thread *t)
{
	ASSERT(!t->started);
	t->started = pthread_create(&t->thread, NULL, thread_main, t) == 0;
	return t->started;
}

bool
membership_thread_wait(struct membership_thread *t, unsigned milliseconds)
{
	struct pollfd met = {.fd = t->met_fd, .events = POLLIN};

	return poll(&met, 1, (int)milliseconds) > 0;
}

void
membership_thread_stop(struct membership_thread *t)
{
	if (!t->started)
		return;
	store_release(&t->stopping, true);
	(void)eventfd_write(t->wake_fd, 1);
	(void)pthread_join(t->thread, NULL);
	t->started = false;
}

void
membership_thread_free(struct membership_thread **thread)
{
	struct membership_thread *t = *thread;
	struct event *events[] = {t->wake, t->tick};
	int fds[] = {t->wake_fd, t->met_fd, t->settle.fd, t->leave.fd};

	ASSERT(!t->started);
	*thread = NULL;
	topology_free(&t->postponed);
	accept_fini(t);
	dial_fini(t);
	addresses_fini(t);
	locator_fini(&t->locator);
	failback_fini(t);
	strict_fini(t);
	tunnels_fini(t);
	events_fini(&t->events);
	follow_fini(&t->follow);
	join_fini(t);
	loaders_fini(&t->loaders);
	votes_fini(t);
	keeper_certs_fini(&t->keeper_certs);
	known_fini(&t->known);
	requests_fini(t);
	for (size_t i = 0; i < 2; i++)
		if (events[i] != NULL)
			event_free(events[i]);
	if (t->base != NULL)
		event_base_free(t->base);
	for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++)
		if (fds[i] >= 0)
			(void)close(fds[i]);
	free(t);
}

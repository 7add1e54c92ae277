/* server/membership/epochs/votes.c: see votes.h. */
#include "server/membership/epochs/votes.h"

#include <errno.h>
#include <limits.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "base/log.h"
#include "base/number.h"
#include "cluster/agreement/agreement.h"
#include "cluster/frame.h"
#include "server/core/server.h"
#include "server/keeper/etcd.h"
#include "server/keeper/keeper.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/epochs/release.h"
#include "server/membership/impl.h"
#include "server/membership/repair/inherit.h"
#include "server/membership/restart/recovery.h"
#include "server/membership/restart/saved.h"
#include "server/membership/restart/vet.h"
#include "server/membership/upgrade/goals.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"

/* How long a node may answer without most of the voters, in nanoseconds: with --failover=auto, and =fast. */
#define LEASE_AUTO      UINT64_C(800000000)
#define LEASE_FAST      UINT64_C(500000000)
/* The same with an etcd, of which the others hear less often. */
#define LEASE_AUTHORITY UINT64_C(1500000000)

/* Nodes with logs wait --recover-wait for each other before they ask for their keys. The keeper
 * waits so many seconds longer. */
#define LOG_MARGIN 2u

/* Between two looks at whether a vote is possible, in milliseconds. */
#define LOOK_MS 100u

/* The keeper asks for keys each 20 ms as long as it needs them. */
#define GIVEN_UP_MS 500u

/* How long a primary waits for its peers to send the topologies that it has missed. */
#define MISSED_WAIT_MS 1000u

/* ---------------------------------------------------------------- the owner of the process */

/* Fills in E as SETTINGS have it. False with a sentence in ERROR. */
static bool
find_authority(struct etcd_options *e, const struct settings *settings, char *error)
{
	char why[ETCD_ERROR_MAX];

	*e = (struct etcd_options){.ca = settings->authority_ca,
	    .cert = settings->authority_cert,
	    .key = settings->authority_key,
	    .login = settings->authority_login};
	if (settings->authority == NULL ||
	    (etcd_urls_parse(slice_of_string(settings->authority), &e->urls, why) &&
		etcd_check(e, why)))
		return true;
	(void)snprintf(error, SETTINGS_ERROR_MAX, "--authority: %s", why);
	errno = EINVAL;
	return false;
}

bool
votes_check(const struct settings *settings, char *error)
{
	struct etcd_options etcd;

	return find_authority(&etcd, settings, error);
}

uint64_t
votes_lease(const struct settings *s)
{
	if (s->authority != NULL)
		return LEASE_AUTHORITY;
	return s->failover == FAILOVER_FAST ? LEASE_FAST : LEASE_AUTO;
}

/* How long the keeper waits for the saved items of other nodes, in nanoseconds. */
static uint64_t
save_wait_of(const struct settings *s)
{
	if (s->recover_wait == 0 || (s->memory_file == NULL && s->data_dir == NULL))
		return 0;
	return (s->recover_wait + (s->data_dir != NULL ? LOG_MARGIN : 0)) * UINT64_C(1000000000);
}

bool
votes_start(
    struct cluster *cl, const struct settings *settings, bool has_log, bool to_syslog, char *error)
{
	const uint64_t wait = save_wait_of(settings);
	const bool loads = has_log ||
	    (wait > 0 && settings->memory_file != NULL &&
		store_saved_format(settings->memory_file) != 0);
	char beside_file[PATH_MAX];
	struct etcd_options etcd;
	const struct keeper_options options = {.etcd = settings->authority != NULL ? &etcd : NULL,
	    .node = cl->node_id,
	    .incarnation = cl->incarnation,
	    .identity = cl->identity,
	    .lease = votes_lease(settings),
	    .witness = settings->witness,
	    .recover_wait = loads ? wait : 0,
	    .save_wait = wait,
	    .grace = settings->failover_grace * UINT64_C(1000000),
	    .logs = settings->data_dir != NULL,
	    .durable = settings->durable           ? DURABLE_ON
		: settings->given[SETTING_durable] ? DURABLE_OFF
						   : DURABLE_UNSET,
	    .state_dir = saved_state_dir(settings, beside_file, sizeof(beside_file)),
	    .list = topology_encode(cl->topology),
	    .configured = settings->peers != NULL && !settings->durable,
	    .scales = profile_is_strict() && settings->join != NULL && settings->data_dir != NULL,
	    .to_syslog = to_syslog,
	    .confined = settings->drop_privileges};

	if (!find_authority(&etcd, settings, error))
		return false;
	if (settings->failover == FAILOVER_OFF || keeper_start(&cl->keeper, &options))
		return true;
	(void)snprintf(error, SETTINGS_ERROR_MAX,
	    "cannot start the keeper (the failover agent): %s", strerror(errno));
	return false;
}

void
votes_stop(struct cluster *cl)
{
	keeper_stop(&cl->keeper);
}

bool
votes_rule(const struct cluster *cl)
{
	return cl->keeper.page != NULL && load_relaxed(&cl->keeper.page->rule) == KEEPER_VOTES;
}

bool
votes_may_rule(const struct cluster *cl)
{
	uint32_t rule =
	    cl->keeper.page != NULL ? load_relaxed(&cl->keeper.page->rule) : KEEPER_NONE;

	return rule == KEEPER_VOTES || rule == KEEPER_UNKNOWN;
}

bool
votes_await_bootstrap(const struct cluster *cl)
{
	uint32_t rule =
	    cl->keeper.page != NULL ? load_relaxed(&cl->keeper.page->rule) : KEEPER_NONE;

	return rule == KEEPER_LISTS || rule == KEEPER_UNKNOWN;
}

struct votes_figures
votes_figures(const struct cluster *cl)
{
	const struct keeper_page *p = cl->keeper.page;
	const bool down = load_relaxed(&cl->keeper.down);

	if (p == NULL)
		return (struct votes_figures){0};
	return (struct votes_figures){
	    .keeper_down = down,
	    .state_dir_failed = load_relaxed(&p->state_dir_failed),
	    .voters = load_relaxed(&p->voters),
	    .voters_heard = down ? 0 : load_relaxed(&p->voters_heard),
	    .authority = load_relaxed(&p->authority),
	    .lease_us = down ? 0 : load_relaxed(&p->lease_us),
	    .failovers = load_acquire(&p->failovers),
	    .failovers_delayed = load_relaxed(&p->failovers_delayed),
	    .failover_node = load_relaxed(&p->failover_node),
	    .failover_us = load_relaxed(&p->failover_us),
	    .failover_ended = load_relaxed(&p->failover_ended),
	    .failover_at = load_relaxed(&p->failover_at),
	};
}

struct map_set
votes_voters(const struct cluster *cl, const struct topology *t)
{
	const struct keeper_page *p = cl->keeper.page;
	const uint32_t count = p != NULL ? load_acquire(&p->voters) : 0;
	struct map_set voters = {{0}};
	unsigned index;

	for (uint32_t i = 0; i < count; i++)
		if (topology_find_id(t, load_relaxed(&p->voter_nodes[i]), &index))
			map_set_add(&voters, index);
	return voters;
}

/* ---------------------------------------------------------------- to the keeper */

/* Begins a message without a text. There is one at a time. */
static struct keeper_message *
begin(const struct membership_thread *t, uint32_t type)
{
	static struct keeper_message m;

	ASSERT(membership_thread_is_own(t));
	memset(&m, 0, KEEPER_MESSAGE_HEAD);
	m.type = type;
	return &m;
}

/* False where the keeper has not heard it. */
static bool
tell_list(struct membership_thread *t, uint32_t type, const struct topology *top, bool flag)
{
	struct keeper_message *m = begin(t, type);
	struct slice text = topology_encode(top);

	ASSERT(text.len <= sizeof(m->text));
	m->flag = flag;
	m->length = (uint32_t)text.len;
	memcpy(m->text, text.ptr, text.len);
	return keeper_tell(&t->cluster->keeper, m, -1);
}

void
votes_wish(struct membership_thread *t, const struct topology *top)
{
	(void)tell_list(t, KEEPER_WISH, top, false);
}

void
votes_ask_for_job(struct membership_thread *t, struct slice body)
{
	struct keeper_message *m;
	struct topology *goal;
	bool returns;

	if (promotion_on_request(t, body) || !votes_rule(t->cluster))
		return;
	if (slice_take_prefix(&body, "cancel ")) {
		m = begin(t, KEEPER_JOB);
		if (number_parse_u64(body, &m->epoch))
			(void)keeper_tell(&t->cluster->keeper, m, -1);
		return;
	}
	returns = slice_take_prefix(&body, "return ");
	if (topology_decode(&goal, body) == TOPOLOGY_OK && goal_is_possible(t, goal))
		(void)tell_list(t, KEEPER_JOB, goal, returns);
	topology_free(&goal);
}

void
votes_force(struct membership_thread *t, struct slice request)
{
	struct keeper_message *m = begin(t, KEEPER_FORCE);

	if (request.len > sizeof(m->text))
		return;
	m->length = (uint32_t)request.len;
	memcpy(m->text, request.ptr, request.len);
	(void)keeper_tell(&t->cluster->keeper, m, -1);
}

/* A job goes on when all nodes have what the last list gives them. */
static void
tell_whole(struct membership_thread *t)
{
	struct keeper_message *m;

	if (!job_board_runs(&t->cluster->job) || !settle_has_caught_up(t) ||
	    learner_is_finishing(t) || room_stops_job(t->cluster) || goal_stops_job(t))
		return;
	m = begin(t, KEEPER_WHOLE);
	m->epoch = topology_epoch(t->cluster->topology);
	(void)keeper_tell(&t->cluster->keeper, m, -1);
}

void
votes_ready(struct membership_thread *t)
{
	struct keeper_message *m = begin(t, KEEPER_READY);

	m->epoch = topology_epoch(t->cluster->topology);
	(void)keeper_tell(&t->cluster->keeper, m, -1);
}

void
votes_wait_again(struct membership_thread *t)
{
	(void)keeper_tell(&t->cluster->keeper, begin(t, KEEPER_WAIT_AGAIN), -1);
}

void
votes_report(struct membership_thread *t, enum keeper_message_type what, uint64_t node_id)
{
	struct keeper_message *m = begin(t, what);

	ASSERT(what == KEEPER_UNFIT || what == KEEPER_ADVANCE);
	m->node = node_id;
	(void)keeper_tell(&t->cluster->keeper, m, -1);
}

void
votes_leave(struct membership_thread *t, bool resigns)
{
	struct keeper_message *m = begin(t, KEEPER_LEAVE);

	m->flag = resigns;
	(void)keeper_tell(&t->cluster->keeper, m, -1);
}

static void
tell_released(struct membership_thread *t, uint64_t digest)
{
	struct keeper_message *m = begin(t, KEEPER_RELEASED);

	m->digest = digest;
	t->votes.reported = true;
	(void)keeper_tell(&t->cluster->keeper, m, -1);
}

/* Makes the keys of M for the connection of S, which goes on without its TLS session: one for each direction. */
static bool
export_keys(const struct session *s, struct keeper_message *m)
{
	static const char label[] = "EXPORTER-ringcache-keeper";
	unsigned char keys[2 * SEAL_KEY];
	const bool asks = s->dial != NULL;
	bool good = SSL_export_keying_material(
			s->ssl, keys, sizeof(keys), label, sizeof(label) - 1, NULL, 0, 0) == 1;

	memcpy(m->seal_out, asks ? keys : keys + SEAL_KEY, SEAL_KEY);
	memcpy(m->seal_in, asks ? keys + SEAL_KEY : keys, SEAL_KEY);
	explicit_bzero(keys, sizeof(keys));
	return good;
}

bool
votes_take_session(struct membership_thread *t, const struct session *s)
{
	struct keeper_message *m = begin(t, KEEPER_LINK);
	const struct handshake *h = &s->handshake;

	m->flag = s->dial != NULL;
	m->node = h->theirs.node_id;
	m->incarnation = h->theirs.incarnation;
	m->key_out = h->key_out;
	m->key_in = h->key_in;
	m->sealed = s->ssl != NULL;
	if (m->sealed && !export_keys(s, m))
		return false;
	return t->cluster->keeper.page != NULL && keeper_tell(&t->cluster->keeper, m, s->fd);
}

bool
votes_close_link(struct membership_thread *t, uint64_t node, bool outgoing)
{
	struct keeper_message *m = begin(t, KEEPER_UNLINK);

	m->node = node;
	m->flag = outgoing;
	return keeper_tell(&t->cluster->keeper, m, -1);
}

/* Whether the nodes of the present list can decide what follows it. */
static bool
is_possible(const struct membership_thread *t)
{
	const struct topology *top = t->cluster->topology;

	if (!agreement_suits(top, t->cluster->server->settings->authority != NULL))
		return false;
	for (unsigned i = 0; i < topology_count(top); i++)
		if (known_is_older(&t->known, topology_node(top, i)->id, FRAME_VERSION_VOTES))
			return false;
	return true;
}

/* The log tells once why the cluster does not decide by itself: as a warning where an operator has asked for it. */
static void
tell_why_not(struct membership_thread *t)
{
	const struct settings *s = t->cluster->server->settings;
	const struct topology *top = t->cluster->topology;

	if (t->votes.possible || t->votes.explained)
		return;
	t->votes.explained = true;
	log_write(s->given[SETTING_failover] ? LOG_LEVEL_WARN : LOG_LEVEL_INFO,
	    "automatic failover is off: %s. If a node goes down, run `ringctl failover NODE` to promote its replicas",
	    agreement_suits(top, s->authority != NULL)
		? "a node has --failover=off or runs version 0.1.0"
		: topology_options(top)->replicas == 0 ? "the cluster has no replicas"
		: s->authority != NULL                 ? "it requires at least two nodes"
						       : "it requires at least three nodes");
}

/* ---------------------------------------------------------------- from the keeper */

/* Turns to the keys that the list of M takes. What was released for another one is served again; but if voters may count on that, only
 * another epoch gives it back. */
static bool
release_next(struct membership_thread *t, const struct keeper_message *m)
{
	struct votes *v = &t->votes;
	struct cluster *cl = t->cluster;
	enum release_result result;
	struct topology *next;

	if (v->reported || m->epoch != topology_epoch(cl->topology) + 1 || !publish_is_taken(cl) ||
	    topology_decode(&next, slice_of(m->text, m->length)) != TOPOLOGY_OK)
		return false;
	if ((result = release_for(cl, next)) == RELEASE_REFUSED)
		topology_free(&v->released);
	if (result != RELEASE_BEGUN) {
		topology_free(&next);
		return false;
	}
	topology_free(&v->released);
	v->released = next;
	v->digest = m->digest;
	v->released_at = monotonic_us();
	return true;
}

/* The next list takes keys from this node: releases them. */
static void
on_release(struct membership_thread *t, const struct keeper_message *m)
{
	struct votes *v = &t->votes;

	if ((v->released == NULL || v->digest != m->digest) && !release_next(t, m))
		return;
	v->asked = monotonic_ms();
	if (!v->reported && !release_is_done(t->cluster, v->released, v->released_at))
		return;
	/* From the answer on others may own the keys, and change them. */
	if (!v->reported)
		release_give(t->cluster, v->released);
	tell_released(t, m->digest);
}

/* Forgets what was released where that has come to its end: another epoch is there, or nobody asks for it and no voter has heard of
 * it. */
static void
end_release(struct membership_thread *t)
{
	struct votes *v = &t->votes;
	struct cluster *cl = t->cluster;

	if (v->released == NULL || !publish_is_taken(cl))
		return;
	if (topology_epoch(v->released) > topology_epoch(cl->topology)) {
		if (v->reported || monotonic_ms() - v->asked < GIVEN_UP_MS)
			return;
		release_undo(cl);
	}
	topology_free(&v->released);
	v->reported = false;
}

/* Returns this node's topology for EPOCH, or NULL. The voters treat a node that it drains as
 * drained by an operator, for good. So it drains no node of TOP unless an operator has done that. */
static struct topology *
renew_own(const struct membership_thread *t, const struct topology *top, uint64_t epoch)
{
	const struct topology *own = t->cluster->topology;
	struct topology_node nodes[TOPOLOGY_NODES_MAX];
	struct topology *next;
	unsigned index;

	for (unsigned i = 0; i < topology_count(own); i++) {
		nodes[i] = *topology_node(own, i);
		if (t->votes.operators != topology_epoch(own) &&
		    topology_find_id(top, nodes[i].id, &index))
			nodes[i].eligible |= topology_node(top, index)->eligible;
	}
	return topology_with_nodes(&next, own, nodes, epoch) == TOPOLOGY_OK ? next : NULL;
}

/* The voters have decided TOP, and this node goes by another list of the same epoch: an operator's, which was made at the same time.
 * That becomes the next one. Until then this node answers for no keys, since others go by TOP. */
static void
dispute(struct membership_thread *t, const struct topology *top)
{
	struct cluster *cl = t->cluster;
	uint64_t epoch = topology_epoch(top);
	struct topology *again;

	if (topology_digest(top) == topology_digest(cl->topology) ||
	    (again = renew_own(t, top, epoch + 1)) == NULL)
		return;
	log_warn("two different topologies have epoch %llu; this node's becomes epoch %llu",
	    (unsigned long long)epoch, (unsigned long long)epoch + 1);
	store_relaxed(&cl->disputed, epoch);
	votes_wish(t, again);
	topology_free(&again);
}

/* The voters are behind this node, which may have its topology from a memory file that is newer
 * than their state. It can follow them only after they have passed its epoch. */
static void
urge_voters(struct membership_thread *t, const struct topology *top)
{
	struct topology *next = NULL;

	if (topology_renew(&next, top, topology_epoch(top) + 1) == TOPOLOGY_OK)
		votes_wish(t, next);
	topology_free(&next);
}

static void
note_job(struct membership_thread *t, const struct keeper_message *m)
{
	struct slice goal = slice_of(m->text + m->length - m->goal, m->goal);

	if (job_board_write(&t->cluster->job, m->job, m->job_state, goal))
		events_on_job(t, m->job, m->job_state, goal);
}

static struct slice
topology_in(const struct keeper_message *m)
{
	return slice_of(m->text, m->length - m->goal);
}

static void
follow(struct membership_thread *t, const struct keeper_message *m)
{
	uint64_t epoch = topology_epoch(t->cluster->topology);
	struct topology *top;

	if (topology_decode(&top, topology_in(m)) != TOPOLOGY_OK) {
		top = NULL;
	} else if (m->epoch < epoch) {
		urge_voters(t, top);
	} else if (vet_topology(t, top)) {
		compat_on_map(t, top, &m->nodes);
		identity_on_map(t, m->history, top);
		recovery_on_follow(t, m, top);
		own_mark_inherit(t, top, &m->waiting);
		if (m->incarnation == t->cluster->incarnation)
			join_on_member(t);
		if (m->epoch > epoch) {
			t->events.decision = m;
			thread_publish(t, top);
			t->events.decision = NULL;
			top = NULL;
		} else {
			dispute(t, top);
		}
		t->cluster->resumes_from = NULL;
		recovery_on_published(t->cluster);
		compat_review(t);
	}
	topology_free(&top);
	/* Who reads that a job is done finds the list with which it has ended. */
	note_job(t, m);
	settle_on_vote(t, m->flag);
	t->votes.followed = true;
	inherit_tell_keeper(t->cluster);
}

/* Whether following M now would leave this node a primary without its items. A cache drops all
 * items if it does not know a topology that it has missed (publish.c). */
static bool
would_lose_items(const struct membership_thread *t, const struct keeper_message *m)
{
	struct topology *top;
	unsigned self;
	bool loses;

	if (!t->votes.followed || m->flag || !thread_lacks_topologies(t, m->epoch) ||
	    topology_decode(&top, topology_in(m)) != TOPOLOGY_OK)
		return false;
	loses = !topology_is_durable(top) && topology_find_id(top, t->cluster->node_id, &self) &&
	    topology_node(top, self)->eligible;
	topology_free(&top);
	return loses;
}

/* M replaces a postponed message, and inherits its deadline. */
static void
on_follow(struct membership_thread *t, const struct keeper_message *m)
{
	struct votes *v = &t->votes;

	if (v->postponed != NULL)
		history_learn(&t->cluster->history, topology_in(v->postponed));
	else
		v->postponed_at = monotonic_ms();
	free(v->postponed);
	v->postponed = would_lose_items(t, m) ? malloc(sizeof(*m)) : NULL;
	if (v->postponed == NULL) {
		follow(t, m);
		return;
	}
	*v->postponed = *m;
	log_debug("topology epoch %llu waits for earlier ones", (unsigned long long)m->epoch);
}

void
votes_follow_postponed(struct membership_thread *t)
{
	struct keeper_message *m = t->votes.postponed;

	if (m == NULL)
		return;
	if (thread_lacks_topologies(t, m->epoch)) {
		if (monotonic_ms() - t->votes.postponed_at < MISSED_WAIT_MS)
			return;
		log_warn("no peer has sent the topologies that this node missed before epoch %llu",
		    (unsigned long long)m->epoch);
	}
	t->votes.postponed = NULL;
	follow(t, m);
	free(m);
}

static void
on_message(evutil_socket_t fd, short what, void *thread)
{
	static struct keeper_message m;
	struct membership_thread *t = thread;
	bool ended;

	(void)fd;
	(void)what;
	while (keeper_hear(&t->cluster->keeper, &m, &ended)) {
		if (m.type == KEEPER_DIAL && known_speaks(&t->known, m.node, FRAME_VERSION_VOTES))
			dial_request(t, KEEPER_WORKER, m.node, m.count);
		else if (m.type == KEEPER_RELEASE)
			on_release(t, &m);
		else if (m.type == KEEPER_FOLLOW)
			on_follow(t, &m);
		else if (m.type == KEEPER_SKIP)
			history_learn(&t->cluster->history, topology_in(&m));
	}
	if (!ended)
		return;
	supervise_keeper_exited(t);
	(void)event_del(t->votes.hear);
}

/* ---------------------------------------------------------------- time */

void
votes_tick(struct membership_thread *t)
{
	struct votes *v = &t->votes;
	uint64_t epoch = topology_epoch(t->cluster->topology);
	bool possible;

	if (t->cluster->keeper.page == NULL || monotonic_ms() < v->next)
		return;
	v->next = monotonic_ms() + LOOK_MS;
	possible = is_possible(t);
	if ((epoch != v->told || possible != v->possible) &&
	    tell_list(t, KEEPER_LIST, t->cluster->topology, possible)) {
		v->told = epoch;
		v->possible = possible;
	}
	tell_why_not(t);
	tell_whole(t);
	blocker_tick(t);
	inherit_tell_keeper(t->cluster);
	end_release(t);
}

/* ---------------------------------------------------------------- life */

bool
votes_init(struct membership_thread *t)
{
	if (t->cluster->keeper.page == NULL)
		return true;
	t->votes.hear =
	    event_new(t->base, t->cluster->keeper.fd, EV_READ | EV_PERSIST, on_message, t);
	return t->votes.hear != NULL && event_add(t->votes.hear, NULL) == 0;
}

void
votes_fini(struct membership_thread *t)
{
	if (t->votes.hear != NULL)
		event_free(t->votes.hear);
	topology_free(&t->votes.released);
	free(t->votes.postponed);
	supervise_fini(t);
}

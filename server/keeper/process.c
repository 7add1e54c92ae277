/* server/keeper/process.c: the keeper's process: its loop, what the agreement asks of it, and how it watches the server. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/confine.h"
#include "base/log.h"
#include "base/probes.h"
#include "cluster/agreement/ballots.h"
#include "cluster/agreement/forced_map.h"
#include "cluster/agreement/lease_news.h"
#include "cluster/agreement/next_map.h"
#include "cluster/agreement/read_lease.h"
#include "cluster/agreement/stall.h"
#include "cluster/compat_state.h"
#include "server/core/lease.h"
#include "server/keeper/impl.h"

/* The others are told for so many nanoseconds that the server has ended. */
#define LAST_WORDS UINT64_C(100000000)

/* The same after a report that has waited for read leases. A successor may be starting already. */
#define LATE_WORDS UINT64_C(30000000)

/* The keeper waits for a write for this fraction of a lease, which lets no lease expire. */
#define DISK_WAIT_PART 4u

/* ---------------------------------------------------------------- the page */

static void
write_lease(struct keeper_page *p, uint64_t epoch, uint64_t until)
{
	struct answer_lease *l = &p->leases[epoch % KEEPER_LEASES];

	ASSERT(epoch > 0);
	/* The order is that of keeper_page. */
	if (load_relaxed(&l->epoch) != epoch) {
		store_relaxed(&l->until, 0);
		store_release(&l->epoch, epoch);
	}
	store_release(&l->until, until);
}

/* What `stats cluster` tells of the votes. */
static void
write_figures(struct keeper_process *k, uint64_t now)
{
	const struct map *map = k->agreement.voter.vote.map;
	const struct agreement_failover *f = &k->agreement.failover;
	uint64_t until = agreement_until(&k->agreement, map_epoch(map));
	struct keeper_page *p = k->page;
	uint32_t heard = 0;

	for (unsigned i = 0; i < map->voter_count; i++) {
		const uint64_t node = map->voters[i].node;

		heard += agreement_hears(&k->agreement, node, now) &&
		    !agreement_abstains(&k->agreement, node, now) &&
		    !agreement_voter_is_lost(&k->agreement, &map->voters[i]);
		store_relaxed(&p->voter_nodes[i], node);
	}
	store_release(&p->voters, map->voter_count);
	store_relaxed(&p->voters_heard, heard);
	store_relaxed(&p->map_epoch, map_epoch(map));
	store_relaxed(&p->voter, k->agreement.abstains ? 0 : k->agreement.voter.vote.id);
	store_relaxed(&p->incarnation, k->agreement.options.incarnation);
	store_relaxed(&p->authority_id, k->agreement.authority.id);
	store_relaxed(&p->handover, next_map_awaits_handover(&k->agreement, now));
	store_relaxed(&p->authority, map_authority(map) != 0);
	store_relaxed(&p->lease_us, until == UINT64_MAX || until <= now ? 0 : (until - now) / 1000);
	store_relaxed(&p->failovers_delayed, k->agreement.graces);
	if (load_relaxed(&p->failovers) == f->count)
		return;
	PROBE_FIRE(2, failover, f->node, f->after / 1000);
	store_relaxed(&p->failover_node, f->node);
	store_relaxed(&p->failover_us, f->after / 1000);
	store_relaxed(&p->failover_ended, f->ended);
	store_relaxed(&p->failover_at, (uint64_t)time(NULL));
	store_release(&p->failovers, f->count);
}

static void
write_running(struct keeper_process *k)
{
	const struct agreement *a = &k->agreement;

	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX && a->peers[i].node != 0; i++) {
		store_relaxed(&k->page->running[i].at, stall_last_running(a, &a->peers[i]));
		store_relaxed(&k->page->running[i].node, a->peers[i].node);
	}
}

/* Until when the server may answer by the list of EPOCH. An answer may not leave after a vote, also where the lease that it was made
 * under has no end. */
static uint64_t
lease_end(const struct agreement *a, uint64_t epoch)
{
	uint64_t until = agreement_until(a, epoch);

	return until == UINT64_MAX && a->possible ? until - 1 : until;
}

void
keeper_write_page(struct keeper_process *k)
{
	const struct agreement *a = &k->agreement;
	const uint64_t newest = map_epoch(a->lease.map);
	const uint64_t before = a->before.map != NULL ? map_epoch(a->before.map) : newest;
	const uint64_t doubted = forced_map_doubted_epoch(&k->forced, a, answer_clock());
	const uint64_t withheld = k->ended != 0 || k->stopping ? newest : doubted;

	/* If two epochs took turns in one place, a reader could pair one with the other's lease. */
	if (keeper_lease(k->page, before) != keeper_lease(k->page, newest))
		write_lease(k->page, before, before <= withheld ? 0 : lease_end(a, before));
	write_lease(k->page, newest, newest <= withheld ? 0 : lease_end(a, newest));
	store_relaxed(&k->page->rule,
	    a->lease.map->voter_count > 0                ? KEEPER_VOTES
		: !a->told || !agreement_goes_by_list(a) ? KEEPER_UNKNOWN
		: a->possible                            ? KEEPER_LISTS
							 : KEEPER_NONE);
	store_relaxed(&k->page->outlived, a->outlived);
	store_relaxed(&k->page->minority, agreement_is_minority(a));
}

/* ---------------------------------------------------------------- what the agreement asks for */

static void
on_send(void *keeper, uint64_t node, const struct vote_message *m)
{
	peers_send(keeper, node, m);
}

static bool
on_save(void *keeper, const struct vote *vote)
{
	struct keeper_process *k = keeper;

	return k->file == NULL || vote_file_save(k->file, vote);
}

/* Makes a message with the topology of MAP. NULL where memory is out. */
static struct keeper_message *
message_with(uint32_t type, const struct map *map)
{
	struct keeper_message *m = calloc(1, sizeof(*m));
	struct slice text;

	if (m == NULL)
		return NULL;
	m->type = type;
	if (map == NULL)
		return m;
	text = topology_encode(map->topology);
	m->epoch = map_epoch(map);
	m->digest = map->digest;
	m->length = (uint32_t)text.len;
	memcpy(m->text, text.ptr, text.len);
	return m;
}

static void
try_to_send(const struct keeper_process *k, uint32_t type, const struct map *map)
{
	struct keeper_message *m = message_with(type, map);

	if (m != NULL)
		(void)keeper_send(k->server, m, -1);
	free(m);
}

/* It is asked again where it is lost. */
static void
on_release(void *keeper, const struct map *next)
{
	try_to_send(keeper, KEEPER_RELEASE, next);
}

/* If the message is lost, the server gets the topology from its peers. */
static void
on_skip(void *keeper, const struct map *map)
{
	try_to_send(keeper, KEEPER_SKIP, map);
}

/* Tells the server by which map it goes, now or as soon as it listens. */
static void
tell_follow(struct keeper_process *k)
{
	if (k->follow == NULL || !keeper_send(k->server, k->follow, -1))
		return;
	free(k->follow);
	k->follow = NULL;
}

static void
add_job(struct keeper_message *m, const struct map_job *job)
{
	struct slice goal = job->goal != NULL ? topology_encode(job->goal) : SLICE_LITERAL("");

	ASSERT(goal.len <= sizeof(m->text) - m->length);
	m->job = job->id;
	m->job_state = job->state;
	m->goal = (uint32_t)goal.len;
	memcpy(m->text + m->length, goal.ptr, goal.len);
	m->length += m->goal;
}

static enum failover_cause
cause_of(const struct agreement *a, const struct agreement_peer *peer, uint64_t incarnation)
{
	if (incarnation == MAP_MARKED)
		return CAUSE_DRAINED;
	if ((incarnation & MAP_PROCESS) == 0)
		return CAUSE_JOB;
	if (peer->leaving == incarnation)
		return CAUSE_SHUTDOWN;
	if (peer->lost <= peer->back)
		return CAUSE_UNKNOWN;
	if (a->failover.node == peer->node)
		return a->failover.ended ? CAUSE_EXITED : CAUSE_SILENT;
	return peer->ended > peer->back ? CAUSE_EXITED : CAUSE_SILENT;
}

static void
add_causes(struct keeper_message *m, struct agreement *a, const struct map *map)
{
	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const struct agreement_peer *peer =
		    agreement_peer(a, topology_node(map->topology, i)->id);
		uint64_t silent = peer->lost > peer->heard ? peer->lost - peer->heard : 0;

		if (a->failover.node == peer->node)
			silent = a->failover.after;
		silent /= 1000000;
		m->causes[i] = (uint8_t)cause_of(a, peer, map->incarnations[i]);
		if (m->causes[i] == CAUSE_EXITED || m->causes[i] == CAUSE_SILENT)
			m->silent_ms[i] = (uint16_t)(silent < UINT16_MAX ? silent : UINT16_MAX);
	}
}

static void
add_releases(struct keeper_message *m, const struct map *map)
{
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (compat_is_signed(map->incarnations[i]))
			map_set_add(&m->nodes, i);
}

static void
add_waiting(struct keeper_message *m, const struct map *map)
{
	if (map->voter_count > 0)
		return;
	for (unsigned i = 0; i < topology_count(map->topology); i++)
		if (!topology_node(map->topology, i)->eligible && map_gives_back(map, i))
			map_set_add(&m->waiting, i);
}

static void
on_follow(void *keeper, const struct map *map)
{
	struct keeper_process *k = keeper;
	unsigned self;

	for (unsigned i = 0; i < topology_count(map->topology); i++) {
		const uint64_t node = topology_node(map->topology, i)->id;

		store_relaxed(
		    &k->page->leased[i].at, lease_news_latest(&k->agreement, node, answer_clock()));
		store_relaxed(&k->page->leased[i].node, node);
	}
	free(k->follow);
	k->follow = message_with(KEEPER_FOLLOW, map);
	if (k->follow != NULL) {
		k->follow->flag = agreement_has_lost(&k->agreement, map);
		k->follow->history = map->history;
		if (topology_find_id(map->topology, k->agreement.options.node, &self))
			k->follow->incarnation = map->incarnations[self];
		add_job(k->follow, &map->job);
		add_causes(k->follow, &k->agreement, map);
		add_releases(k->follow, map);
		add_waiting(k->follow, map);
	}
	/* The lease is in the page before the server goes by the map. */
	keeper_write_page(k);
	tell_follow(k);
}

static void
on_ask(void *keeper, const struct registry_request *request)
{
	registry_ask(keeper, request);
}

static uint64_t
covered_until(void *keeper, uint64_t epoch, unsigned index)
{
	const struct keeper_page *p = ((const struct keeper_process *)keeper)->page;

	return load_acquire(&p->covered_epoch) == epoch ? load_relaxed(&p->covered_until[index])
							: 0;
}

static unsigned
learner_rank(void *keeper)
{
	return load_relaxed(&((const struct keeper_process *)keeper)->page->learner_rank);
}

const struct agreement_caller keeper_caller = {
    on_send, on_save, on_release, on_follow, on_skip, on_ask, covered_until, learner_rank};

/* ---------------------------------------------------------------- what the server says */

void
keeper_take_message(struct keeper_process *k, const struct keeper_message *m, int fd, uint64_t now)
{
	struct topology *t = NULL;

	k->agreement.identity = load_relaxed(&k->page->identity);
	if (m->type == KEEPER_FORCE)
		forced_map_decide(&k->agreement, slice_of(m->text, m->length), now);
	else if (m->length > 0 && topology_decode(&t, slice_of(m->text, m->length)) != TOPOLOGY_OK)
		return;
	switch (m->type) {
	case KEEPER_LINK:
		if (fd >= 0)
			peers_take(k, m, fd);
		break;
	case KEEPER_UNLINK:
		peers_close(k, m->node, m->flag);
		break;
	case KEEPER_LIST:
		agreement_list(&k->agreement, t, m->flag, now);
		break;
	case KEEPER_WISH:
		agreement_wish(&k->agreement, t, now);
		break;
	case KEEPER_JOB:
		if (t != NULL)
			agreement_begin_job(&k->agreement, t, m->flag, now);
		else
			agreement_cancel_job(&k->agreement, m->epoch, now);
		break;
	case KEEPER_WHOLE:
		agreement_whole(&k->agreement, m->epoch, now);
		break;
	case KEEPER_READY:
		agreement_ready(&k->agreement, m->epoch);
		break;
	case KEEPER_LEAVE:
		k->agreement.resigns = m->flag;
		agreement_leave(&k->agreement, now);
		break;
	case KEEPER_UNFIT:
		durable_report_unfit(&k->agreement, m->node, now);
		break;
	case KEEPER_WAIT_AGAIN:
		agreement_wait_again(&k->agreement, now);
		break;
	case KEEPER_ADVANCE:
		agreement_peer_advances(&k->agreement, m->node, now);
		break;
	case KEEPER_RELEASED:
		agreement_released(&k->agreement, m->digest, now);
		break;
	default:
		break;
	}
	topology_free(&t);
}

/* Voters take the report as the end of the node's lease, so it waits until no holder serves the
 * server's copies. A fenced server goes on as another incarnation. */
static void
report_stop(struct keeper_process *k, uint64_t now)
{
	uint64_t incarnation = 0;

	if (!k->stopping || !read_lease_lets_go(load_relaxed(&k->page->read_until), now))
		return;
	k->stopping = false;
	k->reported = now;
	if (k->ended == 0) {
		ASSERT(getrandom(&incarnation, sizeof(incarnation), 0) ==
		    (ssize_t)sizeof(incarnation));
		incarnation = compat_sign(incarnation) | MAP_PROCESS;
	}
	agreement_gone(&k->agreement, incarnation, now);
}

static void
revoke_lease(struct keeper_process *k, uint64_t now)
{
	k->stopping = true;
	for (unsigned i = 0; i < KEEPER_LEASES; i++)
		store_release(&k->page->leases[i].until, 0);
	/* Pairs with read_limit_reserve. */
	fence_all(&k->page->read_until);
	report_stop(k, now);
}

bool
keeper_is_done(const struct keeper_process *k, uint64_t now)
{
	return k->ended != 0 && !k->stopping && now - k->ended > LAST_WORDS &&
	    now - k->reported > LATE_WORDS;
}

void
keeper_server_ended(struct keeper_process *k)
{
	if (k->ended != 0)
		return;
	k->ended = answer_clock();
	revoke_lease(k, k->ended);
}

static void
on_message(evutil_socket_t socket, short what, void *keeper)
{
	static struct keeper_message m;
	struct keeper_process *k = keeper;
	bool ended;
	int fd;

	(void)what;
	while (keeper_receive(socket, &m, &fd, &ended))
		keeper_take_message(k, &m, fd, answer_clock());
	if (ended) {
		(void)event_del(k->hear);
		keeper_server_ended(k);
	}
	keeper_write_page(k);
	(void)keeper_pace(k);
}

/* ---------------------------------------------------------------- how the server does */

static void
on_guards(evutil_socket_t fd, short what, void *keeper)
{
	eventfd_t count;

	(void)what;
	(void)eventfd_read(fd, &count);
	keeper_server_ended(keeper);
	(void)keeper_pace(keeper);
}

/* Begins to wait for the guards, once each worker holds its own. */
static void
watch_guards(struct keeper_process *k)
{
	uint32_t threads = load_acquire(&k->page->threads);

	if (k->guards != NULL || threads == 0 || load_acquire(&k->page->guarded) < threads)
		return;
	if (k->guards_fd == 0 && (k->guards_fd = guards_watch(k->page)) < 0)
		k->guards_fd = 0;
	if (k->guards_fd == 0)
		return;
	k->guards = event_new(k->base, k->guards_fd, EV_READ, on_guards, k);
	if (k->guards != NULL)
		(void)event_add(k->guards, NULL);
}

/* Returns for how long the worker has stood that has stood longest. *STILL is for how long no
 * worker has run. */
static uint64_t
longest_stand(struct keeper_process *k, uint64_t now, uint64_t *still)
{
	uint32_t threads = load_relaxed(&k->page->threads);
	uint64_t longest = 0;

	ASSERT(threads <= KEEPER_THREADS);
	for (uint32_t i = 0; i < threads; i++) {
		uint64_t beats = load_relaxed(&k->page->beats[i]);

		if (beats != k->beats[i] || k->beaten[i] == 0)
			k->beaten[i] = now;
		k->beats[i] = beats;
		if (now - k->beaten[i] > longest)
			longest = now - k->beaten[i];
		if (i == 0 || now - k->beaten[i] < *still)
			*still = now - k->beaten[i];
	}
	return longest;
}

/* A server that stands still for as long as a lease is fenced: it could not keep its keys if its machine stood, either. It
 * loses them for good, and goes on as another incarnation. Time in which this process did not run does not count. */
static void
watch_server(struct keeper_process *k, uint64_t now)
{
	uint64_t stood, still = 0;

	if (now - k->checked > k->options->lease / 4)
		memset(k->beaten, 0, sizeof(k->beaten));
	k->checked = now;
	stood = longest_stand(k, now, &still);
	if (stood < k->options->lease / 4) {
		k->fenced = false;
		return;
	}
	stall_report(&k->agreement, still, now);
	if (stall_is_general(&k->agreement, now))
		k->excused = now;
	if (k->fenced || stood < k->options->lease || now - k->excused < k->options->lease)
		return;
	k->fenced = true;
	revoke_lease(k, now);
	log_warn("this node was paused for %llu ms; its keys fail over to other nodes",
	    (unsigned long long)stood / 1000000);
}

/* ---------------------------------------------------------------- time */

static void
watch_disk(struct keeper_process *k, uint64_t now)
{
	if (k->file == NULL)
		return;
	vote_file_tick(k->file, &k->agreement.voter.vote, now);
	agreement_set_abstains(&k->agreement, vote_file_abstains(k->file), now);
	store_relaxed(&k->page->state_dir_failed, vote_file_has_failed(k->file));
}

void
keeper_tick(struct keeper_process *k, uint64_t now)
{
	if (k->ended == 0) {
		watch_server(k, now);
		watch_disk(k, now);
	}
	report_stop(k, now);
	k->agreement.identity = load_relaxed(&k->page->identity);
	k->agreement.halts = now < load_relaxed(&k->page->halt_until);
	agreement_tick(&k->agreement, now);
	tell_follow(k);
	keeper_write_page(k);
	write_figures(k, now);
	write_running(k);
	store_release(
	    &k->page->halted, k->agreement.halts && k->agreement.phase == AGREEMENT_RESTS);
	bump_relaxed(&k->page->ticks, 1);
}

static void
on_tick(evutil_socket_t fd, short what, void *keeper)
{
	struct keeper_process *k = keeper;
	uint64_t now = answer_clock();

	(void)fd;
	(void)what;
	if (k->child == 0 && keeper_is_done(k, now)) {
		(void)event_base_loopbreak(k->base);
		return;
	}
	watch_guards(k);
	peers_tick(k, now);
	keeper_tick(k, now);
	(void)keeper_pace(k);
}

/* ---------------------------------------------------------------- life */

/* Lets go of the terminal. */
static void
log_to_syslog(void)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO && null >= 0; fd++)
		(void)dup2(null, fd);
	log_init("ringcached", log_get_level(), true);
}

/* Leaves the descriptors and signals of the server alone: a socket that listened here, too, would keep its port. Asks to run
 * as soon as there is something to do, and goes on without where the system does not allow that (RLIMIT_RTPRIO, setrlimit(2)). */
static void
become_keeper(int socket, const struct keeper_options *options)
{
	const struct sched_param first = {.sched_priority = 1};
	sigset_t all;

	(void)prctl(PR_SET_NAME, "keeper", 0, 0, 0);
	(void)sigfillset(&all);
	(void)sigprocmask(SIG_BLOCK, &all, NULL);
	for (int fd = STDERR_FILENO + 1; fd < socket; fd++)
		(void)close(fd);
	(void)close_range((unsigned)socket + 1, ~0u, 0);
	if (options->to_syslog)
		log_to_syslog();
	if (!log_start())
		log_warn("cannot start the keeper's log thread; a blocked log will block failover");
	(void)sched_setscheduler(0, SCHED_RR, &first);
	if (options->confined)
		(void)confine();
}

/* False if memory or threads are out. */
static bool
load_voter(struct keeper_process *k, const struct topology *list, struct vote *vote)
{
	const struct keeper_options *o = k->options;

	if (o->state_dir == NULL) {
		vote_file_new_voter(vote);
		return true;
	}
	k->file = vote_file_open(o->state_dir, o->node, o->configured ? list : NULL, o->scales,
	    o->lease / DISK_WAIT_PART, vote);
	return k->file != NULL;
}

/* Makes the agreement, and the events that drive it. */
static bool
begin(struct keeper_process *k)
{
	const struct keeper_options *o = k->options;
	struct agreement_options options = {.node = o->node,
	    .incarnation = o->incarnation,
	    .lease = o->lease,
	    .recover_wait = o->recover_wait,
	    .save_wait = o->save_wait,
	    .grace = o->grace,
	    .logs = o->logs,
	    .durable = o->durable,
	    .witness = o->witness,
	    .authority = o->etcd != NULL,
	    .caller = &keeper_caller,
	    .context = k};
	struct topology *list;
	struct vote vote;
	bool good;

	ASSERT(getrandom(&options.random, sizeof(options.random), 0) ==
	    (ssize_t)sizeof(options.random));
	if (topology_decode(&list, o->list) != TOPOLOGY_OK)
		return false;
	good = load_voter(k, list, &vote) &&
	    agreement_init(&k->agreement, &options, &vote, list, answer_clock());
	topology_free(&list);
	if (!good || (k->base = event_base_new()) == NULL)
		return false;
	k->agreement.authority.identity = o->identity;
	k->hear = event_new(k->base, k->server, EV_READ | EV_PERSIST, on_message, k);
	k->tick = event_new(k->base, -1, EV_PERSIST, on_tick, k);
	return registry_begin(k) && k->hear != NULL && k->tick != NULL &&
	    event_add(k->hear, NULL) == 0 && keeper_pace(k);
}

_Noreturn void
keeper_run(struct keeper_page *page, int socket, const struct keeper_options *options, pid_t server)
{
	static struct keeper_process k;

	k = (struct keeper_process){
	    .options = options, .page = page, .server = socket, .child = server};
	TAILQ_INIT(&k.links);
	ASSERT(socket > STDERR_FILENO && options->lease > 0 && options->incarnation != 0);
	become_keeper(socket, options);
	if (!begin(&k) || (server > 0 && !parent_begin(&k))) {
		log_error(
		    "out of memory in the keeper (the failover agent); this node cannot be a primary");
		log_stop();
		_exit(EXIT_FAILURE);
	}
	keeper_write_page(&k);
	(void)event_base_dispatch(k.base);
	log_stop();
	_exit(k.status);
}

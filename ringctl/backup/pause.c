/* ringctl/backup/pause.c: see pause.h. */
#include "ringctl/backup/pause.h"

#include <pthread.h>
#include <time.h>

#include "base/number.h"
#include "ringctl/backup/coverage.h"
#include "ringctl/progress.h"
#include "ringctl/session.h"

#define RENEW_NS   UINT64_C(200000000) /* a node waits three seconds for that */
#define REPLY_MS   5000                /* so a later reply would be of no use */
#define DRAIN_MS   5000u
#define QUICK_ASKS 8u /* of a round, without a rest in between */
#define LEAKS_MAX  3u /* times that a write may get through */

#define RENEW SLICE_LITERAL("backup renew\r\n")

struct paused_node {
	struct session session; /* closed: the node is down, and no primary */
	uint64_t epoch;         /* before the pause */
	uint64_t changes;
	bool is_checking; /* its last reply was BUSY */
	unsigned checks;  /* that have yet to end in this round */
};

struct write_pause {
	struct options o;
	struct fleet fleet;
	const char *outcome;
	uint64_t began;   /* as monotonic_ms */
	uint64_t changes; /* the sum with which the cluster rests */
	unsigned leaks;

	pthread_t renewer;
	pthread_cond_t ended;
	pthread_mutex_t lock; /* guards the rest, once RENEWER runs */
	bool has_ended;
	bool is_outdated; /* the topology has changed */
	bool is_reading;
	struct paused_node nodes[TOPOLOGY_NODES_MAX];
};

/* ---------------------------------------------------------------- failures */

_Noreturn static void
fail(const struct write_pause *p, unsigned node, enum status status, const char *what,
    const char *why)
{
	const struct slice name = fleet_name(&p->fleet, node);

	die(status, "%.*s: %s: %s; %s", (int)name.len, name.ptr, what, why, p->outcome);
}

_Noreturn static void
lapse(const struct write_pause *p, unsigned node, enum status status, const char *why)
{
	fail(p, node, status, "the pause of writes has lapsed", why);
}

_Noreturn static void
reject(const struct write_pause *p, unsigned node, struct slice line)
{
	char text[SESSION_QUOTE_MAX];

	if (slice_take_prefix(&line, "LAPSED "))
		lapse(p, node, STATUS_REFUSED, session_quote(text, line));
	if (slice_is(line, "ERROR") || slice_has_prefix(line, "CLIENT_ERROR bad command line"))
		fail(p, node, STATUS_REFUSED, "the node is too old for --consistent",
		    "upgrade all nodes to release 0.5.0 or later");
	if (slice_is(line, "CLIENT_ERROR backup not allowed"))
		fail(p, node, STATUS_REFUSED, "cannot pause writes",
		    "the node was started with -X, which forbids dumps and backups");
	session_reject(&p->o, fleet_name(&p->fleet, node), "the pause of --consistent",
	    "the administer permission, and with Redis' ACL rules also CLIENT PAUSE", line);
}

/* Reads a LINE of the form "STATE EPOCH CHANGES". */
static bool
parse_reply(struct slice line, const char *state, uint64_t *epoch, uint64_t *changes)
{
	return slice_is(slice_take_until(&line, ' '), state) &&
	    number_parse_u64(slice_take_until(&line, ' '), epoch) &&
	    number_parse_u64(slice_take_until(&line, ' '), changes);
}

/* ---------------------------------------------------------------- connecting */

/* A renewal pauses nothing, but shows whether the node and the user can. */
static void
connect_one(void *pause, unsigned node)
{
	struct write_pause *p = pause;
	const struct address address = fleet_address(&p->fleet, node);
	struct paused_node *n = &p->nodes[node];
	struct slice line;

	if (!session_open(&n->session, &p->o, &address, RENEW, &line)) {
		if (session_was_refused(&n->session))
			fail(p, node, STATUS_REFUSED, "cannot pause writes", n->session.why);
	} else if (!parse_reply(line, "NONE", &n->epoch, &n->changes)) {
		reject(p, node, line);
	}
}

/* Returns why the primary *NODE cannot take part, or NULL if all can. */
static const char *
find_missing_primary(const struct write_pause *p, unsigned *node)
{
	const struct topology *t = p->fleet.topology;
	bool is_primary[TOPOLOGY_NODES_MAX] = {false};
	struct coverage ring;

	coverage_init(&ring);
	coverage_needs(&ring, &p->fleet, is_primary);
	coverage_fini(&ring);
	for (*node = 0; *node < fleet_count(&p->fleet); ++*node) {
		const struct paused_node *n = &p->nodes[*node];

		if (!is_primary[*node])
			continue;
		if (!n->session.is_open)
			return n->session.why;
		if (t != NULL && n->epoch != topology_epoch(t))
			return "the node has a different topology";
	}
	return NULL;
}

static void
disconnect_all(struct write_pause *p)
{
	for (unsigned node = 0; node < fleet_count(&p->fleet); node++)
		session_close(&p->nodes[node].session);
}

static void
connect_all(struct write_pause *p)
{
	const uint64_t deadline = monotonic_ms() + 1000 * (uint64_t)p->o.wait;

	for (bool is_first = true;; is_first = false) {
		struct slice name;
		const char *why;
		unsigned node;

		in_parallel(fleet_count(&p->fleet), connect_one, p);
		if ((why = find_missing_primary(p, &node)) == NULL)
			return;
		if (p->fleet.topology == NULL || monotonic_ms() > deadline)
			fail(p, node, STATUS_NO_SERVER, "cannot pause writes", why);
		name = fleet_name(&p->fleet, node);
		if (is_first)
			progress_note("%.*s: %s; waiting for all primaries before pausing writes",
			    (int)name.len, name.ptr, why);
		disconnect_all(p);
		(void)fleet_refresh(&p->fleet);
	}
}

/* ---------------------------------------------------------------- rounds */

static void
read_reply(struct write_pause *p, unsigned node)
{
	struct paused_node *n = &p->nodes[node];
	struct slice line;
	uint64_t epoch;

	if (!session_line(&n->session, &line))
		lapse(p, node, STATUS_NO_SERVER, n->session.why);
	n->is_checking = parse_reply(line, "BUSY", &epoch, &n->changes);
	if (!n->is_checking && !parse_reply(line, "QUIET", &epoch, &n->changes))
		reject(p, node, line);
	if (!n->is_checking && n->checks > 0)
		n->checks--;
	p->is_outdated |= epoch != n->epoch;
	if (p->is_outdated && p->is_reading)
		lapse(p, node, STATUS_NO_SERVER, "the topology has changed, as in a failover");
}

static void
ask_all(struct write_pause *p, struct slice request)
{
	for (unsigned node = 0; node < fleet_count(&p->fleet); node++) {
		struct session *s = &p->nodes[node].session;

		if (s->is_open && !session_send(s, request))
			lapse(p, node, STATUS_NO_SERVER, s->why);
	}
	for (unsigned node = 0; node < fleet_count(&p->fleet); node++)
		if (p->nodes[node].session.is_open)
			read_reply(p, node);
}

static void
await_quiet(struct write_pause *p, unsigned node, uint64_t deadline)
{
	for (unsigned asks = 0; p->nodes[node].checks > 0; asks++) {
		const bool is_late = monotonic_ms() > deadline;

		if (asks >= QUICK_ASKS)
			rest(1);
		ask_all(p, RENEW);
		if (is_late)
			fail(p, node, STATUS_REFUSED,
			    "writes have not stopped within 5 s of the pause",
			    "look for a long script, and for a node that ringctl cannot reach");
	}
}

/* Returns the sum. A check that a node has begun before the round proves nothing. */
static uint64_t
run_round(struct write_pause *p, uint64_t deadline)
{
	const unsigned count = fleet_count(&p->fleet);
	uint64_t sum = 0;

	for (unsigned node = 0; node < count; node++)
		if (p->nodes[node].session.is_open)
			p->nodes[node].checks = p->nodes[node].is_checking ? 2 : 1;
	for (unsigned node = 0; node < count; node++)
		await_quiet(p, node, deadline);
	for (unsigned node = 0; node < count; node++)
		sum += p->nodes[node].changes;
	return sum;
}

static void
await_rest(struct write_pause *p)
{
	const uint64_t deadline = monotonic_ms() + DRAIN_MS;
	uint64_t sum = run_round(p, deadline);

	do {
		p->changes = sum;
		sum = run_round(p, deadline);
	} while (sum != p->changes);
}

static void *
keep_renewing(void *pause)
{
	struct write_pause *p = pause;

	(void)pthread_mutex_lock(&p->lock);
	while (!p->has_ended) {
		const uint64_t due = monotonic_ns() + RENEW_NS;
		const struct timespec at = {(time_t)(due / 1000000000), (long)(due % 1000000000)};

		(void)pthread_cond_clockwait(&p->ended, &p->lock, CLOCK_MONOTONIC, &at);
		if (!p->has_ended)
			ask_all(p, RENEW);
	}
	(void)pthread_mutex_unlock(&p->lock);
	return NULL;
}

/* ---------------------------------------------------------------- the interface */

struct write_pause *
write_pause_begin(const struct fleet *fleet, const char *outcome)
{
	struct write_pause *p = allocated(calloc(1, sizeof(*p)));
	int error;

	p->o = *fleet->o;
	p->o.has_timeout = true;
	p->o.timeout = REPLY_MS;
	p->outcome = outcome;
	fleet_copy(&p->fleet, fleet);
	(void)pthread_mutex_init(&p->lock, NULL);
	(void)pthread_cond_init(&p->ended, NULL);
	connect_all(p);
	p->began = monotonic_ms();
	ask_all(p, SLICE_LITERAL("backup pause\r\n"));
	await_rest(p);
	if ((error = pthread_create(&p->renewer, NULL, keep_renewing, p)) != 0)
		die(STATUS_REFUSED, "cannot start a thread: %s; %s", strerror(error), outcome);
	return p;
}

bool
write_pause_has_held(struct write_pause *p)
{
	bool has_held;

	(void)pthread_mutex_lock(&p->lock);
	has_held = run_round(p, monotonic_ms() + DRAIN_MS) == p->changes;
	if (!has_held && ++p->leaks == LEAKS_MAX)
		die(STATUS_REFUSED,
		    "writes keep getting through the pause: look for a hung sidecar, and for a node that "
		    "ringctl cannot reach; %s",
		    p->outcome);
	if (!has_held)
		await_rest(p);
	has_held &= !p->is_outdated;
	(void)pthread_mutex_unlock(&p->lock);
	return has_held;
}

bool
write_pause_begin_reading(struct write_pause *p)
{
	bool is_current;

	(void)pthread_mutex_lock(&p->lock);
	is_current = !p->is_outdated;
	p->is_reading = is_current;
	(void)pthread_mutex_unlock(&p->lock);
	return is_current;
}

uint64_t
write_pause_end(struct write_pause **pause)
{
	struct write_pause *p = *pause;
	uint64_t milliseconds;

	(void)pthread_mutex_lock(&p->lock);
	disconnect_all(p);
	milliseconds = monotonic_ms() - p->began + 1;
	p->has_ended = true;
	(void)pthread_cond_signal(&p->ended);
	(void)pthread_mutex_unlock(&p->lock);
	(void)pthread_join(p->renewer, NULL);
	(void)pthread_cond_destroy(&p->ended);
	(void)pthread_mutex_destroy(&p->lock);
	fleet_fini(&p->fleet);
	free(p);
	*pause = NULL;
	return milliseconds;
}

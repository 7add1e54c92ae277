/* server/membership/peers/dial.c: connects workers to other nodes.
 *
 * There is a dial for each worker and node: it finds the node's addresses, connects to one of them and shakes hands.
 * After a failure it pauses, about twice as long each time, and takes the next address. It also pauses where a link
 * broke that it had just made: a node that accepts and fails at once is not asked without end. A host name is looked up
 * for each try, since nodes move; where name servers have no answer, the node may still be where it was.
 *
 * If a hint (locator.h) differs from what DNS has, the tries alternate between the two. A hint may be
 * wrong, so a failure there is not held against the node.
 *
 * A relayed try (detour.h) has two handshakes on one socket: with the relay, then with the node.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/log.h"
#include "cluster/secrets.h"
#include "net/resolve.h"
#include "server/membership/impl.h"
#include "server/membership/peers/hint.h"
#include "server/replicate/attach.h"
#include "server/users/users.h"

/* The pause after a failure, in milliseconds: the first, and the longest. */
#define BACKOFF_MIN 10u
#define BACKOFF_MAX 1000u

/* A link that has held for so many milliseconds was no failure. */
#define STEADY 1000u

/* Dials that may connect to one node at a time, and the pause of the others: many workers of many nodes would flood a
 * node that comes back. */
#define DIALS_A_NODE 4u
#define DIALS_PAUSE  20u

/* Dials that may look up a name at a time, each in a thread of its own, and the pause of the others. */
#define LOOKUPS_MAX   16u
#define LOOKUPS_PAUSE 100u

/* A try that has had no answer for so many milliseconds is stuck. */
#define STUCK 250u

/* Hints restart a dial at most so often in a row, so that wrong ones cannot keep it from DNS. */
#define SHORTCUTS_MAX 4u

/* ---------------------------------------------------------------- pauses */

static void
pause_for(struct dial *d, uint32_t milliseconds)
{
	const struct timeval wait = {milliseconds / 1000, milliseconds % 1000 * 1000};

	if (event_add(d->timer, &wait) != 0)
		log_error("cannot schedule a reconnect to a peer: out of memory");
}

/* D has failed: it pauses for a random time, so that the workers of many nodes do not come back all at once. */
static void
back_off(struct dial *d)
{
	uint32_t jitter;

	ASSERT(d->session == NULL && d->lookup == NULL);
	ASSERT(getrandom(&jitter, sizeof(jitter), 0) == (ssize_t)sizeof(jitter));
	/* A peer that starts dials this node, which ends the pause. Quick retries would only slow down
	 * the start of a large cluster. */
	if (cluster_is_large(d->thread) && d->worker != DIAL_PROBE &&
	    known_is_unreachable(&d->thread->known, d->node_id))
		d->backoff = BACKOFF_MAX;
	pause_for(d, d->backoff / 2 + jitter % (d->backoff / 2 + 1));
	d->backoff = d->backoff * 2 < BACKOFF_MAX ? d->backoff * 2 : BACKOFF_MAX;
}

/* Returns D's node as --peers has it, if the topology has another address for it. */
static const struct topology_node *
alternative_of(const struct dial *d)
{
	const struct topology *topology = d->thread->cluster->topology;
	unsigned node;

	return topology_find_id(topology, d->node_id, &node)
	    ? addresses_alternative(d->thread, topology_node(topology, node))
	    : NULL;
}

/* D's try has failed: the next one goes to another address, after a pause. */
static void
try_elsewhere(struct dial *d)
{
	d->alternative = !d->alternative && alternative_of(d) != NULL;
	d->tries += !d->alternative;
	if (d->worker != DIAL_PROBE)
		back_off(d);
}

/* Ends the look-up or the session of D. */
static void
abandon(struct dial *d)
{
	if (d->session != NULL)
		session_free(d->session, true);
	d->session = NULL;
	if (d->lookup != NULL)
		d->thread->lookups--;
	resolve_cancel(&d->lookup);
}

/* D begins a try in the next round of the event loop. */
static void
try_at_once(struct dial *d)
{
	d->backoff = BACKOFF_MIN;
	d->secret = 0;
	pause_for(d, 0);
}

void
dial_node_at_once(struct membership_thread *t, uint64_t node_id)
{
	struct dial *d;

	ASSERT(membership_thread_is_own(t));
	TAILQ_FOREACH(d, &t->dials, entry) {
		bool unanswered = d->session != NULL && !d->session->connected;

		if (d->node_id != node_id ||
		    (!unanswered && !event_pending(d->timer, EV_TIMEOUT, NULL)))
			continue;
		if (unanswered)
			abandon(d);
		try_at_once(d);
	}
}

void
dial_follow_hint(struct membership_thread *t, uint64_t node_id)
{
	struct dial *d;

	ASSERT(membership_thread_is_own(t));
	TAILQ_FOREACH(d, &t->dials, entry) {
		const bool is_connected = d->session != NULL && d->session->connected;
		struct resolved_address hint;

		if (d->node_id != node_id || is_connected || d->shortcuts == SHORTCUTS_MAX)
			continue;
		hint = hint_for(d);
		if (hint.len == 0 || address_is_same_ip(&hint, &d->hint))
			continue;
		/* DNS has the same address, unless it has stopped answering. */
		if (address_is_same_ip(&hint, &d->named) && d->lookup == NULL)
			continue;
		d->hint = hint;
		if (!dial_is_trying(d) || d->via != 0)
			continue;
		d->shortcuts++;
		abandon(d);
		try_at_once(d);
	}
}

void
dial_all_at_once(struct membership_thread *t)
{
	struct dial *d;

	ASSERT(membership_thread_is_own(t));
	TAILQ_FOREACH(d, &t->dials, entry) {
		bool trying = d->session != NULL || d->lookup != NULL;

		/* Hundreds of handshakes are too many to repeat for each epoch. */
		if (cluster_is_large(t) && d->session != NULL && d->session->connected)
			continue;
		if (!trying && !event_pending(d->timer, EV_TIMEOUT, NULL))
			continue;
		abandon(d);
		try_at_once(d);
	}
}

/* ---------------------------------------------------------------- a try */

int
dial_connect(const struct membership_thread *t, const struct resolved_address *to)
{
	int fd = socket(to->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -1;
	admit_socket(t, fd);
	if (connect(fd, (const struct sockaddr *)&to->address, to->len) == 0 ||
	    errno == EINPROGRESS)
		return fd;
	(void)close(fd);
	return -1;
}

/* Begins D's next handshake on FD, which may be -1. Returns false if there is no session. */
static bool
shake_hands(struct dial *d, int fd)
{
	struct membership_thread *t = d->thread;
	struct hello mine = admit_hello(t->cluster);
	unsigned index = 0;

	ASSERT(d->session == NULL && d->lookup == NULL);
	(void)topology_find_id(t->cluster->topology, d->node_id, &index);
	if (d->tunnelling)
		mine.worker = (uint16_t)(TUNNEL_WORKER + index);
	else if (d->worker == DIAL_PROBE)
		mine.role = HANDSHAKE_OPERATOR; /* a link in this role replaces no other */
	else
		mine.worker = (uint16_t)d->worker;
	if (fd >= 0)
		d->session = session_new(t, t->base, fd, d, &mine);
	return d->session != NULL;
}

/* D's try has failed with OUTCOME (known_outcome). S is its session, or NULL. */
static void
try_failed(struct dial *d, const struct session *s, unsigned outcome)
{
	struct membership_thread *t = d->thread;
	const bool was_at_hint = hint_is_tried(d);
	const bool is_rejection = outcome < REFUSALS || outcome == KNOWN_NO_TLS;
	const bool may_be_stranger =
	    was_at_hint && !hint_has_met_node(d, s) && (hint_is_guess(d) || is_rejection);

	hint_alternate(d, s);
	if (!was_at_hint || hint_has_met_node(d, s))
		try_elsewhere(d);
	else if (d->worker != DIAL_PROBE)
		pause_for(d, 0);
	if (d->worker == DIAL_PROBE) {
		detour_probed(t, d->node_id, d->via, false);
	} else if (d->via != 0) {
		detour_failed(t, d->node_id);
	} else if (!may_be_stranger) {
		known_outcome(&t->known, d->node_id, s, outcome);
		/* A node that refuses this one would do the same through a relay. */
		d->failed = outcome >= REFUSALS ? monotonic_ms() : 0;
	}
}

/* LIST has the addresses of D's node or of its relay, or none. */
static void
begin_session(struct dial *d, const struct address_list *list)
{
	const struct resolved_address *to =
	    &list->at[list->count == 0 ? 0 : d->tries % list->count];

	if (d->via == 0 && !hint_is_tried(d))
		d->named = *to;
	if (list->count == 0)
		try_failed(d, NULL, KNOWN_NO_ADDRESS);
	else if (!shake_hands(d, dial_connect(d->thread, to)))
		try_failed(d, NULL, KNOWN_UNREACHABLE);
	else
		session_set_address(d->session, (const struct sockaddr *)&to->address, to->len);
}

const struct resolved_address *
dial_address(const struct membership_thread *t, uint64_t node_id)
{
	const struct resolved_address *found = NULL;
	const struct dial *d;

	TAILQ_FOREACH(d, &t->dials, entry) {
		if (d->node_id != node_id || d->worker == DIAL_PROBE)
			continue;
		if (!d->up || d->via != 0)
			return NULL;
		found = d->reached.len > 0 ? &d->reached : found;
	}
	return found;
}

/* Begins a try through the relay of D. */
static void
begin_relayed(struct dial *d)
{
	const struct resolved_address *relay = dial_address(d->thread, d->via);
	struct address_list list = {.count = relay != NULL};

	if (relay != NULL)
		list.at[0] = *relay;
	begin_session(d, &list);
}

static void
on_resolved(void *context, const struct address_list *list)
{
	struct dial *d = context;
	const struct address_list last = {.count = 1, .at = {d->reached}};

	ASSERT(d->thread->lookups > 0);
	d->lookup = NULL;
	d->thread->lookups--;
	begin_session(d, list->count == 0 && d->reached.len > 0 ? &last : list);
}

/* Finds the addresses of NODE: at once where its host is an address itself. */
static void
begin_lookup(struct dial *d, const struct topology_node *node)
{
	struct membership_thread *t = d->thread;
	struct address_list list;
	char host[TOPOLOGY_NAME_MAX + 1];

	memcpy(host, node->host.ptr, node->host.len);
	host[node->host.len] = '\0';
	resolve_numeric(host, node->peer_port, &list);
	if (list.count > 0) {
		begin_session(d, &list);
		return;
	}
	if (t->lookups < LOOKUPS_MAX)
		d->lookup = resolve_start(t->base, host, node->peer_port, on_resolved, d);
	if (d->lookup != NULL)
		t->lookups++;
	else
		pause_for(d, LOOKUPS_PAUSE);
}

/* Whether as many dials as may are connecting to D's node. */
static bool
is_crowded(const struct dial *d)
{
	const struct dial *other;
	unsigned count = 0;

	TAILQ_FOREACH(other, &d->thread->dials, entry)
		count += other->node_id == d->node_id && other->session != NULL;
	return count >= DIALS_A_NODE;
}

/* ---------------------------------------------------------------- life */

static void
dial_free(struct dial *d)
{
	TAILQ_REMOVE(&d->thread->dials, d, entry);
	abandon(d);
	event_free(d->timer);
	free(d);
}

/* The pause of a dial is over. */
static void
on_timer(evutil_socket_t nothing, short what, void *dial)
{
	struct dial *d = dial;
	const struct topology *topology = d->thread->cluster->topology;
	unsigned node;

	(void)nothing;
	(void)what;
	ASSERT(membership_thread_is_own(d->thread));
	d->up = false;
	if (d->worker != DIAL_PROBE)
		d->via = detour_via(d->thread, d->node_id);
	d->tunnelling = d->via != 0;
	if (d->hint.len > 0)
		d->hint = hint_for(d);
	if (!topology_find_id(topology, d->node_id, &node))
		dial_free(d);
	else if (thread_is_sidecar(d->thread) && !d->thread->cluster->sidecars.has_topology)
		pause_for(d, BACKOFF_MAX);
	else if (d->worker != DIAL_PROBE && is_crowded(d))
		pause_for(d, DIALS_PAUSE);
	else if (d->tunnelling)
		begin_relayed(d);
	else if (hint_is_tried(d))
		begin_session(d, &(struct address_list){.count = 1, .at = {d->hint}});
	else if (d->alternative && alternative_of(d) != NULL)
		begin_lookup(d, alternative_of(d));
	else
		begin_lookup(d, topology_node(topology, node));
}

static struct dial *
dial_new(struct membership_thread *t, uint32_t worker, uint64_t node_id)
{
	struct dial *d = calloc(1, sizeof(*d));

	if (d == NULL)
		return NULL;
	d->thread = t;
	d->worker = worker;
	d->node_id = node_id;
	d->hint = hint_for(d);
	d->backoff = BACKOFF_MIN;
	if ((d->timer = event_new(t->base, -1, 0, on_timer, d)) == NULL) {
		free(d);
		return NULL;
	}
	TAILQ_INSERT_TAIL(&t->dials, d, entry);
	return d;
}

static struct dial *
dial_find(const struct membership_thread *t, uint32_t worker, uint64_t node_id)
{
	struct dial *d;

	TAILQ_FOREACH(d, &t->dials, entry)
		if (d->worker == worker && d->node_id == node_id)
			return d;
	return NULL;
}

/* Whether the worker, which has had LINKS links, has not taken over the last one yet that D has made for it. Another one
 * would make the other node end that, with all that is under way on it. */
static bool
is_on_its_way(const struct dial *d, uint32_t links)
{
	return d->up_since != 0 && d->links == links && monotonic_ms() - d->up_since < STEADY;
}

bool
dial_is_trying(const struct dial *d)
{
	return d->session != NULL || d->lookup != NULL || event_pending(d->timer, EV_TIMEOUT, NULL);
}

void
dial_request(struct membership_thread *t, uint32_t worker, uint64_t node_id, uint32_t links)
{
	struct dial *d = dial_find(t, worker, node_id);

	ASSERT(membership_thread_is_own(t));
	if (d == NULL && (d = dial_new(t, worker, node_id)) == NULL) {
		log_error("cannot connect to a peer: out of memory");
		return;
	}
	if (dial_is_trying(d) || is_on_its_way(d, links))
		return;
	d->links = links;
	d->up = false;
	if (d->up_since != 0 && monotonic_ms() - d->up_since >= STEADY)
		d->backoff = BACKOFF_MIN;
	if (d->up_since == 0) {
		pause_for(d, 0);
		return;
	}
	known_link_lost(&t->known, node_id);
	back_off(d);
}

void
dial_probe(struct membership_thread *t, uint64_t node_id, uint64_t via)
{
	struct dial *d = dial_find(t, DIAL_PROBE, node_id);

	if ((d == NULL && (d = dial_new(t, DIAL_PROBE, node_id)) == NULL) || dial_is_trying(d))
		return;
	d->via = via;
	pause_for(d, 0);
}

/* Whether D's session has had no answer for STUCK milliseconds after SINCE. A node that accepts
 * its first connection may be slow to answer because it is starting. */
static bool
is_unanswered(const struct dial *d, uint64_t since)
{
	const struct session *s = d->session;

	return s != NULL && (!s->connected || (!s->heard && d->up_since != 0)) &&
	    monotonic_ms() >= (s->begun > since ? s->begun : since) + STUCK;
}

bool
dial_lacks_link(const struct membership_thread *t)
{
	const struct dial *d;

	TAILQ_FOREACH(d, &t->dials, entry)
		if (d->worker < t->cluster->server->worker_count && dial_is_trying(d) &&
		    known_is_there(&t->known, d->node_id))
			return true;
	return false;
}

bool
dial_is_stuck(const struct membership_thread *t, uint64_t node_id, uint64_t since)
{
	const struct dial *d;

	TAILQ_FOREACH(d, &t->dials, entry)
		if (d->node_id == node_id && d->worker != DIAL_PROBE && d->via == 0 &&
		    (d->failed > since || is_unanswered(d, since)))
			return true;
	return false;
}

void
dial_report_hung(struct membership_thread *t)
{
	const struct dial *d;

	if (votes_rule(t->cluster))
		return;
	TAILQ_FOREACH(d, &t->dials, entry)
		if (d->worker != DIAL_PROBE && d->via == 0 && is_unanswered(d, 0) &&
		    d->session->connected && !hint_is_guess(d))
			replicate_note_hung(t->cluster, d->node_id);
}

void
dial_reroute(struct membership_thread *t, uint64_t node_id)
{
	struct dial *d;

	TAILQ_FOREACH(d, &t->dials, entry) {
		if (d->node_id != node_id || d->worker == DIAL_PROBE ||
		    (!dial_is_trying(d) && (d->worker != KEEPER_WORKER || d->via == 0)))
			continue;
		abandon(d);
		try_at_once(d);
	}
}

/* FD is the socket of a link to D's node. */
static void
remember_address(struct dial *d, int fd)
{
	socklen_t len = sizeof(d->reached.address);

	d->reached.len =
	    getpeername(fd, (struct sockaddr *)&d->reached.address, &len) == 0 ? len : 0;
}

/* Whether the other node, which has ended S, may take the next secret of D, that is then to be proved. */
static bool
turn_to_next_secret(struct dial *d, const struct session *s, enum session_end end)
{
	bool refused = end == SESSION_REFUSED && s->handshake.refusal == REFUSAL_SECRET;

	d->secret = refused ? (d->secret + 1) % s->secrets->count : 0;
	return d->secret != 0;
}

/* Returns what known_outcome is to hear of S, which has failed. */
static unsigned
outcome_of(const struct session *s, enum session_end end)
{
	switch (end) {
	case SESSION_REFUSED:
		return s->handshake.refusal == REFUSAL_NOT_A_NODE && !s->heard
		    ? KNOWN_DROPPED
		    : s->handshake.refusal;
	case SESSION_TIMED_OUT:
		return KNOWN_TIMED_OUT;
	case SESSION_DROPPED:
		return KNOWN_DROPPED;
	case SESSION_NO_TLS:
		return KNOWN_NO_TLS;
	default:
		return KNOWN_UNREACHABLE;
	}
}

/* The relay has accepted S. The same socket leads to D's node from now on. */
static void
enter_tunnel(struct dial *d, struct session *s)
{
	char address[sizeof(s->address)];
	int fd = s->fd;

	memcpy(address, s->address, sizeof(address));
	session_free(s, false);
	d->tunnelling = false;
	if (shake_hands(d, fd))
		memcpy(d->session->address, address, sizeof(address));
	else
		try_failed(d, NULL, KNOWN_UNREACHABLE);
}

/* The handshake S of D has succeeded. Frees S and returns true, unless nobody takes the link. */
static bool
take_session(struct dial *d, struct session *s)
{
	if (d->tunnelling) {
		enter_tunnel(d, s);
	} else if (d->worker == DIAL_PROBE) {
		session_free(s, true);
		detour_probed(d->thread, d->node_id, d->via, true);
	} else if (admit(d->thread, s)) {
		d->up_since = monotonic_ms();
		d->up = true;
		d->failed = 0;
		d->shortcuts = 0;
		if (d->via == 0)
			remember_address(d, s->fd);
		session_free(s, false);
	} else {
		return false;
	}
	return true;
}

/* A closed port shows that the node has exited, but only at an address that its name has. */
static void
report_port(const struct dial *d, const struct session *s)
{
	const struct membership_thread *t = d->thread;
	const bool has_exited = s->port_closed && d->via == 0;

	if (hint_is_tried(d) && !s->connected)
		return;
	if (d->worker != DIAL_PROBE && !thread_is_sidecar(t))
		replicate_note_dial(t->cluster, d->node_id, has_exited);
	if (has_exited)
		cluster_users_note_down(t->cluster->server->users, d->node_id);
}

void
dial_session_ended(struct session *s, enum session_end end)
{
	struct dial *d = s->dial;
	struct membership_thread *t = d->thread;

	ASSERT(membership_thread_is_own(t) && d->session == s);
	d->session = NULL;
	report_port(d, s);
	/* A node may not speak TLS yet. */
	d->clear = t->cluster->tls.mode == PEER_TLS_ALLOW && end != SESSION_DONE && !d->clear &&
	    s->connected;
	if (turn_to_next_secret(d, s, end)) {
		session_free(s, true);
		pause_for(d, 0);
		return;
	}
	if (end == SESSION_DONE && take_session(d, s))
		return;
	if (end == SESSION_REFUSED && s->handshake.refusal == REFUSAL_RING)
		join_on_other_list(t, &s->handshake.theirs);
	if (end != SESSION_DONE)
		try_failed(d, s, outcome_of(s, end));
	else
		try_elsewhere(d);
	if (end == SESSION_REFUSED && s->handshake.refusal == REFUSAL_IDENTITY)
		identity_on_refusal(t, s);
	session_free(s, true);
}

void
dial_fini(struct membership_thread *t)
{
	ASSERT(!t->started);
	while (!TAILQ_EMPTY(&t->dials))
		dial_free(TAILQ_FIRST(&t->dials));
}

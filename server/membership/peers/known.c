/* server/membership/peers/known.c: see known.h. */
#include "server/membership/peers/known.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/host_port.h"
#include "base/log.h"
#include "cluster/compat_state.h"
#include "server/membership/impl.h"
#include "server/pools/pools.h"

/* The milliseconds after which the log names an unknown sender again for the same refusal. */
#define SENDER_AGAIN 600000u

/* The milliseconds between two unknown senders in the log, once all places are taken: a flood from many hosts does
 * not fill it. */
#define SENDER_NEXT 1000u

/* The pause before a node is replaced again is doubled so many times at most. */
#define DOUBLED_MAX 10u

/* Peers that are up dial this node at least once in so many milliseconds. */
#define DIALED_WITHIN_MS 2500u

/* How long a peer may be down without a warning. Writes to a primary's keys fail meanwhile. */
#define PRIMARY_DOWN_MS 10000u
#define PEER_DOWN_MS    300000u

void
known_init(struct known *k, const struct cluster *cluster)
{
	*k = (struct known){.cluster = cluster};
	TAILQ_INIT(&k->nodes);
}

void
known_fini(struct known *k)
{
	struct known_node *node;

	while ((node = TAILQ_FIRST(&k->nodes)) != NULL) {
		TAILQ_REMOVE(&k->nodes, node, entry);
		free(node);
	}
}

/* ---------------------------------------------------------------- nodes */

static struct known_node *
node_find(const struct known *k, uint64_t node_id)
{
	struct known_node *node;

	TAILQ_FOREACH(node, &k->nodes, entry)
		if (node->node_id == node_id)
			return node;
	return NULL;
}

/* Returns the node, which is new where it was not there. NULL where memory is out. */
static struct known_node *
node_remember(struct known *k, uint64_t node_id)
{
	struct known_node *node = node_find(k, node_id);

	if (node != NULL || (node = calloc(1, sizeof(*node))) == NULL)
		return node;
	node->node_id = node_id;
	TAILQ_INSERT_TAIL(&k->nodes, node, entry);
	return node;
}

bool
known_is_failing(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->outcome != REFUSAL_NONE;
}

bool
known_is_foreign(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->outcome == REFUSAL_IDENTITY;
}

bool
known_lacks_identity(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->lacks_identity;
}

/* A peer that disagrees about --peer-tls closes the connection without a word, and so does a proxy in
 * front of a peer that is down. Only the first also dials this node. */
const char *
known_mismatch(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	if (node == NULL)
		return NULL;
	if (node->mismatch == NULL && node->outcome == KNOWN_DROPPED && k->tls_failed_at != 0 &&
	    monotonic_ms() - k->tls_failed_at < DIALED_WITHIN_MS)
		return "has different TLS settings (--peer-tls)";
	return node->mismatch;
}

bool
known_is_undecided(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return (node == NULL || node->outcome == KNOWN_DROPPED) &&
	    monotonic_ms() - k->begun < DIALED_WITHIN_MS;
}

/* Why this node has refused the other end of S. If that got as far as naming itself, both speak
 * one protocol, and REFUSAL_PROTOCOL comes from session_judge. */
static const char *
reason_of_refusal(const struct session *s, enum refusal refusal)
{
	const bool is_too_old = refusal == REFUSAL_PROTOCOL && !s->handshake.by_them &&
	    s->handshake.theirs.node_id != 0;

	if (is_too_old && cluster_uses_high_databases(s->thread->cluster->server))
		return "runs a release before 0.5.0, and the cluster uses databases above 15 (upgrade it)";
	if (is_too_old && pools_need_0_5(s->thread->cluster->server->pools))
		return "runs a release before 0.5.0, and a pool has the setting flash (upgrade the node, or remove the setting from the options and with `ringctl pools set POOL --flash=default`)";
	if (is_too_old)
		return compat_is_signed(s->handshake.theirs.incarnation)
		    ? "runs release 0.3.0, and the cluster may hold hash fields with a TTL, or shares pools with other regions (upgrade the node; to roll back, see upgrading.md)"
		    : "runs a release before 0.3.0, and the cluster may hold Redis data or pools (upgrade the "
		      "node; to roll back, run `ringctl downgrade` first)";
	return refusal_text(refusal);
}

/* A connection that is merely dropped does not disprove an earlier mismatch. */
static void
note_mismatch(struct known_node *node, const struct session *s)
{
	switch (node->outcome) {
	case REFUSAL_SECRET:
	case REFUSAL_PROTOCOL:
	case REFUSAL_CLUSTER:
	case REFUSAL_RING:
	case REFUSAL_NODE:
	case REFUSAL_SELF:
	case REFUSAL_IDENTITY:
		node->mismatch = reason_of_refusal(s, (enum refusal)node->outcome);
		break;
	case KNOWN_NO_TLS:
		node->mismatch = "fails the TLS handshake (check the certificates and --peer-tls)";
		break;
	case KNOWN_DROPPED:
		break;
	default:
		node->mismatch = NULL;
	}
}

bool
known_is_unreachable(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->outcome >= KNOWN_UNREACHABLE &&
	    node->outcome != KNOWN_NO_ADDRESS;
}

uint64_t
known_away(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->notice.lost ? monotonic_ms() - node->notice.lost_at : 0;
}

bool
known_is_there(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->outcome == REFUSAL_NONE && node->met && !node->notice.lost;
}

bool
known_is_older(const struct known *k, uint64_t node_id, uint32_t version)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->version > 0 && node->version < version;
}

bool
known_accepts(const struct known *k, uint64_t node_id, uint32_t version)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->accepted >= version;
}

bool
known_speaks(const struct known *k, uint64_t node_id, uint32_t version)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->version >= version;
}

bool
known_has_keeper(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->has_keeper;
}

enum known_release
known_release(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL ? (enum known_release)node->release : KNOWN_NO_RELEASE;
}

bool
known_is_overdue(const struct known *k, uint64_t node_id, uint64_t after)
{
	const struct known_node *node = node_find(k, node_id);
	uint64_t pause;

	if (node == NULL || known_away(k, node_id) < after)
		return false;
	pause = after << (node->replaced < DOUBLED_MAX ? node->replaced : DOUBLED_MAX);
	return node->replaced == 0 || monotonic_ms() - node->replaced_at >= pause;
}

void
known_replaced(struct known *k, uint64_t node_id)
{
	struct known_node *node = node_find(k, node_id);

	ASSERT(node != NULL && node->notice.lost);
	node->replaced++;
	node->replaced_at = monotonic_ms();
}

void
known_told(struct known *k, uint64_t node_id, uint64_t epoch)
{
	struct known_node *node = node_find(k, node_id);

	if (node != NULL && epoch > node->epoch)
		node->epoch = epoch;
}

bool
known_lags(const struct known *k, uint64_t node_id, uint64_t epoch)
{
	const struct known_node *node = node_find(k, node_id);

	return known_is_there(k, node_id) && node->epoch < epoch;
}

void
known_epoch(struct known *k, uint64_t epoch)
{
	if (epoch > k->epoch)
		k->epoch = epoch;
}

bool
known_has_met(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->met;
}

bool
known_has_dialed(const struct known *k, uint64_t node_id)
{
	const struct known_node *node = node_find(k, node_id);

	return node != NULL && node->has_dialed;
}

bool
known_has_met_any(const struct known *k)
{
	const struct known_node *node;

	TAILQ_FOREACH(node, &k->nodes, entry)
		if (node->met)
			return true;
	return false;
}

bool
known_has_met_all(const struct known *k)
{
	const struct topology *t = k->cluster->topology;

	if (k->epoch > topology_epoch(t))
		return false;
	for (unsigned i = 0; i < topology_count(t); i++) {
		uint64_t id = topology_node(t, i)->id;
		const struct known_node *node = node_find(k, id);

		if (id != k->cluster->node_id && (node == NULL || !node->met))
			return false;
	}
	return true;
}

/* The node's name, for the log. */
static struct slice
name_of(const struct known *k, uint64_t node_id)
{
	unsigned i;

	if (topology_find_id(k->cluster->topology, node_id, &i))
		return topology_node_name(k->cluster->topology, i);
	return SLICE_LITERAL("(not in the topology)");
}

/* Nodes before 0.3.0 close the connection like this when they exit or give up a dial. */
static bool
was_abandoned(const struct session *s)
{
	return s->closed && s->handshake.refusal == REFUSAL_BYTES;
}

/* Tells of a refusal, of which S knows more. */
static void
tell_refusal(struct slice name, const struct session *s, enum refusal refusal)
{
	if (was_abandoned(s))
		log_info("peer %.*s at %s closed the connection during the handshake",
		    (int)name.len, name.ptr, s->address);
	else if (s->handshake.by_them)
		log_warn("peer %.*s at %s rejected this node, reporting that this node %s",
		    (int)name.len, name.ptr, s->address, refusal_text(refusal));
	else
		log_warn("rejected peer %.*s at %s: it %s", (int)name.len, name.ptr, s->address,
		    reason_of_refusal(s, refusal));
}

static const char *
reason_of_loss(unsigned outcome)
{
	switch (outcome) {
	case KNOWN_NO_ADDRESS:
		return "cannot resolve its host name ";
	case KNOWN_TIMED_OUT:
		return "the handshake timed out; the peer is hung or overloaded";
	default:
		return "cannot connect";
	}
}

/* Logs that the node cannot be reached. That is normal while it starts or restarts, so the warning
 * comes only if it stays down. */
static void
tell_loss(const struct known *k, struct known_node *node)
{
	const struct topology *t = k->cluster->topology;
	const uint64_t away = known_away(k, node->node_id);
	const char *reason = reason_of_loss(node->outcome);
	struct slice name, host;
	bool is_primary;
	unsigned i;

	if (!topology_find_id(t, node->node_id, &i))
		return;
	name = topology_node_name(t, i);
	host = node->outcome == KNOWN_NO_ADDRESS ? topology_node(t, i)->host : SLICE_LITERAL("");
	is_primary = node->met && topology_node(t, i)->eligible && !topology_node(t, i)->witness;
	if (notice_is_due(&node->notice, monotonic_ms()))
		log_notice("peer %.*s is down: %s%.*s", (int)name.len, name.ptr, reason,
		    (int)host.len, host.ptr);
	if (node->warned || away < (is_primary ? PRIMARY_DOWN_MS : PEER_DOWN_MS))
		return;
	node->warned = true;
	notice_told(&node->notice);
	log_warn("peer %.*s is still down after %llu s: %s%.*s", (int)name.len, name.ptr,
	    (unsigned long long)away / 1000, reason, (int)host.len, host.ptr);
}

/* The node is there. Without -v, that is logged only if its loss was. */
static void
tell_link(const struct known *k, struct known_node *node)
{
	struct slice name = name_of(k, node->node_id);
	uint64_t away;

	node->warned = false;
	if (notice_back(&node->notice, monotonic_ms(), &away))
		log_notice("peer %.*s is up%s after %llu.%llu s", (int)name.len, name.ptr,
		    node->met ? " again" : "", (unsigned long long)away / 1000,
		    (unsigned long long)away / 100 % 10);
	else if (!node->met)
		log_info("peer %.*s is up", (int)name.len, name.ptr);
}

void
known_outcome(struct known *k, uint64_t node_id, const struct session *s, unsigned outcome)
{
	struct known_node *node = node_remember(k, node_id);
	bool changed;

	ASSERT(outcome <= KNOWN_NO_ADDRESS && (s != NULL || outcome >= REFUSALS));
	if (node == NULL)
		return;
	changed = node->outcome != outcome;
	node->outcome = (uint8_t)outcome;
	note_mismatch(node, s);
	/* Both have proved that they know the secret before one refuses the other's list. */
	if (outcome == REFUSAL_NONE || outcome == REFUSAL_RING)
		node->version = s->handshake.version;
	if (outcome == REFUSAL_NONE) {
		node->release = compat_is_signed(s->handshake.theirs.incarnation)
		    ? KNOWN_NEW_RELEASE
		    : KNOWN_OLD_RELEASE;
		node->accepted = accepted_version(&s->handshake, &s->handshake.theirs);
		node->lacks_identity = s->handshake.lacks_identity;
		node->has_keeper = s->handshake.peer_has_keeper;
		tell_link(k, node);
		node->met = true;
		node->has_dialed |= s->dial == NULL;
		return;
	}
	notice_lost(&node->notice, monotonic_ms());
	if (outcome >= REFUSALS) {
		tell_loss(k, node);
	} else if (changed) {
		tell_refusal(name_of(k, node_id), s, (enum refusal)outcome);
		notice_told(&node->notice);
	}
}

void
known_link_lost(struct known *k, uint64_t node_id)
{
	struct known_node *node = node_find(k, node_id);

	if (node != NULL)
		notice_lost(&node->notice, monotonic_ms());
}

void
known_tick(struct known *k)
{
	struct known_node *node;

	TAILQ_FOREACH(node, &k->nodes, entry)
		if (node->outcome >= REFUSALS)
			tell_loss(k, node);
}

/* ---------------------------------------------------------------- unknown senders */

/* Returns the place in which to remember that HOST was refused for REFUSAL; NULL where the log is not to say so. */
static struct unknown_sender *
sender_place(struct known *k, const char *host, uint8_t refusal, uint64_t now)
{
	struct unknown_sender *oldest = &k->senders[0];

	for (unsigned i = 0; i < KNOWN_SENDERS; i++) {
		struct unknown_sender *one = &k->senders[i];

		if (one->logged != 0 && now - one->logged < SENDER_AGAIN &&
		    one->refusal == refusal && strcmp(one->host, host) == 0)
			return NULL;
		if (one->logged < oldest->logged)
			oldest = one;
	}
	return oldest->logged != 0 && now - oldest->logged < SENDER_NEXT ? NULL : oldest;
}

void
known_refused_unknown(struct known *k, const struct session *s)
{
	const struct host_port sender = host_port_split(slice_of_string(s->address));
	uint8_t refusal = (uint8_t)s->handshake.refusal;
	struct unknown_sender one = {.refusal = refusal, .logged = monotonic_ms()}, *place;

	/* Port checks connect and close; others ask whether HTTP is spoken here. None of them claims to be a node. */
	if (refusal == REFUSAL_NOT_A_NODE && !s->heard) {
		log_debug("%s connected to the peer port but sent nothing", s->address);
		return;
	}
	if (was_abandoned(s)) {
		log_info(
		    "%s closed its connection to the peer port during the handshake", s->address);
		return;
	}
	(void)snprintf(one.host, sizeof(one.host), "%.*s", (int)sender.host.len, sender.host.ptr);
	if ((place = sender_place(k, one.host, refusal, one.logged)) == NULL)
		return;
	*place = one;
	log_write(refusal == REFUSAL_NOT_A_NODE ? LOG_LEVEL_INFO : LOG_LEVEL_WARN,
	    "rejected a connection from %s to the peer port: it %s", s->address,
	    refusal_text(s->handshake.refusal));
}

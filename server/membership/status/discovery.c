/* server/membership/status/discovery.c: see discovery.h. */
#include "server/membership/status/discovery.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/atomics.h"
#include "base/host_port.h"
#include "base/monotonic.h"
#include "base/number.h"
#include "cluster/topology.h"
#include "net/local.h"
#include "proto/reply.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/membership/impl.h"

/* Times count quarters of a second from the begin of 2025: 31 bits, which some clients have for the version, last until
 * 2042. */
#define BEGIN_MS UINT64_C(1735689600000)
#define UNIT_MS  250u

/* A node that is away for so long is not named. */
#define AWAY_MS 1000u

/* A node that starts counts as an event of so many units later: the others may just have left it out, and the version that it
 * tells then must be above theirs. */
#define START_AHEAD 8u

/* A new topology counts as an event of so many units after the last one. What two nodes have seen of other events differs by
 * less, so no node tells a version for the new topology that another has told for the one before. */
#define TOPOLOGY_AHEAD 4u

#define ADDRESS_MAX 48u /* bytes of an address as text, and the terminator */

/* Where a node was last reached. */
struct place {
	uint64_t node_id; /* 0 = this place is free */
	char address[ADDRESS_MAX];
};

struct discovery {
	uint32_t started; /* atomic; the cluster's thread writes it */
	uint64_t epoch; /* of the topology that the cluster's thread has looked at last; 0 = none */
	struct lock lock; /* guards all below */
	struct place places[TOPOLOGY_NODES_MAX];

	/* The ids of the nodes that are not named. */
	uint64_t away[TOPOLOGY_NODES_MAX];
	unsigned away_count;
};

/* ---------------------------------------------------------------- life */

static uint32_t
present(void)
{
	const uint64_t ms = realtime_ms();

	return ms < BEGIN_MS ? 0 : (uint32_t)((ms - BEGIN_MS) / UNIT_MS);
}

struct discovery *
discovery_new(void)
{
	struct discovery *d = calloc(1, sizeof(*d));

	if (d == NULL)
		return NULL;
	lock_init(&d->lock, LOCK_CLUSTER);
	d->started = present() + START_AHEAD;
	return d;
}

void
discovery_free(struct discovery **discovery)
{
	struct discovery *d = *discovery;

	*discovery = NULL;
	if (d == NULL)
		return;
	lock_fini(&d->lock);
	free(d);
}

uint32_t
discovery_started(const struct discovery *d)
{
	return load_relaxed(&d->started);
}

/* ---------------------------------------------------------------- addresses */

/* Returns the place of the node, or a free one, or, where there is none, one that another node loses. */
static struct place *
find_place(struct discovery *d, uint64_t node_id)
{
	struct place *place = &d->places[node_id % TOPOLOGY_NODES_MAX];

	ASSERT(lock_is_held(&d->lock));
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX; i++) {
		if (d->places[i].node_id == node_id)
			return &d->places[i];
		if (d->places[i].node_id == 0)
			place = &d->places[i];
	}
	return place;
}

static void
note_address(struct discovery *d, uint64_t node_id, const struct sockaddr_storage *address)
{
	struct place new = {.node_id = node_id}, *place;

	if (getnameinfo((const struct sockaddr *)address, sizeof(*address), new.address,
		sizeof(new.address), NULL, 0, NI_NUMERICHOST) != 0)
		return;
	lock_take(&d->lock);
	place = find_place(d, node_id);
	*place = new;
	lock_release(&d->lock);
}

/* Writes where the node was last reached to TO; nothing where it never was. */
static void
copy_address(struct discovery *d, uint64_t node_id, char to[ADDRESS_MAX])
{
	const struct place *place;

	lock_take(&d->lock);
	place = find_place(d, node_id);
	if (place->node_id == node_id)
		memcpy(to, place->address, ADDRESS_MAX);
	lock_release(&d->lock);
}

void
discovery_learn(struct membership_thread *t, const struct session *s)
{
	const struct cluster *cl = t->cluster;
	const struct hello *theirs = &s->handshake.theirs;
	struct discovery *d = cl->discovery;
	struct sockaddr_storage here = {0}, there = {0};
	socklen_t here_len = sizeof(here), there_len = sizeof(there);
	unsigned index;

	ASSERT(membership_thread_is_own(t));
	if (s->dial != NULL && s->dial->via == 0 &&
	    getpeername(s->fd, (struct sockaddr *)&there, &there_len) == 0 &&
	    getsockname(s->fd, (struct sockaddr *)&here, &here_len) == 0) {
		note_address(d, theirs->node_id, &there);
		/* Others reach this node where it reaches them from, unless that is the same machine. */
		if (!local_is_loopback((struct sockaddr *)&here))
			note_address(d, cl->node_id, &here);
	}
	/* The version grows once the address is known: this node will connect to one that is listed. */
	if ((s->dial != NULL || !topology_find_id(cl->topology, theirs->node_id, &index)) &&
	    theirs->started > d->started)
		store_relaxed(&d->started, theirs->started);
}

/* ---------------------------------------------------------------- nodes that are away */

/* Writes the ids of the nodes that are not to be named to AWAY; returns how many. */
static unsigned
find_away(const struct membership_thread *t, uint64_t away[TOPOLOGY_NODES_MAX])
{
	const struct topology *topology = t->cluster->topology;
	unsigned nodes = (unsigned)topology_count(topology), count = 0;

	for (unsigned i = 0; i < nodes; i++) {
		uint64_t id = topology_node(topology, i)->id;

		if (id != t->cluster->node_id && known_away(&t->known, id) >= AWAY_MS)
			away[count++] = id;
	}
	return 2 * count > nodes ? 0 : count;
}

/* Something has happened, AHEAD units after the last event if no more time has passed. */
static void
note_event(struct discovery *d, uint32_t ahead)
{
	uint32_t now = present(), next = load_relaxed(&d->started) + ahead;

	store_relaxed(&d->started, now > next ? now : next);
}

void
discovery_tick(struct membership_thread *t)
{
	struct discovery *d = t->cluster->discovery;
	uint64_t away[TOPOLOGY_NODES_MAX], epoch = topology_epoch(t->cluster->topology);
	unsigned count = find_away(t, away);

	ASSERT(membership_thread_is_own(t));
	if (d->epoch != 0 && d->epoch != epoch)
		note_event(d, TOPOLOGY_AHEAD);
	d->epoch = epoch;
	/* No other thread writes what is compared here. */
	if (count == d->away_count && memcmp(away, d->away, count * sizeof(away[0])) == 0)
		return;
	lock_take(&d->lock);
	memcpy(d->away, away, count * sizeof(away[0]));
	d->away_count = count;
	note_event(d, 1);
	lock_release(&d->lock);
}

/* Sets in NAMED which nodes of T are to be named: all, where none would be left. */
static void
find_named(struct discovery *d, const struct topology *t, bool named[TOPOLOGY_NODES_MAX])
{
	unsigned nodes = (unsigned)topology_count(t), left = 0;

	lock_take(&d->lock);
	for (unsigned i = 0; i < nodes; i++) {
		const struct topology_node *node = topology_node(t, i);

		named[i] = node->eligible && !node->witness;
		for (unsigned j = 0; named[i] && j < d->away_count; j++)
			named[i] = d->away[j] != node->id;
		left += named[i];
	}
	lock_release(&d->lock);
	for (unsigned i = 0; left == 0 && i < nodes; i++)
		named[i] = true;
}

/* ---------------------------------------------------------------- the answer */

/* Writes the address of NODE at P: some clients take it and not the host. Where it is not known they look up the host. */
static char *
write_address(char *p, const struct conn *c, const struct topology_node *node)
{
	const struct cluster *cl = c->worker->cluster->cluster;
	struct sockaddr_storage here = {0};
	socklen_t len = sizeof(here);
	char address[ADDRESS_MAX] = "";

	if (host_is_address(node->host))
		return reply_slice(p, node->host);
	copy_address(cl->discovery, node->id, address);
	/* A node that is alone knows of itself only where this client has reached it. */
	if (address[0] == '\0' && node->id == cl->node_id &&
	    getsockname(c->fd, (struct sockaddr *)&here, &len) == 0 && here.ss_family != AF_UNIX)
		(void)getnameinfo((struct sockaddr *)&here, len, address, sizeof(address), NULL, 0,
		    NI_NUMERICHOST);
	return reply_slice(p, address[0] == '\0' ? node->host : slice_of_string(address));
}

/* Writes "<version>\n<host>|<address>|<port> ...\n" at P, which has room for it; returns the end. */
static char *
write_nodes(char *p, const struct conn *c)
{
	const struct cluster_worker *cw = c->worker->cluster;
	const struct topology *t = cw->topology;
	bool named[TOPOLOGY_NODES_MAX], first = true;

	/* The version comes first: where a node is lost meanwhile, clients see it grow once more. */
	p = number_format_u64(p, discovery_started(cw->cluster->discovery) + topology_epoch(t));
	*p++ = '\n';
	find_named(cw->cluster->discovery, t, named);
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);

		if (!named[i])
			continue;
		if (!first)
			*p++ = ' ';
		first = false;
		p = reply_slice(p, node->host);
		*p++ = '|';
		p = write_address(p, c, node);
		*p++ = '|';
		p = number_format_u64(p, node->port);
	}
	*p++ = '\n';
	return p;
}

/* A sidecar lists only itself, at the address where the client has reached it. */
static char *
write_sidecar(char *p, const struct conn *c)
{
	struct sockaddr_storage here = {0};
	socklen_t len = sizeof(here);
	char address[ADDRESS_MAX] = "localhost", port[8] = "0";

	if (getsockname(c->fd, (struct sockaddr *)&here, &len) == 0 && here.ss_family != AF_UNIX)
		(void)getnameinfo((struct sockaddr *)&here, len, address, sizeof(address), port,
		    sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
	return p + snprintf(p, (size_t)3 * ADDRESS_MAX, "1\n%s|%s|%s\n", address, address, port);
}

void
discovery_config(struct conn *c, const struct command *cmd)
{
	struct worker *w = c->worker;
	char *text, *p;
	size_t len;

	if (cmd->admin.count != 1 || !slice_is(cmd->admin.words[0], "cluster")) {
		exec_reply_unless_quiet(c, cmd, REPLY_ERROR);
		return;
	}
	len = 64 + topology_count(w->cluster->topology) * (2 * TOPOLOGY_NAME_MAX + 16);
	if ((text = malloc(len)) == NULL) {
		exec_reply(c, REPLY_NO_MEMORY_OTHER);
		return;
	}
	len =
	    (size_t)((w->server->settings->sidecar ? write_sidecar : write_nodes)(text, c) - text);
	if ((p = outq_reserve(&c->out, &w->source, len + 64)) != NULL) {
		p = reply_slice(p, SLICE_LITERAL("CONFIG cluster 0 "));
		p = reply_line_end(number_format_u64(p, len));
		p = reply_slice(p, slice_of(text, len));
		outq_commit(&c->out, reply_slice(p, SLICE_LITERAL("\r\nEND\r\n")));
	}
	free(text);
}

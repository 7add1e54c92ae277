/* server/resp/sentinel/view.c: see view.h. */
#include "server/resp/sentinel/view.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/key_encode.h"
#include "server/link/cluster.h"
#include "server/link/link.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/settings/settings.h"

/* ---------------------------------------------------------------- the master of a name */

static bool
serves_keys(const struct topology_node *node)
{
	return node->eligible && !node->witness && !node->awaited;
}

/* Finds the master of NAME, and returns whether it serves keys. A sharded cluster goes on without
 * the primary of one key, so the next node that serves stands in for it. */
static bool
find_master(const struct topology *t, struct slice name, unsigned *master)
{
	const unsigned count = (unsigned)topology_count(t);
	uint16_t holders[TOPOLOGY_HOLDERS_MAX] = {0};
	char encoded[KEY_NAME_MAX];
	const uint32_t point = topology_point(t, key_encode(encoded, 0, name));

	if (topology_holders(t, point, holders, 1) == 0)
		(void)topology_copies(t, point, holders);
	for (unsigned i = 0; i < (topology_is_single(t) ? 1 : count); i++) {
		*master = (holders[0] + i) % count;
		if (serves_keys(topology_node(t, *master)))
			return true;
	}
	*master = holders[0];
	return false;
}

bool
sentinel_is_master(const struct settings *s, const struct topology *t, uint64_t node_id)
{
	struct sentinel_names names;
	unsigned master;

	if (s->sentinel_port == 0)
		return false;
	sentinel_names_of(s, &names);
	for (unsigned i = 0; i < names.count; i++)
		if (find_master(t, names.list[i], &master) &&
		    topology_node(t, master)->id == node_id)
			return true;
	return false;
}

/* ---------------------------------------------------------------- up and down */

/* Each new epoch begins with a short wait for its lease, which clients need not know. But a node
 * that was hung must not present itself as the master before it has heard of its failover. */
static bool
self_is_up(struct worker *w)
{
	const struct cluster_worker *cw = w->cluster;
	uint64_t ago;

	return cw->standing == CLUSTER_ANSWERS || !cluster_has_keys(cw) ||
	    (link_now(w) - cw->lapsed < cw->cluster->lease / 1000000 &&
		!link_worker_was_paused(w, &ago));
}

/* Not link_answers: a busy node is silent for moments, and clients refuse a master that is down. */
static bool
peer_is_up(struct worker *w, unsigned node)
{
	const struct link *l = link_to(w, node);

	return l != NULL && link_up(l);
}

void
view_basis_of(struct worker *w, struct view_basis *basis)
{
	const struct cluster_worker *cw = w->cluster;

	*basis = (struct view_basis){.epoch = cluster_epoch_of(w),
	    .announced_version = announced_version(w->server),
	    .has_quorum = cw == NULL || !cluster_lacks_quorum(cw->cluster),
	    .is_up = {true}};
	for (unsigned i = 0; cw != NULL && i < topology_count(cw->topology); i++)
		basis->is_up[i] = i == cw->self ? self_is_up(w) : peer_is_up(w, i);
}

bool
view_basis_equal(const struct view_basis *a, const struct view_basis *b)
{
	return a->epoch == b->epoch && a->announced_version == b->announced_version &&
	    a->has_quorum == b->has_quorum && memcmp(a->is_up, b->is_up, sizeof(a->is_up)) == 0;
}

bool
view_is_current(const struct view *v, struct worker *w)
{
	struct view_basis now;

	view_basis_of(w, &now);
	return view_basis_equal(&now, &v->basis);
}

uint64_t
view_first_master(const struct worker *w)
{
	struct sentinel_names names;
	unsigned master;

	sentinel_names_of(w->server->settings, &names);
	(void)find_master(w->cluster->topology, names.list[0], &master);
	return topology_node(w->cluster->topology, master)->id;
}

bool
view_serves(const struct worker *w, uint64_t node_id)
{
	const struct topology *t = w->cluster->topology;
	unsigned node;

	return topology_find_id(t, node_id, &node) && serves_keys(topology_node(t, node));
}

/* ---------------------------------------------------------------- views */

static void
use_client_port(struct view_node *n)
{
	n->told.ports[PORT_SENTINEL_REPLICA] = n->told.ports[PORT_CLIENT];
	n->reports_role = false;
}

static void
describe_node(const struct conn *c, struct view *v, unsigned index)
{
	struct view_node *n = &v->nodes[index];
	struct worker *w = c->worker;
	const struct topology_node *listed;
	const struct link *l;

	*n = (struct view_node){.is_self = true,
	    .is_up = v->basis.is_up[index],
	    .is_in_sync = true,
	    .reports_role = true};
	announced_node(c, index, &n->told);
	if (w->server->settings->sentinel_replica_port == 0 ||
	    n->told.ports[PORT_SENTINEL_REPLICA] == 0)
		use_client_port(n);
	announced_id(w, index, PORT_CLIENT, n->server_id);
	announced_id(w, index, PORT_SENTINEL, n->sentinel_id);
	if (w->cluster == NULL)
		return;
	listed = topology_node(w->cluster->topology, index);
	n->id = listed->id;
	n->is_self = index == w->cluster->self;
	n->is_witness = listed->witness;
	n->is_in_sync = serves_keys(listed);
	if ((l = link_to(w, index)) != NULL && link_heard(l) != 0)
		n->quiet_ms = link_now(w) - link_heard(l);
}

struct view *
view_new(const struct conn *c)
{
	struct worker *w = c->worker;
	const struct topology *t = w->cluster != NULL ? w->cluster->topology : NULL;
	const unsigned count = t != NULL ? (unsigned)topology_count(t) : 1;
	struct view *v = malloc(sizeof(*v) + count * sizeof(v->nodes[0]));

	if (v == NULL)
		return NULL;
	view_basis_of(w, &v->basis);
	v->is_by_role = false;
	v->count = count;
	for (unsigned i = 0; i < count; i++)
		describe_node(c, v, i);
	sentinel_names_of(w->server->settings, &v->names);
	for (unsigned i = 0; i < v->names.count; i++) {
		unsigned master = 0;
		const bool serves = t == NULL || find_master(t, v->names.list[i], &master);

		v->masters[i] = (struct view_master){
		    &v->nodes[master], !serves || !v->basis.is_up[master] || !v->basis.has_quorum};
	}
	return v;
}

void
view_adapt_to_roles(struct view *v)
{
	v->is_by_role = true;
	for (unsigned i = 0; i < v->count; i++)
		v->nodes[i].told.ports[PORT_CLIENT] = v->nodes[i].told.ports[PORT_SENTINEL_REPLICA];
	for (unsigned i = 1; i < v->names.count; i++)
		v->masters[i] = v->masters[0];
}

void
view_use_client_ports(struct view *v)
{
	for (unsigned i = 0; i < v->count; i++)
		use_client_port(&v->nodes[i]);
}

const char *
view_name(const struct view_node *n, enum port_role role, char text[VIEW_ADDRESS_MAX])
{
	const bool is_ipv6 = strchr(n->told.host, ':') != NULL;

	if (role == PORT_SENTINEL)
		return n->sentinel_id;
	(void)snprintf(text, VIEW_ADDRESS_MAX, "%s%s%s:%u", is_ipv6 ? "[" : "", n->told.host,
	    is_ipv6 ? "]" : "", n->told.ports[role]);
	return text;
}

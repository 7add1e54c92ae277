/* server/membership/bootstrap.c: makes the first topology, and finds this node in it. See bootstrap.h. */
#include "server/membership/bootstrap.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/host_port.h"
#include "cluster/node_list.h"
#include "net/local.h"
#include "net/resolve.h"
#include "server/core/listen.h"
#include "server/journal/peek.h"
#include "server/link/cluster.h"
#include "server/membership/restart/vet.h"
#include "server/settings/settings.h"
#include "server/settings/settings_error.h"

/* The milliseconds for which the start waits for the addresses of the nodes, to find this one by its own. */
#define LOOKUP_MS 5000u

static enum ring_kind
kind_of(const struct settings *s)
{
	if (s->placement == PLACEMENT_SINGLE)
		return RING_SINGLE | RING_HASH_TAGS;
	return s->hash_tags ? s->ring | RING_HASH_TAGS : s->ring;
}

static bool
make_topology(struct topology **t, const struct settings *s, char *error)
{
	const char *id = s->cluster_id != NULL ? s->cluster_id : "ringcache";
	struct topology_options options = {
	    .cluster = slice_of(id, strlen(id)),
	    .epoch = 1,
	    .kind = kind_of(s),
	    .points = s->ring_points,
	    .replicas = s->replicas,
	};
	char problem[NODE_LIST_PROBLEM_MAX];

	if (node_list_parse(t, &options, slice_of_string(s->peers), problem) != TOPOLOGY_OK)
		return fail(error, "--peers: %s", problem);
	return true;
}

/* ---------------------------------------------------------------- which node this is */

/* Whether one of this server's sockets for clients has PORT. */
static bool
listens_at(const struct listen *listen, uint16_t port)
{
	size_t count = 0;
	const struct listener *sockets = listen == NULL ? NULL : listen_sockets(listen, &count);

	for (size_t i = 0; i < count; i++) {
		const struct host_port parts = host_port_split(slice_of_string(sockets[i].name));
		uint16_t number;

		if (!sockets[i].local && !sockets[i].is_extra &&
		    host_port_number(parts.port, &number) && number == port)
			return true;
	}
	return false;
}

/* Where this server may be in the list: a node with one of its ports. */
struct candidate {
	const struct topology_node *node;
	char host[TOPOLOGY_NAME_MAX + 1];
};

static bool
has_own_address(const struct address_list *list)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (local_is_own((const struct sockaddr *)&list->at[i].address, list->at[i].len))
			return true;
	return false;
}

/* Whether HOST is the name that the machine has itself, with or without a domain. It tells where the host has no
 * address yet: Kubernetes publishes that of a pod once its node is ready. */
static bool
is_host_name(const char *host)
{
	char name[HOST_NAME_MAX + 1];
	size_t len;

	if (gethostname(name, sizeof(name)) != 0)
		return false;
	name[sizeof(name) - 1] = '\0';
	len = strlen(name);
	return len > 0 && strncasecmp(host, name, len) == 0 &&
	    (host[len] == '.' || host[len] == '\0');
}

/* Whether one of this server's client sockets is bound to exactly an address and port of LIST. */
static bool
is_bound_to(const struct listen *listen, const struct address_list *list)
{
	size_t count;
	const struct listener *sockets = listen_sockets(listen, &count);

	for (size_t i = 0; i < count; i++) {
		struct sockaddr_storage bound = {0};
		socklen_t len = sizeof(bound);

		if (getsockname(sockets[i].fd, (struct sockaddr *)&bound, &len) != 0)
			continue;
		for (uint32_t j = 0; j < list->count; j++)
			if (list->at[j].len == len &&
			    memcmp(&list->at[j].address, &bound, len) == 0)
				return true;
	}
	return false;
}

/* If several nodes share this machine, the addresses of -l decide. */
static bool
find_by_listener(const struct candidate *candidates, const struct resolve_query *queries,
    unsigned count, const struct listen *listen, uint64_t *id)
{
	unsigned found = 0;

	for (unsigned i = 0; i < count; i++)
		if (is_bound_to(listen, &queries[i].found)) {
			*id = candidates[i].node->id;
			found++;
		}
	return found == 1;
}

/* Finds this node among COUNT candidates, whose QUERIES are answered. Returns how many it can be; *ID is the last. */
static unsigned
find_among(const struct candidate *candidates, const struct resolve_query *queries, unsigned count,
    uint64_t *id)
{
	unsigned found = 0;

	for (unsigned i = 0; i < count; i++)
		if (has_own_address(&queries[i].found)) {
			*id = candidates[i].node->id;
			found++;
		}
	for (unsigned i = 0, by_address = found; i < count && by_address == 0; i++)
		if (queries[i].found.count == 0 && is_host_name(candidates[i].host)) {
			*id = candidates[i].node->id;
			found++;
		}
	return found;
}

/* Lists the nodes with a port of this server, and the questions for their addresses; returns how many. */
static unsigned
list_candidates(const struct topology *t, const struct listen *listen, struct candidate *candidates,
    struct resolve_query *queries)
{
	unsigned count = 0;

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		struct candidate *one = &candidates[count];

		if (!listens_at(listen, node->port))
			continue;
		one->node = node;
		memcpy(one->host, node->host.ptr, node->host.len);
		one->host[node->host.len] = '\0';
		queries[count++] = (struct resolve_query){.host = one->host, .port = node->port};
	}
	return count;
}

/* Finds the one node that has an address of this machine and a port of this server. */
static bool
find_self(struct cluster *cl, const struct listen *listen, char *error)
{
	size_t nodes = topology_count(cl->topology);
	struct candidate *candidates = calloc(nodes, sizeof(*candidates));
	struct resolve_query *queries = calloc(nodes, sizeof(*queries));
	unsigned found = 0;

	if (candidates != NULL && queries != NULL) {
		unsigned count = list_candidates(cl->topology, listen, candidates, queries);

		resolve_wait(queries, count, LOOKUP_MS);
		found = find_among(candidates, queries, count, &cl->node_id);
		if (found > 1 && find_by_listener(candidates, queries, count, listen, &cl->node_id))
			found = 1;
	}
	free(candidates);
	free(queries);
	if (found == 1)
		return true;
	return fail(error,
	    "%s entry in --peers matches a local address and listening port; use --node to identify this node",
	    found == 0 ? "no" : "more than one");
}

/* --node is a node's name, its host:port, or its host if it has the port of -p. */
static bool
find_named(const struct topology *t, const struct settings *s, unsigned *self, char *error)
{
	char address[2 * TOPOLOGY_NAME_MAX];

	(void)snprintf(address, sizeof(address), "%s:%d", s->node, s->port);
	return topology_find(t, slice_of_string(s->node), self) ||
	    topology_find(t, slice_of_string(address), self) ||
	    fail(error, "--node %s is not listed in --peers", s->node);
}

static bool
choose_self(struct cluster *cl, const struct settings *s, const struct listen *listen, char *error)
{
	unsigned self;

	if (s->node == NULL)
		return find_self(cl, listen, error);
	if (!find_named(cl->topology, s, &self, error))
		return false;
	cl->node_id = topology_node(cl->topology, self)->id;
	return true;
}

/* Whether the ports for Redis clients differ from those that T gives to the host of SELF. With
 * --announce, other nodes may share that host only behind NAT. */
static bool
check_redis_ports(const struct topology *t, unsigned self, const struct settings *s, char *error)
{
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		const enum port_role as_peer = redis_role_of_port(s, node->peer_port);
		const enum port_role role = as_peer != PORT_CLIENT || i == self
		    ? as_peer
		    : redis_role_of_port(s, node->port);
		const struct slice name = node->name.len > 0 ? node->name : node->host;
		char other[TOPOLOGY_NAME_MAX + 32];

		if (role == PORT_CLIENT ||
		    (i != self &&
			(s->announce != NULL ||
			    !slice_equal(node->host, topology_node(t, self)->host))))
			continue;
		(void)snprintf(other, sizeof(other), "the %sport of node %.*s",
		    as_peer != PORT_CLIENT ? "peer " : "", (int)name.len, name.ptr);
		return redis_port_clashes(s, role, other, error);
	}
	return true;
}

bool
bootstrap_topology(
    struct cluster *cl, const struct settings *settings, const struct listen *listen, char *error)
{
	struct topology *t;
	unsigned self;

	ASSERT(cl->topology == NULL && cl->thread == NULL);
	if (!make_topology(&t, settings, error))
		return false;
	cl->topology = t;
	if (!choose_self(cl, settings, listen, error))
		return false;
	ASSERT(topology_find_id(t, cl->node_id, &self));
	return check_redis_ports(t, self, settings, error);
}

bool
bootstrap_check(const struct settings *settings, char *error)
{
	struct topology *t;
	unsigned self;
	bool good;

	if (!make_topology(&t, settings, error))
		return false;
	good = settings->node == NULL ||
	    (find_named(t, settings, &self, error) && check_redis_ports(t, self, settings, error));
	/* A topology in the log overrides --peers. */
	if (good && settings->durable && journal_look_for(settings->data_dir) == JOURNAL_ABSENT)
		good = vet_can_vote(settings, t, error);
	topology_free(&t);
	return good;
}

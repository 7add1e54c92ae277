/* server/membership/ring_names.c: see ring_names.h. */
#include "server/membership/ring_names.h"

#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "cluster/topology.h"
#include "net/resolve.h"

/* The milliseconds for which the start waits to know whether a name is that of a host. */
#define LOOKUP_MS 500u

/* Whether HOST is an address, or, with MILLISECONDS, a name that has one. */
static bool
has_address(struct slice host, unsigned milliseconds)
{
	char text[TOPOLOGY_NAME_MAX + 1];
	struct resolve_query query = {.host = text, .port = 1};

	ASSERT(host.len <= TOPOLOGY_NAME_MAX);
	memcpy(text, host.ptr, host.len);
	text[host.len] = '\0';
	if (milliseconds == 0)
		resolve_numeric(text, query.port, &query.found);
	else
		resolve_wait(&query, 1, milliseconds);
	return query.found.count > 0;
}

/* Whether no client calls NODE by its name, so that all look for its keys elsewhere. Names with a dot are taken for those of
 * hosts, which may have no address yet. */
static bool
has_no_clients_name(const struct topology_node *node)
{
	struct slice name = node->name;

	if (name.len == 0 || slice_equal(name, node->host) ||
	    memchr(name.ptr, '/', name.len) != NULL)
		return false;
	if (memchr(name.ptr, ':', name.len) != NULL)
		return true;
	return memchr(name.ptr, '.', name.len) == NULL && !has_address(name, LOOKUP_MS);
}

/* Java's clients make the ring of the name that they were given and of the address that it has. Whether NODE lacks the
 * address. */
static bool
lacks_address(const struct topology_node *node)
{
	return !has_address(node->host, 0) &&
	    (node->name.len == 0 || memchr(node->name.ptr, '/', node->name.len) == NULL);
}

void
ring_names_check(const struct topology *t)
{
	enum ring_kind kind = ring_kind_base(topology_kind(t));

	if (ring_kind_is_weighted(kind) || kind == RING_TWEMPROXY || kind == RING_SINGLE)
		return;
	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct topology_node *node = topology_node(t, i);
		struct slice name = topology_node_name(t, i);
		int host_len = (int)node->host.len;

		if (kind == RING_SPYMEMCACHED && lacks_address(node)) {
			log_warn(
			    "--ring=%s: client-side sharding will pick the wrong nodes; list %.*s in --peers with its IP address, as in %.*s=10.0.0.1:%u",
			    ring_kind_name(kind), (int)name.len, name.ptr, host_len, node->host.ptr,
			    node->port);
			return;
		}
		if (has_no_clients_name(node)) {
			log_warn(
			    "--ring=%s: client-side sharding will pick the wrong nodes unless clients know node %.*s as \"%.*s:%u\"; list it in --peers as "
			    "clients do, as %.*s:%u without a name",
			    ring_kind_name(kind), (int)name.len, name.ptr, (int)name.len, name.ptr,
			    node->port, host_len, node->host.ptr, node->port);
			return;
		}
	}
}

/* server/membership/peers/addresses.c: see addresses.h. */
#include "server/membership/peers/addresses.h"

#include <string.h>

#include "base/log.h"
#include "net/local.h"
#include "net/resolve.h"
#include "server/membership/impl.h"
#include "server/membership/restart/recovery.h"

/* Milliseconds between two requests. Nodes take turns, because each epoch can grant only one. */
#define AGAIN_MS 300u
#define TURN_MS  60u
#define TURNS    5u

bool
addresses_init(struct membership_thread *t)
{
	const struct topology *top = recovery_configured(t->cluster);

	return topology_renew(&t->addresses.configured, top, topology_epoch(top)) == TOPOLOGY_OK;
}

void
addresses_fini(struct membership_thread *t)
{
	resolve_cancel(&t->addresses.lookup);
	topology_free(&t->addresses.configured);
}

static bool
has_same_ports(const struct topology_node *a, const struct topology_node *b)
{
	return a->port == b->port && a->peer_port == b->peer_port;
}

const struct topology_node *
addresses_alternative(const struct membership_thread *t, const struct topology_node *node)
{
	const struct topology *configured = t->addresses.configured;
	const struct topology_node *entry;
	unsigned index;

	if (configured == NULL || !topology_find_id(configured, node->id, &index))
		return NULL;
	entry = topology_node(configured, index);
	return slice_equal(entry->host, node->host) && has_same_ports(entry, node) ? NULL : entry;
}

static void
on_resolved(void *addresses, const struct address_list *list)
{
	struct addresses *a = addresses;

	a->lookup = NULL;
	for (uint32_t i = 0; i < list->count; i++)
		a->settled |=
		    local_is_own((const struct sockaddr *)&list->at[i].address, list->at[i].len);
	a->moved = !a->settled;
}

/* Finds out whether peers can still reach this node at LISTED. That is so if an operator has moved
 * the node with ringctl and has left the previous machine's address in --peers. */
static void
check_listed_address(struct membership_thread *t, const struct topology_node *listed,
    const struct topology_node *configured)
{
	struct addresses *a = &t->addresses;
	char host[TOPOLOGY_NAME_MAX + 1];

	a->moved = !t->port.anywhere || !has_same_ports(listed, configured);
	if (a->moved)
		return;
	memcpy(host, listed->host.ptr, listed->host.len);
	host[listed->host.len] = '\0';
	a->lookup = resolve_start(t->base, host, listed->peer_port, on_resolved, a);
}

/* Makes *NEXT, in which the nodes from index FIRST to before END have the addresses in --peers. */
static enum topology_status
move_nodes(const struct membership_thread *t, size_t first, size_t end, struct topology **next)
{
	const struct topology *present = t->cluster->topology;
	struct topology_node nodes[TOPOLOGY_NODES_MAX];

	memcpy(nodes, topology_nodes(present), topology_count(present) * sizeof(nodes[0]));
	for (size_t i = first; i < end; i++) {
		const struct topology_node *entry = addresses_alternative(t, &nodes[i]);

		if (entry == NULL)
			continue;
		nodes[i].host = entry->host;
		nodes[i].port = entry->port;
		nodes[i].peer_port = entry->peer_port;
	}
	return topology_with_nodes(next, present, nodes, topology_epoch(present) + 1);
}

static void
announce(struct membership_thread *t, unsigned self)
{
	struct topology *next;
	enum topology_status status = move_nodes(t, self, self + 1, &next);

	/* Nodes that have exchanged addresses can only move together. */
	if (status == TOPOLOGY_DUPLICATE)
		status = move_nodes(t, 0, topology_count(t->cluster->topology), &next);
	if (status == TOPOLOGY_OK)
		thread_publish_own(t, next);
}

void
addresses_tick(struct membership_thread *t)
{
	const struct topology *present = t->cluster->topology;
	const struct topology_node *configured;
	struct addresses *a = &t->addresses;
	const uint64_t now = monotonic_ms();
	unsigned self;

	/* A node that is being added gets the address that the operator gives it. */
	a->settled |= t->join.listed != NULL;
	if (a->settled || a->lookup != NULL || topology_epoch(present) == 1 ||
	    !known_has_met_any(&t->known) || t->known.epoch > topology_epoch(present) ||
	    !topology_find_id(present, t->cluster->node_id, &self))
		return;
	configured = addresses_alternative(t, topology_node(present, self));
	if (configured == NULL) {
		/* Without voters, another node's topology of the same epoch may still win. */
		a->settled = !a->moved || votes_rule(t->cluster) || now > a->next + AGAIN_MS;
	} else if (!a->moved) {
		check_listed_address(t, topology_node(present, self), configured);
	} else if (a->next == 0) {
		log_notice("the topology has another address for this node; changing it to %.*s:%u",
		    (int)configured->host.len, configured->host.ptr, configured->port);
		a->next = now + TURN_MS * (1 + self % TURNS);
	} else if (now >= a->next) {
		a->next = now + AGAIN_MS;
		announce(t, self);
	}
}

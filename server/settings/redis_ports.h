/* server/settings/redis_ports.h: the ports for Redis Cluster and Sentinel clients, and --announce.
 * All functions are pure. */
#ifndef SERVER_SETTINGS_REDIS_PORTS_H
#define SERVER_SETTINGS_REDIS_PORTS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct settings;

/* What a node appears as to the Redis clients of one port. The numbers are on the wire. */
enum port_role {
	PORT_CLIENT,           /* a standalone server with all keys */
	PORT_CLUSTER,          /* a primary of a Redis Cluster */
	PORT_REPLICA,          /* the replica of that primary */
	PORT_SENTINEL,         /* a sentinel */
	PORT_SENTINEL_REPLICA, /* as PORT_CLIENT, but a replica unless it is the sentinels' master */
	PORT_ROLES
};

#define ANNOUNCE_HOST_MAX 253u

struct announce_option {
	struct slice host; /* without brackets; empty: none was given */
	int32_t offset;
	bool has_sign; /* the offset has a + or -, so it is not meant as a port */
};

/* Returns the port of ROLE, which is not PORT_CLIENT, or 0 if it is off. S has been checked. */
uint16_t redis_port(const struct settings *s, enum port_role role);

/* Whether the cluster port stands in for the client port, as under --profile=redis-cluster without
 * -p. It is then the node's port in the topology, and also speaks the memcached protocols. */
bool redis_lacks_client_port(const struct settings *s);

/* Returns the role that has PORT to itself, or PORT_CLIENT if there is none. S has been checked. */
enum port_role redis_role_of_port(const struct settings *s, int32_t port);

/* Writes that OTHER, such as "--http", has the port of ROLE too, and what to do. Returns false. */
bool redis_port_clashes(
    const struct settings *s, enum port_role role, const char *other, char *error);

/* Returns the option that sets the port of ROLE, with its dashes. */
const char *redis_port_option(enum port_role role);

/* Returns what --announce says. The host points into S, which has been checked. */
struct announce_option redis_announce_option(const struct settings *s);

/* Whether clients may be told HOST: a name or an IP address, which no reply needs to quote. */
bool redis_is_announced_host(struct slice host);

/* A part of settings_check, with the same result. It fills in the default of the replica port. */
bool redis_ports_check(struct settings *s, char *error);

#endif

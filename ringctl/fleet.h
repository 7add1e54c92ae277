/* ringctl/fleet.h: the servers that long work talks to: the nodes of a cluster, or one standalone
 * server, which counts as node 0 and has all keys. One thread at a time may change a fleet.
 */
#ifndef RINGCTL_FLEET_H
#define RINGCTL_FLEET_H

#include "ringctl/ringctl.h"

struct fleet {
	const struct options *o;
	struct topology *topology; /* NULL: a standalone server */
	struct address server;     /* the entry of --server that answered */
	char name[TOPOLOGY_NAME_MAX + 8];
	unsigned asked; /* the node that fleet_refresh asked last */
};

/* Asks the first server in --server that answers. If none does, returns false, and *WHY says why. */
bool fleet_try(struct fleet *f, const struct options *o, const char **why);

/* The same, but dies on failure. */
void fleet_init(struct fleet *f, const struct options *o);

void fleet_copy(struct fleet *to, const struct fleet *from);
void fleet_fini(struct fleet *f);

/* Pauses briefly, and asks the next node that answers for its topology. Returns true if the fleet
 * has taken that topology, which renumbers the nodes. */
bool fleet_refresh(struct fleet *f);

unsigned fleet_count(const struct fleet *f);
struct address fleet_address(const struct fleet *f, unsigned node);
struct slice fleet_name(const struct fleet *f, unsigned node);

/* Whether NODE is a primary or a replica: it is no witness, and has not failed over. */
bool fleet_has_keys(const struct fleet *f, unsigned node);

/* Returns how many replicas can confirm a write. */
unsigned fleet_replicas(const struct fleet *f);

/* Whether the server that answered runs with --disable-flush-all. */
bool fleet_forbids_flush(const struct fleet *f);

#define FLUSH_FORBIDDEN                                                                            \
	"the server forbids flushes; allow them with ringctl config set disable-flush-all no"

/* Returns how many databases all nodes of --server have. It asks them once; any thread may call it.
 * A dry run without a server gets the most that there can be. */
unsigned fleet_databases(const struct options *o);

/* Whether DB is one of them. For the first 16 it does not ask. */
bool fleet_has_database(const struct options *o, uint32_t db);

#define MORE_DATABASES "start all nodes with a higher --databases (up to 1024)"

/* Returns the point of KEY on the ring, which no change of the topology moves. */
uint32_t fleet_point(const struct fleet *f, struct slice key);

/* Finds the primary of the keys at POINT. Returns false if they have none. */
bool fleet_primary(const struct fleet *f, uint32_t point, unsigned *node);

#endif

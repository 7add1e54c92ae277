/* cluster/sharding.h: client-side sharding: which server of a memcached pool holds a key.
 *
 * It reproduces the placement of common client libraries, for servers of equal weight that are all
 * up. A pool never changes, so any number of threads may read it.
 */
#ifndef CLUSTER_SHARDING_H
#define CLUSTER_SHARDING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/ring.h"

#define SHARDING_SERVERS_MAX RING_NODES_MAX
#define SHARDING_ERROR_MAX   400u

struct sharding_server {
	char name[RING_NAME_MAX + 1]; /* what clients hash in place of the address; may be empty */
	char host[RING_NAME_MAX + 1];
	char address[RING_NAME_MAX + sizeof("[]:65535")]; /* HOST:PORT */
	uint16_t port;
};

struct sharding;

/* Makes a pool of LIST, which is "[NAME=]HOST[:PORT],...". HASH is a name of tbl/shardings.h or of
 * tbl/ring_kinds.h, and may be NULL for a single server. On failure, returns NULL and writes the
 * reason to ERROR. */
struct sharding *sharding_new(const char *list, const char *hash, char error[SHARDING_ERROR_MAX]);
void sharding_free(struct sharding **pool);

/* The servers, in the order of the list. They live as long as POOL. */
unsigned sharding_count(const struct sharding *pool);
const struct sharding_server *sharding_at(const struct sharding *pool, unsigned index);

/* Returns the index of the server that holds KEY. */
unsigned sharding_server(const struct sharding *pool, struct slice key);

/* Two pools with the same digest have the same servers and the same placement. */
uint64_t sharding_digest(const struct sharding *pool);

#endif

/* server/resp/slots/map.h: which node Redis Cluster clients are told for each slot.
 *
 * A map follows from a topology and the announced addresses, so all nodes have the same one. It
 * contains the long replies, and never changes. The first request after a change builds it, and the
 * workers share it until the last reply that uses it has been written.
 */
#ifndef SERVER_RESP_SLOTS_MAP_H
#define SERVER_RESP_SLOTS_MAP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "server/resp/announce.h"

struct slot_maps;

/* The replication offset of both ports, which share one store. Lettuce does not read from a replica
 * whose offset is 0. */
#define SLOT_MAP_OFFSET 1

/* A node, which clients take for a primary and its replica. */
struct slot_shard {
	struct announced address;
	char primary_id[ANNOUNCED_ID_DIGITS + 1], replica_id[ANNOUNCED_ID_DIGITS + 1];
	unsigned node;        /* its index in the topology, or CLUSTER_NOT_LISTED */
	uint16_t peer_port;   /* 0 without a topology that lists the node */
	bool is_awaited;      /* see cluster/topology.h */
	bool is_ineligible;   /* it has failed over, or is drained */
	bool is_standby;      /* see slot_map.standbys */
	unsigned slots;       /* how many it is the primary of */
	struct buffer ranges; /* as in CLUSTER NODES: " 0-41 77" */
};

struct slot_map {
	uint32_t references;             /* atomic */
	uint64_t epoch, digest, version; /* of the topology, and of the announcements */

	unsigned unserved;                    /* slots without a primary */
	const struct slot_shard *unannounced; /* one without a cluster port, or NULL */

	/* The replies to CLUSTER SLOTS and SHARDS, by resp_is_3. The latter lacks its end: a
	 * slot_map_write_empty for each node without slots. */
	struct buffer slots_reply[2], shards_reply[2];

	/* COUNT nodes with slots, in the order of the topology. With --placement=single that is one,
	 * and STANDBYS other nodes follow, whose replica ports are listed as its replicas. The rest,
	 * up to MEMBERS, have no slots: most have failed over or are drained. */
	unsigned count, standbys, members;
	struct slot_shard shards[];
};

/* NULL if memory is out. */
struct slot_maps *slot_maps_new(void);
void slot_maps_free(struct slot_maps **maps);

/* Returns the map for the topology of C's worker, or NULL if memory is out. The caller releases it.
 * After a change this takes a few milliseconds. */
struct slot_map *slot_map_take(const struct conn *c);
void slot_map_release(struct slot_map **map);

/* How many replicas the cluster port of SHARD has: its own replica port, and those that follow it in
 * MAP. SHARD need not be in MAP. */
unsigned slot_map_replicas(const struct slot_map *map, const struct slot_shard *shard);

/* Appends SHARD, which has no slots, to B for C's CLUSTER SHARDS. Only the asked node's links show
 * whether it HAS_FAILED. */
void slot_map_write_empty(
    struct buffer *b, const struct conn *c, const struct slot_shard *shard, bool has_failed);

/* Returns the index of the node whose replica W's replica port appears as. */
unsigned slot_map_own_primary(const struct worker *w);

/* Describes the node with the index NODE in the topology of C's worker, without any slots. */
void slot_shard_init(struct slot_shard *shard, const struct conn *c, unsigned node);

#endif

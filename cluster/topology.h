/* cluster/topology.h: the list of nodes on which a cluster agrees, and with it the holders of each key.
 *
 * A topology is made whole and never changes: any number of threads may read it. A change of the cluster is another
 * topology, with a higher epoch. It knows no socket and no time, and not which of the nodes it is on.
 *
 * The holders of a key are the first 1 + REPLICAS different nodes on the ring behind the point of the key. The first
 * eligible one of them is its primary. So when a node loses its eligibility, the next holder, which has the data, is
 * primary, and no point moves. If there are replicas and no holder is eligible, the next eligible node of the ring is the
 * primary. It starts empty: clients get misses instead of errors.
 *
 * A node that has been down for long is marked as replaced. It stays a holder, and the next node on the ring stands in for
 * it as one more.
 *
 * In a durable cluster a node can be down and have the only complete copy of some ranges. It is then
 * marked as replaced and as awaited ("?"). It stays eligible, but holds only the ranges in which all
 * of the first 1 + REPLICAS holders are awaited or ineligible. The other ranges go on without it.
 *
 * Nodes may be in zones, which fail together: machines of one room, or of one provider's zone. Then the holders are the
 * next nodes of different zones, as long as there are others. The first one does not depend on zones. All nodes without a
 * zone are in one.
 *
 * A pin (pins.h) gives a range another first holder.
 *
 * As text (operators write the list, nodes send each other the whole):
 *
 *	list = node {"," node}
 *	node = [name "="] host ":" port ["/" peer-port] ["@" zone] ["*" weight] ["#" id] ["!"] ["+" ["?"]] ["~"]
 *	all  = "ringcache-topology 1 " epoch " " cluster " " ring " " points " " replicas " " list
 *	ring = ["durable/"] kind [":" grouped ":" paused [":" kept]] pins
 *
 * The host is a name, an IPv4 address or an IPv6 address in brackets; the id has 16 hexadecimal digits; an exclamation mark
 * stands behind a witness, which votes and is no holder of any key; a plus marks a
 * node that is replaced, a tilde one that is not eligible. A node without a peer port has port + TOPOLOGY_PEER_PORT. A node without an id has the
 * hash of the cluster's id and its name.
 */
#ifndef CLUSTER_TOPOLOGY_H
#define CLUSTER_TOPOLOGY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/key_name.h"
#include "base/slice.h"
#include "cluster/ring.h"
#include "cluster/slot.h"

#define TOPOLOGY_NODES_MAX    256u
#define TOPOLOGY_NODES_SMALL  8u /* in a larger cluster, idle nodes wake up less often */
#define TOPOLOGY_REPLICAS_MAX 8u
#define TOPOLOGY_REPLACED_MAX 7u /* nodes that are marked as replaced */
#define TOPOLOGY_HOLDERS_MAX  (1 + TOPOLOGY_REPLICAS_MAX + TOPOLOGY_REPLACED_MAX)
#define TOPOLOGY_CLUSTER_MAX  64u  /* bytes of a cluster's id */
#define TOPOLOGY_NAME_MAX     128u /* bytes of a node's name, and of its host */
#define TOPOLOGY_ZONE_MAX     63u  /* bytes of a zone's name, as of a label's value in Kubernetes */
#define TOPOLOGY_PEER_PORT    10000u
#define TOPOLOGY_EPOCH_MAX    ((UINT64_C(1) << 20) - 1)
/* The epoch is the top of each sequence number, above this many bits (see STORE_SEQNO_MAX): all numbers that a primary
 * gives are above those of earlier epochs. */
#define TOPOLOGY_EPOCH_SHIFT  40u
#define TOPOLOGY_TEXT_MAX     ((size_t)64 << 10)

enum topology_status {
#define TOPOLOGY_STATUS(symbol, text) TOPOLOGY_##symbol,
#include "cluster/tbl/topology_statuses.h"
#undef TOPOLOGY_STATUS
};

/* The name, or host and port where it is empty, stands for the node on the ring and for people. */
struct topology_node {
	uint64_t id;
	struct slice name, host; /* the host of an IPv6 address has no brackets */
	struct slice zone;       /* empty = none */
	uint16_t zone_index;     /* below topology_zones, the same for all nodes of one zone */
	uint16_t port, peer_port;
	unsigned weight;
	bool eligible;
	bool replaced; /* another node holds its keys in its place, beside it */
	bool witness;  /* it votes, and holds nothing */
	bool awaited;  /* see above; it is ignored unless the node is eligible and replaced */
};

struct topology_options {
	struct slice cluster;
	uint64_t epoch;      /* 1 to TOPOLOGY_EPOCH_MAX */
	enum ring_kind kind; /* may have RING_HASH_TAGS */
	unsigned points;     /* see struct ring_options */
	unsigned replicas;   /* copies beside that of the primary */

	/* Bit masks of the Redis databases 1 to 15; see server/membership/changes/regroup.h. */
	uint32_t grouped; /* all keys have one point */
	uint32_t paused;  /* no key has a primary */
	/* The part of GROUPED that a switch (topology_is_switch) has grouped with its items. It may have
	 * database 0. An older release would flush those items, so it must not read such a topology. */
	uint32_t kept;

	/* See pins.h. A topology drops those whose node is not listed, or is a witness. */
	struct slice pins;

	bool durable; /* all members run with --durable: see cluster/agreement/durable.h */
};

struct topology;

/* Returns the meaning of STATUS in words. */
const char *topology_status_text(enum topology_status status);

/* Makes *T of a LIST of nodes. Any status but TOPOLOGY_OK leaves NULL in *T. This holds for the next functions, too. */
enum topology_status topology_parse(
    struct topology **t, const struct topology_options *options, struct slice list);

/* Makes *T of the text of a whole topology, which may be that of another node: it refuses any bad bytes. */
enum topology_status topology_decode(struct topology **t, struct slice bytes);

/* Returns T as text of less than TOPOLOGY_TEXT_MAX bytes, valid as long as T. */
struct slice topology_encode(const struct topology *t);

/* Makes *T a copy of OF with another epoch. */
enum topology_status topology_renew(struct topology **t, const struct topology *of, uint64_t epoch);

/* Makes *T with OPTIONS of NODES, whose strings may be those of other topologies. */
enum topology_status topology_of_nodes(struct topology **t, const struct topology_options *options,
    const struct topology_node *nodes, size_t count);

/* Makes *T a copy of OF with the next epoch, in which the node INDEX is eligible, or is not. */
enum topology_status topology_with_mark(
    struct topology **t, const struct topology *of, unsigned index, bool eligible);

/* Settles a tie: two operators have made different lists with one epoch, PRESENT and *T. All nodes that know both must
 * choose the same one, without asking each other: it is the one with the higher digest, as a topology of the next
 * epoch. Replaces *T by that and returns true. False where there is no tie, or no memory, or no next epoch: *T
 * stays. */
bool topology_settle_tie(struct topology **t, const struct topology *present);

void topology_free(struct topology **t);

/* Return what T was made of, valid as long as T. Nodes have the order of the list. */
static inline const struct topology_options *
topology_options(const struct topology *t)
{
	return (const struct topology_options *)(const void *)t; /* its first member */
}
static inline uint64_t
topology_epoch(const struct topology *t)
{
	return topology_options(t)->epoch;
}
size_t topology_count(const struct topology *t);
const struct topology_node *topology_node(const struct topology *t, unsigned index);
const struct topology_node *topology_nodes(const struct topology *t);
const struct ring *topology_ring(const struct topology *t); /* for cluster/ and tests */

/* Makes *T a copy of OF with EPOCH and with NODES in place of its own: as many, whose strings may be those of OF. */
static inline enum topology_status
topology_with_nodes(struct topology **t, const struct topology *of,
    const struct topology_node *nodes, uint64_t epoch)
{
	struct topology_options options = *topology_options(of);

	options.epoch = epoch;
	return topology_of_nodes(t, &options, nodes, topology_count(of));
}

/* Makes *T a copy of OF with EPOCH in which all nodes are in their places: none is marked. */
enum topology_status topology_unmarked(
    struct topology **t, const struct topology *of, uint64_t epoch);

/* Returns the kind of the options, and RING_GROUPED. With one kind, all keys have the same points. */
static inline enum ring_kind
topology_kind(const struct topology *t)
{
	return topology_options(t)->kind | topology_options(t)->grouped * RING_GROUPED;
}

/* Whether all keys of all databases have one primary (--placement=single). */
static inline bool
topology_is_single(const struct topology *t)
{
	return ring_kind_is_single(topology_options(t)->kind);
}

/* Whether all keys of the database DB have one point. */
static inline bool
topology_groups(const struct topology *t, unsigned db)
{
	return topology_is_single(t) || ring_kind_groups(topology_kind(t), db);
}

/* Whether A and B give keys the same points, apart from topology_regrouped. */
static inline bool
topology_same_kind(const struct topology *a, const struct topology *b)
{
	return topology_options(a)->kind == topology_options(b)->kind;
}

/* Whether the change from FROM to TO is the *switch* of `ringctl placement sharded`: from a single
 * primary to the ring native with hash tags, or to the ring slots. Every key gets another point.
 * FROM has one range, so it gives the right holders for the new points too, and code that compares
 * the two topologies by arcs stays correct. A change in the other direction lacks that property. */
static inline bool
topology_is_switch(const struct topology *from, const struct topology *to)
{
	return topology_is_single(from) && ring_kind_follows_single(topology_options(to)->kind);
}

/* Whether a cluster with the ring of FROM can later have the ring of TO. */
static inline bool
topology_may_follow(const struct topology *from, const struct topology *to)
{
	return topology_same_kind(from, to) || topology_is_switch(from, to);
}

/* Returns the databases that only one of A and B groups. A single primary has no groups to change. */
static inline uint32_t
topology_regrouped(const struct topology *a, const struct topology *b)
{
	if (topology_is_single(a) || topology_is_single(b))
		return 0;
	return topology_options(a)->grouped ^ topology_options(b)->grouped;
}

/* Returns the databases that are grouped or paused. Release 0.2.0 can read T only without any. */
static inline uint32_t
topology_special_databases(const struct topology *t)
{
	return topology_options(t)->grouped | topology_options(t)->paused;
}

/* Whether only release 0.6.0 and later can read T. */
static inline bool
topology_needs_0_6(const struct topology *t)
{
	return topology_options(t)->pins.len > 0 || topology_options(t)->kept != 0;
}

static inline bool
topology_same_pins(const struct topology *a, const struct topology *b)
{
	return slice_equal(topology_options(a)->pins, topology_options(b)->pins);
}

/* Returns how many pins have the node with this id. */
unsigned topology_pins_of(const struct topology *t, uint64_t id);

/* Returns the most holders that a range has beyond 1 + REPLICAS, while one of them is eligible. */
unsigned topology_stand_ins(const struct topology *t);

/* Returns how many nodes are marked as replaced. */
unsigned topology_replaced(const struct topology *t);

/* Returns how many nodes are marked as awaited. */
unsigned topology_awaited(const struct topology *t);

static inline bool
topology_is_durable(const struct topology *t)
{
	return topology_options(t)->durable;
}

/* Returns how many nodes are no witnesses. */
unsigned topology_members(const struct topology *t);

/* Whether a node's zone may be called NAME. */
bool topology_is_zone_name(struct slice name);

/* Whether a cluster may be called NAME. */
bool topology_is_cluster_name(struct slice name);

/* Returns in how many zones the nodes are. */
unsigned topology_zones(const struct topology *t);

/* Whether nodes of version 0.1.0, whose frames are older than FRAME_VERSION_0_2, can read T: they know no zones, and no node
 * that is replaced. */
bool topology_is_plain(const struct topology *t);

/* Writes T with EPOCH to TEXT, which has TOPOLOGY_TEXT_MAX bytes, as it would be if it was plain. Returns the length; 0 where
 * memory is out. */
size_t topology_write_plain(const struct topology *t, uint64_t epoch, char *text);

/* Returns the name of a node, or "host:port" where it has none. */
struct slice topology_node_name(const struct topology *t, unsigned index);

/* Returns a hash of everything but the epoch. Topologies with one digest have the same holders for all keys. */
uint64_t topology_digest(const struct topology *t);

/* Writes the first 16 bytes of the SHA-256 of the cluster's id to ID. */
#define TOPOLOGY_CLUSTER_ID 16u
void topology_cluster_id(const struct topology *t, unsigned char id[TOPOLOGY_CLUSTER_ID]);

/* Find the node with this name ("name" or "host:port"), or with this id; false where there is none. */
bool topology_find(const struct topology *t, struct slice name, unsigned *index);
bool topology_find_id(const struct topology *t, uint64_t id, unsigned *index);

/* ---------------------------------------------------------------- keys, points and holders
 *
 * A key is a name as in base/key_name.h. The ring_ functions of ring.h have the details. */

static inline uint32_t
topology_point(const struct topology *t, struct slice key)
{
	return ring_hash_key(topology_kind(t), key);
}

/* The same for N KEYS, in a fraction of the time. */
static inline void
topology_points(const struct topology *t, const struct slice *keys, unsigned n, uint32_t *points)
{
	ring_hash_keys(topology_kind(t), keys, n, points);
}

/* Whether a hash tag or a grouped database decides the point of KEY. */
static inline bool
topology_is_tagged(const struct topology *t, struct slice key)
{
	return (unlikely(topology_options(t)->kind & RING_HASH_TAGS) || key_has_magic(key)) &&
	    ring_key_is_tagged(topology_kind(t), key);
}

/* Whether A and B are one key, or have one hash tag or grouped database. */
bool topology_are_grouped(const struct topology *t, struct slice a, struct slice b);

/* Returns the hash tag that decides the point of KEY in the database DB, or an empty slice. KEY is
 * as the client wrote it. */
struct slice topology_tag(const struct topology *t, unsigned db, struct slice key);

/* The ring has topology_range_count ranges, in each of which all keys have the same holders. A range
 * ends with the point topology_range_last. Range 0 also has the points after the last range. */
size_t topology_range_count(const struct topology *t);
size_t topology_range_of(const struct topology *t, uint32_t point);
uint32_t topology_range_last(const struct topology *t, size_t range);

/* Writes the nodes that have copies of the keys at POINT to HOLDERS, in the order in which they become the primary, whether
 * they are eligible or not. Returns how many. */
unsigned topology_copies(
    const struct topology *t, uint32_t point, uint16_t holders[TOPOLOGY_HOLDERS_MAX]);

/* Writes the holders of POINT to HOLDERS, the primary first, and returns how many: at most WANT, which is at most
 * TOPOLOGY_HOLDERS_MAX, and 0 where no node can be the primary. Holders that are not eligible follow the primary,
 * because they have copies. */
unsigned topology_holders(
    const struct topology *t, uint32_t point, uint16_t *holders, unsigned want);

/* Returns the node to which Redis Cluster clients send the keys of SLOT, or TOPOLOGY_NODES_MAX if
 * there is none. Only with RING_SLOTS and RING_SINGLE is that node the primary of those keys. */
static inline unsigned
topology_slot_primary(const struct topology *t, unsigned slot)
{
	uint16_t primary;

	return topology_holders(t, slot_point(slot), &primary, 1) > 0 ? primary
								      : TOPOLOGY_NODES_MAX;
}

/* Returns the node that reports the keys of the node INDEX to Redis Cluster clients, which ask only
 * nodes with slots. That is INDEX, unless it has keys and is the primary of no slot. */
unsigned topology_reporter(const struct topology *t, unsigned index);

/* The first holder of each of N POINTS, or TOPOLOGY_NODES_MAX if a point has none. */
void topology_primaries(
    const struct topology *t, const uint32_t *points, unsigned n, uint16_t *primaries);

#endif

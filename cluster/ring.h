/* cluster/ring.h: which nodes hold a key: consistent hashing on a ring of 2^32 points (ketama).
 *
 * Each node has many points on the ring, a key has one. The owner of a key is the node of the first point at or behind
 * that of the key, wrapping around; its replicas are the next other nodes from there on. When a node leaves, the first
 * replica of each of its keys becomes the owner, and no other key moves, as long as the points of the other nodes stay.
 * They do in the kinds native, slots, ketama100 and spymemcached. In libmemcached and twemproxy they do only between numbers
 * of nodes for which the original gives each node equally many points (see ring_size).
 *
 * A ring is made from a list of nodes, names them by their index in it, and never changes: any number of threads may
 * read it. It knows no time, no socket and no other ring. cluster/ring_points.c has what each kind replays of its
 * original.
 *
 * Limits: 1 to RING_NODES_MAX nodes, RING_POINTS_MAX points. Memory: 8 bytes a point, 4 bytes an entry of the jump
 * table (the least power of two that is not below the number of points), 40 bytes and two names a node: 21 KB for 10
 * nodes of the native kind, 190 KB for 100 nodes, 12 MB for the largest ring. Making a ring takes about 200 ns a point.
 */
#ifndef CLUSTER_RING_H
#define CLUSTER_RING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/key_name.h"
#include "base/slice.h"

#define RING_NODES_MAX       1024u
#define RING_POINTS_MAX      (1u << 20)
#define RING_NODE_POINTS_MAX 1000u /* highest points of struct ring_options */
#define RING_WEIGHT_MAX      100u
#define RING_NAME_MAX        255u /* bytes of a ring name or a host */
#define RING_SPACE           (UINT64_C(1) << 32)

enum ring_kind {
#define RING_KIND(symbol, name, points, text) RING_##symbol,
#include "cluster/tbl/ring_kinds.h"
#undef RING_KIND
	RING_KINDS,

	/* No consistent hashing: all keys have one point, and its holders are the nodes in the order of
	 * the list. In a topology it always comes with RING_HASH_TAGS, and every key counts as tagged. */
	RING_SINGLE = 0x40,

	/* Added to the kind of a topology: database 0 honours hash tags too. It changes the points
	 * of keys, so topologies that differ in it are of different kinds. RING_SLOTS always has it. */
	RING_HASH_TAGS = 0x80,

	/* Shifted left by the number of a database from 0 to 15: all of its keys have one point.
	 * topology_kind adds these bits, which can differ from one epoch to the next. */
	RING_GROUPED = 0x100
};

/* Returns KIND without RING_HASH_TAGS and RING_GROUPED. */
static inline enum ring_kind
ring_kind_base(enum ring_kind kind)
{
	return (enum ring_kind)(kind & (RING_HASH_TAGS - 1));
}

/* Whether KIND has the vnodes of the native ring, and so supports weights and a number of points. */
static inline bool
ring_kind_is_weighted(enum ring_kind kind)
{
	return ring_kind_base(kind) == RING_NATIVE || ring_kind_base(kind) == RING_SLOTS;
}

static inline bool
ring_kind_is_single(enum ring_kind kind)
{
	return kind & RING_SINGLE;
}

/* Whether a running cluster can change from RING_SINGLE to KIND: see topology_is_switch. */
static inline bool
ring_kind_follows_single(enum ring_kind kind)
{
	return ring_kind_is_weighted(kind) && (kind & RING_HASH_TAGS);
}

/* With RING_SINGLE, the point of every key and the only vnode of every node. */
#define RING_SINGLE_POINT UINT32_MAX

static inline bool
ring_kind_groups(enum ring_kind kind, unsigned db)
{
	return !key_db_is_high(db) && (kind & (unsigned)RING_GROUPED << db) != 0;
}

/* Returns the point of the grouped database DB. Multiples of the golden ratio spread evenly. */
static inline uint32_t
ring_group_point(unsigned db)
{
	return db * UINT32_C(0x9e3779b9);
}

enum ring_status {
#define RING_STATUS(symbol, text) RING_##symbol,
#include "cluster/tbl/ring_statuses.h"
#undef RING_STATUS
};

/* A node as clients name it. NAME is what clients have in their configuration, without the port; an empty one stands
 * for HOST. The points of a node are hashes of this text, each with "-<number>" behind it:
 *
 *	native, slots   NAME; without one HOST:PORT
 *	libmemcached    NAME:PORT, NAME alone where the port is 11211
 *	ketama100       as libmemcached
 *	spymemcached    NAME/HOST:PORT, HOST:PORT where NAME is HOST or empty. That is how Java prints a resolved name; a NAME
 *	                with a slash is what it prints, whole but for :PORT ("cache1/10.0.0.1", "/[0:0:0:0:0:0:0:1]"), and
 *	                a slash at its beginning is left out, as the client does
 *	twemproxy       NAME, as written behind host:port:weight; without one HOST:PORT, HOST alone where the port is 11211;
 *	                82 bytes at most, a longer one breaks nutcracker itself
 */
struct ring_node {
	struct slice name, host;
	uint16_t port;
	unsigned weight; /* 1 to RING_WEIGHT_MAX; 1 in all kinds but native and slots */
	bool absent;     /* the node has no points, as if it was not there */
};

struct ring_options {
	enum ring_kind kind;
	unsigned points; /* points of a node of weight 1, for native and slots; 0 = the default */

	/* Rising points at which a range must end. Each divides a range, and changes no holder. */
	const uint32_t *cuts;
	size_t cut_count;
};

struct ring;

/* Returns the name of a kind, as settings have it, and with "+hash-tags" for a RING_HASH_TAGS
 * that the kind does not imply. */
const char *ring_kind_name(enum ring_kind kind);

/* Finds the kind called NAME; false where there is none. */
bool ring_kind_find(struct slice name, enum ring_kind *kind);

/* Returns the meaning of STATUS in words. */
const char *ring_status_text(enum ring_status status);

/* Makes *RING of the COUNT nodes at NODES, and copies them. Any status but RING_OK leaves NULL in *RING. */
enum ring_status ring_new(struct ring **ring, const struct ring_options *options,
    const struct ring_node *nodes, size_t count);

void ring_free(struct ring **ring);

/* Return what the ring was made of. The node is valid as long as the ring. */
size_t ring_count(const struct ring *ring);
const struct ring_node *ring_node(const struct ring *ring, size_t index);

/* Returns the number of points on the ring. In the kinds libmemcached and twemproxy a node has 156 points in place of
 * 160 in rings of 25, 47, 50, 55, 61, 71, 94 and 100 nodes, and of some above. Between two rings with different points
 * a node, more keys move than the share of the node that came or went. */
size_t ring_size(const struct ring *ring);

/* Returns a point of the ring: all of them with INDEX from 0 to ring_size - 1, none lower than the one before.
 * On RING_SLOTS each is the last point of a slot, and neighbours are often equal. */
uint32_t ring_point(const struct ring *ring, size_t index);

/* Returns how much of RING_SPACE the node INDEX owns. It walks over the ring. */
uint64_t ring_share(const struct ring *ring, size_t index);

/* Returns the owner of POINT, within some ns. */
unsigned ring_owner(const struct ring *ring, uint32_t point);

/* Writes the owner of POINT and then its replicas to HOLDERS, and returns how many: WANT, or all nodes of a smaller
 * ring. The second takes no more time than the first; further ones take a walk over the next points. */
size_t ring_holders(const struct ring *ring, uint32_t point, uint16_t *holders, size_t want);

/* The first holder of each of N POINTS. The look-ups wait for memory together. */
void ring_owners(const struct ring *ring, const uint32_t *points, unsigned n, uint16_t *owners);

/* Walk over the ring: the first one returns the place of the owner of POINT, the second one the node at *PLACE, and goes on
 * to the next place, around the ring. One node has many places. */
size_t ring_place(const struct ring *ring, uint32_t point);
unsigned ring_next(const struct ring *ring, size_t *place);

/* Returns the hash tag of KEY, or an empty slice. As in Redis Cluster, the tag is the text between
 * the first "{" and the next "}". */
struct slice ring_hash_tag(struct slice key);

/* Returns the point of KEY, a name as in base/key_name.h, on every ring of KIND. Keys with the same
 * hash tag have one point outside database 0, and with RING_HASH_TAGS in all. The kinds that hash
 * keys by MD5 take about 130 ns, nearly all of it in OpenSSL.
 *
 * On RING_SLOTS the point is in the key's slot, with two exceptions: a grouped database, and a long
 * key whose head has no whole tag. Such a key has its point of the native ring with RING_HASH_TAGS. */
uint32_t ring_hash_key(enum ring_kind kind, struct slice key);

/* The same for N KEYS, in a fraction of the time. */
void ring_hash_keys(enum ring_kind kind, const struct slice *keys, unsigned n, uint32_t *points);

/* Whether a hash tag or a grouped database decides the point of KEY. */
bool ring_key_is_tagged(enum ring_kind kind, struct slice key);

/* Whether A and B are one key, or have one hash tag or grouped database; or one is placed at the point
 * of the other (key_encode_placed). It rarely has to hash. */
bool ring_keys_are_grouped(enum ring_kind kind, struct slice a, struct slice b);

#endif

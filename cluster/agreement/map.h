/* cluster/agreement/map.h: the map of an epoch: what the voters of the epoch before have decided.
 *
 * A map is a topology (topology.h) and what agreement needs beside it: which process each node is (its incarnation), who
 * votes on the next epoch, and to which history of the cluster it belongs. Epoch, nodes and marks are those of the
 * topology, and a node has the same index in both. So who only places keys goes by map->topology, and nodes that know no
 * maps are sent its text. A map of 128 nodes takes 1 KB more than its topology.
 *
 * A map without voters is the list of a command line: nobody can decide what follows it but all its nodes (founding.h).
 *
 * Two nodes answer for a key: its *owner*, the first eligible one of its holders, and its *first copy*, the next eligible
 * one, which answers reads and becomes the owner if that fails. A map *takes* a key from a node that loses one of these
 * roles by it. An owner that becomes the first copy loses one; a first copy that becomes the owner does not.
 *
 * As bytes, in files and messages, all numbers little endian:
 *
 *	 0       8      12     16  24    28     32
 *	 +-------+------+------+---+-----+------+- - - - - - - - -+- - - - - -+- - - - - - - -+- - - - -+
 *	 |history|voters| text |job|its  | goal | node, id        | text of   | incarnation   | text of |
 *	 |       |      | size |   |state| size | of each voter   | topology  | of each node  | goal    |
 *	 +-------+------+------+---+-----+------+- - - - - - - - -+- - - - - -+- - - - - - - -+- - - - -+
 *
 * Bit 8 of the job's state is ONLY_PINS. Releases before 0.6.0 reject such a map, as they reject pins.
 *
 * A map does not change once it is made: any thread reads it.
 */
#ifndef CLUSTER_AGREEMENT_MAP_H
#define CLUSTER_AGREEMENT_MAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/topology.h"

#define MAP_VOTERS_MAX 7u
#define MAP_HEAD       32u
#define MAP_GOAL_MAX   ((size_t)48 << 10) /* bytes of a goal: a map fits into a frame */
#define MAP_BYTES_MAX                                                                              \
	(MAP_HEAD + 16 * (size_t)MAP_VOTERS_MAX + TOPOLOGY_TEXT_MAX +                              \
	    8 * (size_t)TOPOLOGY_NODES_MAX + MAP_GOAL_MAX)

/* A voter is a file on a node. Where the file is lost, the node has another voter, with another id. */
struct map_voter {
	uint64_t node; /* the id of the node in the topology */
	uint64_t id;
};

/* A change of the list that comes in several steps (job.h). */
enum map_job_state { MAP_JOB_NONE, MAP_JOB_RUNS, MAP_JOB_DONE, MAP_JOB_CANCELLED, MAP_JOB_STATES };

struct map_job {
	uint64_t id; /* the epoch with which it began */
	enum map_job_state state;
	struct topology *goal; /* the list that it ends with; NULL unless it runs */
	bool only_pins;        /* it runs in a durable cluster, and changes nothing but pins */
};

/* Whether a regular holder can be a learner (complete.h). The next holder of a pin (pins.h) copies
 * its range as a stand-in. */
static inline bool
map_job_has_learners(const struct map_job *job)
{
	return job->state == MAP_JOB_RUNS && !job->only_pins;
}

/* In place of an incarnation: why a node owns nothing that has had no keys as the process that it is. A node that has lost them bears the
 * incarnation that had them. */
enum {
	MAP_MARKED,  /* an operator has taken them */
	MAP_JOINS,   /* it is new, and gets its items */
	MAP_ASIDE,   /* a job takes it out of the list, or gives it another share */
	MAP_RETURNS, /* a job has done so, and it gets its items */
	MAP_PROCESS, /* a bit that the incarnation of each process has */
};

struct map {
	struct topology *topology;
	uint64_t history; /* drawn when the cluster was founded: others of its name differ in it */
	uint64_t digest;  /* of all its bytes */
	unsigned voter_count;
	struct map_voter voters[MAP_VOTERS_MAX];
	uint64_t incarnations[TOPOLOGY_NODES_MAX]; /* by index */
	struct map_job job;                        /* the last one */
	struct slice bytes;
};

/* Some nodes of one topology, by index. */
struct map_set {
	uint64_t words[TOPOLOGY_NODES_MAX / 64];
};

static inline bool
map_set_has(const struct map_set *set, unsigned index)
{
	return (set->words[index / 64] >> index % 64 & 1) != 0;
}

static inline void
map_set_add(struct map_set *set, unsigned index)
{
	set->words[index / 64] |= UINT64_C(1) << index % 64;
}

static inline void
map_set_remove(struct map_set *set, unsigned index)
{
	set->words[index / 64] &= ~(UINT64_C(1) << index % 64);
}

static inline uint64_t
map_epoch(const struct map *m)
{
	return topology_epoch(m->topology);
}

/* Whether the node INDEX, which owns nothing, gets keys as soon as it has their items. */
static inline bool
map_gives_back(const struct map *m, unsigned index)
{
	return m->incarnations[index] != MAP_MARKED && m->incarnations[index] != MAP_ASIDE;
}

/* Makes *M of a copy of T and of what the map FORM has beside it: history, voters, incarnations and job. Any status but
 * TOPOLOGY_OK leaves NULL in *M. */
enum topology_status map_new(struct map **m, const struct topology *t, const struct map *form);

/* Makes *M of the bytes of a map, which may be those of another node: it refuses any that are wrong. */
enum topology_status map_decode(struct map **m, struct slice bytes);

void map_free(struct map **m);

/* In place of the node of a voter: an authority outside of the cluster decides the next map (authority.h). It is the only voter then. */
#define MAP_AUTHORITY UINT64_MAX

/* Returns the id of that authority; 0 = nodes vote, or nobody does. */
static inline uint64_t
map_authority(const struct map *m)
{
	return m->voter_count == 1 && m->voters[0].node == MAP_AUTHORITY ? m->voters[0].id : 0;
}

/* Whether both name the same voters, in any order. Where there is an authority, all nodes give their word beside it (lease.h), so it is the same
 * nodes, too. */
bool map_same_voters(const struct map *a, const struct map *b);

#define MAP_NOBODY UINT16_MAX

/* The nodes that answer for a key, by index. */
struct map_roles {
	uint16_t owner, copy; /* MAP_NOBODY = there is none */
};

/* Returns the roles of the keys at POINT of the ring. */
struct map_roles map_roles(const struct map *m, uint32_t point);
struct map_roles map_roles_of(const struct topology *t, uint32_t point);

/* Whether the node ID holds POINT by T. Sets PRIMARY in any case, to MAP_NOBODY if there is none. */
bool map_holds(const struct topology *t, uint32_t point, uint64_t id, unsigned *primary);

/* Whether the keys at POINT have another owner or first copy by TO, which follows FROM. A switch moves all keys. */
bool map_moves(const struct map *from, const struct map *to, uint32_t point);

/* Finds the nodes of FROM from which TO takes any key; walks over both rings, 2 ms for 128 nodes. */
void map_losers(const struct map *from, const struct map *to, struct map_set *losers);

/* Adds to OWNERS the nodes that own keys by FROM whose first copy is one of COPIES and loses that role by TO. */
void map_owners(const struct map *from, const struct map *to, const struct map_set *copies,
    struct map_set *owners);

/* Finds the nodes of TO that answer for the keys that the node INDEX of FROM owns and TO moves. They must have all that
 * it has written, for a change that is planned. */
void map_heirs(const struct map *from, const struct map *to, unsigned index, struct map_set *heirs);

#endif

/* t/agreement/assembly.h: many nodes that agree, in one thread: the agreement of each (cluster/agreement/agreement.h), a server that
 * answers for keys as it is told, clocks that run apart, and a network that loses, delays and repeats. One seed decides all of
 * it.
 *
 * The server is no more than what matters here: by which map it answers, until when, and which keys it has released. All times
 * are nanoseconds. */
#ifndef T_AGREEMENT_ASSEMBLY_H
#define T_AGREEMENT_ASSEMBLY_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/agreement.h"
#include "t/agreement/shelf.h"
#include "t/lib/mail.h"
#include "t/lib/random.h"

#define MILLISECOND     UINT64_C(1000000)
#define ASSEMBLY_LEASE  (800 * MILLISECOND)
/* A server that does nothing for so long is fenced. */
#define ASSEMBLY_STANDS (600 * MILLISECOND)
#define ASSEMBLY_NODES  128u
#define ASSEMBLY_POINTS 24u /* of the ring, at which the keys are that the test looks at */

/* What the keeper of a node shares with its server: until when each of the last maps holds. */
struct assembly_page {
	uint64_t epochs[4], until[4];
};

struct assembly_node {
	struct assembly *all;
	unsigned index;
	uint64_t id;
	uint64_t clock, rate; /* the rate: parts of a million that the clock is faster than time */
	uint64_t starts;      /* so many times the node was started */
	bool is_signed;       /* its incarnations show that it is newer than 0.2.0 */
	bool has_shelf;       /* it has been given the shelf as its authority */
	uint64_t asked,
	    asked_at; /* the number of its last request to that, and when it was sent; 0 = that has had an answer */

	/* The keeper. */
	bool keeper;
	uint64_t stands; /* it does nothing before, by the time of all */
	struct agreement agreement;
	char *file; /* of its voter; NULL = none */
	size_t file_size;
	bool disk_fails; /* the file cannot be written */
	bool keeps_keys; /* the server refuses to release keys, as it does if an heir lacks items */

	/* The server. */
	bool server;
	uint64_t frozen; /* the same */
	uint64_t turned; /* when the keeper last saw it run */
	bool fenced;     /* the keeper has seen that it stands */
	struct assembly_page page;
	struct map *map, *next; /* by which it answers, and by which it does soon */
	struct map *release;    /* the keys that it takes are released */
	uint64_t map_due, release_due, ready_due, whole_due;
	bool released;
	struct map_set lacks; /* the primaries whose items it would drop in a failover */
	unsigned learner_rank;
};

struct assembly {
	struct random_state r;
	unsigned count;
	uint64_t now;
	struct topology *list;
	struct assembly_node nodes[ASSEMBLY_NODES];
	struct mail *messages; /* the next one first */

	/* Faults of the network: parts of a hundred that are lost and sent twice, the longest delay, and which nodes FROM do not
	 * reach TO. */
	unsigned lost, twice;
	uint64_t delay;
	bool cut[ASSEMBLY_NODES][ASSEMBLY_NODES];

	/* An authority for all that start from then on, which some do not reach. */
	bool has_shelf;
	struct shelf shelf;
	bool cut_shelf[ASSEMBLY_NODES];

	/* Nodes that start from then on have logs, and wait so long for each other's; 0 = no logs. */
	uint64_t log_wait;
	enum ring_kind kind;
	uint64_t grace; /* their --failover-grace */

	unsigned
	    zones; /* in which the nodes are, one behind the other; set before assembly_begin, 0 = none */
	uint32_t points[ASSEMBLY_POINTS];
	uint64_t without[ASSEMBLY_POINTS]; /* for how long nobody has owned it */
	uint64_t longest;                  /* the longest of these since a test has set it to 0 */
};

/* Makes COUNT nodes, which run. The caller has set ZONES and HAS_SHELF, and all else to zero. */
void assembly_begin(struct assembly *a, unsigned count, struct random_state r);
void assembly_end(struct assembly *a);

/* Lets time pass, and checks in each millisecond that no key has two owners. */
void assembly_run(struct assembly *a, uint64_t milliseconds);

/* Waits until all keys have an owner and all nodes that run go by one map. Fails where that takes longer than MILLISECONDS.
 * Returns how long it took. */
uint64_t assembly_settle(struct assembly *a, uint64_t milliseconds);

/* The process of a server ends; its keeper says so. */
void assembly_crash(struct assembly *a, unsigned node);

/* The whole machine ends. */
void assembly_kill(struct assembly *a, unsigned node);

/* The node starts anew, with the file of its voter or without. */
void assembly_start(struct assembly *a, unsigned node, bool with_file);

/* The server alone, or the machine, stands still. */
void assembly_freeze(struct assembly *a, unsigned node, bool all, uint64_t milliseconds);

/* An operator gives NODE the list T, which is the next one. */
void assembly_wish(struct assembly *a, unsigned node, const struct topology *t);

/* An operator asks NODE for a job that ends with the list GOAL. */
void assembly_begin_job(
    struct assembly *a, unsigned node, const struct topology *goal, bool returns);

/* No keeper votes, and an operator has given all nodes the list T. */
void assembly_tell_list(struct assembly *a, const struct topology *t);

/* Whether all keys have an owner, and all nodes that run go by one map. */
bool assembly_is_settled(const struct assembly *a);

/* Returns the newest map that any keeper knows; one runs. */
const struct map *assembly_newest_map(const struct assembly *a);

/* Ends all faults, and starts the nodes that have ended. */
void assembly_heal(struct assembly *a);

/* Tells how long keys had no owner in N rounds: SUM and WORST nanoseconds. */
void assembly_report(
    const struct assembly *a, const char *what, uint64_t sum, uint64_t worst, unsigned n);

/* Whether a node that runs has a copy of the key at a point. */
bool assembly_has_copy(const struct assembly *a, unsigned point);

/* Returns the highest epoch that any server goes by. */
uint64_t assembly_epoch(const struct assembly *a);

/* Returns which node owns the key at a point, and says so: MAP_NOBODY where none does. */
unsigned assembly_owner(const struct assembly *a, unsigned point);

#endif

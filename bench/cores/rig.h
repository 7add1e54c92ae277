/* bench/cores/rig.h: a server without sockets and threads, or two that replicate to each other.
 *
 * Each worker has one client. The caller's thread number N plays worker N of every node, so the
 * links between the nodes need no locks. The journal and the flash file are in the working
 * directory.
 */
#ifndef BENCH_CORES_RIG_H
#define BENCH_CORES_RIG_H

#include "bench/cores/workloads.h"
#include "server/core/clock.h"
#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/settings/settings.h"

#define RIG_WORKERS_MAX 64u

struct seat {
	_Alignas(64) struct worker *worker;
	struct client client;
	struct conn *conn, *links[2];
	uint64_t tick_ms;
};

struct rig_node {
	struct clock clock;
	struct server server;
	struct cluster cluster;
	struct worker *workers[RIG_WORKERS_MAX];
	struct seat seats[RIG_WORKERS_MAX];
};

struct rig {
	const struct workload *workload;
	struct settings settings;
	unsigned node_count;
	struct rig_node nodes[2];
};

/* Starts the workload NAME. ARGV has further options of the server, such as -t, and ends with NULL.
 * Exits after an error. Nothing is ever freed. The calling thread joins the store, and is paused. */
void rig_init(struct rig *rig, const char *name, char **argv);

/* The seat's worker serves REQUESTS and its links. The thread is paused before and after that. */
void rig_turn(struct seat *seat, struct slice requests);

/* Worker ID of each node serves the next batch of its client. An error reply is a panic. */
void rig_warm(struct rig *rig, unsigned id);

/* Turns of each worker after which the workload is in its steady state. */
unsigned rig_warm_turns(const struct rig *rig);

#endif

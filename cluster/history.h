/* cluster/history.h: the last topologies of the cluster, by their epochs, as text.
 *
 * A node that was away while several topologies followed each other must know them all: an item that it has from before
 * is up to date only if the node held its key in each of them (stale.h). So each node keeps the last HISTORY_LENGTH ones
 * and sends another node those that it has missed, before the present one.
 *
 * Any thread calls these; the history has a lock of its own.
 */
#ifndef CLUSTER_HISTORY_H
#define CLUSTER_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/lock.h"
#include "base/slice.h"

struct topology;

#define HISTORY_LENGTH 64u

struct history {
	struct lock lock;
	struct history_entry {
		uint64_t epoch; /* 0 = there is none */
		struct slice text;
	} entries[HISTORY_LENGTH] GUARDED_BY(lock); /* by epoch modulo HISTORY_LENGTH */
};

void history_init(struct history *h);
void history_fini(struct history *h);

/* Keeps T, by which this node goes from now on, in place of another one of its epoch. Where memory is out, H has none of
 * that epoch. */
void history_add(struct history *h, const struct topology *t);

/* Keeps the topology TEXT, which another node says that this one has missed. What H has of its epoch or a later one in
 * its place stays. */
void history_learn(struct history *h, struct slice text);

/* Drops the topologies before EPOCH. */
void history_forget(struct history *h, uint64_t epoch);

/* Whether H has the topologies of all epochs from FIRST up to the one before END. */
bool history_has(struct history *h, uint64_t first, uint64_t end);

/* Copies the text of the topology of EPOCH to TO, which has TOPOLOGY_TEXT_MAX bytes. Returns its length; 0 where H has
 * none. */
size_t history_copy(struct history *h, uint64_t epoch, char *to);

/* Returns the topology of EPOCH, which is the caller's. NULL where H has none, or memory is out. */
struct topology *history_topology(struct history *h, uint64_t epoch);

#endif

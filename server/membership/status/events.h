/* server/membership/status/events.h: logs each failover, failback and membership change once per node:
 *
 *	node b has failed over: its process exited or hung (epoch 5, decided by the voters, took 12 ms)
 *	membership change: add node d (epoch 7, requested by tcp:10.0.0.9:4711, took 31 ms)
 *
 * A topology does not say who asked for it. So a node remembers the last request that it received,
 * and matches it with the changes that follow. Nothing here affects the cluster's behaviour.
 * Only the cluster thread calls these functions.
 */
#ifndef SERVER_MEMBERSHIP_STATUS_EVENTS_H
#define SERVER_MEMBERSHIP_STATUS_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/agreement/map.h"

#define EVENT_CLIENT_MAX 64u
#define EVENT_CHANGE_MAX 700u

struct keeper_message;
struct membership_thread;

struct event_origin {
	char client[EVENT_CLIENT_MAX]; /* empty = the request did not arrive at this node */
	uint64_t at;                   /* as monotonic_ms */
};

/* All zeros is a valid start. */
struct events {
	/* The last topology that an operator offered, and the one that was current then. */
	struct event_origin offer;
	struct topology *offered, *offered_over;

	/* The last request to start or cancel a job, until that happens. */
	struct event_origin job_request;

	struct {
		uint64_t id; /* 0 = no job is running */
		struct event_origin origin;
		struct topology *from;
		char change[EVENT_CHANGE_MAX];
	} job;

	/* When nodes failed over. A node id of 0 marks a free entry. */
	struct {
		uint64_t node, at;
	} failed[TOPOLOGY_NODES_MAX];

	const struct keeper_message *decision; /* set while the voters' topology is published */
	bool has_published;
};

void events_fini(struct events *e);

/* CLIENT has offered the encoded topology BYTES. If BYTES is empty, it has asked for a job. */
void events_on_request(struct membership_thread *t, const char *client, struct slice bytes);

/* AFTER has replaced BEFORE. This node began to apply it at BEGUN (monotonic_ms). */
void events_on_topology(struct membership_thread *t, const struct topology *before,
    const struct topology *after, uint64_t begun);

/* The job ID has a new STATE. GOAL is its encoded target topology while it runs. */
void events_on_job(
    struct membership_thread *t, uint64_t id, enum map_job_state state, struct slice goal);

#endif

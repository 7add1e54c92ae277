/* server/region/region.h: replication between regions. README.md has the rules.
 *
 * Every server but a sidecar has a struct region. Until a pool is shared it has no thread, no
 * observer, no timer and little memory.
 */
#ifndef SERVER_REGION_REGION_H
#define SERVER_REGION_REGION_H

#include <stdbool.h>
#include <stdint.h>

struct frame;
struct link;
struct region;
struct remotes;
struct server;
struct topology;
struct worker;

/* ---------------------------------------------------------------- for the main thread */

/* Sets server->region. Call it after membership_attach and pools_attach, and before there are
 * workers. False if memory is out. */
bool region_new(struct server *server, struct remotes *remotes);

/* Takes up the position that region_save has left at PATH, if it was sealed with ITEMS, and deletes
 * the file. Call it before there are workers. restart/README.md has the rules. */
void region_load(struct region *r, const char *path, uint64_t items);

/* Saves the position after the workers have been freed. The next store needs the same HASH_SEED.
 * If the result is true, seal the file once the items are saved. ITEMS identifies that save. */
bool region_save(struct region *r, const char *path, uint64_t hash_seed);
void region_seal(const char *path, uint64_t items);

/* A durable node that restarts as a primary lets its failover pass before it connects. Its replicas would otherwise
 * doubt what they have, and their logs would begin anew. LEASE is in nanoseconds. */
void region_stay_silent(struct region *r, uint64_t lease);

/* Call these after the workers have started, and before they stop. */
void region_start(struct region *r);
void region_stop(struct region *r);

/* Call it after the workers have been freed. *R may be NULL. */
void region_free(struct region **r);

/* ---------------------------------------------------------------- for the workers of a cluster */

/* W, which has a region_worker, has taken the topology after BEFORE. */
void region_on_topology(struct worker *w, const struct topology *before);

/* The link_handler of FRAME_REGION. */
bool region_on_frame(struct link *l, const struct frame *frame);

/* ---------------------------------------------------------------- for the cluster thread; R may be NULL */

/* Whether the planned change to NEXT has to wait, because a connected follower would find a gap in the log of a
 * node that gets keys. That lasts for at most 30 s after that log has begun. */
bool region_delays_handover(struct region *r, const struct topology *next);

/* The same for the change by which this node gets its keys back, or gives them up. Ask before the voters hear of
 * it: they pause for longer after each refusal. */
bool region_delays_request(struct region *r, bool wants_keys);

/* For a restarted node that is still a primary by the topology. Whether it has to let its replicas take over, which
 * have its log and its checkpoints. Meanwhile it neither asks for its keys nor resyncs items that it has loaded. */
bool region_awaits_failover(struct region *r);

/* This node's followers delay no handover any more. */
void region_stop_delaying(struct region *r);

/* Whether a handover has just been delayed. */
bool region_handover_waits(struct region *r);

#endif

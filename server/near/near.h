/* server/near/near.h: the near cache: this node's cached copies of other nodes' keys, and the
 * holder's end of the sessions that keep them fresh. README.md has the design.
 *
 * A function that takes a worker runs on that worker's thread. Reads need worker.near; the hooks
 * do nothing without it.
 */
#ifndef SERVER_NEAR_NEAR_H
#define SERVER_NEAR_NEAR_H

#include <stdbool.h>
#include <stdint.h>

#include "server/link/link.h"
#include "slab/locks/loan.h"

struct near_copy;
struct stats_sink;

/* ---------------------------------------------------------------- reads */

/* For reads of one client that have all arrived. */
struct near_reader {
	struct worker *worker;
	unsigned user; /* see near_user_of */
	bool any_type; /* structures are found too */
	uint64_t now;  /* answer_clock; 0 until a copy is found */
};

struct near_reader near_reader_of(const struct conn *c, bool any_type);

/* Sets COPIES to the copies that may answer N KEYS, whose primaries are NODES, and returns a bit for
 * each that is set. A copy is valid until the turn ends. Other keys count towards being cached,
 * unless their node is not a peer's index in the topology. */
uint32_t near_find(struct near_reader *r, const struct store_key *keys, const int *nodes,
    unsigned n, const struct near_copy **copies);

/* Counts N copies that were found, but not served, as misses. */
void near_count_unused(const struct near_reader *r, unsigned n);

/* Counts a hit, and shows COPY as its primary would. The expiry is relative to worker.now_ms with
 * IN_MS, and otherwise to worker.now. */
void near_serve(
    const struct near_reader *r, const struct near_copy *copy, bool in_ms, struct store_loan *loan);

/* ---------------------------------------------------------------- for server/membership */

/* Sets cl->near if the settings ask for a near cache. False if memory is out. No worker exists. */
bool near_start(struct cluster *cl);
void near_stop(struct cluster *cl);

void near_worker_init(struct worker *w);
void near_worker_fini(struct worker *w);
void near_on_topology(struct worker *w);

/* Every 20 ms, between reads. */
void near_tick(struct worker *w);

/* Sends the queued fetches. W has a near cache. */
void near_turn_end(struct worker *w);

/* A NEAR frame on an outgoing link. */
link_handler near_on_frame;
void near_link_down(struct link *l);

/* `stats near` and `stats nearkeys`. */
void near_tell_stats(struct conn *c, struct stats_sink *sink);
void near_tell_keys(struct conn *c, struct stats_sink *sink);

#endif

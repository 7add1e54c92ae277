/* server/replicate/prospect.h: whether the replicas could confirm a pop.
 *
 * admission.h tolerates a short wait for a copy, because a write that fails can be repeated. A pop
 * that has run cannot. W's thread calls these functions.
 */
#ifndef SERVER_REPLICATE_PROSPECT_H
#define SERVER_REPLICATE_PROSPECT_H

#include <stdbool.h>
#include <stdint.h>

struct replicate;
struct replicate_worker;
struct store_key;

/* Whether NEED replicas would confirm a change of KEY without a copy or a resync. */
bool prospect_is_good(struct replicate_worker *w, const struct store_key *key, unsigned need);

/* Whether all replicas that count, and at least NEED, have all changes of W before POSITION. That
 * includes changes that they refused at first. */
bool prospect_is_level(const struct replicate_worker *w, uint64_t position, unsigned need);

/* A pop waits for its confirmation, so replicas that stay behind block a write (admission.h). */
void prospect_note_waiting(struct replicate_worker *w);

/* Whether this node is about to exit without a handover. Its replicas may exit first, so a durable
 * node runs no more pops. Any thread. */
void prospect_set_ending(struct replicate *r, bool is_ending);

#endif

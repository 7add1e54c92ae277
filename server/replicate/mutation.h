/* server/replicate/mutation.h: changes of the store on their way into a worker's backlog. */
#ifndef SERVER_REPLICATE_MUTATION_H
#define SERVER_REPLICATE_MUTATION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/replicate/backlog.h"
#include "slab/store.h"

struct replicate;
struct replicate_worker;

/* Observes the store for the process CONTEXT (struct replicate). The store calls it with the
 * key's stripe locked. */
void mutation_observe(void *context, const struct store_mutation *mutation);

/* Appends a change that this thread made, with the key's stripe locked: to the backlog of the
 * worker that it serves, or to the one for other threads, which worker 0 empties. */
void mutation_append(
    struct replicate *r, enum backlog_what what, const struct store_key *key, uint64_t seqno);

/* The same for a change of W's present writer. */
struct backlog_entry *mutation_append_own(struct replicate_worker *w, enum backlog_what what,
    const struct store_key *key, uint64_t seqno);

/* The next entry of W's backlog is a change of its present writer. */
void mutation_track(struct replicate_worker *w);

/* Appends a change that this node has learnt from a peer as the primary of KEY, so that
 * all replicas get it. It is no writer's: nobody waits for it. SEQNO 0 = not known. W's
 * thread, without locks. */
void mutation_propagate(
    struct replicate_worker *w, enum backlog_what what, struct slice key, uint64_t seqno);

/* Whether W's node holds KEY as a replica. IS_MARKED tells whether the item has STORE_COPY, which may
 * be outdated until the walk after a topology change is over. W's thread. */
bool mutation_is_copy(struct replicate_worker *w, struct slice key, bool is_marked);

#endif

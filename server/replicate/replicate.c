/* server/replicate/replicate.c: what the process has once: the observer of its store, tombstones,
 * and what it knows of its peers. */
#include "server/replicate/replicate.h"

#include <stdlib.h>

#include "base/assert.h"
#include "server/core/durable.h"
#include "server/replicate/custody.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/mutation.h"
#include "server/replicate/restate.h"
#include "server/replicate/state.h"
#include "server/replicate/wins.h"

#define TOMBSTONES       65536u
#define BACKGROUND_BYTES ((size_t)1 << 20)

struct replicate *
replicate_new(const struct replicate_options *options)
{
	struct replicate *r = calloc(1, sizeof(*r));

	ASSERT(options->workers > 0);
	if (r == NULL)
		return NULL;
	r->options = *options;
	r->store = options->store;
	r->transport = options->transport;
	r->random = options->seed;
	r->begun = r->transport->clock();
	lock_init(&r->lock, LOCK_MUTATIONS);
	shared_walk_init(&r->walk);
	partial_init(r);
	r->deleted = tombstones_new(TOMBSTONES);
	r->stamps = tombstones_new(TOMBSTONES);
	r->workers = calloc(options->workers, sizeof(struct replicate_worker *));
	r->wins = calloc(WIN_PLACES, sizeof(*r->wins));
	if (r->wins == NULL || r->deleted == NULL || r->stamps == NULL || r->workers == NULL ||
	    !edit_logs_init(r) || !backlog_init(&r->background, BACKGROUND_BYTES)) {
		replicate_free(&r);
		return NULL;
	}
	store_observe(
	    r->store, DURABLE_OPTION(RESTATE, options) ? restate_observe : mutation_observe, r);
	store_replicated(r->store, true);
	return r;
}

void
replicate_free(struct replicate **rp)
{
	struct replicate *r = *rp;

	*rp = NULL;
	if (r == NULL)
		return;
	for (unsigned i = 0; r->workers != NULL && i < r->options.workers; i++)
		ASSERT(r->workers[i] == NULL);
	for (struct replicate_peer *peer; (peer = LIST_FIRST(&r->peers)) != NULL;) {
		LIST_REMOVE(peer, entry);
		edit_followers_fini(r, peer);
		free(peer);
	}
	custody_fini(r);
	edit_logs_fini(r);
	backlog_fini(&r->background);
	tombstones_free(&r->deleted);
	tombstones_free(&r->stamps);
	partial_fini(r);
	shared_walk_fini(&r->walk);
	lock_fini(&r->lock);
	free(r->notes);
	free(r->wins);
	free(r->workers);
	free(r);
}

static struct replicate_peer *
peer_new(const struct replicate *r)
{
	struct replicate_peer *peer = calloc(1, sizeof(*peer));

	if (peer == NULL || edit_followers_init(r, peer))
		return peer;
	edit_followers_fini(r, peer);
	free(peer);
	return NULL;
}

/* The workers take the peers in turn. */
static unsigned
next_round_worker(const struct replicate *r)
{
	const struct replicate_peer *newest = LIST_FIRST(&r->peers);

	return newest != NULL ? (newest->round_worker + 1) % r->options.workers : 0;
}

struct replicate_peer *
replicate_peer_get(struct replicate *r, uint64_t id)
{
	struct replicate_peer *peer;

	lock_take(&r->lock);
	LIST_FOREACH(peer, &r->peers, entry)
		if (peer->id == id)
			break;
	if (peer == NULL && (peer = peer_new(r)) != NULL) {
		peer->id = id;
		peer->round_worker = next_round_worker(r);
		peer->replicate = r;
		peer->transport = r->transport;
		LIST_INSERT_HEAD(&r->peers, peer, entry);
	}
	lock_release(&r->lock);
	return peer;
}

/* server/flash/loads.h: how a worker gets values from the file without blocking.
 *
 * A *load* puts the value back into the store, for a command. A *peek* leaves the stub as it is, and
 * gives a private copy to a sender, so that a backup or a resync does not displace the hot items.
 *
 * The worker calls all functions, and only if w->flash is set.
 */
#ifndef SERVER_FLASH_LOADS_H
#define SERVER_FLASH_LOADS_H

#include <sys/queue.h>

#include "server/core/worker.h"
#include "slab/flash/stubs.h"
#include "slab/locks/keylock.h"

/* W's thread begins (RUNS) or ends its event loop. This sets w->flash. */
void flash_worker_runs(struct worker *w, bool runs);

/* W was woken: takes the reads that have ended. */
void flash_woken(struct worker *w);

/* For tests: with flash_options.is_eager, moves out all values that were stored or loaded. */
void flash_move_eagerly(struct worker *w);

/* ---------------------------------------------------------------- loads */

/* Waits until no key of a granted claim has a stub. It times out if the disk is hung, or after twenty
 * times flash_options.timeout_ms. */
struct flash_wait {
	/* Called between commands. After a timeout, or if memory has no room for a value, the
	 * claim has LACKS_VALUES. */
	void (*done)(struct flash_wait *wait);

	/* loads.c's own. */
	struct store_claim *claim; /* NULL: it does not wait */
	size_t next, asked;        /* the keys before these have their values; are being loaded */
	uint64_t since;            /* as flash_worker.clock_ms */
	unsigned retries;
	struct flash_queue *queue; /* of the value for which it waits */
	struct flash_waits *line;  /* in which it waits */
	TAILQ_ENTRY(flash_wait) in_line, by_age;
};

/* True if there is nothing to wait for. Otherwise DONE, which the caller has set, is called later. */
bool flash_wait_begin(struct worker *w, struct flash_wait *wait, struct store_claim *claim);
void flash_wait_cancel(struct worker *w, struct flash_wait *wait);

/* How much longer than usual a claim may need, because loads are slow at present. W may lack flash. */
uint64_t flash_extra_lock_ms(const struct worker *w);

/* Whether a key of CLAIM has a stub. */
bool flash_claim_has_stub(struct worker *w, const struct store_claim *claim);

/* Begins to load KEY for a later command, if it has a stub. False if W can begin no more loads. */
bool flash_load_ahead(struct worker *w, const struct store_key *key);

/* ---------------------------------------------------------------- peeks
 *
 * These use the calling thread's worker, and may be called under a stripe's lock. The worker takes a
 * turn whenever a read ends. A value that nobody takes is dropped after a while. */

struct flash_value;

enum flash_peek {
	PEEK_READY,
	PEEK_PENDING, /* ask again in a later turn */
	PEEK_GONE,    /* the value was overwritten or is corrupt, and its stub was evicted */
	PEEK_STALLED, /* the disk has not answered for the timeout of a read */
	PEEK_HUNG,    /* and then not for ten seconds */
};

/* Begins to read the value of STUB, or returns it. With PEEK_READY, *VALUE is the caller's. */
enum flash_peek flash_peek(const struct stub *stub, struct flash_value **value);

/* Begins to read a value that flash_peek will ask for. False if enough are being read. */
bool flash_peek_ahead(const struct stub *stub);

/* Whether any peek has yet to end, or the disk has stalled. */
bool flash_is_peeking(void);

/* Whether flash_peek of STUB would return PEEK_PENDING. It begins the read if the budget allows. */
bool flash_peek_is_pending(const struct stub *stub);

/* A replica or a region goes without a value, because that could not be read. */
void flash_count_unsent(void);

struct slice flash_value_bytes(const struct flash_value *value);
void flash_value_free(struct flash_value **value); /* takes NULL */

/* Is told when a peek may have a new result. */
struct flash_listener {
	void (*ready)(struct flash_listener *listener);
	LIST_ENTRY(flash_listener) entry;
	bool listens;
};

/* READY is called once, between commands. Both functions may be repeated. */
void flash_listen(struct worker *w, struct flash_listener *listener);
void flash_unlisten(struct flash_listener *listener);

#endif

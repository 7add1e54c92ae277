/* server/replicate/mark.h: the walk over the store after each change of the topology. See mark.c. */
#ifndef SERVER_REPLICATE_MARK_H
#define SERVER_REPLICATE_MARK_H

#include <stdbool.h>
#include <stdint.h>

#include "server/replicate/span.h"

struct replicate;
struct replicate_progress;
struct replicate_ranges;
struct replicate_worker;

/* The lock of struct replicate guards it. */
struct mark_walk {
	bool runs;        /* atomic too */
	uint64_t epoch;   /* of the placement that it is for */
	uint64_t agreed;  /* the last epoch that all workers were seen to have */
	uint64_t discard; /* the number of the replicate_discard that it carries out; 0 = none */
	const struct replicate_ranges *ranges; /* that it discards; NULL = all */
	enum span_source source;
	struct store_scan at; /* the first step that no worker has taken */
	uint32_t end;         /* the walk over SOURCE ends before this step */
	unsigned busy;        /* workers in the middle of a span */
	bool undoes;          /* it restores the marks of the base */

	bool has_base;           /* see mark_keep_base */
	struct store_scan moved; /* the steps before this one may have other marks than the base */
	uint64_t base_epoch;     /* the last epoch that needs the marks of the base; 0 = none */
	uint64_t waits_until;    /* see replicate_expect_failback */
};

/* Continues the walk for less than 1 ms, or begins one where the marks are not of W's placement.
 * True where there is more to do; always false of other workers than worker 0. W's thread. */
bool mark_slice(struct replicate_worker *w);

/* Continues the walk that mark_slice has begun, until the time UNTIL of the transport's clock. True
 * if it has stopped only because of that time. The thread of W, which may be any worker. */
bool mark_go_on(struct replicate_worker *w, uint64_t until);

/* Whether a walk is under way and not suspended; and how far it has come, added to P. Any thread. */
bool mark_runs(const struct replicate *r);
void mark_progress(struct replicate *r, struct replicate_progress *p);

/* ---------------------------------------------------------------- for partial/partial.c
 *
 * The caller holds the lock of struct replicate. */

/* From the end of the topology EPOCH on, which is the *base*, the node records the keys that change.
 * If the topology EPOCH of the second function needs the same marks, its walk visits only these keys,
 * and the steps that the walks in between have reached. The third one gives up the base. */
void mark_keep_base(struct replicate *r, uint64_t epoch);
void mark_return_to_base(struct replicate *r, uint64_t epoch);
void mark_forget_base(struct replicate *r);

/* Whether such a walk is under way. */
bool mark_uses_recording(const struct replicate *r);

#endif

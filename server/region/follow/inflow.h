/* server/region/follow/inflow.h: an inflow, and its queue of letters.
 *
 * The thread of stream/ opens it and posts letters. One worker adopts it, applies them in order, and
 * frees it when it is closed and has none left.
 */
#ifndef SERVER_REGION_FOLLOW_INFLOW_H
#define SERVER_REGION_FOLLOW_INFLOW_H

#include "server/command/await.h"
#include "server/region/follow/state.h"

struct letter {
	STAILQ_ENTRY(letter) entry;
	enum letter_kind { LETTER_RECORDS, LETTER_PROGRESS, LETTER_GAP, LETTER_COPIED } kind;
	uint64_t time, behind;
	struct buffer records;
};

struct inflow {
	/* Constant. */
	struct region_follow *follow;
	struct followed_pool *pool;
	struct followed_source *source;
	struct source_status *status;
	uint64_t view;
	struct ring_times ranges;
	enum quota_share share;
	char prefix[QUOTA_PREFIX_MAX];
	unsigned prefix_len, worker_id;
	int bell;

	/* Guarded by the mail lock. */
	LIST_ENTRY(inflow) of_node;
	STAILQ_HEAD(, letter) letters;
	size_t bytes; /* of LETTERS and CURRENT */
	bool is_adopted, is_closed, wants_copy;
	uint64_t horizon; /* of that copy */
	const char *failure;

	/* The worker's. */
	LIST_ENTRY(inflow) of_worker;
	struct worker *worker;
	struct letter *current;
	struct slice rest; /* the records of CURRENT that are not applied yet */
	struct values_receiver *receiver;
	uint64_t copy;       /* when the running copy was asked for; 0 = none runs */
	unsigned idle_ticks; /* since it last applied something */
	bool is_waiting;     /* in WAIT or in GATE */
	bool has_caught_up;
	uint64_t locked_hash; /* of the key that it has to wait for */
	struct key_wait wait;
	struct store_lock lock;
	struct flush_gate gate;
};

/* The functions below are for the worker. */

/* Moves the new inflows of W to its own list. */
void inflows_adopt(struct worker *w);

/* Frees the current letter, and makes the next one current. False if there is none. */
bool inflow_advance(struct inflow *in);

/* Drops all letters, now and later. WHY is static: see inflow_failure. */
void inflow_fail(struct inflow *in, const char *why);

void inflow_ask_for_copy(struct inflow *in, uint64_t horizon);

/* Whether the inflow is closed, and *IS_DRAINED too. */
bool inflow_is_closed(struct inflow *in, bool *is_drained);

/* Frees an inflow that is closed, and that its worker has let go. */
void inflow_free(struct inflow **in);

#endif

/* server/resp/plan/receipt_impl.h: what the files of receipts share. */
#ifndef SERVER_RESP_PLAN_RECEIPT_IMPL_H
#define SERVER_RESP_PLAN_RECEIPT_IMPL_H

#include "server/core/alarm.h"
#include "server/forward/call_round.h"
#include "server/resp/plan/plan_impl.h"

/* A receipt expires after this time, and a transaction is repeated only in the first half of it. */
#define RECEIPT_LIFE_MS         60000u
#define RECEIPT_LASTING_LIFE_MS (24u * 3600 * 1000)

#define RECEIPT_SLOTS     4096u /* of a worker; further transactions wait */
#define RECEIPT_RUN_LEN   16u   /* digits of resp_server.run_id */
#define RECEIPT_ENDED_MAX 1024u

/* The words of the commands: see receipt_item.c. */
enum {
	RECEIPT_NAME = 1,
	RECEIPT_SERIAL,
	RECEIPT_REPETITION,
	RECEIPT_LIFE = RECEIPT_REPETITION,
	RECEIPT_REPLIES,
	RECEIPT_IS_REPEATED,
};
#define RECEIPT_LASTING "lasting"

/* The owner of a receipt, as given in the receipt's name. */
struct receipt_owner {
	char run[RECEIPT_RUN_LEN]; /* random, and new at each start */
	uint32_t worker, slot;
	bool has_node; /* false in the names of releases before 0.6.0 */
	uint64_t node;
};

/* What has become of a transaction. The first three are sent between nodes. */
enum fate {
	FATE_OPEN,    /* the owner may send the transaction again, or has not answered */
	FATE_OVER,    /* the owner will not send it again, and no attempt is on its way */
	FATE_ORPHAN,  /* the owner has given it up or has ended; an attempt may yet arrive */
	FATE_REMOVED, /* the owner has left the cluster, and so cannot be asked */
};

/* The contents of a receipt's item, apart from the replies. */
struct receipt_state {
	uint64_t serial;
	uint64_t expiry;   /* as store_view_expiry */
	bool was_repeated; /* a transaction with this name was repeated, and may yet arrive */
	bool is_spent;     /* the replies are gone, and the item only refuses late attempts */
};

/* A pass over the receipts of which this node is the primary. */
struct receipt_sweep {
	struct alarm alarm; /* the first member */
	struct worker *worker;
	uint64_t due;   /* when ALARM rings, as worker_clock_ms; 0 = it is not set */
	size_t written; /* bytes of the receipts that the worker has stored since the pass began */
	uint64_t hurries_until;  /* see hurry in receipt_sweep.c */
	size_t left;             /* names that the pass has yet to take */
	struct buffer asked;     /* the receipts whose owners ROUND asks */
	struct call_round round; /* it has no nodes between passes */
};

struct receipt_worker {
	struct receipt_sweep sweep;
	uint64_t serial; /* the last one */
	uint64_t used[RECEIPT_SLOTS / 64];
	TAILQ_HEAD(, resp_plan) waiting; /* for a slot */

	/* Atomic, because any worker answers for them: the highest serial that was given up while a
	 * repetition may have been on its way; and the serial in each slot, or 0. */
	uint64_t given_up;
	uint64_t serials[RECEIPT_SLOTS];
};

struct receipts {
	/* Atomic: the last workers of other nodes that have stopped, each as a hash with its run. */
	uint64_t ended[RECEIPT_ENDED_MAX];
	uint32_t ended_count;

	unsigned count;
	struct receipt_worker *workers[]; /* atomic; NULL until that worker needs it */
};

/* ---------------------------------------------------------------- receipt.c */

/* Marks PIECE, a new plan with one member of P and that member's receipt, as a repetition. */
void receipt_continue(struct resp_plan *piece, const struct resp_plan *p, bool may_execute);

/* ---------------------------------------------------------------- receipt_slots.c */

/* NULL if memory is out. */
struct receipt_worker *receipt_worker_of(struct worker *w);

/* Gives P a slot with a new serial, which it returns. 0 if P has to wait. */
uint64_t receipt_take_slot(struct receipt_worker *rw, struct resp_plan *p);

/* The fate of this process's transaction with OWNER's slot and SERIAL. Any worker may call it. */
enum fate receipt_fate(const struct worker *w, const struct receipt_owner *owner, uint64_t serial);

/* ---------------------------------------------------------------- receipt_item.c */

/* The name for member number MEMBER of the plan in W's SLOT, whose keys have POINT. */
struct slice receipt_name(char buffer[KEY_NAME_MAX], const struct worker *w, unsigned slot,
    unsigned member, uint32_t point);
bool receipt_parse_name(struct slice name, struct receipt_owner *owner);

/* False unless this node has an item under KEY that is no replica. */
bool receipt_peek(struct store *st, const struct store_key *key, struct receipt_state *state);

/* Replaces the item under KEY. False if memory is out. */
bool receipt_store(struct store *st, const struct store_key *key, const struct receipt_state *state,
    struct slice replies);

/* ---------------------------------------------------------------- receipt_sweep.c */

/* W has stored a receipt with BYTES bytes of replies. */
void receipt_note_stored(struct worker *w, const struct store_key *key, size_t bytes);

#endif

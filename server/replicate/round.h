/* server/replicate/round.h: the state of one round, for the files that carry it out. Others use
 * anti_entropy.h. */
#ifndef SERVER_REPLICATE_ROUND_H
#define SERVER_REPLICATE_ROUND_H

#include "server/replicate/backlog.h"
#include "server/replicate/compare.h"
#include "server/replicate/inbox.h"
#include "server/replicate/lacks.h"
#include "server/replicate/round_walk.h"
#include "server/replicate/stream.h"

/* A list is sent when it has LIST_SENT bytes. The rest of LIST_BODY is for its last item. */
#define LIST_SENT   ((size_t)16 << 10)
#define LIST_BODY   (LIST_SENT + LISTED_HEAD + STORE_KEY_MAX)
#define LIST_UNSENT ((size_t)128 << 10) /* the walk pauses while the link has more to send */

/* Bytes of the queue of keys that the peer wants, and above which nothing more is listed. Keys that do not fit wait for
 * another round. */
#define QUEUE_BYTES ((size_t)4 << 20)
#define QUEUE_LISTS ((size_t)256 << 10)

enum {
	ROUND_ANSWERS = 1,    /* a flag of DIGESTS and DIFFER: the sender answers each LIST frame */
	ROUND_BACKGROUND = 2, /* a flag of DIGESTS */
	ROUND_INCOMPLETE = 4, /* a flag of COMPARED: the sender has left something out */
	ROUND_SYNCS = 8,      /* a flag of DIGESTS: see may_end */
	ROUND_MENDS = 16,     /* a flag of DIGESTS and DIFFER: see shortfall_note_torn */
	ROUND_PARTIAL = 32,   /* a flag of DIGESTS and DIFFER: see partial/exchange.h */
	ROUND_MORE = 4,       /* a flag of those frames with ROUND_PARTIAL */
};

/* What a COMPARED frame says in its one byte: the sender has listed all,
 * asked for all, sent all. */
enum { END_LISTS, END_WANTS, END_SENT, END_KINDS };

enum anti_entropy_state {
	ANTI_ENTROPY_DIGESTS, /* computes digests, then sends or compares them; or sends keys */
	ANTI_ENTROPY_WAITS,   /* for DIFFER, or for the rest of the peer's keys */
	ANTI_ENTROPY_LISTS,   /* lists the items of the partitions that differ */
	ANTI_ENTROPY_ENDS     /* all is listed; until both have sent all */
};

/* One round, of one session. */
struct anti_entropy {
	struct replica_session *session;
	struct lacks_round round;
	bool repeat;    /* something is left for another round */
	uint64_t seqno; /* of the store when it began: later writes may still be in flight */
	enum anti_entropy_state state;
	bool ends_sent[END_KINDS], ends_received[END_KINDS];
	bool mends;          /* it counts in the peer's MEND_ROUNDS */
	bool is_skipped;     /* a background round is too slow for a mend, so it finds nothing */
	bool answers;        /* the peer answers each LIST frame */
	unsigned unanswered; /* LIST frames without an answer */
	bool syncs;          /* the initiator has sent ROUND_SYNCS */
	uint64_t sync_until; /* a position of the journal; 0 = not known yet */

	/* Of a partial round. */
	bool uses_recording; /* see partial_acquire */
	bool needs_full;     /* one of the two nodes has found that it cannot be partial */

	/* The walk over the store: of digests, then of lists. */
	struct round_walk walk;
	struct digest mine, theirs; /* their seed is the id of the round */
	struct digest_set differing;
	size_t listed; /* bytes of LIST */
	char list[LIST_BODY];

	/* The keys that the peer wants, and how far they are sent. */
	struct backlog queue;
	struct stream stream;

	struct inbox inbox; /* what the peer has listed */
};

/* Begins a pass of the round's walk. If memory is out, the link closes. */
void round_begin_pass(struct anti_entropy *ae, enum pass_kind kind);

/* Takes a key, which follows its length in one byte, off REST, which is not empty. False if a node
 * may not send those bytes. */
bool round_take_key(struct slice *rest, struct slice *key);

/* Takes a WANT frame, whose body is such keys. SESSION need not have a round. False if the frame
 * breaks the protocol. */
bool round_receive_want(struct replica_session *session, const struct frame *frame);

#endif

/* server/forward/call_round.h: at most one call to each node, and the answers when all have ended.
 *
 * A command that asks all nodes should be a survey (survey.h). This is the part below a survey, for
 * the questions that have a separate frame, because older releases expect that frame.
 *
 * The caller chooses the nodes and asks them all in one go. If no call is open after that, the
 * round is already over, and DONE is not called. A call ends with its reply, with its link, or after
 * --peer-timeout. The worker of the round calls all functions.
 */
#ifndef SERVER_FORWARD_CALL_ROUND_H
#define SERVER_FORWARD_CALL_ROUND_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "server/command/outcome.h"
#include "server/link/link.h"

struct forward_name;

/* An answer_limit for replies that are a number. */
#define CALL_ROUND_SHORT 256u

/* The caller sets BODY and ERROR for this node, and may set ERROR for a peer that it does not ask. */
struct node_answer {
	struct pending_call call; /* the first member */
	struct call_round *round;
	uint64_t node_id;
	const struct forward_name *name;
	bool was_asked;
	struct buffer body;

	/* OUTCOME_OK if BODY is the whole answer. Otherwise:
	 *	PEER_DOWN     the node was not asked
	 *	PEER_SILENT   the call has failed, and BODY is empty
	 *	PEER_MEMORY   BODY is only the start of the answer
	 *	PEER_UNSETTLED, NOT_PERMITTED, PEER_REFUSED   the node has refused */
	enum outcome_kind error;
};

/* A zeroed round has no nodes, and is over. A round with nodes must not move. */
struct call_round {
	/* The caller sets these. When the last open call ends, DONE is called, which may free the
	 * round or ask again. If DONE is NULL, CONN is woken. */
	void (*done)(struct call_round *r);
	struct conn *conn;
	size_t answer_limit; /* a call ends when its answer has this many bytes or more */
	bool skips_silent;   /* a call ends as soon as its node is silent (link_answers) */

	/* The caller may read these. ANSWERS has the indexes of the topology at call_round_init. */
	struct worker *worker;
	struct node_answer *answers;
	unsigned count, open;
};

/* Prepares R, which has no nodes, for those of W's topology. False if memory is out. */
bool call_round_init(struct call_round *r, struct worker *w);

/* Cancels the open calls. R then has no nodes, and keeps the caller's fields. */
void call_round_fini(struct call_round *r);

/* Forgets the answers of R, which is over, so that the same nodes can be asked again. */
void call_round_clear(struct call_round *r);

/* Sends a frame on L, which may be NULL or down. Its reply goes to A. False if nothing was sent. */
bool call_round_ask(
    struct node_answer *a, struct link *l, enum frame_type type, uint8_t flags, struct slice body);

/* The same in two steps, for a caller that writes the frame. The first returns the frame's id, or 0
 * if L takes no call. The second takes the call back, if there is one and the frame was not sent. */
uint64_t call_round_expect(struct node_answer *a, struct link *l);
void call_round_withdraw(struct node_answer *a);

/* NULL if the node was not in the topology at call_round_init. */
const struct node_answer *call_round_find(const struct call_round *r, uint64_t node_id);

#endif

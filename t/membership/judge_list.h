/* t/membership/judge_list.h: the producers and consumers of one large list in a durable cluster
 * (whole_options.large_list).
 *
 * The list moves between a few keys of one hash tag or grouped database, by renames and copies that
 * overwrite no element. Each element begins with its id. The rules:
 *
 * - A confirmed element stays in exactly one of the keys until a pop delivers it.
 * - An element never returns after a confirmed pop, and never appears after a refused push.
 * - A pop without a result has taken nothing. It may have taken one element only if its connection
 *   has closed, or if its primary, its own node or the link between them has failed meanwhile.
 *
 * These clients have no timeout, so every request must be answered once the faults are healed.
 */
#ifndef T_MEMBERSHIP_JUDGE_LIST_H
#define T_MEMBERSHIP_JUDGE_LIST_H

#include "t/membership/whole.h"

#define LIST_CONSUMERS 4u
#define LIST_ELEMENTS  (1u << 16) /* pushes in a round */

struct judge;

/* The consumers come first. */
enum { LIST_PRODUCER = LIST_CONSUMERS, LIST_MOVER, LIST_AUDITOR, LIST_CLIENTS };

enum element_state {
	ELEMENT_ABSENT, /* never pushed, refused, or delivered by a confirmed pop */
	ELEMENT_UNSURE, /* its push is not confirmed */
	ELEMENT_CONFIRMED,
	ELEMENT_MAY_RETURN, /* its pop is not confirmed */
};

struct list_client {
	struct whole_client connection;
	uint64_t begun, due;   /* of its last request, and of the next one */
	unsigned replies;      /* that it waits for; 0 = idle */
	unsigned first, count; /* the ids of its push */
	unsigned primaries;    /* the nodes, a bit each, that may have run the request */
	bool waits;            /* WAITAOF follows the request */
	bool is_disturbed;     /* a failure excuses the loss of its reply */
	bool succeeded;        /* the last request has */
	struct slice result;   /* the reply to its last command, until the next request */
};

struct judge_list {
	struct list_client clients[LIST_CLIENTS];
	unsigned database, tag, element_size;
	uint32_t point;
	bool runs;          /* the clients send requests on their own */
	unsigned pushed;    /* the next id */
	unsigned excused;   /* pops since the last audit that may have taken an element */
	uint64_t popped_at; /* when a pop last succeeded */
	uint8_t states[LIST_ELEMENTS]; /* enum element_state */
};

/* Pushes a list of up to 80 % of the limit, fills up to all of the rest, and starts the clients. */
void judge_list_begin(struct judge *j);

/* The parts of judge_step and judge_end for these clients. */
void judge_list_step(struct judge *j);
void judge_list_end(struct judge *j);

/* Returns the primary of the list if RANK is 0, and otherwise a replica. The cluster is calm. */
unsigned judge_list_holder(const struct judge *j, unsigned rank);

/* Renames or copies the list, and waits for the reply. */
void judge_list_move(struct judge *j);

/* Waits until a new push has succeeded, for MILLISECONDS at most. */
void judge_list_await_push(struct judge *j, unsigned milliseconds);

/* Lets MILLISECONDS pass, and goes on until a pop succeeds. GAP_MS without one is a violation. */
void judge_list_expect_pops(struct judge *j, unsigned milliseconds, unsigned gap_ms);

/* Reads all elements and checks them. The list must be available. */
void judge_list_audit(struct judge *j);

#endif

/* server/forward/flush_news.h: FLUSH frames: nodes report flushes to each other. */
#ifndef SERVER_FORWARD_FLUSH_NEWS_H
#define SERVER_FORWARD_FLUSH_NEWS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct call_round;
struct link;
struct worker;

/* The longest delay that a frame may bear. */
#define FLUSH_DELAY_MAX ((uint64_t)UINT32_MAX * 1000)

/* A node that could not be asked may have issued higher versions than any other node. It cannot be
 * this far ahead. */
#define FLUSH_UNASKED_VERSIONS (UINT64_C(1) << 30)

/* The flag of a FLUSH frame. */
enum flush_flag {
	FLUSH_FLAG_ASK = 1,  /* wants the highest version of the node, and no more */
	FLUSH_FLAG_TELL = 2, /* there was a flush_all */
	FLUSH_FLAG_DONE = 4  /* the delayed flush_all of this order was carried out */
};

/* Its body, little endian there. 0 = the sender knows nothing of it. */
struct flush_news {
	uint64_t version;      /* items up to this version are gone */
	uint64_t order;        /* sequence number of the last flush_all: the highest counts */
	uint64_t milliseconds; /* until that one is due; 0 = it was carried out */
};

/* Sends one FLUSH frame as the question ID. False where L takes none. */
bool flush_send(struct link *l, uint8_t flag, uint64_t id, const struct flush_news *news);

/* Does here what NEWS says, unless this node has heard of it or of a later one. */
void flush_hear(struct worker *w, const struct flush_news *news);

/* BODY is the answer to a FLUSH frame: raises *HIGHEST to the version in it. */
void flush_note_version(uint64_t *highest, struct slice body);

/* Whether this node may flush the cluster: it has its lease, or, without automatic failover, it is
 * not partitioned from most nodes. */
bool flush_has_quorum(struct worker *w);

/* Whether a flush must fail if NODE does not answer. */
bool flush_needs(struct worker *w, unsigned node);

/* Finds a NODE that has keys and does not answer W. */
bool flush_find_unreachable(struct worker *w, unsigned *node);

/* The first round of a flush: removes the items up to this node's highest version, and returns that
 * version. Otherwise an incr between the rounds would carry a flushed value into a new version. */
uint64_t flush_so_far(struct worker *w);

/* The highest version at which a node still executes a first round that began at ASKED. */
static inline uint64_t
flush_reach(uint64_t asked)
{
	return asked + FLUSH_UNASKED_VERSIONS / 2;
}

/* CALLS is a first round that began at ASKED, and that has ended or is given up. A node that has
 * not answered may execute it at any later time, and all nodes then follow. So the next flush that
 * ends, whether a retry or the client's repetition, must put the versions out of its reach. */
void flush_note_unanswered(const struct call_round *calls, uint64_t asked);

/* Returns this node's highest version, after raising it as flush_note_unanswered requires. */
uint64_t flush_highest(struct worker *w);

/* Whether a node whose highest version is HIGHEST is too far ahead of a first round that began at
 * the version ASKED. Such a node answers the round, but removes nothing. */
bool flush_is_outdated(uint64_t asked, uint64_t highest);

/* Whether VERSION is from a later epoch than W's. This node's next versions would be below it, so a
 * flush with VERSION must not end before this node has that epoch. */
bool flush_is_ahead(const struct worker *w, uint64_t version);

/* Returns the version up to which a flush removes items. HIGHEST is the highest that a peer has
 * reported. COMPLETE: every node that has keys has reported. */
uint64_t flush_version(struct worker *w, uint64_t highest, bool complete);

/* Each 20 ms: passes new flushes on to the peers, and begins the delayed flush_all that is due, in one worker of one node. */
void flush_tick(struct worker *w);

/* Frees what W has under way of that, where there is any. */
void flush_due_free(struct worker *w);

#endif

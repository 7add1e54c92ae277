/* server/http/history/impl.h: what history.c and node_events.c share. */
#ifndef SERVER_HTTP_HISTORY_IMPL_H
#define SERVER_HTTP_HISTORY_IMPL_H

#include "server/http/history/history.h"

/* What is remembered of a member. */
struct member {
	struct history_node node; /* of the last survey, with the statistics of its last answer */
	int64_t answered_ms;      /* the steady time of that answer */
	bool is_joining;          /* it has joined, and has not been eligible yet */

	/* Of the latest action that was reported before the last survey, and of the latest one at all. */
	uint64_t known_serial, reported_serial;
};

struct roster {
	unsigned count;
	struct member list[TOPOLOGY_NODES_MAX];
};

static inline bool
node_reports(const struct history_node *node, enum history_stat stat)
{
	return (node->reported >> stat & 1) != 0;
}

/* NULL if ID is not a member. */
const struct member *roster_find(const struct roster *members, uint64_t id);

/* Whether NODE, which has answered at STEADY_MS, is another process than at the last answer of OLD. */
bool member_has_restarted(
    const struct member *old, const struct history_node *node, int64_t steady_ms);

/* Whether a counter of NODE is lower than it was. */
bool member_was_reset(const struct member *old, const struct history_node *node);

/* Notes what has happened between the survey that MEMBERS remembers and SURVEY. */
void node_events_note(
    struct history *h, const struct roster *members, const struct history_survey *survey);

#endif

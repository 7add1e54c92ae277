/* server/forward/survey.h: commands that ask one node or every node, and merge the answers.
 *
 *	survey_begin --> step --+--> writes the reply and returns false
 *	                  ^     |
 *	                  |     '--> survey_ask --> each node: topic->answer
 *	                  |                              |
 *	                  '---- merge, for each answer <-'
 *
 * A survey is a report (server/core/report.h): its connection executes nothing else meanwhile. A
 * *round* is one question. It begins when the connection's earlier requests to other nodes have
 * been answered, so it sees their writes. This node is asked like any other, and a standalone server
 * is a cluster of one node with the index 0.
 *
 * The worker that owns the connection calls all functions but survey_topic.answer.
 */
#ifndef SERVER_FORWARD_SURVEY_H
#define SERVER_FORWARD_SURVEY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/slice.h"
#include "proto/command.h"
#include "server/command/outcome.h"
#include "server/core/alarm.h"
#include "server/core/report.h"

struct frame;
struct link;
struct node_answer;
struct survey;
struct survey_round;
struct worker;

#define SURVEY_QUESTION_MAX ((size_t)120 << 10)
#define SURVEY_ANSWER_MAX   ((size_t)8 << 20) /* of one node; ask for more in several rounds */

/* In place of a node's index. */
#define SURVEY_EVERY_NODE UINT16_MAX

/* In place of a reporter's id: see survey.reporter. */
#define SURVEY_ALL_KEYS UINT64_C(0)
#define SURVEY_NO_KEYS  UINT64_MAX

/* These numbers are sent between nodes: append only. server/membership/hooks.c lists the topics. */
enum survey_id {
	SURVEY_KEY_COUNTS,
	SURVEY_KEY_SCAN,
	SURVEY_SCRIPTS,
	SURVEY_MONITOR,
	SURVEY_MONITOR_LINES,
	SURVEY_PAUSE,
	SURVEY_SAVE,
	SURVEY_CLIENTS,
	SURVEY_FUNCTIONS,
	SURVEY_OWN_KEY_SCAN,
	SURVEY_SPLIT_WRITE,
	SURVEY_MEMORY,
	SURVEY_RECEIPTS,
	SURVEY_RECEIPTS_END,
};

struct survey_topic {
	enum survey_id id;

	/* Appends this node's answer to QUESTION, in well below a millisecond. Any worker may be
	 * asked, and more than once. Returns false if the node cannot answer now or the question is
	 * malformed. */
	bool (*answer)(struct worker *w, struct slice question, struct buffer *answer);
};

/* Who must answer in a round. */
enum survey_mode {
	/* The nodes that have keys, all with the same topology and a lease. The round is repeated until
	 * they have answered. After --failover-wait the survey ends with an error that names a node. */
	SURVEY_PRIMARIES,

	/* The nodes whose links are up. Those that do not answer in --peer-timeout are left out. */
	SURVEY_REACHABLE,

	/* The same, but a node is left out as soon as it is silent (link_answers). For monitoring. */
	SURVEY_RESPONSIVE,
};

struct survey_ops {
	/* Called at the start, after each round, and whenever the client can take more output. Returns
	 * false when the reply is complete. It may call survey_ask once, as its last action. */
	bool (*step)(struct survey *s);

	/* Takes one answer, when the round is complete. It writes no output. Returns false if the
	 * answer is malformed, which ends the survey with an error. */
	bool (*merge)(struct survey *s, struct slice answer);

	/* Frees what S owns beside its own memory. NULL: nothing. */
	void (*fini)(struct survey *s);
};

/* The first member of a larger structure. */
struct survey {
	struct conn_report report;
	const struct survey_ops *ops;
	struct conn *conn;
	struct reply_to reply_to;
	unsigned missing; /* nodes with keys that the last round has left out */

	/* A node's id limits SURVEY_EVERY_NODE to the nodes whose topology_reporter it is. */
	uint64_t reporter;

	/* For survey.c and survey_round.c. */
	struct survey_round *round; /* NULL: none is under way */
	bool failed;                /* the client has an error in place of the reply */
	bool rests;
	struct alarm alarm; /* ends the rest */
};

/* Begins a survey for C, in a zeroed structure of SIZE bytes that C owns. The caller, an executor,
 * then fills in its own fields. If memory is out, replies and returns NULL. */
void *survey_begin(struct conn *c, struct reply_to to, const struct survey_ops *ops, size_t size);

/* Begins a round. QUESTION is copied. NODE is SURVEY_EVERY_NODE, or an index in the topology of this
 * turn; if the topology changes before that node answers, the round ends without an answer. */
void survey_ask(struct survey *s, const struct survey_topic *topic, struct slice question,
    unsigned node, enum survey_mode mode);

/* In place of survey_ask: survey_ops.step is called again after MILLISECONDS. */
void survey_rest(struct survey *s, unsigned milliseconds);

/* Replies with ERROR, for survey_ops.step, which is not called again. */
void survey_fail(struct survey *s, enum outcome_kind error);

/* How many indexes of nodes there are in this turn, and whether SURVEY_PRIMARIES includes NODE. */
unsigned survey_node_count(const struct worker *w);
bool survey_needs(const struct worker *w, unsigned node);

/* Whether a survey with this REPORTER covers NODE. */
bool survey_covers(const struct worker *w, uint64_t reporter, unsigned node);

/* Sends QUESTION on the outgoing link L, and ignores the answer. False if L cannot take it. */
bool survey_tell(struct link *l, const struct survey_topic *topic, struct slice question);

/* The same outside a survey, for a caller that wants the answer in A (call_round.h). */
bool survey_call(
    struct node_answer *a, struct link *l, const struct survey_topic *topic, struct slice question);

/* Answers a SURVEY frame. TOPICS ends with NULL. False if the frame breaks the protocol. */
bool survey_on_frame(
    struct link *l, const struct frame *frame, const struct survey_topic *const *topics);

#endif

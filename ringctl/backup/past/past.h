/* ringctl/backup/past/past.h: the states that a set of data directories can rebuild.
 *
 * A state takes each key from the log of the node that was its primary then, by the highest epoch
 * that any log had noted. Logs are never merged: a replica may have a key that was deleted.
 * One thread calls all functions. Any failure ends the program. */
#ifndef RINGCTL_BACKUP_PAST_PAST_H
#define RINGCTL_BACKUP_PAST_PAST_H

#include "base/buffer.h"
#include "ringctl/backup/past/node_log.h"
#include "ringctl/parsers/until.h"

/* Whether a damaged or incomplete journal may be used. With --replace, people add --force to give
 * their consent, and must not lose their keys to a journal that they have not been told about. */
static inline bool
accepts_damage(const struct options *o)
{
	if (option_text(o, OPTION_SALVAGE) != NULL)
		return true;
	return o->force && option_text(o, OPTION_REPLACE) == NULL;
}

/* One flush command, as the node that logged it first has it. */
struct past_flush {
	const struct timeline_flush *logged;
	uint64_t order;
	uint32_t occurrence; /* among the flushes of its second, from 1 */
	uint64_t last_round; /* its sequence number */
	size_t logs;         /* in which a flush ends with that round */
};

struct past {
	struct node_log *logs;
	struct past_flush *flushes; /* the oldest first */
	size_t log_count, flush_count;
};

/* Why a state is not exact. */
enum past_fault {
	PAST_EXACT,
	PAST_TOO_EARLY,
	PAST_TOO_LATE,
	PAST_NO_SEGMENT,
	PAST_GAP,
	PAST_PARTIAL,
	PAST_LARGE_VALUE,
	PAST_FAILOVER,
	PAST_OUTDATED,
	PAST_NO_DIRECTORY,
};

/* One log's part of a state. */
struct past_part {
	const struct node_log *log;
	const struct timeline_point *point; /* NULL if the log begins later */
	const struct timeline_flush *flush; /* that the cut precedes, or NULL */
	struct era *era;
	uint64_t cut;
	unsigned occurrences; /* of the second on its clock */
	bool is_early;        /* see struct timeline_flush */
	bool has_moved_back;  /* see past_make_whole */
	bool is_down;         /* the node served no key from the cut on */
	bool is_needed;       /* the node was a primary, or a standalone server */
	struct slice
	    large_key; /* whose value the log lacks; without a fault, the cut precedes it */
	enum past_fault fault;
};

struct past_state {
	uint32_t wall;
	const struct past_flush *flush;             /* that it precedes, or NULL */
	const struct topology *topology;            /* NULL for a standalone server */
	struct past_part parts[TOPOLOGY_NODES_MAX]; /* by log */

	enum past_fault fault;           /* the first */
	const struct past_part *culprit; /* NULL with PAST_NO_DIRECTORY */
	bool may_be_split;               /* see past_make_whole */
};

/* ---------------------------------------------------------------- past.c */

/* Scans the directories in A. False, with a message in ERROR, if one is unreadable or has no journal.
 * It dies if they are repeated or of different clusters. Call past_fini in any case. */
bool past_init(struct past *p, const struct arguments *a, char error[JOURNAL_ERROR_MAX]);
void past_fini(struct past *p);

/* Whether A and B flush the same keys. */
bool past_same_keys(const struct timeline_flush *a, const struct timeline_flush *b);

/* Whether LATER could be a further round of EARLIER, because a cluster has announced neither. */
bool past_may_continue(const struct timeline_flush *earlier, const struct timeline_flush *later);

/* Returns the last flush of the same keys before FLUSH, or NULL. */
const struct past_flush *past_previous_flush(const struct past *p, const struct past_flush *flush);

/* ---------------------------------------------------------------- state.c */

/* The state at the end of the second WALL. OCCURRENCE is for node_log_point_at. */
void past_state_at(const struct past *p, uint32_t wall, uint32_t occurrence, struct past_state *s);
void past_state_before(const struct past *p, const struct past_flush *flush, struct past_state *s);

/* Returns the index of the log of the node ID, or p->log_count. */
size_t past_log_of(const struct past *p, uint64_t id);

/* Moves the cut of PART, which is exact, to CUT in the same run, or before a large value that is
 * missing there. False, without a change, if PART would not stay exact. */
bool past_move_cut(const struct past_state *s, struct past_part *part, uint64_t cut);

/* ---------------------------------------------------------------- whole.c */

/* Moves the cuts of S, and has the timelines take branches along, so that S has each transaction and
 * flush whole or not at all. Sets s->may_be_split if that is not certain. Call it once. */
void past_make_whole(struct past *p, struct past_state *s);

/* ---------------------------------------------------------------- choose.c */

/* Finds the state for UNTIL, and prints what the user must know about it. It dies if there is none,
 * or if it is not exact and accepts_damage is false. Returns whether it is exact. REPORT is past_report's. */
bool past_choose(struct past *p, const struct options *o, const struct until *until, json_t *report,
    struct past_state *s);

/* ---------------------------------------------------------------- report.c */

/* Writes "2026-03-01 02:00:00 UTC", and returns TEXT. */
#define PAST_TIME_MAX 32u
const char *past_time(char text[PAST_TIME_MAX], uint64_t wall);

/* Appends why S is not exact. */
void past_describe_fault(const struct past *p, const struct past_state *s, struct buffer *to);

/* Returns an object with the lists "covered", "not_covered" and "flushes". */
json_t *past_report(const struct past *p);
void past_print(json_t *report);

/* Says that the user has overridden FAULT: on standard error, and in the list "forced" of REPORT. */
#define PAST_INEXACT ", so keys can be missing or stale"
void past_waive(json_t *report, struct slice fault, const char *consequence);

/* Appends FLUSH, which is in a report. */
void past_describe_flush(json_t *flush, struct buffer *to);

/* ---------------------------------------------------------------- side_files.c */

/* Makes the empty PAYLOAD that of FUNCTION DUMP, if the directories have libraries. */
void past_libraries(
    const struct past *p, const struct options *o, uint32_t wall, struct buffer *payload);

/* Warns of each pool that has journal=no. */
void past_warn_of_pools(const struct node_log *log);

#endif

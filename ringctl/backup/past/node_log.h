/* ringctl/backup/past/node_log.h: what one data directory knows of its node and its cluster over
 * time. Any failure ends the program. */
#ifndef RINGCTL_BACKUP_PAST_NODE_LOG_H
#define RINGCTL_BACKUP_PAST_NODE_LOG_H

#include "ringctl/ringctl.h"
#include "server/journal/timeline/timeline.h"

/* Appends ELEMENT to ARRAY, which has COUNT elements. */
#define PAST_APPEND(array, count, element)                                                         \
	do {                                                                                       \
		(array) = allocated(timeline_grown(array, count, sizeof(*(array))));               \
		(array)[(count)++] = (element);                                                    \
	} while (0)

/* Consecutive notes of one run that say the same. */
struct era {
	uint64_t place, first_drop; /* as in struct timeline_note */
	uint32_t wall, run;
	struct topology *topology; /* NULL where a chain begins, or if the note is unreadable */
	bool is_primary[TOPOLOGY_NODES_MAX];
	uint64_t identity;
	uint64_t log_time;  /* in its last note; see cluster/agreement/positions.h */
	bool is_unverified; /* the node has restarted, and serves no key yet */
	bool is_unsound;    /* it has stale items, or lacks confirmed writes */

	/* A cache for node_log_had_ranges. */
	const struct topology *compared;
	bool had_ranges;
};

/* A time in which a peer has kept accepting writes. */
struct sighting {
	uint64_t node;
	uint64_t served, version; /* at its end; see struct position */
	uint32_t first_wall, last_wall;
};

/* Points between two steps of the system clock. */
struct stretch {
	const struct timeline_point *first, *last;
};

struct node_log {
	struct timeline timeline;
	uint64_t node;                   /* 0 = a standalone server */
	const struct topology *topology; /* the last one */
	struct era *eras;
	struct sighting *sightings;
	struct stretch *stretches;
	size_t era_count, sighting_count, stretch_count;
};

/* timeline_init has succeeded for LOG->timeline. Adds the bytes to the progress display. */
void node_log_scan(struct node_log *log);
void node_log_fini(struct node_log *log);

/* timeline_find_spans and timeline_load, with a progress display. */
struct timeline_spans node_log_spans(const struct node_log *log, uint64_t cut);
struct journal_salvage node_log_load(struct node_log *log, uint64_t cut);

/* Returns the last point up to the second WALL, or NULL. If the clock has shown that second several
 * times, OCCURRENCE chooses one from 1 on, or else the last. *COUNT is how often it has. */
const struct timeline_point *node_log_point_at(
    const struct node_log *log, uint32_t wall, uint32_t occurrence, unsigned *count);

/* Returns the era of the last note before CUT, or NULL. */
struct era *node_log_era_at(const struct node_log *log, uint64_t cut);

/* Whether the node was, in ERA, the primary of all keys that T gives it. */
bool node_log_had_ranges(const struct node_log *log, struct era *era, const struct topology *t);

/* Whether nodes of one cluster have written A and B. */
bool node_logs_are_related(const struct node_log *a, const struct node_log *b);

#endif

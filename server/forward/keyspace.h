/* server/forward/keyspace.h: the surveys (survey.h) that count and list the keys of all nodes.
 *
 * Each node reports only the keys whose primary it is. A scan goes node by node, in slices, and no
 * node keeps any state for it: a struct scan_place says where it is. A place is valid for one
 * epoch and one order of the node's hash table. If either has changed, keys may have moved to
 * places that the scan has passed, so the scan starts over. It therefore finds every key that exists
 * from its beginning to its end; and each only once, unless it has started over.
 *
 * A *local* scan covers only the nodes of one reporter (survey_covers). A client that adds up such
 * scans would miss the keys that move to a node whose scan it has ended, or that it does not know.
 * So a local scan with a cursor starts over as a scan of all nodes.
 */
#ifndef SERVER_FORWARD_KEYSPACE_H
#define SERVER_FORWARD_KEYSPACE_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/users.h"
#include "base/buffer.h"
#include "base/key_name.h"
#include "base/slice.h"
#include "server/forward/scan_cursor.h"
#include "server/forward/survey.h"
#include "slab/store.h"

extern const struct survey_topic keyspace_counts_topic, keyspace_scan_topic,
    keyspace_own_scan_topic;

/* ---------------------------------------------------------------- counts */

struct keyspace_counts {
	struct store_keyspace low[KEY_LOW_DATABASES];
	struct store_keyspace *high; /* by database; NULL if no high one has keys */
	uint64_t unsaved;            /* see counters_unsaved */

	/* The topology has changed, and a node has yet to mark which of its items are replicas. */
	bool is_estimate;
};

/* Begins a round that counts the keys of each database. */
void keyspace_ask_counts(struct survey *s, enum survey_mode mode);

/* For survey_ops.merge: adds ANSWER to SUM. */
bool keyspace_merge_counts(struct keyspace_counts *sum, struct slice answer);
void keyspace_counts_fini(struct keyspace_counts *sum);

/* No database from this one on has keys. */
static inline unsigned
keyspace_counts_end(const struct keyspace_counts *sum)
{
	return sum->high != NULL ? KEY_DATABASES : KEY_LOW_DATABASES;
}

static inline struct store_keyspace
keyspace_counts_at(const struct keyspace_counts *sum, unsigned db)
{
	if (!key_db_is_high(db))
		return sum->low[db];
	return sum->high != NULL ? sum->high[db] : (struct store_keyspace){0};
}

/* ---------------------------------------------------------------- scans */

/* The time of a match grows with the length of the pattern times that of the key. */
#define KEYSPACE_PATTERN_MAX 4096u

/* Bytes of keyspace_scan.prefixes. */
#define KEYSPACE_PREFIXES_MAX ((size_t)64 << 10)

/* Zero it, fill in the first part, and call keyspace_scan_begin. */
struct keyspace_scan {
	unsigned db;
	unsigned skipped;       /* a bit for each enum store_type that is left out */
	struct buffer pattern;  /* a glob, of at most KEYSPACE_PATTERN_MAX bytes */
	struct buffer prefixes; /* counted; if there are any, other keys are left out */
	uint64_t wanted;        /* a slice ends soon after COUNT has reached this */
	uint64_t rotation;      /* chooses the first node, and the first bucket on each node */
	uint64_t reporter;      /* see survey.reporter */
	bool is_exact;          /* drop the keys found if the scan starts over */
	bool has_cursor;        /* the client continues it: starting over clears REPORTER */

	struct buffer keys; /* those found: see slice_take_counted */
	uint64_t count;     /* of KEYS */
	uint64_t work;      /* done so far, in the units of slab/database_scan.h */
	bool is_too_slow;   /* a node has given up matching a key: the scan cannot go on */
	struct scan_place place;
	struct scan_form form; /* of its cursor */
};

/* CURSOR is 0, or a result of keyspace_scan_cursor on any node. Any other number starts
 * the scan over. A local scan follows only its own cursors, and otherwise covers all nodes. */
void keyspace_scan_begin(struct keyspace_scan *scan, struct worker *w, uint64_t cursor);
void keyspace_scan_fini(struct keyspace_scan *scan);

/* Call it before the next two functions. Returns false if the scan is complete. */
bool keyspace_scan_next(struct keyspace_scan *scan, struct worker *w);

/* See scan_cursor_write. After a result of 0, the scan has to go on. */
uint64_t keyspace_scan_cursor(const struct keyspace_scan *scan);

/* Begins the round for the next slice, and takes its answer. */
void keyspace_ask_slice(struct survey *s, const struct keyspace_scan *scan);
bool keyspace_merge_slice(struct keyspace_scan *scan, struct slice answer);

/* Whether USER may see all keys that QUESTION can find. TOPIC is one of the two scans. */
bool keyspace_scan_suits(enum survey_id topic, struct slice question, const struct user *user);

#endif

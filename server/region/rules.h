/* server/region/rules.h: the decisions that keep the bound on staleness. README.md explains them.
 *
 * All functions are pure. Times are those of clock.h; NOW is the caller's.
 *
 * RULE(SYMBOL) is true, and marks the place where a rule of tbl/rules.h is kept. The search of
 * t/region compiles rules.c with RULES_CAN_BE_LEFT_OUT, and must find a fault without each rule.
 * For the rules that callers keep, the search stands in for the caller.
 */
#ifndef SERVER_REGION_RULES_H
#define SERVER_REGION_RULES_H

#include <stdbool.h>
#include <stdint.h>

#define REGION_MS     UINT64_C(1000000)
#define REGION_SECOND (1000 * REGION_MS)
#define REGION_SKEW   (250 * REGION_MS) /* S: all clocks of all regions agree within this */
#define REGION_NEVER  UINT64_MAX

#ifdef RULES_CAN_BE_LEFT_OUT
enum region_rule {
#define REGION_RULE(symbol, keeper, text) RULE_##symbol,
#include "server/region/tbl/rules.h"
#undef REGION_RULE
	REGION_RULES
};
extern enum region_rule region_rule_left_out; /* REGION_RULES = none */
#define RULE(symbol) (region_rule_left_out != RULE_##symbol)
#else
#define RULE(symbol) true
#endif

/* The time of the next change, if LAST is the latest that the node has given or received. */
uint64_t region_next_time(uint64_t last, uint64_t wall);

/* ---------------------------------------------------------------- a source */

/* The start of a log that has every change from NOW on. */
uint64_t region_log_start(uint64_t now);

/* The progress of a stream that has sent all that was logged before SENT. */
uint64_t region_progress(uint64_t sent);

/* Whether such a stream may report its progress, if its node has been the primary of its ranges since
 * TOOK_OVER or longer. A replica logs a change long after it was made, if it lags. */
bool region_may_report(uint64_t sent, uint64_t took_over);

/* With `redelete`, in seconds: the time before which the changes that are due again at TIME were logged.
 * It gives the second cursor's beginning for a checkpoint, and its limit for the present time. */
uint64_t region_repeat_time(uint64_t time, uint32_t redelete);

/* Whether a log with START may lack changes that a follower with CHECKPOINT needs. */
bool region_is_gap(uint64_t checkpoint, uint64_t start);

/* From a clean stop to the start that has loaded its position. */
struct region_downtime {
	uint64_t stopped, started;
};

/* Whether only a process that ran during DOWNTIME can have reported PROGRESS. If a follower has such
 * a checkpoint, the loaded position may be outdated, as in a snapshot of the volume. */
bool region_is_foreign_progress(uint64_t progress, struct region_downtime downtime);

/* ---------------------------------------------------------------- a follower */

/* The checkpoint after a flush of the pool at NOW, or when the pool begins to follow. */
uint64_t region_flushed_checkpoint(uint64_t now);

/* Whether the first gap that a follower hears of needs no flush: the log has begun less than S after QUIET, before
 * which no change matters. Changes in two regions that are so close may take either order. */
bool region_is_harmless_gap(uint64_t quiet, uint64_t start);

/* The time from which on a flush closes the gap before START. */
uint64_t region_gap_flush_time(uint64_t start);

/* The time from which on the pool must not be read. MAX_STALE is in seconds, or QUOTA_STALE_OFF:
 * REGION_NEVER then. CHECKPOINT is 0 if it is unknown. */
uint64_t region_deadline(uint64_t checkpoint, uint32_t max_stale);

/* Whether a flush that this node began at FLUSHED covers a source's flush of those keys at TIME. */
bool region_flush_covers(uint64_t flushed, uint64_t time);

/* What becomes of FLUSHED when the node stores a record with BASE, which a later flush may remove. */
uint64_t region_flush_limit(uint64_t flushed, uint64_t base);

/* ---------------------------------------------------------------- values */

struct region_stamp {
	uint64_t time;   /* of the change */
	uint64_t base;   /* the value reflects all changes before this, in all regions */
	uint64_t author; /* a primary in one epoch; 0 = none */
};

enum region_verdict {
	REGION_IGNORE,  /* the key's entry covers the record */
	REGION_APPLY,   /* store the record's item, or delete as it says */
	REGION_CONFLICT /* delete the item */
};

/* The stamp of a client's write. An edit builds on the previous value: PREVIOUS is the key's entry or NULL,
 * and CHECKPOINT the lowest of the pool's sources, or REGION_NEVER if it has none. */
struct region_stamp region_stamp_write(uint64_t time, uint64_t author);
struct region_stamp region_stamp_edit(
    uint64_t time, uint64_t author, const struct region_stamp *previous, uint64_t checkpoint);

/* The stamp of a copied item. CHECKPOINT is as above. */
struct region_stamp region_stamp_copy(uint64_t progress, uint64_t checkpoint);

/* Whether a source may send a key's present item with ENTRY, which may be NULL, for the change that
 * it has logged with TIME. If not, it sends a delete. Either has *STAMP. CHECKPOINT is as above, and
 * was read before the item. */
bool region_may_send(const struct region_stamp *entry, uint64_t time, uint64_t checkpoint,
    struct region_stamp *stamp);

/* Judges RECORD against the key's ENTRY, which may be NULL. Unless it is ignored, *NEXT is the new entry. */
enum region_verdict region_judge(const struct region_stamp *record,
    const struct region_stamp *entry, uint64_t horizon, struct region_stamp *next);

/* Whether a longer TTL from TIME applies. */
bool region_may_extend(uint64_t time, const struct region_stamp *entry, uint64_t horizon);

/* The horizon of a node that becomes a primary at NOW. */
uint64_t region_takeover_horizon(uint64_t now);

#endif

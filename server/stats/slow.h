/* server/stats/slow.h: finds the requests that belong into the slow log (server/core/slow.h), and says what they were.
 *
 * Quick requests pay for none of this: the worker reads its clock when it is done with a connection anyway, for `stats latency`. Only where the
 * answers of a turn are late does it ask here what the connection did. The thread of the worker that owns the connection calls all functions.
 */
#ifndef SERVER_STATS_SLOW_H
#define SERVER_STATS_SLOW_H

#include <stdint.h>

#include "base/slice.h"
#include "server/core/conn.h"
#include "server/core/slow.h"
#include "server/core/worker.h"

/* For front_hooks.slow. */
void slow_served(struct conn *c, struct slice input, uint64_t now);

/* For front_hooks.closed: the client of C has left, maybe because it was tired of waiting. */
void slow_closed(struct conn *c);

/* C's request has taken its time by design so far, so it counts from this turn on. */
void slow_restart(const struct conn *c);

/* The command of C that begins at AT stays in the input. Neither it nor the commands behind it are
 * logged before they run. */
void slow_note_waiting(const struct conn *c, const char *at);

/* The name of E's command, or a word in parentheses if it is not known. */
const char *slow_command_name(const struct slow_entry *e);

/* ---------------------------------------------------------------- for requests that other nodes answer */

/* Notes in E what the requests in BYTES, in the protocol of C, ask for: the one that has most to do.
 * Returns how many whole requests it has looked at. */
unsigned slow_describe(struct conn *c, struct slice bytes, struct slow_entry *e);

/* Notes in E the write CMD on KEY, which may be NULL. The input is gone by the time that its wait
 * for a replica turns out to be slow. Sets only the fields that slow_describe_noted reads. */
void slow_note_write(const struct conn *c, const struct command *cmd, const struct store_key *key,
    struct slow_entry *e);

/* slow_describe for a write that slow_note_write has NOTED. */
void slow_describe_noted(const struct slow_entry *noted, struct slow_entry *e);

/* Whether the time from BEGUN to the begin of this turn, both in ticks, makes a request slow. */
static inline bool
slow_is_since(const struct worker *w, uint64_t begun)
{
	return unlikely((int64_t)(w->tally.begun - begun) > load_relaxed(&w->tally.limit));
}

/* The inner connection V is about to run a request that slow_tell will log: V adds no second entry. */
void slow_skip_turn(const struct conn *v);

/* Tells the log of E, a request of C that is over. Its times are in ticks. */
void slow_tell(const struct conn *c, struct slow_entry *e);

#endif

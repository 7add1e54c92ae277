/* server/stats/prefix.h: the counts of `stats detail`, by the prefix of a key: the part before the delimiter (-D).
 *
 * Workers count only while detail is on, so a lock guards the counts. Clients choose the prefixes, so their number is
 * bounded: when PREFIXES_MAX are known, keys with other prefixes are not counted.
 */
#ifndef SERVER_STATS_PREFIX_H
#define SERVER_STATS_PREFIX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/stats/stats.h"

#define PREFIXES_MAX 4096u

struct latency_history;
struct prefixes;

struct prefix_counts {
#define PREFIX_COUNT(name, unit, text) uint64_t name;
#include "server/stats/tbl/stats_prefixes.h"
#undef PREFIX_COUNT
};

/* The statistics that the group "detail dump" reports for each prefix, in this order. */
#define PREFIX_FIGURES (sizeof(struct prefix_counts) / sizeof(uint64_t))
extern const struct stats_figure prefix_figures[PREFIX_FIGURES];

/* Makes an empty table. NULL where memory is out. */
struct prefixes *prefixes_new(char delimiter);
void prefixes_free(struct prefixes **prefixes);

/* Count a command, or so many READS, for the prefix of KEY. A key without the delimiter has none and is not counted. Any thread. */
void prefixes_count_get(struct prefixes *prefixes, struct slice key, uint32_t reads, bool hit);
void prefixes_count_set(struct prefixes *prefixes, struct slice key);
void prefixes_count_delete(struct prefixes *prefixes, struct slice key);

/* Removes all prefixes with their counts. Any thread. */
void prefixes_reset(struct prefixes *prefixes);

/* ---------------------------------------------------------------- reads lately */

/* Which prefixes clients have read most lately, and how many of these reads were hits. The samples of hot keys tell it
 * (server/core/hotkeys.h), so that no request pays for it; `stats detail` counts each request. */
struct recent;

/* How many prefixes recent_top finds. */
#define RECENT_TOP 20u

/* NULL where memory is out. */
struct recent *recent_new(char delimiter);
void recent_free(struct recent **recent);

/* Counts what the WORKERS have read since the last call. The maintenance thread calls it each second; NOW is the clock of
 * the store. */
void recent_second(struct recent *recent, struct latency_history *workers, uint32_t now);

struct recent_prefix {
	uint64_t reads, hits;
	size_t len;
	char name[PROTO_KEY_MAX];
};

/* Finds the prefixes that were read most, the first one first, in the last two hours, or the last one at least; returns how
 * many. Any thread. */
unsigned recent_top(struct recent *recent, struct recent_prefix top[RECENT_TOP]);

/* Forgets all reads. Any thread. */
void recent_reset(struct recent *recent);

#endif

/* server/stats/impl.h: the functions of the groups that every server has. */
#ifndef SERVER_STATS_IMPL_H
#define SERVER_STATS_IMPL_H

#include "server/stats/stats.h"

struct journal;

struct flash;

void stats_general(struct conn *c, struct stats_sink *sink);
void stats_config(struct conn *c, struct stats_sink *sink);
void stats_settings(struct conn *c, struct stats_sink *sink);
void stats_items(struct conn *c, struct stats_sink *sink);
void stats_slabs(struct conn *c, struct stats_sink *sink);
void stats_threads(struct conn *c, struct stats_sink *sink);
void stats_latency(struct conn *c, struct stats_sink *sink);
void stats_commands(struct conn *c, struct stats_sink *sink);
void stats_misses(struct conn *c, struct stats_sink *sink);
void stats_evictions(struct conn *c, struct stats_sink *sink);
void stats_journal(struct conn *c, struct stats_sink *sink);
void stats_flash(struct conn *c, struct stats_sink *sink);
void stats_users(struct conn *c, struct stats_sink *sink);
void stats_losses(struct conn *c, struct stats_sink *sink);
void stats_pools(struct conn *c, struct stats_sink *sink);
void stats_pubsub(struct conn *c, struct stats_sink *sink);
struct stats_cursor *stats_conns(struct conn *c);
struct stats_cursor *stats_slow(struct conn *c);
struct stats_cursor *stats_sizes(struct conn *c);
struct stats_cursor *stats_prefixes(struct conn *c);
struct stats_cursor *stats_hotkeys(struct conn *c);

/* Adds the state of JOURNAL, which may be NULL, to the general statistics. */
void stats_journal_state(struct journal *journal, struct stats_sink *sink);
void stats_flash_state(const struct flash *flash, struct stats_sink *sink);

#endif

/* server/region/stats.h: `stats regions`. See struct region_hooks. */
#ifndef SERVER_REGION_STATS_H
#define SERVER_REGION_STATS_H

struct conn;
struct region;
struct stats_sink;

void region_stats(struct conn *c, struct stats_sink *sink);
void region_stats_reset(struct region *r);

/* Notes when outages begin and end. Worker 0. */
void region_stats_tick(struct region *r);

#endif

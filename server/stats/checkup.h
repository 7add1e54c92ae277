/* server/stats/checkup.h: this server's own diagnosis (cluster/health), for statistics and the log.
 *
 * Each request for statistics examines the present state, so a cause needs no traffic to show or to
 * end. Worker 0 does the same once a second, and logs the changes. Requests pay nothing for this.
 */
#ifndef SERVER_STATS_CHECKUP_H
#define SERVER_STATS_CHECKUP_H

struct checkup;
struct server;
struct stats_sink;
struct worker;

/* NULL if memory is out. */
struct checkup *checkup_new(void);
void checkup_free(struct checkup **checkup);

/* Reports `problems`, their details and `writable_bytes`. The thread of W. */
void checkup_tell(struct worker *w, struct stats_sink *sink);

/* One thread calls the first once a second, before it wakes the workers. They call the second. */
void checkup_second(struct server *server);
void checkup_wake(struct worker *w);

#endif

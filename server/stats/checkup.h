/* server/stats/checkup.h: this server's own diagnosis (cluster/health), for statistics and the log.
 *
 * Each request for statistics examines the present state, so a cause needs no traffic to show or to
 * end. Worker 0 does the same once a second, and logs the changes. Requests pay nothing for this.
 */
#ifndef SERVER_STATS_CHECKUP_H
#define SERVER_STATS_CHECKUP_H

#include <stdbool.h>
#include <stdint.h>

struct checkup;
struct server;
struct stats_sink;
struct worker;

/* How front_hooks.describe_pause names a pause that is routine unless it lasts. */
#define CHECKUP_BACKUP_PAUSE "for a consistent backup"

/* So often a node with a users file sends its digest to the peers. */
#define CHECKUP_USERS_MS UINT64_C(3000)

/* NULL if memory is out. */
struct checkup *checkup_new(void);
void checkup_free(struct checkup **checkup);

/* Reports `problems`, their details, `writable_bytes` and `persistence`. The thread of W. */
void checkup_tell(struct worker *w, struct stats_sink *sink);

/* W has refused a write because the key has the maximum size. Counts that, too. */
void checkup_note_full_key(struct worker *w);

/* The peer with the id NODE has sent the digest of its users file. Any thread. */
void checkup_note_users(struct checkup *c, uint64_t node, uint32_t digest);

/* One thread calls the first once a second, before it wakes the workers. They call the second. */
void checkup_second(struct server *server);
void checkup_wake(struct worker *w);

/* Whether the users file has an edit that the cluster's users override. Any thread. */
void checkup_note_ignored_users(struct checkup *c, bool are_ignored);

#endif

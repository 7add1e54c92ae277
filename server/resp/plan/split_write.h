/* server/resp/plan/split_write.h: announces a split write to all nodes.
 *
 * A *split write* (server/exec/moment/split.h) is one request that writes in several parts, of
 * which a backup must have all or none. For example, MULTI, SET x 1, FLUSHDB, SET y 2, EXEC on
 * node A is two transactions with a flush between them. Before the first part, A sends a random
 * *ticket* to the other nodes, and waits until every reachable node with keys has it. That includes
 * replicas, because a replica may become the primary before the last part. A backup on node B waits
 * while B has a ticket. If the backup has come first, B refuses the ticket. A then withdraws the
 * ticket from all nodes and tries again later, so that two primaries never wait for each other.
 *
 * The connection's worker calls all functions.
 */
#ifndef SERVER_RESP_PLAN_SPLIT_WRITE_H
#define SERVER_RESP_PLAN_SPLIT_WRITE_H

#include <stdbool.h>

struct conn;

/* For a command that is the report of C. NULL if memory is out. */
struct split_write *split_write_new(struct conn *c);

/* The same for a script that is about to flush, which txn_admit_flush counts at this node. WAKE takes
 * the place of conn_wake. A script that HAS_WRITTEN is not held back, because backups wait for it. */
struct split_write *split_write_of_script(
    struct conn *c, void (*wake)(struct conn *c), bool has_written);

/* Before each part. If false, the connection pauses, and is woken to ask again. Once this has been
 * true, it stays true, and S may outlive the connection. */
bool split_write_proceed(struct split_write *s);

/* When the last write has been answered. Takes NULL too. */
void split_write_free(struct split_write **split);

extern const struct survey_topic split_write_topic;

#endif

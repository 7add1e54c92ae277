/* server/replicate/position_table.h: keeps this node's replication positions
 * (cluster/agreement/positions.h) up to date, and exchanges them with its peers. Only a node with
 * --data-dir has the table.
 *
 *	PING, FRAME_STATUS, [log time 8]     several times a lease; 0 while it accepts no writes
 *	PING, FRAME_POSITIONS, [positions]   when a link comes up; the PONG has those of the peer
 *
 * A node that has loaded a log starts *frozen*: it reports the positions of the log, and collects
 * those of its peers, until server/membership/restart/logged.h has judged the log.
 */
#ifndef SERVER_REPLICATE_POSITION_TABLE_H
#define SERVER_REPLICATE_POSITION_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/agreement/positions.h"

struct frame;
struct link;
struct replica_session;
struct replicate;

/* ---------------------------------------------------------------- the cluster's thread */

/* Gives R its table, before there are workers. It begins with START, and frozen if that has the
 * flag POSITIONS_UNDECIDED. WINDOW is that of this process. False if memory is out. replicate_stop
 * calls position_table_free. */
bool position_table_new(struct replicate *r, const struct positions *start, uint64_t window);
void position_table_free(struct replicate *r);

/* Tells whether this node accepts writes. */
void position_table_set_serving(struct replicate *r, bool serving);

/* The note with the log time TIME and the version counter VERSION is synced. A durable node announces
 * that time, whether it accepts writes or not, and its positions have no window. */
void position_table_set_synced(struct replicate *r, uint64_t time, uint64_t version);

/* Fills P with the present positions of the nodes of T. The table must not be frozen. */
void position_table_read(struct replicate *r, const struct topology *t, struct positions *p);

/* While frozen: returns the first positions that NODE_ID has reported, or NULL. They stay valid
 * until the table is freed. */
const struct positions *position_table_report(struct replicate *r, uint64_t node_id);

/* Whether NODE_ID has greeted this node, and has reported its positions if it has any. */
bool position_table_has_heard(struct replicate *r, uint64_t node_id);

/* Whether both nodes have logs, and a note written now would not let this node's log stand in for
 * that of NODE_ID, as in the moment after a start. Any thread. */
bool position_table_lags(struct replicate *r, uint64_t node_id);

/* Returns for how many milliseconds this node, or a peer before it, has waited for positions. With
 * RESTART the wait begins again. */
uint64_t position_table_waited(struct replicate *r, bool restart);

/* Returns an upper bound of the time since this node last accepted writes; 0 without a table. Any
 * thread. */
uint64_t position_table_idle_ms(struct replicate *r);

/* Counts the new log times that peers have announced. */
uint64_t position_table_announcements(struct replicate *r);

/* Fills KNOWN with the merge of the log's positions and all reports. */
void position_table_known(struct replicate *r, struct positions *known);

/* Ends the frozen state, if the table is in it. */
void position_table_thaw(struct replicate *r);

/* ---------------------------------------------------------------- workers */

/* Returns the body of this turn's status requests, in BYTES; it is empty without a table. *NEWS:
 * the node has begun to accept writes, so every peer is to be told now. An IDLE node makes no
 * writes. For worker 0. */
struct slice position_table_announce(struct replicate *r, bool idle, uint64_t *bytes, bool *news);

/* The peer of SESSION has sent a status request with BODY. */
void position_table_on_status(const struct replica_session *session, struct slice body);

/* L is up and has its session. */
void position_table_on_link_up(struct link *l);

/* Takes a PING or PONG with FRAME_POSITIONS. False if it breaks the protocol. */
bool position_table_receive(struct link *l, const struct frame *frame);

#endif

/* server/resp/sentinel/sentinel.h: the sentinel port, as the rest of the server sees it.
 *
 * The worker that is named, or that owns the connection, calls a function unless it says otherwise.
 */
#ifndef SERVER_RESP_SENTINEL_SENTINEL_H
#define SERVER_RESP_SENTINEL_SENTINEL_H

#include <stdbool.h>
#include <stdint.h>

struct announced;
struct buffer;
struct conn;
struct resp_call;
struct sentinel;
struct settings;
struct topology;
struct worker;

/* NULL if memory is out. Free it after all connections. */
struct sentinel *sentinel_new(void);
void sentinel_free(struct sentinel **sentinel);

/* Whether the sentinel port has the command OP. Any thread. */
bool sentinel_offers(unsigned op);

/* Whether C is at a sentinel port that tells the master without a login. */
bool sentinel_is_anonymous(const struct conn *c);

/* Executes or refuses CALL, which has arrived on the sentinel port. */
void sentinel_run(const struct resp_call *call);

/* Appends the lines of `INFO sentinel` to TEXT. */
void sentinel_write_info(struct buffer *text, struct conn *c);

/* Ends C's subscriptions to events, if it has any, without a reply. */
void sentinel_unsubscribe_all(struct conn *c);

/* Tells W's clients what has changed. Call it at each tick, and after a change of topology. */
void sentinel_tick(struct worker *w);

/* A command of C fails because of an outage. */
void sentinel_note_outage(const struct conn *c);

/* If this node has no quorum, closes such connections after their replies. Call it at each tick. */
void sentinel_dismiss_clients(struct worker *w);

/* HELLO counts as INFO. A client checks with ROLE that the sentinels' master is one. */
enum role_question { ASKED_BY_INFO, ASKED_BY_ROLE };

/* Whether C is at the sentinel replica port, and is to be told that this node is a replica. */
bool sentinel_reports_replica(const struct conn *c, enum role_question question);

/* C asks for `INFO replication` by name, on any port. Returns the milliseconds that the reply should wait. */
unsigned sentinel_note_role_question(const struct conn *c);

/* Writes the address of the master that such a replica reports, and returns whether it is up. */
bool sentinel_find_master(const struct conn *c, struct announced *master);

/* Whether, by T, sentinels with the settings S send any clients to the node NODE_ID. Any thread. */
bool sentinel_is_master(const struct settings *s, const struct topology *t, uint64_t node_id);

#endif

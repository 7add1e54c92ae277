/* server/core/input_budget.h: limits the memory of the large input buffers of Redis connections.
 *
 * Such a connection keeps much input for two reasons. A command is executed only when it is whole.
 * And redis-py writes a whole pipeline before it reads, so the connection reads ahead, without
 * executing, while its replies cannot leave. It keeps the requests and not their replies, which may
 * be much larger.
 *
 * Over the budget, connections stop reading ahead until memory is freed, and incomplete commands
 * take turns (server/exec/uploads.h). A client that never reads would then wait for ever, so
 * protocol_ops.check_stall closes it. That connection *lingers*: it drops its input for a few seconds,
 * so the client can finish its write and read the error. Closing a socket with unread input would
 * reset the connection, and destroy the replies.
 *
 * The worker that owns C, or W, calls all functions but input_budget_second.
 */
#ifndef SERVER_CORE_INPUT_BUDGET_H
#define SERVER_CORE_INPUT_BUDGET_H

#include <stdbool.h>
#include <stddef.h>

#include "base/slice.h"
#include "server/settings/peak_memory.h" /* has the budget of all connections together */

struct conn;
struct server;
struct worker;

/* A connection reads at most this far ahead; much less if its client has yet to authenticate. */
#define INPUT_AHEAD_MAX          ((size_t)64 << 20)
#define INPUT_AHEAD_STRANGER_MAX ((size_t)256 << 10)

/* Smaller buffers only hold the ends of usual pipelines, and are not worth a look at the container. */
#define INPUT_CLAIMING_BYTES ((size_t)16 << 10)

/* A client has stalled if it has neither sent nor read for this long. */
#define INPUT_STALL_SECONDS 5u

/* The input buffer of C, which has a session, changes to CAPACITY bytes. Call it before. */
void input_budget_resize(struct conn *c, size_t capacity);

bool input_budget_has_room(const struct server *server);

/* In a container, the small buffers count too. Returns whether those of C's worker are within its
 * share of the budget, and a command of NEED bytes within a quarter of the free memory. If not, the
 * items make room for that and the buffers of all workers, unless C's client has yet to authenticate.
 * input_budget_resize closes such a client instead, unless its password is being checked. */
bool input_budget_fit_container(const struct conn *c, size_t need);

/* Whether the container has room for a command of NEED bytes from C, beside all other buffers. SOON
 * means that evictions can make room after input_budget_fit_container. */
enum input_room { INPUT_ROOM_NOW, INPUT_ROOM_SOON, INPUT_ROOM_NONE };
enum input_room input_budget_room(const struct conn *c, size_t need);

/* Whether C has read as far ahead as one connection may. */
bool input_budget_is_at_limit(const struct conn *c);

/* Whether C, which has a session and whose output is full, is read all the same. */
bool input_budget_reads_ahead(const struct conn *c);

/* C, which is closing, lingers for at most SECONDS. */
void input_budget_linger(struct conn *c, uint8_t seconds);

/* A request of C, in any protocol, was too large, and got REPLY. Logs that, within a rate limit. If
 * C is closing and has a session, it lingers. */
void input_budget_note_refusal(struct conn *c, struct slice reply);

/* W was woken: connections that could not read ahead get a turn if there is room now. */
void input_budget_wake(struct worker *w);

/* A second has passed: wakes the workers to look for stalled connections. Any thread. */
void input_budget_second(const struct server *server);

#endif

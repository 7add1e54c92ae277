/* server/forward/forward.h: commands for keys of other nodes: asked there, answered here, in order.
 *
 *	client -> connection -> route: another node's -> frame on this worker's link to the owner
 *	             |                                       |
 *	           a reply slot in its output              inner connection of the incoming link: executes the bytes
 *	             |                                       |
 *	client <- filled <------------------------------- reply frame
 *
 * What is sent are the client's own bytes, executed at the owner by the same machine on an inner connection, so that
 * every command of every protocol is answered byte for byte as by one node. Keys of gets go together in one frame, and
 * their values come back in one. A value that is too long to be gathered passes piece by piece. Nothing that was
 * forwarded is forwarded again: a node that does not own a key says so, and the asker, which has kept the request, asks
 * again when the nodes have exchanged their topologies.
 *
 * Reads are asked again where a link breaks; what may have changed something is never sent twice. All of it ends within
 * the peer timeout: then the client gets an error in place of the answer.
 *
 * This header is for server/membership/, which hangs these functions into the tables of core and link. All are
 * called by the worker that owns the connection or link, and only where it has a cluster (w->cluster is not NULL).
 */
#ifndef SERVER_FORWARD_FORWARD_H
#define SERVER_FORWARD_FORWARD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/core/conn.h"

struct command_routes;
struct flush_request;
struct frame;
struct link;
struct topology;
struct worker;

/* ---------------------------------------------------------------- for the worker */

/* Makes W's part, w->cluster->forward; the topology is there. False where memory is out: forward_fini frees what
 * there is. */
bool forward_init(struct worker *w);

/* Frees it, when all connections are closed. */
void forward_fini(struct worker *w);

/* W has taken another topology in this turn. */
void forward_turn_begin(struct worker *w);

/* W's topology has replaced FROM, and its placement is about to follow: see wait_on_topology. */
void forward_on_topology(struct worker *w, const struct topology *from);

/* Whether replies of W wait for replicas (--sync-replicas). */
bool forward_is_syncing(const struct worker *w);

/* The next topology takes keys from this node, as w->cluster->next has it: changes of these wait from now on. */
void forward_on_release(struct worker *w);

/* W's node answers for its keys in another way (cw->standing). */
void forward_on_standing(struct worker *w);

/* The turn ends; what W's links have to send is sent after this. */
void forward_turn_end(struct worker *w);

/* Each 20 ms: asks again, and fails what has waited for too long. */
void forward_tick(struct worker *w);

/* ---------------------------------------------------------------- for connections of clients */

/* What server/command asks for: see server/command/routes.h. */
extern const struct command_routes forward_routes;

/* C is new. */
void forward_conn_opened(struct conn *c);

/* C is about to be freed: frees its requests. */
void forward_conn_closed(struct conn *c);

/* Whether C has a write, a message or a flush that waits for earlier requests. */
bool forward_has_unsent(const struct conn *c);

/* Whether the next answer to C waits at another node, and C's client has read nearly all that stands in front of it. */
bool forward_can_resume(const struct conn *c);

/* Asks for more of that answer. */
void forward_resume(struct conn *c);

/* The handler of CONN_RELAY, in which the client sends a long value for another node: see struct conn_handler. */
bool forward_relay_input(struct conn *c, struct slice *input);
void forward_relay_release(struct conn *c);

/* Does the flush REQUEST for the whole cluster, after all that C has asked for before, and
 * answers it. C is not read until then. */
void forward_flush(struct conn *c, struct reply_to to, const struct flush_request *request);

/* ---------------------------------------------------------------- for links */

/* link_hooks.look_ahead. */
size_t forward_look_ahead(struct link *l, struct slice input);

/* Take frames on incoming links. False where a frame breaks the protocol: the link ends. */
bool forward_on_command(struct link *l, const struct frame *frame);
bool forward_on_keys(struct link *l, const struct frame *frame);
bool forward_on_stream(struct link *l, const struct frame *frame);
bool forward_on_credit(struct link *l, const struct frame *frame);
bool forward_on_flush(struct link *l, const struct frame *frame);

/* The same on any link. */
bool forward_on_flush_marks(struct link *l, const struct frame *frame);

/* L is up: sends the flush marks that the other node may lack. */
void forward_send_marks(struct link *l);

/* L is down: forgets its flush frames that wait. */
void forward_link_down(struct link *l);

/* L is up: tells the other node of the last flush. */
void forward_link_up(struct link *l);

/* The incoming link L is about to be freed: frees what it had asked for. */
void forward_link_closed(struct link *l);

#endif

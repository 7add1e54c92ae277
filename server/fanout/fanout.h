/* server/fanout/fanout.h: pub/sub between nodes. README.md describes the protocol.
 *
 * Each worker announces its subscriptions on its own links, and sends its clients' messages on them.
 * Nothing is sent until pub/sub is first used. The worker that is named, or that owns the
 * connection or the link, calls all functions; it must have a cluster.
 */
#ifndef SERVER_FANOUT_FANOUT_H
#define SERVER_FANOUT_FANOUT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/link/link.h"
#include "server/push/message.h"

struct fanout_request;

/* ---------------------------------------------------------------- for commands */

/* Writes the reply to a publish at P, which has FANOUT_REPLY_MAX bytes, and returns its end. */
#define FANOUT_REPLY_MAX 32u
typedef char *fanout_reply_writer(char *p, uint64_t receivers);

/* Publishes M on all nodes, after C's earlier writes to other nodes. The reply follows when the
 * linked nodes have counted their subscribers. OP is the command. Call push_deliver afterwards. */
void fanout_publish(
    struct conn *c, uint16_t op, struct push_message *m, fanout_reply_writer *write);

/* Holds back what C outputs from now on, until the linked nodes know what it changes before
 * fanout_end: subscriptions, or notify-keyspace-events. NULL if memory is out; C is broken then. */
struct fanout_request *fanout_begin(struct conn *c, uint16_t op);

/* Sends the changes that W has noted. REQUEST may be NULL if nobody waits for that. */
void fanout_end(struct worker *w, struct fanout_request *request);

/* W now has COUNT subscribers for a topic. Call fanout_end after the last change. */
void fanout_note(struct worker *w, enum push_kind kind, struct slice name, uint32_t count);

/* Whether the other nodes send their messages to this one: they do if it is in the topology. */
bool fanout_receives(const struct worker *w);

/* ---------------------------------------------------------------- for server/membership */

/* False if memory is out. fanout_fini is harmless then. */
bool fanout_init(struct worker *w);
void fanout_fini(struct worker *w);

/* Every 20 ms. */
void fanout_tick(struct worker *w);

void fanout_link_up(struct link *l);
void fanout_link_closed(struct link *l);

link_handler fanout_on_subscriptions, fanout_on_publish, fanout_on_missed, fanout_on_setting;

#endif

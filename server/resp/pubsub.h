/* server/resp/pubsub.h: what the rest of the Redis front end calls of pub/sub (pubsub.c). The
 * worker that owns C calls all functions. */
#ifndef SERVER_RESP_PUBSUB_H
#define SERVER_RESP_PUBSUB_H

#include <stdbool.h>
#include <stdint.h>

#include "server/push/message.h"

struct conn;
struct resp_call;

bool resp_is_subscribed(const struct conn *c);

/* protocol_ops.user_changed. */
void resp_check_subscriptions(struct conn *c);

/* Ends all of C's subscriptions, without a reply. */
void resp_unsubscribe_all(struct conn *c);

/* Writes the messages that are due to C, which is between two replies. A subscriber thus gets a
 * message before the reply to any command that it sends after the publisher got its own reply. */
void resp_catch_up(struct conn *c);

/* Whether the client may use the names in the arguments [FROM, TO). If not, replies. */
bool pubsub_may_use(const struct resp_call *call, enum push_kind kind, uint32_t from, uint32_t to);

/* Replies that a name of KIND is too long. */
void pubsub_refuse_length(struct conn *c, enum push_kind kind);

/* Whether the client may change notify-keyspace-events. If not, replies. */
bool resp_may_set_notify_flags(const struct resp_call *call);

/* Replies OK when the linked nodes have this node's shared settings (server/push/shared.h). */
void resp_announce_settings(const struct resp_call *call);

#endif

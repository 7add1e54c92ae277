/* server/push/subscriber.h: a connection's subscriptions. Its worker calls all functions.
 *
 * Messages are copied into the connection's output. The connection is closed if more than
 * --subscriber-buffer bytes wait there. If the subscribers of one worker together have
 * SUBSCRIBER_SHARE times as much, those with the most are closed.
 */
#ifndef SERVER_PUSH_SUBSCRIBER_H
#define SERVER_PUSH_SUBSCRIBER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/push/message.h"
#include "server/settings/redis_ports.h"

#define SUBSCRIBER_SUBSCRIPTIONS_MAX 100000u
#define SUBSCRIBER_SHARE             8u

struct conn;
struct subscriber;
struct worker;

/* What a protocol does for its subscribers. */
struct subscriber_ops {
	/* False while C is in the middle of a reply. Call subscriber_catch_up after that reply. */
	bool (*is_ready)(const struct conn *c);

	/* Appends M to C's output, for a subscription of KIND. PATTERN is that of a PUSH_PATTERN. */
	void (*write)(struct conn *c, enum push_kind kind, struct slice pattern,
	    const struct push_message *m);

	/* W now has COUNT subscribers for this topic. */
	void (*changed)(struct worker *w, enum push_kind kind, struct slice name, uint32_t count);

	/* Follows the changes that subscriber_free has caused, at once or in a later turn. */
	void (*freed)(struct worker *w);
};

/* Returns a subscriber without subscriptions, or NULL if memory is out. It is counted for PORT.
 * Without HAS_ALL_EVENTS it gets only the keyspace notifications that this node reports. */
struct subscriber *subscriber_new(
    struct conn *c, enum port_role port, bool has_all_events, const struct subscriber_ops *ops);

/* Ends all subscriptions, and drops the messages that were held back. *S may be NULL. Thousands of
 * subscriptions are counted for some more turns, but receive nothing. */
void subscriber_free(struct subscriber **s);

uint32_t subscriber_count(const struct subscriber *s, enum push_kind kind);

enum subscriber_limit {
	SUBSCRIBER_FITS,
	SUBSCRIBER_NAME_LENGTH,   /* PUSH_CHANNEL_MAX or PUSH_PATTERN_MAX */
	SUBSCRIBER_OWN_LIMIT,     /* SUBSCRIBER_SUBSCRIPTIONS_MAX */
	SUBSCRIBER_CLUSTER_LIMIT, /* REGISTRY_SUBSCRIPTIONS_MAX */
	SUBSCRIBER_NAME_BYTES,    /* REGISTRY_NAME_BYTES_MAX */
	SUBSCRIBER_PATTERNS,      /* REGISTRY_PATTERNS_MAX */
};

/* Returns the limit that subscribing to N NAMES would exceed. */
enum subscriber_limit subscriber_check(
    const struct subscriber *s, enum push_kind kind, const struct slice *names, size_t n);

/* Subscribes to NAME, unless S has already. False if memory is out. */
bool subscriber_add(struct subscriber *s, enum push_kind kind, struct slice name);

/* Ends the subscription to NAME, if S has one. */
void subscriber_remove(struct subscriber *s, enum push_kind kind, struct slice name);

/* The name of S's oldest subscription of KIND, which it has. Valid until that one ends. */
struct slice subscriber_first(const struct subscriber *s, enum push_kind kind);

/* On a sidecar: M has arrived for the subscription of S to NAME, which may have ended. */
void subscriber_take(
    struct subscriber *s, enum push_kind kind, struct slice name, struct push_message *m);

/* Disconnects S if its user may no longer have one of its subscriptions. */
void subscriber_check_rights(struct subscriber *s);

/* Disconnects S, which may miss messages. */
void subscriber_miss(struct subscriber *s);

/* Writes the messages that were held back because the connection was not ready, or the worker had no
 * time. Call it before the connection's next reply. */
void subscriber_catch_up(struct subscriber *s);

#endif

/* server/push/registry.h: who is subscribed to what, in the whole cluster.
 *
 *	topic     a kind and a name. It exists while it has a holder.
 *	owner     a worker of this node, or of a peer
 *	holder    how many subscribers an owner has for a topic
 *
 * Subscribers on this node's ports for Redis Cluster clients are also counted by port. In a question,
 * PORT_CLIENT stands for all ports of all nodes.
 *
 * One thread changes an owner and its holders, and may read them without a lock. Any thread may
 * look topics up. Topics are spread over stripes, each a balanced tree with a lock, so no choice of
 * names makes a lookup slow and nothing is ever rehashed.
 */
#ifndef SERVER_PUSH_REGISTRY_H
#define SERVER_PUSH_REGISTRY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/slice.h"
#include "server/push/message.h"
#include "server/settings/redis_ports.h"

#define REGISTRY_STRIPES 128u

/* Limits for the whole cluster. */
#define REGISTRY_SUBSCRIPTIONS_MAX 1000000u
#define REGISTRY_PATTERNS_MAX      10000u
#define REGISTRY_NAME_BYTES_MAX    ((uint64_t)64 << 20)

struct registry;
struct subscription;

struct topic {
	struct slice name;
	uint64_t hash;
	enum push_kind kind;

	/* Under the lock of its stripe. */
	LIST_HEAD(, holder) holders;
	LIST_ENTRY(topic) entry;
	uint32_t on_port[PORT_ROLES]; /* subscribers */
};

/* Zeroed but for its first two fields. */
struct registry_owner {
	uint64_t node_id; /* 0: this node */
	uint32_t worker;  /* of this node */
	LIST_HEAD(, holder) holders;
	LIST_ENTRY(registry_owner) entry; /* see push_retire_owner */
};

struct holder {
	struct topic *topic;
	const struct registry_owner *owner;
	uint32_t count;
	LIST_ENTRY(holder) of_topic, of_owner;
	LIST_HEAD(, subscription) subscriptions; /* on this node; see subscriber.c */
};

struct registry_totals {
	uint64_t topics[PUSH_KINDS];
	uint64_t subscriptions;
	uint64_t name_bytes;
};

/* Returns NULL if memory is out. A registry is empty when it is freed. */
struct registry *registry_new(void);
void registry_free(struct registry **registry);

/* ---------------------------------------------------------------- for an owner's thread */

/* Returns OWNER's holder of a topic, or NULL. */
struct holder *registry_find(
    struct registry *r, const struct registry_owner *owner, enum push_kind kind, struct slice name);

/* Returns a new holder with COUNT > 0 subscribers; OWNER has none of this topic. NULL if memory is
 * out. It does not check the limits. */
struct holder *registry_add(struct registry *r, struct registry_owner *owner, enum push_kind kind,
    struct slice name, uint32_t count);

/* Sets the count of H. A count of 0 frees H. */
void registry_change(struct registry *r, struct holder *h, uint32_t count);

/* H, of this node, has gained (CHANGE is 1) or is about to lose (-1) a subscriber on PORT. */
void registry_count_port(
    struct registry *r, const struct holder *h, enum port_role port, int change);

/* Frees up to MOST holders of OWNER. Returns whether it has none left. */
bool registry_clear(struct registry *r, struct registry_owner *owner, size_t most);

/* A place in a walk over an owner's holders, which may change meanwhile. The walk visits each holder
 * that lasts from its beginning to its end. Do not clear the owner during a walk. */
struct registry_cursor {
	struct holder place; /* has no topic */
	bool is_open;
};

void registry_cursor_open(struct registry_cursor *cursor, struct registry_owner *owner);

/* Returns the holder at CURSOR, or NULL at the end. registry_cursor_pass moves behind that holder. */
struct holder *registry_cursor_peek(const struct registry_cursor *cursor);
void registry_cursor_pass(struct registry_cursor *cursor, struct holder *h);

/* Harmless if CURSOR is zeroed or closed. */
void registry_cursor_close(struct registry_cursor *cursor);

/* ---------------------------------------------------------------- for any thread */

/* Visitors run under a lock, and must not call the registry. */
typedef void holder_visitor(void *context, const struct holder *h);
typedef void topic_visitor(void *context, struct slice name);

void registry_visit_holders(struct registry *r, enum push_kind kind, struct slice name,
    holder_visitor *visit, void *context);

/* Visits the topics of KIND in one of the REGISTRY_STRIPES that have subscribers on PORT. */
void registry_visit_topics(struct registry *r, enum port_role port, enum push_kind kind,
    unsigned stripe, topic_visitor *visit, void *context);

/* Returns the subscribers of a topic on PORT. */
uint64_t registry_count(
    struct registry *r, enum port_role port, enum push_kind kind, struct slice name);

/* Returns how many topics of KIND have subscribers on PORT. */
uint64_t registry_topics(const struct registry *r, enum port_role port, enum push_kind kind);

struct registry_totals registry_totals(const struct registry *r);

/* A number that changes whenever a pattern appears or disappears. */
uint64_t registry_patterns_version(const struct registry *r);

#endif

/* server/push/message.h: a published message. It is written once, and then shared by all workers
 * and links that carry it. Any thread may hold and release it.
 */
#ifndef SERVER_PUSH_MESSAGE_H
#define SERVER_PUSH_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* Limits, in bytes. The longest channel has room for "__keyspace@15__:" and the longest key. */
#define PUSH_CHANNEL_MAX (((size_t)64 << 10) + 16)
#define PUSH_PATTERN_MAX ((size_t)1 << 10)
#define PUSH_PAYLOAD_MAX ((size_t)8 << 20)

/* What a subscription is to. The numbers travel between nodes. */
enum push_kind {
	PUSH_CHANNEL,
	PUSH_PATTERN, /* the channels that match a glob */
	PUSH_SHARD,   /* a channel of SPUBLISH: another namespace, which no pattern matches */
	PUSH_KINDS
};

struct push_message {
	uint32_t references; /* atomic */
	uint8_t kind;        /* PUSH_CHANNEL or PUSH_SHARD */
	bool is_event;       /* the server has made it: a keyspace notification */
	bool is_foreign;     /* an event that another node reports to Redis Cluster clients */
	uint64_t at;         /* when it was published; later subscriptions do not receive it */
	struct slice channel, payload; /* in BYTES, one after the other */
	char bytes[];
};

/* Returns a message of the present time with one reference, whose BYTES the caller fills. NULL if
 * memory is out. */
struct push_message *push_message_alloc(enum push_kind kind, size_t channel, size_t payload);

/* The same, with copies of CHANNEL and PAYLOAD. */
struct push_message *push_message_new(
    enum push_kind kind, struct slice channel, struct slice payload);

/* Returns M with one more reference. */
struct push_message *push_message_hold(struct push_message *m);

/* Drops a reference. *M may be NULL, and is so afterwards. */
void push_message_release(struct push_message **m);

/* What M counts in a queue, in bytes. */
static inline size_t
push_message_weight(const struct push_message *m)
{
	return 256 + m->channel.len + m->payload.len;
}

#endif

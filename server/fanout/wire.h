/* server/fanout/wire.h: the bodies of the frames of pub/sub. Numbers have 8 bytes, little endian,
 * and a name follows its length in 4 bytes (base/buffer.h). An age is in nanoseconds before the
 * frame was written, since nodes share no clock.
 *
 *	SUBSCRIPTIONS   worker, workers; then for each topic: kind, subscribers, name
 *	PUBLISH         age, bytes of the channel, bytes of the payload; then channel and payload.
 *	                What does not fit follows in more PUBLISH frames, without the three numbers.
 *	MISSED          age of the last message that the receiver has not got
 *	NOTIFY_SETTING  value, stamp and node of each setting in server/push/shared.h
 *
 * Each is a request. The reply to PUBLISH has the number of receivers, and the others have 0.
 * The parsers return false if a body breaks these rules or a limit of server/push/message.h.
 */
#ifndef SERVER_FANOUT_WIRE_H
#define SERVER_FANOUT_WIRE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "cluster/frame.h"
#include "server/push/message.h"

enum wire_flag {
	WIRE_COMPLETE = 1, /* SUBSCRIPTIONS: the sender has now announced all that it has */
	WIRE_SHARD = 2,    /* PUBLISH: of SPUBLISH */
	WIRE_EVENT = 4,    /* PUBLISH, MISSED: of keyspace notifications only */
	WIRE_MORE = 8,     /* SUBSCRIPTIONS: a piece of that announcement, but not the last */
};

#define WIRE_NUMBER      8u
#define WIRE_HEAD_MAX    ((size_t)3 * WIRE_NUMBER)
#define WIRE_PIECE_MAX   (FRAME_BODY_MAX - WIRE_HEAD_MAX) /* bytes of a frame behind its numbers */
#define WIRE_WORKERS_MAX 256u

/* Writes NUMBER at P, and returns its end. */
char *wire_put(char *p, uint64_t number);

struct wire_sender {
	uint32_t worker, workers;
};

struct wire_topic {
	enum push_kind kind;
	uint32_t count;
	struct slice name;
};

struct wire_message {
	uint64_t age;
	size_t channel, payload; /* bytes */
};

void wire_append_topic(struct buffer *b, const struct wire_topic *topic);

/* What wire_append_topic appends, in bytes. */
static inline size_t
wire_topic_size(const struct wire_topic *topic)
{
	return 2 * WIRE_NUMBER + 4 + topic->name.len;
}

/* Each takes its part off the front of BODY. */
bool wire_take_sender(struct slice *body, struct wire_sender *sender);
bool wire_take_topic(struct slice *body, struct wire_topic *topic);
bool wire_take_message(struct slice *body, struct wire_message *message);

#endif

/* server/fanout/wire.c: see wire.h. */
#include "server/fanout/wire.h"

#include <endian.h>

char *
wire_put(char *p, uint64_t number)
{
	const uint64_t bytes = htole64(number);

	return mempcpy(p, &bytes, sizeof(bytes));
}

void
wire_append_topic(struct buffer *b, const struct wire_topic *topic)
{
	buffer_append_u64(b, topic->kind);
	buffer_append_u64(b, topic->count);
	buffer_append_counted(b, topic->name);
}

static bool
take_at_most(struct slice *body, uint64_t most, uint64_t *number)
{
	return slice_take_u64(body, number) && *number <= most;
}

bool
wire_take_sender(struct slice *body, struct wire_sender *sender)
{
	uint64_t worker, workers;

	if (!slice_take_u64(body, &worker) || !take_at_most(body, WIRE_WORKERS_MAX, &workers))
		return false;
	*sender = (struct wire_sender){(uint32_t)worker, (uint32_t)workers};
	return worker < workers;
}

bool
wire_take_topic(struct slice *body, struct wire_topic *topic)
{
	uint64_t kind, count;

	if (!take_at_most(body, PUSH_KINDS - 1, &kind) || !take_at_most(body, UINT32_MAX, &count) ||
	    !slice_take_counted(body, &topic->name))
		return false;
	topic->kind = (enum push_kind)kind;
	topic->count = (uint32_t)count;
	return topic->name.len <= (kind == PUSH_PATTERN ? PUSH_PATTERN_MAX : PUSH_CHANNEL_MAX);
}

bool
wire_take_message(struct slice *body, struct wire_message *message)
{
	uint64_t channel, payload;

	if (!slice_take_u64(body, &message->age) ||
	    !take_at_most(body, PUSH_CHANNEL_MAX, &channel) ||
	    !take_at_most(body, PUSH_PAYLOAD_MAX, &payload))
		return false;
	message->channel = (size_t)channel;
	message->payload = (size_t)payload;
	return true;
}

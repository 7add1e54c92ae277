/* server/push/message.c: see message.h. */
#include "server/push/message.h"

#include <stdlib.h>

#include "base/atomics.h"
#include "base/monotonic.h"

struct push_message *
push_message_alloc(enum push_kind kind, size_t channel, size_t payload)
{
	struct push_message *m = malloc(sizeof(*m) + channel + payload);

	if (m == NULL)
		return NULL;
	*m = (struct push_message){.references = 1, .kind = (uint8_t)kind, .at = monotonic_ns()};
	m->channel = slice_of(m->bytes, channel);
	m->payload = slice_of(m->bytes + channel, payload);
	return m;
}

struct push_message *
push_message_new(enum push_kind kind, struct slice channel, struct slice payload)
{
	struct push_message *m = push_message_alloc(kind, channel.len, payload.len);

	if (m == NULL)
		return NULL;
	bytes_copy(m->bytes, channel.ptr, channel.len);
	bytes_copy(m->bytes + channel.len, payload.ptr, payload.len);
	return m;
}

struct push_message *
push_message_hold(struct push_message *m)
{
	(void)add_relaxed(&m->references, 1);
	return m;
}

/* The order lets the last thread free the message after all others have read it. */
void
push_message_release(struct push_message **m)
{
	if (*m != NULL && __atomic_sub_fetch(&(*m)->references, 1, __ATOMIC_ACQ_REL) == 0)
		free(*m);
	*m = NULL;
}

/* net/peer_client.c: see peer_client.h. */
#include "net/peer_client.h"

#include <stdlib.h>
#include <sys/random.h>

#include "base/assert.h"

/* Returns 1 after SIZE bytes, 0 if the node closes first, and -1 on an error or a timeout. */
static int
receive_all(struct channel *c, void *to, size_t size)
{
	for (size_t len = 0; len < size;) {
		const ssize_t n = channel_receive(c, (char *)to + len, size - len);

		if (n <= 0)
			return (int)n;
		len += (size_t)n;
	}
	return 1;
}

static enum refusal
judge(void *context, const struct hello *theirs)
{
	(void)context;
	return theirs->role == HANDSHAKE_PEER ? REFUSAL_NONE : REFUSAL_BYTES;
}

bool
peer_client_handshake(struct peer_client *p, const struct hello *mine, struct slice secret)
{
	unsigned char nonce[HANDSHAKE_NONCE], bytes[HANDSHAKE_PROVE];
	struct handshake *h = &p->handshake;

	*h = (struct handshake){.secret = secret, .mine = *mine, .judge = judge, .asks = true};
	if (mine->role != HANDSHAKE_SIDECAR)
		h->mine.role = HANDSHAKE_OPERATOR;
	ASSERT(getrandom(nonce, sizeof(nonce), 0) == (ssize_t)sizeof(nonce));
	handshake_begin(h, nonce);
	while (channel_send(&p->channel, handshake_output(h)) && h->state == HANDSHAKE_GOING) {
		const int result = receive_all(&p->channel, bytes, handshake_wants(h));

		if (result > 0)
			handshake_take(h, bytes);
		else if (result == 0 || p->silence_is_close)
			handshake_closed(h);
		else
			return false;
	}
	p->in = (struct frame_lane){.key = h->key_in};
	p->out = (struct frame_lane){.key = h->key_out};
	return h->state == HANDSHAKE_DONE;
}

bool
peer_client_send(struct peer_client *p, enum frame_type type, uint64_t id, struct slice body)
{
	const struct frame frame = {.epoch = p->epoch, .type = (uint8_t)type, .id = id};
	char *bytes = malloc(FRAME_HEAD + body.len);
	bool sent;

	if (bytes == NULL)
		return false;
	if (body.len > 0)
		memcpy(bytes + FRAME_HEAD, body.ptr, body.len);
	frame_seal(&p->out, bytes, &frame, body.len);
	sent = channel_send(&p->channel, slice_of(bytes, FRAME_HEAD + body.len));
	free(bytes);
	return sent;
}

bool
peer_client_receive(struct peer_client *p, enum frame_type type, uint64_t id, struct frame *frame)
{
	for (;;) {
		size_t len = 0, need = FRAME_HEAD;
		enum frame_result result;

		do {
			if (need > sizeof(p->bytes) ||
			    receive_all(&p->channel, p->bytes + len, need - len) <= 0)
				return false;
			len = need;
			result = frame_parse(&p->in, slice_of(p->bytes, len), frame, &need);
		} while (result == FRAME_MORE);
		if (result == FRAME_BAD)
			return false;
		if (frame->type == type && frame->id == id)
			return true;
	}
}

/* A node handles frames in order, so its PONG proves that it has read the frame before. */
bool
peer_client_deliver(struct peer_client *p, enum frame_type type, struct slice body)
{
	struct frame frame;

	return peer_client_send(p, type, 0, body) &&
	    peer_client_send(p, FRAME_PING, 1, SLICE_LITERAL("")) &&
	    peer_client_receive(p, FRAME_PONG, 1, &frame);
}

bool
peer_client_topology(struct peer_client *p, struct slice *text)
{
	struct frame frame;

	if (!peer_client_send(p, FRAME_TOPOLOGY, 0, SLICE_LITERAL("")))
		return false;
	/* An empty frame is a request too: the node has seen a higher epoch than its own. */
	do {
		if (!peer_client_receive(p, FRAME_TOPOLOGY, 0, &frame))
			return false;
	} while (frame.body.len == 0);
	*text = frame.body;
	return true;
}

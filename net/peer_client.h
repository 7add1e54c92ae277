/* net/peer_client.h: a blocking client for a node's peer port, in the role of an operator.
 *
 * The caller connects the channel, calls peer_client_handshake, exchanges frames, and closes the
 * channel. After any failure the connection is unusable. One thread at a time.
 */
#ifndef NET_PEER_CLIENT_H
#define NET_PEER_CLIENT_H

#include "cluster/frame.h"
#include "cluster/handshake.h"
#include "net/channel.h"

struct peer_client {
	/* Set by the caller. */
	struct channel channel;
	uint64_t epoch;        /* sent with each frame */
	bool silence_is_close; /* in the handshake, treat a timeout or reset as an orderly close */

	struct handshake handshake; /* the node's hello, or the refusal */

	/* For peer_client.c only. */
	struct frame_lane in, out;
	char bytes[FRAME_MAX]; /* the last frame received */
};

/* Sends MINE and proves knowledge of SECRET. If the connection breaks, the state of the handshake
 * stays HANDSHAKE_GOING. An orderly close is the node's way to reject a secret. */
bool peer_client_handshake(struct peer_client *p, const struct hello *mine, struct slice secret);

bool peer_client_send(struct peer_client *p, enum frame_type type, uint64_t id, struct slice body);

/* Waits for a frame with TYPE and ID, and skips others. Its body is valid until the next call. */
bool peer_client_receive(
    struct peer_client *p, enum frame_type type, uint64_t id, struct frame *frame);

/* Sends a frame that has no reply, and waits until the node has read it. */
bool peer_client_deliver(struct peer_client *p, enum frame_type type, struct slice body);

/* Asks for the node's topology. *TEXT, for topology_decode, is valid until the next call. */
bool peer_client_topology(struct peer_client *p, struct slice *text);

#endif

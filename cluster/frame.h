/* cluster/frame.h: the frames between two nodes behind their handshake (cluster/handshake.h).
 *
 * All numbers are little endian.
 *
 *	 0      4    5    6      8       16      24      32
 *	 +------+----+----+------+-------+-------+-------+----- - - -----+
 *	 |length|type|flag|credit|  id   | epoch | check |     body      |
 *	 +------+----+----+------+-------+-------+-------+----- - - -----+
 *
 *	length  bytes of the whole frame, FRAME_HEAD to FRAME_MAX
 *	type    enum frame_type
 *	flags   on replies those of enum frame_flag, else those of the type
 *	credit  flow control of answers, in units of FRAME_CREDIT_UNIT; 0 in all types but these:
 *	        COMMAND, KEYS, TXN  so much of the answer may be sent at once; 0 = all of it
 *	        CREDIT              so much more of it may be sent; 0 = nobody wants the rest
 *	        REPLY with WAITS    so much of the answer is left, at least 1
 *	id      the request to which the frame belongs, or a position; the type says which
 *	epoch   of the sender's topology
 *	check   XXH3 of head and body, with 0 in its own place. Its seed is made of the key of this direction of the link and of the
 *	        number of the frame
 *
 * So the receiver notices a frame that was cut, changed, lost, repeated, reordered or sent on another link, and ends
 * the link. The handshake makes the keys of the ids and incarnations of both nodes, so a frame that passes the check
 * comes from the node that the handshake has proved. The check does not hide the contents and is no signature: where
 * others can reach the wire, use TLS or a private network.
 */
#ifndef CLUSTER_FRAME_H
#define CLUSTER_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* The version that a handshake compares: every node speaks it. Versions above it only add to it, and a link has the highest
 * that both ends know:
 *
 *	3   what reads may be answered from, in COMMAND and KEYS frames; the topologies that a node has missed, marked by a flag of
 *	    TOPOLOGY; no comparison after a topology that changes nothing between the two nodes
 *	4   connections of keepers: a node without one speaks version 3
 *	5   the protocol and user of a forwarded command. Release 0.2.0 would take 5 for "has a keeper",
 *	    so the answerer announces this version and later ones in its HELLO (cluster/handshake.h)
 *	6   WARM frames
 *	7   Redis data, prefix marks and their frames. Both ends learn it: see cluster/compat_state.h
 *	8   what release 0.4.0 adds: edits of strings, expiry of hash fields, functions, and
 *	    operators' commands for all nodes. Both ends learn it
 *	9   what release 0.5.0 adds. Both ends learn it
 *	10  what release 0.6.0 adds. Both ends learn it
 */
#define FRAME_VERSION          2u
#define FRAME_VERSION_0_2      3u /* that of release 0.2.0 */
#define FRAME_VERSION_VOTES    4u
#define FRAME_VERSION_MAX      4u /* in a GREET */
#define FRAME_VERSION_ORIGIN   5u
#define FRAME_VERSION_WARM     6u
#define FRAME_VERSION_REDIS    7u
#define FRAME_VERSION_0_4      8u
#define FRAME_VERSION_0_5      9u
#define FRAME_VERSION_0_6      10u
#define FRAME_VERSION_ACCEPTED FRAME_VERSION_0_6 /* in a HELLO */

#define FRAME_HEAD        32u
#define FRAME_MAX         (128u << 10)
#define FRAME_BODY_MAX    (FRAME_MAX - FRAME_HEAD)
#define FRAME_CREDIT_UNIT 1024u /* bytes */

enum frame_type {
#define FRAME(symbol, text) FRAME_##symbol,
#include "cluster/tbl/frames.h"
#undef FRAME
	FRAME_TYPES
};

/* Flags of a REPLY. */
enum frame_flag {
	FRAME_LAST = 1,     /* nothing more will come for this id */
	FRAME_NOT_MINE = 2, /* not executed: in the sender's topology another node owns the key */
	FRAME_WAITS = 8,    /* the credit is used up: the rest waits for a frame CREDIT */
};

/* Flags of PING and PONG. They need no version: a node that does not know them ignores the flags and
 * the body of both frames, and copies the id of a PING into its PONG. */
enum frame_ping_flag {
	FRAME_STATUS = 1,      /* asks for, or carries, a status (server/replicate/freshness.c) */
	FRAME_CATCHING_UP = 2, /* in a status: the sender is still loading its keys */
	FRAME_CLOSING = 4,     /* a PONG without a PING: the sender is exiting (link_retire) */
	FRAME_HANDOVER = 8,    /* PING: server/replicate/handover.h; PONG: the sender is drained */
	FRAME_POSITIONS = 16,  /* the body has positions (server/replicate/position_table.h) */
	FRAME_WAIVER = 32,     /* the body is a waiver (server/replicate/waiver.h) */
};

/* A frame. The body of a received one points into the received bytes. */
struct frame {
	uint64_t id, epoch;
	struct slice body;
	uint16_t credit;
	uint8_t type, flags;
};

/* One direction of a link. */
struct frame_lane {
	uint64_t key;
	uint64_t number; /* of the next frame */
};

enum frame_result {
	FRAME_WHOLE, /* *FRAME is set, and has *USED bytes */
	FRAME_MORE,  /* the caller needs *USED bytes at least */
	FRAME_BAD,   /* the caller ends the link */
};

/* Takes the frame at the front of BYTES, and counts it in LANE, that of the link for its input. */
enum frame_result frame_parse(
    struct frame_lane *lane, struct slice bytes, struct frame *frame, size_t *used);

/* Takes a whole frame off BYTES without checking it, and sets type, flags and body. For prefetching. */
bool frame_peek(struct slice *bytes, struct frame *frame);

/* Writes the head of FRAME at P and counts it in LANE, that of the link for its output. The caller has written the BODY
 * bytes of body FRAME_HEAD bytes behind P, and changes them no more; frame->body is not read. Frames are sent in the
 * order in which they are sealed. */
void frame_seal(struct frame_lane *lane, char *p, const struct frame *frame, size_t body);

#endif

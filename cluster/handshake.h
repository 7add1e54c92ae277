/* cluster/handshake.h: how two nodes prove to each other that they know the cluster's secret. It is the first exchange
 * on a connection between nodes; frames follow (cluster/frame.h).
 *
 *	asker (connects)                          answerer (accepts)
 *
 *	GREET  magic, version, nonce A    ->
 *	                                  <-      GREET  magic, version, nonce B
 *	PROVE  HELLO, HMAC                ->
 *	                                  <-      PROVE  HELLO, HMAC        or PROVE with a refusal
 *	CLOSE  refusal or none, HMAC      ->
 *
 * The answerer sends only a random number until the asker has proved that it knows the secret. It closes the connection
 * without a word on a wrong proof or any other bytes. A node with a right proof that does not fit (another version,
 * cluster or ring) is told why, by either side. A HELLO says what its sender is, to which cluster it belongs, and what
 * it knows:
 *
 *	 0         16      24          32     40     48      56      64    65        66       68      72
 *	 +---------+-------+-----------+------+------+-------+-------+-----+---------+--------+-------+
 *	 |cluster  |node id|incarnation|epoch |digest|version|flushed|role | refusal | worker |started|
 *	 +---------+-------+-----------+------+------+-------+-------+-----+---------+--------+-------+
 *
 * The worker is that of the asker which owns the link. From release 0.3.0 on, an answering node puts
 * FRAME_VERSION_ACCEPTED there: the asker may send it frames of that version. A GREET also has the highest version of frames that its sender
 * speaks; nodes of version 0.1.0 send 0 there, and do not read it. Each HMAC is an HMAC-SHA256 with the secret as its key, over a
 * label of its step and the transcript: all messages so far, those of the asker and of the answerer. Two more HMACs
 * over the transcript make the keys of the frames, one for each direction.
 *
 * If the asker's role is HANDSHAKE_SIDECAR, and only then, the key is the sidecar secret
 * (sidecar_secret.h). An older node would close the connection as for a wrong secret, so an answerer
 * that knows sidecars says so in the last four bytes of its nonce. An asker says there that it knows
 * FRAME_VERSION_0_4. From release 0.5.0 on, the six bytes before those are "takes" and the sender's
 * FRAME_VERSION_ACCEPTED. If both ends accept FRAME_VERSION_0_5, each HELLO goes on with the
 * cluster's identity (identity.h):
 *
 *	 72       80         81         82     88
 *	 +--------+----------+----------+------+
 *	 | number |is binding|has quorum|unused|
 *	 +--------+----------+----------+------+
 *
 * Pure: bytes in, bytes out, no socket and no clock; the caller brings the nonce. The GREETs fix all lengths.
 */
#ifndef CLUSTER_HANDSHAKE_H
#define CLUSTER_HANDSHAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/identity.h"
#include "cluster/topology.h"

#define HANDSHAKE_FIRST_BYTE 'r' /* of a GREET */
#define HANDSHAKE_NONCE      32u
#define HANDSHAKE_GREET      (16u + HANDSHAKE_NONCE)
#define HANDSHAKE_HELLO      88u
#define HANDSHAKE_HELLO_0_4  72u
#define HANDSHAKE_MAC        32u
#define HANDSHAKE_PROVE      (HANDSHAKE_HELLO + HANDSHAKE_MAC)
#define HANDSHAKE_CLOSE      (8u + HANDSHAKE_MAC)
#define HANDSHAKE_SECRET_MIN 16u /* bytes of a secret */
#define HANDSHAKE_SECRET_MAX 4096u

enum refusal {
#define REFUSAL(symbol, text) REFUSAL_##symbol,
#include "cluster/tbl/refusals.h"
#undef REFUSAL
	REFUSALS
};

enum handshake_role { HANDSHAKE_PEER, HANDSHAKE_OPERATOR, HANDSHAKE_SIDECAR };

/* What a node says of itself. */
struct hello {
	unsigned char cluster[TOPOLOGY_CLUSTER_ID];
	uint64_t node_id; /* 0 for an operator */
	uint64_t incarnation;
	uint64_t epoch;            /* of its topology */
	uint64_t digest;           /* of its topology */
	uint64_t version, flushed; /* store_seqno, store_flushed */
	uint8_t role;              /* enum handshake_role */
	uint8_t refusal;           /* enum refusal: why it refuses the other side */
	uint32_t
	    started; /* see server/membership/status/discovery.h; 0 from nodes of version 0.1.0, which do not read it */
	uint16_t worker; /* of a peer that is the asker: the worker that owns the link */
	struct identity_claim identity;
};

/* Decides about a node that has proved that it knows the secret; REFUSAL_NONE lets it in. */
typedef enum refusal handshake_judge(void *context, const struct hello *theirs);

enum handshake_state {
	HANDSHAKE_GOING,  /* the caller brings more bytes */
	HANDSHAKE_DONE,   /* theirs and the keys are set; frames follow */
	HANDSHAKE_FAILED, /* refusal is set; the caller sends the output, then closes */
};

struct handshake {
	/* The caller sets these before handshake_begin. */
	struct slice secret;
	/* The answerer takes one of these instead where the asker proves it. */
	const struct slice *others;
	unsigned other_count;
	struct hello mine;
	uint32_t highest; /* version of frames, if not FRAME_VERSION_MAX; else 0 */
	handshake_judge *judge;
	void *context;
	bool asks; /* this node is the asker */

	/* The result, for the caller. */
	enum handshake_state state;
	enum refusal refusal;
	bool by_them; /* the other side refused */
	struct hello theirs;
	uint64_t key_out, key_in;
	uint32_t version;       /* of the frames: FRAME_VERSION to FRAME_VERSION_MAX */
	uint32_t asker_accepts; /* for the answerer: that version, or 0 before release 0.4.0 */
	bool lacks_identity;    /* the other end predates FRAME_VERSION_0_5 */
	bool peer_has_keeper;   /* it can vote, even if this node cannot */

	/* For handshake.c only. */
	unsigned char transcript[2 * HANDSHAKE_GREET + 2 * HANDSHAKE_PROVE];
	size_t transcript_len;
	unsigned step;
	bool for_sidecar;
	unsigned char out[HANDSHAKE_GREET + HANDSHAKE_PROVE]; /* not yet sent */
	size_t out_len;
};

/* Begins the handshake. NONCE has HANDSHAKE_NONCE bytes that nobody can guess. */
void handshake_begin(struct handshake *h, const unsigned char *nonce);

/* Returns how many bytes the next step takes; 0 after the last one. The caller reads no more than these: frames may
 * follow them. */
size_t handshake_wants(const struct handshake *h);

/* Takes the next handshake_wants(h) bytes, which are more than 0. */
void handshake_take(struct handshake *h, const unsigned char *bytes);

/* The other side has closed the connection, which may be its way to refuse. */
void handshake_closed(struct handshake *h);

/* Returns the bytes that the caller sends next. They are valid until the next call with H. */
struct slice handshake_output(struct handshake *h);

/* Returns the reason in words, for the log: tbl/refusals.h. */
const char *refusal_text(enum refusal refusal);

#endif

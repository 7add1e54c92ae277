/* cluster/near_wire.h: the body of a NEAR frame: messages between a holder of cached copies
 * (server/near) and their primary (server/grant).
 *
 * A body is any number of messages, which take effect in order. The frame's id and flags are 0, and
 * it has no REPLY. The holder writes on its outgoing link, and the primary on the same connection.
 * A message is one byte for its kind and then these fields, in the order of struct near_message:
 *
 *	from the holder                      from the primary
 *	NAME    key (the holder's name)
 *	FETCH   asked_at, key, user          COPY     asked_at, version, ttl_ms, flags, ms, type,
 *	                                              marks, key, value
 *	                                     REFUSED  asked_at, why, key
 *	RENEW   asked_at, hits, misses       LEASE    asked_at, length
 *	ACK     number                       INVALIDATE  number, key
 *	DROP    key                          RESET       number
 *	HEAT    number, key (clients read its copy: NUMBER more times, or 0 if not counted)
 *
 * Each FETCH and each RENEW gets one answer, in order. Numbers never fall, and several messages of one
 * frame may share one. An ACK covers all messages up to its number, so it is sent after the whole
 * frame. DROP only asks for an INVALIDATE, so it is harmless if it crosses a COPY.
 *
 * Integers are little endian. KEY and USER follow their length in 1 byte, and VALUE in 4 bytes.
 */
#ifndef CLUSTER_NEAR_WIRE_H
#define CLUSTER_NEAR_WIRE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define NEAR_VALUE_MAX (64u << 10)
#define NEAR_HEAD_MAX  520u /* the most that a message has without its value */

enum near_kind {
	NEAR_NAME,
	NEAR_FETCH,
	NEAR_RENEW,
	NEAR_ACK,
	NEAR_DROP,
	NEAR_HEAT,
	NEAR_COPY,
	NEAR_REFUSED,
	NEAR_LEASE,
	NEAR_INVALIDATE,
	NEAR_RESET,
	NEAR_KINDS
};

enum near_refusal {
	NEAR_REFUSED_BUSY,      /* a write, a flush or a change of the topology is under way */
	NEAR_REFUSED_MISSING,   /* the key has no item */
	NEAR_REFUSED_UNFIT,     /* too large, a tree, or marked as stale or won */
	NEAR_REFUSED_WRITTEN,   /* the key is written too often */
	NEAR_REFUSED_CROWDED,   /* the key has too many holders */
	NEAR_REFUSED_NOT_MINE,  /* the node is not the key's primary */
	NEAR_REFUSED_DENIED,    /* the user may not read the key */
	NEAR_REFUSED_NO_LEASES, /* the node grants none at present, or none to this holder */
	NEAR_REFUSALS
};

/* Fields that its kind does not have are zero after near_wire_take, and ignored otherwise. */
struct near_message {
	enum near_kind kind;
	uint64_t asked_at;     /* on the holder's clock; the primary only returns it */
	uint64_t number;       /* see cluster/agreement/read_lease.h */
	uint64_t length;       /* of the lease, in nanoseconds from ASKED_AT; may be 0 */
	uint64_t hits, misses; /* of the holder's whole near cache, since its start */
	uint64_t version;      /* the CAS token */
	uint64_t ttl_ms;       /* the item lives at least so long after ASKED_AT; 0 = for ever */
	uint32_t flags;        /* the client's */
	uint16_t ms;           /* as in struct store_view */
	uint8_t type;          /* enum store_type; the receiver checks it */
	uint8_t marks;         /* 0 or STORE_TAGGED */
	uint8_t why;           /* enum near_refusal */
	struct slice key;      /* the stored name (base/key_name.h): 1 to 250 bytes */
	struct slice user;     /* its name; empty if the client has none */

	/* The tail of a long key, and then the string or the structure's encoded entries. */
	struct slice value;
};

/* The bytes that near_wire_put writes for M. */
size_t near_wire_size(const struct near_message *m);

/* Writes M at P, and returns its end. If value.ptr is NULL, the last value.len bytes are left to
 * the caller. */
char *near_wire_put(char *p, const struct near_message *m);

/* Takes a message off the front of BODY. Its slices point into BODY. False if it is malformed. */
bool near_wire_take(struct slice *body, struct near_message *m);

#endif

/* server/forward/answer.h: the answering side: what an incoming link has for it, and how its files answer. All
 * functions are called by the worker that owns the link.
 */
#ifndef SERVER_FORWARD_ANSWER_H
#define SERVER_FORWARD_ANSWER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/slice.h"
#include "proto/command.h"
#include "server/core/conn.h"
#include "server/forward/kinds.h"
#include "server/forward/readers.h"
#include "server/link/link.h"
#include "slab/store.h"

struct locked;
struct parked;
struct remainder;
struct stream;

#define ANSWERER_CHAINS 64u

struct answerer {
	struct conn *inner[PROTOCOLS]; /* NULL until they are needed */
	LIST_HEAD(, stream) streams;
	uint32_t stream_count;
	uint64_t refused; /* the highest id that has got FRAME_NOT_MINE */
	LIST_HEAD(, remainder) waiting[ANSWERER_CHAINS]; /* for credit; by the id of the question */

	/* Frames that wait for the item source, oldest first (fetching.c). */
	struct parked *parked, *last_parked;
	size_t parked_bytes;

	/* Requests that wait for locked keys (locked.c). */
	LIST_HEAD(, locked) locked;
	size_t locked_bytes;
	unsigned waiting_writes; /* those that may write and have not begun */
	struct locked *granted;  /* the one that is being executed, or NULL */
};

/* The answering part of L, made when it is needed; NULL where memory is out. */
struct answerer *answerer_make(struct link *l);

/* NULL where L has answered nothing yet. */
static inline struct answerer *
answerer_of(struct link *l)
{
	return *link_context(l);
}

/* V has got REQUEST from L: sends what it answers, or why it did not execute it. */
void reply_command(struct link *l, const struct frame *request, struct conn *v);

/* ---------------------------------------------------------------- remainder.c: replies */

/* Answers ID without a body. */
void reply_flags(struct link *l, uint64_t id, uint8_t flags);

/* Answers ID with HEAD and all output of V, an inner connection. The asker takes CREDIT KiB at first; 0 = all. V's
 * output is empty then. */
void reply_from(struct link *l, uint64_t id, struct slice head, struct conn *v, uint16_t credit);

/* The same with FORWARD_MISSED. False if the output is too long for that: nothing was sent. */
bool reply_missed(struct link *l, uint64_t id, struct conn *v);

/* Goes on with remainders whose links have little to send. */
void remainders_send(struct worker *w);

/* Frees those of L. */
void remainders_free(struct link *l);

/* ---------------------------------------------------------------- answer_keys.c */

/* The body of a KEYS frame. */
struct keys_body {
	uint16_t op;      /* enum opcode, with CMD_KEYS, or a protocol_ops.key_op */
	uint16_t dialect; /* for a key_op */
	bool ends;
	bool unlink;        /* the keys are removed, and nothing is answered */
	bool reads_primary; /* from the flags of the frame */
	uint16_t count;
	int32_t exptime;
	struct slice keys; /* COUNT times: length (1 byte), key */
};

#define KEYS_HEAD 8u

/* Writes all but the keys, KEYS_HEAD bytes, to P; returns the end. */
char *keys_body_write(char *p, const struct keys_body *keys);

/* The number of keys that BYTES claim to have. */
unsigned keys_body_count(struct slice bytes);

/* False where BYTES are no such body. */
bool keys_body_read(const struct worker *w, struct slice bytes, struct keys_body *keys);

/* Takes the next key off KEYS; there is one. */
struct slice keys_body_next(struct keys_body *keys);

/* Does with KEY, which is this node's, what ASKED says. V is an inner connection. */
void keys_execute_one(struct conn *v, struct store_key *key, const struct keys_body *asked);

/* The same with all keys of a body; the bytes of each answer go to SIZES. RIGHT is that of the one who asks. False where this
 * node may not answer for a key: nothing was done then. Also false if a key is locked (command_waits); the
 * keys are in the worker's array then. */
bool keys_execute(struct conn *v, struct keys_body *keys, enum reader_right right, uint32_t *sizes);

#endif

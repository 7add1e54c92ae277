/* server/resp/types/algebra/batch.h: a program's copy of some members of one of its keys.
 *
 * If the key is local, they come straight from its structure. Otherwise they come from the reply to an
 * internal command (source.h), whose executor has made such a copy too.
 */
#ifndef SERVER_RESP_TYPES_ALGEBRA_BATCH_H
#define SERVER_RESP_TYPES_ALGEBRA_BATCH_H

#include "server/resp/program.h"
#include "server/resp/types/algebra/source.h"

struct batch_member {
	struct scored scored;
	uint32_t hash; /* if the batch has_hashes */
};

/* The order of a batch by hash, like memcmp. */
static inline int
batch_compare(const struct batch_member *a, const struct batch_member *b)
{
	if (a->hash != b->hash)
		return a->hash < b->hash ? -1 : 1;
	return zset_compare_members(a->scored.member, b->scored.member);
}

/* Zeroed, it is empty. */
struct batch {
	struct buffer bytes, members;
	struct batch_member *next, *end; /* those that the owner has not taken */
	bool has_hashes;
};

void batch_fini(struct batch *b);

static inline bool
batch_has_failed(const struct batch *b)
{
	return b->bytes.failed || b->members.failed;
}

static inline size_t
batch_memory(const struct batch *b)
{
	return b->bytes.capacity + b->members.capacity;
}

/* Fills B with up to COUNT members of S from RANK on, as _read does. S may also be a list. */
void batch_read(struct batch *b, struct structure *s, bool by_hash, uint32_t rank, uint32_t count);

/* Gives the members of B their hashes. */
void batch_hash(struct batch *b);

/* Fills B with a copy of ENCODED, from which TAKE takes one member after the other. */
void batch_decode(
    struct batch *b, struct slice encoded, bool (*take)(struct slice *from, struct scored *m));

/* ---------------------------------------------------------------- local keys */

#define TYPE_BIT(type) (1u << (type))

struct local_read {
	struct slice key;
	unsigned types; /* a TYPE_BIT for each that is not wrong */
	bool counts;    /* as a hit or a miss */

	/* Like a collection_body that only reads, and does not reply. */
	void (*body)(struct structure *s, void *context);
	void *context;

	enum structure_result result;
};

/* Runs the body of R, or replaces the reply of P by the error for r->result. False, and it does
 * neither, if the key has to be read with a command. */
bool local_read(struct program *p, struct local_read *r);

#endif

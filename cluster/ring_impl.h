/* cluster/ring_impl.h: between ring.c, ring_hash.c and ring_points.c. Inner header. */
#ifndef CLUSTER_RING_IMPL_H
#define CLUSTER_RING_IMPL_H

#include "cluster/ring.h"

/* Bytes of the label of a node, the text that its points are hashes of: two names, a slash, a port and the
 * terminator. */
#define RING_LABEL_MAX (2 * RING_NAME_MAX + sizeof("/:65535"))

/* Points that one MD5 digest yields. */
#define RING_DIGEST_POINTS 4u

/* Writes the MD5 (RFC 1321) of TEXT to WORDS, as four little-endian numbers. HASH is of a kind that uses MD5: any but
 * ketama100. */
void ring_hash_md5(struct slice text, uint32_t words[RING_DIGEST_POINTS]);

/* Returns Bob Jenkins' one-at-a-time hash (Dr. Dobb's Journal, September 1997) of TEXT. Like libhashkit with signed
 * characters, it takes bytes from 128 on for negative numbers. */
uint32_t ring_hash_one_at_a_time(struct slice text);

/* Returns the low half of the 64-bit FNV-1a hash (draft-eastlake-fnv) of TEXT. Like nutcracker with signed characters,
 * it takes bytes from 128 on for negative numbers. */
uint32_t ring_hash_fnv1a_64(struct slice text);

/* The functions that hash keys. The names of long keys depend on this list (base/key_name.h). */
enum ring_hash { RING_HASH_MD5, RING_HASH_ONE_AT_A_TIME, RING_HASH_FNV1A_64, RING_HASHES };

uint32_t ring_hash(enum ring_hash hash, struct slice text);

/* Writes the label of NODE, terminated. False where a ring of KIND does not allow its names. */
bool ring_label(enum ring_kind kind, const struct ring_node *node, char label[RING_LABEL_MAX]);

/* Returns how many points NODE has in a ring of COUNT nodes. */
size_t ring_points_of(
    const struct ring_options *options, const struct ring_node *node, size_t count);

/* Writes the N points of the node with this LABEL to POINTS. */
void ring_points_make(enum ring_kind kind, const char *label, uint32_t *points, size_t n);

#endif

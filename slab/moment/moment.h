/* slab/moment/moment.h: reads the store as it was at one moment, while writers go on.
 *
 * A scan *copies* each item of the moment once, by passing it to the owner. A thread that is about to
 * change or remove an item that the scan has not reached copies it first. README.md explains how.
 *
 * One thread calls the functions of a moment, while it holds no entry.
 */
#ifndef SLAB_MOMENT_MOMENT_H
#define SLAB_MOMENT_MOMENT_H

#include "slab/structure.h"

/* A tree with more memory is *large*, and is not copied in one piece. */
#define MOMENT_TREE_BYTES ((uint64_t)256 << 10)

/* A longer string is *large*, and gets a number if a writer copies it. */
#define MOMENT_STRING_BYTES ((uint32_t)1 << 20)

struct store_moment;

/* Valid during one call. Key, type, expiry, flags and marks are those of the moment. */
struct moment_item {
	const struct store_key *key;
	const struct store_view *view;
	struct structure *structure; /* open for reading; NULL for a string */
	uint32_t tree;               /* the number of a large tree or string, from 1; otherwise 0 */
	bool is_scanned;             /* the call comes from store_moment_step */
};

/* Some entries of a large tree. In the order of INDEX, its parts have the entries of the moment. */
struct moment_part {
	uint32_t index, count;
	uint32_t rank, entries; /* where they are in the structure now */
};

/* Any thread calls these with the key's stripe locked, under the rules of a store_visitor. */
struct moment_ops {
	bool (*wants)(void *context, const struct store_key *key, const struct store_view *view);

	/* Copy any item but a large tree, or a part of one. Parts come in any order. False loses the
	 * moment. */
	bool (*copy)(void *context, const struct moment_item *item);
	bool (*copy_part)(void *context, const struct moment_item *item, struct moment_part part);

	/* Reads on in a large tree that is unchanged, and returns true at its end. Consecutive steps
	 * call this. If they stop before that end, the tree comes in parts instead. */
	bool (*read_tree)(void *context, const struct moment_item *item);

	/* READ_TREE also gets the strings above STORE_COMPRESSED_MAX, and these count as large. If the
	 * steps stop before the end of one, COPY gets it instead. */
	bool reads_strings;
};

/* NULL if memory is out. No function of OPS is running when store_moment_free returns. */
struct store_moment *store_moment_new(
    struct store *st, const struct moment_ops *ops, void *context);
void store_moment_free(struct store_moment **moment);

/* Makes the present the moment of M. Meanwhile, other threads may only evict and expire items, and
 * their later calls must be ordered after this one. False if ST has too many moments. */
bool store_moment_fix(struct store_moment *m);

enum moment_step {
	MOMENT_MORE,
	MOMENT_DONE, /* all items are copied */
	MOMENT_LOST, /* a copy has failed, or memory is out */
};

/* Copies the items of a few buckets, or a piece of a large tree. */
enum moment_step store_moment_step(struct store_moment *m);

#endif

/* slab/sampling/miniature.h: small caches that hold the keys of the sample without their values
 * (miniature.c). The lock of the sample guards them.
 */
#ifndef SLAB_SAMPLING_MINIATURE_H
#define SLAB_SAMPLING_MINIATURE_H

#include "slab/state.h"

/* The first one has as much memory as the store, the others have more. */
#define MINIATURES (1u + ADVICES)

/* A key's neighbours in a list; 0 = none. */
struct link {
	uint16_t newer, older;
};

struct list {
	uint16_t newest, oldest;
	uint32_t count;
};

enum place { PLACE_OUT, PLACE_SMALL, PLACE_MAIN };

/* What a miniature knows of a key. */
struct resident {
	struct link link;
	uint32_t left; /* its clock when it evicted the key last; 0 = it never did */
	uint8_t place; /* enum place */
	uint8_t hits;
};

struct sampled_key {
	uint64_t hash;   /* 0 = this one is free */
	uint64_t seqno;  /* of the item, when it was linked or left */
	uint32_t size;   /* bytes that it takes */
	uint32_t expiry; /* as in the item when that was linked or left */
	uint16_t next;   /* in its bucket, or among the free ones */
	uint8_t fate;    /* enum fate */
	bool missed;     /* a read has missed since the item left */
	uint8_t held;    /* miniatures that hold the key */
	struct link gone;
	struct resident in[MINIATURES];
};

struct miniature {
	struct list small, main;
	uint64_t bytes;
	uint64_t room;  /* bytes */
	uint32_t clock; /* evictions so far */
};

/* The keys are numbered from 1 to MADE. */
struct miniatures {
	struct sampled_key *keys;
	uint32_t made;
	unsigned promote_hits; /* as in the options of the store; 0 = its policy is not S3-FIFO */
	uint32_t share;        /* atomic: of the small queues, as in the store */
	struct list gone;      /* keys that no miniature holds */
	struct miniature all[MINIATURES];
};

/* Enters the new key K into the list GONE, and takes one off that. */
void miniatures_add(struct miniatures *m, uint16_t k);
void miniatures_remove(struct miniatures *m, uint16_t k);

/* The store may hold BYTES of the sample. */
void miniatures_set_room(struct miniatures *m, uint64_t bytes);

/* K is read. Returns the miniatures that do not hold it: a bit for each. */
unsigned miniatures_read(struct miniatures *m, uint16_t k);

/* K is stored, or the store evicts it. It takes as many bytes as its SIZE says. */
void miniatures_store(struct miniatures *m, uint16_t k);
void miniatures_evict(struct miniatures *m, uint16_t k);

/* Takes K out of all miniatures. */
void miniatures_forget(struct miniatures *m, uint16_t k);

/* Checks the lists of all miniatures. */
void miniatures_check(const struct miniatures *m);

/* K takes SIZE bytes from here on. */
void miniatures_resize(struct miniatures *m, uint16_t k, uint32_t size);

#endif

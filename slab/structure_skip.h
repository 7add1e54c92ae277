/* slab/structure_skip.h: speeds up searches through an open structure (tree/skip.c). */
#ifndef SLAB_STRUCTURE_SKIP_H
#define SLAB_STRUCTURE_SKIP_H

#include "slab/structure.h"

/* Returns a number of adjacent entries that do not have KEY, at most MOST. They begin at RANK, and
 * go towards rank 0 if IS_BACKWARD; S has MOST entries there. It takes a short time, and decodes no
 * integer. The next entry need not have KEY either. */
uint32_t structure_skip(
    struct structure *s, uint32_t rank, uint32_t most, bool is_backward, struct slice key);

/* For a packed S whose keys are ascending integers: sets *RANK to the number of keys below N. False if
 * S has no faster way than reading its keys. */
bool structure_count_below(struct structure *s, int64_t n, uint32_t *rank);

enum structure_verdict { STRUCTURE_MISSING, STRUCTURE_FOUND, STRUCTURE_UNKNOWN };

struct structure_probe {
	struct slice member;
	uint32_t hash; /* its structure_hash */
	enum structure_verdict verdict;
	struct slice value; /* if it was found; valid until the structure is edited or closed */
};

/* Searches S, which has nodes, for N members at once, at most STRUCTURE_AHEAD_MAX. That takes a third
 * of the time of structure_find_member, which must decide the few that remain unknown. */
void structure_probe(struct structure *s, struct structure_probe *probes, unsigned n);

#endif

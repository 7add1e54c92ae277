/* slab/moment/impl.h: the state of a moment. */
#ifndef SLAB_MOMENT_IMPL_H
#define SLAB_MOMENT_IMPL_H

#include "slab/flush.h"
#include "slab/index.h"
#include "slab/moment/hooks.h"
#include "slab/moment/moment.h"

/* What decides whether an item was dead at the moment. It never changes. */
struct deaths {
	uint64_t now_ms, flushed;
	struct buffer marks; /* sorted; see deaths.c */
	bool has_length[STORE_PREFIX_MAX + 1];
};

struct store_moment {
	/* Constant once the moment is fixed. */
	struct store *store;
	const struct moment_ops *ops;
	void *context;
	struct store_moment **place; /* in the store; NULL until then */
	uint32_t steps, stripes;
	struct deaths deaths;

	/* Each element is guarded by its stripe. */
	uint32_t *copied;          /* for each step from NEXT on, a bit for each copied cell */
	struct large_tree **trees; /* for each stripe, those that are not copied completely */

	/* Atomic. NEXT passes a step while that step's stripe is locked. */
	uint32_t next, last_tree;
	bool is_lost;

	uint32_t next_stripe; /* the owner's: where it looks for large trees after the last step */
};

static inline void
moment_lose(struct store_moment *m)
{
	store_relaxed(&m->is_lost, true);
}

/* deaths.c. deaths_init is false if memory is out. The stripe of IT is locked. */
bool deaths_init(struct deaths *d, struct store *st);
bool deaths_include(const struct deaths *d, const struct store *st, const struct item *it);

/* trees.c. The caller of these holds the key's stripe. All but the first are as in hooks.h. */
void trees_add(struct store_moment *m, const struct store_key *key, const struct store_view *view);
void trees_before_change(struct store_moment *m, const struct store_key *key);
void trees_before_removal(struct store_moment *m, const struct store_key *key);
void trees_before_edit(struct store_moment *m, const struct structure *s, uint32_t rank,
    uint32_t removed, uint32_t added);

/* Copies a piece of a large tree. False if none is left. */
bool trees_step(struct store_moment *m);
void trees_free(struct store_moment *m);

#endif

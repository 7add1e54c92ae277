/* slab/subclass.h: divides a large size class into subclasses, each with its own lock (subclass.c).
 *
 * A *subclass* is a struct slab_class with its own pages, queues and stashes. Every lookup by size
 * returns the first subclass. The others get pages once the size class is large, so a small size
 * class, and every size class of a small store, has only its first.
 *
 * An item can be in any subclass. A writer uses up its stash, and then chooses again:
 *
 *   1. a subclass that has a free chunk, so that splitting wastes no memory;
 *   2. if the store has a free page, the subclass with the fewest pages;
 *   3. otherwise a random subclass, in proportion to its pages, which then evicts.
 *
 * By the last rule, each subclass sees a random sample of the writes and replaces its items at the same
 * rate as the others. So the eviction order holds, even if their sizes differ. They share one clock for
 * their ghosts, and the balancer sees their mean worth.
 *
 * In a load, each thread keeps to one subclass instead, and so also takes a random sample.
 *
 * Large values and trees are always queued in a first subclass, and the nodes of trees are allocated there.
 */
#ifndef SLAB_SUBCLASS_H
#define SLAB_SUBCLASS_H

#include "slab/class.h"

/* Sets the number of subclasses, and the layout of the classes. The store has its NCLASSES. */
void subclasses_init(struct store *st);

/* How many subclasses of C's size class may have pages. */
static inline unsigned
subclass_count(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&c->first->is_split) ? st->options.subclasses : 1;
}

static inline struct slab_class *
subclass_at(const struct store *st, const struct slab_class *c, unsigned n)
{
	return c->first + (size_t)n * st->nclasses;
}

/* Whether C has never had a page, because its size class was never split. */
static inline bool
subclass_is_unused(const struct slab_class *c)
{
	return c != c->first && !load_relaxed(&c->first->is_split);
}

/* Whether A and B are two subclasses with the same kind of items. A page gains nothing by moving
 * between them. */
static inline bool
subclasses_are_alike(const struct slab_class *a, const struct slab_class *b)
{
	return a->first == b->first && !class_has_nodes(a->first);
}

/* Sums over all subclasses of C's size class. They take no lock. */
uint32_t subclasses_pages(const struct store *st, const struct slab_class *c);
uint64_t subclasses_free_chunks(const struct store *st, const struct slab_class *c);

/* The chunks in use, if C had the mean size of the subclasses. Their stashes must be equally large,
 * because each choice by rule 3 stands for a whole stash of writes. */
uint64_t subclass_mean_used(const struct store *st, const struct slab_class *c) REQUIRES(c->lock);

/* C has got a page. Splits its size class if that has become large enough. */
void subclasses_note_page(const struct store *st, struct slab_class *c);

/* For the threads of a load. Splits the size classes in which the calling thread has written many items,
 * even if few have stayed, as when structures grow. */
void subclasses_split_busy(const struct store *st);

/* The subclass that should get the next page of C's size class. */
struct slab_class *subclass_poorest(const struct store *st, const struct slab_class *c);

/* The same for a page that C has earned, unless C may need it for nodes. */
static inline struct slab_class *
subclass_heir(const struct store *st, struct slab_class *c)
{
	return class_has_nodes(c->first) ? c : subclass_poorest(st, c);
}

/* The subclass that the number RANDOM stands for. Each gets a share in proportion to its pages. */
struct slab_class *subclass_draw(
    const struct store *st, const struct slab_class *c, uint32_t random);

/* The subclass in which the calling thread should make room; see rule 3. */
struct slab_class *subclass_to_evict(const struct store *st, struct slab_class *c);

/* C, unless it has no free chunk and another subclass has one. Takes no lock. */
struct slab_class *subclass_with_room(const struct store *st, struct slab_class *c);

static inline bool
subclasses_have_room(const struct store *st, const struct slab_class *c)
{
	return load_relaxed(&subclass_with_room(st, c->first)->roomy) != NONE;
}

uint32_t subclasses_take(struct store *st, struct slab_class *first);

/* chunk_take for an item, from any subclass; see rules 1 and 2. */
static inline uint32_t
chunk_take_for_item(struct store *st, struct slab_class *c)
{
	return unlikely(load_relaxed(&c->is_split)) ? subclasses_take(st, c) : chunk_take(st, c);
}

/* Gives the subclasses of FIRST the means of their estimates, at the end of a balancer's window. */
void subclasses_share_worth(const struct store *st, struct slab_class *first)
    REQUIRES(st->mover.lock);

#endif

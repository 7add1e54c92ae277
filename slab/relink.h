/* slab/relink.h: the items of a loaded memory file (relink.c). Only the load uses the store. */
#ifndef SLAB_RELINK_H
#define SLAB_RELINK_H

#include "slab/class.h"
#include "slab/crew.h"

/* A class of FILE.meta. Each queue has those of the subclasses, one behind the other. */
struct meta_class {
	uint32_t chunk_size, pages;
	struct queue small, main;
};

/* In the file, each slot has one set of classes. */
static inline uint32_t
saved_id(const struct store *st, const struct slab_class *c)
{
	return c->slot * st->nclasses + c->number;
}

/* The passes of a load over all pages, in their order. */
enum load_pass { PASS_CHECK, PASS_INDEX, PASS_FREE };

/* For a crew's task: reports to store_options.on_load that PASS has reached PAGE of PAGES. */
void load_pass_report(
    const struct store *st, unsigned member, enum load_pass pass, size_t page, size_t pages);

/* Links the items of MORE behind those of the saved queue TO. MORE cannot be used afterwards. */
void queue_join(const struct store *st, struct queue *to, const struct queue *more);

/* Checks and indexes the items of all pages, and frees the chunks of those that were pinned or in the
 * making. Each item goes into a queue of the subclass that has its page now. SAVED has COUNT classes,
 * and SUBCLASSES has the subclass that each page had, or is empty. False if the items are not those
 * of the saved queues, or memory is out. */
bool relink_items(struct store *st, struct crew *crew, const struct meta_class *saved,
    uint32_t count, struct slice subclasses);

#endif

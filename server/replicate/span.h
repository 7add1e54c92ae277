/* server/replicate/span.h: the unit in which workers share a walk over the store.
 *
 * A span is a few consecutive steps of a store_scan. Its items are visited in batches, because the
 * points of several keys are computed at once. A walk over the changed keys has spans too.
 */
#ifndef SERVER_REPLICATE_SPAN_H
#define SERVER_REPLICATE_SPAN_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/digest.h"
#include "slab/store.h"

struct replicate;
struct replicate_worker;

enum span_source {
	SPAN_STORE,
	SPAN_CHANGED, /* the steps are those of the recording (partial/changed_keys.h) */
};

struct span {
	enum span_source source;
	struct store_scan from;
	uint32_t count;
};

struct span_item {
	struct digest_item item; /* compare_describe, by this node's wall clock */
	uint32_t point;
	bool is_found; /* otherwise ITEM has only its key */
	bool is_copy;
};

/* Both functions may run with a stripe locked, so they must not call the store. */
struct span_ops {
	/* Whether the item of KEY is visited. NULL = all are. */
	bool (*wants)(void *context, struct slice key);

	/* ITEMS are valid until it returns. */
	void (*visit)(void *context, const struct span_item *items, unsigned count);

	bool needs_points;    /* otherwise they are 0 */
	bool needs_only_keys; /* with SPAN_CHANGED: no item is looked up */
};

/* Returns the first step of a walk that begins now. */
struct store_scan span_origin(const struct replicate *r, enum span_source source);

/* Returns the span at FROM that takes about one slice of a worker (pace.h), unless the index has
 * grown more than 32 times during the walk. It ends with the last step at the latest. */
struct span span_at(const struct replicate *r, enum span_source source, struct store_scan from);

/* Returns the steps and items of SPAN, as a measure of the work. */
uint64_t span_visit(
    struct replicate_worker *w, struct span span, const struct span_ops *ops, void *context);

#endif

/* server/replicate/span.h: the unit in which workers share a walk over the store.
 *
 * A span is a few consecutive steps of a store_scan. Its items are visited in batches, because the
 * points of several keys are computed at once.
 */
#ifndef SERVER_REPLICATE_SPAN_H
#define SERVER_REPLICATE_SPAN_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/digest.h"
#include "slab/store.h"

struct replicate_worker;

struct span {
	struct store_scan from;
	uint32_t count;
};

struct span_item {
	struct digest_item item; /* compare_describe, by this node's wall clock */
	uint32_t point;
	bool is_copy;
};

/* May run with a stripe locked, so it must not call the store. ITEMS are valid until it returns. */
typedef void span_visitor(void *context, const struct span_item *items, unsigned count);

/* Returns the span at FROM that takes about one slice of a worker (pace.h). It ends with the last
 * step at the latest. */
struct span span_at(const struct store *st, struct store_scan from);

/* Visits the items of SPAN. Their points are 0 unless NEEDS_POINTS. */
void span_visit(struct replicate_worker *w, struct span span, bool needs_points,
    span_visitor *visit, void *context);

#endif

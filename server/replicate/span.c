/* server/replicate/span.c: see span.h. */
#include "server/replicate/span.h"

#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "cluster/md5_lanes.h"
#include "server/replicate/compare.h"
#include "server/replicate/state.h"

#define SPAN_STEPS 32u /* of 9 to 18 items each */

/* Items that wait for their points. The keys are copies, because their stripes are unlocked. */
struct batch {
	struct replicate_worker *worker;
	bool needs_points;
	span_visitor *visit;
	void *context;
	unsigned count;
	struct span_item items[MD5_LANES];
	struct slice keys[MD5_LANES];
	char names[MD5_LANES][STORE_KEY_MAX];
};

/* A step has more items if the index has grown since the scan began. */
struct span
span_at(const struct store *st, struct store_scan from)
{
	const uint32_t growth = store_scan_steps(st) / from.steps;

	ASSERT(from.next < from.steps && growth > 0);
	return (struct span){from, MIN(MAX(SPAN_STEPS / growth, 1), from.steps - from.next)};
}

static void
batch_flush(struct batch *b)
{
	uint32_t points[MD5_LANES] = {0};

	if (b->count == 0)
		return;
	if (b->needs_points)
		topology_points(b->worker->placement.topology, b->keys, b->count, points);
	for (unsigned i = 0; i < b->count; i++)
		b->items[i].point = points[i];
	b->visit(b->context, b->items, b->count);
	b->count = 0;
}

static void
collect(void *context, const struct store_key *key, const struct store_view *view, int class UNUSED)
{
	struct batch *b = context;
	struct span_item *to = &b->items[b->count];

	compare_describe(b->worker->replicate, key, view, &to->item);
	to->item.key = slice_of(memcpy(b->names[b->count], key->data, key->len), key->len);
	to->is_copy = view->marks & STORE_COPY;
	b->keys[b->count] = to->item.key;
	if (++b->count == MD5_LANES)
		batch_flush(b);
}

void
span_visit(struct replicate_worker *w, struct span span, bool needs_points, span_visitor *visit,
    void *context)
{
	struct batch b; /* an initializer would clear the names */

	ASSERT(replicate_worker_is_own(w));
	b.worker = w;
	b.needs_points = needs_points;
	b.visit = visit;
	b.context = context;
	b.count = 0;
	store_scan_range(w->replicate->store, span.from, span.count, collect, &b);
	batch_flush(&b);
}

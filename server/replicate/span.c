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
	const struct span_ops *ops;
	void *context;
	uint64_t seen;
	unsigned count;
	struct span_item items[MD5_LANES];
	struct slice keys[MD5_LANES];
	char names[MD5_LANES][STORE_KEY_MAX];
};

struct store_scan
span_origin(const struct store *st)
{
	return (struct store_scan){.steps = store_scan_steps(st)};
}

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
	if (b->ops->needs_points)
		topology_points(b->worker->placement.topology, b->keys, b->count, points);
	for (unsigned i = 0; i < b->count; i++)
		b->items[i].point = points[i];
	b->ops->visit(b->context, b->items, b->count);
	b->count = 0;
}

static void
collect(void *context, const struct store_key *key, const struct store_view *view, int class UNUSED)
{
	struct batch *b = context;
	struct span_item *to = &b->items[b->count];

	b->seen++;
	if (b->ops->wants != NULL && !b->ops->wants(b->context, slice_of(key->data, key->len)))
		return;
	compare_describe(b->worker->replicate, key, view, &to->item);
	to->item.key = slice_of(memcpy(b->names[b->count], key->data, key->len), key->len);
	to->is_copy = view->marks & STORE_COPY;
	b->keys[b->count] = to->item.key;
	if (++b->count == MD5_LANES)
		batch_flush(b);
}

uint64_t
span_visit(struct replicate_worker *w, struct span span, const struct span_ops *ops, void *context)
{
	struct batch b; /* an initializer would clear the names */

	ASSERT(replicate_worker_is_own(w));
	b.worker = w;
	b.ops = ops;
	b.context = context;
	b.count = 0;
	b.seen = 0;
	for (uint32_t i = 0; i < span.count; i++)
		(void)store_scan(w->replicate->store, &span.from, collect, &b);
	batch_flush(&b);
	return span.count + b.seen;
}

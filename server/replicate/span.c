/* server/replicate/span.c: see span.h. */
#include "server/replicate/span.h"

#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "cluster/md5_lanes.h"
#include "server/replicate/compare.h"
#include "server/replicate/state.h"

#define SPAN_STEPS 32u /* of 9 to 18 items each */

/* The bytes of changed keys in a span, and those that take as long as a step without keys. */
#define SPAN_BYTES       8192u
#define EMPTY_STEP_BYTES 4u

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
span_origin(const struct replicate *r, enum span_source source)
{
	return (struct store_scan){
	    .steps = source == SPAN_STORE ? store_scan_steps(r->store) : r->partial.keys.steps};
}

/* A step of the store has more items if the index has grown since the scan began. */
struct span
span_at(const struct replicate *r, enum span_source source, struct store_scan from)
{
	size_t count;

	ASSERT(from.next < from.steps);
	if (source == SPAN_STORE)
		count = SPAN_STEPS / (store_scan_steps(r->store) / from.steps);
	else
		count = SPAN_BYTES /
		    (EMPTY_STEP_BYTES + load_relaxed(&r->partial.keys.bytes) / from.steps);
	return (struct span){source, from, (uint32_t)MIN(MAX(count, 1), from.steps - from.next)};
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

/* VIEW is NULL for a changed key whose item is not found. */
static void
collect(void *context, const struct store_key *key, const struct store_view *view, int class UNUSED)
{
	struct batch *b = context;
	struct span_item *to = &b->items[b->count];

	b->seen++;
	if (b->ops->wants != NULL && !b->ops->wants(b->context, slice_of(key->data, key->len)))
		return;
	to->is_found = view != NULL;
	if (view != NULL)
		compare_describe(b->worker->replicate, key, view, &to->item);
	to->item.key = slice_of(memcpy(b->names[b->count], key->data, key->len), key->len);
	to->is_copy = view != NULL && (view->marks & STORE_COPY);
	b->keys[b->count] = to->item.key;
	if (++b->count == MD5_LANES)
		batch_flush(b);
}

static void
collect_changed(struct batch *b, struct slice names)
{
	struct store *st = b->worker->replicate->store;
	struct store_key keys[MD5_LANES];
	struct slice name;

	while (names.len > 0) {
		unsigned n = 0;

		while (n < MD5_LANES && changed_keys_take(&names, &name))
			keys[n++] = (struct store_key){.data = name.ptr, .len = (uint16_t)name.len};
		if (!b->ops->needs_only_keys)
			store_prepare(st, keys, n);
		for (const struct store_key *key = keys; key < keys + n; key++) {
			struct store_entry entry;

			if (b->ops->needs_only_keys) {
				collect(b, key, NULL, 0);
				continue;
			}
			store_enter_from(st, key, &entry, STORE_FROM_SELF);
			collect(b, key, entry.found ? &entry.view : NULL, 0);
			store_leave(&entry);
		}
	}
}

static void
visit_changed(struct batch *b, struct span span)
{
	struct buffer names = {0};

	for (uint32_t i = 0; i < span.count; i++)
		changed_keys_read(&b->worker->replicate->partial.keys, span.from.next + i, &names);
	if (names.failed)
		panic("out of memory for the keys of a partial resync");
	collect_changed(b, buffer_bytes(&names));
	buffer_fini(&names);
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
	if (span.source == SPAN_CHANGED)
		visit_changed(&b, span);
	for (uint32_t i = 0; span.source == SPAN_STORE && i < span.count; i++)
		(void)store_scan(w->replicate->store, &span.from, collect, &b);
	batch_flush(&b);
	return span.count + b.seen;
}

/* items/scan.c: see scan.h. */
#include "items/scan.h"

#include <limits.h>

void
item_scan_begin(
    struct item_scan *scan, struct store *st, const struct item_scan_ops *ops, void *context)
{
	item_scan_fini(scan);
	*scan = (struct item_scan){.ops = ops, .context = context, .store = st};
}

void
item_scan_fini(struct item_scan *scan)
{
	key_list_fini(&scan->others);
}

static void
set_key(struct item_scan *scan, struct slice name)
{
	ASSERT(scan->key.len == 0 && name.len > 0 && name.len <= STORE_KEY_MAX);
	scan->key = store_key(scan->store, memcpy(scan->name, name.ptr, name.len), name.len);
}

static void
visit(void *context, const struct store_key *key, const struct store_view *view, int class UNUSED)
{
	struct item_scan *scan = context;

	if (scan->ops->visit != NULL && !scan->ops->visit(scan->context, key, view))
		return;
	if (scan->key.len == 0)
		set_key(scan, slice_of(key->data, key->len));
	else
		key_list_add(&scan->others, slice_of(key->data, key->len));
}

/* False if memory is out. */
static bool
step(struct item_scan *scan)
{
	uint64_t next = scan->cursor;
	const bool more = scan->ops->each_once ? store_scan(scan->store, &scan->once, visit, scan)
					       : store_walk(scan->store, &next, visit, scan);

	if (scan->others.bytes.failed) {
		key_list_fini(&scan->others);
		scan->store = scan->ops->each_once ? NULL : scan->store;
		return false;
	}
	scan->steps++;
	scan->cursor = next;
	scan->is_walked = !more;
	return true;
}

enum item_scan_result
item_scan_run(struct item_scan *scan, unsigned steps)
{
	struct slice name;

	ASSERT(steps > 0 && scan->store != NULL);
	if (scan->key.len == 0) {
		for (; steps > 0 && !scan->is_walked && scan->key.len == 0; steps--)
			if (!step(scan))
				return ITEM_SCAN_NO_MEMORY;
	} else if (scan->ops->take != NULL && scan->ops->take(scan->context, &scan->key)) {
		scan->key.len = 0;
		if (key_list_take(&scan->others, &name))
			set_key(scan, name);
		return ITEM_SCAN_MORE;
	} else {
		return ITEM_SCAN_PAUSED;
	}
	if (!scan->is_walked || scan->key.len > 0)
		return ITEM_SCAN_MORE;
	item_scan_fini(scan);
	return ITEM_SCAN_DONE;
}

bool
item_scan_all(struct store *st, const struct item_scan_ops *ops, void *context)
{
	struct item_scan scan = {.ops = ops, .context = context, .store = st};
	enum item_scan_result result;

	do
		result = item_scan_run(&scan, UINT_MAX);
	while (result == ITEM_SCAN_MORE || (result == ITEM_SCAN_NO_MEMORY && !ops->each_once));
	item_scan_fini(&scan);
	return result == ITEM_SCAN_DONE;
}

/* items/scan.h: a walk over the store in short steps.
 *
 * A visitor runs with a stripe locked, so it can neither change an item nor open a structure. It
 * *defers* the key of such an item, and the scan hands that key over once no lock is held. The scan
 * continues only after the deferred keys, so it holds just those of a few buckets.
 *
 * It visits every key that has an item during the whole scan. One thread uses a scan.
 */
#ifndef ITEMS_SCAN_H
#define ITEMS_SCAN_H

#include "items/key_list.h"
#include "slab/store.h"

/* Decides about an item whose stripe is locked, under the rules of a store_visitor. */
typedef bool key_filter(void *context, const struct store_key *key, const struct store_view *view);

struct item_scan_ops {
	/* Handles the item or ignores it, or returns true to defer its key. NULL defers all keys. */
	key_filter *visit;

	/* Gets a deferred key, whose item may have changed or gone since. False pauses the scan: the
	 * next call has the same KEY. NULL pauses at the first deferred key. */
	bool (*take)(void *context, const struct store_key *key);

	bool
	    each_once; /* otherwise a key may come twice if the index grows, but steps are cheaper */
};

struct item_scan {
	uint64_t steps; /* so far; the caller may read it */

	const struct item_scan_ops *ops;
	void *context;
	struct store *store;
	uint64_t cursor;
	struct store_scan once;
	bool is_walked;

	/* The first deferred key needs no memory, so a scan that removes items always gets on. */
	struct store_key key; /* LEN 0 = none */
	char name[STORE_KEY_MAX];
	struct key_list others;
};

enum item_scan_result {
	ITEM_SCAN_MORE,
	ITEM_SCAN_PAUSED,
	ITEM_SCAN_NO_MEMORY, /* a later run repeats the last step; with EACH_ONCE there is none */
	ITEM_SCAN_DONE,      /* the scan needs no item_scan_fini */
};

/* Begins at the first key. SCAN is zeroed, or was used before; it must not move afterwards. */
void item_scan_begin(
    struct item_scan *scan, struct store *st, const struct item_scan_ops *ops, void *context);
void item_scan_fini(struct item_scan *scan);

/* Hands over one deferred key if there is any, and otherwise takes up to STEPS steps of a few
 * buckets each. The caller holds no entry. */
enum item_scan_result item_scan_run(struct item_scan *scan, unsigned steps);

/* Runs a whole scan. False if it has paused, or with EACH_ONCE if memory is out; either ends it. */
bool item_scan_all(struct store *st, const struct item_scan_ops *ops, void *context);

#endif

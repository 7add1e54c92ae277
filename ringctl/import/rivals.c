/* ringctl/import/rivals.c: see rivals.h. */
#include "ringctl/import/rivals.h"

#include <stdatomic.h>

#include "ringctl/buffer.h"
#include "ringctl/progress.h"
#include "ringctl/upstream/lookup.h"

#define ITEMS_MAX     8192u
#define KEY_BYTES_SUM ((size_t)1 << 20)

struct entry {
	struct fingerprint fingerprint;
	size_t key_at, key_len; /* in KEYS */
	unsigned database;
	bool is_redis;
	struct writer_receipt *receipt, own_receipt;
};

struct rivals {
	const struct options *o;
	struct skips *skips;
	struct target_lookup *target;
	struct buffer keys;
	size_t count;
	struct entry entries[ITEMS_MAX];
};

struct rivals *
rivals_new(const struct fleet *fleet, struct skips *skips)
{
	struct rivals *r = allocated(calloc(1, sizeof(*r)));

	r->o = fleet->o;
	r->skips = skips;
	r->target = target_lookup_new(fleet);
	return r;
}

void
rivals_free(struct rivals **r)
{
	target_lookup_free(&(*r)->target);
	buffer_fini(&(*r)->keys);
	free(*r);
	*r = NULL;
}

bool
rivals_are_full(const struct rivals *r)
{
	return r->count == ITEMS_MAX || r->keys.len >= KEY_BYTES_SUM;
}

struct writer_receipt *
rivals_add(struct rivals *r, const struct import_item *item, unsigned database,
    const struct fingerprint *f, struct writer_receipt *receipt)
{
	struct entry *e = &r->entries[r->count];

	ASSERT(!rivals_are_full(r));
	r->count++;
	*e = (struct entry){.fingerprint = *f,
	    .key_at = r->keys.len,
	    .key_len = item->key.len,
	    .database = database,
	    .is_redis = item->is_redis,
	    .receipt = receipt != NULL ? receipt : &e->own_receipt};
	buffer_put(&r->keys, item->key.ptr, item->key.len);
	return e->receipt;
}

static void
note_failure(const char *why)
{
	static atomic_bool is_noted;

	if (!atomic_exchange(&is_noted, true))
		progress_note(
		    "cannot read the keys that the target already has, which needs the read permission: %s",
		    why);
}

/* Returns whether the target is known to have the key. What cannot be read may differ. */
static bool
judge(struct rivals *r, const struct entry *e, struct slice key, const struct fingerprint *found)
{
	const bool is_known = found->type != FINGERPRINT_UNREADABLE;

	if (found->type == FINGERPRINT_ABSENT || (!is_known && r->o->dry_run))
		return false;
	if (r->o->dry_run) {
		skips_add(r->skips, SKIP_EXISTS, e->database, key);
		e->receipt->fate = WRITER_NOT_STORED;
	}
	if (option_text(r->o, OPTION_STRICT) != NULL &&
	    (!is_known ||
		fingerprint_compare_content(&e->fingerprint, found, realtime_ms()) !=
		    DIFFERENCE_NONE))
		skips_add(r->skips, SKIP_CONFLICT, e->database, key);
	return is_known;
}

/* Looks up the next entries that go to one database, and advances *NEXT past them. */
static size_t
settle_some(struct rivals *r, size_t *next)
{
	const struct entry *first = &r->entries[*next], *chosen[LOOKUP_KEYS];
	struct lookup lookup = {0};
	const char *why;
	size_t found = 0;

	for (; *next < r->count && !lookup_is_full(&lookup); ++*next) {
		const struct entry *e = &r->entries[*next];

		if (e->database != first->database || e->is_redis != first->is_redis)
			break;
		if (!r->o->dry_run && e->receipt->fate == WRITER_STORED)
			continue;
		chosen[lookup.count] = e;
		lookup_add(&lookup, slice_of(buffer_bytes(&r->keys).ptr + e->key_at, e->key_len),
		    e->fingerprint.size);
	}
	if ((why = target_lookup_read(r->target, first->is_redis, first->database, &lookup)) !=
	    NULL)
		note_failure(why);
	for (size_t i = 0; i < lookup.count; i++)
		found += judge(r, chosen[i], lookup.keys[i].key, &lookup.found[i]);
	return found;
}

size_t
rivals_settle(struct rivals *r)
{
	size_t found = 0;

	for (size_t next = 0; next < r->count;)
		found += settle_some(r, &next);
	r->count = r->keys.len = 0;
	return r->o->dry_run ? found : 0;
}

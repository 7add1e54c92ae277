/* slab/moment/deaths.c: which items had expired or were flushed at a moment.
 *
 * Later flushes raise and drop the store's marks, so a moment has its own copy of them. */
#include <stdlib.h>

#include "slab/expire.h"
#include "slab/moment/impl.h"

struct copied_mark {
	uint64_t seqno;
	unsigned database;
	uint8_t len;
	char prefix[STORE_PREFIX_MAX];
};

static int
compare_marks(const void *first, const void *second)
{
	const struct copied_mark *a = first, *b = second;

	if (a->database != b->database)
		return a->database < b->database ? -1 : 1;
	if (a->len != b->len)
		return a->len < b->len ? -1 : 1;
	return memcmp(a->prefix, b->prefix, a->len);
}

static size_t
mark_count(const struct deaths *d)
{
	return d->marks.len / sizeof(struct copied_mark);
}

static bool
copy_mark(void *deaths, const struct store_flush_mark *mark)
{
	struct copied_mark copy = {
	    .seqno = mark->seqno, .database = mark->database, .len = (uint8_t)mark->prefix.len};
	struct deaths *d = deaths;

	memcpy(copy.prefix, mark->prefix.ptr, copy.len);
	buffer_append(&d->marks, slice_of((const char *)&copy, sizeof(copy)));
	d->has_length[copy.len] = true;
	return true;
}

/* The marks come first: a flush of all items may drop them meanwhile. */
bool
deaths_init(struct deaths *d, struct store *st)
{
	*d = (struct deaths){.now_ms = store_clock_ms(st)};
	if (store_flush_stats(st).active > 0)
		(void)store_visit_flush_marks(st, 0, copy_mark, d);
	d->flushed = store_flushed(st);
	if (mark_count(d) > 1)
		qsort(d->marks.data, mark_count(d), sizeof(struct copied_mark), compare_marks);
	return !d->marks.failed;
}

static bool
is_marked(const struct deaths *d, unsigned database, struct slice key, uint64_t seqno)
{
	const size_t most = key.len < STORE_PREFIX_MAX ? key.len : STORE_PREFIX_MAX;
	struct copied_mark wanted = {.database = database};

	memcpy(wanted.prefix, key.ptr, most);
	for (size_t len = 0; len <= most; len++) {
		const struct copied_mark *found;

		if (!d->has_length[len])
			continue;
		wanted.len = (uint8_t)len;
		found =
		    bsearch(&wanted, d->marks.data, mark_count(d), sizeof(wanted), compare_marks);
		if (found != NULL && seqno <= found->seqno)
			return true;
	}
	return false;
}

bool
deaths_include(const struct deaths *d, const struct store *st, const struct item *it)
{
	const uint32_t expiry = item_expiry(it);
	struct key_parts key;

	if (expiry != 0 && expiry * UINT64_C(1000) + item_ms(it) <= d->now_ms)
		return true;
	if (!item_flushed(st, it))
		return false;
	if (item_seqno(it) <= d->flushed)
		return true;
	if (mark_count(d) == 0)
		return false;
	key = key_name_parse(slice_of(it->data, it->nkey));
	if (key_db_is_high(key.db) && is_marked(d, STORE_HIGH_DATABASES, key.head, item_seqno(it)))
		return true;
	return is_marked(d, key.db, key.head, item_seqno(it));
}

/* ringctl/restore/footprint.c: see footprint.h. */
#include "ringctl/restore/footprint.h"

#include <stdlib.h>
#include <sys/param.h>
#include <zstd.h>

#include "ringctl/import/fit.h"
#include "server/resp/types/object/object.h"

#define CLASSES_MAX   256u
#define SCRATCH_EXTRA ((size_t)256 << 20)

/* See slab/item.h. */
#define HEADER_BYTES 26u
#define FLAGS_BYTES  4u
#define MS_BYTES     2u
#define LINKS_PART   128u /* of a value that lies in several chunks */

#define COMPRESSED_MIN  128u
#define COMPRESSED_HEAD 4u

struct footprint {
	const struct capacity *target;
	struct store *store;
	bool had_joined, is_lent;

	uint64_t page_bytes;
	unsigned class_count;
	struct size_class {
		uint32_t chunk_bytes, per_page;
		uint64_t chunks; /* of the items so far */
	} classes[CLASSES_MAX];

	ZSTD_CCtx *zstd;
	char compressed[STORE_COMPRESSED_MAX];
};

static struct store *
new_store(size_t limit, size_t item_max)
{
	const struct store_options options = {
	    .memory_limit = limit, .item_size_max = item_max, .eviction = STORE_EVICT_NONE};
	const char *why = "";
	struct store *st;

	if (store_new(&st, &options, &why) != 0)
		die(STATUS_REFUSED, "cannot check that the items fit: %s. Nothing was changed",
		    why);
	return st;
}

/* The size classes depend on the memory limit. */
static void
learn_classes(struct footprint *f)
{
	struct store *st = new_store(f->target->memory_limit, 1024);
	struct store_class_stats c;
	struct store_stats stats;

	store_stats(st, &stats);
	f->page_bytes = stats.page_size;
	while (f->class_count < CLASSES_MAX && store_class_stats(st, f->class_count + 1, &c)) {
		if (f->class_count > 0 &&
		    c.chunk_size <= f->classes[f->class_count - 1].chunk_bytes)
			break;
		f->classes[f->class_count++] =
		    (struct size_class){c.chunk_size, c.chunks_per_page, 0};
	}
	store_free(&st);
}

struct footprint *
footprint_new(const struct capacity *target, bool has_joined)
{
	struct footprint *f = allocated(calloc(1, sizeof(*f)));

	f->target = target;
	f->had_joined = has_joined;
	f->zstd = allocated(ZSTD_createCCtx());
	if (!has_joined)
		store_thread_join();
	learn_classes(f);
	/* One key may take half of a store. The store maps only the memory that it uses. */
	f->store = new_store(
	    2 * MAX(target->memory_limit, target->item_max) + SCRATCH_EXTRA, target->item_max);
	return f;
}

void
footprint_free(struct footprint **f)
{
	ASSERT(!(*f)->is_lent);
	store_free(&(*f)->store);
	if (!(*f)->had_joined)
		store_thread_leave();
	(void)ZSTD_freeCCtx((*f)->zstd);
	free(*f);
	*f = NULL;
}

void
footprint_lend(struct footprint *f)
{
	f->is_lent = true;
	store_thread_pause();
}

void
footprint_reclaim(struct footprint *f)
{
	store_thread_resume();
	f->is_lent = false;
}

/* ---------------------------------------------------------------- chunks */

/* Returns the part of a page that a chunk for BYTES takes. */
static uint64_t
take_chunk(struct footprint *f, uint64_t bytes)
{
	unsigned low = 0, high = f->class_count - 1;

	while (low < high) {
		const unsigned middle = (low + high) / 2;

		if (f->classes[middle].chunk_bytes < bytes)
			low = middle + 1;
		else
			high = middle;
	}
	f->classes[low].chunks++;
	return f->page_bytes / f->classes[low].per_page;
}

static uint64_t
take_memory(struct footprint *f, uint64_t bytes)
{
	const uint32_t largest = f->classes[f->class_count - 1].chunk_bytes;
	const uint64_t whole = (bytes - 1) / largest * largest;

	return fit_with_index(whole + whole / LINKS_PART + take_chunk(f, bytes - whole), 1);
}

uint64_t
footprint_slack(const struct footprint *f)
{
	uint64_t slack = 0;

	for (const struct size_class *c = f->classes; c < f->classes + f->class_count; c++)
		if (c->chunks % c->per_page != 0)
			slack += (c->per_page - c->chunks % c->per_page) * c->chunk_bytes;
	return slack;
}

/* ---------------------------------------------------------------- items */

/* The server has a dictionary, and so usually needs less. It keeps a value plain unless it saves a
 * quarter. */
static size_t
compressed_size(struct footprint *f, struct slice value)
{
	size_t size;

	if (value.len < COMPRESSED_MIN || value.len > STORE_COMPRESSED_MAX)
		return value.len;
	size =
	    ZSTD_compressCCtx(f->zstd, f->compressed, value.len / 4 * 3, value.ptr, value.len, 1);
	return ZSTD_isError(size) ? value.len : size + COMPRESSED_HEAD;
}

static enum skip
measure_string(
    struct footprint *f, const struct logfile_record *item, bool compresses, uint64_t *bytes)
{
	const struct import_item string = {
	    .key = item->key, .value = item->value, .flags = item->flags};
	size_t extension = (item->flags != 0 ? FLAGS_BYTES : 0) + (item->ms != 0 ? MS_BYTES : 0);
	const size_t size = compresses ? compressed_size(f, item->value) : item->value.len;

	if (extension > 0 || (item->marks & LOGFILE_TAGGED))
		extension++;
	*bytes = take_memory(f, HEADER_BYTES + item->key.len + extension + size);
	return capacity_refusal(f->target, &string, 0);
}

/* Measures and deletes the structure under KEY. */
static uint64_t
take_structure(struct footprint *f, const struct store_key *key)
{
	struct store_entry entry;
	uint64_t bytes = 0;

	store_enter(f->store, key, &entry);
	if (entry.found) {
		bytes = take_memory(f, structure_view_bytes(&entry.view));
		store_entry_delete(&entry);
	}
	store_leave(&entry);
	return bytes;
}

static enum structure_result
build(struct footprint *f, const struct logfile_record *item, uint64_t *bytes)
{
	const struct store_key key = store_key(f->store, item->key.ptr, item->key.len);
	const struct slice tail = slice_of(item->value.ptr, key_name_tail_len(item->key));
	struct slice object = item->value;
	enum structure_result result;
	struct object_builder b;

	if (tail.len > object.len)
		return STRUCTURE_INVALID;
	slice_advance(&object, tail.len);
	object_builder_init(&b, f->store, &key, tail);
	(void)object_build(&b, &object, UINT64_MAX);
	result = object_link(&b, &(struct store_head){0}, STORE_SET);
	object_builder_fini(&b);
	*bytes = take_structure(f, &key);
	store_thread_quiescent();
	return result;
}

enum skip
footprint_measure(
    struct footprint *f, const struct logfile_record *item, bool compresses, uint64_t *bytes)
{
	enum structure_result result;

	*bytes = 0;
	if (item->type == LOGFILE_STRING)
		return measure_string(f, item, compresses, bytes);
	if (f->is_lent)
		store_thread_join();
	result = build(f, item, bytes);
	if (f->is_lent)
		store_thread_leave();
	switch (result) {
	case STRUCTURE_OK:
		return *bytes > f->target->key_max ? SKIP_NO_MEMORY : SKIP_NONE;
	case STRUCTURE_ENTRY_TOO_LARGE:
		return SKIP_TOO_LARGE;
	case STRUCTURE_TOO_LARGE:
	case STRUCTURE_NO_MEMORY:
		return SKIP_NO_MEMORY;
	default:
		return SKIP_TYPE;
	}
}

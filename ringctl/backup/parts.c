/* ringctl/backup/parts.c: see parts.h. Only a store can turn entries into an object. */
#include "ringctl/backup/parts.h"

#include <errno.h>
#include <search.h>
#include <unistd.h>

#include "ringctl/upstream/spool.h"
#include "server/resp/types/object/object.h"

#define MEMORY_MAX ((size_t)4 << 20)

/* The store takes only the memory that the entries need. */
#define STORE_FACTOR 16u
#define STORE_LEAST  ((size_t)256 << 20)

struct kept_part {
	uint64_t index;
	char *bytes; /* NULL if they are in the file, or taken */
	uint64_t offset;
	size_t len;
};

/* Its memory grows with the parts that arrive, not with the numbers that they claim. */
struct parted_tree {
	uint64_t number; /* the first member */
	uint64_t count, bytes;
	size_t arrived, capacity;
	struct kept_part *parts;
};

/* For trees and for parts, which both begin with a number. */
static int
compare_numbers(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static struct parted_tree *
tree_of(struct parts *p, struct part_place place)
{
	struct parted_tree **found = tfind(&place.tree, &p->trees, compare_numbers), *t;

	if (found != NULL)
		return *found;
	t = allocated(malloc(sizeof(*t)));
	*t = (struct parted_tree){.number = place.tree, .count = place.count};
	(void)allocated(tsearch(t, &p->trees, compare_numbers));
	p->incomplete++;
	return t;
}

static void
free_tree(void *tree)
{
	struct parted_tree *t = tree;

	for (size_t i = 0; i < t->arrived; i++)
		free(t->parts[i].bytes);
	free(t->parts);
	free(t);
}

static bool
write_to_file(struct parts *p, struct slice bytes)
{
	if (!p->has_tried_file)
		p->fd = spool_open_file();
	p->has_tried_file = true;
	if (p->fd < 0 || pwrite(p->fd, bytes.ptr, bytes.len, (off_t)p->filed) != (ssize_t)bytes.len)
		return false;
	p->filed += bytes.len;
	return true;
}

static struct kept_part
keep(struct parts *p, uint64_t index, struct slice bytes)
{
	struct kept_part part = {.index = index, .offset = p->filed, .len = bytes.len};

	if (p->in_memory + bytes.len <= MEMORY_MAX || !write_to_file(p, bytes)) {
		part.bytes = memcpy(allocated(malloc(bytes.len)), bytes.ptr, bytes.len);
		p->in_memory += bytes.len;
	}
	return part;
}

static enum parts_result
complete(struct parts *p, struct parted_tree *t)
{
	qsort(t->parts, t->arrived, sizeof(*t->parts), compare_numbers);
	for (size_t i = 0; i < t->arrived; i++)
		if (t->parts[i].index != i)
			return PARTS_MALFORMED;
	(void)tdelete(t, &p->trees, compare_numbers);
	p->incomplete--;
	p->complete = t;
	return PARTS_COMPLETE;
}

enum parts_result
parts_add(struct parts *p, struct part_place place, struct slice bytes)
{
	struct parted_tree *t = tree_of(p, place);

	ASSERT(p->complete == NULL);
	if (place.count != t->count || place.index >= place.count || bytes.len == 0)
		return PARTS_MALFORMED;
	if (t->arrived == t->capacity) {
		t->capacity = 2 * t->capacity + 2;
		t->parts = allocated(reallocarray(t->parts, t->capacity, sizeof(*t->parts)));
	}
	t->parts[t->arrived++] = keep(p, place.index, bytes);
	t->bytes += bytes.len;
	return t->arrived < t->count ? PARTS_MORE : complete(p, t);
}

static void
take(struct parts *p, struct kept_part *part, struct buffer *to)
{
	char *room = allocated(buffer_extend(to, part->len));

	ASSERT(part->len > 0);
	if (part->bytes != NULL)
		memcpy(room, part->bytes, part->len);
	else if (pread(p->fd, room, part->len, (off_t)part->offset) != (ssize_t)part->len)
		die(STATUS_REFUSED, "cannot read a temporary file in %s: %s", spool_directory(),
		    strerror(errno));
	if (part->bytes != NULL)
		p->in_memory -= part->len;
	free(part->bytes);
	*part = (struct kept_part){0};
}

/* All parts of the complete tree are taken. */
static void
forget(struct parts *p)
{
	free_tree(p->complete);
	p->complete = NULL;
	if (p->incomplete == 0)
		p->filed = 0;
}

void
parts_take_first(struct parts *p, struct buffer *to)
{
	take(p, &p->complete->parts[0], to);
}

static bool
encode(struct parts *p, struct parted_tree *t, struct store *st, unsigned type, struct buffer *to)
{
	const struct store_key key = store_key(st, "tree", 4);
	struct structure *draft = allocated(
	    structure_draft_new(st, &key, SLICE_LITERAL(""), (enum store_type)type, true));
	struct object_cursor cursor = {0};
	struct buffer entries = {0};
	bool is_valid;

	for (uint64_t i = 1; i < t->count; i++) {
		entries.len = 0;
		take(p, &t->parts[i], &entries);
		structure_import(draft, buffer_bytes(&entries));
	}
	if (draft->count > 0 && !structure_has_failed(draft))
		(void)object_write(&cursor, draft, UINT64_MAX, to);
	if (to->failed || draft->failure == STRUCTURE_NO_MEMORY)
		die(STATUS_REFUSED, "out of memory");
	is_valid = draft->count > 0 && !structure_has_failed(draft);
	structure_draft_free(&draft);
	buffer_fini(&entries);
	return is_valid;
}

bool
parts_take_object(struct parts *p, unsigned type, struct buffer *to)
{
	struct parted_tree *t = p->complete;
	const struct store_options options = {.memory_limit = STORE_LEAST + STORE_FACTOR * t->bytes,
	    .item_size_max = STORE_VALUE_MAX,
	    .eviction = STORE_EVICT_NONE};
	const char *why = "";
	struct store *st;
	bool is_valid;

	ASSERT(t->arrived == t->count);
	store_thread_join();
	if (store_new(&st, &options, &why) != 0)
		die(STATUS_REFUSED, "cannot join the parts of a large key: %s", why);
	is_valid = encode(p, t, st, type, to);
	store_free(&st);
	store_thread_leave();
	forget(p);
	return is_valid;
}

void
parts_take_string(struct parts *p, struct buffer *to)
{
	struct parted_tree *t = p->complete;

	for (uint64_t i = 1; i < t->count; i++)
		take(p, &t->parts[i], to);
	forget(p);
}

void
parts_fini(struct parts *p)
{
	tdestroy(p->trees, free_tree);
	if (p->complete != NULL)
		free_tree(p->complete);
	if (p->has_tried_file && p->fd >= 0)
		(void)close(p->fd);
	*p = (struct parts){0};
}

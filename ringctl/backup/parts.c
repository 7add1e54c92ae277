/* ringctl/backup/parts.c: see parts.h. Only a store can turn entries into an object. */
#include "ringctl/backup/parts.h"

#include <errno.h>
#include <unistd.h>

#include "ringctl/upstream/spool.h"
#include "server/resp/types/object/object.h"

#define MEMORY_MAX ((size_t)4 << 20)
#define NUMBER_MAX (UINT64_C(1) << 24) /* of trees, and of the parts of one */

/* The store takes only the memory that the entries need. */
#define STORE_FACTOR 16u
#define STORE_LEAST  ((size_t)256 << 20)

struct kept_part {
	char *bytes; /* NULL if they are in the file */
	uint64_t offset;
	size_t len; /* 0 = it has not arrived */
};

struct parted_tree {
	uint64_t count, arrived, bytes;
	struct kept_part parts[];
};

static struct parted_tree **
place_of(struct parts *p, uint64_t tree)
{
	const size_t end = (tree + 1) * sizeof(struct parted_tree *);

	if (end > p->trees.len) {
		memset(buffer_reserve(&p->trees, end - p->trees.len), 0, end - p->trees.len);
		p->trees.len = end;
	}
	return (struct parted_tree **)(void *)p->trees.data + tree;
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
keep(struct parts *p, struct slice bytes)
{
	struct kept_part part = {.offset = p->filed, .len = bytes.len};

	if (p->in_memory + bytes.len <= MEMORY_MAX || !write_to_file(p, bytes)) {
		part.bytes = memcpy(allocated(malloc(bytes.len)), bytes.ptr, bytes.len);
		p->in_memory += bytes.len;
	}
	return part;
}

enum parts_result
parts_add(struct parts *p, struct part_place place, struct slice bytes)
{
	struct parted_tree *t;

	if (place.tree > NUMBER_MAX || place.count > NUMBER_MAX)
		return PARTS_MALFORMED;
	if (place.index >= place.count || bytes.len == 0)
		return PARTS_MALFORMED;
	if ((t = *place_of(p, place.tree)) == NULL) {
		t = allocated(calloc(1, sizeof(*t) + place.count * sizeof(t->parts[0])));
		t->count = place.count;
		*place_of(p, place.tree) = t;
		p->incomplete++;
	}
	if (place.count != t->count || t->parts[place.index].len > 0)
		return PARTS_MALFORMED;
	t->parts[place.index] = keep(p, bytes);
	t->bytes += bytes.len;
	return ++t->arrived == t->count ? PARTS_COMPLETE : PARTS_MORE;
}

static void
drop(struct parts *p, struct kept_part *part)
{
	if (part->bytes != NULL)
		p->in_memory -= part->len;
	free(part->bytes);
	*part = (struct kept_part){0};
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
	drop(p, part);
}

static void
forget(struct parts *p, struct parted_tree **t)
{
	if (*t == NULL)
		return;
	for (uint64_t i = 0; i < (*t)->count; i++)
		drop(p, &(*t)->parts[i]);
	free(*t);
	*t = NULL;
	if (--p->incomplete == 0)
		p->filed = 0;
}

void
parts_take_first(struct parts *p, uint64_t tree, struct buffer *to)
{
	take(p, &(*place_of(p, tree))->parts[0], to);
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
parts_take_object(struct parts *p, uint64_t tree, unsigned type, struct buffer *to)
{
	struct parted_tree **t = place_of(p, tree);
	const struct store_options options = {
	    .memory_limit = STORE_LEAST + STORE_FACTOR * (*t)->bytes,
	    .item_size_max = STORE_VALUE_MAX,
	    .eviction = STORE_EVICT_NONE};
	const char *why = "";
	struct store *st;
	bool is_valid;

	ASSERT((*t)->arrived == (*t)->count);
	store_thread_join();
	if (store_new(&st, &options, &why) != 0)
		die(STATUS_REFUSED, "cannot join the parts of a large key: %s", why);
	is_valid = encode(p, *t, st, type, to);
	store_free(&st);
	store_thread_leave();
	forget(p, t);
	return is_valid;
}

void
parts_take_string(struct parts *p, uint64_t tree, struct buffer *to)
{
	struct parted_tree **t = place_of(p, tree);

	for (uint64_t i = 1; i < (*t)->count; i++)
		take(p, &(*t)->parts[i], to);
	forget(p, t);
}

void
parts_fini(struct parts *p)
{
	for (uint64_t tree = 0; p->incomplete > 0; tree++)
		forget(p, place_of(p, tree));
	if (p->has_tried_file && p->fd >= 0)
		(void)close(p->fd);
	buffer_fini(&p->trees);
	*p = (struct parts){0};
}

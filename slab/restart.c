/* slab/restart.c: a store whose items outlive its process.
 *
 * With a memory file, the pages lie in that file (on a tmpfs, say). References are offsets, so they
 * hold in the next process as well. store_save writes what else is needed beside it: FILE.meta
 * holds the classes with the ends of their queues, and each page with a checksum of its bytes. The
 * next store on the same file loads both. It believes nothing before all checksums agree. Then it
 * enters each queued item into a new index, and frees all other chunks (relink.c). A crew does both.
 * It removes FILE.meta first, so that a process that ends without saving leaves nothing that
 * looks sound.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <xxhash.h>

#include "base/losses.h"
#include "slab/compress/dictionary.h"
#include "slab/flash/hooks.h"
#include "slab/flush_marks.h"
#include "slab/page_size.h"
#include "slab/quota/slot.h"
#include "slab/ref.h"
#include "slab/relink.h"
#include "slab/restart.h"
#include "slab/stash.h"
#include "slab/subclass.h"
#include "slab/tree/due.h"
#include "slab/tree/node.h"
#include "slab/tree/state.h"

#define META_MAGIC    "RCSTORE\n"
#define OTHER_CLASSES "the memory file was created with different slab classes (-f, -n)"

/* A struct quota_saved for each set of classes, if there is more than one. */
#define SECTION_DICTIONARIES (STORE_SECTION_REQUIRED | 3u)
#define SECTION_POOLS        (STORE_SECTION_REQUIRED | 4u)
#define SECTION_EXPIRING     (STORE_SECTION_REQUIRED | 5u) /* some item is an expiring hash */
#define SECTION_NODES        (STORE_SECTION_REQUIRED | 6u) /* trees have nodes of any size */
#define SECTION_DENSE        (STORE_SECTION_REQUIRED | 7u) /* some item is a dense structure */
#define SECTION_DATABASES    (STORE_SECTION_REQUIRED | 8u) /* see store_uses_high_databases */

/* The file has the subclasses of a size class as one, so a node may restart with any number of workers.
 * This has a byte for each page, with its subclass, if any size class is split. */
#define SECTION_SUBCLASSES 10u

/* FILE.meta: a head, CLASSES classes (from 1), PAGES pages (from 0), in native byte order. With
 * another byte order FORMAT is wrong. In format 5, sections follow up to the end of the file: each
 * is a struct meta_section and its bytes, padded with zeros to a multiple of 8. */
struct meta_head {
	char magic[8];
	uint32_t format;
	uint32_t page_shift, page_ref_shift, classes, pages, layout_pages;
	uint32_t now, flush_at;
	uint64_t wall; /* the wall clock when it was saved, in seconds */
	uint64_t seqno, flush_seqno, item_size_max;
	uint64_t sum; /* of this head with SUM 0, and of all that follows */
};

struct meta_page {
	uint32_t slab_class, carved;
	uint64_t sum; /* of the carved bytes */
};

struct meta_section {
	uint32_t type, size;
};

static_assert(sizeof(struct meta_head) == 80 && sizeof(struct meta_page) == 16, "layout");

struct meta {
	struct meta_head *head;
	struct meta_class *classes; /* [0] is class 1 */
	struct meta_page *pages;
	char *sections;
	size_t size, sections_size;
};

static bool
meta_path(const struct store *st, const char *suffix, char *path, size_t room)
{
	int n = snprintf(path, room, "%s.meta%s", st->options.memory_file, suffix);

	return n > 0 && (size_t)n < room;
}

/* Allocates one block for all parts. */
static bool
meta_alloc(struct meta *m, uint32_t classes, uint32_t pages, size_t sections)
{
	m->size =
	    sizeof(*m->head) + sizeof(*m->classes) * classes + sizeof(*m->pages) * pages + sections;
	m->sections_size = sections;
	m->head = calloc(1, m->size);
	if (m->head == NULL)
		return false;
	m->classes = (struct meta_class *)(void *)(m->head + 1);
	m->pages = (struct meta_page *)(void *)(m->classes + classes);
	m->sections = (char *)(m->pages + pages);
	return true;
}

static uint64_t
meta_sum(struct meta *m)
{
	uint64_t kept = m->head->sum, sum;

	m->head->sum = 0;
	sum = XXH3_64bits(m->head, m->size);
	m->head->sum = kept;
	return sum;
}

static uint64_t
page_sum(const struct store *st, uint32_t page, size_t bytes)
{
	return XXH3_64bits(st->arena.base + ((size_t)page << st->page_shift), bytes);
}

/* ---------------------------------------------------------------- sections */

static size_t
section_room(size_t size)
{
	return sizeof(struct meta_section) + (size + 7) / 8 * 8;
}

/* Writes the COUNT SECTIONS to TO, which is zeroed, unless it is NULL. Returns their size. */
static size_t
sections_write(const struct store_section *sections, unsigned count, char *to)
{
	size_t size = 0;

	for (const struct store_section *s = sections; count-- > 0; s++) {
		const struct meta_section head = {s->type, (uint32_t)s->bytes.len};

		if (s->bytes.len > 0 && to != NULL) {
			memcpy(to + size, &head, sizeof(head));
			memcpy(to + size + sizeof(head), s->bytes.ptr, s->bytes.len);
		}
		size += s->bytes.len > 0 ? section_room(s->bytes.len) : 0;
	}
	return size;
}

/* Takes the first section off REST. False if REST does not begin with a whole one. */
static bool
section_take(struct slice *rest, struct store_section *section)
{
	struct meta_section head;

	if (rest->len < sizeof(head))
		return false;
	memcpy(&head, rest->ptr, sizeof(head));
	if (section_room(head.size) > rest->len)
		return false;
	*section = (struct store_section){head.type, slice_of(rest->ptr + sizeof(head), head.size)};
	slice_advance(rest, section_room(head.size));
	return true;
}

/* Keeps the sections of M in the store. NULL, or why the items cannot be loaded. */
static const char *
sections_load(struct store *st, const struct meta *m)
{
	struct slice rest = slice_of(m->sections, m->sections_size);
	struct store_section section;

	while (section_take(&rest, &section))
		if ((section.type & STORE_SECTION_REQUIRED) &&
		    section.type != STORE_SECTION_EPOCH && section.type != STORE_SECTION_TYPES &&
		    section.type != SECTION_DICTIONARIES && section.type != SECTION_POOLS &&
		    section.type != SECTION_EXPIRING && section.type != SECTION_NODES &&
		    section.type != SECTION_DENSE && section.type != SECTION_DATABASES &&
		    section.type != STORE_SECTION_STUBS)
			return "the memory file uses a feature of a later release";
	if (rest.len > 0)
		return "the .meta file is corrupt";
	if ((st->sections = malloc(m->sections_size + 1)) == NULL)
		return "out of memory for the .meta file";
	memcpy(st->sections, m->sections, m->sections_size);
	st->sections_size = m->sections_size;
	return NULL;
}

static struct slice
section_find(const struct store *st, uint32_t type)
{
	struct slice rest = slice_of(st->sections, st->sections_size);
	struct store_section section;

	while (section_take(&rest, &section))
		if (section.type == type)
			return section.bytes;
	return SLICE_LITERAL("");
}

struct slice
store_section(const struct store *st, uint32_t type)
{
	return st->restarted ? section_find(st, type) : SLICE_LITERAL("");
}

/* ---------------------------------------------------------------- saving */

static unsigned
queue_ext_bits(const struct store *st, const struct queue *q)
{
	unsigned bits = 0;

	for (uint32_t ref = q->head; ref != 0 && bits >> EXT_TYPE_SHIFT == 0;
	     ref = item_at(st, ref)->next)
		bits |= (item_ext_kind(item_at(st, ref)) & EXT_MS) |
		    item_type(item_at(st, ref)) << EXT_TYPE_SHIFT;
	return bits;
}

/* Earlier releases would misread items with EXT_MS or a type. A required section keeps them out. */
static unsigned
ext_bits_in_use(const struct store *st)
{
	unsigned bits = 0;

	for (uint32_t id = 1; st->was_timed && id <= classes_made(st); id++)
		bits |= queue_ext_bits(st, &st->classes[id].small) |
		    queue_ext_bits(st, &st->classes[id].main);
	return bits;
}

/* The first subclass of the class ID of the file. */
static struct slab_class *
saved_class(const struct store *st, uint32_t id)
{
	return slot_class(st, id == 0 ? 0 : (id - 1) / st->nclasses, class_id_number(st, id));
}

/* Writes SECTION_SUBCLASSES to OUT. */
static void
subclasses_save(const struct store *st, struct buffer *out)
{
	bool is_needed = false;

	for (uint32_t page = 0; page < st->pages_made; page++) {
		const struct slab_class *c = &st->classes[st->page_class[page]];
		const char n = (char)((c->id - c->first->id) / st->nclasses);

		buffer_append(out, slice_of(&n, 1));
		is_needed |= n != 0;
	}
	if (!is_needed)
		buffer_fini(out);
}

static void
meta_fill(const struct store *st, struct meta *m, uint32_t classes, uint64_t wall)
{
	*m->head =
	    (struct meta_head){.format = m->sections_size > 0 ? STORE_FORMAT : STORE_FORMAT_PLAIN,
		.page_shift = st->page_shift,
		.page_ref_shift = st->page_ref_shift,
		.classes = classes,
		.pages = st->pages_made,
		.layout_pages = st->layout_pages,
		.now = st->now,
		.flush_at = st->flush_at,
		.wall = wall,
		.seqno = st->seqno,
		.flush_seqno = st->flush_seqno,
		.item_size_max = st->had_uncommon_item ? st->options.item_size_max
						       : st->options.item_size_common};
	memcpy(m->head->magic, META_MAGIC, sizeof(m->head->magic));
	for (uint32_t id = 1; id <= m->head->classes; id++) {
		const struct slab_class *c = saved_class(st, id);
		struct meta_class *saved = &m->classes[id - 1];

		*saved = (struct meta_class){
		    .chunk_size = c->chunk_size, .pages = subclasses_pages(st, c)};
		for (unsigned n = 0; n < subclass_count(st, c); n++) {
			queue_join(st, &saved->small, &subclass_at(st, c, n)->small);
			queue_join(st, &saved->main, &subclass_at(st, c, n)->main);
		}
	}
	for (uint32_t page = 0; page < st->pages_made; page++) {
		uint32_t id = st->page_class[page];
		uint32_t carved = id == 0 ? 0 : st->pages[page].carved;

		m->pages[page] = (struct meta_page){saved_id(st, &st->classes[id]), carved,
		    page_sum(st, page, (size_t)carved * st->classes[id].chunk_size)};
	}
	m->head->sum = meta_sum(m);
}

static bool
write_all(int fd, const char *data, size_t n)
{
	while (n > 0) {
		ssize_t done = write(fd, data, n);

		if (done < 0 && errno == EINTR)
			continue;
		if (done <= 0)
			return false;
		data += done;
		n -= (size_t)done;
	}
	return true;
}

/* Writes a new file and renames it, so that FILE.meta appears whole or not at all. */
static int
meta_write(const struct store *st, const struct meta *m)
{
	char path[4096], made[4096];
	int fd, error = 0;

	if (!meta_path(st, "", path, sizeof(path)) || !meta_path(st, ".new", made, sizeof(made)))
		return -ENAMETOOLONG;
	/* It is there since restart_reserve, and keeps its room. */
	fd = open(made, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	if (!write_all(fd, (const char *)m->head, m->size) || ftruncate(fd, (off_t)m->size) != 0 ||
	    fsync(fd) != 0)
		error = -errno;
	if (close(fd) != 0 && error == 0)
		error = -errno;
	if (error == 0 && rename(made, path) != 0)
		error = -errno;
	if (error != 0)
		(void)unlink(made);
	return error;
}

static int
save_with(struct store *st, uint64_t wall, const struct store_section *sections, unsigned count,
    struct slice marks, struct slice dictionaries, struct slice subclasses)
{
	const unsigned bits = ext_bits_in_use(st);
	struct quota_saved pools[QUOTA_SLOTS];
	const unsigned slots = quota_save(st, pools);
	const struct store_section own[] = {
	    {STORE_SECTION_EPOCH,
		slice_of((const char *)&st->epoch_ms, bits & EXT_MS ? sizeof(st->epoch_ms) : 0)},
	    {STORE_SECTION_TYPES, slice_of("\1", bits >> EXT_TYPE_SHIFT != 0)},
	    {SECTION_EXPIRING, slice_of("\1", due_has_any(st))},
	    {SECTION_NODES, slice_of("\1", nodes_exist(st))},
	    {SECTION_DENSE, slice_of("\1", forms_have_dense(st))},
	    {SECTION_DATABASES, slice_of("\1", store_uses_high_databases(st))},
	    {SECTION_POOLS, slice_of((const char *)pools, slots > 1 ? slots * sizeof(*pools) : 0)},
	    {STORE_SECTION_FLUSH_MARKS, marks},
	    {SECTION_DICTIONARIES, dictionaries},
	    {SECTION_SUBCLASSES, subclasses},
	    {STORE_SECTION_STUBS, stubs_section(st)},
	};
	const unsigned own_count = sizeof(own) / sizeof(*own);
	const size_t size = sections_write(sections, count, NULL);
	struct meta m;
	int error;

	if (!meta_alloc(&m, slots * st->nclasses, st->pages_made,
		size + sections_write(own, own_count, NULL)))
		return -ENOMEM;
	(void)sections_write(sections, count, m.sections);
	(void)sections_write(own, own_count, m.sections + size);
	meta_fill(st, &m, slots * st->nclasses, wall);
	/* Only now, because meta_fill links the queues of the subclasses. */
	error =
	    msync(st->arena.base, st->arena.committed, MS_SYNC) != 0 ? -errno : meta_write(st, &m);
	free(m.head);
	return error;
}

/* After the sweep, the file has no item of a flush mark. So a reader may skip the marks. */
int
store_save(struct store *st, uint64_t wall, const struct store_section *sections, unsigned count)
{
	struct buffer dictionaries = {0}, subclasses = {0};
	char *marks;
	size_t size;
	int error;

	if (st->options.memory_file == NULL)
		return -EINVAL;
	store_sweep_all(st);
	stashes_empty_all(st);
	if (!flush_marks_save(st, &marks, &size))
		return -ENOMEM;
	dictionaries_save(st, &dictionaries);
	subclasses_save(st, &subclasses);
	error = -ENOMEM;
	if (!dictionaries.failed && !subclasses.failed)
		error = save_with(st, wall, sections, count, slice_of(marks, size),
		    buffer_bytes(&dictionaries), buffer_bytes(&subclasses));
	buffer_fini(&subclasses);
	buffer_fini(&dictionaries);
	free(marks);
	return error;
}

/* ---------------------------------------------------------------- taking up */

/* Reads FILE.meta and removes it; NULL, or why it cannot be used. */
static const char *
meta_read(const struct store *st, struct meta *m)
{
	char path[4096];
	struct stat info;
	const char *error = NULL;
	int fd;

	m->head = NULL;
	if (!meta_path(st, "", path, sizeof(path)))
		return "the memory file's path is too long";
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return "the .meta file is missing; the previous process did not shut down cleanly";
	(void)unlink(path);
	if (fstat(fd, &info) != 0 || info.st_size < (off_t)sizeof(struct meta_head) ||
	    info.st_size > 1 << 30)
		error = "the .meta file has an invalid size";
	m->size = (size_t)info.st_size;
	if (error == NULL && (m->head = malloc(m->size)) == NULL)
		error = "out of memory for the .meta file";
	if (error == NULL && read(fd, m->head, m->size) != (ssize_t)m->size)
		error = "the .meta file cannot be read";
	(void)close(fd);
	return error;
}

/* Whether FILE.meta is sound and describes a store like this one: NULL, or why not. */
static const char *
meta_check(const struct store *st, struct meta *m)
{
	const struct meta_head *h = m->head;
	const size_t fixed = sizeof(*h) + sizeof(struct meta_class) * h->classes +
	    sizeof(struct meta_page) * h->pages;

	if (memcmp(h->magic, META_MAGIC, sizeof(h->magic)) != 0 ||
	    (h->format != STORE_FORMAT && h->format != STORE_FORMAT_PLAIN))
		return "the .meta file has an unsupported format version";
	if (h->page_shift > st->page_shift ||
	    (h->page_shift == st->page_shift && h->pages > st->pages_max))
		return "the memory file was created with a much higher memory limit (-m)";
	if (h->page_shift != st->page_shift || h->page_ref_shift != st->page_ref_shift)
		return "the memory limit (-m) has crossed 16 GB, or a power of two from 128 GB on, which changes the layout of items";
	if (h->item_size_max > st->options.item_size_ceiling)
		return "the memory file was created with a higher item size limit (-I)";
	if (h->classes == 0 || h->classes % st->nclasses != 0)
		return OTHER_CLASSES;
	if (m->size < fixed || (m->size > fixed && h->format == STORE_FORMAT_PLAIN))
		return "the .meta file is incomplete";
	m->classes = (struct meta_class *)(void *)(m->head + 1);
	m->pages = (struct meta_page *)(void *)(m->classes + h->classes);
	m->sections = (char *)m->head + fixed;
	m->sections_size = m->size - fixed;
	if (meta_sum(m) != h->sum)
		return "the .meta file is corrupt";
	for (uint32_t i = 0; i < h->classes; i++)
		if (m->classes[i].chunk_size != st->classes[i % st->nclasses + 1].chunk_size)
			return OTHER_CLASSES;
	return NULL;
}

struct sums {
	const struct store *store;
	const struct meta_page *pages;
	uint32_t count;
	bool differ; /* atomic */
};

static void
page_check(void *context, size_t page, unsigned member)
{
	struct sums *s = context;
	const struct meta_page *p = &s->pages[page];
	const size_t bytes = (size_t)p->carved * saved_class(s->store, p->slab_class)->chunk_size;

	load_pass_report(s->store, member, PASS_CHECK, page, s->count);
	if (p->slab_class != 0 && !load_relaxed(&s->differ) &&
	    page_sum(s->store, (uint32_t)page, bytes) != p->sum)
		store_relaxed(&s->differ, true);
}

static const char *
pages_check(struct store *st, struct crew *crew, const struct meta *m)
{
	struct sums sums = {st, m->pages, m->head->pages, false};

	if (!reserve_grow(&st->arena, ((size_t)m->head->pages << st->page_shift) + READ_MARGIN))
		return "the memory file cannot be mapped";
	if (!quota_load(st, section_find(st, SECTION_POOLS), m->head->classes / st->nclasses))
		return "the pools of the memory file cannot be loaded";
	for (uint32_t page = 0; page < m->head->pages; page++) {
		const struct meta_page *p = &m->pages[page];

		if (p->slab_class > m->head->classes ||
		    (p->slab_class != 0 && p->carved > saved_class(st, p->slab_class)->per_page))
			return "the .meta file is corrupt";
	}
	crew_run(crew, m->head->pages, page_check, &sums);
	return sums.differ ? "the memory file is corrupt or was modified after it was saved" : NULL;
}

/* Makes a new page of C one whose first CARVED chunks are in use. */
static void
page_fill(struct store *st, struct slab_class *c, uint32_t page, uint32_t carved) REQUIRES(c->lock)
{
	struct page *p = &st->pages[page];

	ASSERT(p->carved == 0 && carved <= c->per_page);
	p->carved = carved;
	p->used = carved;
	p->earliest = 1;
	c->used += carved;
	if (p->used == c->per_page)
		class_room_remove(st, c, page);
}

/* Gives the pages to their classes, with all chunks in use. relink_items frees those that hold no
 * item. */
static void
pages_load(struct store *st, const struct meta *m)
{
	const struct slice subclasses = section_find(st, SECTION_SUBCLASSES);

	ASSERT(st->pages_made == 0);
	st->pages_made = m->head->pages;
	for (uint32_t page = m->head->pages; page-- > 0;) {
		struct slab_class *c = saved_class(st, m->pages[page].slab_class);

		if (page < subclasses.len && c->id != 0 && c->number != st->piece_class)
			c = subclass_at(st, c,
			    (uint8_t)subclasses.ptr[page] %
				(slot_classes(st, c->slot) / st->nclasses));
		lock_take(&st->pages_lock);
		st->pages_held++;
		st->pages[page].payer = (uint8_t)c->slot;
		quota_charge(st, c->slot, 1);
		lock_release(&st->pages_lock);
		if (c->id == 0) {
			page_pool_release(st, page);
			continue;
		}
		lock_take(&c->lock);
		/* Without memory for that the items of the page are missed, and loading fails. */
		if (class_add_page(st, c, page))
			page_fill(st, c, page, m->pages[page].carved);
		lock_release(&c->lock);
	}
	st->limit_kept = st->pages_held >= st->pages_limit;
}

static uint64_t
classes_items(const struct meta_class *classes, uint32_t count)
{
	uint64_t items = 0;

	for (uint32_t i = 0; i < count; i++)
		items += classes[i].small.count + classes[i].main.count;
	return items;
}

/* All checksums agree by now. So if this fails, a fault of ours was saved with a sound checksum. */
static bool
items_load(struct store *st, struct crew *crew, const struct meta *m)
{
	store_expect(st, classes_items(m->classes, m->head->classes));
	return relink_items(
	    st, crew, m->classes, m->head->classes, section_find(st, SECTION_SUBCLASSES));
}

static void
clock_load(struct store *st, const struct meta_head *h, uint64_t wall)
{
	const struct slice epoch = section_find(st, STORE_SECTION_EPOCH);
	uint64_t away = wall > h->wall ? wall - h->wall : 0;
	int64_t epoch_ms = 0;

	st->was_timed = epoch.len > 0;
	if (epoch.len == sizeof(epoch_ms))
		memcpy(&epoch_ms, epoch.ptr, sizeof(epoch_ms));
	if (!store_epoch_resume(st, epoch_ms, h->now, wall))
		st->now = away < LIFE_EXPIRY - h->now ? h->now + (uint32_t)away : LIFE_EXPIRY;
	st->flush_at = h->flush_at;
	st->seqno = h->seqno;
	st->had_uncommon_item = h->item_size_max > st->options.item_size_common;
	st->flush_horizon = st->flush_seqno = h->flush_seqno;
}

/* How many items M describes, even if this store cannot load them. */
static uint64_t
meta_items(struct meta *m)
{
	if (meta_sum(m) != m->head->sum ||
	    m->size < sizeof(*m->head) + sizeof(struct meta_class) * m->head->classes)
		return LOSS_UNKNOWN;
	return classes_items((const void *)(m->head + 1), m->head->classes);
}

const char *
restart_load(struct store *st, bool *broken)
{
	struct meta m = {0};
	const char *error = meta_read(st, &m);
	const bool has_meta = error == NULL;
	struct crew *crew = has_meta ? crew_new(st) : NULL;

	*broken = false;
	if (error == NULL)
		error = meta_check(st, &m);
	if (error == NULL)
		error = sections_load(st, &m);
	if (error == NULL)
		error = pages_check(st, crew, &m);
	if (error == NULL) {
		clock_load(st, m.head, st->options.wall);
		pages_load(st, &m);
		if (section_find(st, SECTION_EXPIRING).len > 0)
			due_note_all(st);
		*broken = !dictionaries_load(st, section_find(st, SECTION_DICTIONARIES)) ||
		    !items_load(st, crew, &m);
		if (*broken)
			error = "the memory file failed its consistency check";
	}
	crew_free(&crew);
	/* A node of a cluster has lost the items only if no replica refills it. */
	if (error != NULL && !st->memory_is_new && !st->options.has_sections)
		losses_add(LOSS_MEMORY_FILE, has_meta ? meta_items(&m) : LOSS_UNKNOWN);
	/* Without the items, the pages beyond the limit would only waste memory. */
	*broken |= error != NULL && st->pages_max > st->pages_limit;
	free(m.head);
	return error;
}

bool
restart_reserve(const struct store *st, size_t dictionaries)
{
	const size_t per_slot = sizeof(struct meta_class) * CLASSES_MAX;
	const size_t size = sizeof(struct meta_head) +
	    section_room(QUOTA_SLOTS * sizeof(struct quota_saved)) +
	    sizeof(struct meta_page) * st->pages_max + section_room(st->pages_max) +
	    section_room(sizeof(st->epoch_ms)) + section_room(1) + section_room(dictionaries) +
	    section_room(sizeof(st->flash.totals->ids)) +
	    (st->options.has_sections ? STORE_SECTIONS_ROOM : 0);
	char path[4096];
	bool good;
	int fd;

	if (!meta_path(st, ".new", path, sizeof(path)))
		return false;
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;
	/* A file system that has no room for later pools still serves a store without them. */
	good = posix_fallocate(fd, 0, (off_t)(size + per_slot * QUOTA_SLOTS)) == 0 ||
	    (slots_made(st) <= 1 && posix_fallocate(fd, 0, (off_t)(size + per_slot)) == 0);
	(void)close(fd);
	return good;
}

/* A hole of the file is filled at the first touch; where the file system is full by then, the kernel ends the process (SIGBUS). */
bool
memory_file_fill(const struct store *st)
{
	size_t size = reserve_round(((size_t)st->pages_max << st->page_shift) + READ_MARGIN);

	return st->memory_fd < 0 || posix_fallocate(st->memory_fd, 0, (off_t)size) == 0;
}

int
memory_file_open(const char *path, size_t size, bool allocates, bool *is_new)
{
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	struct stat info;
	int error;

	if (fd < 0)
		return -errno;
	*is_new = fstat(fd, &info) == 0 && info.st_size == 0;
	/* Allocates the whole file now: a full tmpfs must be an error at the start, and not a
	 * SIGBUS later. */
	error = allocates ? posix_fallocate(fd, 0, (off_t)size) : 0;
	if (error == 0 && ftruncate(fd, (off_t)size) != 0)
		error = errno;
	if (error == 0)
		return fd;
	(void)close(fd);
	return -error;
}

bool
store_restarted(const struct store *st, const char **why)
{
	*why = st->restart_error;
	return st->restarted;
}

/* Reads the head of PATH.meta, without checking its sum. */
static bool
head_peek(const char *path, struct meta_head *head)
{
	char name[4096];
	int n = snprintf(name, sizeof(name), "%s.meta", path);
	int fd = n > 0 && (size_t)n < sizeof(name) ? open(name, O_RDONLY | O_CLOEXEC) : -1;
	bool saved;

	if (fd < 0)
		return false;
	saved = read(fd, head, sizeof(*head)) == (ssize_t)sizeof(*head) &&
	    memcmp(head->magic, META_MAGIC, sizeof(head->magic)) == 0;
	(void)close(fd);
	return saved;
}

unsigned
store_saved_format(const char *path)
{
	struct meta_head head;

	return head_peek(path, &head) ? head.format : 0;
}

void
restart_keep_layout(struct store *st)
{
	struct meta_head head;

	if (!head_peek(st->options.memory_file, &head) || head.pages == 0 ||
	    head.page_shift < page_shift_for(0) || head.page_shift > page_shift_for(UINT64_MAX))
		return;
	if (head.page_shift <= st->page_shift ||
	    st->options.memory_limit >> head.page_shift >= PAGES_WANTED / 4) {
		st->page_shift = head.page_shift;
		st->layout_pages = head.layout_pages;
	}
}

void
restart_keep_pages(struct store *st)
{
	struct meta_head head;
	struct stat info;

	if (head_peek(st->options.memory_file, &head) && head.pages > st->pages_max &&
	    head.page_shift == st->page_shift && head.page_ref_shift == st->page_ref_shift &&
	    (uint64_t)head.pages << head.page_ref_shift <= UINT32_MAX &&
	    stat(st->options.memory_file, &info) == 0 &&
	    (uint64_t)info.st_size >> st->page_shift >= head.pages) {
		st->pages_max = head.pages;
		st->options.memory_max = (size_t)head.pages << st->page_shift;
	}
}

/* server/journal/inventory.c: see inventory.h. */
#include "server/journal/inventory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "server/journal/impl.h"

/* Deleting a snapshot's old segments is taken to last no longer. */
#define TRIM_SECONDS 5u

/* ---------------------------------------------------------------- times */

static int64_t
nanoseconds_of(struct statx_timestamp t)
{
	const int64_t bound = INT64_C(1) << 33;

	return MAX(MIN(t.tv_sec, bound), -bound) * 1000000000 + t.tv_nsec;
}

struct file_times
file_times_of(int at, const char *name)
{
	struct statx info;

	if (statx(at, name, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW,
		STATX_CTIME | STATX_MTIME | STATX_BTIME, &info) != 0)
		return (struct file_times){0};
	return (struct file_times){.changed = nanoseconds_of(info.stx_ctime),
	    .modified = nanoseconds_of(info.stx_mtime),
	    .born = info.stx_mask & STATX_BTIME ? nanoseconds_of(info.stx_btime) : 0};
}

bool
file_is_later(const struct file_times *a, const struct file_times *b)
{
	return a->changed > b->changed || a->born > MAX(b->born, b->modified);
}

/* ---------------------------------------------------------------- listing */

static int
read_file(struct journal_disk *disk, struct inventory_file *f)
{
	const int fd =
	    f->number <= SEGMENT_NUMBER_MAX ? disk->open(disk, f->number, &f->size) : -ERANGE;
	struct segment s = {.number = f->number};
	char bytes[LOGFILE_HEAD];
	ssize_t n;

	if (fd < 0)
		return fd == -EIO ? 0 : fd;
	f->times = file_times_of(fd, "");
	n = disk->read(disk, fd, bytes, sizeof(bytes), 0);
	disk->close(disk, fd);
	if (!plan_take_head(&s, slice_of(bytes, n > 0 ? (size_t)n : 0)))
		return -EPROTO;
	f->has_head = s.has_head;
	f->head = s.head;
	return 0;
}

/* The array doubles whenever its count is a power of two. */
static int
add_file(void *inventory, uint32_t number)
{
	struct inventory *v = inventory;

	if ((v->count & (v->count - 1)) == 0) {
		struct inventory_file *more =
		    reallocarray(v->files, MAX(2 * v->count, 1), sizeof(*more));

		if (more == NULL)
			return -ENOMEM;
		v->files = more;
	}
	v->files[v->count] = (struct inventory_file){.number = number};
	return read_file(v->disk, &v->files[v->count++]);
}

static int
by_number(const void *a, const void *b)
{
	const struct inventory_file *x = a, *y = b;

	return (x->number > y->number) - (x->number < y->number);
}

int
inventory_init(struct inventory *v, struct journal_disk *disk)
{
	int result;

	*v = (struct inventory){.disk = disk};
	if (!reader_init(&v->reader, disk, 0))
		return ENOMEM;
	result = disk->list(disk, add_file, v);
	if (v->count > 0)
		qsort(v->files, v->count, sizeof(*v->files), by_number);
	return -result;
}

void
inventory_fini(struct inventory *v)
{
	reader_fini(&v->reader);
	free(v->files);
	v->files = NULL;
	v->count = 0;
}

struct inventory_file *
inventory_find(const struct inventory *v, uint32_t number)
{
	const struct inventory_file wanted = {.number = number};

	return v->count > 0 ? bsearch(&wanted, v->files, v->count, sizeof(wanted), by_number)
			    : NULL;
}

struct inventory_file *
inventory_last(const struct inventory *v, uint64_t id, uint32_t limit)
{
	for (size_t i = v->count; i-- > 0;)
		if (v->files[i].number <= limit && v->files[i].has_head &&
		    v->files[i].head.id == id)
			return &v->files[i];
	return NULL;
}

struct inventory_file *
inventory_previous(const struct inventory *v, const struct inventory_file *f)
{
	struct inventory_file *previous = inventory_find(v, place_segment(f->head.previous));

	if (previous == NULL || !previous->has_head || previous->head.id != f->head.id)
		return NULL;
	return previous->size >= place_offset(f->head.previous) ? previous : NULL;
}

struct inventory_file *
inventory_follow(struct inventory *v, struct inventory_file *top)
{
	for (size_t i = 0; i < v->count; i++)
		v->files[i].is_bypassed = false;
	for (struct inventory_file *previous;; top = previous) {
		const uint32_t named = place_segment(top->head.previous);

		for (struct inventory_file *f = top; f > v->files && f[-1].number > named; f--)
			f[-1].is_bypassed = true;
		if ((previous = inventory_previous(v, top)) == NULL)
			return top;
	}
}

/* ---------------------------------------------------------------- blocks */

static void
open_blocks(struct inventory *v, const struct inventory_file *f)
{
	ASSERT(f->has_head);
	v->reader.id = f->head.id;
	reader_open(&v->reader, f->number, 0);
}

const struct logfile_block *
inventory_end(struct inventory *v, struct inventory_file *f)
{
	/* The file may end with a part of a block. */
	const uint64_t reach = 2 * (uint64_t)LOGFILE_BLOCK_MAX;
	uint32_t offset = f->size > reach ? (uint32_t)(f->size - reach) : LOGFILE_HEAD;
	struct logfile_block block;

	if (f->has_end)
		return &f->last;
	f->has_end = true;
	f->end = LOGFILE_HEAD;
	f->last = (struct logfile_block){.wall = f->head.wall};
	open_blocks(v, f);
	while (reader_seek(&v->reader, &offset)) {
		while (reader_next(&v->reader, &offset, &block)) {
			f->last = block;
			f->end = offset;
		}
	}
	reader_close(&v->reader);
	f->last.payload = slice_of(NULL, 0);
	return &f->last;
}

uint32_t
inventory_base(struct inventory *v, struct inventory_file *f)
{
	while (f != NULL && inventory_end(v, f)->base == 0)
		f = inventory_previous(v, f);
	return f != NULL ? MIN(f->last.base, f->number) : 0;
}

/* The segments are deleted after the sync that covers the first block with the new base, and before
 * the next sync. */
struct trim {
	uint32_t base;
	struct logfile_block
	    first;       /* with at least that base; its position is 0 until it is found */
	uint64_t synced; /* the first place behind FIRST that a block calls synced */
};

static bool
follows_trim(struct trim *t, const struct logfile_block *block)
{
	if (block->base < t->base)
		return false;
	if (t->first.position == 0)
		t->first = *block;
	if (block->synced <= t->first.position)
		return false;
	if (t->synced == 0) {
		t->synced = block->synced;
		t->first.wall = block->wall;
	}
	return block->synced > t->synced || block->wall > (uint64_t)t->first.wall + TRIM_SECONDS;
}

bool
inventory_was_trimmed(struct inventory *v, struct inventory_file *top, uint32_t number)
{
	struct trim trim = {.base = number + 1};
	struct inventory_file *f = top, *previous;
	bool is_trimmed = inventory_end(v, top)->flags & LOGFILE_CLEAN;

	while (!is_trimmed && (previous = inventory_previous(v, f)) != NULL &&
	    inventory_end(v, previous)->base >= trim.base) {
		is_trimmed = previous->last.flags & LOGFILE_CLEAN;
		f = previous;
	}
	for (; f <= top && !is_trimmed; f++) {
		uint32_t offset = LOGFILE_HEAD;
		struct logfile_block block;

		if (!f->has_head)
			continue;
		open_blocks(v, f);
		while (!is_trimmed && reader_next(&v->reader, &offset, &block))
			is_trimmed = follows_trim(&trim, &block);
		reader_close(&v->reader);
	}
	return is_trimmed;
}

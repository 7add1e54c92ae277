/* t/journal/sim_disk.c: see sim_disk.h. A descriptor is an index into FILES. */
#include "t/journal/sim_disk.h"

#include <errno.h>

#include "cluster/logfile.h"

#define SECTOR     128u /* small, so that small blocks tear too */
#define FIRST_WALL 1800000000

static struct sim_disk *
sim_of(struct journal_disk *d)
{
	return (struct sim_disk *)d;
}

static bool
toss(struct sim_disk *d)
{
	return random_below(&d->chance, 2) == 0;
}

static void
let_others_run(struct sim_disk *d)
{
	if (d->meanwhile != NULL && !d->dead)
		d->meanwhile(d->context);
}

enum fate { WORKS, FAILS, IS_DEAD };

/* A call that fails, or in which the process dies, may still have an effect. */
static enum fate
fate_of(struct sim_disk *d, unsigned call)
{
	if (d->dead)
		return IS_DEAD;
	d->dead = ++d->call_count == d->crash_at;
	if (d->dead ||
	    ((d->failing & call) &&
		(d->fail_one_in == 0 || random_below(&d->chance, d->fail_one_in) == 0)))
		return FAILS;
	return WORKS;
}

/* ---------------------------------------------------------------- files */

static void *
widen(void *old, size_t before, size_t after)
{
	char *bytes = realloc(old, after);

	ASSERT(bytes != NULL);
	memset(bytes + before, 0, after - before);
	return bytes;
}

static void
make_room(struct sim_file *f, size_t size)
{
	const size_t room = (2 * size / SECTOR + 1) * SECTOR;

	if (size < f->room)
		return;
	f->bytes = widen(f->bytes, f->room, room);
	f->medium = widen(f->medium, f->room, room);
	f->dirty = widen(f->dirty, f->room / SECTOR, room / SECTOR);
	f->room = room;
}

static void
free_if_gone(struct sim_file *f)
{
	if (f->listed || f->listed_on_medium || f->retained || f->retained_on_medium ||
	    f->opened > 0)
		return;
	free(f->bytes);
	free(f->medium);
	free(f->dirty);
	*f = (struct sim_file){0};
}

/* Afterwards no sector is dirty. Without ALL, only some have reached the medium. */
static void
write_back(struct sim_disk *d, struct sim_file *f, bool all)
{
	const uint64_t share = all ? 8 : random_below(&d->chance, 9);
	const bool *first = f->room > 0 ? memchr(f->dirty, true, f->room / SECTOR) : NULL;

	if (first == NULL)
		return;
	f->cache_differs |= !all;
	for (size_t i = (size_t)(first - f->dirty); i * SECTOR < f->size; i++) {
		if (f->dirty[i] && random_below(&d->chance, 8) < share)
			memcpy(f->medium + i * SECTOR, f->bytes + i * SECTOR, SECTOR);
		f->dirty[i] = false;
	}
}

struct sim_file *
sim_disk_find(struct sim_disk *d, uint32_t number)
{
	for (unsigned i = 0; i < d->file_count; i++)
		if (d->files[i].listed && d->files[i].number == number)
			return &d->files[i];
	return NULL;
}

struct sim_file *
sim_disk_find_retained(struct sim_disk *d, uint32_t number)
{
	for (unsigned i = 0; i < d->file_count; i++)
		if (d->files[i].retained && d->files[i].number == number)
			return &d->files[i];
	return NULL;
}

struct sim_file *
sim_disk_nth(struct sim_disk *d, int n)
{
	for (unsigned i = 0; i < d->file_count; i++) {
		int older = 0, newer = 0;

		for (unsigned k = 0; k < d->file_count; k++) {
			older += d->files[k].listed && d->files[k].number < d->files[i].number;
			newer += d->files[k].listed && d->files[k].number > d->files[i].number;
		}
		if (d->files[i].listed && (n >= 0 ? older == n : newer == -n - 1))
			return &d->files[i];
	}
	return NULL;
}

static size_t
space_of(const struct sim_file *f)
{
	if (!f->listed && !f->retained)
		return 0;
	return f->size > f->allocated ? f->size : f->allocated;
}

size_t
sim_disk_used(const struct sim_disk *d)
{
	size_t used = 0;

	for (unsigned i = 0; i < d->file_count; i++)
		used += space_of(&d->files[i]);
	return used;
}

static bool
has_space(const struct sim_disk *d, const struct sim_file *f, size_t size)
{
	return d->capacity == 0 || size <= space_of(f) ||
	    sim_disk_used(d) - space_of(f) + size <= d->capacity;
}

void
sim_file_flip(struct sim_file *f, size_t offset)
{
	ASSERT(offset < f->size);
	f->medium[offset] = f->bytes[offset] ^= 0x10;
}

void
sim_file_resize(struct sim_file *f, size_t size)
{
	make_room(f, size);
	memset(f->bytes + size, 0, f->room - size);
	memset(f->medium + size, 0, f->room - size);
	f->size = f->medium_size = size;
}

void
sim_file_delete(struct sim_file *f)
{
	f->listed = f->listed_on_medium = f->retained = f->retained_on_medium = false;
	free_if_gone(f);
}

/* ---------------------------------------------------------------- the directory */

static int
list(struct journal_disk *disk, segment_visitor *visit, void *context)
{
	const struct sim_disk *d = sim_of(disk);
	int result = 0;

	for (unsigned i = 0; i < d->file_count && result == 0; i++)
		if (d->files[i].listed)
			result = visit(context, d->files[i].number);
	return result;
}

static int
open_file(struct journal_disk *disk, uint32_t number, uint64_t *size)
{
	struct sim_disk *d = sim_of(disk);
	struct sim_file *f = sim_disk_find(d, number);

	if (fate_of(d, 0) != WORKS)
		return -EIO;
	if (f == NULL)
		f = sim_disk_find_retained(d, number);
	ASSERT(f != NULL);
	f->opened++;
	*size = f->size;
	return (int)(f - d->files);
}

static int
create(struct journal_disk *disk, uint32_t number)
{
	struct sim_disk *d = sim_of(disk);
	unsigned i = 0;

	if (fate_of(d, SIM_CREATE) != WORKS)
		return -EIO;
	ASSERT(sim_disk_find(d, number) == NULL && sim_disk_find_retained(d, number) == NULL);
	for (unsigned k = 0; k < d->file_count; k++)
		if (d->files[k].number == number)
			sim_file_delete(&d->files[k]);
	while (d->files[i].number != 0)
		ASSERT(++i < SIM_FILES_MAX);
	d->file_count += i == d->file_count;
	d->files[i] = (struct sim_file){.number = number, .listed = true, .opened = 1};
	make_room(&d->files[i], 0);
	return (int)i;
}

static void
commit_directory(struct sim_disk *d)
{
	for (unsigned i = 0; i < d->file_count; i++) {
		d->files[i].listed_on_medium = d->files[i].listed;
		d->files[i].retained_on_medium = d->files[i].retained;
		free_if_gone(&d->files[i]);
	}
}

/* Where the directory cannot be synced, only the order of a journaling file system is left. */
static int
remove_file(struct journal_disk *disk, uint32_t number)
{
	struct sim_disk *d = sim_of(disk);
	struct sim_file *f = sim_disk_find(d, number);

	if (fate_of(d, SIM_REMOVE) != WORKS)
		return -EIO;
	if (d->failing & SIM_SYNC_DIRECTORY)
		commit_directory(d);
	ASSERT(f != NULL && f->opened == 0);
	f->listed = false;
	free_if_gone(f);
	return 0;
}

static int
sync_directory(struct journal_disk *disk)
{
	struct sim_disk *d = sim_of(disk);

	let_others_run(d);
	if (fate_of(d, SIM_SYNC_DIRECTORY) != WORKS)
		return -EIO;
	commit_directory(d);
	return 0;
}

/* ---------------------------------------------------------------- descriptors */

static struct sim_file *
file_of(struct journal_disk *disk, int fd)
{
	struct sim_file *f = &sim_of(disk)->files[fd];

	ASSERT(fd >= 0 && f->opened > 0);
	return f;
}

static int
allocate(struct journal_disk *disk, int fd, uint64_t size)
{
	if (!has_space(sim_of(disk), file_of(disk, fd), space_of(file_of(disk, fd)) + size))
		return -ENOSPC;
	file_of(disk, fd)->allocated = size;
	return 0;
}

static uint64_t
shrink(struct journal_disk *disk, int fd)
{
	file_of(disk, fd)->allocated = 0;
	return file_of(disk, fd)->size;
}

static ssize_t
read_file(struct journal_disk *disk, int fd, char *to, size_t n, uint64_t offset)
{
	const struct sim_file *f = file_of(disk, fd);

	if (fate_of(sim_of(disk), SIM_READ) != WORKS)
		return -EIO;
	if (offset >= f->size)
		return 0;
	n = n < f->size - offset ? n : f->size - offset;
	memcpy(to, f->bytes + offset, n);
	return (ssize_t)n;
}

static void
put(struct sim_file *f, struct slice bytes, size_t offset, size_t end)
{
	const size_t n = offset >= end ? 0 : bytes.len < end - offset ? bytes.len : end - offset;

	if (n == 0)
		return;
	make_room(f, offset + n);
	memcpy(f->bytes + offset, bytes.ptr, n);
	for (size_t i = offset / SECTOR; i * SECTOR < offset + n; i++)
		f->dirty[i] = true;
	f->size = f->size > offset + n ? f->size : offset + n;
}

static int
write_file(struct journal_disk *disk, int fd, struct slice head, struct slice body, uint64_t offset)
{
	struct sim_disk *d = sim_of(disk);
	size_t end = offset + head.len + body.len;
	struct sim_file *f;
	enum fate fate;
	int result = 0;

	let_others_run(d);
	f = file_of(disk, fd);
	if ((fate = fate_of(d, SIM_WRITE)) == IS_DEAD)
		return -EIO;
	if (fate == FAILS) {
		end = toss(d) ? end : offset + random_below(&d->chance, end - offset);
		if (end < LOGFILE_HEAD && f->size >= LOGFILE_HEAD)
			end = offset;
		result = -EIO;
	}
	if (!has_space(d, f, end)) {
		end = space_of(f);
		result = -ENOSPC;
	}
	put(f, head, offset, end);
	put(f, body, offset + head.len, end);
	let_others_run(d);
	return result;
}

static int
sync_file(struct journal_disk *disk, int fd)
{
	struct sim_disk *d = sim_of(disk);
	struct sim_file *f;
	enum fate fate;

	let_others_run(d);
	f = file_of(disk, fd);
	fate = fate_of(d, SIM_SYNC);
	if (d->dead)
		return -EIO;
	write_back(d, f, fate == WORKS);
	f->medium_size = f->size;
	let_others_run(d);
	return fate == WORKS ? 0 : -EIO;
}

static void
forget(struct journal_disk *disk, int fd, uint64_t size)
{
	struct sim_file *f = file_of(disk, fd);

	if (!f->cache_differs)
		return;
	for (size_t i = 0; (i + 1) * SECTOR <= size && i * SECTOR < f->size; i++)
		if (!f->dirty[i])
			memcpy(f->bytes + i * SECTOR, f->medium + i * SECTOR, SECTOR);
}

static void
close_file(struct journal_disk *disk, int fd)
{
	file_of(disk, fd)->opened--;
}

static uint64_t
now_us(struct journal_disk *disk)
{
	return sim_of(disk)->now_us;
}

static uint32_t
wall(struct journal_disk *disk)
{
	const struct sim_disk *d = sim_of(disk);

	return (uint32_t)(FIRST_WALL + d->wall_step + (int64_t)(d->now_us / 1000000));
}

/* ---------------------------------------------------------------- the history */

static int
list_retained(struct journal_disk *disk, segment_visitor *visit, void *context)
{
	const struct sim_disk *d = sim_of(disk);
	int result = 0;

	for (unsigned i = d->file_count; i-- > 0 && result == 0;)
		if (d->files[i].retained)
			result = visit(context, d->files[i].number);
	return result;
}

static int
stat_retained(struct journal_disk *disk, uint32_t number, uint64_t *size, uint32_t *left_at)
{
	const struct sim_file *f = sim_disk_find_retained(sim_of(disk), number);

	if (f == NULL)
		return -ENOENT;
	*size = f->size;
	*left_at = f->left_at;
	return 0;
}

static int
retain(struct journal_disk *disk, uint32_t number)
{
	struct sim_disk *d = sim_of(disk);
	struct sim_file *f = sim_disk_find(d, number);

	if (fate_of(d, SIM_CREATE | SIM_REMOVE) != WORKS)
		return -EIO;
	if (d->failing & SIM_SYNC_DIRECTORY)
		commit_directory(d);
	ASSERT(f != NULL && f->opened == 0);
	f->listed = false;
	f->retained = true;
	f->left_at = wall(disk);
	return 0;
}

static int
remove_retained(struct journal_disk *disk, uint32_t number)
{
	struct sim_file *f = sim_disk_find_retained(sim_of(disk), number);

	if (fate_of(sim_of(disk), SIM_REMOVE) != WORKS)
		return -EIO;
	ASSERT(f != NULL);
	f->retained = false;
	free_if_gone(f);
	return 0;
}

static bool
space(struct journal_disk *disk, uint64_t *available, uint64_t *total)
{
	const struct sim_disk *d = sim_of(disk);
	const size_t used = sim_disk_used(d);

	*total = d->capacity;
	*available = d->capacity > used ? d->capacity - used : 0;
	return d->capacity > 0 && !d->hides_space;
}

/* ---------------------------------------------------------------- the marker */

static ssize_t
read_marker(struct journal_disk *disk, char *to, size_t n)
{
	const struct sim_disk *d = sim_of(disk);

	memcpy(to, d->marker, n);
	return d->has_marker ? (ssize_t)n : -ENOENT;
}

static int
set_marker(struct journal_disk *disk, bool exists)
{
	struct sim_disk *d = sim_of(disk);

	if (fate_of(d, 0) != WORKS)
		return -EIO;
	d->has_marker = exists;
	memset(d->marker, 0, sizeof(d->marker));
	memset(d->marker_on_medium, 0, sizeof(d->marker));
	return 0;
}

static int
write_marker(struct journal_disk *disk, struct slice bytes, bool syncs)
{
	struct sim_disk *d = sim_of(disk);

	if (fate_of(d, SIM_WRITE) != WORKS)
		return -EIO;
	memcpy(d->marker, bytes.ptr, bytes.len);
	if (syncs || toss(d))
		memcpy(d->marker_on_medium, d->marker, sizeof(d->marker));
	return 0;
}

void
sim_disk_allow_marker(struct sim_disk *d)
{
	d->calls.read_marker = read_marker;
	d->calls.set_marker = set_marker;
	d->calls.write_marker = write_marker;
}

/* ---------------------------------------------------------------- the disk's life */

void
sim_disk_init(struct sim_disk *d, uint64_t seed)
{
	memset(d, 0, sizeof(*d));
	d->calls = (struct journal_disk){list, open_file, create, remove_file, sync_directory,
	    allocate, shrink, read_file, write_file, sync_file, forget, close_file, now_us, wall,
	    NULL, NULL, NULL, NULL, list_retained, stat_retained, retain, remove_retained, space,
	    NULL};
	d->chance.state = seed;
	d->now_us = UINT64_C(1000) * 1000000;
}

void
sim_disk_fini(struct sim_disk *d)
{
	for (unsigned i = 0; i < d->file_count; i++)
		sim_file_delete(&d->files[i]);
}

static void *
duplicate(const void *bytes, size_t size)
{
	return size > 0 ? memcpy(widen(NULL, 0, size), bytes, size) : NULL;
}

void
sim_disk_copy(struct sim_disk *copy, const struct sim_disk *d)
{
	*copy = *d;
	for (struct sim_file *f = copy->files; f < copy->files + copy->file_count; f++) {
		f->bytes = duplicate(f->bytes, f->room);
		f->medium = duplicate(f->medium, f->room);
		f->dirty = duplicate(f->dirty, f->room / SECTOR);
		f->opened = 0;
		free_if_gone(f);
	}
}

static void
lose_power(struct sim_disk *d, struct sim_file *f)
{
	const size_t unsynced = f->size - f->medium_size;

	write_back(d, f, false);
	memcpy(f->bytes, f->medium, f->room);
	sim_file_resize(
	    f, toss(d) ? f->size : f->medium_size + random_below(&d->chance, unsynced + 1));
	if (!toss(d)) {
		f->listed = f->listed_on_medium;
		f->retained = f->retained_on_medium;
	}
	f->listed_on_medium = f->listed;
	f->retained_on_medium = f->retained;
	free_if_gone(f);
}

void
sim_disk_restart(struct sim_disk *d, bool power_loss)
{
	for (unsigned i = 0; i < d->file_count; i++) {
		ASSERT(d->files[i].opened == 0);
		if (power_loss && d->files[i].number != 0)
			lose_power(d, &d->files[i]);
	}
	if (power_loss)
		memcpy(d->marker, d->marker_on_medium, sizeof(d->marker));
	d->dead = false;
	d->call_count = d->crash_at = 0;
}

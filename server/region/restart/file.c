/* server/region/restart/file.c: see file.h. */
#include "server/region/restart/file.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#define MAGIC UINT64_C(0x31304e4745524352) /* "RCREGN01" */

struct head {
	uint64_t magic, hash_seed;
};

struct seal {
	uint64_t items, birth, checksum;
};

/* Memory files lie in places like /dev/shm, where anybody may have prepared the name. */
static int
open_own(const char *path, size_t *size)
{
	const int fd = open(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct stat info;

	if (fd < 0)
		return -1;
	if (fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && info.st_uid == geteuid()) {
		*size = (size_t)info.st_size;
		return fd;
	}
	(void)close(fd);
	errno = EPERM;
	return -1;
}

/* Returns 0 or an errno. */
static int
map_file(struct position_reader *r, const char *path)
{
	*r = (struct position_reader){.map = MAP_FAILED};
	if ((r->fd = open_own(path, &r->size)) < 0)
		return errno;
	if (r->size < sizeof(struct head) + sizeof(struct seal))
		return EBADMSG;
	r->map = mmap(NULL, r->size, PROT_READ, MAP_SHARED, r->fd, 0);
	return r->map != MAP_FAILED ? 0 : errno;
}

static void
unmap_file(const struct position_reader *r)
{
	if (r->map != MAP_FAILED)
		(void)munmap(r->map, r->size);
	if (r->fd >= 0)
		(void)close(r->fd);
}

/* The time of the last status change would not do: Kubernetes sets a volume's group at each mount. */
static uint64_t
birth_of(int fd)
{
	struct statx info = {0};
	uint64_t born = 0;

	if (statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &info) == 0 &&
	    (info.stx_mask & STATX_BTIME))
		born = (uint64_t)info.stx_btime.tv_sec << 32 | info.stx_btime.tv_nsec;
	return XXH3_64bits_withSeed(&born, sizeof(born), info.stx_ino);
}

static struct seal
seal_of(const struct position_reader *r, uint64_t items)
{
	return (struct seal){htole64(items), htole64(birth_of(r->fd)),
	    htole64(XXH3_64bits(r->map, r->size - sizeof(struct seal)))};
}

/* ---------------------------------------------------------------- writing */

static void
write_bytes(struct position_writer *w, struct slice bytes)
{
	if (w->error == 0 && bytes.len > w->room)
		w->error = ENOSPC;
	while (w->error == 0 && bytes.len > 0) {
		const ssize_t n = write(w->fd, bytes.ptr, bytes.len);

		if (n <= 0) {
			w->error = n < 0 ? errno : EIO;
			return;
		}
		slice_advance(&bytes, (size_t)n);
		w->room -= (size_t)n;
	}
}

void
position_writer_init(struct position_writer *w, const char *path, uint64_t hash_seed, size_t room)
{
	const struct head head = {htole64(MAGIC), htole64(hash_seed)};

	*w = (struct position_writer){.room = room};
	(void)unlink(path);
	if ((w->fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0)
		w->error = errno;
	write_bytes(w, slice_of((const char *)&head, sizeof(head)));
}

void
position_write(struct position_writer *w, uint64_t kind, uint64_t pool)
{
	struct buffer record = {0};

	buffer_append_u64(&record, kind);
	buffer_append_u64(&record, pool);
	buffer_append_counted(&record, buffer_bytes(&w->body));
	if (w->body.failed || record.failed)
		w->error = ENOMEM;
	write_bytes(w, buffer_bytes(&record));
	buffer_fini(&record);
	buffer_clear(&w->body);
}

/* The blank seal reserves the space. */
int
position_writer_fini(struct position_writer *w)
{
	static const char blank[sizeof(struct seal)];

	write_bytes(w, slice_of(blank, sizeof(blank)));
	if (w->fd >= 0)
		(void)close(w->fd);
	buffer_fini(&w->body);
	return w->error;
}

int
position_seal(const char *path, uint64_t items)
{
	struct position_reader r;
	int error = map_file(&r, path);

	if (error == 0) {
		const struct seal seal = seal_of(&r, items);

		if (pwrite(r.fd, &seal, sizeof(seal), (off_t)(r.size - sizeof(seal))) < 0 ||
		    fsync(r.fd) != 0)
			error = errno;
	}
	unmap_file(&r);
	return error;
}

/* ---------------------------------------------------------------- reading */

void
position_peek_seed(const char *path, uint64_t *hash_seed)
{
	struct head head;
	size_t size;
	const int fd = open_own(path, &size);

	if (fd < 0)
		return;
	if (read(fd, &head, sizeof(head)) == (ssize_t)sizeof(head) && le64toh(head.magic) == MAGIC)
		*hash_seed = le64toh(head.hash_seed);
	(void)close(fd);
}

/* RULE(SAVED_ONCE) */
static const char *
check_seal(const struct position_reader *r, uint64_t items)
{
	const struct head *head = r->map;
	const struct seal wanted = seal_of(r, items);
	struct seal seal;

	memcpy(&seal, (const char *)r->map + r->size - sizeof(seal), sizeof(seal));
	if (le64toh(head->magic) != MAGIC || seal.checksum != wanted.checksum)
		return "the file is incomplete or damaged";
	if (items == 0 || seal.items != wanted.items)
		return "the items are not from the same stop";
	if (seal.birth != wanted.birth)
		return "the file is a copy, so another run may have used it";
	return NULL;
}

const char *
position_reader_init(struct position_reader *r, const char *path, uint64_t items)
{
	const int error = map_file(r, path);
	const char *fault;

	if (error == ENOENT)
		return NULL;
	if (unlink(path) != 0)
		return "the file cannot be deleted";
	if (error != 0)
		return "the file is unreadable, or belongs to another user";
	if ((fault = check_seal(r, items)) == NULL)
		r->records = slice_of((const char *)r->map + sizeof(struct head),
		    r->size - sizeof(struct head) - sizeof(struct seal));
	return fault;
}

void
position_reader_fini(struct position_reader *r)
{
	/* A backup may have a hard link to the file. */
	if (r->records.ptr != NULL)
		(void)!ftruncate(r->fd, 0);
	unmap_file(r);
}

bool
position_read(struct slice *records, uint64_t *kind, uint64_t *pool, struct slice *body)
{
	return slice_take_u64(records, kind) && slice_take_u64(records, pool) &&
	    slice_take_counted(records, body);
}

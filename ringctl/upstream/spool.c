/* ringctl/upstream/spool.c: see spool.h.
 *
 * The spool is a stack of blocks, of which the lowest are in memory. A block holds a series of
 * entries, and a size of 0 ends it:
 *
 *	0      4     12        20
 *	| size | cas | expires | key ... |
 */
#include "ringctl/upstream/spool.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "ringctl/ringctl.h"

#define MEMORY_BYTES  ((size_t)4 << 20)
#define DEMAND_BLOCKS 16u
#define ENTRY_HEAD    20u
#define END_MARK      4u

static_assert(ENTRY_HEAD + KEY_BYTES_MAX + END_MARK == PACKED_MAX, "any key fits a block");

struct spool {
	size_t block_size, memory_blocks;

	/* The adding thread alone. */
	char block[PACKED_MAX];
	size_t used, count;

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t filled, drained;
	size_t height;
	bool finished, aborted;
	int fd, error;
	char memory[MEMORY_BYTES];
};

struct spool *
spool_new(size_t key_max)
{
	const size_t largest = ENTRY_HEAD + key_max + END_MARK;
	struct spool *s = allocated(calloc(1, sizeof(*s)));

	ASSERT(key_max <= KEY_BYTES_MAX);
	s->block_size = largest > BATCH_BYTES ? largest : BATCH_BYTES;
	s->memory_blocks = MEMORY_BYTES / s->block_size;
	s->fd = -1;
	(void)pthread_mutex_init(&s->lock, NULL);
	(void)pthread_cond_init(&s->filled, NULL);
	(void)pthread_cond_init(&s->drained, NULL);
	return s;
}

void
spool_free(struct spool **s)
{
	if ((*s)->fd >= 0)
		(void)close((*s)->fd);
	(void)pthread_cond_destroy(&(*s)->drained);
	(void)pthread_cond_destroy(&(*s)->filled);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}

const char *
spool_directory(void)
{
	const char *directory = getenv("TMPDIR");

	return directory != NULL && directory[0] != '\0' ? directory : "/tmp";
}

static void
abort_locked(struct spool *s, int error)
{
	s->error = s->aborted ? s->error : error;
	s->aborted = true;
	(void)pthread_cond_broadcast(&s->filled);
	(void)pthread_cond_broadcast(&s->drained);
}

int
spool_open_file(void)
{
	return spool_open_file_in(spool_directory());
}

int
spool_open_file_in(const char *directory)
{
	char *path;
	int fd;

	if (asprintf(&path, "%s/ringctl-XXXXXX", directory) < 0)
		return -1;
	if ((fd = mkostemp(path, O_CLOEXEC)) >= 0)
		(void)unlink(path);
	free(path);
	return fd;
}

static off_t
top_offset(const struct spool *s)
{
	return (off_t)((s->height - s->memory_blocks) * s->block_size);
}

static bool
store_top(struct spool *s)
{
	if (s->height < s->memory_blocks) {
		memcpy(s->memory + s->height * s->block_size, s->block, s->block_size);
		return true;
	}
	if (s->fd < 0 && (s->fd = spool_open_file()) < 0)
		return false;
	errno = ENOSPC; /* a short write sets none */
	return pwrite(s->fd, s->block, s->block_size, top_offset(s)) == (ssize_t)s->block_size;
}

static bool
load_top(const struct spool *s, char block[PACKED_MAX])
{
	if (s->height < s->memory_blocks) {
		memcpy(block, s->memory + s->height * s->block_size, s->block_size);
		return true;
	}
	errno = EIO;
	return pread(s->fd, block, s->block_size, top_offset(s)) == (ssize_t)s->block_size;
}

static bool
push_block(struct spool *s)
{
	bool ok;

	memset(s->block + s->used, 0, END_MARK);
	s->used = s->count = 0;
	(void)pthread_mutex_lock(&s->lock);
	if (store_top(s))
		s->height++;
	else
		abort_locked(s, errno);
	ok = !s->aborted;
	(void)pthread_cond_signal(&s->filled);
	(void)pthread_mutex_unlock(&s->lock);
	return ok;
}

bool
spool_add(struct spool *s, const struct listed_key *key)
{
	const uint32_t size = (uint32_t)(ENTRY_HEAD + key->key.len);
	const bool is_full = s->count == BATCH_KEYS || s->used + size + END_MARK > BATCH_BYTES;
	char *p;

	ASSERT(size + END_MARK <= s->block_size);
	if (is_full && s->count > 0 && !push_block(s))
		return false;
	p = mempcpy(s->block + s->used, &size, sizeof(size));
	p = mempcpy(p, &key->cas, sizeof(key->cas));
	p = mempcpy(p, &key->expires, sizeof(key->expires));
	memcpy(p, key->key.ptr, key->key.len);
	s->used += size;
	s->count++;
	return true;
}

bool
spool_await_demand(struct spool *s)
{
	bool ok;

	(void)pthread_mutex_lock(&s->lock);
	while (!s->aborted && s->height >= DEMAND_BLOCKS)
		(void)pthread_cond_wait(&s->drained, &s->lock);
	ok = !s->aborted;
	(void)pthread_mutex_unlock(&s->lock);
	return ok;
}

void
spool_finish(struct spool *s)
{
	if (s->count > 0)
		(void)push_block(s);
	(void)pthread_mutex_lock(&s->lock);
	s->finished = true;
	(void)pthread_cond_broadcast(&s->filled);
	(void)pthread_mutex_unlock(&s->lock);
}

static void
unpack(struct key_batch *batch)
{
	const char *p = batch->packed;
	uint32_t size;

	batch->count = 0;
	for (memcpy(&size, p, sizeof(size)); size != 0; memcpy(&size, p, sizeof(size))) {
		struct listed_key *key = &batch->keys[batch->count++];

		memcpy(&key->cas, p + sizeof(size), sizeof(key->cas));
		memcpy(&key->expires, p + sizeof(size) + sizeof(key->cas), sizeof(key->expires));
		key->key = slice_of(p + ENTRY_HEAD, size - ENTRY_HEAD);
		p += size;
	}
}

bool
spool_take(struct spool *s, struct key_batch *batch)
{
	bool found;

	(void)pthread_mutex_lock(&s->lock);
	while (!s->aborted && !s->finished && s->height == 0)
		(void)pthread_cond_wait(&s->filled, &s->lock);
	found = !s->aborted && s->height > 0;
	s->height -= found;
	if (found && !(found = load_top(s, batch->packed)))
		abort_locked(s, errno);
	(void)pthread_cond_signal(&s->drained);
	(void)pthread_mutex_unlock(&s->lock);
	if (found)
		unpack(batch);
	return found;
}

void
spool_abort(struct spool *s)
{
	(void)pthread_mutex_lock(&s->lock);
	abort_locked(s, 0);
	(void)pthread_mutex_unlock(&s->lock);
}

bool
spool_is_aborted(struct spool *s)
{
	bool aborted;

	(void)pthread_mutex_lock(&s->lock);
	aborted = s->aborted;
	(void)pthread_mutex_unlock(&s->lock);
	return aborted;
}

int
spool_error(struct spool *s)
{
	int error;

	(void)pthread_mutex_lock(&s->lock);
	error = s->error;
	(void)pthread_mutex_unlock(&s->lock);
	return error;
}

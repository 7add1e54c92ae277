/* ringctl/verify/piles.c: see piles.h. Each block in the file begins with the place of the one below it. */
#include "ringctl/verify/piles.h"

#include <errno.h>
#include <pthread.h>
#include <unistd.h>

#include "ringctl/buffer.h"
#include "ringctl/upstream/spool.h"

struct place {
	uint64_t offset, len; /* a length of 0: nowhere */
};

struct pile {
	pthread_mutex_t lock; /* guards the pile; taken before the file's */
	struct buffer block;  /* empty, or room for a place and then records */
	struct place top;
};

struct piles {
	size_t block_bytes;
	unsigned count;
	pthread_mutex_t lock; /* guards FD and END */
	int fd;
	uint64_t end;
	struct pile piles[];
};

struct piles *
piles_new(unsigned count, size_t block_bytes)
{
	struct piles *p = allocated(calloc(1, sizeof(*p) + count * sizeof(*p->piles)));

	p->block_bytes = block_bytes;
	p->count = count;
	p->fd = -1;
	(void)pthread_mutex_init(&p->lock, NULL);
	for (unsigned i = 0; i < count; i++)
		(void)pthread_mutex_init(&p->piles[i].lock, NULL);
	return p;
}

void
piles_free(struct piles **p)
{
	for (unsigned i = 0; i < (*p)->count; i++) {
		buffer_fini(&(*p)->piles[i].block);
		(void)pthread_mutex_destroy(&(*p)->piles[i].lock);
	}
	if ((*p)->fd >= 0)
		(void)close((*p)->fd);
	(void)pthread_mutex_destroy(&(*p)->lock);
	free(*p);
	*p = NULL;
}

_Noreturn static void
fail(void)
{
	die(STATUS_REFUSED,
	    "cannot keep the list of keys in %s: %s; set TMPDIR to another directory",
	    spool_directory(), strerror(errno));
}

static void
store_block(struct piles *p, struct pile *pile)
{
	struct place place = {.len = pile->block.len};
	int fd;

	(void)pthread_mutex_lock(&p->lock);
	if (p->fd < 0 && (p->fd = spool_open_file()) < 0)
		fail();
	fd = p->fd;
	place.offset = p->end;
	p->end += place.len;
	(void)pthread_mutex_unlock(&p->lock);
	memcpy(pile->block.data, &pile->top, sizeof(pile->top));
	errno = ENOSPC; /* a short write sets none */
	if (pwrite(fd, pile->block.data, pile->block.len, (off_t)place.offset) !=
	    (ssize_t)place.len)
		fail();
	pile->top = place;
	buffer_reset(&pile->block, 2 * p->block_bytes);
}

void
piles_add(struct piles *p, unsigned number, const struct slice *parts, size_t count)
{
	struct pile *pile = &p->piles[number];
	size_t len = 0;

	ASSERT(number < p->count);
	for (size_t i = 0; i < count; i++)
		len += parts[i].len;
	(void)pthread_mutex_lock(&pile->lock);
	if (pile->block.len > 0 && pile->block.len + len > p->block_bytes)
		store_block(p, pile);
	if (pile->block.len == 0)
		buffer_put(&pile->block, &pile->top, sizeof(pile->top));
	for (size_t i = 0; i < count; i++)
		buffer_put(&pile->block, parts[i].ptr, parts[i].len);
	(void)pthread_mutex_unlock(&pile->lock);
}

bool
piles_take(struct piles *p, unsigned number, struct buffer *to)
{
	struct pile *pile = &p->piles[number];
	const size_t len = (size_t)pile->top.len;

	if (pile->block.len == 0 && len > 0) {
		errno = EIO;
		if (pread(p->fd, buffer_reserve(&pile->block, len), len, (off_t)pile->top.offset) !=
		    (ssize_t)len)
			fail();
		pile->block.len = len;
		memcpy(&pile->top, pile->block.data, sizeof(pile->top));
	}
	if (pile->block.len == 0)
		return false;
	buffer_put(to, pile->block.data + sizeof(pile->top), pile->block.len - sizeof(pile->top));
	buffer_fini(&pile->block);
	return true;
}

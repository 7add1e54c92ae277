/* server/exec/moment/spill.c: see spill.h.
 *
 * Records are collected in blocks. The file is a stack of blocks, each followed by a trailer, so it
 * shrinks as the client reads. The thread frees the spill, because a worker cannot wait for a thread
 * that may hang in the disk.
 */
#include "server/exec/moment/spill.h"

#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/statvfs.h>
#include <time.h>

#include "base/lock.h"
#include "base/replace_file.h"
#include "server/journal/bell.h"

#define BLOCK_BYTES  ((size_t)64 << 10)
#define FRESH_BYTES  ((size_t)4 << 20) /* more go to the file */
#define LOADED_BYTES ((size_t)2 << 20) /* are read ahead */
#define CHECK_US     100000u           /* between two looks at the free space */

/* Above half of the memory, a writer rests so long for each byte, and at most for REST_BYTES. */
#define REST_NS    8u
#define REST_BYTES ((size_t)1 << 20)

/* The journal keeps a tenth of the disk, up to this size. */
#define DISK_RESERVE_MAX (UINT64_C(2) << 30)

struct block {
	struct block *next;
	struct buffer records;
};

struct trailer {
	size_t len;
	uint64_t nonce;
};

struct blocks {
	struct block *top;
	size_t bytes;
};

struct spill {
	struct lock lock;
	struct blocks fresh GUARDED_BY(lock), loaded GUARDED_BY(lock);
	size_t unread GUARDED_BY(lock); /* bytes, wherever they are */
	size_t largest GUARDED_BY(lock);
	bool has_failed GUARDED_BY(lock), is_over GUARDED_BY(lock);

	/* NULL = none. The owner frees it, because OpenSSL may shut down before the thread ends. */
	EVP_CIPHER_CTX *cipher GUARDED_BY(lock);

	struct bell bell;
	bool encrypts;
	size_t memory_max;

	/* The thread's. */
	int fd; /* -1 = none */
	off_t file_size;
	uint64_t last_nonce;
	char directory[PATH_MAX];
};

/* ---------------------------------------------------------------- blocks */

/* Takes RECORDS over, unless memory is out. */
static bool
push(struct blocks *all, struct buffer *records)
{
	struct block *b = records->failed ? NULL : malloc(sizeof(*b));

	if (b == NULL)
		return false;
	*b = (struct block){all->top, *records};
	all->top = b;
	all->bytes += records->len;
	*records = (struct buffer){0};
	return true;
}

static bool
pop(struct blocks *all, struct buffer *records)
{
	struct block *b = all->top;

	if (b == NULL)
		return false;
	ASSERT(records->data == NULL && all->bytes >= b->records.len);
	*records = b->records;
	all->top = b->next;
	all->bytes -= records->len;
	free(b);
	return true;
}

/* ---------------------------------------------------------------- the thread */

static bool
disk_has_room(const struct spill *s, size_t bytes)
{
	struct statvfs disk;
	uint64_t reserve;

	if (fstatvfs(s->fd, &disk) != 0)
		return false;
	reserve = MIN((uint64_t)disk.f_blocks * disk.f_frsize / 10, DISK_RESERVE_MAX);
	return (uint64_t)disk.f_bavail * disk.f_frsize >= reserve + bytes;
}

static bool
open_file(struct spill *s)
{
	if (s->fd < 0)
		s->fd = open_unnamed_file(s->directory);
	return s->fd >= 0;
}

static bool
write_last(struct spill *s, const char *bytes, size_t len)
{
	for (size_t done = 0; done < len;) {
		const ssize_t n = pwrite(s->fd, bytes + done, len - done, s->file_size);

		if (n <= 0)
			return false;
		done += (size_t)n;
		s->file_size += n;
	}
	return true;
}

static bool
read_last(struct spill *s, char *bytes, size_t len)
{
	s->file_size -= (off_t)len;
	for (size_t done = 0; done < len;) {
		const ssize_t n =
		    pread(s->fd, bytes + done, len - done, s->file_size + (off_t)done);

		if (n <= 0)
			return false;
		done += (size_t)n;
	}
	return true;
}

/* Encrypts or decrypts RECORDS, which is the same in counter mode. */
static bool
apply_cipher(struct spill *s, struct buffer *records, uint64_t nonce)
{
	const uint64_t iv[2] = {nonce, 0};
	bool is_good = true;

	for (size_t at = 0; s->encrypts && is_good && at < records->len; at += BLOCK_BYTES) {
		unsigned char *bytes = (unsigned char *)records->data + at;
		int len = (int)MIN(records->len - at, BLOCK_BYTES);

		lock_take(&s->lock);
		is_good = s->cipher != NULL;
		if (is_good && at == 0)
			is_good = EVP_EncryptInit_ex(
				      s->cipher, NULL, NULL, NULL, (const unsigned char *)iv) == 1;
		is_good = is_good && EVP_EncryptUpdate(s->cipher, bytes, &len, bytes, len) == 1;
		lock_release(&s->lock);
	}
	return is_good;
}

static bool
write_block(struct spill *s)
{
	struct trailer trailer = {.nonce = ++s->last_nonce};
	struct buffer records = {0};
	bool is_written = true;

	lock_take(&s->lock);
	(void)pop(&s->fresh, &records);
	lock_release(&s->lock);
	trailer.len = records.len;
	if (records.len > 0)
		is_written = apply_cipher(s, &records, trailer.nonce) &&
		    write_last(s, records.data, records.len) &&
		    write_last(s, (const char *)&trailer, sizeof(trailer));
	buffer_fini(&records);
	return is_written;
}

static bool
read_block(struct spill *s)
{
	struct buffer records = {0};
	struct trailer trailer = {0};
	bool is_read;

	if (!read_last(s, (char *)&trailer, sizeof(trailer)) || trailer.len > (size_t)s->file_size)
		return false;
	is_read = buffer_extend(&records, trailer.len) != NULL &&
	    read_last(s, records.data, records.len) && ftruncate(s->fd, s->file_size) == 0 &&
	    apply_cipher(s, &records, trailer.nonce);
	lock_take(&s->lock);
	is_read = is_read && push(&s->loaded, &records);
	lock_release(&s->lock);
	buffer_fini(&records);
	return is_read;
}

/* Moves a block, or waits. False if S has failed or is over. */
static bool
step(struct spill *s)
{
	size_t fresh, loaded;
	bool ends;

	lock_take(&s->lock);
	fresh = s->fresh.bytes;
	loaded = s->loaded.bytes;
	ends = s->has_failed || s->is_over;
	lock_release(&s->lock);
	if (ends)
		return false;
	if (s->file_size > 0 && loaded < LOADED_BYTES)
		return read_block(s);
	if (fresh > FRESH_BYTES && open_file(s) && disk_has_room(s, fresh))
		return write_block(s);
	if (s->file_size > 0 && !disk_has_room(s, 0))
		return false;
	bell_wait(&s->bell, CHECK_US);
	return true;
}

/* From here on, no other thread touches the blocks. Returns whether the owner has left. */
static bool
give_up(struct spill *s)
{
	bool is_over;

	lock_take(&s->lock);
	s->has_failed = true;
	is_over = s->is_over;
	lock_release(&s->lock);
	return is_over;
}

static void *
spill_main(void *spill)
{
	struct buffer records = {0};
	struct spill *s = spill;

	(void)pthread_setname_np(pthread_self(), "backup spill");
	while (step(s))
		continue;
	(void)give_up(s);
	while (pop(&s->fresh, &records) || pop(&s->loaded, &records))
		buffer_fini(&records);
	if (s->fd >= 0)
		(void)close(s->fd);
	while (!give_up(s))
		bell_wait(&s->bell, CHECK_US);
	lock_fini(&s->lock);
	free(s);
	return NULL;
}

/* ---------------------------------------------------------------- the interface */

/* Its key is random, and stays in memory. NULL on failure. */
static EVP_CIPHER_CTX *
cipher_new(void)
{
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	unsigned char key[32];

	if (cipher != NULL && getrandom(key, sizeof(key), 0) == (ssize_t)sizeof(key) &&
	    EVP_EncryptInit_ex(cipher, EVP_aes_256_ctr(), NULL, key, NULL) == 1)
		return cipher;
	EVP_CIPHER_CTX_free(cipher);
	return NULL;
}

struct spill *
spill_new(const char *directory, size_t memory_max, bool encrypts) NO_LOCK_ANALYSIS
{
	struct spill *s = calloc(1, sizeof(*s));
	pthread_t thread;

	if (s == NULL)
		return NULL;
	lock_init(&s->lock, LOCK_SPILL);
	s->memory_max = memory_max;
	s->fd = -1;
	(void)snprintf(s->directory, sizeof(s->directory), "%s", directory);
	s->encrypts = encrypts;
	s->cipher = encrypts ? cipher_new() : NULL;
	if ((encrypts && s->cipher == NULL) || pthread_create(&thread, NULL, spill_main, s) != 0) {
		EVP_CIPHER_CTX_free(s->cipher);
		free(s);
		return NULL;
	}
	(void)pthread_detach(thread);
	return s;
}

void
spill_free(struct spill **spill)
{
	struct spill *s = *spill;

	if (s == NULL)
		return;
	lock_take(&s->lock);
	s->is_over = true;
	EVP_CIPHER_CTX_free(s->cipher);
	s->cipher = NULL;
	bell_ring(&s->bell);
	lock_release(&s->lock);
	*spill = NULL;
}

/* Appends RECORD to the last block, if that has room. */
static bool
append(struct spill *s, struct slice record)
{
	struct block *b;
	bool fits;

	lock_take(&s->lock);
	b = s->has_failed ? NULL : s->fresh.top;
	fits = b != NULL && record.len <= b->records.capacity - b->records.len;
	if (fits) {
		buffer_append(&b->records, record);
		s->fresh.bytes += record.len;
		s->unread += record.len;
	}
	lock_release(&s->lock);
	return fits;
}

/* A flush or a huge key is copied faster than any disk writes. The rest does not depend on the disk,
 * which may hang. */
static void
let_disk_catch_up(size_t added)
{
	const size_t bytes = MIN(MAX(added, BLOCK_BYTES), REST_BYTES);

	(void)nanosleep(&(struct timespec){.tv_nsec = (long)(bytes * REST_NS)}, NULL);
}

/* Frees RECORDS in any case. */
static bool
add_block(struct spill *s, struct buffer *records)
{
	const size_t len = records->len;
	bool is_added, is_ahead;

	lock_take(&s->lock);
	s->unread += len;
	s->largest = MAX(s->largest, len);
	is_added = !s->has_failed && s->fresh.bytes + len <= s->memory_max + s->largest &&
	    push(&s->fresh, records);
	s->has_failed = !is_added;
	if (!is_added || s->fresh.bytes > FRESH_BYTES)
		bell_ring(&s->bell);
	is_ahead = is_added && s->fresh.bytes > s->memory_max / 2;
	lock_release(&s->lock);
	buffer_fini(records);
	if (is_ahead)
		let_disk_catch_up(len);
	return is_added;
}

bool
spill_add(struct spill *s, struct slice record)
{
	struct buffer block = {0};

	if (append(s, record))
		return true;
	(void)buffer_extend(&block, BLOCK_BYTES);
	block.len = 0;
	buffer_append(&block, record);
	return add_block(s, &block);
}

bool
spill_move(struct spill *s, struct buffer *record)
{
	bool is_added;

	if (record->failed || record->len > BLOCK_BYTES / 2)
		return add_block(s, record);
	is_added = spill_add(s, buffer_bytes(record));
	buffer_fini(record);
	return is_added;
}

enum spill_result
spill_take(struct spill *s, struct buffer *records)
{
	enum spill_result result = SPILL_TAKEN;

	ASSERT(records->len == 0);
	lock_take(&s->lock);
	if (s->has_failed)
		result = SPILL_FAILED;
	else if (pop(&s->loaded, records))
		bell_ring(&s->bell);
	else if (!pop(&s->fresh, records))
		result = s->unread > 0 ? SPILL_ON_DISK : SPILL_EMPTY;
	s->unread -= records->len;
	lock_release(&s->lock);
	return result;
}

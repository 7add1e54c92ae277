/* ringctl/backup/staging.c: see staging.h. An item is a struct head, its key and its value. */
#include "ringctl/backup/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <stdio.h>

#include "ringctl/buffer.h"
#include "ringctl/progress.h"
#include "ringctl/upstream/spool.h"

#define WRITE_BYTES ((size_t)256 << 10)
#define HOLE_BYTES  (UINT64_C(16) << 20)

struct head {
	uint64_t value_len;
	uint32_t key_len, flags, expiry;
	uint16_t ms;
	uint8_t type, marks;
};

struct staged_batch {
	_Alignas(64) struct buffer bytes;
	uint64_t items;
};

struct staging {
	const struct walk *consumer;
	char *directory;
	const char *advice;
	pthread_mutex_t lock; /* guards the next two */
	FILE *file;
	uint64_t items;
	struct staged_batch batches[WALK_LANES];
};

_Noreturn static void
fail(const struct staging *s, const char *verb)
{
	die(STATUS_REFUSED, "cannot %s the temporary file of --consistent in %s: %s; %s%s", verb,
	    s->directory, strerror(errno), s->consumer->outcome, s->advice);
}

struct staging *
staging_new(const struct walk *consumer, const char *beside)
{
	struct staging *s = allocated(aligned_alloc(_Alignof(struct staging), sizeof(*s)));
	int fd;

	*s =
	    (struct staging){.consumer = consumer, .advice = "", .lock = PTHREAD_MUTEX_INITIALIZER};
	if (beside != NULL) {
		char *path = allocated(strdup(beside));

		s->directory = allocated(strdup(dirname(path)));
		free(path);
	} else {
		s->directory = allocated(strdup(spool_directory()));
		s->advice = ". Set TMPDIR to a directory with room for all items";
	}
	if ((fd = spool_open_file_in(s->directory)) < 0 || (s->file = fdopen(fd, "w+")) == NULL)
		fail(s, "create");
	return s;
}

void
staging_free(struct staging **staging)
{
	struct staging *s = *staging;

	if (s == NULL)
		return;
	(void)fclose(s->file);
	free(s->directory);
	free(s);
	*staging = NULL;
}

/* ---------------------------------------------------------------- writing */

static void
write_bytes(const struct staging *s, struct slice bytes)
{
	if (bytes.len > 0 && fwrite(bytes.ptr, bytes.len, 1, s->file) != 1)
		fail(s, "write");
}

/* TAIL is the rest of the last item. */
static void
write_batch(struct staging *s, struct staged_batch *batch, struct slice tail)
{
	(void)pthread_mutex_lock(&s->lock);
	write_bytes(s, buffer_bytes(&batch->bytes));
	write_bytes(s, tail);
	s->items += batch->items;
	(void)pthread_mutex_unlock(&s->lock);
	progress_add(
	    batch->items, batch->bytes.len + tail.len - batch->items * sizeof(struct head));
	batch->bytes.len = batch->items = 0;
}

void
staging_add(struct staging *s, unsigned lane, const struct logfile_record *item)
{
	struct staged_batch *batch = &s->batches[lane];
	const struct head head = {.value_len = item->value.len,
	    .key_len = (uint32_t)item->key.len,
	    .flags = item->flags,
	    .expiry = item->expiry,
	    .ms = item->ms,
	    .type = item->type,
	    .marks = item->marks};

	ASSERT(lane < WALK_LANES && item->kind == LOGFILE_PUT && !item->in_parts);
	buffer_put(&batch->bytes, &head, sizeof(head));
	buffer_put(&batch->bytes, item->key.ptr, item->key.len);
	batch->items++;
	if (batch->bytes.len + item->value.len < WRITE_BYTES)
		buffer_put(&batch->bytes, item->value.ptr, item->value.len);
	else
		write_batch(s, batch, item->value);
}

void
staging_end_lane(struct staging *s, unsigned lane)
{
	write_batch(s, &s->batches[lane], SLICE_LITERAL(""));
	buffer_fini(&s->batches[lane].bytes);
}

/* ---------------------------------------------------------------- reading */

static void
read_bytes(const struct staging *s, void *to, size_t n)
{
	errno = EIO;
	if (fread(to, 1, n, s->file) != n)
		fail(s, "read");
}

/* The key and the value of the result are in BYTES. */
static struct logfile_record
read_item(const struct staging *s, struct buffer *bytes)
{
	struct head head;
	char *key;

	read_bytes(s, &head, sizeof(head));
	buffer_reset(bytes, LOGFILE_PAYLOAD_MAX);
	key = buffer_reserve(bytes, head.key_len + head.value_len);
	read_bytes(s, key, head.key_len + head.value_len);
	return (struct logfile_record){.kind = LOGFILE_PUT,
	    .cause = LOGFILE_BY_SNAPSHOT,
	    .key = slice_of(key, head.key_len),
	    .value = slice_of(key + head.key_len, head.value_len),
	    .flags = head.flags,
	    .expiry = head.expiry,
	    .ms = head.ms,
	    .type = head.type,
	    .marks = head.marks};
}

void
staging_replay(struct staging *s)
{
	const struct walk *consumer = s->consumer;
	uint64_t position = 0, freed = 0;
	struct buffer bytes = {0};

	if (fflush(s->file) != 0 || fseeko(s->file, 0, SEEK_SET) != 0)
		fail(s, "write");
	if (consumer->begin != NULL)
		consumer->begin(consumer->context, s->items);
	for (uint64_t i = 0; i < s->items; i++) {
		const struct logfile_record item = read_item(s, &bytes);

		position += sizeof(struct head) + item.key.len + item.value.len;
		for (; position - freed >= HOLE_BYTES; freed += HOLE_BYTES)
			(void)fallocate(fileno(s->file), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
			    (off_t)freed, (off_t)HOLE_BYTES);
		walk_visit_record(consumer, 0, &item);
	}
	if (consumer->end_lane != NULL)
		consumer->end_lane(consumer->context, 0);
	buffer_fini(&bytes);
}

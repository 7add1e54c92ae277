/* t/fuzz/fuzz_journal.c: any bytes as a journal, which must load, and then load the same again.
 * Its timeline must be readable too.
 *
 * Random bytes never pass a checksum, so the input is a script. Each step is an order byte, a length
 * byte and that many bytes. The order says whether these become a segment's head, a block's head, a
 * block's records, or go into the file as they are. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "cluster/agreement/note.h"
#include "server/journal/timeline/timeline.h"
#include "t/journal/rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum order { RECORDS, STAMP, SEGMENT, RAW, ORDERS };

#define LOG_ID       7u
#define SEGMENTS_MAX 20u

struct script {
	struct journal_disk *disk;
	int fd;
	uint64_t place;
	struct logfile_block block;
};

static void
append(struct script *s, struct slice head, struct slice body)
{
	ASSERT(s->disk->write(s->disk, s->fd, head, body, place_offset(s->place)) == 0);
	s->place += head.len + body.len;
}

static uint64_t
take_number(struct slice *bytes, size_t n)
{
	uint64_t number = 0;

	for (; n > 0 && bytes->len > 0; n--, slice_advance(bytes, 1))
		number = number << 8 | (uint8_t)*bytes->ptr;
	return number;
}

/* Without bytes, the segment continues the one before it. */
static void
begin_segment(struct script *s, struct slice bytes)
{
	const uint32_t number = place_segment(s->place) + 1 + (uint32_t)take_number(&bytes, 1) % 2;
	struct logfile_head head = {
	    .purpose = LOGFILE_JOURNAL, .id = LOG_ID, .position = place_of(number, 0)};
	char encoded[LOGFILE_HEAD];

	head.previous = s->place ^ take_number(&bytes, 5);
	head.flags = (uint8_t)take_number(&bytes, 1);
	head.time = s->disk->wall(s->disk) ^ (uint32_t)take_number(&bytes, 4);
	head.wall = s->disk->wall(s->disk) ^ (uint32_t)take_number(&bytes, 4);
	head.items = take_number(&bytes, 8);
	head.bytes = take_number(&bytes, 8);
	head.ceiling = take_number(&bytes, 8);
	if (s->fd >= 0)
		s->disk->close(s->disk, s->fd);
	s->fd = s->disk->create(s->disk, number);
	s->place = head.position;
	logfile_head_encode(encoded, &head);
	append(s, slice_of(encoded, sizeof(encoded)), slice_of(NULL, 0));
}

static void
set_stamp(struct logfile_block *block, struct slice bytes)
{
	block->flags = (uint8_t)take_number(&bytes, 1);
	block->synced = take_number(&bytes, 5);
	block->base = (uint32_t)take_number(&bytes, 4);
	block->time = (uint32_t)take_number(&bytes, 4);
	block->wall = (uint32_t)take_number(&bytes, 4);
	block->flush_at = (uint32_t)take_number(&bytes, 4);
	block->flushed = take_number(&bytes, 8);
	block->ceiling = take_number(&bytes, 8);
}

static void
append_block(struct script *s, struct slice records)
{
	char head[LOGFILE_BLOCK_HEAD];

	s->block.position = s->place;
	s->block.payload = records;
	logfile_block_seal(head, &s->block, LOG_ID);
	append(s, slice_of(head, sizeof(head)), records);
}

static void
write_log(struct journal_disk *disk, struct slice input)
{
	struct script s = {.disk = disk, .fd = -1};

	begin_segment(&s, slice_of(NULL, 0));
	while (input.len >= 2) {
		const enum order order = (enum order)(take_number(&input, 1) % ORDERS);
		const size_t wanted = take_number(&input, 1);
		const struct slice bytes =
		    slice_of(input.ptr, wanted < input.len ? wanted : input.len);

		slice_advance(&input, bytes.len);
		if (order == RECORDS)
			append_block(&s, bytes);
		else if (order == STAMP)
			set_stamp(&s.block, bytes);
		else if (order == RAW)
			append(&s, bytes, slice_of(NULL, 0));
		else if (place_segment(s.place) < SEGMENTS_MAX)
			begin_segment(&s, bytes);
	}
	disk->close(disk, s.fd);
}

static void
add_item(void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	(void)key;
	(void)slab_class;
	*(uint64_t *)context += 1 + view->version + view->size + view->flags;
}

static uint64_t
digest(struct store *st)
{
	uint64_t cursor = 0, sum = 0;

	store_check(st);
	while (store_walk(st, &cursor, add_item, &sum))
		;
	return sum;
}

struct real_copy {
	struct journal_disk *disk;
	char directory[32];
	bool removes;
};

static int
export_segment(void *context, uint32_t number)
{
	const struct real_copy *e = context;
	char path[64], bytes[4096];
	uint64_t size;
	int from, to;
	ssize_t n;

	(void)snprintf(path, sizeof(path), "%s/" SEGMENT_NAME, e->directory, number);
	if (e->removes)
		return unlink(path);
	from = e->disk->open(e->disk, number, &size);
	to = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	for (uint64_t at = 0; (n = e->disk->read(e->disk, from, bytes, sizeof(bytes), at)) > 0;
	     at += (uint64_t)n)
		ASSERT(write(to, bytes, (size_t)n) == n);
	e->disk->close(e->disk, from);
	return close(to);
}

static void
decode_note(void *context, const struct timeline_note *note)
{
	(void)node_note_decode(context, note->bytes);
}

static bool
ignore_progress(void *context UNUSED, uint64_t done, uint64_t total)
{
	ASSERT(done <= total);
	return true;
}

/* A timeline needs real files. */
static void
rewind_to_first_flush(struct journal_disk *disk)
{
	static struct node_note note;
	const struct timeline_observer observer = {decode_note, ignore_progress, &note};
	struct real_copy e = {.disk = disk, .directory = "/tmp/ringcache-fuzz-XXXXXX"};
	struct journal_salvage salvage;
	char error[JOURNAL_ERROR_MAX];
	struct timeline_spans spans = {0};
	struct timeline t;
	struct slice key;

	ASSERT(mkdtemp(e.directory) != NULL && disk->list(disk, export_segment, &e) == 0);
	ASSERT(timeline_init(&t, e.directory, error));
	e.removes = true;
	ASSERT(disk->list(disk, export_segment, &e) == 0 && rmdir(e.directory) == 0);
	ASSERT(timeline_scan(&t, &observer));
	ASSERT(t.point_count == 0 || timeline_find_spans(&t, 0, &observer, &spans));
	free(spans.all);
	if (t.flush_count > 0 &&
	    timeline_load(
		&t, timeline_whole_cut(&t, t.flushes[0].cut, &key), &observer, &salvage, error))
		store_free(&salvage.store);
	timeline_fini(&t);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct rig rig;
	const struct slice input = slice_of((const char *)data, size);
	struct logfile_head head;
	uint64_t first;

	(void)logfile_head_decode(&head, input);
	rig_init(&rig, 1);
	write_log(&rig.disk.calls, input);
	rewind_to_first_flush(&rig.disk.calls);
	rig_start(&rig);
	first = digest(rig.store);
	rig_restart(&rig, RIG_STOP);
	ASSERT(digest(rig.store) == first);
	rig_fini(&rig);
	return 0;
}

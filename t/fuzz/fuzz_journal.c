/* t/fuzz/fuzz_journal.c: any bytes as a journal, which must load, and then load the same again.
 *
 * Random bytes never pass a checksum, so the input is a script. Each step is an order byte, a length
 * byte and that many bytes. The order says whether these become a segment's head, a block's head, a
 * block's records, or go into the file as they are. */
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
	rig_start(&rig);
	first = digest(rig.store);
	rig_restart(&rig, RIG_STOP);
	ASSERT(digest(rig.store) == first);
	rig_fini(&rig);
	return 0;
}

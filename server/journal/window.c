/* server/journal/window.c: see window.h. */
#include "server/journal/window.h"

#include <sys/mman.h>
#include <sys/param.h>

#include "server/journal/impl.h"

#define STEP       LOGFILE_RECORD_HEAD /* at most one record begins in so many bytes */
#define NO_LANE    0xff
#define BLOCKS_MAX 4096u
#define READ_PART  ((size_t)128 << 10)
#define SORT_TASKS ((size_t)4 * CREW_MAX)

/* An edit of a few bytes can split a full leaf, so its record weighs this much more per byte. */
#define EDIT_WEIGHT 32u

/* Lanes per thread. A thread that is done early takes another lane. */
#define LANES_EACH 4u

static size_t
mapped_size(size_t room)
{
	return BLOCKS_MAX * sizeof(struct window_block) + room + 2 * (room / STEP + 1);
}

/* See reader_fini for why this avoids malloc. */
bool
window_init(struct log_window *w, struct store *st, struct crew *crew, size_t room)
{
	void *all = mmap(
	    NULL, mapped_size(room), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (all == MAP_FAILED)
		return false;
	*w =
	    (struct log_window){.store = st, .crew = crew, .lanes = 1, .room = room, .blocks = all};
	w->bytes = (char *)(w->blocks + BLOCKS_MAX);
	w->lane_at = (uint8_t *)w->bytes + room;
	w->begin_at = w->lane_at + room / STEP + 1;
	while (w->lanes < MIN(LANES_EACH * crew_size(crew), WINDOW_LANES_MAX))
		w->lanes *= 2;
	return true;
}

void
window_fini(struct log_window *w)
{
	if (w->blocks != NULL)
		(void)munmap(w->blocks, mapped_size(w->room));
	w->blocks = NULL;
}

/* ---------------------------------------------------------------- sorting */

/* False if R concerns more than one key, or the flash file. Adds the weight of R to *WEIGHT. */
static bool
is_plain(const struct logfile_record *r, uint64_t *weight)
{
	struct logged_edit edit;

	if (r->kind == LOGFILE_NOTE)
		return r->value.len <= JOURNAL_NOTE_MAX;
	if (r->kind == LOGFILE_FLUSH)
		return r->flags == 0 && (r->cause != LOGFILE_BY_PEER || r->seqno == 0);
	if (r->key.len == 0)
		return r->kind == LOGFILE_COMMIT;
	if (r->type != LOGFILE_STRING) {
		if (r->in_parts && r->offset + r->value.len == r->size)
			*weight += r->size;
		if (r->kind == LOGFILE_EDITS)
			*weight += EDIT_WEIGHT * (LOGFILE_RECORD_HEAD + (uint64_t)r->value.len);
		return r->type != LOGFILE_STUB && (r->kind != LOGFILE_DEFERRED || r->version == 0);
	}
	if (r->kind != LOGFILE_DEFERRED || r->value.len < sizeof(edit))
		return true;
	memcpy(&edit, r->value.ptr, sizeof(edit));
	*weight += le32toh(edit.size);
	return le32toh(edit.offset) != EDIT_IS_MOVE;
}

/* Notes stay in order, in lane 0. The other records without a key have no effect. */
static bool
sort_records(const struct log_window *w, struct window_block *b)
{
	struct slice rest = b->block.payload;
	uint64_t weight = rest.len, seqno = 0;
	struct logfile_record r;

	while (rest.len > 0) {
		const size_t at = (size_t)(rest.ptr - w->bytes);

		if (logfile_record_decode(&r, &rest) != LOGFILE_OK || !is_plain(&r, &weight))
			return false;
		w->begin_at[at / STEP] = (uint8_t)(at % STEP);
		if (r.key.len > 0) {
			w->lane_at[at / STEP] =
			    (uint8_t)window_lane(w, store_key(w->store, r.key.ptr, r.key.len).hash);
			seqno = MAX(seqno, r.seqno);
		} else if (r.kind == LOGFILE_NOTE) {
			w->lane_at[at / STEP] = 0;
		}
	}
	b->weight = weight;
	b->seqno = seqno;
	return true;
}

static enum logfile_result
decode(const struct log_window *w, struct logfile_block *block, size_t at, size_t len, size_t *size)
{
	return logfile_block_decode(block, slice_of(w->bytes + at, len), w->reader->id,
	    place_of(w->number, w->first + (uint32_t)at), size);
}

static void
sort_blocks(void *context, size_t number, unsigned member)
{
	const struct log_window *w = context;
	const size_t tasks = MIN(w->count, SORT_TASKS);
	size_t size;

	(void)member;
	for (size_t i = w->count * number / tasks; i < w->count * (number + 1) / tasks; i++) {
		struct window_block *b = &w->blocks[i];

		memset(w->lane_at + b->at / STEP, NO_LANE, (b->at + b->size) / STEP - b->at / STEP);
		b->is_valid = decode(w, &b->block, b->at, b->size, &size) == LOGFILE_OK;
		b->is_plain = b->is_valid && sort_records(w, b);
	}
}

/* Lists the blocks from AT on, as far as their heads are valid and the window has them whole. */
static void
list_blocks(struct log_window *w, size_t at)
{
	struct logfile_block block;
	size_t size;

	while (w->count < BLOCKS_MAX && at + LOGFILE_BLOCK_HEAD <= w->have &&
	    decode(w, &block, at, LOGFILE_BLOCK_HEAD, &size) != LOGFILE_BAD &&
	    at + size <= w->have) {
		w->blocks[w->count++] =
		    (struct window_block){.at = (uint32_t)at, .size = (uint32_t)size};
		at += size;
	}
}

/* ---------------------------------------------------------------- reading */

static size_t
wanted_bytes(const struct log_window *w)
{
	return MIN(w->room, w->reader->end - w->first);
}

static void
read_part(void *context, size_t number, unsigned member)
{
	struct log_window *w = context;
	struct journal_disk *disk = w->reader->disk;
	const size_t at = w->have + number * READ_PART, n = MIN(READ_PART, wanted_bytes(w) - at);

	(void)member;
	if (disk->read(disk, w->reader->fd, w->bytes + at, n, w->first + at) != (ssize_t)n)
		store_relaxed(&w->has_failed, true);
}

/* After a failed read, the reader gets the rest of the segment. */
void
window_move(struct log_window *w, const struct reader *r, uint32_t offset)
{
	uint32_t kept = 0;

	w->reader = r;
	w->count = w->taken = 0;
	if (w->number != r->number)
		w->has_failed = false;
	else if (offset >= w->first && offset - w->first <= w->have)
		kept = w->have - (offset - w->first);
	if (w->has_failed || r->failed || offset >= r->end)
		return;
	list_blocks(w, w->have - kept);
	if (w->count == 0) {
		memmove(w->bytes, w->bytes + w->have - kept, kept);
		w->number = r->number;
		w->first = offset;
		w->have = kept;
		crew_run(w->crew, howmany(wanted_bytes(w) - kept, READ_PART), read_part, w);
		w->have = w->has_failed ? 0 : (uint32_t)wanted_bytes(w);
		list_blocks(w, 0);
	}
	crew_run(w->crew, MIN(w->count, SORT_TASKS), sort_blocks, w);
}

void
window_forget(struct log_window *w)
{
	struct journal_disk *disk = w->reader->disk;

	ASSERT(w->reader->fd >= 0 && w->reader->number == w->number);
	if (w->forgotten != place_of(w->number, w->first))
		disk->forget(disk, w->reader->fd, w->first);
	w->forgotten = place_of(w->number, w->first);
}

const struct window_block *
window_take(struct log_window *w, const struct reader *r, uint32_t offset)
{
	const struct window_block *b = &w->blocks[w->taken];

	if (w->taken == w->count || !b->is_valid ||
	    b->block.position != place_of(r->number, offset))
		return NULL;
	w->taken++;
	return b;
}

/* No record begins in the step that a block shares with the next one. */
unsigned
window_find(const struct log_window *w, unsigned lane, uint32_t *at, uint32_t end,
    const char **found, unsigned most)
{
	const uint8_t *next = w->lane_at + *at / STEP, *last = w->lane_at + end / STEP;
	unsigned n = 0;

	ASSERT(*at <= end && end <= w->have);
	for (; n < most && (next = memchr(next, (int)lane, (size_t)(last - next))) != NULL;
	     next++) {
		const size_t step = (size_t)(next - w->lane_at);

		found[n] = w->bytes + step * STEP + w->begin_at[step];
		__builtin_prefetch(found[n]);
		__builtin_prefetch(found[n++] + 64);
	}
	*at = next != NULL ? (uint32_t)(next - w->lane_at) * STEP : end;
	return n;
}

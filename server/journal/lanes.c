/* server/journal/lanes.c: see lanes.h. */
#include "server/journal/lanes.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/journal/window.h"
#include "slab/headroom/overdraft.h"

#define WINDOW_EACH ((size_t)2 << 20) /* bytes for each thread */
#define WINDOW_MAX  ((size_t)16 << 20)
#define WINDOW_PART 128u /* of the memory limit, at most */

struct lanes {
	struct crew *crew;
	struct log_window window;
	const struct window_block *last; /* that was read; NULL if the reader had to */

	/* The deferred blocks are these bytes of the window. */
	uint32_t begin, end;
	uint64_t weight, seqno;

	struct replay all[];
};

void
lanes_start(struct replay *r)
{
	struct crew *crew = r->journal->exists ? crew_new(r->store) : NULL;
	const size_t room = MIN(
	    MIN(WINDOW_EACH * crew_size(crew), WINDOW_MAX), store_limit(r->store) / WINDOW_PART);
	struct log_window window = {0};

	ASSERT(crew == NULL || r->journal->disk->amend == NULL);
	if (crew == NULL || !window_init(&window, r->store, crew, room) ||
	    (r->lanes = malloc(sizeof(*r->lanes) + window.lanes * sizeof(*r))) == NULL) {
		window_fini(&window);
		crew_free(&crew);
		return;
	}
	/* A lane uses only some of the buckets, so the index must not lag far behind a window. */
	store_expect(r->store, room / LOGFILE_RECORD_HEAD / 4);
	*r->lanes = (struct lanes){.crew = crew, .window = window};
	for (unsigned i = 0; i < window.lanes; i++)
		replay_init(&r->lanes->all[i], r->journal, r->ahead);
}

void
lanes_stop(struct replay *r)
{
	if (r->lanes == NULL)
		return;
	lanes_end_run(r);
	window_fini(&r->lanes->window);
	crew_free(&r->lanes->crew);
	free(r->lanes);
	r->lanes = NULL;
}

/* ---------------------------------------------------------------- the lanes */

static unsigned
count_of(const struct replay *r)
{
	return r->lanes != NULL ? r->lanes->window.lanes : 0;
}

static struct replay *
lane_at(const struct replay *r, size_t number)
{
	struct replay *lane = &r->lanes->all[number];

	lane->now = r->now;
	lane->is_ancient = r->is_ancient;
	lane->has_gap = r->has_gap;
	lane->has_flushed = r->has_flushed;
	lane->segment = r->segment;
	return lane;
}

struct replay *
lanes_choose(struct replay *r, uint64_t hash)
{
	return r->lanes != NULL ? lane_at(r, window_lane(&r->lanes->window, hash)) : r;
}

void
lanes_forget_abandoned(struct replay *r)
{
	uintptr_t string = 0, tree = 0;

	for (unsigned i = 0; i < count_of(r); i++) {
		string = MAX(string, r->lanes->all[i].string_begun);
		tree = MAX(tree, r->lanes->all[i].tree_begun);
	}
	for (unsigned i = 0; i < count_of(r) && (string != 0 || tree != 0); i++) {
		struct replay *lane = &r->lanes->all[i];

		if (lane->string_begun < string)
			store_abort(r->store, &lane->saved.pending);
		if (lane->tree_begun < tree)
			replay_end_draft(lane);
		lane->string_begun = lane->tree_begun = 0;
	}
}

void
lanes_end_run(struct replay *r)
{
	lanes_drain(r);
	for (unsigned i = 0; i < count_of(r); i++)
		replay_end_run(&r->lanes->all[i]);
}

/* ---------------------------------------------------------------- deferred blocks */

/* The records of the next batch are fetched while this one is replayed. */
static void
replay_lane(const struct replay *r, unsigned number)
{
	const struct lanes *l = r->lanes;
	const char *end = l->window.bytes + l->end, *found[REPLAY_BATCH];
	struct replay *lane = lane_at(r, number);
	uint32_t at = l->begin;
	unsigned count = window_find(&l->window, number, &at, l->end, found, REPLAY_BATCH);

	while (count > 0) {
		struct replay_batch batch;

		batch.count = 0;
		for (unsigned i = 0; i < count; i++) {
			struct slice bytes = slice_of(found[i], (size_t)(end - found[i]));

			ASSERT(replay_batch_add(lane, &batch, NULL, &bytes));
		}
		count = window_find(&l->window, number, &at, l->end, found, REPLAY_BATCH);
		replay_batch_apply(lane, &batch, false);
		crew_share();
	}
}

/* The kernel's work is in tasks too. Members that find no more lanes prepare for the next blocks. */
static void
drain_task(void *context, size_t number, unsigned member)
{
	const struct replay *r = context;

	(void)member;
	if (number == 0)
		window_forget(&r->lanes->window);
	else if (number <= count_of(r))
		replay_lane(r, (unsigned)number - 1);
	else
		crew_prepare(r->store);
}

/* With the sequence number raised ahead, no record has to write that shared line. */
static void
replay_deferred(struct replay *r)
{
	struct lanes *l = r->lanes;

	if (l->begin == l->end)
		return;
	store_seqno_raise(r->store, l->seqno);
	crew_run(l->crew, 1 + count_of(r) + crew_size(l->crew), drain_task, r);
	lanes_forget_abandoned(r);
	l->begin = l->end = 0;
	l->weight = 0;
}

void
lanes_drain(struct replay *r)
{
	if (r->lanes == NULL)
		return;
	replay_deferred(r);
	crew_settle(r->lanes->crew);
}

bool
lanes_read(struct replay *r, struct reader *reader, uint32_t *offset, struct logfile_block *block)
{
	struct lanes *l = r->lanes;

	if (l != NULL && (l->last = window_take(&l->window, reader, *offset)) == NULL) {
		replay_deferred(r);
		window_move(&l->window, reader, *offset);
		l->last = window_take(&l->window, reader, *offset);
	}
	if (l == NULL || l->last == NULL)
		return reader_next(reader, offset, block);
	*block = l->last->block;
	*offset += l->last->size;
	return true;
}

/* A lane may store an item before another lane has removed the one that made room for it. The clock
 * must not pass the first deferred block, whose records may extend the life of items. */
bool
lanes_defer(struct replay *r, const struct logfile_block *block, uint32_t time)
{
	struct lanes *l = r->lanes;
	const struct window_block *b = l != NULL ? l->last : NULL;

	if (b == NULL || !b->is_plain || block->payload.len != b->block.payload.len)
		return false;
	if (!overdraft_covers(r->store, l->weight + b->weight))
		replay_deferred(r);
	if (!overdraft_covers(r->store, b->weight) || r->journal->missing.keys != NULL)
		return false;
	if (l->begin == l->end) {
		l->begin = l->end = b->at;
		overdraft_date(r->store, time);
	}
	ASSERT(l->end == b->at);
	l->end += b->size;
	l->weight += b->weight;
	l->seqno = MAX(l->seqno, b->seqno);
	return true;
}

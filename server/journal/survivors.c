/* server/journal/survivors.c: see survivors.h. The scout reads each block at most once. */
#include "server/journal/survivors.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/journal/lookahead.h"

/* While one write is in flight, other threads log no more than this. Otherwise the replay reports
 * its key as lost. */
#define IN_FLIGHT_BYTES  ((uint64_t)16 << 20)
#define IN_FLIGHT_ROUNDS 64u

struct round {
	uint64_t seqno;
	uint32_t database, len;
	char prefix[STORE_PREFIX_MAX];
};

struct postponed_round {
	struct postponed_round *next;
	uint64_t until; /* the position of the last block that needs its items */
	struct round round;
};

struct recent_rounds {
	uint64_t count;
	struct round ring[IN_FLIGHT_ROUNDS];
};

/* A rising number: NOTED is its value BYTES of records ago, and PASSED a whole distance before. */
struct trail {
	uint64_t noted, passed, bytes;
};

struct survivors_scout {
	struct lookahead ahead;
	struct recent_rounds of_heads, of_marks;
	uint64_t flushed; /* in the last head */
	uint64_t highest; /* sequence number of a change */
	struct trail of_highest, of_position;
};

/* ---------------------------------------------------------------- records */

struct slice
survivors_base_of(const struct logfile_record *record)
{
	struct slice source = record->value;
	struct logged_edit edit;
	size_t skipped = sizeof(edit);

	if (record->version != 0 && record->kind == LOGFILE_EDITS)
		return record->key;
	if (record->version == 0 || record->kind != LOGFILE_DEFERRED)
		return SLICE_LITERAL("");
	if (record->type != LOGFILE_STRING) {
		skipped = key_name_tail_len(record->key);
	} else if (source.len >= sizeof(edit)) {
		memcpy(&edit, source.ptr, sizeof(edit));
		if (le32toh(edit.offset) != EDIT_IS_MOVE)
			return record->key;
	}
	slice_advance(&source, MIN(skipped, source.len));
	return source.len <= STORE_KEY_MAX ? source : SLICE_LITERAL("");
}

bool
survivors_is_covered(struct slice key, uint32_t database, struct slice prefix)
{
	const struct key_parts name = key_name_parse(key);

	if (database == SURVIVORS_ALL_DATABASES)
		return true;
	if (!slice_begins_with(name.head, prefix))
		return false;
	return database == STORE_HIGH_DATABASES ? key_db_is_high(name.db) : database == name.db;
}

/* ---------------------------------------------------------------- rounds */

static struct store_flush_mark
mark_of(const struct round *round)
{
	return (struct store_flush_mark){
	    round->seqno, round->database, slice_of(round->prefix, round->len)};
}

static bool
removes(const struct store_flush_mark *mark, struct slice key, uint64_t seqno)
{
	return seqno <= mark->seqno && survivors_is_covered(key, mark->database, mark->prefix);
}

static void
add_round(struct recent_rounds *recent, struct store_flush_mark mark)
{
	struct round *round;

	if (mark.prefix.len > STORE_PREFIX_MAX)
		return;
	round = &recent->ring[recent->count++ % IN_FLIGHT_ROUNDS];
	*round = (struct round){
	    .seqno = mark.seqno, .database = mark.database, .len = (uint32_t)mark.prefix.len};
	bytes_copy(round->prefix, mark.prefix.ptr, mark.prefix.len);
}

static struct postponed_round *
find_postponed(const struct survivors *s, const struct store_flush_mark *mark)
{
	for (struct postponed_round *p = s->postponed; p != NULL; p = p->next)
		if (p->round.seqno == mark->seqno && p->round.database == mark->database &&
		    slice_equal(mark_of(&p->round).prefix, mark->prefix))
			return p;
	return NULL;
}

/* Postpones the rounds that would remove the base of CHANGE, but not its result. */
static void
postpone_for(struct survivors *s, const struct recent_rounds *recent,
    const struct logfile_record *change, uint64_t position)
{
	const struct slice base = survivors_base_of(change);

	for (size_t i = 0; base.len > 0 && i < MIN(recent->count, IN_FLIGHT_ROUNDS); i++) {
		const struct store_flush_mark mark = mark_of(&recent->ring[i]);
		struct postponed_round *p;

		if (!removes(&mark, base, change->version) ||
		    removes(&mark, change->key, change->seqno))
			continue;
		if ((p = find_postponed(s, &mark)) != NULL) {
			p->until = position;
		} else if ((p = malloc(sizeof(*p))) != NULL) {
			*p = (struct postponed_round){s->postponed, position, recent->ring[i]};
			s->postponed = p;
		}
	}
}

/* ---------------------------------------------------------------- reading ahead */

static void
follow(struct trail *t, uint64_t value, size_t bytes, uint64_t distance)
{
	if ((t->bytes += bytes) >= distance)
		*t = (struct trail){.noted = value, .passed = t->noted};
}

static void
scout_block(struct survivors *s, const struct logfile_block *block)
{
	const struct store_flush_mark all = {
	    block->flushed, SURVIVORS_ALL_DATABASES, SLICE_LITERAL("")};
	struct survivors_scout *scout = s->scout;
	struct slice records = block->payload;
	struct logfile_record r;

	if (block->flushed < scout->flushed) /* see journal_forget_flushes */
		scout->of_heads.count = scout->of_marks.count = 0;
	if (block->flushed != scout->flushed)
		add_round(&scout->of_heads, all);
	scout->flushed = block->flushed;
	while (logfile_record_decode(&r, &records) == LOGFILE_OK) {
		if (r.kind == LOGFILE_FLUSH_MARK && r.cause != LOGFILE_BY_SNAPSHOT &&
		    r.flags <= STORE_HIGH_DATABASES) {
			add_round(
			    &scout->of_marks, (struct store_flush_mark){r.seqno, r.flags, r.value});
		} else if (r.key.len > 0) {
			scout->highest = MAX(scout->highest, r.seqno);
			postpone_for(s, &scout->of_heads, &r, block->position);
			postpone_for(s, &scout->of_marks, &r, block->position);
		}
	}
	follow(&scout->of_highest, scout->highest, block->payload.len, IN_FLIGHT_BYTES);
	follow(&scout->of_position, block->position, block->payload.len,
	    BUFFER_SIZE_MAX + IN_FLIGHT_BYTES);
}

static void
scout_free(struct survivors_scout **scout)
{
	if (*scout != NULL)
		lookahead_fini(&(*scout)->ahead);
	free(*scout);
	*scout = NULL;
}

/* NULL if memory is out. */
static struct survivors_scout *
scout_new(struct journal *j, const struct segment *segment, uint64_t position)
{
	struct survivors_scout *scout = calloc(1, sizeof(*scout));

	if (scout == NULL || !lookahead_init(&scout->ahead, j)) {
		scout_free(&scout);
		return NULL;
	}
	scout->ahead.segment = segment;
	scout->ahead.place = scout->of_position.noted = position;
	scout->flushed = store_flushed(j->store);
	return scout;
}

/* A change above the ceiling of BLOCK follows all that were in the buffer then. The snapshot of
 * an idle node has no such change. */
static bool
is_far_enough(const struct survivors_scout *scout, const struct logfile_block *block)
{
	return scout->of_highest.passed > block->ceiling ||
	    scout->of_position.passed >= block->position;
}

bool
survivors_postpone(struct survivors *s, struct journal *j, const struct segment *segment,
    const struct logfile_block *block, const struct store_flush_mark *round)
{
	struct logfile_block later;

	if (s->scout != NULL && s->scout->ahead.place <= block->position)
		scout_free(&s->scout);
	if (s->scout == NULL && (s->scout = scout_new(j, segment, block->position)) == NULL)
		return false;
	while (!is_far_enough(s->scout, block) && lookahead_read(&s->scout->ahead, &later))
		scout_block(s, &later);
	return find_postponed(s, round) != NULL;
}

void
survivors_release(struct survivors *s, struct store *st, uint64_t position)
{
	for (struct postponed_round **at = &s->postponed, *p; (p = *at) != NULL;) {
		const struct store_flush_mark mark = mark_of(&p->round);

		if (p->until > position) {
			at = &p->next;
			continue;
		}
		if (mark.database == SURVIVORS_ALL_DATABASES)
			store_flush_seqno(st, mark.seqno, STORE_FROM_DISK);
		else
			(void)store_flush_prefix(st, &mark, STORE_FROM_DISK);
		*at = p->next;
		free(p);
	}
}

void
survivors_end_run(struct survivors *s, struct store *st)
{
	survivors_release(s, st, UINT64_MAX);
	scout_free(&s->scout);
}

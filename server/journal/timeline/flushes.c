/* server/journal/timeline/flushes.c: finds each flush, and the cut before it.
 *
 * One command flushes in several rounds: again if writers were active, and twice in a cluster. An
 * announcement (announce.h) marks the first round, and the later ones are counted with it.
 *
 * A flush of all databases has its own record only after it has taken effect. Writes in between have
 * found an empty store, and would replace a whole list by one element. The announcement precedes
 * them. Release 0.4.0 and a standalone server's delayed flush write none. Then any write may have
 * found an empty store, from the first block whose head shows the flush. So the cut is before the
 * first of those that replaces an earlier key.
 *
 * Nor does one log of 0.4.0 show whether a late round begins another flush. It is listed as one, and
 * ringctl/backup/past compares the logs. */
#include <search.h>
#include <sys/param.h>
#include <xxhash.h>

#include "base/number.h"
#include "cluster/topology.h"
#include "server/journal/announce.h"
#include "server/journal/survivors.h"
#include "server/journal/timeline/impl.h"

#define BACKLOG_BYTES ((size_t)32 << 10) /* a smaller block has emptied the buffer */

/* The filter of keys has a word for so many bytes of the log. A false hit only makes a cut early. */
#define BYTES_PER_WORD 128u
#define WORDS_LEAST    ((uint64_t)1 << 16)
#define WORDS_MOST     ((uint64_t)1 << 23)
#define BITS_PER_KEY   6u

struct scope {
	uint64_t hash; /* first, for number_compare_u64 */
	struct flush_rounds rounds;
	bool is_announced; /* the next mark */
};

static bool
is_of_cluster(uint64_t seqno)
{
	return seqno >> TOPOLOGY_EPOCH_SHIFT != 0;
}

/* A round that is repeated for writers flushes sequence numbers that nobody has used yet. */
static bool
is_repeated(const struct flush_scan *f, uint64_t seqno)
{
	return !is_of_cluster(seqno) && seqno > f->highest + f->unnumbered;
}

/* Returns the flush of ROUNDS if it may still be in progress, or NULL. */
static struct timeline_flush *
recent_flush(const struct scan *s, const struct flush_rounds *rounds)
{
	struct timeline_flush *flush;

	if (rounds->number == 0)
		return NULL;
	flush = &s->timeline->flushes[rounds->number - 1];
	if (flush->run != s->run)
		return NULL;
	return s->block.wall - flush->wall <= (flush->is_announced ? TIMELINE_ROUNDS_SECONDS : 1)
	    ? flush
	    : NULL;
}

/* Returns the flush that a round up to SEQNO belongs to, or NULL if it begins one. */
static struct timeline_flush *
flush_of_round(
    const struct scan *s, const struct flush_rounds *rounds, uint64_t seqno, bool is_announced)
{
	struct timeline_flush *flush = recent_flush(s, rounds);
	bool belongs;

	if (flush == NULL)
		return NULL;
	if (is_announced) /* a third node's news can overtake the first round */
		belongs =
		    is_of_cluster(seqno) && !flush->is_announced && s->notes <= rounds->notes + 1;
	else if (is_of_cluster(seqno))
		belongs = flush->is_announced || s->notes <= rounds->notes + 1;
	else if (flush->database == TIMELINE_ALL_DATABASES)
		belongs = rounds->records == 0;
	else if (flush->is_announced)
		belongs = true;
	else /* no other flush runs between the rounds */
		belongs =
		    rounds->number == s->timeline->flush_count && is_repeated(&s->flushes, seqno);
	return belongs ? flush : NULL;
}

static void
add_flush(struct scan *s, struct flush_rounds *rounds, struct timeline_flush flush)
{
	struct timeline *t = s->timeline;
	struct timeline_flush *all = timeline_grown(t->flushes, t->flush_count, sizeof(*all));
	char *prefix;

	if (all != NULL)
		t->flushes = all;
	if (all == NULL || (prefix = malloc(flush.prefix.len + 1)) == NULL) {
		s->no_memory = true;
		return;
	}
	flush.prefix.ptr = memcpy(prefix, flush.prefix.ptr, flush.prefix.len);
	all[t->flush_count++] = flush;
	*rounds = (struct flush_rounds){.number = t->flush_count, .notes = s->notes};
}

static struct timeline_flush
flush_here(const struct scan *s, uint32_t database, struct slice prefix, uint64_t seqno)
{
	return (struct timeline_flush){.cut = s->place,
	    .seqno = seqno,
	    .wall = s->block.wall,
	    .run = s->run,
	    .database = database,
	    .prefix = prefix};
}

/* ---------------------------------------------------------------- all databases */

/* The last flush of all databases has gone up to SEQNO. */
static void
close_flush(struct scan *s, uint64_t seqno)
{
	if (s->flushes.of_all.number != 0)
		s->timeline->flushes[s->flushes.of_all.number - 1].seqno = seqno;
	s->flushes.of_all.number = 0;
}

static void
add_flush_of_all(struct scan *s, const struct timeline_flush *flush)
{
	close_flush(s, flush->before);
	add_flush(s, &s->flushes.of_all, *flush);
	debts_take_flush(s, flush);
}

static void
settle_pending(struct scan *s)
{
	struct flush_scan *f = &s->flushes;

	if (!f->is_pending)
		return;
	f->is_pending = false;
	if (f->safe_cut != 0) {
		f->pending.cut = f->safe_cut;
		f->pending.is_early = true;
	}
	f->pending.seqno = f->flushed;
	add_flush_of_all(s, &f->pending);
}

/* A head is ahead of its records, so it may have shown this flush already. */
static void
take_announcement(struct scan *s, const struct logfile_record *r)
{
	struct timeline_flush flush = flush_here(s, TIMELINE_ALL_DATABASES, r->value, r->seqno),
			      *begun;
	struct flush_scan *f = &s->flushes;

	if (r->version > f->pending.before)
		settle_pending(s);
	f->is_pending = false;
	flush.before = r->version;
	flush.is_announced = true;
	if ((begun = flush_of_round(s, &f->of_all, r->seqno, true)) != NULL)
		begun->is_announced = true;
	else
		add_flush_of_all(s, &flush);
}

void
flushes_take_block(struct scan *s)
{
	struct flush_scan *f = &s->flushes;
	const uint64_t flushed = s->block.flushed;

	if (s->block.wall - f->pending.wall > 1 && !f->had_backlog)
		settle_pending(s);
	f->had_backlog = s->block.payload.len >= BACKLOG_BYTES;
	if (s->begins_chain || flushed < f->flushed) {
		settle_pending(s);
		close_flush(s, f->flushed);
	} else if (flushed > f->flushed && !f->is_pending &&
	    flush_of_round(s, &f->of_all, flushed, false) == NULL) {
		f->pending = flush_here(s, TIMELINE_ALL_DATABASES, SLICE_LITERAL(""), flushed);
		f->pending.before = f->flushed;
		f->pending.cut = s->block.position;
		f->is_pending = true;
		f->safe_cut = 0;
		f->has_recreated = false;
	}
	f->flushed = flushed;
}

/* Returns whether the log may have had KEY before. */
static bool
add_key(struct flush_scan *f, struct slice key)
{
	uint64_t hash = XXH3_64bits(key.ptr, key.len), bits = 0, *word;
	bool is_known;

	for (unsigned i = 0; i < BITS_PER_KEY; i++, hash /= 64)
		bits |= UINT64_C(1) << (hash % 64);
	word = &f->keys[hash % f->key_words];
	is_known = (*word & bits) == bits;
	*word |= bits;
	return is_known;
}

/* Whether R begins a value that does not build on the previous one. */
static bool
begins_value(const struct logfile_record *r)
{
	if (r->key.len == 0 || r->offset != 0 || r->kind == LOGFILE_REMOVE ||
	    r->kind == LOGFILE_TOUCH)
		return false;
	return !slice_equal(survivors_base_of(r), r->key);
}

static void
take_write(struct scan *s, const struct logfile_record *r, bool replaces)
{
	struct flush_scan *f = &s->flushes;
	const bool has_number = r->kind != LOGFILE_REMOVE && r->kind != LOGFILE_TOUCH;

	if (r->seqno > f->flushed)
		settle_pending(s);
	if (f->is_pending && replaces && r->cause == LOGFILE_BY_CLIENT) {
		if (f->safe_cut == 0)
			f->safe_cut = s->place;
		f->has_recreated |= r->kind == LOGFILE_EDITS;
	}
	f->unnumbered += !has_number;
	if (r->seqno > f->highest) {
		f->highest = r->seqno;
		f->unnumbered = !has_number;
	}
}

/* ---------------------------------------------------------------- a database or a prefix */

/* NULL if memory is out. */
static struct scope *
scope_of(struct scan *s, uint64_t hash)
{
	struct scope **found = tfind(&hash, &s->flushes.scopes, number_compare_u64), *scope;

	if (found != NULL)
		return *found;
	if ((scope = calloc(1, sizeof(*scope))) != NULL) {
		scope->hash = hash;
		if (tsearch(scope, &s->flushes.scopes, number_compare_u64) != NULL)
			return scope;
	}
	free(scope);
	s->no_memory = true;
	return NULL;
}

/* A mark is logged before it takes effect, so its first record is the cut. */
static void
take_mark(struct scan *s, const struct logfile_record *r)
{
	struct timeline_flush flush = flush_here(s, r->flags, r->value, r->seqno), *begun;
	struct scope *scope;

	debts_take_flush(s, &flush);
	if (r->kind == LOGFILE_FLUSH_MARK_DROP || r->cause == LOGFILE_BY_SNAPSHOT)
		return;
	if ((scope = scope_of(s, announce_hash_of(r->flags, r->value))) == NULL)
		return;
	flush.is_announced = scope->is_announced;
	if ((begun = flush_of_round(s, &scope->rounds, r->seqno, flush.is_announced)) != NULL) {
		begun->seqno = r->seqno;
		begun->has_rounds = true;
		begun->is_announced |= flush.is_announced;
	} else {
		add_flush(s, &scope->rounds, flush);
	}
	scope->is_announced = false;
}

/* ---------------------------------------------------------------- records */

/* The end may be that of an earlier flush, if two have overlapped. */
static void
take_end(struct scan *s, const struct logfile_record *r)
{
	struct scope *scope = r->version != 0 ? scope_of(s, r->version) : NULL;
	struct flush_rounds *rounds = scope != NULL ? &scope->rounds : &s->flushes.of_all;
	struct timeline_flush *flush = recent_flush(s, rounds);

	if (flush == NULL || flush->seqno > r->seqno)
		return;
	flush->seqno = r->seqno;
	flush->end = s->place + 1;
	rounds->number = 0;
}

/* A standalone server's flush that was not repeated has met no writer. In a cluster, the last round
 * has a peer as its cause; a wait for the disk can log the same record as a client's round. */
static void
take_round(struct scan *s, const struct logfile_record *r)
{
	struct flush_scan *f = &s->flushes;

	if (!is_of_cluster(f->flushed) && !is_repeated(f, f->flushed) && !f->has_recreated)
		f->safe_cut = 0;
	settle_pending(s);
	if (++f->of_all.records > 1 && f->of_all.number != 0 && r->cause == LOGFILE_BY_PEER)
		s->timeline->flushes[f->of_all.number - 1].has_rounds = true;
}

static void
take_flush_record(struct scan *s, const struct logfile_record *r)
{
	struct scope *scope;

	if (r->flags == ANNOUNCES_FLUSH) {
		take_announcement(s, r);
	} else if (r->flags == ANNOUNCES_MARK) {
		if ((scope = scope_of(s, r->version)) != NULL)
			scope->is_announced = true;
	} else if (r->flags == ANNOUNCES_END) {
		take_end(s, r);
	} else if (r->flags == 0 && r->seqno == 0) {
		take_round(s, r);
	}
}

void
flushes_take_record(struct scan *s, const struct logfile_record *r)
{
	const bool is_change = r->cause == LOGFILE_BY_CLIENT || r->cause == LOGFILE_BY_PEER;
	const bool replaces = begins_value(r) && add_key(&s->flushes, r->key);

	if (r->kind == LOGFILE_FLUSH_MARK || r->kind == LOGFILE_FLUSH_MARK_DROP) {
		if (r->flags <= STORE_HIGH_DATABASES && r->value.len <= STORE_PREFIX_MAX)
			take_mark(s, r);
	} else if (is_change && r->kind == LOGFILE_FLUSH) {
		take_flush_record(s, r);
	} else if (is_change && r->key.len > 0) {
		take_write(s, r, replaces);
	}
	if (s->flushes.is_pending && is_change && r->kind != LOGFILE_NOTE &&
	    r->kind != LOGFILE_FLUSH)
		s->flushes.pending.cut = s->place + logfile_record_size(r);
}

bool
flushes_begin_scan(struct scan *s)
{
	struct flush_scan *f = &s->flushes;

	f->key_words = (size_t)MIN(WORDS_LEAST + s->timeline->bytes / BYTES_PER_WORD, WORDS_MOST);
	f->keys = calloc(f->key_words, sizeof(*f->keys));
	return f->keys != NULL;
}

void
flushes_end_run(struct scan *s)
{
	settle_pending(s);
	close_flush(s, s->flushes.flushed);
}

/* A flush of a store without new items has no effect, and is left out. */
void
flushes_end_scan(struct scan *s)
{
	struct timeline *t = s->timeline;
	size_t kept = 0;

	for (size_t i = 0; i < t->flush_count; i++) {
		if (t->flushes[i].seqno > t->flushes[i].before)
			t->flushes[kept++] = t->flushes[i];
		else
			free((void *)(uintptr_t)t->flushes[i].prefix.ptr);
	}
	t->flush_count = kept;
	free(s->flushes.keys);
	tdestroy(s->flushes.scopes, free);
}

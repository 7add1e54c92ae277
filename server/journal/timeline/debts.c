/* server/journal/timeline/debts.c: the large values that the saver logs after their writes.
 *
 *	DEFERRED           the key's last change              the end of the copy
 *	   |---- the log never gets this value ----|---- the copy has this value ----|
 *	 FROM                                   CHANGED                             END
 *
 * A cut in the second part takes the copy's records along. A cut in the first part is not whole. */
#include <assert.h>
#include <search.h>

#include "server/journal/survivors.h"
#include "server/journal/timeline/impl.h"

static_assert(TIMELINE_ALL_DATABASES == SURVIVORS_ALL_DATABASES, "for survivors_is_covered");

struct debt {
	struct slice key; /* first, for by_key */
	STAILQ_ENTRY(debt) in_all;
	LIST_ENTRY(debt) in_open, in_grouped;
	uint64_t from, changed, end; /* places; END is 0 while the debt is open */
	uint64_t seqno;
	uint32_t expiry;
	uint32_t group; /* an open one that has changed the key, or 0 */
	bool is_of_client;
	char bytes[];
};

/* The cuts after FROM and up to TO are not whole. */
struct lost_span {
	uint64_t from, to;
	struct slice key;
};

struct timeline_debts {
	STAILQ_HEAD(, debt) all;
	LIST_HEAD(, debt) open, grouped;
	void *by_key;         /* tsearch(3): the open debts; after the scan, the selected ones */
	struct debt *copying; /* the tree whose slices are arriving */
	struct lost_span *spans;
	size_t span_count;
};

static int
by_key(const void *a, const void *b)
{
	const struct slice *x = a, *y = b;

	if (x->len != y->len)
		return x->len < y->len ? -1 : 1;
	return memcmp(x->ptr, y->ptr, x->len);
}

static struct debt *
find(const struct timeline_debts *debts, struct slice key)
{
	struct debt **found = debts->by_key != NULL ? tfind(&key, &debts->by_key, by_key) : NULL;

	return found != NULL ? *found : NULL;
}

static void
keep_debt(void *debt UNUSED)
{
}

struct timeline_debts *
debts_new(void)
{
	struct timeline_debts *debts = calloc(1, sizeof(*debts));

	if (debts != NULL)
		STAILQ_INIT(&debts->all);
	return debts;
}

void
debts_free(struct timeline_debts **debts)
{
	if (*debts == NULL)
		return;
	tdestroy((*debts)->by_key, keep_debt);
	for (struct debt *d = STAILQ_FIRST(&(*debts)->all), *next; d != NULL; d = next) {
		next = STAILQ_NEXT(d, in_all);
		free(d);
	}
	free((*debts)->spans);
	free(*debts);
	*debts = NULL;
}

/* ---------------------------------------------------------------- the scan */

static void
open_debt(struct scan *s, const struct logfile_record *r)
{
	struct timeline_debts *debts = s->timeline->debts;
	struct debt *d = malloc(sizeof(*d) + r->key.len);

	if (d == NULL) {
		s->no_memory = true;
		return;
	}
	*d = (struct debt){.from = s->place,
	    .changed = s->place,
	    .seqno = r->seqno,
	    .expiry = r->expiry,
	    .is_of_client = r->cause != LOGFILE_BY_PEER};
	d->key = slice_of(memcpy(d->bytes, r->key.ptr, r->key.len), r->key.len);
	STAILQ_INSERT_TAIL(&debts->all, d, in_all);
	LIST_INSERT_HEAD(&debts->open, d, in_open);
	s->no_memory |= tsearch(d, &debts->by_key, by_key) == NULL;
}

static void
close_debt(struct timeline_debts *debts, struct debt *d, uint64_t end)
{
	ASSERT(d->end == 0 && end >= d->from);
	d->end = end;
	LIST_REMOVE(d, in_open);
	(void)tdelete(d, &debts->by_key, by_key);
	if (debts->copying == d)
		debts->copying = NULL;
}

static void
lose_debt(struct scan *s, struct debt *d)
{
	d->changed = s->place;
	close_debt(s->timeline->debts, d, s->place);
}

/* Until its group has ended, a load needs the value from before a change. GROUP 0 stands for all. */
static void
end_group(struct scan *s, uint32_t group)
{
	for (struct debt *d = LIST_FIRST(&s->timeline->debts->grouped), *next; d != NULL;
	     d = next) {
		next = LIST_NEXT(d, in_grouped);
		if (group != 0 && d->group != group)
			continue;
		d->changed = s->place;
		d->group = 0;
		LIST_REMOVE(d, in_grouped);
	}
}

static bool
replaces_value(const struct logfile_record *r)
{
	if (r->kind == LOGFILE_EDITS)
		return r->version == 0 && r->offset + r->value.len == r->size;
	if (r->kind == LOGFILE_DEFERRED)
		return r->type != LOGFILE_STRING || r->version == 0 ||
		    r->warmth == DEFERRED_HAS_SOURCE;
	return r->kind == LOGFILE_PUT || r->kind == LOGFILE_REMOVE;
}

static void
take_change(struct scan *s, struct debt *d, const struct logfile_record *r)
{
	d->changed = s->place;
	if (r->seqno != 0) {
		d->seqno = r->seqno;
		d->expiry = r->expiry;
	}
	if (r->group != 0) {
		if (d->group == 0)
			LIST_INSERT_HEAD(&s->timeline->debts->grouped, d, in_grouped);
		d->group = r->group;
	}
	if (replaces_value(r))
		lose_debt(s, d);
}

/* The saver copies one item at a time, so any other record of the saver ends a tree. */
static void
take_copy(struct scan *s, const struct logfile_record *r)
{
	struct timeline_debts *debts = s->timeline->debts;
	struct debt *d;

	if (debts->copying != NULL && !slice_equal(r->key, debts->copying->key))
		close_debt(debts, debts->copying, s->place);
	if ((d = find(debts, r->key)) == NULL)
		return;
	if (r->kind == LOGFILE_PUT)
		close_debt(debts, d, s->place + logfile_record_size(r));
	else if (r->kind == LOGFILE_ENTRIES && r->flags == 0 && r->offset == 0)
		debts->copying = d;
}

void
debts_take_record(struct scan *s, const struct logfile_record *r)
{
	struct debt *d;

	if (r->kind == LOGFILE_COMMIT) {
		end_group(s, r->group);
	} else if (r->cause == LOGFILE_BY_SNAPSHOT) {
		take_copy(s, r);
	} else if (r->key.len > 0) {
		if ((d = find(s->timeline->debts, r->key)) != NULL)
			take_change(s, d, r);
		if (r->kind == LOGFILE_DEFERRED && replaces_value(r) &&
		    r->warmth != DEFERRED_HAS_SOURCE)
			open_debt(s, r);
	}
}

void
debts_take_flush(struct scan *s, const struct timeline_flush *flush)
{
	for (struct debt *d = LIST_FIRST(&s->timeline->debts->open), *next; d != NULL; d = next) {
		next = LIST_NEXT(d, in_open);
		if (d->seqno <= flush->seqno &&
		    survivors_is_covered(d->key, flush->database, flush->prefix))
			lose_debt(s, d);
	}
}

/* Nobody misses a value that has expired, or that a complete snapshot has not found. */
void
debts_take_second(struct scan *s)
{
	const bool is_current = !s->flushes.is_pending && !s->flushes.had_backlog;

	for (struct debt *d = LIST_FIRST(&s->timeline->debts->open), *next; d != NULL; d = next) {
		const bool has_expired =
		    is_current && d->expiry != 0 && d->expiry < s->block.time - 1;

		next = LIST_NEXT(d, in_open);
		if (is_current && d->seqno <= s->flushes.flushed)
			lose_debt(s, d);
		else if (has_expired || place_segment(d->from) < s->block.base)
			close_debt(s->timeline->debts, d, s->place);
	}
}

void
debts_end_run(struct scan *s)
{
	end_group(s, 0);
	while (!LIST_EMPTY(&s->timeline->debts->open))
		lose_debt(s, LIST_FIRST(&s->timeline->debts->open));
}

void
debts_end_scan(struct scan *s)
{
	struct timeline_debts *debts = s->timeline->debts;
	struct lost_span *last = NULL, *all;

	for (const struct debt *d = STAILQ_FIRST(&debts->all); d != NULL;
	     d = STAILQ_NEXT(d, in_all)) {
		if (!d->is_of_client || d->changed == d->from)
			continue;
		if (last != NULL && d->from <= last->to) {
			last->to = d->changed > last->to ? d->changed : last->to;
			continue;
		}
		if ((all = timeline_grown(debts->spans, debts->span_count, sizeof(*all))) == NULL) {
			s->no_memory = true;
			return;
		}
		debts->spans = all;
		last = &all[debts->span_count++];
		*last = (struct lost_span){d->from, d->changed, d->key};
	}
}

/* ---------------------------------------------------------------- cuts */

static int
by_cut(const void *wanted, const void *element)
{
	const uint64_t cut = *(const uint64_t *)wanted;
	const struct lost_span *span = element;

	return (cut > span->to) - (cut <= span->from);
}

uint64_t
timeline_whole_cut(const struct timeline *t, uint64_t cut, struct slice *key)
{
	const struct lost_span *span = NULL;

	if (t->debts->span_count > 0)
		span = bsearch(&cut, t->debts->spans, t->debts->span_count, sizeof(*span), by_cut);
	if (span == NULL)
		return cut;
	*key = span->key;
	return span->from;
}

uint64_t
debts_select(struct timeline_debts *debts, uint64_t cut)
{
	uint64_t end = cut;

	tdestroy(debts->by_key, keep_debt);
	debts->by_key = NULL;
	for (const struct debt *d = STAILQ_FIRST(&debts->all); d != NULL;
	     d = STAILQ_NEXT(d, in_all)) {
		if (cut <= d->changed || cut >= d->end)
			continue;
		if (tsearch(d, &debts->by_key, by_key) == NULL)
			return 0;
		end = d->end > end ? d->end : end;
	}
	return end;
}

bool
debts_need(const struct timeline_debts *debts, const struct logfile_record *r, uint64_t place)
{
	const struct debt *d = r->cause == LOGFILE_BY_SNAPSHOT ? find(debts, r->key) : NULL;

	return d != NULL && place < d->end;
}

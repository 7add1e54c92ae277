/* ringctl/verify/recheck.c: reads the keys that differ again, on both sides; see verify.h.
 *
 * The sides were read at different times, and a cluster that follows its source lags. A difference
 * is final once a pass finds both sides as they were before its pause.
 */
#include <endian.h>

#include "ringctl/buffer.h"
#include "ringctl/progress.h"
#include "ringctl/upstream/lookup.h"
#include "ringctl/verify/piles.h"
#include "ringctl/verify/verify.h"

#define PASSES      4u
#define PAUSE_MS    500u
#define BLOCK_BYTES 65536u
#define TEXT_MAX    2048u

/* A record of the queue, which its counted key follows. */
struct suspect {
	struct fingerprint sides[SIDES];
	bool has_changed[SIDES]; /* in any pass */
};

struct recheck {
	struct verification *v;
	struct piles *queue; /* for the next pass, by database */
	uint64_t queued;
	unsigned pass;
	bool has_failed;
	struct target_lookup *target;
	struct fetcher *fetchers; /* for each part of the source */

	/* One round trip. */
	struct suspect suspects[LOOKUP_KEYS];
	struct lookup lookup;
	struct fingerprint source[LOOKUP_KEYS];
};

struct recheck *
recheck_new(struct verification *v)
{
	struct recheck *r = allocated(calloc(1, sizeof(*r)));

	r->v = v;
	r->queue = piles_new(KEY_DATABASES, BLOCK_BYTES);
	r->target = target_lookup_new(&v->fleet);
	r->fetchers = allocated(calloc(v->crawl->count, sizeof(*r->fetchers)));
	for (unsigned i = 0; i < v->crawl->count; i++)
		crawl_fetcher_init(&r->fetchers[i], v->crawl, &v->crawl->parts[i]);
	return r;
}

static void
enqueue(struct recheck *r, unsigned database, struct slice key, const struct suspect *suspect)
{
	const uint32_t len = htole32((uint32_t)key.len);
	const struct slice parts[] = {
	    {(const char *)suspect, sizeof(*suspect)}, {(const char *)&len, sizeof(len)}, key};

	piles_add(r->queue, database, parts, 3);
	r->queued++;
}

void
recheck_add(struct recheck *r, const struct pair *pair)
{
	enqueue(r, pair->database, pair->key,
	    &(struct suspect){.sides = {pair->sides[SIDE_SOURCE], pair->sides[SIDE_CLUSTER]}});
}

static bool
is_same(const struct recheck *r, const struct fingerprint *a, const struct fingerprint *b)
{
	const struct tolerance plain = {.expiry_ms = r->v->tolerance.expiry_ms};

	return (a->type == FINGERPRINT_UNREADABLE && a->type == b->type) ||
	    fingerprint_compare(a, b, &plain, realtime_ms()) == DIFFERENCE_NONE;
}

static void
fail(struct recheck *r, enum status status, const char *why)
{
	char text[TEXT_MAX];

	(void)snprintf(text, sizeof(text), "the differences could not be checked again: %s", why);
	verify_fail(r->v, status, text);
	r->has_failed = true;
}

/* Several servers can have a key. Two different copies cannot both equal the cluster's. */
static void
merge_copy(const struct recheck *r, struct fingerprint *all, const struct fingerprint *copy)
{
	if (all->type == FINGERPRINT_ABSENT)
		*all = *copy;
	else if (copy->type != FINGERPRINT_ABSENT && !is_same(r, all, copy))
		all->value += ~copy->value;
}

static void
read_source(struct recheck *r, unsigned database)
{
	const struct crawl *c = r->v->crawl;

	memset(r->source, 0, sizeof(r->source));
	for (unsigned part = 0; part < c->count && !r->has_failed; part++) {
		if (!r->v->o->has_redis_db && c->parts[part].server.database != database)
			continue;
		if (!lookup_read(&r->lookup, &r->fetchers[part]))
			fail(r, r->fetchers[part].status, r->fetchers[part].error);
		for (size_t i = 0; i < r->lookup.count; i++)
			if (crawl_places(c, &c->parts[part], r->lookup.keys[i].key))
				merge_copy(r, &r->source[i], &r->lookup.found[i]);
	}
}

/* A side that cannot be read now keeps its earlier reading. Returns whether a side has changed. */
static bool
update(const struct recheck *r, struct suspect *s, size_t i)
{
	const struct fingerprint *now[SIDES] = {&r->source[i], &r->lookup.found[i]};
	bool has_changed = false;

	for (enum side side = SIDE_SOURCE; side < SIDES && !r->has_failed; side++) {
		if (now[side]->type == FINGERPRINT_UNREADABLE)
			continue;
		if (!is_same(r, &s->sides[side], now[side]))
			has_changed = s->has_changed[side] = true;
		s->sides[side] = *now[side];
	}
	return has_changed;
}

static void
judge(struct recheck *r, unsigned database, size_t i)
{
	struct suspect *s = &r->suspects[i];
	const bool has_changed = update(r, s, i);
	const struct pair pair = {
	    database, r->lookup.keys[i].key, {s->sides[SIDE_SOURCE], s->sides[SIDE_CLUSTER]}};
	const uint64_t now = realtime_ms();
	const enum difference kind = fingerprint_compare(
	    &s->sides[SIDE_SOURCE], &s->sides[SIDE_CLUSTER], &r->v->tolerance, now);

	if (kind == DIFFERENCE_NONE)
		findings_add_equal(&r->v->findings, &pair);
	else if (has_changed && r->pass < PASSES)
		enqueue(r, database, pair.key, s);
	else if (has_changed && s->has_changed[SIDE_SOURCE] && s->has_changed[SIDE_CLUSTER])
		findings_add(&r->v->findings, DIFFERENCE_CHANGING, &pair, now);
	else
		findings_add(&r->v->findings, kind, &pair, now);
}

/* Takes one round trip's suspects off RECORDS. */
static void
check_some(struct recheck *r, unsigned database, struct slice *records)
{
	struct pace *pace = &r->v->paces[SIDE_SOURCE];
	struct lookup *l = &r->lookup;
	const char *why;

	*l = (struct lookup){0};
	while (records->len > 0 && !lookup_is_full(l) && l->count < pace_step(pace, LOOKUP_KEYS)) {
		struct suspect *s = memcpy(&r->suspects[l->count], records->ptr, sizeof(*s));
		struct slice key = {0};

		slice_advance(records, sizeof(*s));
		(void)slice_take_counted(records, &key);
		lookup_add(l, key, s->sides[SIDE_SOURCE].size | s->sides[SIDE_CLUSTER].size);
	}
	(void)pace_wait(pace, r->has_failed ? 0 : l->count);
	read_source(r, database);
	if (!r->has_failed &&
	    (why = target_lookup_read(r->target, !r->v->only_memcached, database, l)) != NULL)
		fail(r, STATUS_REFUSED, why);
	for (size_t i = 0; i < l->count; i++)
		judge(r, database, i);
	progress_add(l->count, 0);
}

/* A connection for each of a thousand databases would exceed the limit of open files. */
static void
disconnect(struct recheck *r, unsigned database)
{
	const struct crawl *c = r->v->crawl;

	for (unsigned i = 0; i < c->count; i++) {
		if (c->parts[i].server.database != database)
			continue;
		fetcher_fini(&r->fetchers[i]);
		crawl_fetcher_init(&r->fetchers[i], r->v->crawl, &c->parts[i]);
	}
}

static void
run_pass(struct recheck *r)
{
	struct piles *queue = r->queue;
	struct buffer block = {0};

	r->queue = piles_new(KEY_DATABASES, BLOCK_BYTES);
	progress_expect(PROGRESS_ITEMS, r->queued);
	r->queued = 0;
	r->pass++;
	rest(PAUSE_MS);
	for (unsigned database = 0; database < KEY_DATABASES; database++) {
		for (; piles_take(queue, database, &block); block.len = 0)
			for (struct slice records = buffer_bytes(&block); records.len > 0;)
				check_some(r, database, &records);
		if (key_db_is_high(database))
			disconnect(r, database);
	}
	buffer_fini(&block);
	piles_free(&queue);
}

void
recheck_finish(struct recheck **recheck)
{
	struct recheck *r = *recheck;

	progress_begin("check again");
	while (r->queued > 0)
		run_pass(r);
	progress_end();
	for (unsigned i = 0; i < r->v->crawl->count; i++)
		fetcher_fini(&r->fetchers[i]);
	free(r->fetchers);
	target_lookup_free(&r->target);
	piles_free(&r->queue);
	free(r);
	*recheck = NULL;
}

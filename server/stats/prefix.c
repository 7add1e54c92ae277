/* server/stats/prefix.c: see prefix.h. An open hash table leads into an array of prefixes in order of appearance.
 * Prefixes are never removed one by one, so a search ends at the first empty slot. */
#include "server/stats/prefix.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/lock.h"
#include "proto/command.h"
#include "server/core/worker.h"
#include "server/stats/impl.h"

/* At least half of the slots are empty, so that a search is short. */
#define SLOTS (2u * PREFIXES_MAX)

struct prefix {
	struct prefix_counts counts;
	uint64_t hash;
	uint32_t len;
	char *name;
};

struct prefixes {
	struct lock lock; /* guards all but the delimiter */
	uint32_t count;
	uint32_t slots[SLOTS]; /* index in ALL plus 1; 0 = empty */
	struct prefix all[PREFIXES_MAX];
	char delimiter;
};

struct prefixes *
prefixes_new(char delimiter)
{
	struct prefixes *p = calloc(1, sizeof(*p));

	if (p == NULL)
		return NULL;
	lock_init(&p->lock, LOCK_PREFIXES);
	p->delimiter = delimiter;
	return p;
}

static void
clear(struct prefixes *p)
{
	ASSERT(lock_is_held(&p->lock));
	for (uint32_t i = 0; i < p->count; i++)
		free(p->all[i].name);
	memset(p->slots, 0, sizeof(p->slots));
	p->count = 0;
}

void
prefixes_free(struct prefixes **prefixes)
{
	struct prefixes *p = *prefixes;

	*prefixes = NULL;
	if (p == NULL)
		return;
	lock_take(&p->lock);
	clear(p);
	lock_release(&p->lock);
	lock_fini(&p->lock);
	free(p);
}

/* Adds the prefix NAME, which SLOT is to lead to. NULL where there are too many, or memory is out. */
static struct prefix *
add(struct prefixes *p, uint32_t slot, struct slice name, uint64_t hash)
{
	struct prefix *prefix = &p->all[p->count];
	char *copy;

	ASSERT(p->count <= PREFIXES_MAX && p->slots[slot] == 0);
	if (p->count == PREFIXES_MAX || (copy = malloc(name.len + 1)) == NULL)
		return NULL;
	memcpy(copy, name.ptr, name.len);
	*prefix = (struct prefix){.hash = hash, .len = (uint32_t)name.len, .name = copy};
	p->slots[slot] = ++p->count;
	return prefix;
}

/* Finds the prefix of KEY, or adds it. NULL where it is not counted. */
static struct prefix *
find(struct prefixes *p, struct slice key)
{
	const char *end = memchr(key.ptr, p->delimiter, key.len);
	struct slice name = {key.ptr, end != NULL ? (size_t)(end - key.ptr) : 0};
	uint32_t slot;
	uint64_t hash;

	ASSERT(lock_is_held(&p->lock));
	if (end == NULL)
		return NULL;
	hash = XXH3_64bits(name.ptr, name.len);
	for (slot = (uint32_t)hash % SLOTS; p->slots[slot] != 0; slot = (slot + 1) % SLOTS) {
		struct prefix *prefix = &p->all[p->slots[slot] - 1];

		if (prefix->hash == hash && slice_equal(slice_of(prefix->name, prefix->len), name))
			return prefix;
	}
	return add(p, slot, name, hash);
}

void
prefixes_count_get(struct prefixes *p, struct slice key, uint32_t reads, bool hit)
{
	struct prefix *prefix;

	lock_take(&p->lock);
	if ((prefix = find(p, key)) != NULL) {
		prefix->counts.get += reads;
		prefix->counts.hit += hit ? reads : 0;
	}
	lock_release(&p->lock);
}

void
prefixes_count_set(struct prefixes *p, struct slice key)
{
	struct prefix *prefix;

	lock_take(&p->lock);
	if ((prefix = find(p, key)) != NULL)
		prefix->counts.set++;
	lock_release(&p->lock);
}

void
prefixes_count_delete(struct prefixes *p, struct slice key)
{
	struct prefix *prefix;

	lock_take(&p->lock);
	if ((prefix = find(p, key)) != NULL)
		prefix->counts.del++;
	lock_release(&p->lock);
}

void
prefixes_reset(struct prefixes *p)
{
	lock_take(&p->lock);
	clear(p);
	lock_release(&p->lock);
}

/* Copies the prefix number INDEX, in order of appearance, into NAME (PROTO_KEY_MAX bytes), and its counts. False
 * where there are not so many. Any thread. */
static bool
prefixes_get(
    struct prefixes *p, size_t index, char *name, size_t *length, struct prefix_counts *counts)
{
	bool known;

	lock_take(&p->lock);
	known = index < p->count;
	if (known) {
		*length = p->all[index].len;
		memcpy(name, p->all[index].name, *length);
		*counts = p->all[index].counts;
	}
	lock_release(&p->lock);
	return known;
}

/* ---------------------------------------------------------------- the figures */

/* Prefixes in one piece of the answer. */
#define PIECE 64u

const struct stats_figure prefix_figures[] = {
#define PREFIX_COUNT(name, unit, text) {#name, STATS_COUNTER, unit, text, false},
#include "server/stats/tbl/stats_prefixes.h"
#undef PREFIX_COUNT
};

struct prefixes_cursor {
	struct stats_cursor base;
	struct prefixes *prefixes;
	size_t next; /* number of the prefix to be told next */
};

static enum report_result
prefixes_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct prefixes_cursor *p = (struct prefixes_cursor *)cursor;

	for (unsigned i = 0; i < PIECE; i++) {
		struct prefix_counts counts;
		char name[PROTO_KEY_MAX];
		struct stats_label prefix = {"prefix", {name, 0}};
		const struct stats_figure *figure = prefix_figures;

		if (!prefixes_get(p->prefixes, p->next++, name, &prefix.value.len, &counts))
			return REPORT_DONE;
#define PREFIX_COUNT(name, unit, text) stats_number(sink, figure++, &prefix, counts.name);
#include "server/stats/tbl/stats_prefixes.h"
#undef PREFIX_COUNT
	}
	return REPORT_MORE;
}

struct stats_cursor *
stats_prefixes(struct conn *c)
{
	struct prefixes_cursor *p = malloc(sizeof(*p));

	if (p == NULL)
		return NULL;
	*p = (struct prefixes_cursor){
	    {prefixes_more, stats_cursor_free}, c->worker->server->prefixes, 0};
	return &p->base;
}

/* ---------------------------------------------------------------- reads lately */

/* Two tables count the same. Each hour the older one is cleared and becomes the younger; so the other, which is asked, knows
 * the last hour at least, and forgets what is over. */
#define PERIOD 3600u /* seconds */

struct recent {
	struct prefixes *tables[2];
	unsigned older; /* atomic: which of them */

	/* The maintenance thread's own. */
	uint32_t period_end;
};

struct recent *
recent_new(char delimiter)
{
	struct recent *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return NULL;
	for (unsigned i = 0; i < 2; i++)
		r->tables[i] = prefixes_new(delimiter);
	if (r->tables[0] == NULL || r->tables[1] == NULL)
		recent_free(&r);
	return r;
}

void
recent_free(struct recent **recent)
{
	for (unsigned i = 0; i < 2 && *recent != NULL; i++)
		prefixes_free(&(*recent)->tables[i]);
	free(*recent);
	*recent = NULL;
}

static void
count(void *recent, struct slice key, uint32_t reads, bool hit)
{
	struct recent *r = recent;

	for (unsigned i = 0; i < 2; i++)
		prefixes_count_get(r->tables[i], key, reads, hit);
}

static void
count_worker(void *recent, struct worker *w)
{
	hotkeys_reads(&w->hotkeys, count, recent);
}

void
recent_second(struct recent *r, struct latency_history *workers, uint32_t now)
{
	uint32_t number = 0;

	if (now >= r->period_end) {
		unsigned older = load_relaxed(&r->older);

		prefixes_reset(r->tables[older]);
		store_relaxed(&r->older, 1 - older);
		r->period_end = now + PERIOD;
	}
	while (latency_with_worker(workers, number, count_worker, r))
		number++;
}

void
recent_reset(struct recent *r)
{
	for (unsigned i = 0; i < 2; i++)
		prefixes_reset(r->tables[i]);
}

/* Puts PREFIX into the N at TOP, at its place, if it belongs there; returns how many there are. */
static unsigned
insert(struct recent_prefix top[RECENT_TOP], unsigned n, const struct recent_prefix *prefix)
{
	unsigned i = n;

	if (n == RECENT_TOP && top[n - 1].reads >= prefix->reads)
		return n;
	if (n < RECENT_TOP)
		n++;
	else
		i--;
	for (; i > 0 && top[i - 1].reads < prefix->reads; i--)
		top[i] = top[i - 1];
	top[i] = *prefix;
	return n;
}

unsigned
recent_top(struct recent *r, struct recent_prefix top[RECENT_TOP])
{
	struct prefixes *table = r->tables[load_relaxed(&r->older)];
	struct recent_prefix prefix;
	struct prefix_counts counts;
	unsigned n = 0;

	for (size_t i = 0; prefixes_get(table, i, prefix.name, &prefix.len, &counts); i++) {
		prefix.reads = counts.get;
		prefix.hits = counts.hit;
		n = insert(top, n, &prefix);
	}
	ASSERT(n <= RECENT_TOP);
	return n;
}

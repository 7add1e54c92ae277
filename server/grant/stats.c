/* server/grant/stats.c: `stats grant` and `stats holders`. */
#include <stdlib.h>
#include <string.h>

#include "server/grant/impl.h"
#include "server/stats/stats.h"

#define HOLDERS_AT_ONCE 256u

struct holders_cursor {
	struct stats_cursor base;
	struct counters sum;
	size_t next, count;
	struct holder_facts holders[];
};

void
grant_tell_stats(struct conn *c, struct stats_sink *sink)
{
	const struct grant_node *node = grant_node_of(c->worker);
	const struct stats_label *label = NULL;

	STAT(holders, GAUGE, "nodes", load_relaxed(&node->session_count),
	    "nodes and sidecars that cache keys of this node");
	STAT(held_keys, GAUGE, "keys", load_relaxed(&node->holds),
	    "cached copies of this node's keys, one for each key and holder");
	STAT(held_keys_limit, GAUGE, "keys", granted_limit(c->worker),
	    "cached copies above which the oldest are invalidated (--held-keys-max)");
}

static void
tell_holder(struct stats_sink *sink, size_t place, const struct holder_facts *h)
{
	char digits[NUMBER_U64_MAX_LEN];
	const struct stats_label number = stats_label_number("holder", place, digits);
	const struct stats_label *label = &number;

	STAT_TEXT(name, TEXT, "", slice_of_string(h->name), "the holder's name or address");
	STAT_TEXT(
	    kind, TEXT, "", slice_of_string(h->is_sidecar ? "sidecar" : "node"), "node or sidecar");
	STAT(keys, GAUGE, "keys", h->keys, "keys of this node that the holder caches");
	STAT(
	    hits, GAUGE, "requests", h->hits, "hits in the holder's near cache, for all primaries");
	STAT(misses, GAUGE, "requests", h->misses,
	    "misses in the holder's near cache, for all primaries");
}

static void
tell_waits(struct stats_sink *sink, const struct counters *sum)
{
	const struct stats_label *label = NULL;

	STAT(write_waits, COUNTER, "requests", sum->grant_write_waits,
	    "writes that waited for holders");
	STAT(write_wait_us, COUNTER, "microseconds", sum->grant_write_wait_us,
	    "total time that writes waited for holders");
	STAT(lease_timeouts, COUNTER, "times", sum->grant_lease_timeouts,
	    "times that writes waited for the end of a silent holder's read lease");
}

static enum report_result
holders_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct holders_cursor *h = (struct holders_cursor *)cursor;

	if (h->next == 0)
		tell_waits(sink, &h->sum);
	for (unsigned n = 0; n < HOLDERS_AT_ONCE && h->next < h->count; n++, h->next++)
		tell_holder(sink, h->next + 1, &h->holders[h->next]);
	return h->next < h->count ? REPORT_MORE : REPORT_DONE;
}

struct stats_cursor *
grant_stats_holders(struct conn *c)
{
	struct grant_node *node = grant_node_of(c->worker);
	const size_t room = load_relaxed(&node->session_count);
	struct holders_cursor *h = malloc(sizeof(*h) + room * sizeof(h->holders[0]));
	const struct grant_session *s;

	if (h == NULL)
		return NULL;
	*h = (struct holders_cursor){.base = {holders_more, stats_cursor_free}};
	counters_sum(c->worker->server, &h->sum);
	lock_take(&node->lock);
	for (s = LIST_FIRST(&node->sessions); s != NULL && h->count < room;
	     s = LIST_NEXT(s, of_node)) {
		struct holder_facts *to = &h->holders[h->count++];

		memcpy(to->name, s->facts.name, sizeof(to->name));
		to->is_sidecar = s->facts.is_sidecar;
		to->keys = load_relaxed(&s->facts.keys);
		to->hits = load_relaxed(&s->facts.hits);
		to->misses = load_relaxed(&s->facts.misses);
	}
	lock_release(&node->lock);
	return &h->base;
}

/* server/stats/stats_hotkeys.c: `stats hotkeys`: the keys that clients ask for most at this moment.
 *
 * The samples of all workers are counted (server/core/hotkeys.h), those of a few workers in one piece. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "proto/escape.h"
#include "server/core/hotkeys.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"
#include "server/stats/impl.h"
#include "slab/locks/holds.h"
#include "slab/structure.h"

/* Workers in one piece. */
#define PIECE 4u

#define HOLDERS_NAMED 8u

struct hotkeys_cursor {
	struct stats_cursor base;
	struct worker *worker; /* that answers */
	uint32_t next;         /* number of the worker whose samples are to be counted next */
	struct ranking *ranking;
};

/* The size of the value under KEY; 0 where there is none. A request seldom moves a whole tree, so
 * a tree counts with its average entry. */
static uint32_t
value_size(struct store *st, const struct hotkeys_key *key)
{
	const struct store_key hashed = store_key(st, key->name, key->len);
	struct store_entry entry;
	uint64_t size = 0;

	store_enter(st, &hashed, &entry);
	if (entry.found)
		size = store_entry_has_string(&entry) ? entry.view.size
						      : structure_view_bytes(&entry.view);
	if (entry.found && structure_view_is_tree(&entry.view))
		size /= structure_view_count(&entry.view);
	store_leave(&entry);
	return size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
}

/* Adds nothing for a key without cached copies. */
static void
tell_holders(struct stats_sink *sink, const struct stats_label *label, struct store *st,
    const struct hotkeys_key *key)
{
	const struct store_key hashed = store_key(st, key->name, key->len);
	const struct store_holder *holders[STORE_HOLDERS_MAX];
	struct buffer names = {0};
	struct store_entry entry;
	unsigned count;

	store_enter(st, &hashed, &entry);
	count = store_entry_holders(&entry, holders);
	for (unsigned i = 0; i < count && i < HOLDERS_NAMED; i++)
		buffer_printf(&names, "%s%s", i > 0 ? "," : "", holders[i]->name);
	store_leave(&entry);
	if (count > 0 && !names.failed) {
		STAT(holders, GAUGE, "nodes", count, "nodes and sidecars that cache the key");
		STAT_TEXT(held_by, TEXT, "", buffer_bytes(&names),
		    "the first eight holders of the key, separated by commas");
	}
	buffer_fini(&names);
}

/* Tells KEY, which is number PLACE. Clients ask for ALL keys in a second. */
static void
tell_key(struct stats_sink *sink, struct store *st, unsigned place, const struct hotkeys_key *key,
    uint64_t all)
{
	char number[NUMBER_U64_MAX_LEN], name[ESCAPED_MAX(STORE_KEY_MAX)], share[16];
	const struct stats_label rank = stats_label_number("rank", place, number), *label = &rank;
	const char *end = escape_key(name, slice_of(key->name, key->len));
	uint64_t rate = key->reads + key->writes;

	ASSERT(all > 0);
	(void)snprintf(share, sizeof(share), "%.4f", rate < all ? (double)rate / (double)all : 1.0);
	STAT_TEXT(key, TEXT, "", slice_of(name, (size_t)(end - name)), "a hot key, URI-encoded");
	STAT(rate, GAUGE, "requests", rate, "requests per second for the key");
	STAT_TEXT(share, GAUGE, "ratio", slice_of_string(share), "the key's share of all requests");
	STAT(read_rate, GAUGE, "requests", key->reads, "reads per second of the key");
	STAT(write_rate, GAUGE, "requests", key->writes, "writes per second of the key");
	STAT(byte_rate, GAUGE, "bytes", rate * value_size(st, key),
	    "bytes per second for the key, based on its current value size");
	tell_holders(sink, label, st, key);
}

/* Reports the extremes among the COUNT hottest keys. They name no key, so -X does not hide them. */
static void
tell_extremes(
    struct stats_sink *sink, struct store *st, const struct hotkeys_key *top, unsigned count)
{
	const struct stats_label *label = NULL;
	uint32_t largest = 0;
	uint64_t highest = 0;

	for (unsigned i = 0; i < count; i++) {
		const uint32_t size = value_size(st, &top[i]);
		const uint64_t rate = top[i].reads + top[i].writes;

		highest = rate > highest ? rate : highest;
		largest = size > largest ? size : largest;
	}
	STAT(top_rate, GAUGE, "requests", highest, "requests per second for the hottest key");
	STAT(largest_value, GAUGE, "bytes", largest, "largest value among the hottest keys");
}

static enum report_result
hotkeys_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct hotkeys_cursor *h = (struct hotkeys_cursor *)cursor;
	const struct server *server = h->worker->server;
	const struct stats_label *label = NULL;
	struct hotkeys_key top[HOTKEYS_TOP];
	unsigned count;
	uint64_t all;

	ASSERT(worker_is_own(h->worker) && h->next <= server->worker_count);
	for (unsigned i = 0; i < PIECE && h->next < server->worker_count; i++)
		ranking_add(h->ranking, &server->workers[h->next++]->hotkeys);
	if (h->next < server->worker_count)
		return REPORT_MORE;
	all = ranking_rate(h->ranking);
	count = ranking_top(h->ranking, top);
	STAT(key_rate, GAUGE, "requests", all, "keys requested per second");
	tell_extremes(sink, h->worker->store, top, count);
	for (unsigned i = 0; i < count && load_relaxed(&server->settings->dump_enabled); i++)
		tell_key(sink, h->worker->store, i + 1, &top[i], all > 0 ? all : 1);
	return REPORT_DONE;
}

static void
hotkeys_free(struct stats_cursor *cursor)
{
	struct hotkeys_cursor *h = (struct hotkeys_cursor *)cursor;

	ranking_free(&h->ranking);
	free(h);
}

struct stats_cursor *
stats_hotkeys(struct conn *c)
{
	struct worker *w = c->worker;
	struct hotkeys_cursor *h = malloc(sizeof(*h));

	if (h == NULL)
		return NULL;
	*h = (struct hotkeys_cursor){
	    .base = {hotkeys_more, hotkeys_free},
	    .worker = w,
	    .ranking = ranking_new(w->server->worker_count, monotonic_ms()),
	};
	if (h->ranking != NULL)
		return &h->base;
	free(h);
	return NULL;
}

/* server/stats/stats.c: the list of groups, and helpers for sinks and cursors. */
#include "server/stats/stats.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/losses.h"
#include "server/core/logins.h"
#include "server/core/region_hooks.h"
#include "server/core/slow.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"
#include "server/stats/impl.h"
#include "server/stats/prefix.h"

/* Lines that stats_tell_lines takes at a time. */
#define PIECE 64u

void
stats_number_as_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, uint64_t value)
{
	char text[NUMBER_U64_MAX_LEN];
	const char *end = number_format_u64(text, value);

	stats_text(sink, figure, label, slice_of(text, (size_t)(end - text)));
}

void
stats_cursor_free(struct stats_cursor *cursor)
{
	free(cursor);
}

bool
stats_shows_names(const struct conn *c)
{
	const struct user *user = conn_user(c);

	return load_relaxed(&c->worker->server->settings->dump_enabled) &&
	    (user != NULL ? user_shares(user, USER_DUMP) : c->authenticated);
}

bool
stats_tell_lines(struct stats_sink *sink, struct slice *lines)
{
	char text[512];
	const struct stats_figure figure = {text, STATS_TEXT, "", "a line of an answer", false};

	for (unsigned i = 0; i < PIECE && lines->len > 0; i++) {
		struct slice value = slice_take_until(lines, '\n');
		const struct slice name = slice_take_until(&value, ' ');

		(void)snprintf(text, sizeof(text), "%.*s", (int)name.len, name.ptr);
		stats_text(sink, &figure, NULL, value);
	}
	return lines->len > 0;
}

void
stats_reset(struct server *server)
{
	counters_reset(server);
	losses_reset();
	store_stats_reset(server->store);
	prefixes_reset(server->prefixes);
	slow_log_reset(server->slow);
	recent_reset(server->recent);
	if (server->region != NULL)
		server->region_hooks->stats_reset(server->region);
}

static void
stats_warm(struct conn *c, struct stats_sink *sink)
{
	c->worker->server->warm_hooks->stats(c, sink);
}

static void
stats_regions(struct conn *c, struct stats_sink *sink)
{
	if (c->worker->server->region != NULL)
		c->worker->server->region_hooks->stats(c, sink);
}

/* The groups that any server has. "detail dump" is never the first word of a command: `stats detail` asks for that
 * group. */
static const struct stats_group groups[] = {
    {.name = "", .tell = stats_general},
    {.name = "settings", .tell = stats_settings},
    {.name = "config", .tell = stats_config},
    {.name = "items", .prefix = "items:", .tell = stats_items},
    {.name = "slabs", .tell = stats_slabs},
    {.name = "sizes", .begin = stats_sizes},
    {.name = "conns", .begin = stats_conns},
    {.name = "threads", .tell = stats_threads},
    {.name = "latency", .tell = stats_latency},
    {.name = "commands", .tell = stats_commands},
    {.name = "detail dump", .begin = stats_prefixes},
    {.name = "journal", .tell = stats_journal}, /* only with --data-dir */
    {.name = "flash", .tell = stats_flash},     /* only with --flash */
    {.name = "warm", .tell = stats_warm},       /* only with --warm-from */
    {.name = "users", .tell = stats_users},     /* only with users */
    {.name = "pubsub", .tell = stats_pubsub},
    {.name = "losses", .tell = stats_losses},
    {.name = "misses", .tell = stats_misses},
    {.name = "evictions", .prefix = "evictions:", .tell = stats_evictions},
    {.name = "pools", .prefix = "pools:", .tell = stats_pools},
    {.name = "regions", .prefix = "regions:", .tell = stats_regions},
    {.name = "hotkeys", .prefix = "hotkeys:", .begin = stats_hotkeys, .brief = true},
    {.name = "slow", .prefix = "slow:", .begin = stats_slow, .brief = true},
    {.name = NULL},
};

const struct stats_group *
stats_group_next(const struct worker *w, const struct stats_group *group)
{
	const struct stats_group *next = group == NULL ? groups : group + 1;
	bool is_last = next == &groups[sizeof(groups) / sizeof(groups[0]) - 1];

	if (next->tell == stats_journal && w->server->journal == NULL)
		next++;
	if (next->tell == stats_flash && w->server->flash == NULL)
		next++;
	if (next->tell == stats_warm && w->server->warm == NULL)
		next++;
	if (next->tell == stats_users && w->users == NULL)
		next++;
	if (is_last && w->cluster != NULL)
		next = w->server->cluster_hooks->stats_groups;
	return next->name != NULL ? next : NULL;
}

const struct stats_group *
stats_group_find(const struct worker *w, struct slice name)
{
	const struct stats_group *group = NULL;

	while ((group = stats_group_next(w, group)) != NULL)
		if (slice_is(name, group->name))
			return group;
	return NULL;
}

/* Groups ask a connection for its worker, and for nothing else. */
bool
stats_group_tell(struct worker *w, const struct stats_group *group, struct stats_sink *sink)
{
	struct conn *c = conn_inner_new(w, PROTOCOL_FIRST);
	struct stats_cursor *cursor = NULL;

	ASSERT(worker_is_own(w) && (group->begin == NULL || group->brief));
	if (c == NULL)
		return false;
	sink->group = group;
	if (group->begin == NULL)
		group->tell(c, sink);
	else if ((cursor = group->begin(c)) != NULL) {
		while (cursor->more(cursor, sink) == REPORT_MORE)
			;
		cursor->free(cursor);
	}
	conn_free(&c);
	return group->begin == NULL || cursor != NULL;
}

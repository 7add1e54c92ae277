/* server/region/stats.c: `stats regions`. What the lock guards is copied first, so no sink runs under it. */
#include "server/region/stats.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/monotonic.h"
#include "server/region/log/log.h"
#include "server/settings/settings.h"
#include "server/stats/stats.h"

#define NUMBER_SIZE 24u

static const char *const state_names[] = {
#define STATE(symbol, name, text) name,
#include "server/region/tbl/states.h"
#undef STATE
};

struct source_copy {
	char name[QUOTA_NAME_MAX + 1];
	enum region_state state;
	char error[REGION_ERROR_SIZE];
	uint64_t outage_begin;
};

/* The milliseconds from BEGIN to END, or no text unless IS_KNOWN. */
static struct slice
span(char text[NUMBER_SIZE], bool is_known, uint64_t begin, uint64_t end)
{
	const char *behind = number_format_u64(text, end > begin ? (end - begin) / REGION_MS : 0);

	return is_known ? slice_of(text, (size_t)(behind - text)) : (struct slice){0};
}

static struct slice
signed_ms(char text[NUMBER_SIZE], int64_t nanoseconds)
{
	(void)snprintf(text, NUMBER_SIZE, "%" PRId64, nanoseconds / (int64_t)REGION_MS);
	return slice_of_string(text);
}

static void
tell_node(struct stats_sink *sink, struct region *r)
{
	const struct stats_label only_prefix = {"", SLICE_LITERAL("")}, *label = &only_prefix;
	const char *name = r->server->settings->region;
	const uint64_t changes = load_relaxed(&r->reset.log_changes);
	const uint64_t overwritten = load_relaxed(&r->reset.log_overwritten);
	struct region_log_stats log = region_log_stats(r);

	log.changes -= changes < log.changes ? changes : log.changes;
	log.overwritten -= overwritten < log.overwritten ? overwritten : log.overwritten;
#define OF_NODE
#include "server/region/tbl/stats.h"
#undef OF_NODE
}

static void
tell_pool(
    struct stats_sink *sink, const struct quota_pool *settings, const struct region_pool *pool)
{
	const struct stats_label name = {"pool", slice_of_string(settings->name)}, *label = &name;
	char text[QUOTA_VALUE_SIZE];

#define OF_POOL
#include "server/region/tbl/stats.h"
#undef OF_POOL
}

static void
tell_source(struct stats_sink *sink, const struct quota_pool *settings,
    const struct source_copy *source, const struct source_status *s)
{
	const uint64_t checkpoint = load_relaxed(&s->checkpoint);
	const uint64_t flush_due = load_relaxed(&s->flush_due);
	const uint64_t now = region_wall();
	const uint32_t max_stale = settings->max_stale;
	char names[2 * (QUOTA_NAME_MAX + 1)], text[NUMBER_SIZE];
	const int len = snprintf(names, sizeof(names), "%s:%s", settings->name, source->name);
	const struct stats_label both = {"pool:source", slice_of(names, (size_t)len)},
				 *label = &both;

#define OF_SOURCE
#include "server/region/tbl/stats.h"
#undef OF_SOURCE
}

static void
copy_pool(struct region *r, unsigned slot, struct quota_pool *settings,
    struct source_copy sources[QUOTA_FOLLOW_MAX])
{
	const struct region_pool *pool = &r->pools[slot];

	lock_take(&r->lock);
	*settings = pool->settings;
	for (unsigned i = 0; i < QUOTA_FOLLOW_MAX; i++) {
		memcpy(sources[i].name, pool->sources[i].name, sizeof(sources[i].name));
		memcpy(sources[i].error, pool->sources[i].status.error, sizeof(sources[i].error));
		sources[i].state = pool->sources[i].status.state;
		sources[i].outage_begin = pool->sources[i].status.outage_begin;
	}
	lock_release(&r->lock);
}

void
region_stats(struct conn *c, struct stats_sink *sink)
{
	struct region *r = c->worker->server->region;
	struct source_copy sources[QUOTA_FOLLOW_MAX];
	struct quota_pool settings;
	bool is_first = true;

	for (unsigned slot = 0; slot < QUOTA_SLOTS && load_acquire(&r->is_used); slot++) {
		copy_pool(r, slot, &settings, sources);
		if (settings.share == QUOTA_SHARE_NONE)
			continue;
		if (is_first)
			tell_node(sink, r);
		is_first = false;
		tell_pool(sink, &settings, &r->pools[slot]);
		for (unsigned i = 0; i < QUOTA_FOLLOW_MAX; i++)
			if (sources[i].name[0] != '\0')
				tell_source(sink, &settings, &sources[i],
				    &r->pools[slot].sources[i].status);
	}
}

void
region_stats_tick(struct region *r)
{
	lock_take(&r->lock);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		for (unsigned i = 0; i < QUOTA_FOLLOW_MAX && r->pools[slot].settings.follows > 0;
		     i++) {
			struct source_status *s = &r->pools[slot].sources[i].status;

			if (s->state == REGION_STREAMING || s->state == REGION_STANDBY)
				s->outage_begin = 0;
			else if (s->outage_begin == 0)
				s->outage_begin = monotonic_ms();
		}
	}
	lock_release(&r->lock);
}

static void
reset_source(struct source_status *s)
{
	uint64_t *const counters[] = {&s->bytes, &s->changes, &s->conflicts, &s->gaps, &s->flushes,
	    &s->copies, &s->copied_items};

	for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
		store_relaxed(counters[i], 0);
}

void
region_stats_reset(struct region *r)
{
	const struct region_log_stats log = region_log_stats(r);

	store_relaxed(&r->reset.log_changes, log.changes);
	store_relaxed(&r->reset.log_overwritten, log.overwritten);
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++) {
		store_relaxed(&r->pools[slot].sent_bytes, 0);
		for (unsigned i = 0; i < QUOTA_FOLLOW_MAX; i++)
			reset_source(&r->pools[slot].sources[i].status);
	}
}

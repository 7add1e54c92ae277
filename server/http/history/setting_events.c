/* server/http/history/setting_events.c: see setting_events.h. */
#include "server/http/history/setting_events.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "server/core/load_gate.h"
#include "server/core/server.h"
#include "server/stats/setting_changes.h"

/* The settings among the statistics of a pool. */
static const struct pool_setting {
	const char *statistic;
	enum quota_setting setting;
} pool_settings[] = {
    {"prefix", QUOTA_SETTING_PREFIX},
    {"eviction", QUOTA_SETTING_EVICTION},
    {"ttl", QUOTA_SETTING_TTL},
    {"jitter", QUOTA_SETTING_JITTER},
    {"compress", QUOTA_SETTING_COMPRESS},
    {"journal", QUOTA_SETTING_JOURNAL},
    {"min_bytes", QUOTA_SETTING_MIN},
    {"max_bytes", QUOTA_SETTING_MAX},
    {"flash", QUOTA_SETTING_FLASH},
};

bool
setting_events_gather(struct pool_reading *r, struct server *server)
{
	static const char *const groups[] = {"pools"};
	uint64_t installations;

	if (load_gate_is_closed(server))
		return false;
	installations = quota_slots(server->store, r->configured);
	return figures_gather(&r->figures, server, groups, sizeof(groups) / sizeof(groups[0])) &&
	    quota_slots(server->store, r->configured) == installations;
}

/* Writes SETTING of the pool NAME as it is configured; it is empty if it is unset. */
static struct slice
configured_value(const struct pool_reading *r, struct slice name, enum quota_setting setting,
    char text[QUOTA_VALUE_SIZE])
{
	for (unsigned slot = 0; slot < QUOTA_SLOTS; slot++)
		if (slice_is(name, r->configured[slot].name))
			return slice_of(
			    text, quota_setting_print(&r->configured[slot], setting, text));
	return SLICE_LITERAL("");
}

static const struct sample *
sample_at(const struct figures *f, uint32_t index)
{
	return index != FIGURES_NONE ? figures_sample(f, index) : NULL;
}

/* FAMILY may be NULL. */
static const struct sample *
first_sample(const struct figures *f, const struct family *family)
{
	return family != NULL ? sample_at(f, family->first) : NULL;
}

static const struct sample *
find_sample(const struct figures *f, const struct family *family, struct slice label)
{
	const struct sample *s = first_sample(f, family);

	while (s != NULL && !slice_equal(figures_label(f, s), label))
		s = sample_at(f, s->next);
	return s;
}

static void
note_value(struct history *h, const char *node, struct slice pool, const char *name,
    struct slice from, struct slice to)
{
	char detail[HISTORY_TEXT_MAX], values[SETTING_CHANGE_MAX] = "";

	if (slice_equal(from, to))
		return;
	if (strcmp(name, "prefix") != 0)
		setting_change_describe(values, from, to);
	(void)snprintf(detail, sizeof(detail), "%.*s %s%s", (int)pool.len, pool.ptr, name, values);
	history_note(h, HISTORY_POOL, node, detail, 0);
}

static void
compare(struct history *h, const char *node, const struct pool_reading *before,
    const struct pool_reading *now, const struct pool_setting *which)
{
	const struct figures *then = &before->figures, *f = &now->figures;
	const struct family *old = figures_find(then, "pools", which->statistic);
	char from[QUOTA_VALUE_SIZE], to[QUOTA_VALUE_SIZE];

	for (const struct sample *s = first_sample(f, figures_find(f, "pools", which->statistic));
	     s != NULL; s = sample_at(f, s->next)) {
		const struct slice pool = figures_label(f, s);
		const struct sample *was = find_sample(then, old, pool);

		if (was != NULL &&
		    !slice_equal(configured_value(before, pool, which->setting, from),
			configured_value(now, pool, which->setting, to)))
			note_value(h, node, pool, which->statistic, figures_value(then, was),
			    figures_value(f, s));
	}
}

/* Notes the pools that A has and B lacks. */
static void
note_extra_pools(struct history *h, const char *node, const struct figures *a,
    const struct figures *b, const char *verb)
{
	const struct family *others = figures_find(b, "pools", "eviction");
	char detail[HISTORY_TEXT_MAX];

	for (const struct sample *s = first_sample(a, figures_find(a, "pools", "eviction"));
	     s != NULL; s = sample_at(a, s->next)) {
		const struct slice pool = figures_label(a, s);

		if (find_sample(b, others, pool) != NULL)
			continue;
		(void)snprintf(detail, sizeof(detail), "%.*s %s", (int)pool.len, pool.ptr, verb);
		history_note(h, HISTORY_POOL, node, detail, 0);
	}
}

void
setting_events_note(struct history *h, const char *node, const struct pool_reading *before,
    const struct pool_reading *now)
{
	ASSERT(!before->figures.incomplete && !now->figures.incomplete);
	note_extra_pools(h, node, &before->figures, &now->figures, "removed");
	note_extra_pools(h, node, &now->figures, &before->figures, "added");
	for (size_t i = 0; i < sizeof(pool_settings) / sizeof(pool_settings[0]); i++)
		compare(h, node, before, now, &pool_settings[i]);
}

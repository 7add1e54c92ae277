/* server/http/history/setting_events.c: see setting_events.h. */
#include "server/http/history/setting_events.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "server/stats/setting_changes.h"

/* The settings among the statistics of a pool. */
static const char *const pool_settings[] = {"prefix", "eviction", "ttl", "jitter", "compress",
    "journal", "flash", "min_bytes", "max_bytes"};

bool
setting_events_gather(struct figures *f, struct server *server)
{
	static const char *const groups[] = {"pools"};

	return figures_gather(f, server, groups, sizeof(groups) / sizeof(groups[0]));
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
compare(struct history *h, const char *node, const struct figures *before,
    const struct figures *now, const struct family *family)
{
	const struct family *old = figures_find(before, family->group, family->figure.name);

	for (const struct sample *s = first_sample(now, family); s != NULL;
	     s = sample_at(now, s->next)) {
		const struct sample *was = find_sample(before, old, figures_label(now, s));

		if (was != NULL)
			note_value(h, node, figures_label(now, s), family->figure.name,
			    figures_value(before, was), figures_value(now, s));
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

static bool
is_setting(const struct family *family)
{
	for (size_t i = 0; i < sizeof(pool_settings) / sizeof(pool_settings[0]); i++)
		if (strcmp(family->figure.name, pool_settings[i]) == 0)
			return true;
	return false;
}

void
setting_events_note(
    struct history *h, const char *node, const struct figures *before, const struct figures *now)
{
	const struct family *families = now->families.data;

	ASSERT(!before->incomplete && !now->incomplete);
	note_extra_pools(h, node, before, now, "removed");
	note_extra_pools(h, node, now, before, "added");
	for (uint32_t i = 0; i < now->families.count; i++)
		if (is_setting(&families[i]))
			compare(h, node, before, now, &families[i]);
}

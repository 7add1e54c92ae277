/* ringctl/commands/node_progress.c: see node_progress.h. */
#include "ringctl/commands/node_progress.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "ringctl/commands/commands.h"
#include "ringctl/progress.h"

static uint64_t
figure(json_t *trouble, json_t *stats, const char *name)
{
	return figure_unsigned(
	    node_figure(stats, slice_of_string(string_in(trouble, "node")), name), 0);
}

/* SECONDS is 0 if they are unknown. Unfinished work is never at 100 %. */
static void
add(json_t *trouble, const char *work, uint64_t done, uint64_t total, uint64_t seconds)
{
	if (total == 0)
		return;
	(void)json_object_set_new(trouble, "progress",
	    json_pack("{s:s, s:i, s:o*}", "work", work, "percent",
		(int)MIN(99, 100 * (double)done / (double)total), "seconds_left",
		seconds > 0 ? json_integer((json_int_t)seconds) : NULL));
}

/* While a node fills up, the items that it lacks tell more than its present walk does. */
static void
add_resync(json_t *trouble, json_t *stats)
{
	const uint64_t items = (uint64_t)number_in(trouble, "items");
	const uint64_t all = (uint64_t)number_in(trouble, "of_items");
	const uint64_t rate = figure(trouble, stats, "resync_item_rate");
	const uint64_t steps = figure(trouble, stats, "resync_steps_total");
	const uint64_t walk = figure(trouble, stats, "resync_seconds_left");

	if (all > items && rate > 0 && (items < all - all / 10 || steps == 0))
		add(trouble, "resync", items, all, MAX(walk, (all - items) / rate + 1));
	else
		add(trouble, "pass", figure(trouble, stats, "resync_steps_done"), steps, walk);
}

void
node_progress_add(json_t *trouble, json_t *stats)
{
	if (number_in(trouble, "status") == STATUS_CATCHING_UP)
		add_resync(trouble, stats);
	else if (number_in(trouble, "status") == STATUS_DOWN)
		add(trouble, "load", figure(trouble, stats, "load_done_bytes"),
		    figure(trouble, stats, "load_total_bytes"),
		    figure(trouble, stats, "load_seconds_left"));
}

void
node_progress_append(json_t *trouble, char *text, size_t size)
{
	json_t *progress = json_object_get(trouble, "progress");
	const size_t len = strlen(text);
	const char *work = "the resync";
	char left[HUMAN_MAX + 16] = "", time[HUMAN_MAX];

	if (progress == NULL)
		return;
	if (strcmp(string_in(progress, "work"), "load") == 0)
		work = "the load of its items";
	else if (strcmp(string_in(progress, "work"), "pass") == 0)
		work = "the current pass over its items";
	if (number_in(progress, "seconds_left") > 0)
		(void)snprintf(left, sizeof(left), ", about %s left",
		    human_duration(time, (uint64_t)number_in(progress, "seconds_left")));
	(void)snprintf(text + len, size - len, "; %s is %lld%% done%s", work,
	    number_in(progress, "percent"), left);
}

/* ringctl/commands/losses.c: see losses.h. */
#include "ringctl/commands/losses.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "base/losses.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/findings.h"
#include "ringctl/commands/survey.h"
#include "ringctl/progress.h"

#define NAMED_MAX 3u /* more nodes with one reason share a line, unless --verbose is given */

static json_int_t
number_of(json_t *stats, const char *label, const char *name)
{
	return figure_number(node_figure(stats, slice_of_string(label), name));
}

static void
add_reasons(json_t *list, struct slice node, json_t *stats)
{
	for (enum loss_reason reason = 0; reason < LOSS_REASONS; reason++) {
		const char *name = loss_name(reason);
		const json_int_t items = number_of(stats, name, "lost_items"),
				 uncounted = number_of(stats, name, "uncounted");

		if (items > 0 || uncounted > 0)
			(void)json_array_append_new(list,
			    json_pack("{s:o, s:s, s:I, s:I, s:I, s:s}", "node", json_of(node),
				"reason", name, "items", items, "uncounted", uncounted, "at",
				number_of(stats, name, "last_timestamp"), "text",
				loss_text(reason)));
	}
}

static void
add_journals(json_t *list, struct slice node, json_t *stats)
{
	for (char label[] = "0"; label[0] <= '9'; label[0]++) {
		const char *path = node_figure(stats, slice_of_string(label), "aside_path");

		if (path != NULL)
			(void)json_array_append_new(list,
			    json_pack("{s:o, s:o, s:I, s:I, s:I, s:I}", "node", json_of(node),
				"path", json_of(slice_of_string(path)), "items",
				number_of(stats, label, "aside_items"), "lost",
				number_of(stats, label, "aside_lost"), "bytes",
				number_of(stats, label, "aside_bytes"), "at",
				number_of(stats, label, "aside_timestamp")));
	}
}

static void
add_restores(json_t *list, struct slice node, json_t *stats)
{
	const char *path = json_string_value(json_object_get(stats, "restore_aside_path"));
	const char *count = json_string_value(json_object_get(stats, "restore_asides"));

	if (path != NULL)
		(void)json_array_append_new(list,
		    json_pack("{s:o, s:o, s:I}", "node", json_of(node), "path",
			json_of(slice_of_string(path)), "count", (json_int_t)figure_number(count)));
}

static void
add_stale_rdb(json_t *list, struct slice node, json_t *stats)
{
	const char *path = json_string_value(json_object_get(stats, "stale_rdb_path"));
	const char *written = json_string_value(json_object_get(stats, "stale_rdb_timestamp"));

	if (path != NULL)
		(void)json_array_append_new(list,
		    json_pack("{s:o, s:o, s:I}", "node", json_of(node), "path",
			json_of(slice_of_string(path)), "at", (json_int_t)figure_number(written)));
}

void
status_add_losses(
    json_t *status, const struct options *o, const struct topology *t, json_t *cluster_stats)
{
	struct survey s = {
	    .group = "losses", .figure = "aside_journals", .t = t, .cluster_stats = cluster_stats};
	json_t *losses = json_array(), *journals = json_array(), *files = json_array();
	json_t *restores = json_array();

	survey_ask(&s, o);
	for (unsigned i = 0; i < s.count; i++) {
		const struct slice node = survey_name(&s, i);

		add_reasons(losses, node, s.answers[i]);
		add_journals(journals, node, s.answers[i]);
		add_restores(restores, node, s.answers[i]);
		add_stale_rdb(files, node, s.answers[i]);
		json_decref(s.answers[i]);
	}
	(void)json_object_set_new(status, "losses", losses);
	(void)json_object_set_new(status, "set_aside", journals);
	(void)json_object_set_new(status, "restore_asides", restores);
	(void)json_object_set_new(status, "stale_rdb", files);
}

static const char *
age_of(json_t *one, char text[HUMAN_MAX])
{
	const long long now = time(NULL), at = number_in(one, "at");

	return human_duration(text, at > 0 && now > at ? (uint64_t)(now - at) : 0);
}

static void
print_restores(json_t *restores)
{
	json_t *one;
	size_t i;

	json_array_foreach(restores, i, one)
	{
		const long long count = number_in(one, "count");

		(void)printf(
		    "%s%s has set files aside after %lld restore%s of its data directory: %s\n",
		    i == 0 ? "\n" : "", string_in(one, "node"), count, count == 1 ? "" : "s",
		    string_in(one, "path"));
	}
	if (json_array_size(restores) > 0)
		(void)printf(
		    "The server never deletes these files. Delete the directory once you do not need that state.\n");
}

static void
print_stale_rdb(json_t *files)
{
	char age[HUMAN_MAX];
	json_t *one;
	size_t i;

	json_array_foreach(files, i, one)
	{
		(void)printf("%sNote: %s has a stale RDB file, written %s ago: %s\n",
		    i == 0 ? "\n" : "", string_in(one, "node"), age_of(one, age),
		    string_in(one, "path"));
	}
	if (json_array_size(files) > 0)
		(void)printf(
		    "BGSAVE does not update that file, so a backup job that copies it gets stale data.\n"
		    "Use `ringctl backup` or `ringctl export`, and move the file away once its keys are imported.\n");
}

/* Returns those LOSSES that have REASON, or only their sum if they are many and ARE_SUMMED. */
static json_t *
losses_with(json_t *losses, enum loss_reason reason, bool are_summed)
{
	json_t *found = json_array(), *one;
	json_int_t items = 0, uncounted = 0, at = 0;
	size_t i;

	json_array_foreach(losses, i, one)
	{
		if (strcmp(string_in(one, "reason"), loss_name(reason)) != 0)
			continue;
		(void)json_array_append(found, one);
		items += number_in(one, "items");
		uncounted += number_in(one, "uncounted");
		at = MAX(at, number_in(one, "at"));
	}
	if (!are_summed || json_array_size(found) <= NAMED_MAX)
		return found;
	one = json_pack("[{s:o, s:I, s:I, s:I}]", "node",
	    json_sprintf("%zu nodes", json_array_size(found)), "items", items, "uncounted",
	    uncounted, "at", at);
	json_decref(found);
	return one;
}

static void
print_lost_items(json_t *status)
{
	json_t *losses = json_object_get(status, "losses"), *one;
	char amount[LOSS_AMOUNT_MAX], age[HUMAN_MAX];
	size_t i;

	if (json_array_size(losses) > 0)
		(void)putchar('\n');
	for (enum loss_reason reason = 0; reason < LOSS_REASONS; reason++) {
		json_t *found = losses_with(losses, reason, !status_is_verbose(status));

		json_array_foreach(found, i, one)
		{
			const struct loss loss = {.items = (uint64_t)number_in(one, "items"),
			    .uncounted = (uint64_t)number_in(one, "uncounted")};

			(void)printf("%s lost %s (%s, last %s ago): %s\n", string_in(one, "node"),
			    loss_amount(&loss, amount), loss_name(reason), age_of(one, age),
			    loss_text(reason));
		}
		json_decref(found);
	}
}

void
status_print_losses(json_t *status)
{
	json_t *journals = json_object_get(status, "set_aside"), *one;
	char age[HUMAN_MAX], size[HUMAN_MAX];
	size_t i;

	print_lost_items(status);
	json_array_foreach(journals, i, one)
	{
		(void)printf(
		    "%s%s set aside a journal %s ago (%lld items, %lld counted as lost, %s): %s\n",
		    i == 0 ? "\n" : "", string_in(one, "node"), age_of(one, age),
		    number_in(one, "items"), number_in(one, "lost"),
		    human_bytes(size, (uint64_t)number_in(one, "bytes")), string_in(one, "path"));
	}
	if (json_array_size(journals) > 0)
		(void)printf(
		    "If items are missing, run `ringctl restore DIRECTORY` on that host. Then delete the directory.\n");
	print_restores(json_object_get(status, "restore_asides"));
	print_stale_rdb(json_object_get(status, "stale_rdb"));
}

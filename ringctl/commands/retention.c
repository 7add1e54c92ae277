/* ringctl/commands/retention.c: see retention.h. */
#include "ringctl/commands/retention.h"

#include <stdio.h>
#include <string.h>

#include "ringctl/commands/commands.h"
#include "ringctl/commands/findings.h"
#include "ringctl/progress.h"

/* FIGURE is the name in `stats cluster`. */
static json_int_t
read_figure(json_t *stats, struct slice node, const char *figure)
{
	if (node.len == 0)
		return figure_number(text_in(stats, figure + strlen("journal_")));
	return figure_number(node_figure(stats, node, figure));
}

void
status_add_retention(json_t *node, json_t *stats, struct slice name)
{
	const json_int_t wanted = read_figure(stats, name, "journal_retain_seconds");
	const json_int_t bytes = read_figure(stats, name, "journal_retained_bytes");

	if (wanted <= 0 && bytes <= 0)
		return;
	(void)json_object_set_new(node, "history",
	    json_pack("{s:I, s:I, s:I, s:I}", "retain_seconds", wanted, "covered_seconds",
		read_figure(stats, name, "journal_retained_seconds"), "bytes", bytes,
		"early_deletions", read_figure(stats, name, "journal_early_deletions")));
}

static bool
is_cut_short(json_t *history)
{
	return number_in(history, "early_deletions") > 0 &&
	    number_in(history, "covered_seconds") < number_in(history, "retain_seconds");
}

static void
print_node(const char *name, json_t *history, const char *remark)
{
	const uint64_t covered = (uint64_t)number_in(history, "covered_seconds");
	const uint64_t wanted = (uint64_t)number_in(history, "retain_seconds");
	const long long early = number_in(history, "early_deletions");
	char covered_text[HUMAN_MAX], wanted_text[HUMAN_MAX], bytes[HUMAN_MAX];

	if (wanted == 0) {
		(void)printf(
		    "  %s: %s of earlier history, which does not expire; set journal-retain to a "
		    "duration to continue it, or to 0 to delete it\n",
		    name, human_bytes(bytes, (uint64_t)number_in(history, "bytes")));
		return;
	}
	(void)printf("  %s: covers %s of %s, with %s retained%s", name,
	    human_duration(covered_text, covered), human_duration(wanted_text, wanted),
	    human_bytes(bytes, (uint64_t)number_in(history, "bytes")), remark);
	if (is_cut_short(history))
		(void)printf("; %lld %s deleted early, so check the disk's free space and the log",
		    early, early == 1 ? "file was" : "files were");
	(void)printf("\n");
}

/* Returns the history that covers the least time, or NULL if no node has one. */
static json_t *
shortest_history(json_t *nodes)
{
	json_t *shortest = NULL;

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *history = json_object_get(json_array_get(nodes, i), "history");

		if (history != NULL &&
		    (shortest == NULL ||
			number_in(history, "covered_seconds") <
			    number_in(shortest, "covered_seconds")))
			shortest = history;
	}
	return shortest;
}

void
status_print_retention(json_t *status)
{
	json_t *nodes = json_object_get(status, "nodes"), *shortest = shortest_history(nodes);
	const bool is_verbose = status_is_verbose(status);

	if (shortest == NULL)
		return;
	(void)printf("journal history, for ringctl restore --until:\n");
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *node = json_array_get(nodes, i),
		       *history = json_object_get(node, "history");

		if (history == NULL)
			continue;
		if (is_verbose || history == shortest || is_cut_short(history) ||
		    number_in(history, "retain_seconds") == 0)
			print_node(string_in(node, "name"), history,
			    history == shortest && !is_verbose && json_array_size(nodes) > 1
				? " (no node covers less)"
				: "");
	}
	if (is_verbose && !json_is_true(json_object_get(status, "standalone")))
		(void)puts(
		    "  A time before a node's removal or replacement also needs that node's data directory.\n"
		    "  To list the times that can be restored, run: ringctl restore --dry-run DIR...");
}

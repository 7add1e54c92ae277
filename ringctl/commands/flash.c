/* ringctl/commands/flash.c: see flash.h. */
#include "ringctl/commands/flash.h"

#include <stdio.h>
#include <string.h>

#include "ringctl/commands/commands.h"
#include "ringctl/commands/findings.h"
#include "ringctl/progress.h"

/* FIGURE is the name in `stats cluster`. */
static const char *
read_figure(json_t *stats, struct slice node, const char *figure)
{
	if (node.len == 0)
		return text_in(stats, figure + strlen("flash_"));
	return node_figure(stats, node, figure);
}

static json_int_t
read_number(json_t *stats, struct slice node, const char *figure)
{
	return figure_number(read_figure(stats, node, figure));
}

void
status_add_flash(json_t *node, json_t *stats, struct slice name)
{
	const char *state = read_figure(stats, name, "flash_state");

	if (state == NULL)
		return;
	(void)json_object_set_new(node, "flash",
	    json_pack("{s:s, s:I, s:I, s:I}", "state", state, "live_bytes",
		read_number(stats, name, "flash_live_bytes"), "size_bytes",
		read_number(stats, name, "flash_size_bytes"), "items",
		read_number(stats, name, "flash_items")));
}

void
status_judge_flash(json_t *status)
{
	json_t *nodes = json_object_get(status, "nodes");

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *node = json_array_get(nodes, i);
		const char *state = text_in(json_object_get(node, "flash"), "state");

		if (state != NULL && strcmp(state, "failed") == 0)
			(void)json_array_append_new(json_object_get(status, "troubles"),
			    json_pack("{s:s, s:i, s:s, s:s}", "node", string_in(node, "name"),
				"status", STATUS_NOT_READY, "text",
				"has a failed flash disk: see its log", "kind", "flash_failed"));
	}
}

static void
print_node(const char *name, json_t *flash)
{
	char live[HUMAN_MAX], size[HUMAN_MAX], items[HUMAN_MAX];

	(void)printf("  %s: %s, %s of %s used by %s item%s\n", name, string_in(flash, "state"),
	    human_bytes(live, (uint64_t)number_in(flash, "live_bytes")),
	    human_bytes(size, (uint64_t)number_in(flash, "size_bytes")),
	    human_count(items, (uint64_t)number_in(flash, "items")),
	    number_in(flash, "items") == 1 ? "" : "s");
}

void
status_print_flash(json_t *status)
{
	json_t *nodes = json_object_get(status, "nodes");
	const char *title = "flash:\n";

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *node = json_array_get(nodes, i), *flash = json_object_get(node, "flash");

		/* The state "failed" is among the problems. */
		if (flash == NULL ||
		    (!status_is_verbose(status) &&
			strcmp(string_in(flash, "state"), "behind") != 0))
			continue;
		(void)fputs(title, stdout);
		title = "";
		print_node(string_in(node, "name"), flash);
	}
}

/* ringctl/commands/standalone.c: see standalone.h. */
#include "ringctl/commands/standalone.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/flash.h"
#include "ringctl/commands/problems.h"
#include "ringctl/commands/retention.h"
#include "ringctl/progress.h"
#include "ringctl/resp_client.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/number.h"

#define GLANCE_MS 500

/* Returns a node, as `status` has it for a cluster, from the server's `stats`. Adds the problems
 * to STATUS, unless that is NULL. */
static json_t *
ask_server(const struct options *o, json_t *status)
{
	static const char *const numbers[] = {"uptime", "threads", "curr_connections", "curr_items",
	    "bytes", "limit_maxbytes", "evictions", "cmd_set", "get_hits", "get_misses", "ready"};
	static const char *const texts[] = {"health", "release", "journal_state", "flash_state"};
	struct answers all = {.o = o, .group = "", .figure = "uptime"};
	json_t *node = json_pack("{s:o, s:s, s:s}", "name", json_of(slice_of_string(o->server)),
	    "state", "self", "role", "standalone");

	answers_ask_one(&all);
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		if (json_object_get(all.stats[0], numbers[i]) != NULL)
			(void)json_object_set_new(node, numbers[i],
			    json_integer(figure_number(string_in(all.stats[0], numbers[i]))));
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (json_object_get(all.stats[0], texts[i]) != NULL)
			(void)json_object_set_new(node, texts[i],
			    json_of(slice_of_string(string_in(all.stats[0], texts[i]))));
	if (status != NULL) {
		const char *backup = text_in(all.stats[0], "last_backup_timestamp");

		status_add_problems(status, NULL, all.stats[0]);
		(void)json_object_set_new(status, "last_backup_timestamp",
		    backup != NULL ? json_integer(figure_number(backup)) : json_null());
	}
	json_decref(answers_forget(&all));
	return node;
}

/* A server older than 0.3.0 reports no health, and is ready if it answers. */
static bool
is_ready(json_t *node)
{
	return json_object_get(node, "ready") == NULL || number_in(node, "ready") != 0;
}

static void
judge_journal(const struct options *o, json_t *node, json_t *troubles)
{
	struct answers all = {.o = o, .group = "journal", .figure = "state"};
	json_t *trouble;

	if (text_in(node, "journal_state") == NULL)
		return;
	answers_ask_one(&all);
	status_add_retention(node, all.stats[0], SLICE_LITERAL(""));
	trouble = health_of_journal(slice_of_string(string_in(node, "name")),
	    text_in(all.stats[0], "state"), figure_number(text_in(all.stats[0], "behind_seconds")));
	if (trouble != NULL) {
		(void)json_object_set_new(trouble, "journal", json_true());
		(void)json_array_append_new(troubles, trouble);
	}
	json_decref(answers_forget(&all));
}

static void
add_flash(const struct options *o, json_t *node)
{
	struct answers all = {.o = o, .group = "flash", .figure = "state"};

	if (text_in(node, "flash_state") == NULL)
		return;
	(void)json_object_del(node, "flash_state");
	answers_ask_one(&all);
	status_add_flash(node, all.stats[0], SLICE_LITERAL(""));
	json_decref(answers_forget(&all));
}

/* The whole part of the number that follows NAME in INFO, or 0. */
static uint64_t
info_number(json_t *info, const char *name)
{
	const char *at = json_is_string(info) ? strstr(json_string_value(info), name) : NULL;
	uint64_t number;

	if (at == NULL)
		return 0;
	at += strlen(name);
	return number_parse_u64(slice_of(at, strspn(at, "0123456789")), &number) ? number : 0;
}

void
standalone_die_if_loading(const struct options *o)
{
	struct options glance = *o;
	struct resp_client c;
	char left[HUMAN_MAX];
	json_t *info;

	glance.timeout = MIN(o->timeout, GLANCE_MS);
	if (!resp_client_try(&c, &glance))
		return;
	info = resp_client_ask(&c, RESP_WORDS("INFO", "persistence"));
	if (info_number(info, "loading_loaded_bytes:") > 0)
		die(STATUS_NO_SERVER, "%s is loading its items: %u%% done, about %s left",
		    o->server, (unsigned)info_number(info, "loading_loaded_perc:"),
		    human_duration(left, info_number(info, "loading_eta_seconds:")));
	json_decref(info);
	resp_client_fini(&c);
}

json_t *
standalone_status(const struct options *o)
{
	json_t *status = json_object(), *node = ask_server(o, status), *troubles = json_array();

	if (!is_ready(node))
		(void)json_array_append_new(troubles,
		    json_pack("{s:s, s:i, s:s+, s:s, s:s}", "node", string_in(node, "name"),
			"status", STATUS_NOT_READY, "text",
			"is not ready: ", string_in(node, "health"), "kind", "not_ready", "health",
			string_in(node, "health")));
	judge_journal(o, node, troubles);
	add_flash(o, node);
	(void)json_object_update_new(status,
	    json_pack(
		"{s:b, s:[o], s:o}", "standalone", true, "nodes", node, "troubles", troubles));
	return status;
}

json_t *
standalone_ready(const struct options *o, enum status *status)
{
	json_t *node = ask_server(o, NULL), *health = json_object_get(node, "health");
	json_t *result = json_pack(
	    "{s:b, s:O?, s:O?}", "ready", is_ready(node), "health", health, "reason", health);

	*status = is_ready(node) ? STATUS_OK : STATUS_NOT_READY;
	json_decref(node);
	return result;
}

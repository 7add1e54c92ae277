/* ringctl/commands/every_node.c: stats and snapshot, which each node answers only for itself. */
#include <stdio.h>

#include "ringctl/commands/commands.h"
#include "ringctl/fleet.h"
#include "ringctl/session.h"
#include "ringctl/time_limit.h"
#include "ringctl/usage.h"

#define GROUP_MAX 32u
#define POLL_MS   50u
#define TELL_MS   5000u

/* Returns NULL if the node replies with GOOD, and otherwise the reason in static storage. */
static const char *
tell(const struct fleet *f, unsigned node, const char *request, const char *good)
{
	const struct address a = fleet_address(f, node);
	struct session s = {0};
	struct slice line;
	const char *why = !session_ask(&s, f->o, &a, slice_of_string(request), &line) ? s.why
	    : slice_is(line, good)                                                    ? NULL
				   : "the node refused the command";

	session_close(&s);
	return why;
}

static void
add_outcome(
    json_t *nodes, const struct fleet *f, unsigned node, const char *why, enum status *status)
{
	(void)json_array_append_new(nodes,
	    json_pack("{s:o, s:b, s:s*}", "name", json_of(fleet_name(f, node)), "done", why == NULL,
		"why", why));
	if (why != NULL)
		*status = STATUS_REFUSED;
}

static void
print_outcomes(json_t *nodes, const char *done)
{
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *node = json_array_get(nodes, i);

		if (text_in(node, "why") == NULL)
			(void)printf("%s: %s\n", text_in(node, "name"), done);
		else
			(void)fprintf(stderr, "ringctl: %s: %s\n", text_in(node, "name"),
			    text_in(node, "why"));
	}
}

/* ---------------------------------------------------------------- stats */

static json_t *
reset_stats(const struct options *o, enum status *status)
{
	json_t *nodes = json_array();
	struct fleet f;

	fleet_init(&f, o);
	for (unsigned i = 0; i < fleet_count(&f); i++)
		add_outcome(nodes, &f, i, tell(&f, i, "stats reset\r\n", "RESET"), status);
	fleet_fini(&f);
	return json_pack("{s:o}", "reset", nodes);
}

/* A name or value may have bytes of a client's choice. */
static json_t *
as_text(json_t *stats)
{
	json_t *clean = json_object(), *value;
	const char *name;

	json_object_foreach(stats, name, value)
	{
		json_t *text = json_of(slice_of_string(name));

		(void)json_object_set_new(clean, json_string_value(text),
		    json_of(slice_of_string(json_string_value(value))));
		json_decref(text);
	}
	return clean;
}

json_t *
run_stats(const struct options *o, const struct arguments *a, enum status *status)
{
	struct answers all = {.o = o, .group = a->count > 0 ? a->words[0] : ""};
	const size_t len = strlen(all.group);
	json_t *nodes, *missing;
	size_t lines = 0;

	if (len > GROUP_MAX || strspn(all.group, "abcdefghijklmnopqrstuvwxyz_") != len)
		die(STATUS_USAGE,
		    "expected the name of a group of statistics, such as journal or conns");
	if (strcmp(all.group, "reset") == 0)
		return reset_stats(o, status);
	answers_ask(&all);
	nodes = json_array();
	for (unsigned i = 0; i < all.count; i++) {
		lines += json_object_size(all.stats[i]);
		if (all.stats[i] != NULL)
			(void)json_array_append_new(nodes,
			    json_pack("{s:o, s:o}", "name", answers_name(&all, i), "stats",
				as_text(all.stats[i])));
	}
	missing = answers_forget(&all);
	if (json_array_size(missing) > 0)
		*status = STATUS_REFUSED;
	else if (lines == 0)
		die(STATUS_REFUSED,
		    "no statistics in the group %s: it is empty, unknown or turned off", all.group);
	return json_pack("{s:o, s:o}", "nodes", nodes, "not_asked", missing);
}

static void
print_word(const char *word, char end)
{
	for (; *word != '\0'; word++)
		(void)putchar(
		    (unsigned char)*word < ' ' || (unsigned char)*word > '~' ? '?' : *word);
	(void)putchar(end);
}

void
print_stats(json_t *result)
{
	json_t *nodes = json_object_get(result, "nodes"), *value;
	const char *name;

	print_outcomes(json_object_get(result, "reset"), "counters reset");
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		json_t *node = json_array_get(nodes, i);

		json_object_foreach(json_object_get(node, "stats"), name, value)
		{
			if (text_in(node, "name")[0] != '\0')
				print_word(text_in(node, "name"), ' ');
			print_word(name, ' ');
			print_word(json_string_value(value), '\n');
		}
	}
	answers_print_missing(result);
}

/* ---------------------------------------------------------------- snapshot */

struct snapshot {
	struct fleet fleet;
	struct time_limit time_limit; /* each node has a copy */
	const char *why[TOPOLOGY_NODES_MAX];
};

struct journal_state {
	long long saved, percent;
	bool is_running;
};

static const char *
read_journal(const struct fleet *f, unsigned node, struct journal_state *j)
{
	const struct address a = fleet_address(f, node);
	const char *why;
	json_t *stats = client_group_at(f->o, &a, "journal", NULL, &why);
	const char *state = text_in(stats, "state");

	*j = (struct journal_state){.saved = figure_number(text_in(stats, "snapshots")),
	    .percent = figure_number(text_in(stats, "snapshot_percent")),
	    .is_running = figure_number(text_in(stats, "snapshot_running")) != 0};
	if (stats != NULL)
		why = state == NULL ? "the node has no journal; start it with --data-dir"
		    : has_word("full failed", state)
		    ? "the journal's disk is full or failing; see the node's log"
		    : NULL;
	json_decref(stats);
	return why;
}

/* A snapshot that was running already may lack the latest writes, so it does not count. */
static const char *
save(const struct snapshot *s, unsigned node)
{
	const struct slice name = fleet_name(&s->fleet, node);
	uint64_t tell_at = monotonic_ms() + TELL_MS;
	struct time_limit time_limit = s->time_limit;
	long long before = -1;
	struct journal_state j;
	const char *why;

	while ((why = read_journal(&s->fleet, node, &j)) == NULL &&
	    (before < 0 || j.saved <= before)) {
		if (before < 0 && !j.is_running) {
			before = j.saved;
			if ((why = tell(&s->fleet, node, "snapshot\r\n", "OK")) != NULL)
				return why;
		}
		if (time_limit_is_over(&time_limit, (uint64_t)j.percent))
			return "the snapshot was not saved within the time of --wait";
		if (monotonic_ms() >= tell_at) {
			(void)fprintf(stderr, "ringctl: %.*s: snapshot at %lld %%\n", (int)name.len,
			    name.ptr, j.percent);
			tell_at += TELL_MS;
		}
		rest(POLL_MS);
	}
	return why;
}

static bool
is_witness(const struct fleet *f, unsigned node)
{
	return f->topology != NULL && topology_node(f->topology, node)->witness;
}

static void
save_one(void *snapshot, unsigned node)
{
	struct snapshot *s = snapshot;

	if (!is_witness(&s->fleet, node))
		s->why[node] = save(s, node);
}

json_t *
run_snapshot(const struct options *o, const struct arguments *a UNUSED, enum status *status)
{
	struct snapshot s = {.time_limit = time_limit_begin(o, o->job_wait)};
	json_t *nodes = json_array();

	fleet_init(&s.fleet, o);
	in_parallel(fleet_count(&s.fleet), save_one, &s);
	for (unsigned i = 0; i < fleet_count(&s.fleet); i++)
		if (!is_witness(&s.fleet, i))
			add_outcome(nodes, &s.fleet, i, s.why[i], status);
	fleet_fini(&s.fleet);
	return json_pack("{s:o}", "nodes", nodes);
}

void
print_snapshot(json_t *result)
{
	print_outcomes(json_object_get(result, "nodes"), "snapshot saved");
}

/* ringctl/follow/report.c: see report.h. */
#include "ringctl/follow/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "ringctl/follow/follow.h"
#include "ringctl/progress.h"
#include "ringctl/skips.h"

#define PERIOD_MS    1000u
#define PRINTED_KEYS 10u

static const char *const state_names[] = {
#define STATE(symbol, name) name,
#include "ringctl/follow/tbl/states.h"
#undef STATE
};

/* Only "synced" shows a lag of zero. */
static bool
has_bytes(const struct lag *lag)
{
	return lag->state == STATE_SYNCED || (lag->state == STATE_STREAMING && lag->bytes > 0);
}

static json_t *
json_of_lag(const struct lag *lag)
{
	return allocated(
	    json_pack("{s:s, s:o, s:I, s:I, s:I, s:I, s:I}", "state", state_names[lag->state],
		"lag_bytes", has_bytes(lag) ? json_integer((json_int_t)lag->bytes) : json_null(),
		"lag_ms", (json_int_t)lag->ms, "doubtful", (json_int_t)lag->doubtful, "imported",
		(json_int_t)lag->totals.keys, "commands", (json_int_t)lag->totals.commands,
		"time_ms", (json_int_t)realtime_ms()));
}

static void
describe(struct buffer *line, const struct lag *lag)
{
	char bytes[HUMAN_MAX], keys[HUMAN_MAX], commands[HUMAN_MAX];

	buffer_printf(line, "%s: ", state_names[lag->state]);
	if (has_bytes(lag))
		buffer_printf(
		    line, "lag %s, %" PRIu64 " ms", human_bytes(bytes, lag->bytes), lag->ms);
	else
		buffer_printf(line, "behind for %s", human_duration(bytes, (lag->ms + 999) / 1000));
	buffer_printf(line, "; %s keys and %s commands copied", human_count(keys, lag->totals.keys),
	    human_count(commands, lag->totals.commands));
	if (lag->doubtful > 0)
		buffer_printf(line, "; keys to repair: %s", human_count(keys, lag->doubtful));
	buffer_append(line, slice_of("", 1));
	(void)allocated(line->failed ? NULL : line);
}

void
report_lag(struct reporter *r, const struct options *o, const struct lag *lag)
{
	const bool redraws = !o->json && isatty(STDOUT_FILENO) == 1 && isatty(STDERR_FILENO) == 1;
	const uint64_t now = monotonic_ms();
	struct buffer line = {0};

	if (!redraws && lag->state == r->state && now - r->shown_ms < PERIOD_MS)
		return;
	*r = (struct reporter){lag->state, now};
	if (o->json) {
		json_t *object = json_of_lag(lag);

		(void)json_dumpf(object, stdout, JSON_PRESERVE_ORDER);
		(void)putchar('\n');
		json_decref(object);
	} else {
		describe(&line, lag);
		if (redraws)
			progress_show(line.data);
		else
			(void)puts(line.data);
		buffer_fini(&line);
	}
	(void)fflush(stdout);
}

json_t *
report_summary(const struct crew *c, const struct lag *last, uint64_t milliseconds)
{
	const struct totals *t = &c->totals;

	return json_pack("{s:s, s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:O, s:I, s:O}",
	    "state", "stopped", "complete", c->status == STATUS_OK, "other_writers", c->is_switched,
	    "imported", (json_int_t)t->keys, "commands", (json_int_t)t->commands, "repaired",
	    (json_int_t)t->repairs, "snapshots", (json_int_t)t->snapshots, "resumed",
	    (json_int_t)t->resumes, "stripped", (json_int_t)t->stripped, "ttls_shortened",
	    (json_int_t)t->shortened, "doubtful", (json_int_t)last->doubtful, "doubtful_keys",
	    c->doubtful_keys, "milliseconds", (json_int_t)milliseconds, "errors", c->errors);
}

static void
print_count(json_t *result, const char *name, const char *text)
{
	char count[HUMAN_MAX];

	if (number_in(result, name) > 0)
		(void)printf("%s %s: %s\n", name,
		    human_count(count, (uint64_t)number_in(result, name)), text);
}

static void
print_doubtful(json_t *keys)
{
	bool is_full = false;

	for (size_t i = 0; i < json_array_size(keys); i++) {
		const char *reason = string_in(json_array_get(keys, i), "reason");

		is_full |= slice_has_prefix(slice_of_string(reason), "OOM");
		if (i < PRINTED_KEYS)
			(void)printf(
			    "  %s: %s\n", string_in(json_array_get(keys, i), "text"), reason);
	}
	if (json_array_size(keys) > PRINTED_KEYS)
		(void)printf("  ... --json lists up to %u keys, and ringctl verify finds all\n",
		    NAMED_KEYS_MAX);
	if (is_full)
		(void)puts(TARGET_IS_FULL ". Then start again with --flush");
}

void
follow_print(json_t *result)
{
	char keys[HUMAN_MAX], commands[HUMAN_MAX], duration[HUMAN_MAX];

	(void)printf("the copy is %s: %s keys from snapshots and %s commands in %s\n",
	    json_is_true(json_object_get(result, "complete")) ? "complete" : "NOT complete",
	    human_count(keys, (uint64_t)number_in(result, "imported")),
	    human_count(commands, (uint64_t)number_in(result, "commands")),
	    human_duration(duration, (uint64_t)(number_in(result, "milliseconds") + 999) / 1000));
	print_count(result, "resumed", "the stream continued after a broken link or a failover");
	print_count(result, "stripped", "keys imported without state that Ringcache does not have");
	if (number_in(result, "ttls_shortened") > 0)
		(void)printf("shortened %s: " SHORTENED_TEXT "\n",
		    human_count(keys, (uint64_t)number_in(result, "ttls_shortened")));
	print_count(result, "doubtful", "keys that may be missing or wrong in the target");
	print_doubtful(json_object_get(result, "doubtful_keys"));
}

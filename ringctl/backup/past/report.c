/* ringctl/backup/past/report.c: the covered times and the flushes, as JSON and as text. */
#include <stdio.h>
#include <time.h>

#include "base/number.h"
#include "base/printable.h"
#include "cluster/logfile.h"
#include "ringctl/backup/past/past.h"
#include "ringctl/key_text.h"
#include "ringctl/progress.h"

#define LINES_MAX 20u /* of each list, from its end */

const char *
past_time(char text[PAST_TIME_MAX], uint64_t wall)
{
	const time_t when = (time_t)wall;
	struct tm parts;

	(void)strftime(text, PAST_TIME_MAX, "%F %T UTC", gmtime_r(&when, &parts));
	return text;
}

/* ---------------------------------------------------------------- faults */

static void
describe_absent(const struct past *p, const struct topology *t, struct buffer *to)
{
	const char *separator = "the data directory is missing for node ";

	for (unsigned i = 0; i < topology_count(t); i++) {
		const struct slice name = topology_node_name(t, i);

		if (topology_node(t, i)->witness ||
		    past_log_of(p, topology_node(t, i)->id) < p->log_count)
			continue;
		buffer_printf(to, "%s%.*s", separator, (int)name.len, name.ptr);
		separator = ", ";
	}
}

static void
describe_beginning(const struct past_part *part, struct buffer *to)
{
	const struct timeline *t = &part->log->timeline;
	const uint32_t lacked = timeline_basis_of(t, part->cut)->lacked;
	char path[TIMELINE_PATH_MAX];

	buffer_printf(to, "the journal in %s does not go back that far", t->directory);
	if (lacked != 0)
		buffer_printf(to,
		    ": %s is gone, and --journal-retain sets how long such files stay",
		    timeline_path(t, lacked, path));
}

static void
describe_part(const struct past_part *part, enum past_fault fault, struct buffer *to)
{
	const struct timeline *t = &part->log->timeline;
	char path[TIMELINE_PATH_MAX], time[PAST_TIME_MAX], key[PRINTABLE_MAX(LOGFILE_KEY_MAX)];
	struct slice text;

	(void)timeline_path(t, (uint32_t)(part->point->end >> 32), path);
	(void)past_time(time, part->point->wall);
	switch (fault) {
	case PAST_TOO_LATE:
		buffer_printf(to, "the journal ends at %s, in %s", time, path);
		break;
	case PAST_NO_SEGMENT:
		buffer_printf(to, "%s is missing or damaged",
		    timeline_path(t, timeline_basis_of(t, part->cut)->lacked, path));
		break;
	case PAST_GAP:
		buffer_printf(to,
		    "writes are missing at %s, because the disk failed or a file is lost", path);
		break;
	case PAST_PARTIAL:
		buffer_printf(to,
		    "%s lacks values, because of --journal=keys, a slow or full disk, or a change of the pools",
		    path);
		break;
	case PAST_LARGE_VALUE:
		text = printable_write(key, key_name_parse(part->large_key).head);
		buffer_printf(to,
		    "%s lacks the large value of the key %.*s, which changed before it was logged",
		    path, (int)text.len, text.ptr);
		break;
	case PAST_OUTDATED:
		buffer_printf(to,
		    "%s ends at %s, but its node accepted later writes; it is an older copy, or has lost its end",
		    path, time);
		break;
	default:
		ASSERT(fault == PAST_FAILOVER);
		buffer_printf(to, "the node of %s was in a failover or a resync", t->directory);
	}
}

void
past_describe_fault(const struct past *p, const struct past_state *s, struct buffer *to)
{
	if (s->fault == PAST_NO_DIRECTORY)
		describe_absent(p, s->topology, to);
	else if (s->fault == PAST_TOO_EARLY)
		describe_beginning(s->culprit, to);
	else
		describe_part(s->culprit, s->fault, to);
}

void
past_waive(json_t *report, struct slice fault, const char *consequence)
{
	struct buffer text = {0};

	progress_note("%.*s; continuing as requested%s", (int)fault.len, fault.ptr, consequence);
	buffer_printf(&text, "%.*s%s", (int)fault.len, fault.ptr, consequence);
	if (json_object_get(report, "forced") == NULL)
		(void)json_object_set_new(report, "forced", json_array());
	(void)json_array_append_new(
	    json_object_get(report, "forced"), json_of(buffer_bytes(&text)));
	buffer_fini(&text);
}

/* ---------------------------------------------------------------- JSON */

/* Returns the seconds at which the verdict can change, in order and with repeats. */
static uint64_t *
list_seconds(const struct past *p, size_t *count)
{
	uint64_t *seconds = NULL;

	*count = 0;
	for (const struct node_log *log = p->logs; log < p->logs + p->log_count; log++)
		for (size_t i = 0; i < log->timeline.point_count; i++) {
			const struct timeline_point *point = &log->timeline.points[i];
			const bool has_next = !point->ends_run && point[1].wall - point->wall <= 1;

			for (unsigned later = 0; later <= (has_next ? 0u : 2u); later++)
				PAST_APPEND(seconds, *count, (uint64_t)point->wall + later);
		}
	ASSERT(seconds != NULL);
	qsort(seconds, *count, sizeof(*seconds), number_compare_u64);
	return seconds;
}

/* Returns the new entry, or NULL for times outside the journals. */
static json_t *
begin_range(const struct past *p, const struct past_state *s, json_t *report)
{
	struct buffer reason = {0};
	json_t *range;

	if (s->fault == PAST_TOO_EARLY || s->fault == PAST_TOO_LATE)
		return NULL;
	range = allocated(
	    json_pack("{s:I, s:I}", "from", (json_int_t)s->wall, "to", (json_int_t)s->wall));
	if (s->fault != PAST_EXACT) {
		past_describe_fault(p, s, &reason);
		(void)json_object_set_new(range, "reason", json_of(buffer_bytes(&reason)));
		buffer_fini(&reason);
	}
	if (json_array_append_new(
		json_object_get(report, s->fault == PAST_EXACT ? "covered" : "not_covered"),
		range) != 0)
		die(STATUS_REFUSED, "out of memory");
	return range;
}

static void
report_times(const struct past *p, json_t *report)
{
	struct past_state *s = allocated(malloc(sizeof(*s)));
	enum past_fault fault = PAST_TOO_EARLY;
	json_t *range = NULL;
	size_t count;
	uint64_t *seconds = list_seconds(p, &count);

	for (size_t i = 0; i < count; i++) {
		if (i > 0 && seconds[i] == seconds[i - 1])
			continue;
		past_state_at(p, (uint32_t)seconds[i], 1, s);
		if (s->fault == fault)
			continue;
		if (s->fault == PAST_FAILOVER && fault == PAST_TOO_EARLY)
			continue; /* a new cluster begins with a resync */
		if (range != NULL)
			put_count(range, "to", seconds[i] - 1);
		range = begin_range(p, s, report);
		fault = s->fault;
	}
	free(seconds);
	free(s);
}

/* Unlike its number, this name stays valid when older segments are deleted. */
static json_t *
name_of(const struct past_flush *flush)
{
	const time_t when = flush->logged->wall;
	char text[64];
	struct tm parts;
	const size_t len = strftime(text, sizeof(text), "flush@%FT%TZ", gmtime_r(&when, &parts));

	if (flush->occurrence > 1)
		(void)snprintf(text + len, sizeof(text) - len, "#%u", flush->occurrence);
	return json_string(text);
}

json_t *
past_report(const struct past *p)
{
	json_t *report =
	    allocated(json_pack("{s:[], s:[], s:[]}", "covered", "not_covered", "flushes"));

	report_times(p, report);
	for (size_t i = 0; i < p->flush_count; i++) {
		const struct timeline_flush *f = p->flushes[i].logged;

		(void)json_array_append_new(json_object_get(report, "flushes"),
		    allocated(json_pack("{s:I, s:I, s:o, s:o, s:o}", "number", (json_int_t)i + 1,
			"time", (json_int_t)f->wall, "database",
			f->database == TIMELINE_ALL_DATABASES ? json_null()
							      : json_integer(f->database),
			"prefix", f->prefix.len > 0 ? printable_text(f->prefix) : json_null(),
			"until", name_of(&p->flushes[i]))));
	}
	return report;
}

/* ---------------------------------------------------------------- text */

static void
print_ranges(json_t *ranges, const char *label)
{
	const size_t count = json_array_size(ranges),
		     first = count > LINES_MAX ? count - LINES_MAX : 0;
	char from[PAST_TIME_MAX], to[PAST_TIME_MAX];

	if (first > 0)
		(void)printf("%s: %zu earlier periods, which --json lists\n", label, first);
	for (size_t i = first; i < count; i++) {
		json_t *range = json_array_get(ranges, i);

		(void)printf("%s: %s to %s", label,
		    past_time(from, (uint64_t)number_in(range, "from")),
		    past_time(to, (uint64_t)number_in(range, "to")));
		if (text_in(range, "reason") != NULL)
			(void)printf(" (%s)", text_in(range, "reason"));
		(void)putchar('\n');
	}
}

void
past_describe_flush(json_t *flush, struct buffer *to)
{
	char time[PAST_TIME_MAX];

	buffer_printf(to, "flush %lld at %s, of ", number_in(flush, "number"),
	    past_time(time, (uint64_t)number_in(flush, "time")));
	if (text_in(flush, "prefix") != NULL)
		buffer_printf(to, "the prefix %s in ", text_in(flush, "prefix"));
	if (json_is_null(json_object_get(flush, "database")))
		buffer_printf(to, "all keys");
	else if (number_in(flush, "database") == KEY_DATABASES)
		buffer_printf(to, "the databases above 15");
	else
		buffer_printf(to, "database %lld", number_in(flush, "database"));
}

/* An application may flush prefixes all day, which must not hide the other flushes. */
static void
print_flushes(json_t *flushes)
{
	const size_t count = json_array_size(flushes);
	struct buffer text = {0};
	size_t left_out = 0;

	for (size_t i = 0; i < count; i++) {
		json_t *flush = json_array_get(flushes, i);

		if (i + LINES_MAX < count && text_in(flush, "prefix") != NULL) {
			left_out++;
			continue;
		}
		text.len = 0;
		past_describe_flush(flush, &text);
		(void)printf("%.*s; undo it with --until %s\n", (int)text.len,
		    buffer_bytes(&text).ptr, string_in(flush, "until"));
	}
	if (left_out > 0)
		(void)printf("%zu earlier flushes of prefixes, which --json lists\n", left_out);
	if (count == 0)
		(void)puts("no flushes");
	buffer_fini(&text);
}

void
past_print(json_t *report)
{
	print_ranges(json_object_get(report, "covered"), "covered");
	print_ranges(json_object_get(report, "not_covered"), "not covered");
	print_flushes(json_object_get(report, "flushes"));
}

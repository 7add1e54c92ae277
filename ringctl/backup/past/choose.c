/* ringctl/backup/past/choose.c: turns --until into a state, or into a refusal. */
#include <stdio.h>

#include "base/printable.h"
#include "cluster/logfile.h"
#include "ringctl/backup/past/past.h"
#include "ringctl/progress.h"

#define LATEST_SECONDS 5u  /* by which `latest` may precede the last end of a log */
#define NEAR_SECONDS   60u /* an earlier flush may be the one that the user means */

struct choice {
	const struct past *past;
	const struct options *o;
	const struct until *until;
	json_t *report;
	struct past_state *state;
	struct buffer text; /* the message in the making */
	bool is_exact;
};

/* ---------------------------------------------------------------- messages */

static void
note(struct choice *c)
{
	progress_note("%.*s", (int)c->text.len, buffer_bytes(&c->text).ptr);
	c->text.len = 0;
}

_Noreturn static void
refuse(struct choice *c, const char *remedy)
{
	json_t *covered = json_object_get(c->report, "covered");
	const size_t count = json_array_size(covered);
	char from[PAST_TIME_MAX], to[PAST_TIME_MAX];

	if (c->o->dry_run && !c->o->json) {
		past_print(c->report);
		(void)fflush(stdout);
	}
	if (count > 0)
		buffer_printf(&c->text, ". The covered times are %s to %s%s",
		    past_time(from, (uint64_t)number_in(json_array_get(covered, 0), "from")),
		    past_time(to, (uint64_t)number_in(json_array_get(covered, count - 1), "to")),
		    count > 1 ? ", with gaps that --dry-run shows" : "");
	die(STATUS_REFUSED, "%.*s. Nothing was restored%s", (int)c->text.len,
	    buffer_bytes(&c->text).ptr, remedy);
}

static void
waive(struct choice *c, const char *consequence)
{
	past_waive(c->report, buffer_bytes(&c->text), consequence);
	c->text.len = 0;
	c->is_exact = false;
}

static void
refuse_unless_forced(struct choice *c)
{
	if (!accepts_damage(c->o))
		refuse(
		    c, "; --salvage restores what is there, although keys can be missing or stale");
	waive(c, PAST_INEXACT);
}

static void
describe_flush(struct choice *c, const struct past_flush *flush)
{
	past_describe_flush(json_array_get(json_object_get(c->report, "flushes"),
				(size_t)(flush - c->past->flushes)),
	    &c->text);
}

static void
describe_file(struct choice *c, const struct timeline *t, const struct timeline_fault *fault)
{
	char path[TIMELINE_PATH_MAX];

	buffer_printf(&c->text, "%s %s", timeline_path(t, fault->segment, path), fault->what);
}

/* ---------------------------------------------------------------- finding the state */

static const struct past_flush *
find_flush(struct choice *c)
{
	const struct past_flush *found = NULL;
	uint32_t number = 0;

	for (size_t i = 0; i < c->past->flush_count && number < c->until->number; i++)
		if (c->until->kind == UNTIL_FLUSH ||
		    c->past->flushes[i].logged->wall == c->until->time) {
			found = &c->past->flushes[i];
			number++;
		}
	if (found != NULL && (number == c->until->number || c->until->number == UNTIL_LAST))
		return found;
	for (const struct node_log *log = c->past->logs; log < c->past->logs + c->past->log_count;
	     log++) {
		const struct timeline *t = &log->timeline;
		const struct timeline_fault *fault = t->damage.what != NULL ? &t->damage : &t->hole;

		if (fault->what != NULL) {
			describe_file(c, t, fault);
			buffer_printf(&c->text, ", and ");
		}
	}
	if (c->past->flush_count > 0)
		buffer_printf(&c->text, "there is no such flush; --dry-run lists the flushes");
	else
		buffer_printf(&c->text,
		    "no flush was found; without --journal-retain, the next snapshot deletes its segments");
	refuse(c, "");
}

/* Copies of running nodes end at different times, and so do nodes that crash. A dry run without
 * --until is only a question for the covered times. */
static void
find_latest(struct choice *c)
{
	json_t *covered = json_object_get(c->report, "covered");
	const uint32_t last =
	    (uint32_t)number_in(json_array_get(covered, json_array_size(covered) - 1), "to");
	const bool is_question = c->o->dry_run && option_text(c->o, OPTION_UNTIL) == NULL;
	uint32_t end = 0;

	for (size_t i = 0; i < c->past->log_count; i++) {
		const struct timeline *t = &c->past->logs[i].timeline;

		if (t->points[t->point_count - 1].wall > end)
			end = t->points[t->point_count - 1].wall;
	}
	past_state_at(c->past, end, UNTIL_LAST, c->state);
	if (last == 0 || (c->state->fault != PAST_FAILOVER && c->state->fault != PAST_OUTDATED))
		return;
	if (!is_question && end - last > LATEST_SECONDS)
		return;
	buffer_printf(&c->text, "the last %u s are left out: ", end - last);
	past_describe_fault(c->past, c->state, &c->text);
	note(c);
	past_state_at(c->past, last, UNTIL_LAST, c->state);
}

/* ---------------------------------------------------------------- checking it */

/* Another log's notes may be all that shows a failover, so PART must be whole even if it is not needed. */
static bool
avoids_damage(const struct past_state *s, const struct past_part *part)
{
	return s->fault == PAST_EXACT && part->fault == PAST_EXACT &&
	    (s->flush == NULL || part->flush != NULL);
}

/* Wrong bytes always need --salvage, but the user learns whether they cost any keys. */
static void
check_damage(struct choice *c, const struct past_part *part)
{
	const struct timeline *t = &part->log->timeline;
	char time[PAST_TIME_MAX];

	if (t->damage.what == NULL)
		return;
	describe_file(c, t, &t->damage);
	if (!avoids_damage(c->state, part)) {
		refuse_unless_forced(c);
		return;
	}
	buffer_printf(&c->text, "%s, but the state %s %s does not need that part",
	    c->state->flush != NULL ? " and may hide a flush" : "",
	    c->state->flush != NULL ? "before the flush at" : "of",
	    past_time(time, c->state->wall));
	if (!accepts_damage(c->o))
		refuse(c, "; --salvage ignores that part");
	waive(c, "");
}

/* A server leaves holes between retained segments, and a copy of a running one can lack its end. So a
 * hole is an error only if it may have the wanted state. */
static void
check_hole(struct choice *c, const struct past_part *part)
{
	const struct timeline *t = &part->log->timeline;
	const bool wants_last = c->until->kind == UNTIL_FLUSH && c->until->number == UNTIL_LAST;
	const bool is_at_end = part->flush == NULL && part->point == &t->points[t->point_count - 1];

	if (t->hole.what == NULL)
		return;
	describe_file(c, t, &t->hole);
	if (part->is_needed &&
	    (part->fault == PAST_NO_SEGMENT || part->fault == PAST_GAP ||
		(is_at_end && t->lacks_end))) {
		refuse_unless_forced(c);
	} else if (part->is_needed && wants_last && t->hole.segment >= part->cut >> 32) {
		buffer_printf(&c->text,
		    ", and may have had a later flush; name a flush as --dry-run shows it");
		refuse_unless_forced(c);
	} else {
		buffer_printf(&c->text, ", but that does not affect the chosen time");
		note(c);
	}
}

static void
check_state(struct choice *c)
{
	const struct past_state *s = c->state;
	char time[PAST_TIME_MAX];
	bool has_any = false;

	for (size_t i = 0; i < c->past->log_count; i++) {
		check_damage(c, &s->parts[i]);
		check_hole(c, &s->parts[i]);
		has_any |= s->parts[i].fault != PAST_TOO_EARLY;
	}
	if (s->fault == PAST_EXACT)
		return;
	buffer_printf(&c->text,
	    "the state %s %s is not covered: ", s->flush != NULL ? "before the flush at" : "of",
	    past_time(time, s->wall));
	past_describe_fault(c->past, s, &c->text);
	if (s->fault == PAST_TOO_LATE)
		refuse(c, "; --until latest restores the last state");
	if (!has_any)
		refuse(c, "");
	refuse_unless_forced(c);
}

/* Whether the flush before FLUSH has ended for certain. Release 0.4.0 does not log that, so the logs
 * of all members must agree on it. */
static bool
begins_for_certain(const struct choice *c, const struct past_flush *flush)
{
	const struct past_flush *previous = past_previous_flush(c->past, flush);

	if (previous == NULL || c->state->topology == NULL ||
	    !past_may_continue(previous->logged, flush->logged))
		return true;
	return previous->logs >= topology_members(c->state->topology);
}

static void
check_rounds(struct choice *c)
{
	const struct past_flush *certain = c->state->flush;

	while (certain != NULL && !begins_for_certain(c, certain))
		certain = past_previous_flush(c->past, certain);
	if (certain == c->state->flush)
		return;
	buffer_printf(&c->text, "the journals do not show whether ");
	describe_flush(c, c->state->flush);
	buffer_printf(&c->text,
	    ", only continues the previous flush. The nearest certain state is --until flush:%zu",
	    (size_t)(certain - c->past->flushes) + 1);
	refuse_unless_forced(c);
}

/* ---------------------------------------------------------------- explaining it */

static void
explain_part(const struct choice *c, const struct past_part *part)
{
	const char *directory = part->log->timeline.directory;
	char time[PAST_TIME_MAX], text[PRINTABLE_MAX(LOGFILE_KEY_MAX)];

	if (part->occurrences > 1 && c->until->kind == UNTIL_TIME)
		progress_note(
		    "the clock of %s was set back, and has shown that time %u times; using #%u. "
		    "Append #1, #2 and so on to the time to choose",
		    directory, part->occurrences,
		    c->until->number < part->occurrences ? c->until->number : part->occurrences);
	if (part->flush == NULL && part->point->wall + 1 < c->state->wall)
		progress_note("%s has the state of %s, because its server was %s afterwards",
		    directory, past_time(time, part->point->wall),
		    part->is_down ? "down" : "hung or could not write");
	if (part->is_early)
		progress_note(
		    "%s does not show which writes of the last milliseconds preceded the flush, so they are left out",
		    directory);
	if (part->has_moved_back)
		progress_note(
		    "a transaction or flush was unfinished, so %s is restored to just before it, at %s",
		    directory,
		    past_time(time, timeline_point_at(&part->log->timeline, part->cut)->wall));
	if (part->large_key.len > 0) {
		const struct slice key =
		    printable_write(text, key_name_parse(part->large_key).head);

		progress_note(
		    "%s lacks a large value that was written to the key %.*s a moment earlier, so its state is from before that write",
		    directory, (int)key.len, key.ptr);
	}
}

static void
explain_parts(const struct choice *c)
{
	for (size_t i = 0; i < c->past->log_count; i++) {
		const struct past_part *part = &c->state->parts[i];

		if (part->is_needed && part->fault == PAST_EXACT)
			explain_part(c, part);
	}
	if (c->state->may_be_split)
		progress_note(
		    "a transaction that ran just then can be split, because the journals do not show a moment between transactions");
}

static void
explain_flushes(struct choice *c)
{
	const struct past_flush *flush = c->state->flush, *included = NULL;

	if (flush != NULL) {
		buffer_printf(&c->text, "going back to just before ");
		describe_flush(c, flush);
		note(c);
		if (flush > c->past->flushes &&
		    c->state->wall - flush[-1].logged->wall <= NEAR_SECONDS)
			included = flush - 1;
	}
	for (size_t i = 0; flush == NULL && included == NULL && i < c->past->flush_count; i++)
		if (c->until->kind == UNTIL_TIME &&
		    c->past->flushes[i].logged->wall == c->state->wall)
			included = &c->past->flushes[i];
	if (included == NULL)
		return;
	buffer_printf(&c->text, "this state is after ");
	describe_flush(c, included);
	buffer_printf(&c->text,
	    ". Only if you still miss those keys, use --until flush:%zu, which leaves out all later writes",
	    (size_t)(included - c->past->flushes) + 1);
	note(c);
}

bool
past_choose(struct past *p, const struct options *o, const struct until *until, json_t *report,
    struct past_state *s)
{
	struct choice c = {
	    .past = p, .o = o, .until = until, .report = report, .state = s, .is_exact = true};

	if (until->kind == UNTIL_LATEST)
		find_latest(&c);
	else if (until->kind == UNTIL_TIME)
		past_state_at(p, until->time, until->number, s);
	else
		past_state_before(p, find_flush(&c), s);
	check_state(&c);
	check_rounds(&c);
	past_make_whole(p, s);
	explain_flushes(&c);
	explain_parts(&c);
	buffer_fini(&c.text);
	return c.is_exact;
}

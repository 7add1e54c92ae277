/* ringctl/restore/restore.c: ringctl restore.
 *
 * A regular file is checked to its end before the first item is sent. A pipe can be read only once,
 * so its blocks are checked as they arrive, except with --replace.
 */
#include <fcntl.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>

#include "ringctl/backup/libraries.h"
#include "ringctl/backup/past/past.h"
#include "ringctl/progress.h"
#include "ringctl/restore/access.h"
#include "ringctl/restore/erase.h"
#include "ringctl/restore/filter.h"
#include "ringctl/restore/summary.h"
#include "ringctl/session.h"
#include "ringctl/shared_pools.h"

struct restore {
	const struct options *o;
	struct input input;
	struct census census;
	struct skips *skips;
	json_t *result;
	uint64_t now;               /* Unix time */
	struct shared_pools *pools; /* of the target; only in a dry run */

	struct writer *writer;
	struct writer_lane *lanes[INPUT_LANES];
	atomic_uint_least64_t unsupported; /* items of a type that this release does not know */
};

/* ---------------------------------------------------------------- passes over the input */

static void
skip_unsupported(struct restore *r, const struct logfile_record *item)
{
	r->unsupported++;
	skips_add_name(r->skips, SKIP_TYPE, item->key);
}

static void
check_item(void *restore, unsigned lane UNUSED, const struct logfile_record *item)
{
	struct restore *r = restore;

	input_check_database(&r->input, item, false);
	if (!r->o->dry_run)
		return;
	(void)shared_pools_refuse(r->pools, item->key);
	if (!input_item_is_supported(item))
		skip_unsupported(r, item);
	else if (input_item_has_expired(item, r->now))
		skips_add_name(r->skips, SKIP_EXPIRED, item->key);
}

static void
check_all(struct restore *r)
{
	if (!input_pass(&r->input, "check", 1, check_item, r))
		input_fail(&r->input, 0);
}

static void
send_item(void *restore, unsigned lane, const struct logfile_record *item)
{
	struct restore *r = restore;

	input_check_database(&r->input, item, true);
	if (!input_item_is_supported(item)) {
		skip_unsupported(r, item);
		return;
	}
	writer_put(r->lanes[lane],
	    &(struct writer_item){.key = item->key,
		.value = item->value,
		.flags = item->flags,
		.expires = item->expiry,
		.ms = item->ms,
		.is_structure = item->type != LOGFILE_STRING,
		.base64 = (item->marks & LOGFILE_TAGGED) != 0});
}

static void
send_all(struct restore *r)
{
	char age[INPUT_AGE_MAX];
	bool is_intact;

	progress_note(
	    "restoring a %s %s", input_kind(&r->input), input_describe_age(age, r->input.created));
	writer_report_to(r->writer, r->skips);
	for (unsigned i = 0; i < INPUT_LANES; i++)
		r->lanes[i] = writer_lane_new(r->writer);
	is_intact = input_pass(&r->input, "restore", INPUT_LANES, send_item, r);
	for (unsigned i = 0; i < INPUT_LANES; i++)
		writer_lane_free(&r->lanes[i]);
	if (!is_intact)
		input_fail(&r->input, writer_counts(r->writer).stored);
}

static bool
restores_libraries(const struct restore *r)
{
	return r->input.has_functions && !filter_is_set(r->o);
}

/* REFUSED counts libraries. */
static enum status
report_counts(struct restore *r, uint64_t refused)
{
	const struct writer_counts counts = writer_counts(r->writer);

	put_count(r->result, "stored_keys", counts.stored);
	if (restores_libraries(r))
		put_count(r->result, "refused_libraries", refused);
	put_count(r->result, "stored", counts.stored + (restores_libraries(r) && refused == 0));
	put_count(r->result, "existing", counts.existing);
	put_count(r->result, "expired", counts.expired);
	put_count(r->result, "too_large", counts.too_large);
	put_count(r->result, "no_memory", counts.no_memory);
	put_count(r->result, "invalid", counts.invalid);
	put_count(r->result, "unconfirmed", counts.unconfirmed);
	put_count(r->result, "evicted", census_evictions_since(&r->census));
	if (counts.too_large + counts.no_memory + counts.invalid + r->unsupported + refused > 0)
		return STATUS_REFUSED;
	return STATUS_OK;
}

static enum status
report_dry_run(struct restore *r, enum target target, json_t *refusal)
{
	put_count(r->result, "expired", skips_count(r->skips, SKIP_EXPIRED));
	(void)json_object_set_new(r->result, "target_has_items",
	    target == TARGET_UNKNOWN ? json_null() : json_boolean(target == TARGET_HAS_ITEMS));
	if (refusal == NULL)
		return STATUS_OK;
	(void)json_object_set(r->result, "refusal", refusal);
	return STATUS_REFUSED;
}

static void
open_target(struct restore *r)
{
	r->writer = writer_new(r->o);
	fleet_init(&r->census.fleet, r->o);
	if (r->input.journal.damaged && !accepts_damage(r->o))
		die(STATUS_REFUSED,
		    "the journal in %s is damaged, so a restore can bring back values that were deleted or "
		    "overwritten in the damaged part. Use --salvage or --force to restore anyway",
		    r->input.name);
}

/* Tells one node of STEP, for the dashboards. A restore does not depend on that. */
static void
announce(const struct restore *r, const char *step)
{
	const struct fleet *fleet = &r->census.fleet;
	bool is_told = false;
	char request[32];

	(void)snprintf(request, sizeof(request), "restoring %s\r\n", step);
	for (unsigned i = 0; i < fleet_count(fleet) && !is_told; i++) {
		const struct address address = fleet_address(fleet, i);
		struct session s = {0};
		struct slice line;

		is_told = fleet_has_keys(fleet, i) &&
		    session_ask(&s, r->o, &address, slice_of_string(request), &line) &&
		    slice_is(line, "OK");
		session_close(&s);
	}
}

/* ---------------------------------------------------------------- without --replace */

static void
require_empty_target(struct restore *r)
{
	const enum target target = census_take_selected(&r->census);
	const struct slice name = fleet_name(&r->census.fleet, r->census.silent);
	char age[INPUT_AGE_MAX];

	if (target == TARGET_UNKNOWN)
		die(STATUS_NO_SERVER,
		    "cannot check that the target is empty: %.*s: %s. Nothing was restored; repeat the "
		    "command, or use --force to skip the check",
		    (int)name.len, name.ptr, r->census.why[r->census.silent]);
	if (target == TARGET_HAS_ITEMS)
		die(STATUS_REFUSED,
		    "the target already has items. A restore keeps them, but brings back every key that "
		    "was deleted since the %s %s. Use --replace to go back to the saved values, or "
		    "--add-missing to add only the missing keys",
		    input_kind(&r->input), input_describe_age(age, r->input.created));
}

/* It needs no server, so that a backup can be checked anywhere. */
static enum status
dry_run(struct restore *r)
{
	const char *why;
	const bool has_target = fleet_try(&r->census.fleet, r->o, &why);
	enum status status;
	json_t *refusal;

	r->pools = shared_pools_new(has_target ? &r->census.fleet : NULL);
	check_all(r);
	refusal = shared_pools_refusal(r->pools);
	status = report_dry_run(
	    r, has_target ? census_take_selected(&r->census) : TARGET_UNKNOWN, refusal);
	json_decref(refusal);
	shared_pools_free(&r->pools);
	return status;
}

static enum status
add_missing(struct restore *r)
{
	uint64_t refused = 0;

	open_target(r);
	if (r->o->force || option_text(r->o, OPTION_ADD_MISSING) != NULL)
		(void)census_take(&r->census);
	else
		require_empty_target(r);
	if (r->input.file.can_rewind)
		check_all(r);
	announce(r, "add");
	send_all(r);
	if (restores_libraries(r))
		refused =
		    restore_libraries(r->o, &r->census.fleet, buffer_bytes(&r->input.functions));
	return report_counts(r, refused);
}

/* ---------------------------------------------------------------- with --replace */

/* If standard input has carried the backup, the answer comes from the terminal that shows the plan. */
static void
ask_for_consent(const struct restore *r)
{
	const bool was_piped = strcmp(string_in(r->result, "file"), "-") == 0;
	const int terminal =
	    was_piped && isatty(STDERR_FILENO) ? open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1;

	if (terminal >= 0) {
		(void)dup2(terminal, STDIN_FILENO);
		(void)close(terminal);
	}
	require_consent();
}

/* A full node refuses libraries, so they are loaded while the target is empty. */
static enum status
carry_out(struct restore *r, const struct plan *plan)
{
	const struct slice libraries = buffer_bytes(&r->input.functions);
	bool has_libraries = true;
	enum status status;

	if (plan->refusal != NULL)
		die(STATUS_REFUSED, "%s. Nothing was changed", json_string_value(plan->refusal));
	input_report(&r->input, r->result);
	summary_print_plan(stderr, r->result);
	if (!r->o->yes)
		ask_for_consent(r);
	if (plan->redis_name.len > 0)
		access_require_redis_item(&r->census.fleet, buffer_bytes(&plan->redis_name));
	announce(r, "replace");
	writer_replace_items(r->writer);
	put_count(r->result, "deleted", erase_target(plan, &r->census, r->writer));
	if (plan->changes_libraries)
		has_libraries = libraries_replace(&r->census.fleet, libraries);
	send_all(r);
	put_count(r->result, "overwritten", skips_count(r->skips, SKIP_OVERWRITTEN));
	put_count(r->result, "unconfirmed_deletes", writer_counts(r->writer).unconfirmed_deletes);
	status = report_counts(r, has_libraries ? 0 : libraries_count(libraries));
	if (writer_counts(r->writer).existing > 0) {
		progress_note(
		    "a node before release 0.5.0 keeps the keys that are written during a "
		    "restore. Stop the writers, and repeat the command");
		return STATUS_REFUSED;
	}
	return has_libraries ? status : STATUS_REFUSED;
}

static enum status
replace(struct restore *r)
{
	enum status status;
	struct plan plan;

	open_target(r);
	plan_init(&plan, &r->input, &r->census.fleet, r->skips);
	(void)json_object_set(r->result, "replace", plan.report);
	if (r->o->dry_run) {
		r->unsupported = plan.unsupported;
		status = report_dry_run(
		    r, plan.keys > 0 ? TARGET_HAS_ITEMS : TARGET_EMPTY, plan.refusal);
	} else {
		status = carry_out(r, &plan);
	}
	plan_fini(&plan);
	return status;
}

/* ---------------------------------------------------------------- the command */

static void
check_options(const struct options *o)
{
	const bool replaces = option_text(o, OPTION_REPLACE) != NULL;

	if (replaces && option_text(o, OPTION_ADD_MISSING) != NULL)
		die(STATUS_USAGE,
		    "--add-missing keeps the target's keys, and --replace deletes them; choose one");
	if (!replaces && option_text(o, OPTION_OVERFILL) != NULL)
		die(STATUS_USAGE,
		    "--overfill requires --replace; other restores do not check the memory");
	if (replaces && o->force)
		progress_note(
		    "--force has no effect with --replace: see --yes, --salvage and --overfill");
	filter_check(o);
}

json_t *
run_restore(const struct options *o, const struct arguments *a, enum status *status)
{
	struct restore r = {.o = o, .now = (uint64_t)time(NULL)};
	const uint64_t began = monotonic_ms();

	check_options(o);
	input_init(&r.input, o, a);
	r.skips = skips_new(o);
	r.result = allocated(json_pack(
	    "{s:o, s:b}", "file", json_of(slice_of_string(a->words[0])), "dry_run", o->dry_run));
	if (option_text(o, OPTION_REPLACE) != NULL)
		*status = replace(&r);
	else
		*status = o->dry_run ? dry_run(&r) : add_missing(&r);
	input_report(&r.input, r.result);
	put_count(r.result, "unsupported", r.unsupported);
	(void)json_object_set_new(
	    r.result, "seconds", json_real((double)(monotonic_ms() - began) / 1000));
	skips_report(r.skips, r.result, status);
	if (!o->dry_run)
		announce(&r, *status == STATUS_OK ? "complete" : "incomplete");
	if (r.writer != NULL)
		writer_free(&r.writer);
	fleet_fini(&r.census.fleet);
	skips_free(&r.skips);
	input_fini(&r.input);
	return r.result;
}

/* ringctl/backup/backup.c: ringctl backup. */
#include <stdio.h>

#include "ringctl/backup/consistent.h"
#include "ringctl/backup/destination.h"
#include "ringctl/backup/kind.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/backup/output.h"
#include "ringctl/backup/walk.h"
#include "ringctl/progress.h"
#include "ringctl/session.h"
#include "ringctl/upstream/spool.h"

struct backup {
	struct fleet fleet;
	struct destination destination;
	struct output out;
	struct walk_moments moments;
	struct output_batch batches[WALK_LANES];
	bool began_with_moments;
	bool has_functions; /* they take one record, which only one lane gets */
	uint64_t libraries;
	uint64_t paused_ms;
};

/* Whether the loss of a primary would make the walk start again. */
static bool
may_restart(const struct backup *b)
{
	return b->fleet.topology != NULL && b->began_with_moments;
}

static void
begin(void *backup, uint64_t estimate)
{
	struct backup *b = backup;
	int fd;

	b->began_with_moments = b->moments.fixed > 0 && b->moments.fixed == b->moments.primaries;
	if (b->out.file.path == NULL && may_restart(b) && (fd = spool_open_file()) >= 0)
		outfile_hold(&b->out.file, fd);
	output_begin(&b->out, estimate);
	progress_expect(PROGRESS_ITEMS, estimate);
}

static void
visit(void *backup, unsigned lane, const struct walk_item *item)
{
	struct backup *b = backup;

	if (item->kind == WALK_HIDDEN)
		return; /* only the node that wrote it has a use for it */
	if (key_db_is_high(item->database) && !b->out.allows_high_databases)
		die(STATUS_REFUSED,
		    "the backup failed: the first use of a database above 15 has changed its format. Repeat the command");
	if (item->kind == WALK_FUNCTIONS) {
		b->has_functions = true;
		b->libraries = libraries_count(item->value);
	}
	output_add(&b->out, &b->batches[lane], item->record);
}

static void
end_lane(void *backup, unsigned lane)
{
	struct backup *b = backup;

	output_flush(&b->out, &b->batches[lane]);
}

static void
explain_pipe(const struct backup *b)
{
	if (b->fleet.topology != NULL)
		progress_note(
		    "a backup to a pipe can start again only if it fits into %s; set TMPDIR to a "
		    "directory on a disk with room for twice its size",
		    spool_directory());
}

static bool
can_restart(void *backup)
{
	struct backup *b = backup;

	return output_can_restart(&b->out);
}

static bool
restart(void *backup)
{
	struct backup *b = backup;

	b->has_functions = false;
	b->libraries = 0;
	progress_end();
	progress_begin("backup");
	if (output_restart(&b->out))
		return true;
	explain_pipe(b);
	return false;
}

/* The progress assumes items of equal size. */
static void
send_held_output(struct output *out)
{
	const double items_per_byte = (double)out->totals.items / (double)(out->file.size + 1);
	uint64_t shown = 0;
	size_t len;

	progress_begin("writing the backup");
	progress_expect(PROGRESS_BYTES, out->file.size);
	while ((len = outfile_release(&out->file)) > 0) {
		const uint64_t items = (uint64_t)(items_per_byte * (double)out->file.held.sent);

		progress_add(items - shown, len);
		shown = items;
	}
	progress_end();
}

/* Returns the walk's interruptions. */
static unsigned
copy_cluster(struct backup *b)
{
	struct walk walk = {.moments = &b->moments,
	    .fails_on_loss = true,
	    .restart = restart,
	    .begin = begin,
	    .uses_high_databases = &b->out.allows_high_databases,
	    .visit = visit,
	    .end_lane = end_lane,
	    .context = b,
	    .command = "backup"};
	unsigned interruptions;

	walk.outcome = b->out.file.path != NULL ? "the backup failed, and no file was changed"
						: "the backup is incomplete and cannot be restored";
	if (option_text(b->fleet.o, OPTION_CONSISTENT) != NULL) {
		b->out.kind = BACKUP_ONE_MOMENT;
		return walk_consistently(&b->fleet, &walk, b->out.file.path, &b->paused_ms);
	}
	if (b->out.file.path == NULL)
		walk.can_restart = can_restart;
	interruptions = walk_cluster(&b->fleet, &walk);
	b->out.kind = backup_kind_of(b->moments);
	if (b->began_with_moments && b->out.kind == BACKUP_NO_MOMENT) {
		progress_note(
		    "warning: the backup is complete, but not a point in time, because it could "
		    "not start again; --consistent fails instead");
		explain_pipe(b);
	}
	return interruptions;
}

/* Sets last_backup_timestamp. A node that is down misses it, so alerts take the maximum. */
static void
tell_done(void *context, unsigned node)
{
	const struct fleet *fleet = context;
	const struct address address = fleet_address(fleet, node);
	struct session s = {0};
	struct slice line;

	(void)session_ask(&s, fleet->o, &address, SLICE_LITERAL("backup done\r\n"), &line);
	session_close(&s);
}

json_t *
run_backup(const struct options *o, const struct arguments *a, enum status *status)
{
	struct backup *b = allocated(calloc(1, sizeof(*b)));
	const uint64_t began = monotonic_ms();
	unsigned interruptions;
	json_t *result;

	destination_init(&b->destination, &b->out, o, a->words[0]);
	fleet_init(&b->fleet, o);
	progress_begin("backup");
	interruptions = copy_cluster(b);
	output_finish(&b->out);
	progress_end();
	if (b->out.file.held.fd >= 0)
		send_held_output(&b->out);
	result = json_pack("{s:o, s:I, s:I, s:I, s:I, s:I, s:i}", "file",
	    json_of(slice_of_string(b->destination.path)), "created", (json_int_t)b->out.created,
	    "items", (json_int_t)b->out.totals.items, "keys",
	    (json_int_t)(b->out.totals.items - b->has_functions), "libraries",
	    (json_int_t)b->libraries, "bytes", (json_int_t)b->out.totals.bytes, "interruptions",
	    (int)interruptions);
	backup_kind_report(result, b->out.kind);
	put_count(result, "paused_ms", b->paused_ms);
	*status = destination_commit(&b->destination, &b->out, result);
	destination_fini(&b->destination);
	(void)json_object_set_new(
	    result, "seconds", json_real((double)(monotonic_ms() - began) / 1000));
	in_parallel(fleet_count(&b->fleet), tell_done, &b->fleet);
	fleet_fini(&b->fleet);
	free(b);
	return result;
}

void
print_backup(json_t *result)
{
	const char *file = string_in(result, "file");
	char items[HUMAN_MAX], libraries[LIBRARIES_TEXT_MAX], bytes[HUMAN_MAX];

	(void)printf("saved %s item%s%s to %s (%s) in %.1f s\n",
	    human_count(items, (uint64_t)number_in(result, "keys")),
	    number_in(result, "keys") == 1 ? "" : "s",
	    libraries_describe(libraries, number_in(result, "libraries")),
	    strcmp(file, "-") == 0 ? "standard output" : file,
	    human_bytes(bytes, (uint64_t)number_in(result, "file_bytes")),
	    json_real_value(json_object_get(result, "seconds")));
	backup_kind_print(result);
	destination_print(result);
}

/* ringctl/backup/backup.c: ringctl backup.
 *
 * A round reads, in parallel, every node that is the primary of an open range in one topology. The
 * first round usually covers the whole ring. If a node fails or loses keys, further rounds follow.
 */
#include <stdio.h>

#include "ringctl/backup/stream.h"
#include "ringctl/progress.h"

/* Rounds that save something and yet leave ranges open. --wait limits the rounds that do not. */
#define INTERRUPTIONS_MAX 100u
#define TROUBLE_MAX       512u

struct backup {
	struct fleet fleet;
	struct output out;
	struct coverage coverage;
	struct stream streams[TOPOLOGY_NODES_MAX]; /* of the present round */
	unsigned count;
	unsigned interruptions;
	char trouble[TROUBLE_MAX]; /* why the last round left ranges open */
};

/* ---------------------------------------------------------------- a round */

static void
begin_one(void *backup, unsigned i)
{
	struct backup *b = backup;

	stream_begin(&b->streams[i]);
}

static void
copy_one(void *backup, unsigned i)
{
	struct backup *b = backup;

	if (b->streams[i].why == NULL)
		stream_copy(&b->streams[i], &b->coverage, &b->out);
}

static void
round_begin(struct backup *b)
{
	bool needed[TOPOLOGY_NODES_MAX] = {false};
	uint64_t estimate = 0;

	coverage_needs(&b->coverage, &b->fleet, needed);
	b->count = 0;
	for (unsigned node = 0; node < fleet_count(&b->fleet); node++)
		if (needed[node])
			b->streams[b->count++] = (struct stream){.fleet = &b->fleet, .node = node};
	in_parallel(b->count, begin_one, b);
	if (b->out.position > 0)
		return;
	for (unsigned i = 0; i < b->count; i++)
		estimate += b->streams[i].estimate;
	output_begin(&b->out, estimate);
	progress_expect(PROGRESS_ITEMS, estimate);
}

/* Returns whether the round has saved an item or closed a range. */
static bool
round_end(struct backup *b)
{
	bool finished[TOPOLOGY_NODES_MAX] = {false}, gained = false;

	(void)snprintf(b->trouble, sizeof(b->trouble), "some keys have no primary");
	for (unsigned i = 0; i < b->count; i++) {
		struct stream *s = &b->streams[i];
		const struct slice name = fleet_name(&b->fleet, s->node);

		finished[s->node] = s->why == NULL;
		gained |= s->why == NULL || s->hashes.len > 0;
		if (s->why != NULL) {
			coverage_remember(&b->coverage, &s->hashes);
			(void)snprintf(b->trouble, sizeof(b->trouble), "%.*s: %s", (int)name.len,
			    name.ptr, s->why);
		}
		stream_fini(s);
	}
	coverage_close(&b->coverage, &b->fleet, finished);
	return gained;
}

/* ---------------------------------------------------------------- all rounds */

_Noreturn static void
give_up(const struct backup *b, const char *advice)
{
	die(STATUS_NO_SERVER, "%s; %s%s", b->trouble,
	    b->out.path != NULL ? "the backup failed, and no file was changed"
				: "the backup is incomplete and cannot be restored",
	    advice);
}

static void
cover_ring(struct backup *b)
{
	const uint64_t patience = 1000 * (uint64_t)b->fleet.o->wait;
	uint64_t deadline = 0;

	for (;;) {
		bool gained;

		round_begin(b);
		in_parallel(b->count, copy_one, b);
		gained = round_end(b);
		if (coverage_is_complete(&b->coverage))
			return;
		/* A standalone server that comes back may be empty. */
		if (b->fleet.topology == NULL)
			give_up(b, "");
		if (gained || deadline == 0) {
			progress_note("%s; continuing with the missing keys", b->trouble);
			deadline = monotonic_ms() + patience;
			b->interruptions++;
		}
		if (monotonic_ms() > deadline || b->interruptions > INTERRUPTIONS_MAX)
			give_up(b, ". Check the cluster with ringctl status, or raise --wait");
		(void)fleet_refresh(&b->fleet);
	}
}

/* Sets last_backup_timestamp. A node that is down misses it, so alerts take the maximum. */
static void
tell_done(void *backup, unsigned node)
{
	const struct backup *b = backup;
	const struct address address = fleet_address(&b->fleet, node);
	struct session s = {0};
	struct slice line;

	(void)session_ask(&s, b->fleet.o, &address, SLICE_LITERAL("backup done\r\n"), &line);
	session_close(&s);
}

json_t *
run_backup(const struct options *o, const struct arguments *a, enum status *status)
{
	struct backup *b = allocated(calloc(1, sizeof(*b)));
	const uint64_t began = monotonic_ms();
	json_t *result;

	(void)status;
	output_init(&b->out, a->words[0], o->force);
	fleet_init(&b->fleet, o);
	coverage_init(&b->coverage);
	progress_begin("backup");
	cover_ring(b);
	output_finish(&b->out);
	progress_end();
	result = json_pack("{s:o, s:I, s:I, s:I, s:I, s:i, s:f}", "file",
	    json_of(slice_of_string(a->words[0])), "created", (json_int_t)b->out.created, "items",
	    (json_int_t)b->out.totals.items, "bytes", (json_int_t)b->out.totals.bytes, "file_bytes",
	    (json_int_t)b->out.position, "interruptions", (int)b->interruptions, "seconds",
	    (double)(monotonic_ms() - began) / 1000);
	in_parallel(fleet_count(&b->fleet), tell_done, b);
	coverage_fini(&b->coverage);
	fleet_fini(&b->fleet);
	free(b);
	return result;
}

void
print_backup(json_t *result)
{
	const char *file = string_in(result, "file");
	char items[HUMAN_MAX], bytes[HUMAN_MAX];

	(void)printf("saved %s items to %s (%s) in %.1f s\n",
	    human_count(items, (uint64_t)number_in(result, "items")),
	    strcmp(file, "-") == 0 ? "standard output" : file,
	    human_bytes(bytes, (uint64_t)number_in(result, "file_bytes")),
	    json_real_value(json_object_get(result, "seconds")));
}

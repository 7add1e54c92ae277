/* ringctl/backup/past/side_files.c: the files beside a journal, which have only their last version.
 * doc/dev/formats.md specifies them. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <xxhash.h>

#include "proto/resp/library.h"
#include "ringctl/backup/past/past.h"
#include "ringctl/buffer.h"
#include "ringctl/key_text.h"
#include "ringctl/progress.h"

#define FILE_MAX   ((size_t)5 << 20)
#define POOLS_NAME "pools-0123456789abcdef"

/* Returns 0 or an errno. */
static int
read_file(const char *directory, const char *name, struct buffer *to)
{
	char path[PATH_MAX];
	FILE *file;

	to->len = 0;
	(void)snprintf(path, sizeof(path), "%s/%s", directory, name);
	if ((file = fopen(path, "rbe")) == NULL)
		return errno;
	to->len = fread(buffer_reserve(to, FILE_MAX), 1, FILE_MAX, file);
	(void)fclose(file);
	return 0;
}

/* ---------------------------------------------------------------- functions */

/* Leaves the libraries in *BYTES. False if the file is damaged. */
static bool
take_version(struct slice *bytes, uint64_t *version)
{
	uint64_t hash;

	if (!slice_take_prefix(bytes, "RCFUNCS1") || bytes->len == 0)
		return false;
	slice_advance(bytes, 1);
	return slice_take_u64(bytes, version) && slice_take_u64(bytes, &hash) &&
	    hash == XXH3_64bits_withSeed(bytes->ptr, bytes->len, *version);
}

static void
dump_libraries(struct slice bytes, struct buffer *payload)
{
	struct slice library, name, code;

	payload->len = 0;
	while (slice_take_counted(&bytes, &library) && slice_take_counted(&library, &name) &&
	    slice_take_counted(&library, &code))
		library_dump(payload, code);
	if (payload->len > 0)
		library_dump_end(payload);
	if (payload->failed)
		die(STATUS_REFUSED, "out of memory");
}

void
past_libraries(const struct past *p, const struct options *o, uint32_t wall, struct buffer *payload)
{
	struct buffer file = {0};
	uint64_t newest = 0, version; /* about the microseconds since 1970 */
	char time[PAST_TIME_MAX];

	for (size_t i = 0; i < p->log_count; i++) {
		const char *directory = p->logs[i].timeline.directory;
		const int error = read_file(directory, "functions", &file);
		const char *why = error != 0 ? strerror(error) : "it is damaged";
		struct slice bytes = buffer_bytes(&file);

		if (error == ENOENT)
			continue;
		if (!take_version(&bytes, &version)) {
			if (!accepts_damage(o))
				die(STATUS_REFUSED,
				    "cannot read %s/functions: %s. Nothing was restored; --salvage ignores the file",
				    directory, why);
			progress_note("ignoring %s/functions: %s", directory, why);
		} else if (version > newest) {
			newest = version;
			dump_libraries(bytes, payload);
		}
	}
	if (newest / 1000000 > wall)
		progress_note(
		    "the libraries of functions are those of %s, because a journal has no earlier versions",
		    past_time(time, newest / 1000000));
	buffer_fini(&file);
}

/* ---------------------------------------------------------------- pools */

static void
warn_of_table(struct slice bytes)
{
	uint64_t ballot, proposer;
	struct slice table;

	if (!slice_take_prefix(&bytes, "RCPOOLS1") || !slice_take_u64(&bytes, &ballot) ||
	    !slice_take_u64(&bytes, &proposer) || !slice_take_counted(&bytes, &table))
		return;
	while (table.len > 0) {
		struct slice pool = slice_take_until(&table, ';');
		json_t *name = printable_text(slice_take_until(&pool, ','));

		while (pool.len > 0)
			if (slice_is(slice_take_until(&pool, ','), "journal=no"))
				progress_note(
				    "the pool %s has journal=no, so the journal lacks its keys",
				    json_string_value(name));
		json_decref(name);
	}
}

void
past_warn_of_pools(const struct node_log *log)
{
	char name[sizeof(POOLS_NAME)];
	struct buffer file = {0};

	(void)snprintf(name, sizeof(name), "pools-%016llx", (unsigned long long)log->node);
	if (read_file(log->timeline.directory, name, &file) == 0)
		warn_of_table(buffer_bytes(&file));
	buffer_fini(&file);
}

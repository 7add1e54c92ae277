/* server/stats/stats_flash.c: `stats flash`, which exists only with --flash. */
#include <errno.h>
#include <string.h>

#include "server/core/worker.h"
#include "server/flash/flash.h"
#include "server/stats/impl.h"

static const char *
error_text(int error)
{
	if (error == 0)
		return "none";
	return error == ETIME ? "the disk does not answer" : strerror(error);
}

static uint64_t
reads_over(const struct flash_stats *s, unsigned bucket)
{
	uint64_t reads = 0;

	while (++bucket < FLASH_READ_BUCKETS)
		reads += s->reads_by_time[bucket];
	return reads;
}

static void
tell_file(const struct flash *flash, unsigned index, struct stats_sink *sink)
{
	char text[NUMBER_U64_MAX_LEN];
	const struct stats_label number = stats_label_number("file", index + 1, text),
				 *label = &number;
	const struct flash_file_stats s = flash_file_stats(flash, index);

	STAT_TEXT(file_path, TEXT, "", slice_of_string(s.path), "path of the file");
	STAT(file_healthy, GAUGE, "flag", s.state != FLASH_FAILED,
	    "0 if the file's disk has failed");
	STAT(file_size_bytes, GAUGE, "bytes", s.size, "size of the file");
	STAT(file_live_bytes, GAUGE, "bytes", s.live_bytes, "size of the values in the file");
}

void
stats_flash(struct conn *c, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;
	struct flash_stats s;

	flash_stats(c->worker->server->flash, &s);
#include "server/stats/tbl/stats_flash.h"
	for (unsigned i = 0; s.files > 1 && i < s.files; i++)
		tell_file(c->worker->server->flash, i, sink);
}

void
stats_flash_state(const struct flash *flash, struct stats_sink *sink)
{
	const struct stats_label *label = NULL;

	if (flash == NULL)
		return;
	STAT_TEXT(flash_state, TEXT, "", slice_of_string(flash_state_name(flash_state(flash))),
	    "state of the flash file: ok, behind or failed");
}

/* ringctl/import/file.c: see file.h. */
#include "ringctl/import/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/closest.h"
#include "ringctl/import/json_item.h"
#include "ringctl/import/lines.h"
#include "ringctl/key_text.h"
#include "ringctl/progress.h"

#define REPORTED_MAX 10u   /* invalid lines that get a message */
#define STEP_MAX     8192u /* items between two flushes */

struct loader {
	int fd;
	const char *name; /* printable */
	struct sink_lane lane;
	struct lines lines;
	uint64_t valid, invalid;
	size_t allowed; /* items that --rate has granted */
	char chunk[LINES_FEED_MAX];
};

_Noreturn static void
refuse_path(const char *path, int error)
{
	const char *hint = "; for a server, write memcached://HOST:PORT or redis://HOST:PORT";
	const char *at = strrchr(path, '@');
	struct closest closest;

	/* This may be a URL without its scheme, with a password before the '@'. */
	if (error == ENOENT && at != NULL)
		die(STATUS_USAGE, "cannot open ...%s: %s%s",
		    json_string_value(printable_text(slice_of_string(at))), strerror(error), hint);
	if (error == ENOENT && closest_file(&closest, path))
		die(STATUS_USAGE, "cannot open %s: %s; did you mean %s?",
		    json_string_value(printable_text(slice_of_string(path))), strerror(error),
		    json_string_value(printable_text(slice_of_string(closest.name))));
	die(STATUS_USAGE, "cannot open %s: %s%s",
	    json_string_value(printable_text(slice_of_string(path))), strerror(error),
	    error == ENOENT && strchr(path, ':') != NULL ? hint : "");
}

int
file_open(const char *path)
{
	const int fd = strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) != 0)
		refuse_path(path, errno);
	if (S_ISDIR(st.st_mode))
		refuse_path(path, EISDIR);
	return fd;
}

static void
report(struct loader *l, uint64_t line, const char *cause)
{
	json_t *text = printable_text(slice_of_string(cause));

	sink_fail(l->lane.sink, STATUS_REFUSED, "%s:%" PRIu64 ": %s", l->name, line,
	    json_string_value(text));
	json_decref(text);
}

static void
put_item(struct loader *l, const struct import_item *item)
{
	if (l->allowed == 0) {
		sink_flush(&l->lane);
		l->allowed = sink_step(l->lane.sink, STEP_MAX);
		(void)sink_pace(l->lane.sink, l->allowed);
	}
	l->allowed--;
	l->valid++;
	(void)sink_put(&l->lane, item, NULL);
}

/* Returns false to give up the file. */
static bool
load_line(struct loader *l, struct slice line)
{
	struct json_item j;

	if (json_item_init(&j, line, realtime_ms())) {
		put_item(l, &j.item);
	} else {
		sink_skip(l->lane.sink, SKIP_INVALID);
		if (++l->invalid <= REPORTED_MAX)
			report(l, l->lines.number, j.error);
	}
	json_item_fini(&j);
	if (l->valid > 0 || l->invalid < REPORTED_MAX)
		return true;
	sink_fail(l->lane.sink, STATUS_REFUSED,
	    "%s: gave up, because the first %u lines are invalid; nothing was imported", l->name,
	    REPORTED_MAX);
	return false;
}

/* Items do not wait in our buffers for a slow producer. */
static ssize_t
read_chunk(struct loader *l)
{
	struct pollfd input = {.fd = l->fd, .events = POLLIN};

	if (poll(&input, 1, 0) == 0) {
		sink_flush(&l->lane);
		(void)poll(&input, 1, -1);
	}
	return read(l->fd, l->chunk, sizeof(l->chunk));
}

/* Returns whether there is more to read. */
static bool
load_chunk(struct loader *l)
{
	const ssize_t n = read_chunk(l);
	struct slice line;

	if (n < 0) {
		report(l, l->lines.number + 1, strerror(errno));
		return false;
	}
	lines_feed(&l->lines, slice_of(l->chunk, (size_t)n));
	while (lines_next(&l->lines, &line))
		if (!load_line(l, line))
			return false;
	progress_add(0, (uint64_t)n);
	if (l->lines.error != NULL)
		report(l, l->lines.number + 1, l->lines.error);
	return n > 0 && l->lines.error == NULL;
}

void
file_import(int fd, const char *path, struct sink *sink)
{
	json_t *name =
	    printable_text(slice_of_string(strcmp(path, "-") == 0 ? "standard input" : path));
	struct loader *l = allocated(calloc(1, sizeof(*l)));
	struct stat st;

	l->fd = fd;
	l->name = json_string_value(name);
	progress_begin("import");
	if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode))
		progress_expect(PROGRESS_BYTES, (uint64_t)st.st_size);
	sink_lane_init(&l->lane, sink);
	l->lane.shows_bytes = false;
	while (load_chunk(l))
		;
	sink_lane_fini(&l->lane);
	progress_end();
	lines_fini(&l->lines);
	free(l);
	json_decref(name);
	(void)close(fd);
}

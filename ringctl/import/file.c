/* ringctl/import/file.c: see file.h. */
#include "ringctl/import/file.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/closest.h"
#include "cluster/logfile.h"
#include "proto/resp/library.h"
#include "ringctl/key_text.h"
#include "ringctl/parsers/json_value.h"
#include "ringctl/parsers/lines.h"
#include "ringctl/parsers/rdb_file.h"
#include "ringctl/parsers/unzstd.h"
#include "ringctl/progress.h"

#define REPORTED_MAX 10u   /* invalid lines that get a message */
#define STEP_MAX     8192u /* items between two flushes */

struct loader {
	int fd;
	const char *name;  /* printable */
	struct slice head; /* the first chunk, until it is taken */
	struct sink_lane lane;
	struct lines lines;
	struct json_value value;
	struct buffer libraries; /* a payload of FUNCTION DUMP, without its end */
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

ssize_t
file_read(int fd, char *to, size_t most)
{
	struct pollfd input = {.fd = fd, .events = POLLIN};
	ssize_t n;

	while ((n = read(fd, to, most)) < 0 && (errno == EAGAIN || errno == EINTR))
		(void)poll(&input, 1, -1);
	return n;
}

static void
refuse_if_compressed(const struct file_input *in)
{
	static const struct {
		const char *magic, *format, *command;
	} formats[] = {{"\x1f\x8b", "gzip", "gzip -dc"}, {ZSTD_MAGIC, "zstd", "zstd -dc"},
	    {"\xfd\x37zXZ", "xz", "xz -dc"}, {"BZh", "bzip2", "bzip2 -dc"},
	    {"\x04\x22\x4d\x18", "lz4", "lz4 -dc"}, {"PK\x03\x04", "zip", "unzip -p"}};

	for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++)
		if (slice_has_prefix(file_head(in), formats[i].magic))
			die(STATUS_REFUSED,
			    "%s is compressed with %s. Decompress it first, or run: %s FILE | ringctl import -",
			    json_string_value(in->name), formats[i].format, formats[i].command);
}

/* An RDB file that is empty, or has a damaged head, must not pass for JSON Lines. */
static bool
is_rdb(const char *path, struct slice head)
{
	const char *dot = strrchr(path, '.');

	return rdb_file_has_magic(head) ||
	    (dot != NULL && strcasecmp(dot, ".rdb") == 0 &&
		!slice_has_prefix(head, LOGFILE_MAGIC) && memchr(head.ptr, '{', head.len) == NULL);
}

/* The same for a backup, which is the only format that may be compressed. */
static bool
is_backup(const char *path, struct slice head)
{
	return slice_has_prefix(head, LOGFILE_MAGIC) || slice_has_prefix(head, ZSTD_MAGIC) ||
	    fnmatch("*.rcb", path, FNM_CASEFOLD) == 0 ||
	    fnmatch("*.rcb.zst", path, FNM_CASEFOLD) == 0;
}

void
file_input_init(struct file_input *in, const char *path, bool takes_backups)
{
	const bool is_stdin = strcmp(path, "-") == 0;
	struct stat st;
	ssize_t n;

	*in = (struct file_input){.fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC)};
	if (in->fd < 0 || fstat(in->fd, &st) != 0)
		refuse_path(path, errno);
	if (S_ISDIR(st.st_mode))
		refuse_path(path, EISDIR);
	in->name = printable_text(slice_of_string(is_stdin ? "standard input" : path));
	in->size = S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
	/* An error shows again at the next read. */
	while (in->head_len < sizeof(in->head) &&
	    (n = file_read(in->fd, in->head + in->head_len, sizeof(in->head) - in->head_len)) > 0)
		in->head_len += (size_t)n;
	in->is_backup = takes_backups && is_backup(path, file_head(in));
	if (in->is_backup)
		return;
	refuse_if_compressed(in);
	in->is_rdb = is_rdb(path, file_head(in));
}

void
file_input_fini(struct file_input *in)
{
	json_decref(in->name);
	(void)close(in->fd);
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

static void
reject_line(struct loader *l, const char *cause)
{
	if (++l->invalid <= REPORTED_MAX)
		report(l, l->lines.number, cause);
}

/* No key is stored with only some of its parts. */
static void
drop_open_value(struct loader *l)
{
	if (l->value.parts == 0)
		return;
	l->value.parts = 0;
	sink_skip_key(l->lane.sink, SKIP_INVALID, l->value.database, buffer_bytes(&l->value.key));
	reject_line(l, "the next part of a key with \"more\" is missing");
}

/* Returns false to give up the file. */
static bool
load_line(struct loader *l, struct slice line)
{
	struct json_item j;
	const bool is_valid = json_item_init(&j, line, realtime_ms());

	if (!is_valid || !json_value_continues(&l->value, &j))
		drop_open_value(l);
	if (!is_valid) {
		sink_skip(l->lane.sink, SKIP_INVALID);
		reject_line(l, j.error);
	} else if (!json_value_add(&l->value, &j)) {
		sink_skip_key(l->lane.sink, SKIP_INVALID, j.item.database, j.item.key);
		reject_line(l, j.error);
	} else if (j.kind == JSON_KIND_LIBRARY && !j.has_more) {
		library_dump(&l->libraries, j.item.value);
		l->valid++;
	} else if (!j.has_more) {
		put_item(l, &j.item);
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
	const size_t len = l->head.len;

	if (len > 0) {
		memcpy(l->chunk, l->head.ptr, len);
		l->head.len = 0;
		return (ssize_t)len;
	}
	if (poll(&input, 1, 0) == 0)
		sink_flush(&l->lane);
	return file_read(l->fd, l->chunk, sizeof(l->chunk));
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
file_import(const struct file_input *in, struct sink *sink)
{
	struct loader *l = allocated(calloc(1, sizeof(*l)));

	l->fd = in->fd;
	l->name = json_string_value(in->name);
	l->head = file_head(in);
	sink_expect(sink, in->size);
	progress_begin(sink_label(sink));
	progress_expect(PROGRESS_BYTES, in->size);
	sink_lane_init(&l->lane, sink);
	l->lane.shows_bytes = false;
	while (load_chunk(l))
		;
	drop_open_value(l);
	sink_lane_fini(&l->lane);
	if (l->libraries.len > 0) {
		library_dump_end(&l->libraries);
		sink_put_libraries(sink, buffer_bytes(&l->libraries));
	}
	progress_end();
	lines_fini(&l->lines);
	json_value_fini(&l->value);
	buffer_fini(&l->libraries);
	free(l);
}

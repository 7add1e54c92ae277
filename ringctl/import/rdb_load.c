/* ringctl/import/rdb_load.c: see rdb_load.h. */
#include "ringctl/import/rdb_load.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/resp/dump.h"
#include "proto/resp/library.h"
#include "ringctl/buffer.h"
#include "ringctl/import/at_start.h"
#include "ringctl/progress.h"

/* Between two flushes, each of which lets the target idle for a moment. */
#define STEP_KEYS  65536u
#define STEP_BYTES ((uint64_t)16 << 20)

/* Each lane has its own connections. They take turns, so a node has the next batch before it has
 * answered the last, and several of its workers store keys. */
#define LANES      4u
#define LANE_BYTES ((size_t)2 << 20) /* about the memory of each */
#define TURN_KEYS  2048u
#define TURN_BYTES ((uint64_t)256 << 10)

#define CHECKED_AT_ONCE ((size_t)128 << 10)
#define NOTES_MAX       20u
#define EOF_MARK_SIZE   40u

enum pass { ALL_KEYS, LASTING_KEYS, EXPIRING_KEYS };

struct loader {
	const struct rdb_load *load;
	struct rdb_file *file;
	struct sink_lane lanes[LANES], *lane;
	size_t lane_count;
	enum pass pass;
	uint64_t turn_put, turn_offset; /* when LANE's turn began */
	size_t allowed;                 /* keys that --rate has granted */
	uint64_t shown;                 /* bytes of the file in the progress display */
	uint64_t put;                   /* keys */
	uint32_t database;              /* of the last key that was put */
	struct buffer libraries;
	json_t *notes; /* those that were printed, as the keys of an object */
};

/* ---------------------------------------------------------------- records */

static void
note_once(struct loader *l, const char *what, const char *noun)
{
	if (json_object_size(l->notes) == NOTES_MAX || json_object_get(l->notes, noun) != NULL)
		return;
	(void)json_object_set_new(l->notes, noun, json_true());
	progress_note("%s: %s %s", l->load->name, what, noun);
}

static void
flush(struct loader *l)
{
	for (unsigned i = 0; i < LANES; i++)
		sink_flush(&l->lanes[i]);
	if (l->pass == ALL_KEYS)
		progress_add(0, rdb_file_offset(l->file) - l->shown);
	else /* each of the two passes is half of the work */
		progress_add(0, rdb_file_offset(l->file) / 2 - l->shown / 2);
	l->shown = rdb_file_offset(l->file);
}

static struct sink_lane *
next_lane(struct loader *l)
{
	const uint64_t offset = rdb_file_offset(l->file);

	if (l->put - l->turn_put >= TURN_KEYS || offset - l->turn_offset >= TURN_BYTES) {
		l->lane = l->lanes + (size_t)(l->lane - l->lanes + 1) % l->lane_count;
		l->turn_put = l->put;
		l->turn_offset = offset;
	}
	return l->lane;
}

/* Returns false if the import has been interrupted. */
static bool
put_key(struct loader *l, const struct rdb_record *record)
{
	const struct import_item *item = &record->item;
	struct sink *sink = l->load->sink;

	if (l->allowed == 0) {
		flush(l);
		l->allowed = sink_step(sink, STEP_KEYS);
		if (!sink_pace(sink, l->allowed))
			return false;
	}
	if (l->load->o->has_redis_db && l->put > 0 && item->database != l->database) {
		note_once(
		    l, "--redis-db merges", "several databases; the first key of a name wins");
		flush(l);
	}
	l->database = item->database;
	if (!sink_put(next_lane(l), item, NULL))
		return true;
	l->allowed--;
	l->put++;
	if (record->dropped != NULL) {
		note_once(l, "not imported:", record->dropped);
		skips_add(sink_skips(sink), SKIP_STRIPPED, item->database, item->key);
	}
	return true;
}

/* Returns false if the import has been interrupted. */
static bool
load_record(struct loader *l, enum rdb_record_kind kind, struct rdb_record *record)
{
	const struct rdb_load *load = l->load;

	if (l->pass != ALL_KEYS && (record->item.expires_ms != 0) != (l->pass == EXPIRING_KEYS))
		return true;
	if (record->skip == SKIP_DATABASE && load->o->has_redis_db)
		kind = RDB_RECORD_KEY;
	if (load->see != NULL && !load->see(load->context, kind, record))
		return true;
	if (kind == RDB_RECORD_KEY)
		return put_key(l, record);
	if (kind == RDB_RECORD_SKIPPED)
		sink_skip_key(load->sink, record->skip, record->item.database, record->item.key);
	if (record->skip == SKIP_TYPE)
		note_once(l, "not imported:", record->why);
	else if (kind == RDB_RECORD_DROPPED)
		note_once(l, "not imported:", record->dropped);
	else if (kind == RDB_RECORD_LIBRARY)
		library_dump(&l->libraries, record->value);
	else if (kind == RDB_RECORD_AUX && slice_is(record->name, "lua"))
		note_once(
		    l, "not imported:", "cached scripts, which clients load again after NOSCRIPT");
	return true;
}

static void
report_damage(const struct rdb_load *load, const struct rdb_file *file, uint64_t put)
{
	char count[HUMAN_MAX];

	if (put == 0 || load->o->dry_run)
		sink_fail(load->sink, STATUS_REFUSED, "%s: %s. No key of it was imported",
		    load->name, rdb_file_error(file));
	else
		sink_fail(load->sink, STATUS_REFUSED,
		    "%s: %s. The target has already received %s key%s of it, which no checksum has "
		    "verified. Another import does not replace them, so delete them first",
		    load->name, rdb_file_error(file), human_count(count, put), put == 1 ? "" : "s");
}

static bool
load_pass(const struct rdb_load *load, struct rdb_file *file, enum pass pass)
{
	struct loader l = {.load = load,
	    .file = file,
	    .pass = pass,
	    .lane_count = MAX(at_start_fit(LANES * LANE_BYTES) / LANE_BYTES, 1),
	    .notes = allocated(json_object())};
	enum rdb_record_kind kind;
	struct rdb_record record;

	for (unsigned i = 0; i < LANES; i++) {
		sink_lane_init(&l.lanes[i], load->sink);
		l.lanes[i].shows_bytes = false;
	}
	l.lane = l.lanes;
	while ((kind = rdb_file_next(file, &record)) != RDB_RECORD_END &&
	    kind != RDB_RECORD_ERROR && load_record(&l, kind, &record))
		if (rdb_file_offset(file) - l.shown >= STEP_BYTES)
			flush(&l);
	flush(&l);
	for (unsigned i = 0; i < LANES; i++)
		sink_lane_fini(&l.lanes[i]);
	if (kind == RDB_RECORD_ERROR)
		report_damage(load, file, l.put);
	if (kind == RDB_RECORD_END && l.libraries.len > 0) {
		library_dump_end(&l.libraries);
		sink_put_libraries(load->sink, buffer_bytes(&l.libraries));
	}
	buffer_fini(&l.libraries);
	json_decref(l.notes);
	return kind == RDB_RECORD_END;
}

bool
rdb_load(const struct rdb_load *load, struct rdb_file *file)
{
	return load_pass(load, file, ALL_KEYS);
}

/* ---------------------------------------------------------------- the check */

struct cursor {
	int fd;
	off_t offset;
	bool is_shown; /* in the progress display */
};

static ssize_t
read_at(void *context, char *to, size_t most)
{
	struct cursor *c = context;
	const ssize_t n = pread(c->fd, to, most, c->offset);

	if (n < 0)
		return n;
	c->offset += n;
	at_start_drop_pages(c->fd, (uint64_t)c->offset, (size_t)n);
	if (c->is_shown)
		progress_add(0, (uint64_t)n);
	return n;
}

/* Whether the file ends with the checksum of all its other bytes. */
static bool
ends_with_checksum(int fd)
{
	char *chunk = allocated(malloc(CHECKED_AT_ONCE));
	struct cursor cursor = {.fd = fd, .is_shown = true};
	uint64_t crc = 0;
	ssize_t n;

	while ((n = read_at(&cursor, chunk, CHECKED_AT_ONCE)) > 0)
		crc = dump_checksum(crc, slice_of(chunk, (size_t)n));
	free(chunk);
	return n == 0 && crc == 0 && cursor.offset > 0;
}

/* The checksum alone is several times faster. Otherwise only parsing finds the place of the damage,
 * the end of a preamble, or an unknown type. */
bool
rdb_check(const struct rdb_load *load, int fd)
{
	struct cursor cursor = {.fd = fd, .is_shown = true};
	enum rdb_record_kind kind;
	struct rdb_record record;
	struct rdb_file *file;
	struct stat st;

	if (load->o->dry_run || fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
		return true;
	file = allocated(rdb_file_new(SLICE_LITERAL(""), read_at, &cursor));
	progress_begin("check");
	progress_expect(PROGRESS_BYTES, (uint64_t)st.st_size);
	kind = rdb_file_next(file, &record);
	if (kind != RDB_RECORD_ERROR && !rdb_file_is_newer(file)) {
		if (ends_with_checksum(fd))
			kind = RDB_RECORD_END;
		else
			progress_expect(PROGRESS_BYTES, (uint64_t)st.st_size);
	}
	while (kind != RDB_RECORD_END && kind != RDB_RECORD_ERROR)
		kind = rdb_file_next(file, &record);
	progress_end();
	if (kind == RDB_RECORD_ERROR)
		report_damage(load, file, 0);
	rdb_file_free(&file);
	return kind == RDB_RECORD_END;
}

/* ---------------------------------------------------------------- at the start of a server */

/* Returns the size of the RDB file, or 0 after a failure. */
static uint64_t
load_from_start(const struct rdb_load *load, int fd, enum pass pass, bool may_drop)
{
	struct cursor cursor = {.fd = fd};
	struct rdb_file *file = allocated(rdb_file_new(SLICE_LITERAL(""), read_at, &cursor));
	uint64_t size;

	skips_forgive_memory(sink_skips(load->sink), may_drop);
	size = load_pass(load, file, pass) ? rdb_file_offset(file) : 0;
	skips_forgive_memory(sink_skips(load->sink), false);
	rdb_file_free(&file);
	return size;
}

/* Keys with a TTL that came first would keep memory of the wrong size from the others. */
uint64_t
rdb_load_at_start(const struct rdb_load *load, int fd)
{
	if (at_start()->eviction != EVICTS_EXPIRING)
		return load_from_start(load, fd, ALL_KEYS, at_start()->eviction == EVICTS_ANY);
	if (load_from_start(load, fd, LASTING_KEYS, false) == 0)
		return 0;
	return load_from_start(load, fd, EXPIRING_KEYS, true);
}

/* ---------------------------------------------------------------- a file alone */

static ssize_t
read_on(void *fd, char *to, size_t most)
{
	return file_read(*(const int *)fd, to, most);
}

/* `redis-cli --rdb -` cannot remove the mark that ends a diskless transfer. */
static bool
is_eof_mark(struct slice bytes)
{
	for (size_t i = 0; i < bytes.len; i++)
		if (bytes.ptr[i] == '\0' || strchr("0123456789abcdef", bytes.ptr[i]) == NULL)
			return false;
	return bytes.len == EOF_MARK_SIZE;
}

static bool
has_trailer(struct slice rest, int fd)
{
	char bytes[EOF_MARK_SIZE + 1];
	size_t len = rest.len < sizeof(bytes) ? rest.len : sizeof(bytes);
	ssize_t n;

	memcpy(bytes, rest.ptr, len);
	while (len < sizeof(bytes) && (n = file_read(fd, bytes + len, sizeof(bytes) - len)) > 0)
		len += (size_t)n;
	return len > 0 && !is_eof_mark(slice_of(bytes, len));
}

bool
rdb_has_trailer(const struct rdb_file *file, int fd)
{
	return has_trailer(rdb_file_rest(file), fd);
}

/* Returns the size of the RDB file if data follows it that is an error, and otherwise 0. */
static uint64_t
load_input(const struct rdb_load *load, struct file_input *in)
{
	struct rdb_file *file;
	uint64_t size;

	if (at_start() != NULL) {
		size = rdb_load_at_start(load, in->fd);
		(void)lseek(in->fd, (off_t)size, SEEK_SET);
		if (size > 0 && has_trailer(SLICE_LITERAL(""), in->fd))
			progress_note("%s: ignoring the bytes after the RDB data", load->name);
		return 0;
	}
	file = allocated(rdb_file_new(file_head(in), read_on, &in->fd));
	size = rdb_load(load, file) && rdb_has_trailer(file, in->fd) ? rdb_file_offset(file) : 0;
	rdb_file_free(&file);
	return size;
}

void
rdb_import(const struct options *o, struct file_input *in, struct sink *sink)
{
	const struct rdb_load load = {.o = o, .sink = sink, .name = json_string_value(in->name)};
	uint64_t size;

	if (!rdb_check(&load, in->fd))
		return;
	sink_expect(sink, in->size);
	progress_begin("import");
	progress_expect(PROGRESS_BYTES, in->size);
	if ((size = load_input(&load, in)) > 0)
		sink_fail(sink, STATUS_REFUSED,
		    "%s: the RDB file ends at byte %" PRIu64
		    ", and the bytes after it were not imported",
		    load.name, size);
	progress_end();
}

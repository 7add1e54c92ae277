/* ringctl/backup/restore.c: ringctl restore.
 *
 * A regular file is checked to its end before the first item is sent. A pipe can be read only once,
 * so its blocks are checked as they arrive. Several threads take turns at reading a block, and send
 * its items in parallel. A directory is a journal, whose items one thread sends.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cluster/backup_reader.h"
#include "ringctl/backup/journal_source.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/buffer.h"
#include "ringctl/fleet.h"
#include "ringctl/progress.h"
#include "ringctl/shared_pools.h"
#include "ringctl/writer.h"

#define LANES    4u
#define TEXT_MAX 160u

#define RECOUNT_MS  50u
#define SWEEPING_MS 3000u /* within which a server that has flushed items frees some */

struct restore {
	const struct options *o;
	const char *name; /* for messages */
	int fd;
	off_t start;   /* of the backup in a regular file; -1 for a pipe */
	uint64_t size; /* bytes of a regular file */
	struct writer *writer;
	struct shared_pools *pools;  /* of the target; only in a dry run */
	uint64_t created;            /* Unix time */
	struct backup_totals totals; /* after a pass */

	bool is_journal;
	struct journal_source journal;
	struct writer_lane *lane; /* for the journal's items; NULL in a dry run */

	pthread_mutex_t lock;
	struct backup_reader reader;
	uint64_t offset; /* bytes read so far */
	enum backup_status status;
	uint64_t unsupported;    /* items of a type that this release does not know */
	uint64_t expired;        /* by the last check */
	bool has_functions;      /* atomic */
	struct buffer functions; /* the payload of the backup's libraries */
};

/* ---------------------------------------------------------------- the file */

static size_t
read_bytes(void *restore, char *to, size_t size)
{
	struct restore *r = restore;
	size_t have = 0;

	while (have < size) {
		const ssize_t n = read(r->fd, to + have, size - have);

		if (n == 0)
			break;
		if (n < 0 && errno != EINTR)
			die(STATUS_REFUSED, "cannot read %s: %s", r->name, strerror(errno));
		have += n < 0 ? 0 : (size_t)n;
	}
	r->offset += have;
	return have;
}

/* Returns why the reader has stopped. The text may be in TEXT. */
static const char *
describe_fault(const struct restore *r, char text[TEXT_MAX])
{
	const uint64_t at = r->reader.position;

	switch (r->status) {
	case BACKUP_JOURNAL:
		return "is a journal segment, not a backup; use it with --data-dir, or restore its directory";
	case BACKUP_FOREIGN:
		return "is not a Ringcache backup; if it is compressed, decompress it first. "
		       "For JSON Lines or Redis, use ringctl import";
	case BACKUP_NO_MEMORY:
		return "has a value that does not fit into memory";
	case BACKUP_TRUNCATED:
		(void)snprintf(text, TEXT_MAX,
		    "is truncated: it ends after %" PRIu64 " bytes, before the end of the backup",
		    r->offset);
		return r->offset == 0 ? "is empty" : text;
	case BACKUP_TRAILING:
		(void)snprintf(text, TEXT_MAX,
		    "has other data after the end of the backup, from byte %" PRIu64, at);
		return text;
	case BACKUP_NEWER:
		(void)snprintf(text, TEXT_MAX,
		    "has format version %u, and this ringctl reads up to version %u; use a newer ringctl",
		    r->reader.head.version, LOGFILE_VERSION);
		return text;
	default:
		(void)snprintf(text, TEXT_MAX,
		    "is corrupt: the %s at byte %" PRIu64 " is not valid",
		    at == 0 ? "header" : "block", at);
		return text;
	}
}

/* Dies unless the reader has stopped with EXPECTED. */
static void
expect(const struct restore *r, enum backup_status expected)
{
	const uint64_t stored = r->writer != NULL ? writer_counts(r->writer).stored : 0;
	char text[TEXT_MAX], count[HUMAN_MAX];
	const char *fault;

	if (r->status == expected)
		return;
	fault = describe_fault(r, text);
	if (stored == 0)
		die(STATUS_REFUSED, "%s %s. Nothing was restored", r->name, fault);
	die(STATUS_REFUSED, "%s %s. %s intact items from before that point were restored", r->name,
	    fault, human_count(count, stored));
}

static void
read_from_start(struct restore *r)
{
	backup_reader_fini(&r->reader);
	if (r->start >= 0 && lseek(r->fd, r->start, SEEK_SET) < 0)
		die(STATUS_REFUSED, "cannot read %s: %s", r->name, strerror(errno));
	r->offset = r->unsupported = 0;
	r->status = backup_reader_init(&r->reader, read_bytes, r);
	expect(r, BACKUP_OK);
}

static void
open_backup(struct restore *r, const char *path)
{
	const bool is_stdin = strcmp(path, "-") == 0;
	struct stat status;

	r->name = is_stdin ? "standard input" : path;
	r->fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	if (r->fd < 0 || fstat(r->fd, &status) != 0)
		die(STATUS_REFUSED, "cannot open %s: %s", r->name, strerror(errno));
	if (isatty(r->fd))
		die(STATUS_USAGE, "%s is a terminal; pipe a backup into it, or name a file",
		    r->name);
	r->start = S_ISREG(status.st_mode) ? lseek(r->fd, 0, SEEK_CUR) : -1;
	r->size =
	    r->start >= 0 && status.st_size > r->start ? (uint64_t)(status.st_size - r->start) : 0;
	r->is_journal = S_ISDIR(status.st_mode) && !is_stdin;
	if (r->is_journal)
		journal_source_init(&r->journal, path);
	else
		read_from_start(r);
	r->created = r->is_journal ? r->journal.created : r->reader.head.wall;
}

static uint64_t
age_of(uint64_t created)
{
	const uint64_t now = (uint64_t)time(NULL);

	return now > created ? now - created : 0;
}

/* Writes "from 2026-03-01 02:00:00 UTC (3 h 12 min old)". */
static const char *
describe_age(char text[TEXT_MAX], uint64_t created)
{
	const time_t when = (time_t)created;
	char age[HUMAN_MAX];
	struct tm parts;
	const size_t len = strftime(text, TEXT_MAX, "from %F %T UTC", gmtime_r(&when, &parts));

	(void)snprintf(
	    text + len, TEXT_MAX - len, " (%s old)", human_duration(age, age_of(created)));
	return text;
}

/* ---------------------------------------------------------------- passes over the file */

static void
begin_pass(const struct restore *r, const char *label)
{
	progress_begin(label);
	if (r->start >= 0)
		progress_expect(PROGRESS_BYTES, r->size);
	else
		progress_expect(
		    PROGRESS_ITEMS, r->is_journal ? r->journal.items : r->reader.head.items);
}

static bool
read_chunk(struct restore *r, struct backup_chunk *chunk)
{
	const uint64_t items = r->reader.totals.items, offset = r->offset;

	r->status = backup_read(&r->reader, chunk);
	r->totals = r->reader.totals;
	progress_add(r->reader.totals.items - items, r->offset - offset);
	return r->status == BACKUP_OK;
}

static bool
is_supported(const struct logfile_record *item)
{
	return item->type < LOGFILE_TYPES && !(item->marks & LOGFILE_STALE);
}

/* Any thread. The first record with libraries counts. */
static void
keep_libraries(struct restore *r, const struct logfile_record *item)
{
	if (!__atomic_exchange_n(&r->has_functions, true, __ATOMIC_RELAXED))
		buffer_put(&r->functions, item->value.ptr, item->value.len);
}

/* Dies unless the target has the database of ITEM. HAS_BEGUN: items may have been sent. */
static void
check_database(const struct restore *r, const struct logfile_record *item, bool has_begun)
{
	const unsigned db = key_name_db(item->key);

	if (!fleet_has_database(r->o, db))
		die(STATUS_REFUSED,
		    "%s has keys in database %u, but the target has only the databases 0 to %u. %s; " MORE_DATABASES,
		    r->name, db, fleet_databases(r->o) - 1,
		    has_begun ? "The restore is incomplete" : "Nothing was restored");
}

static void
predict(struct restore *r, const struct logfile_record *item, uint64_t now)
{
	if (is_supported(item)) {
		r->expired += item->expiry != 0 && (uint64_t)item->expiry + (item->ms != 0) <= now;
		(void)shared_pools_refuse(r->pools, item->key);
	} else if (item->type == LOGFILE_FUNCTIONS) {
		keep_libraries(r, item);
	} else {
		r->unsupported++;
	}
}

static void
check_all(struct restore *r)
{
	struct backup_chunk *chunk = allocated(malloc(sizeof(*chunk)));
	const uint64_t now = (uint64_t)time(NULL);
	struct logfile_record item;

	begin_pass(r, "check");
	while (read_chunk(r, chunk))
		while ((r->o->dry_run || r->reader.head.allows_high_databases) &&
		    backup_chunk_next(chunk, &item)) {
			check_database(r, &item, false);
			if (r->o->dry_run)
				predict(r, &item, now);
		}
	progress_end();
	free(chunk);
	expect(r, BACKUP_END);
}

static void
send_item(struct writer_lane *lane, const struct logfile_record *item)
{
	writer_put(lane,
	    &(struct writer_item){.key = item->key,
		.value = item->value,
		.flags = item->flags,
		.expires = item->expiry,
		.ms = item->ms,
		.is_structure = item->type != LOGFILE_STRING,
		.base64 = (item->marks & LOGFILE_TAGGED) != 0});
}

static void
take_from_journal(void *restore, const struct logfile_record *item)
{
	struct restore *r = restore;

	check_database(r, item, r->lane != NULL);
	r->totals.items++;
	r->totals.bytes += item->key.len + item->value.len;
	progress_add(1, item->key.len + item->value.len);
	if (r->lane != NULL)
		send_item(r->lane, item);
	else
		(void)shared_pools_refuse(r->pools, item->key);
}

static void
pass_journal(struct restore *r)
{
	begin_pass(r, r->writer != NULL ? "restore" : "check");
	if (r->writer != NULL)
		r->lane = writer_lane_new(r->writer);
	journal_source_each(&r->journal, take_from_journal, r);
	if (r->lane != NULL)
		writer_lane_free(&r->lane);
	progress_end();
}

/* Returns how many items of CHUNK are not supported. The libraries are kept for later. */
static uint64_t
send_chunk(struct restore *r, struct writer_lane *lane, struct backup_chunk *chunk)
{
	struct logfile_record item;
	uint64_t unsupported = 0;

	while (backup_chunk_next(chunk, &item)) {
		check_database(r, &item, true);
		if (is_supported(&item))
			send_item(lane, &item);
		else if (item.type != LOGFILE_FUNCTIONS)
			unsupported++;
		else
			keep_libraries(r, &item);
	}
	return unsupported;
}

static void
run_lane(void *restore, unsigned i)
{
	struct restore *r = restore;
	struct backup_chunk *chunk = allocated(malloc(sizeof(*chunk)));
	struct writer_lane *lane = writer_lane_new(r->writer);

	(void)i;
	(void)pthread_mutex_lock(&r->lock);
	while (read_chunk(r, chunk)) {
		uint64_t unsupported;

		/* A large value is in the reader's memory, so no other thread may read meanwhile. */
		if (chunk->is_large) {
			r->unsupported += send_chunk(r, lane, chunk);
			continue;
		}
		(void)pthread_mutex_unlock(&r->lock);
		unsupported = send_chunk(r, lane, chunk);
		(void)pthread_mutex_lock(&r->lock);
		r->unsupported += unsupported;
	}
	(void)pthread_mutex_unlock(&r->lock);
	writer_lane_free(&lane);
	free(chunk);
}

static struct writer_counts
send_all(struct restore *r)
{
	struct writer_counts counts;
	char age[TEXT_MAX];

	progress_note("restoring a %s %s", r->is_journal ? "journal" : "backup",
	    describe_age(age, r->created));
	if (r->is_journal) {
		pass_journal(r);
	} else {
		begin_pass(r, "restore");
		in_parallel(LANES, run_lane, r);
		progress_end();
		expect(r, BACKUP_END);
	}
	counts = writer_counts(r->writer);
	writer_free(&r->writer);
	return counts;
}

/* ---------------------------------------------------------------- the target */

struct census {
	struct fleet fleet;
	long long items[TOPOLOGY_NODES_MAX], evictions[TOPOLOGY_NODES_MAX];
	long long flushes[TOPOLOGY_NODES_MAX];
	const char *why[TOPOLOGY_NODES_MAX]; /* NULL if the node has answered */
	unsigned silent;                     /* with TARGET_UNKNOWN, a node that has not */
};

enum target { TARGET_EMPTY, TARGET_HAS_ITEMS, TARGET_UNKNOWN };

static void
count_one(void *census, unsigned node)
{
	struct census *c = census;
	const struct address address = fleet_address(&c->fleet, node);
	const char *why;
	json_t *stats = client_group_at(c->fleet.o, &address, "", "curr_items", &why);

	c->why[node] = stats == NULL ? why : NULL;
	c->items[node] = figure_number(text_in(stats, "curr_items"));
	c->evictions[node] = figure_number(text_in(stats, "evictions"));
	c->flushes[node] = figure_number(text_in(stats, "cmd_flush"));
	json_decref(stats);
}

/* A witness or a node that has failed over need not answer. */
static enum target
take_census(struct census *c)
{
	enum target target = TARGET_EMPTY;

	in_parallel(fleet_count(&c->fleet), count_one, c);
	for (unsigned i = 0; i < fleet_count(&c->fleet); i++) {
		if (c->items[i] > 0)
			return TARGET_HAS_ITEMS;
		if (c->why[i] != NULL && fleet_has_keys(&c->fleet, i)) {
			target = TARGET_UNKNOWN;
			c->silent = i;
		}
	}
	return target;
}

static long long
total_of(const struct census *c, const long long *counts)
{
	long long total = 0;

	for (unsigned i = 0; i < fleet_count(&c->fleet); i++)
		total += counts[i] > 0 ? counts[i] : 0;
	return total;
}

/* Flushed items count until the server has freed them. So on a target that has seen a flush, this
 * repeats the census while the count falls, for up to --wait seconds. */
static enum target
take_settled_census(struct census *c)
{
	enum target target = take_census(c);
	uint64_t fell_at = monotonic_ms();
	const uint64_t deadline = fell_at + 1000 * (uint64_t)c->fleet.o->wait;

	while (target == TARGET_HAS_ITEMS && total_of(c, c->flushes) > 0 &&
	    monotonic_ms() < fell_at + SWEEPING_MS && monotonic_ms() < deadline) {
		const long long before = total_of(c, c->items);

		rest(RECOUNT_MS);
		target = take_census(c);
		if (total_of(c, c->items) > before)
			break;
		if (total_of(c, c->items) < before)
			fell_at = monotonic_ms();
	}
	return target;
}

/* Takes the first census. Without --force, it dies unless the target is empty. */
static void
check_target(const struct restore *r, struct census *census)
{
	const enum target target = r->o->force ? take_census(census) : take_settled_census(census);
	const struct slice name = fleet_name(&census->fleet, census->silent);
	char age[TEXT_MAX];

	if (r->journal.damaged && !r->o->force)
		die(STATUS_REFUSED,
		    "the journal in %s is damaged, so a restore can bring back values that were deleted or "
		    "overwritten in the damaged part. Use --force to restore anyway",
		    r->name);
	if (r->o->force)
		return;
	if (target == TARGET_UNKNOWN)
		die(STATUS_NO_SERVER,
		    "cannot check that the target is empty: %.*s: %s. Nothing was restored; repeat the "
		    "command, or use --force to skip the check",
		    (int)name.len, name.ptr, census->why[census->silent]);
	if (target == TARGET_HAS_ITEMS)
		die(STATUS_REFUSED,
		    "the target already has items. A restore keeps them, but brings back every key that "
		    "was deleted since the %s %s. Use --force to restore anyway. To go back to the saved "
		    "values instead, first empty the target with ringctl flush-all",
		    r->is_journal ? "journal" : "backup", describe_age(age, r->created));
}

/* Counts the nodes that answer both times. */
static uint64_t
evictions_since(const struct census *before)
{
	struct census now = {.fleet = before->fleet};
	uint64_t sum = 0;

	(void)take_census(&now);
	for (unsigned i = 0; i < fleet_count(&now.fleet); i++)
		if (before->why[i] == NULL && now.evictions[i] > before->evictions[i])
			sum += (uint64_t)(now.evictions[i] - before->evictions[i]);
	return sum;
}

/* ---------------------------------------------------------------- the command */

/* A dry run needs no server, so that a backup can be checked anywhere. */
static enum status
dry_run(struct restore *r, json_t *result)
{
	struct census census = {0};
	const char *why;
	const bool has_target = fleet_try(&census.fleet, r->o, &why);
	enum target target;
	json_t *refusal;

	r->pools = shared_pools_new(has_target ? &census.fleet : NULL);
	if (r->is_journal)
		pass_journal(r);
	else
		check_all(r);
	put_count(result, "expired", r->expired);
	target = has_target ? take_settled_census(&census) : TARGET_UNKNOWN;
	(void)json_object_set_new(result, "target_has_items",
	    target == TARGET_UNKNOWN ? json_null() : json_boolean(target == TARGET_HAS_ITEMS));
	if ((refusal = shared_pools_refusal(r->pools)) != NULL)
		(void)json_object_set_new(result, "refusal", refusal);
	shared_pools_free(&r->pools);
	fleet_fini(&census.fleet);
	return refusal != NULL ? STATUS_REFUSED : STATUS_OK;
}

static enum status
restore(struct restore *r, json_t *result)
{
	struct census census = {0};
	struct writer_counts counts;
	uint64_t refused = 0;

	r->writer = writer_new(r->o);
	fleet_init(&census.fleet, r->o);
	check_target(r, &census);
	if (r->start >= 0) {
		check_all(r);
		read_from_start(r);
	}
	counts = send_all(r);
	put_count(result, "stored_keys", counts.stored);
	if (r->has_functions) {
		refused = restore_libraries(r->o, &census.fleet, buffer_bytes(&r->functions));
		counts.stored += refused == 0;
		put_count(result, "refused_libraries", refused);
	}
	put_count(result, "stored", counts.stored);
	put_count(result, "existing", counts.existing);
	put_count(result, "expired", counts.expired);
	put_count(result, "too_large", counts.too_large);
	put_count(result, "no_memory", counts.no_memory);
	put_count(result, "invalid", counts.invalid);
	put_count(result, "unconfirmed", counts.unconfirmed);
	put_count(result, "evicted", evictions_since(&census));
	fleet_fini(&census.fleet);
	return counts.too_large + counts.no_memory + counts.invalid + r->unsupported + refused > 0
	    ? STATUS_REFUSED
	    : STATUS_OK;
}

json_t *
run_restore(const struct options *o, const struct arguments *a, enum status *status)
{
	struct restore r = {.o = o, .lock = PTHREAD_MUTEX_INITIALIZER};
	const uint64_t began = monotonic_ms();
	json_t *result = allocated(json_pack(
	    "{s:o, s:b}", "file", json_of(slice_of_string(a->words[0])), "dry_run", o->dry_run));

	open_backup(&r, a->words[0]);
	put_count(result, "created", r.created);
	put_count(result, "age_seconds", age_of(r.created));
	*status = o->dry_run ? dry_run(&r, result) : restore(&r, result);
	put_count(result, "unsupported", r.unsupported);
	put_count(result, "items", r.totals.items);
	put_count(result, "keys", r.totals.items - r.has_functions);
	put_count(
	    result, "libraries", r.has_functions ? libraries_count(buffer_bytes(&r.functions)) : 0);
	put_count(result, "bytes", r.totals.bytes);
	(void)json_object_set_new(
	    result, "seconds", json_real((double)(monotonic_ms() - began) / 1000));
	if (r.is_journal) {
		(void)json_object_set_new(
		    result, "journal", json_string(r.journal.damaged ? "damaged" : "intact"));
		journal_source_fini(&r.journal);
	}
	buffer_fini(&r.functions);
	backup_reader_fini(&r.reader);
	(void)close(r.fd);
	return result;
}

static void
print_exceptions(json_t *result)
{
	static const struct {
		const char *name, *text;
	} rows[] = {
	    {"existing", "skipped, because the target already has the key"},
	    {"expired", "expired since the backup"},
	    {"too_large", "refused as too large; raise the target's -I"},
	    {"no_memory", "refused, because the target is full; raise its -m or the pool's max"},
	    {"invalid", "refused as malformed structures"},
	    {"refused_libraries",
		"libraries of functions refused; start the target with --scripts, and give the user the permission script"},
	    {"unsupported", "of a type that only a newer ringctl can restore"},
	    {"unconfirmed", "stored, but not confirmed by the replicas; check ringctl status"},
	    {"evicted",
		"evicted by the target meanwhile, because it is full; raise its -m or the pool's max"},
	};
	char count[HUMAN_MAX];

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (number_in(result, rows[i].name) > 0)
			(void)printf("%s %s\n",
			    human_count(count, (uint64_t)number_in(result, rows[i].name)),
			    rows[i].text);
}

void
print_restore(json_t *result)
{
	json_t *target = json_object_get(result, "target_has_items");
	const char *journal = text_in(result, "journal");
	char items[HUMAN_MAX], other[HUMAN_MAX], libraries[LIBRARIES_TEXT_MAX], age[TEXT_MAX];

	(void)human_count(items, (uint64_t)number_in(result, "keys"));
	(void)libraries_describe(
	    libraries, number_in(result, "libraries") - number_in(result, "refused_libraries"));
	if (target == NULL)
		(void)printf("restored %s of %s items%s in %.1f s\n",
		    human_count(other, (uint64_t)number_in(result, "stored_keys")), items,
		    libraries, json_real_value(json_object_get(result, "seconds")));
	else
		(void)printf("the %s %s is %s: %s items%s, %s\n",
		    journal != NULL ? "journal" : "backup",
		    describe_age(age, (uint64_t)number_in(result, "created")),
		    journal != NULL ? journal : "intact", items, libraries,
		    human_bytes(other, (uint64_t)number_in(result, "bytes")));
	print_exceptions(result);
	if (text_in(result, "refusal") != NULL)
		(void)puts(text_in(result, "refusal"));
	if (target != NULL)
		(void)printf("dry run: nothing was restored; the target %s\n",
		    json_is_null(target) ? "could not be checked"
			: json_is_true(target)
			? "has items. Empty it with ringctl flush-all, or add only the missing keys with --force"
			: "is empty");
}

/* ringctl/restore/input.c: see input.h. The lanes of a pass take turns at reading a block of a file,
 * and visit its items in parallel. */
#include "ringctl/restore/input.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "ringctl/backup/kind.h"
#include "ringctl/backup/libraries.h"
#include "ringctl/backup/rotation.h"
#include "ringctl/buffer.h"
#include "ringctl/import/file.h"
#include "ringctl/progress.h"
#include "ringctl/restore/filter.h"
#include "ringctl/upstream/spool.h"

#define SPOOL_BLOCK 65536u

/* ---------------------------------------------------------------- opening */

_Noreturn static void
fail_to_spool(const char *name)
{
	die(STATUS_REFUSED,
	    "cannot keep a copy of %s in %s: %s. Nothing was changed; set TMPDIR to a directory with "
	    "room for the backup",
	    name, spool_directory(), strerror(errno));
}

/* Returns an unlinked file with the bytes of FD, which it closes. */
static int
spool(int fd, const char *name)
{
	const int copy = spool_open_file();
	char block[SPOOL_BLOCK];
	ssize_t n;

	if (copy < 0)
		fail_to_spool(name);
	(void)signal(SIGXFSZ, SIG_IGN);
	progress_begin("read");
	while ((n = file_read(fd, block, sizeof(block))) != 0) {
		if (n < 0)
			die(STATUS_REFUSED, "cannot read %s: %s", name, strerror(errno));
		errno = ENOSPC; /* a short write sets none */
		if (write(copy, block, (size_t)n) != n)
			fail_to_spool(name);
		progress_add(0, (uint64_t)n);
	}
	progress_end();
	if (lseek(copy, 0, SEEK_SET) != 0)
		fail_to_spool(name);
	(void)close(fd);
	return copy;
}

static void
warn_of_flash(uint64_t items, bool has_replicas)
{
	char count[HUMAN_MAX];

	if (items > 0)
		progress_note(
		    "warning: %s item%s%s cannot be restored, because the values were on flash, and the "
		    "journal does not have them. To get the current ones, run the server with its "
		    "--data-dir and --flash, and take a backup",
		    human_count(count, items), items == 1 ? "" : "s",
		    has_replicas ? " (counting replicas)" : "");
}

void
input_init_fd(
    struct input *in, const struct options *o, int fd, const char *name, struct slice head)
{
	*in = (struct input){.o = o, .name = name};
	infile_init_after(&in->file, fd, name, head);
	in->created = in->file.reader.head.wall;
}

/* Standard input is duplicated, so that the question for consent can reopen it. */
static void
open_file(struct input *in, const struct options *o, const char *path)
{
	struct stat status;
	const char *name;
	int fd = infile_open(path, &name);

	if (fd == STDIN_FILENO)
		fd = dup(fd);
	if (fstat(fd, &status) != 0)
		die(STATUS_REFUSED, "cannot open %s: %s", name, strerror(errno));
	if (option_text(o, OPTION_REPLACE) != NULL && !o->dry_run && !S_ISREG(status.st_mode))
		fd = spool(fd, name);
	input_init_fd(in, o, fd, name, SLICE_LITERAL(""));
	if (in->file.status != BACKUP_OK)
		input_fail(in, 0);
}

static bool
has_match(const char *directory, const char *pattern)
{
	struct buffer path = {0};
	glob_t found = {0};
	bool has_any;

	buffer_printf(&path, "%s/%s", directory, pattern);
	buffer_put(&path, "", 1);
	has_any = !path.failed && glob(buffer_bytes(&path).ptr, GLOB_NOSORT, NULL, &found) == 0;
	globfree(&found);
	buffer_fini(&path);
	return has_any;
}

static void
hint_at_subdirectories(const char *directory)
{
	if (!has_match(directory, "journal-*.log") && has_match(directory, "*/journal-*.log"))
		progress_note("to use the journals below %s, name their directories: %s/*",
		    directory, directory);
}

void
input_init(struct input *in, const struct options *o, const struct arguments *a)
{
	const char *path = a->words[0];
	struct stat status;
	const bool is_directory =
	    strcmp(path, "-") != 0 && stat(path, &status) == 0 && S_ISDIR(status.st_mode);

	if (!is_directory && !journal_source_is_wanted(o, a)) {
		open_file(in, o, path);
		return;
	}
	*in = (struct input){.o = o, .name = path, .is_journal = true};
	if (is_directory) {
		(void)rotation_hint_at_files(path);
		hint_at_subdirectories(path);
	}
	journal_source_init(&in->journal, o, a);
	warn_of_flash(in->journal.on_flash, a->count > 1);
	in->created = in->journal.created;
}

void
input_fini(struct input *in)
{
	if (in->is_journal)
		journal_source_fini(&in->journal);
	else
		infile_fini(&in->file);
	buffer_fini(&in->functions);
}

/* ---------------------------------------------------------------- a pass */

struct pass {
	struct input *in;
	input_visitor *visit;
	void *context;
	bool takes_all;       /* also the server's hidden items */
	pthread_mutex_t lock; /* guards the file and the count of selected keys */
};

/* Returns whether ITEM is selected. The first record with libraries counts. */
static bool
take(const struct pass *p, unsigned lane, const struct logfile_record *item)
{
	if (item->type == LOGFILE_FUNCTIONS) {
		if (!__atomic_exchange_n(&p->in->has_functions, true, __ATOMIC_RELAXED))
			buffer_put(&p->in->functions, item->value.ptr, item->value.len);
		return false;
	}
	if (!p->takes_all && !filter_selects(p->in->o, item))
		return false;
	p->visit(p->context, lane, item);
	return true;
}

static void
take_from_journal(void *pass, const struct logfile_record *item)
{
	const struct pass *p = pass;

	p->in->totals.items++;
	p->in->totals.bytes += item->key.len + item->value.len;
	progress_add(1, item->key.len + item->value.len);
	p->in->selected += take(p, 0, item);
}

static uint64_t
take_chunk(const struct pass *p, unsigned lane, struct backup_chunk *chunk)
{
	struct logfile_record item;
	uint64_t selected = 0;

	while (backup_chunk_next(chunk, &item))
		selected += take(p, lane, &item);
	return selected;
}

static void
run_lane(void *pass, unsigned lane)
{
	struct backup_chunk *chunk = allocated(malloc(sizeof(*chunk)));
	struct pass *p = pass;
	uint64_t selected = 0;

	(void)pthread_mutex_lock(&p->lock);
	while (infile_read(&p->in->file, chunk)) {
		/* A large value is in the reader's memory, so no other thread may read meanwhile. */
		if (chunk->is_large) {
			selected += take_chunk(p, lane, chunk);
			continue;
		}
		(void)pthread_mutex_unlock(&p->lock);
		selected += take_chunk(p, lane, chunk);
		(void)pthread_mutex_lock(&p->lock);
	}
	p->in->selected += selected;
	(void)pthread_mutex_unlock(&p->lock);
	free(chunk);
}

static void
pass_file(struct pass *p, const char *label, unsigned lanes)
{
	struct infile *file = &p->in->file;

	if (p->in->was_read)
		infile_rewind(file);
	infile_begin_pass(file, label);
	if (lanes == 1)
		run_lane(p, 0);
	else
		in_parallel(lanes, run_lane, p);
	progress_end();
	p->in->totals = file->reader.totals;
}

static void
pass_journal(struct pass *p, const char *label)
{
	p->in->totals = (struct backup_totals){0};
	progress_begin(label);
	progress_expect(PROGRESS_ITEMS, p->in->journal.items);
	journal_source_each(&p->in->journal, take_from_journal, p);
	progress_end();
}

bool
input_pass(struct input *in, const char *label, unsigned lanes, input_visitor *visit, void *context)
{
	struct pass p = {.in = in,
	    .visit = visit,
	    .context = context,
	    .takes_all = !filter_is_set(in->o) && option_text(in->o, OPTION_REPLACE) == NULL,
	    .lock = PTHREAD_MUTEX_INITIALIZER};

	ASSERT(lanes > 0 && lanes <= INPUT_LANES);
	in->selected = 0;
	if (in->is_journal)
		pass_journal(&p, label);
	else
		pass_file(&p, label, lanes);
	if (!in->is_journal && in->file.status != BACKUP_END)
		return false;
	if (!in->was_read && in->selected == 0 && filter_is_set(in->o))
		filter_report_no_match(in->o, in->name);
	in->was_read = true;
	return true;
}

/* ---------------------------------------------------------------- reports */

void
input_fail(const struct input *in, uint64_t stored)
{
	char text[INFILE_FAULT_MAX], count[HUMAN_MAX];
	const char *fault = infile_fault(&in->file, text);

	if (stored == 0)
		die(STATUS_REFUSED, "%s %s. Nothing was restored", in->name, fault);
	die(STATUS_REFUSED, "%s %s. %s intact items from before that point were restored", in->name,
	    fault, human_count(count, stored));
}

void
input_check_database(const struct input *in, const struct logfile_record *item, bool has_begun)
{
	const unsigned db = key_name_db(item->key);

	if (!fleet_has_database(in->o, db))
		die(STATUS_REFUSED,
		    "%s has keys in database %u, but the target has only the databases 0 to %u. %s; " MORE_DATABASES,
		    in->name, db, fleet_databases(in->o) - 1,
		    has_begun ? "The restore is incomplete" : "Nothing was restored");
}

bool
input_covers_libraries(const struct input *in)
{
	return !filter_is_set(in->o) && (in->has_functions || !in->is_journal);
}

static uint64_t
age_of(uint64_t created)
{
	const uint64_t now = (uint64_t)time(NULL);

	return now > created ? now - created : 0;
}

const char *
input_describe_age(char text[INPUT_AGE_MAX], uint64_t created)
{
	const time_t when = (time_t)created;
	char age[HUMAN_MAX];
	struct tm parts;
	const size_t len = strftime(text, INPUT_AGE_MAX, "from %F %T UTC", gmtime_r(&when, &parts));

	(void)snprintf(
	    text + len, INPUT_AGE_MAX - len, " (%s old)", human_duration(age, age_of(created)));
	return text;
}

void
input_report(const struct input *in, json_t *result)
{
	put_count(result, "created", in->created);
	put_count(result, "age_seconds", age_of(in->created));
	put_count(result, "items", in->totals.items);
	put_count(result, "keys", in->totals.items - in->has_functions);
	put_count(result, "selected", in->selected);
	put_count(result, "libraries", libraries_count(buffer_bytes(&in->functions)));
	put_count(result, "bytes", in->totals.bytes);
	if (filter_is_set(in->o))
		(void)json_object_set_new(result, "filter", filter_describe(in->o));
	if (!in->is_journal) {
		backup_kind_report(result, in->file.reader.kind);
		return;
	}
	(void)json_object_set_new(
	    result, "journal", json_string(in->journal.damaged ? "damaged" : "intact"));
	journal_source_report(&in->journal, result);
}

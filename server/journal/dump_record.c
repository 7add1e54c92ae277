/* server/journal/dump_record.c: see dump_record.h. Like the manifest, the file is overwritten in place,
 * which needs no space, and lies in one sector.
 *
 *	 0     8         32     56        64         72     80      88      96
 *	 +-----+---------+------+---------+----------+------+-------+-------+
 *	 |magic| present | next | changed | modified | born | flags | check |
 *	 +-----+---------+------+---------+----------+------+-------+-------+
 *
 * CHANGED and MODIFIED are the times of the present dump, and save reading it again. BORN is the
 * record's own birth time, which no copy has.
 *
 * Only the content shows that a dump differs. Times then show whether it has come after the server's
 * end. A crash records no end, so a thread renews the record's time whenever the dump changes. */
#include "server/journal/dump_record.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/replace_file.h"
#include "server/journal/impl.h"
#include "server/journal/mixture.h"

#define MAGIC      UINT64_C(0x3130504d55444352) /* "RCDUMP01" */
#define CHUNK_SIZE ((size_t)128 << 10)
#define DROP_SIZE  ((uint64_t)2 << 20) /* between two drops of the page cache */

enum {
	IS_RUNNING = 1,
	IS_OWN = 2,
	IS_AHEAD = 4,
	NEXT_IS_AHEAD = 8,
	IS_UNREPORTED = 16,
	IS_CHOSEN = 32
};

/* HASH is XXH3_128bits, the low half first. All zeros stand for no file. */
struct dump_digest {
	uint64_t size, hash[2];
};

struct entry {
	uint64_t magic;
	struct dump_digest present, next;
	uint64_t changed, modified, born, flags, check;
};
_Static_assert(sizeof(struct entry) == 96, "files have this layout");

/* In the file, each word is little endian. */
union entry_words {
	struct entry entry;
	uint64_t words[sizeof(struct entry) / sizeof(uint64_t)];
};

struct dump_record {
	char directory[PATH_MAX], path[PATH_MAX], own_path[PATH_MAX];
	bool has_journal;

	/* The main thread's, and between start and stop those of the thread that saves. */
	struct entry entry;
	bool is_started; /* atomic: its release hands ENTRY over */

	pthread_t watcher;
	int events, stop; /* -1 unless WATCHER runs */
};

/* What lies at the dump's path. */
struct sight {
	int error;
	struct dump_digest digest;
	struct file_times times;
};

/* ---------------------------------------------------------------- digests */

static bool
is_file(const struct dump_digest *d)
{
	return (d->size | d->hash[0] | d->hash[1]) != 0;
}

static bool
are_equal(const struct dump_digest *a, const struct dump_digest *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

static int
hash_file(int fd, XXH3_state_t *state, char *chunk, struct dump_digest *digest)
{
	XXH128_hash_t hash;
	uint64_t size = 0;
	ssize_t n;

	(void)XXH3_128bits_reset(state);
	while ((n = journal_disk_read(NULL, fd, chunk, CHUNK_SIZE, size)) > 0) {
		(void)XXH3_128bits_update(state, chunk, (size_t)n);
		size += (uint64_t)n;
		if (size % DROP_SIZE == 0)
			(void)posix_fadvise(fd, 0, (off_t)size, POSIX_FADV_DONTNEED);
	}
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	hash = XXH3_128bits_digest(state);
	*digest = (struct dump_digest){size, {hash.low64, hash.high64}};
	return (int)-n;
}

static int
digest_of(int fd, struct dump_digest *digest)
{
	XXH3_state_t *state = XXH3_createState();
	char *chunk = malloc(CHUNK_SIZE);
	const int error =
	    state != NULL && chunk != NULL ? hash_file(fd, state, chunk, digest) : ENOMEM;

	free(chunk);
	(void)XXH3_freeState(state);
	return error;
}

static bool
has_times(const struct entry *e, const struct file_times *times)
{
	return e->changed == (uint64_t)times->changed && e->modified == (uint64_t)times->modified;
}

/* A missing file is no error. Unless READS, the digest is left out. */
static struct sight
look(const struct dump_record *r, bool reads)
{
	const int fd = open(r->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	struct sight s = {0};
	struct stat info;

	if (fd < 0)
		return (struct sight){.error = errno == ENOENT ? 0 : errno};
	s.times = file_times_of(fd, "");
	if (fstat(fd, &info) != 0 || !S_ISREG(info.st_mode))
		s.error = EINVAL;
	else if (has_times(&r->entry, &s.times) && r->entry.present.size == (uint64_t)info.st_size)
		s.digest = r->entry.present;
	else if (reads)
		s.error = digest_of(fd, &s.digest);
	(void)close(fd);
	return s;
}

/* ---------------------------------------------------------------- the file */

static uint64_t
check_of(const union entry_words *bytes)
{
	return XXH3_64bits(bytes, offsetof(struct entry, check));
}

/* A record that is damaged or unreadable counts as none. */
static bool
read_entry(struct dump_record *r)
{
	const int fd = open(r->own_path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	union entry_words u = {0};
	uint64_t check;

	if (fd < 0)
		return false;
	(void)journal_disk_read(NULL, fd, (char *)&u, sizeof(u), 0);
	(void)close(fd);
	check = check_of(&u);
	for (size_t i = 0; i < sizeof(u) / sizeof(u.words[0]); i++)
		u.words[i] = le64toh(u.words[i]);
	if (u.entry.magic != MAGIC || u.entry.check != check)
		return false;
	r->entry = u.entry;
	return true;
}

static int
put_entry(int fd, const struct entry *e)
{
	union entry_words u = {*e};

	u.entry.magic = MAGIC;
	u.entry.born = (uint64_t)file_times_of(fd, "").born;
	for (size_t i = 0; i < sizeof(u) / sizeof(u.words[0]); i++)
		u.words[i] = htole64(u.words[i]);
	u.entry.check = htole64(check_of(&u));
	errno = ENOSPC;
	return pwrite(fd, &u, sizeof(u), 0) == (ssize_t)sizeof(u) && fsync(fd) == 0 ? 0 : errno;
}

static int
write_entry(const struct dump_record *r)
{
	const int flags = O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
	int fd = open(r->own_path, flags), error;
	const bool is_new = fd < 0 && errno == ENOENT;

	if (is_new && (mkdir(r->directory, 0700) == 0 || errno == EEXIST))
		fd = open(r->own_path, flags | O_CREAT, 0600);
	if (fd < 0)
		return errno;
	error = put_entry(fd, &r->entry);
	(void)close(fd);
	if (is_new && error == 0)
		(void)write_small_file(
		    r->directory, O_RDONLY | O_DIRECTORY, SLICE_LITERAL(""), true);
	return error;
}

/* Makes S the present dump. Returns whether the record knew its content. */
static bool
adopt(struct entry *e, const struct sight *s)
{
	const bool is_next = is_file(&e->next) && are_equal(&s->digest, &e->next);
	const bool is_known = is_next || are_equal(&s->digest, &e->present);

	if (is_next)
		e->flags = (e->flags & (IS_RUNNING | IS_CHOSEN)) | IS_OWN |
		    (e->flags & NEXT_IS_AHEAD ? IS_AHEAD : 0);
	else if (!is_known)
		e->flags &= IS_RUNNING;
	e->present = s->digest;
	e->next = (struct dump_digest){0};
	e->changed = (uint64_t)s->times.changed;
	e->modified = (uint64_t)s->times.modified;
	return is_known;
}

/* ---------------------------------------------------------------- examining */

/* What the directory shows of the last run. */
struct last_run {
	struct file_times record;
	int64_t end; /* of the writes to the record and the journal, and of their arrival */
	bool has_crashed, is_copied;
	bool has_new_owner; /* or mode, which renews the change times of all files in any order */
	bool has_later_journal; /* than the record */
	const char *doubt;      /* or NULL */
};

static void
look_at_journal(const char *directory, struct last_run *run)
{
	const struct inventory_file *newest = NULL;
	struct journal_disk *disk = NULL;
	struct mixture m;

	if (journal_disk_new_read_only(&disk, directory, UINT64_MAX) != 0) {
		run->doubt = "the journal cannot be read";
		return;
	}
	if (mixture_init(&m, disk, false) != 0 || m.verdict != MIXTURE_NONE)
		run->doubt = "the journal was restored too";
	for (size_t i = 0; i < m.inventory.count; i++) {
		const struct inventory_file *f = &m.inventory.files[i];

		run->end = MAX(run->end, MAX(f->times.modified, f->times.born));
		if (f->has_head)
			newest = f;
	}
	if (newest != NULL && !(newest->head.flags & LOGFILE_IN_MANIFEST))
		run->doubt = "an earlier release has run here last";
	run->has_later_journal =
	    newest != NULL && newest->head.wall > (uint64_t)run->record.modified / 1000000000;
	mixture_fini(&m);
	journal_disk_free(&disk);
}

static struct last_run
find_last_run(const struct dump_record *r)
{
	const struct file_times directory = file_times_of(AT_FDCWD, r->directory);
	struct last_run run = {.record = file_times_of(AT_FDCWD, r->own_path),
	    .has_crashed = r->entry.flags & IS_RUNNING};

	run.end = MAX(run.record.modified, run.record.born);
	run.is_copied = (uint64_t)run.record.born != r->entry.born ||
	    (run.record.born == 0 && run.record.changed != run.record.modified);
	run.has_new_owner = !run.is_copied && run.record.changed != run.record.modified;
	run.end = MAX(run.end, directory.born);
	/* The directory may have been renamed into place. */
	if (!run.has_new_owner && directory.changed > directory.modified)
		run.end = MAX(run.end, directory.changed);
	/* A running server's files are copied one after another, so they need not agree. */
	if (run.has_crashed && run.is_copied)
		run.doubt = "the directory is a copy from a server that had not stopped";
	if (r->has_journal)
		look_at_journal(r->directory, &run);
	return run;
}

/* Only the change time shows a rename. A stop has recorded the content, so then the times need to
 * show less: a file from the same tick of the clock is later too. */
static bool
has_come_after(const struct file_times *dump, const struct last_run *run)
{
	const int64_t tick = run->has_crashed ? 0 : 1;
	const int64_t created = MIN(MAX(dump->born, dump->modified), dump->changed);

	if (created + tick > run->end)
		return true;
	if (run->has_crashed && run->has_new_owner)
		return false;
	return dump->changed + tick > run->end;
}

/* A new symbolic link may lead to an old file. */
static bool
is_from_the_stop(const struct dump_record *r, const struct sight *s, const struct last_run *run)
{
	const struct file_times link = file_times_of(AT_FDCWD, r->path);

	return run->doubt == NULL && (has_come_after(&s->times, run) || has_come_after(&link, run));
}

static struct dump_finding
judge(struct dump_record *r, const struct sight *s)
{
	const bool had_file = is_file(&r->entry.present);
	const struct last_run run = find_last_run(r);
	/* A save, a copy and a change of owner renew the record's times too. */
	const bool is_only_touched = !has_times(&r->entry, &s->times) && !is_file(&r->entry.next) &&
	    !run.is_copied && !run.has_new_owner;
	const bool is_known = adopt(&r->entry, s);
	const bool is_later = is_from_the_stop(r, s, &run);

	if (!is_file(&s->digest))
		return (struct dump_finding){.change = had_file ? DUMP_DELETED : DUMP_ABSENT};
	if (is_known && (r->entry.flags & IS_AHEAD) && (run.has_later_journal || run.doubt != NULL))
		return (struct dump_finding){.change = DUMP_DOUBTFUL,
		    .reason =
			"a server without a journal has used it, but the journal may be newer"};
	if (is_known && (r->entry.flags & IS_UNREPORTED))
		return (struct dump_finding){
		    .change = DUMP_DOUBTFUL, .reason = "it changed while the server ran"};
	if (is_known)
		return (struct dump_finding){
		    .change = is_later && is_only_touched ? DUMP_REWRITTEN : DUMP_SAME,
		    .is_own = r->entry.flags & IS_OWN,
		    .is_ahead = r->entry.flags & IS_AHEAD,
		    .is_chosen = r->entry.flags & IS_CHOSEN};
	if (is_later)
		return (struct dump_finding){.change = DUMP_REPLACED};
	return (struct dump_finding){.change = DUMP_DOUBTFUL,
	    .reason = run.doubt != NULL
		? run.doubt
		: "it was there before the last run ended, or before the journal came"};
}

struct dump_finding
dump_record_examine(struct dump_record *r)
{
	const bool has_entry = read_entry(r);
	const struct sight s = look(r, true);
	struct dump_finding found = {.change = is_file(&s.digest) ? DUMP_UNRECORDED : DUMP_ABSENT};

	ASSERT(!r->is_started);
	if (s.error != 0) {
		const struct last_run run = find_last_run(r);

		return (struct dump_finding){.change = DUMP_UNREADABLE,
		    .reason = strerror(s.error),
		    .is_new = has_entry && is_from_the_stop(r, &s, &run)};
	}
	if (has_entry)
		found = judge(r, &s);
	else
		(void)adopt(&r->entry, &s);
	found.written = (uint64_t)MAX(s.times.modified, 0) / 1000000000;
	return found;
}

/* ---------------------------------------------------------------- watching */

static bool
names_dump(const struct dump_record *r, const char *events, size_t size)
{
	const char *slash = strrchr(r->path, '/'), *name = slash != NULL ? slash + 1 : r->path;
	struct inotify_event e;

	for (size_t at = 0; at + sizeof(e) <= size; at += sizeof(e) + e.len) {
		memcpy(&e, events + at, sizeof(e));
		if (e.len == 0 || strcmp(events + at + sizeof(e), name) == 0)
			return true;
	}
	return false;
}

static void *
watch(void *record)
{
	const struct dump_record *r = record;
	struct pollfd fds[] = {
	    {.fd = r->events, .events = POLLIN}, {.fd = r->stop, .events = POLLIN}};
	char events[4096];

	(void)pthread_setname_np(pthread_self(), "dump-watch");
	while (poll(fds, 2, -1) < 0 || fds[1].revents == 0) {
		const ssize_t n = read(r->events, events, sizeof(events));

		if (n > 0 && names_dump(r, events, (size_t)n))
			(void)utimensat(AT_FDCWD, r->own_path, NULL, AT_SYMLINK_NOFOLLOW);
	}
	return NULL;
}

static void
close_watch(struct dump_record *r)
{
	if (r->events >= 0)
		(void)close(r->events);
	if (r->stop >= 0)
		(void)close(r->stop);
	r->events = r->stop = -1;
}

/* Without the thread, the journal's last write is the last sign of life. */
static void
start_watch(struct dump_record *r)
{
	char parent[PATH_MAX];

	memcpy(parent, r->path, sizeof(parent));
	r->events = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	r->stop = eventfd(0, EFD_CLOEXEC);
	if (r->events < 0 || r->stop < 0 ||
	    inotify_add_watch(r->events, dirname(parent),
		IN_CREATE | IN_CLOSE_WRITE | IN_MOVED_TO | IN_ATTRIB) < 0 ||
	    pthread_create(&r->watcher, NULL, watch, r) != 0)
		close_watch(r);
}

/* ---------------------------------------------------------------- a run */

struct dump_record *
dump_record_new(const char *directory, const char *path, bool has_journal)
{
	struct dump_record *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return NULL;
	(void)snprintf(r->directory, PATH_MAX, "%s", directory);
	(void)snprintf(r->path, PATH_MAX, "%s", path);
	(void)snprintf(r->own_path, PATH_MAX, "%s/" DUMP_RECORD_NAME, directory);
	r->has_journal = has_journal;
	r->events = r->stop = -1;
	return r;
}

void
dump_record_free(struct dump_record **r)
{
	if (*r != NULL)
		dump_record_stop(*r);
	free(*r);
	*r = NULL;
}

void
dump_record_disown(struct dump_record *r)
{
	r->entry.flags &= ~(uint64_t)IS_OWN;
}

void
dump_record_choose(struct dump_record *r)
{
	r->entry.flags |= IS_AHEAD | IS_CHOSEN;
}

int
dump_record_start(struct dump_record *r)
{
	int error = 0;

	ASSERT(!r->is_started);
	if (r->has_journal)
		r->entry.flags = (r->entry.flags & IS_OWN) | IS_RUNNING;
	/* A server that keeps nothing leaves no directory. */
	if (r->has_journal || access(r->directory, F_OK) == 0)
		error = write_entry(r);
	if (r->has_journal)
		start_watch(r);
	store_release(&r->is_started, true);
	return error;
}

static void
look_again(struct dump_record *r)
{
	const struct sight s = look(r, true);

	if (s.error != 0)
		dump_record_disown(r);
	else if (!adopt(&r->entry, &s))
		r->entry.flags |= IS_UNREPORTED;
}

void
dump_record_stop(struct dump_record *r)
{
	if (!r->is_started || !r->has_journal)
		return;
	store_relaxed(&r->is_started, false);
	if (r->stop >= 0) {
		(void)eventfd_write(r->stop, 1);
		(void)pthread_join(r->watcher, NULL);
		close_watch(r);
	}
	look_again(r);
	r->entry.flags &= ~(uint64_t)IS_RUNNING;
	(void)write_entry(r);
}

bool
dump_record_is_foreign(struct dump_record *r)
{
	if (!load_acquire(&r->is_started))
		return false;
	look_again(r);
	return !(r->entry.flags & IS_OWN) && access(r->path, F_OK) == 0;
}

int
dump_record_prepare(struct dump_record *r, int fd)
{
	struct dump_digest digest;
	int error;

	if (!load_acquire(&r->is_started))
		return EBUSY;
	if ((error = digest_of(fd, &digest)) != 0)
		return error;
	r->entry.next = digest;
	if (!r->has_journal)
		r->entry.flags |= NEXT_IS_AHEAD;
	return write_entry(r);
}

/* If this write fails, the prepared record still names the file. */
void
dump_record_commit(struct dump_record *r)
{
	struct sight s = look(r, false);

	ASSERT(is_file(&r->entry.next));
	s.digest = r->entry.next;
	(void)adopt(&r->entry, &s);
	(void)write_entry(r);
}

/* t/journal/test_mixture.c: random histories of writes, snapshots, restarts, crashes, rollbacks, copies,
 * archives and restores of real directories, against a model.
 *
 * A crash is a copy of the directory from before a system call. Release 0.5.0 is this journal without
 * the calls that concern the manifest. With VERBOSE=1, the log shows each step. */
#include <criterion/criterion.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "base/replace_file.h"
#include "server/journal/aside.h"
#include "server/journal/impl.h"
#include "server/journal/mixture.h"
#include "t/journal/file_copies.h"
#include "t/lib/random.h"
#include "t/lib/rounds.h"

#define KEYS      12u
#define ARCHIVES  3u
#define FILES_MAX 512u
#define STEPS     40u
#define DATA      "data"

struct state {
	uint32_t values[KEYS]; /* 0 = no item */
	bool has_functions;
};

struct archive {
	char name[16]; /* empty if there is none */
	struct state state;
	bool is_old; /* release 0.5.0 ran last */
};

static char root[] = "/dev/shm/ringcache-XXXXXX";
static struct random_state chance;
static struct journal_options options;
static struct journal *journal;
static struct store *store;
static char error[JOURNAL_ERROR_MAX];

static struct state model;
static struct archive archives[ARCHIVES];
static uint32_t last_value;
static bool is_old_release, has_rolled_back;
static unsigned calls_to_crash; /* 0 = no crash is planned */
static int rename_error;
static unsigned history, step;

#define CHECK(condition) cr_assert(condition, "history %u, step %u: %s", history, step, error)

static unsigned
draw(unsigned limit)
{
	return (unsigned)random_below(&chance, limit);
}

/* ---------------------------------------------------------------- files */

/* Lists the files first, and copies them in any order. Returns whether TO has got other segments. */
static bool
copy_tree(const char *from, const char *to, enum tool tool, void (*meanwhile)(void))
{
	char source[PATH_MAX], target[PATH_MAX];
	glob_t found = {0};
	bool differs = false;

	for (int depth = 1; depth <= 3; depth++) {
		(void)snprintf(source, sizeof(source), "%s%.*s", from, 2 * depth, "/*/*/*");
		(void)glob(source, GLOB_MARK | (depth > 1 ? GLOB_APPEND : 0), NULL, &found);
	}
	(void)mkdir(to, 0700);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const size_t other = draw((unsigned)i + 1);
		char *path = found.gl_pathv[i];

		(void)snprintf(target, sizeof(target), "%s%s", to, path + strlen(from));
		if (path[strlen(path) - 1] == '/')
			(void)mkdir(target, 0700);
		found.gl_pathv[i] = found.gl_pathv[other];
		found.gl_pathv[other] = path;
	}
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *path = found.gl_pathv[i];

		(void)snprintf(target, sizeof(target), "%s%s", to, path + strlen(from));
		if (path[strlen(path) - 1] != '/')
			differs |= copy_file(path, target, tool);
		if (meanwhile != NULL)
			meanwhile();
		if (draw((unsigned)found.gl_pathc) == 0)
			await_tick();
	}
	globfree(&found);
	return differs;
}

static void
replace_data_by(const char *path)
{
	remove_tree(DATA);
	CHECK(rename(path, DATA) == 0);
}

/* Returns how many paths match, and adds their contents to DIGESTS, which may be NULL. */
static size_t
find(const char *pattern, uint64_t digests[FILES_MAX], size_t count)
{
	glob_t found = {0};

	(void)glob(pattern, 0, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc && count < FILES_MAX; i++, count++)
		if (digests != NULL)
			digests[count] = digest_of(found.gl_pathv[i]);
	globfree(&found);
	return count;
}

static size_t
count_asides(void)
{
	return find(DATA "/" JOURNAL_RESTORE_PREFIX "*", NULL, 0);
}

static size_t
find_aside_segments(uint64_t digests[FILES_MAX])
{
	return find(DATA "/" JOURNAL_RESTORE_PREFIX "*/*/journal-*", digests,
	    find(DATA "/" JOURNAL_RESTORE_PREFIX "*/journal-*", digests, 0));
}

static bool
contains(const uint64_t *digests, size_t count, uint64_t digest)
{
	for (size_t i = 0; i < count; i++)
		if (digests[i] == digest)
			return true;
	return false;
}

/* ---------------------------------------------------------------- crashes and the old release */

static void
pass_call(void)
{
	if (calls_to_crash > 0 && --calls_to_crash == 0)
		(void)copy_tree(DATA, "crashed", draw(2) == 0 ? IN_PLACE : REPLACING, NULL);
}

#define WRAP(name)                                                                                 \
	__typeof__(name) real_##name __asm__("__real_" #name);                                     \
	__typeof__(name) wrap_##name __asm__("__wrap_" #name)

WRAP(fsync);
WRAP(fdatasync);
WRAP(renameat);
WRAP(unlinkat);
WRAP(manifest_resume);
WRAP(manifest_cover);
WRAP(manifest_stop);
WRAP(mixture_separate);

int
wrap_fsync(int fd)
{
	pass_call();
	return real_fsync(fd);
}

int
wrap_fdatasync(int fd)
{
	pass_call();
	return real_fdatasync(fd);
}

int
wrap_renameat(int from_directory, const char *from, int to_directory, const char *to)
{
	pass_call();
	errno = rename_error;
	return rename_error != 0 ? -1 : real_renameat(from_directory, from, to_directory, to);
}

int
wrap_unlinkat(int directory, const char *name, int flags)
{
	pass_call();
	return real_unlinkat(directory, name, flags);
}

void
wrap_manifest_resume(struct journal *j)
{
	if (!is_old_release)
		real_manifest_resume(j);
}

void
wrap_manifest_cover(struct journal *j, uint32_t number)
{
	if (!is_old_release)
		real_manifest_cover(j, number);
}

void
wrap_manifest_stop(struct journal *j)
{
	if (!is_old_release)
		real_manifest_stop(j);
}

static bool is_disk_small;

/* Has room for the copies of a few writes, but not for the journal beside them. */
static bool
read_small_space(struct journal_disk *disk, uint64_t *available, uint64_t *total)
{
	(void)disk;
	*available = 2 * (uint64_t)options.segment_size;
	*total = 2 * *available;
	return true;
}

bool
wrap_mixture_separate(struct journal *j, uint32_t *first_needed, char message[JOURNAL_ERROR_MAX])
{
	if (is_disk_small)
		j->own_disk->space = read_small_space;
	return is_old_release || real_mixture_separate(j, first_needed, message);
}

/* ---------------------------------------------------------------- the server */

static bool
try_start(void)
{
	const char *why;

	if ((journal = journal_open(&options, error)) == NULL)
		return false;
	CHECK(store_new(&store, &(struct store_options){.memory_limit = 8u << 20}, &why) == 0);
	error[0] = '\0';
	if (journal_load(journal, store, NULL, NULL) == 0)
		return true;
	(void)snprintf(error, sizeof(error), "%s", journal_refusal(journal));
	journal_close(&journal);
	store_free(&store);
	return false;
}

static void
stop(void)
{
	journal_close(&journal);
	store_free(&store);
}

static void
crash_now(void)
{
	(void)copy_tree(DATA, "crashed", REPLACING, NULL);
	stop();
	replace_data_by("crashed");
}

static void
plan_crash(void)
{
	calls_to_crash = 1 + draw(1 + draw(30));
}

/* Stops the server, and returns whether the planned crash has come. */
static bool
finish_crash(void)
{
	stop();
	calls_to_crash = 0;
	if (access("crashed", F_OK) != 0)
		return false;
	replace_data_by("crashed");
	return true;
}

static struct store_key
key_of(struct store *st, unsigned number)
{
	return store_key(st, &"abcdefghijkl"[number], 1);
}

static void
write_one(void)
{
	static const char value[3000];
	const unsigned number = draw(KEYS);
	const struct store_key key = key_of(store, number);

	model.values[number] = ++last_value;
	CHECK(store_set(store, &key,
		  &(struct store_head){.size = 1 + draw(sizeof(value)), .flags = last_value},
		  value) == STORE_OK);
	journal_settle(journal);
}

static void
write_some(void)
{
	for (unsigned n = 1 + draw(1 + draw(30)); n > 0; n--)
		write_one();
}

static void
snapshot(void)
{
	journal_snapshot(journal);
	journal_settle(journal);
}

static void
save_functions(void)
{
	model.has_functions = true;
	if (is_old_release)
		CHECK(replace_file(DATA "/functions", SLICE_LITERAL("code")) == 0);
	else
		CHECK(manifest_replace_file(DATA "/functions", SLICE_LITERAL("code")) == 0);
}

static struct state
state_of(struct store *st)
{
	struct state state = {.has_functions = access(DATA "/functions", F_OK) == 0};

	for (unsigned number = 0; number < KEYS; number++) {
		const struct store_key key = key_of(st, number);
		struct store_entry entry;

		store_enter(st, &key, &entry);
		state.values[number] = entry.found ? entry.view.flags : 0;
		store_leave(&entry);
	}
	return state;
}

static bool
has_values(struct store *st, const struct state *expected)
{
	return memcmp(state_of(st).values, expected->values, sizeof(expected->values)) == 0;
}

/* ---------------------------------------------------------------- what is no restore */

static void
start_unchanged(void)
{
	const size_t asides = count_asides();

	CHECK(try_start());
	CHECK(has_values(store, &model));
	CHECK(state_of(store).has_functions == model.has_functions);
	CHECK(count_asides() == asides);
	CHECK(journal_restores(journal).count == asides);
}

static void
restart(void)
{
	stop();
	start_unchanged();
}

static void
crash_in_snapshot(void)
{
	plan_crash();
	snapshot();
	(void)finish_crash();
	start_unchanged();
}

static void
crash_in_start(void)
{
	crash_now();
	plan_crash();
	start_unchanged();
	(void)finish_crash();
	start_unchanged();
}

static void
change_release(void)
{
	stop();
	is_old_release = !is_old_release;
	has_rolled_back = true;
	start_unchanged();
}

static void
copy_volume(void)
{
	stop();
	(void)copy_tree(DATA, "copy", draw(TOOLS), NULL);
	replace_data_by("copy");
	start_unchanged();
}

/* The first pass leaves segments in the copy that the server deletes before the second. */
static void
copy_in_two_passes(void)
{
	if (is_old_release)
		return;
	(void)copy_tree(DATA, "copy", SKIPPING, NULL);
	write_some();
	snapshot();
	stop();
	await_tick();
	(void)copy_tree(DATA, "copy", SKIPPING, NULL);
	replace_data_by("copy");
	start_unchanged();
}

static void
work_a_little(void)
{
	await_tick();
	write_one();
	if (draw(6) == 0)
		snapshot();
}

/* The load may find such a copy damaged. */
static void
copy_while_writing(void)
{
	if (find(DATA "/*/*", NULL, 0) > 0)
		return;
	(void)copy_tree(DATA, "copy", draw(TOOLS), work_a_little);
	CHECK(mixture_is_absent("copy", error));
	remove_tree("copy");
}

/* ---------------------------------------------------------------- restores */

static void
take_archive(void)
{
	struct archive *a = &archives[draw(ARCHIVES)];
	const unsigned how = draw(3);

	(void)snprintf(a->name, sizeof(a->name), "archive-%u", (unsigned)(a - archives));
	remove_tree(a->name);
	if (how == 0)
		stop();
	if (how == 1)
		crash_now();
	(void)copy_tree(DATA, a->name, REPLACING, NULL);
	a->state = model;
	a->is_old = is_old_release;
	if (journal == NULL)
		start_unchanged();
}

/* The archives stay, and so are those of another server. */
static void
start_another_server(void)
{
	stop();
	remove_tree(DATA);
	model = (struct state){0};
	start_unchanged();
}

static void
choose(const char *path)
{
	CHECK(write_small_file(path, O_WRONLY | O_CREAT, SLICE_LITERAL(""), false) == 0);
}

static void
start_restored(bool may_ask)
{
	if (try_start())
		return;
	CHECK(may_ask && strstr(error, "mixture") != NULL);
	choose(DATA "/" MIXTURE_USE_RESTORED);
	CHECK(try_start());
}

/* Every segment that came from the newer state alone must be set aside. */
static void
expect_kept(const struct archive *a, const uint64_t *mixed, size_t mixed_count)
{
	uint64_t kept[FILES_MAX];
	char pattern[64];
	size_t count = find_aside_segments(kept);

	(void)snprintf(pattern, sizeof(pattern), "%s/journal-*", a->name);
	count = find(pattern, kept, count);
	for (size_t i = 0; i < mixed_count && count < FILES_MAX; i++)
		CHECK(mixed[i] == XXH3_64bits("", 0) || contains(kept, count, mixed[i]));
}

static void
restore(void)
{
	const struct archive *a = &archives[draw(ARCHIVES)];
	uint64_t mixed[FILES_MAX];
	size_t count, asides;
	bool differs;

	if (a->name[0] == '\0')
		return;
	/* In release 0.5.0, a crash right after a snapshot can look like one during the snapshot. */
	if (!has_rolled_back && draw(3) == 0)
		crash_now();
	stop();
	is_old_release = false;
	await_tick();
	/* If equal files are skipped, only a marker shows where an archive of release 0.5.0 ends. */
	differs =
	    copy_tree(a->name, DATA, draw(a->is_old && !options.durable ? SKIPPING : TOOLS), NULL);
	asides = count_asides();
	count = find(DATA "/journal-*", mixed, 0);
	if (!has_rolled_back && draw(2) == 0) {
		plan_crash();
		start_restored(false);
		(void)finish_crash();
	}
	start_restored(has_rolled_back);
	/* An archive of release 0.5.0 may be a mere part of the directory, and lists no side files. */
	if (differs || !has_rolled_back || !has_values(store, &model))
		model = a->state;
	if (has_rolled_back)
		model.has_functions = state_of(store).has_functions;
	CHECK(has_values(store, &model));
	CHECK(state_of(store).has_functions == model.has_functions);
	CHECK(model.has_functions || !a->state.has_functions);
	CHECK(count_asides() <= asides + 1);
	if (count_asides() > asides)
		expect_kept(a, mixed, count);
	/* Without a manifest, nothing shows that an archive is from an abandoned time. */
	for (struct archive *other = archives; other < archives + ARCHIVES; other++)
		if (other != a && other->is_old)
			other->name[0] = '\0';
}

/* ---------------------------------------------------------------- tests */

static void
begin_history(bool durable, uint32_t retain_seconds)
{
	remove_tree(DATA);
	options = (struct journal_options){.directory = DATA,
	    .sync = JOURNAL_SYNC_ALWAYS,
	    .durable = durable,
	    .retain_seconds = retain_seconds,
	    .buffer_size = 256u << 10,
	    .segment_size = 32u << 10};
	model = (struct state){0};
	memset(archives, 0, sizeof(archives));
	is_old_release = has_rolled_back = false;
	start_unchanged();
}

static void
set_up(void)
{
	log_set_level(getenv("VERBOSE") != NULL ? LOG_LEVEL_INFO : LOG_LEVEL_ERROR);
	cr_assert_not_null(mkdtemp(root));
	cr_assert_eq(chdir(root), 0);
	random_init(&chance);
	store_thread_join();
}

static void
tear_down(void)
{
	stop();
	store_thread_leave();
	remove_tree(root);
}

TestSuite(mixture, .init = set_up, .fini = tear_down);

static void
run_history(bool rolls_back)
{
	static void (*const actions[])(void) = {change_release, write_some, write_some, write_some,
	    write_some, snapshot, snapshot, restart, restart, crash_in_snapshot, crash_in_start,
	    save_functions, copy_volume, copy_in_two_passes, copy_while_writing, take_archive,
	    take_archive, take_archive, restore, restore, restore, start_another_server};
	const unsigned first = rolls_back ? 0 : 1, count = sizeof(actions) / sizeof(actions[0]);

	begin_history(draw(2) == 0, draw(3) == 0 ? 3600 : 0);
	for (step = 0; step < STEPS; step++) {
		const unsigned action = first + draw(count - first);
		uint64_t before[FILES_MAX], after[FILES_MAX];
		const size_t had = find_aside_segments(before);
		size_t has;

		log_info("history %u, step %u: action %u", history, step, action);
		actions[action]();
		has = find_aside_segments(after);
		for (size_t i = 0; i < had && has < FILES_MAX; i++)
			CHECK(actions[action] == start_another_server ||
			    contains(after, has, before[i]));
	}
	stop();
}

Test(mixture, histories)
{
	for (history = 0; history < SIZED(4, 100); history++)
		run_history(false);
}

Test(mixture, histories_with_rollbacks)
{
	for (history = 0; history < SIZED(4, 100); history++)
		run_history(true);
}

/* Leaves a mixture, and returns the state of the archive in it. MODEL has the newer state. */
static struct state
mix(void)
{
	struct state archived;

	begin_history(true, 0);
	write_some();
	stop();
	archived = model;
	(void)copy_tree(DATA, "archive", REPLACING, NULL);
	start_unchanged();
	write_some();
	stop();
	await_tick();
	(void)copy_tree("archive", DATA, REPLACING, NULL);
	return archived;
}

Test(mixture, the_newer_state_stays_whole)
{
	const struct state archived = mix();
	struct journal_salvage salvage;
	char path[PATH_MAX];

	CHECK(!journal_salvage(&salvage, DATA, error) && strstr(error, "two times") != NULL);
	CHECK(try_start() && has_values(store, &archived));
	(void)snprintf(path, sizeof(path), DATA "/%s", journal_restores(journal).latest);
	CHECK(journal_salvage(&salvage, path, error) && !salvage.damaged);
	CHECK(has_values(salvage.store, &model));
	store_free(&salvage.store);
	write_some();
	stop();
	await_tick();
	model = (struct state){0};
	CHECK(journal_salvage(&salvage, path, error));
	(void)copy_tree(path, DATA, IN_PLACE, NULL);
	CHECK(try_start() && journal_restores(journal).count == 2);
	model = state_of(salvage.store);
	store_free(&salvage.store);
	CHECK(has_values(store, &model));
}

Test(mixture, copies_leave_room_for_the_journal)
{
	const struct state archived = mix();
	struct journal_salvage salvage;
	char path[PATH_MAX];
	struct stat info;

	is_disk_small = true;
	CHECK(try_start() && has_values(store, &archived));
	(void)snprintf(
	    path, sizeof(path), DATA "/%s/" SEGMENT_NAME, journal_restores(journal).latest, 1u);
	CHECK(stat(path, &info) == 0 && info.st_nlink == 2);
	*strrchr(path, '/') = '\0';
	stop();
	CHECK(try_start() && has_values(store, &archived) && count_asides() == 1);
	CHECK(journal_salvage(&salvage, path, error) && has_values(salvage.store, &model));
	store_free(&salvage.store);
}

Test(mixture, an_archive_is_unpacked_under_a_running_server)
{
	struct state archived;

	begin_history(true, 0);
	write_some();
	stop();
	archived = model;
	(void)copy_tree(DATA, "archive", REPLACING, NULL);
	start_unchanged();
	write_some();
	snapshot();
	(void)copy_tree("archive", DATA, REPLACING, NULL);
	await_tick();
	stop();
	start_restored(true);
	CHECK(has_values(store, &archived) && count_asides() == 1);
}

Test(mixture, files_that_cannot_be_kept_refuse_the_start)
{
	const struct state archived = mix();
	const size_t segments = find(DATA "/journal-*", NULL, 0);

	rename_error = EROFS;
	CHECK(!try_start() && strstr(error, "cannot be set aside") != NULL);
	CHECK(find(DATA "/journal-*", NULL, 0) == segments);
	rename_error = 0;
	CHECK(try_start() && has_values(store, &archived) && count_asides() == 1);
}

Test(mixture, the_operator_chooses)
{
	(void)mix();
	choose(DATA "/" MIXTURE_USE_RESTORED);
	choose(DATA "/" MIXTURE_USE_CURRENT);
	CHECK(!try_start() && strstr(error, "exactly one") != NULL);
	CHECK(unlink(DATA "/" MIXTURE_USE_RESTORED) == 0);
	start_unchanged();
	CHECK(access(DATA "/" MIXTURE_USE_CURRENT, F_OK) != 0);
}

Test(mixture, an_archive_of_a_busy_server_ends_at_its_first_gap)
{
	for (history = 0; history < SIZED(6, 200); history++) {
		uint32_t first, last, newest = 0;

		begin_history(history % 2 == 0, 0);
		write_some();
		first = last_value;
		remove_tree("archive");
		(void)copy_tree(DATA, "archive", REPLACING, write_some);
		last = last_value;
		restart();
		write_some();
		if (draw(2) == 0)
			snapshot();
		restart();
		stop();
		await_tick();
		(void)copy_tree("archive", DATA, draw(TOOLS), NULL);
		CHECK(try_start() && journal_loaded(journal)->complete);
		model = state_of(store);
		for (unsigned number = 0; number < KEYS; number++)
			if (model.values[number] > newest)
				newest = model.values[number];
		CHECK(first <= newest && newest <= last);
		restart();
		stop();
	}
}

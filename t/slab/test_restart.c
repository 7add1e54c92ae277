/* t/slab/test_restart.c: a store that loads its memory file has the same items. A damaged file is
 * refused, unless the damage lies where no item is; a wrong value never comes out.
 */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "t/lib/rounds.h"
#include "t/slab/model.h"

#define ITEMS 3000u
#define FLIPS SIZED(64, 400)

static char file[64], meta[80];
static struct random_state chance;

static struct store *
start(size_t limit, bool *restarted, const char **why)
{
	struct store_options o = {.memory_limit = limit,
	    MODEL_LAYOUT,
	    .threads = 1,
	    .index_power = 6,
	    .hash_seed = random_next(&chance),
	    .memory_file = file,
	    .wall = 2000};
	const char *error;
	struct store *st;

	assert_int_equal(store_new(&st, &o, &error), 0);
	*restarted = store_restarted(st, why);
	return st;
}

static struct store_head
head_of(uint32_t n)
{
	size_t size = n % 100 == 0 ? 150000 : n % 20 == 0 ? 20000 : n % 700;

	return (struct store_head){.flags = n % 3,
	    .exptime = n % 5 == 0 ? 500 + n : 0,
	    .size = size,
	    .versioned = n % 11 == 0};
}

static void
fill(struct store *st)
{
	for (uint32_t n = 0; n < ITEMS; n++) {
		struct store_head head = head_of(n);
		struct store_put put = {
		    .mode = STORE_SET, .version = head.versioned ? 1000 + n : 0};
		uint64_t version;

		assert_int_equal(model_put(st, n, &head, n, &put, &version), STORE_OK);
	}
}

/* Checks that each item that should live at the store's time is there and right, and no other. */
static void
verify(struct store *st)
{
	static char got[1 << 20], expected[1 << 20];
	uint32_t now = store_clock(st);

	for (uint32_t n = 0; n < ITEMS; n++) {
		struct store_head head = head_of(n);
		struct store_view view;
		bool lives = head.exptime == 0 || head.exptime > now;

		assert_int_equal(model_get(st, n, &view, got), lives);
		if (!lives)
			continue;
		model_fill(expected, head.size, n);
		assert_int_equal(view.size, head.size);
		assert_int_equal(view.flags, head.flags);
		assert_int_equal(view.exptime, head.exptime);
		if (head.versioned)
			assert_int_equal(view.version, 1000 + n);
		assert_memory_equal(got, expected, head.size);
	}
}

/* Makes a store of ITEMS items, and saves it with COUNT SECTIONS. */
static void
save_with(const struct store_section *sections, unsigned count)
{
	const char *why;
	bool restarted;
	struct store *st = start(32u << 20, &restarted, &why);

	store_clock_set(st, 10);
	fill(st);
	assert_int_equal(store_save(st, 1000, sections, count), 0);
	store_free(&st);
}

static void
save_filled(void)
{
	save_with(NULL, 0);
}

static void
the_items_are_there_again(void **state)
{
	const char *why;
	bool restarted;
	struct store *st;
	struct store_head head = {.size = 100};
	struct store_put put = {.mode = STORE_SET};
	struct store_view view;
	uint64_t version = 0, before;
	char value[100];

	(void)state;
	save_filled();
	st = start(32u << 20, &restarted, &why);
	assert_true(restarted);
	assert_int_equal(store_clock(st), 1010);
	store_check(st);
	verify(st);
	/* The loaded store goes on: it gives versions above all earlier ones, and uses the memory
	 * again. */
	assert_true(model_get(st, 1, &view, value));
	before = view.version;
	assert_int_equal(model_put(st, 1, &head, 7, &put, &version), STORE_OK);
	assert_true(version > before && version > ITEMS);
	for (uint32_t n = 0; n < 20000; n++)
		assert_int_equal(model_put(st, ITEMS + n, &head, n, &put, &version), STORE_OK);
	store_check(st);
	store_free(&st);
}

static void
a_start_without_saving_is_cold(void **state)
{
	const char *why;
	bool restarted;
	struct store *st;

	(void)state;
	save_filled();
	st = start(32u << 20, &restarted, &why);
	assert_true(restarted);
	store_free(&st);
	st = start(32u << 20, &restarted, &why);
	assert_false(restarted);
	assert_non_null(strstr(why, "did not shut down cleanly"));
	store_free(&st);
}

static void
a_much_lower_limit_is_refused(void **state)
{
	const char *why;
	bool restarted;
	struct store *st;

	(void)state;
	save_filled();
	st = start(4u << 20, &restarted, &why);
	assert_false(restarted);
	assert_non_null(strstr(why, "higher memory limit"));
	store_check(st);
	store_free(&st);
}

static void
another_limit_keeps_the_items(void **state)
{
	const char *why;
	bool restarted;
	struct store *st;

	(void)state;
	for (size_t megabytes = 10; megabytes <= 100; megabytes *= 10) {
		save_filled();
		st = start(megabytes << 20, &restarted, &why);
		assert_true(restarted);
		verify(st);
		store_check(st);
		store_free(&st);
	}
}

/* Flips one bit of PATH at OFFSET. */
static void
flip(const char *path, off_t offset, unsigned bit)
{
	int fd = open(path, O_RDWR | O_CLOEXEC);
	char c;

	assert_true(fd >= 0);
	assert_int_equal(pread(fd, &c, 1, offset), 1);
	c = (char)(c ^ (1 << bit));
	assert_int_equal(pwrite(fd, &c, 1, offset), 1);
	(void)close(fd);
}

static off_t
size_of(const char *path)
{
	struct stat info;

	assert_int_equal(stat(path, &info), 0);
	return info.st_size;
}

/* Saves a store, lets DAMAGE damage the files, and loads them: the store is empty or right. Returns
 * whether it was loaded. */
static bool
damaged_start(void (*damage)(void))
{
	const char *why;
	bool restarted;
	struct store *st;

	save_filled();
	damage();
	st = start(32u << 20, &restarted, &why);
	store_check(st);
	if (restarted)
		verify(st);
	else
		assert_non_null(why);
	store_free(&st);
	return restarted;
}

static void
damage_data(void)
{
	flip(file, (off_t)random_below(&chance, 20u << 20), (unsigned)random_below(&chance, 8));
}

static void
damage_meta(void)
{
	flip(meta, (off_t)random_below(&chance, (uint64_t)size_of(meta)),
	    (unsigned)random_below(&chance, 8));
}

static void
cut_meta(void)
{
	assert_int_equal(truncate(meta, (off_t)random_below(&chance, (uint64_t)size_of(meta))), 0);
}

static void
a_flipped_bit_of_the_data_gives_no_wrong_value(void **state)
{
	unsigned refused = 0;

	(void)state;
	for (int i = 0; i < FLIPS / 8; i++)
		refused += !damaged_start(damage_data);
	assert_true(refused > 0);
}

static void
a_damaged_meta_file_is_refused(void **state)
{
	(void)state;
	for (int i = 0; i < FLIPS / 8; i++) {
		assert_false(damaged_start(damage_meta));
		assert_false(damaged_start(cut_meta));
	}
}

/* ---------------------------------------------------------------- sections (format 5) */

#define UNKNOWN_TYPE 77u

static const struct store_section two_sections[] = {
    {UNKNOWN_TYPE, {"of a later release", 18}}, {STORE_SECTION_CLUSTER, {"a\0b", 3}}};

static struct store *
start_warm(void)
{
	const char *why;
	bool restarted;
	struct store *st = start(32u << 20, &restarted, &why);

	assert_true(restarted);
	verify(st);
	return st;
}

/* Checks that the store starts without items and sections, and returns the reason. */
static const char *
start_cold(void)
{
	const char *why;
	bool restarted;
	struct store *st = start(32u << 20, &restarted, &why);
	struct store_stats stats;

	assert_false(restarted);
	store_stats(st, &stats);
	assert_int_equal(stats.items, 0);
	assert_int_equal(store_section(st, STORE_SECTION_CLUSTER).len, 0);
	store_free(&st);
	return why;
}

static void
sections_of_any_size_are_there_again(void **state)
{
	static char bytes[STORE_SECTIONS_ROOM - 8];
	const size_t sizes[] = {1, 7, 8, 9, sizeof(bytes)};

	(void)state;
	model_fill(bytes, sizeof(bytes), 1);
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		const struct store_section saved = {STORE_SECTION_CLUSTER, {bytes, sizes[i]}};
		struct store *st;

		save_with(&saved, 1);
		assert_int_equal(store_saved_format(file), STORE_FORMAT);
		st = start_warm();
		assert_true(slice_equal(store_section(st, STORE_SECTION_CLUSTER), saved.bytes));
		assert_int_equal(store_section(st, UNKNOWN_TYPE).len, 0);
		store_free(&st);
	}
}

static void
an_empty_section_keeps_format_4(void **state)
{
	const struct store_section empty = {STORE_SECTION_CLUSTER, {"", 0}};
	struct store *st;

	(void)state;
	save_with(&empty, 1);
	/* Split classes have a section of their own. */
	assert_int_equal(
	    store_saved_format(file), MODEL_BY_PAGE ? STORE_FORMAT : STORE_FORMAT_PLAIN);
	st = start_warm();
	assert_int_equal(store_section(st, STORE_SECTION_CLUSTER).len, 0);
	store_free(&st);
}

static void
an_unknown_optional_section_is_skipped(void **state)
{
	struct store *st;

	(void)state;
	save_with(two_sections, 2);
	st = start_warm();
	assert_true(slice_equal(store_section(st, STORE_SECTION_CLUSTER), two_sections[1].bytes));
	store_free(&st);
}

static void
an_unknown_required_section_is_refused(void **state)
{
	const struct store_section sections[] = {
	    two_sections[1], {UNKNOWN_TYPE | STORE_SECTION_REQUIRED, two_sections[0].bytes}};

	(void)state;
	save_with(sections, 2);
	assert_non_null(strstr(start_cold(), "later release"));
}

/* The two sections are the last 48 bytes of the file, with their heads and padding. */
static void
a_damaged_section_is_refused(void **state)
{
	(void)state;
	for (off_t back = 1; back <= 48; back++) {
		struct stat info;
		char byte;
		int fd;

		save_with(two_sections, 2);
		fd = open(meta, O_RDWR | O_CLOEXEC);
		assert_int_equal(fstat(fd, &info), 0);
		assert_int_equal(pread(fd, &byte, 1, info.st_size - back), 1);
		byte ^= 1;
		assert_int_equal(pwrite(fd, &byte, 1, info.st_size - back), 1);
		assert_int_equal(close(fd), 0);
		(void)start_cold();

		save_with(two_sections, 2);
		assert_int_equal(truncate(meta, info.st_size - back), 0);
		(void)start_cold();
	}
}

static int
set_up(void **state)
{
	(void)state;
	store_thread_join();
	random_init(&chance);
	(void)snprintf(file, sizeof(file), "./test_restart.%ld.mem", (long)getpid());
	(void)snprintf(meta, sizeof(meta), "%s.meta", file);
	return 0;
}

static int
tear_down(void **state)
{
	(void)state;
	(void)unlink(file);
	(void)unlink(meta);
	store_thread_leave();
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_items_are_there_again),
	    cmocka_unit_test(a_start_without_saving_is_cold),
	    cmocka_unit_test(a_much_lower_limit_is_refused),
	    cmocka_unit_test(another_limit_keeps_the_items),
	    cmocka_unit_test(a_flipped_bit_of_the_data_gives_no_wrong_value),
	    cmocka_unit_test(a_damaged_meta_file_is_refused),
	    cmocka_unit_test(sections_of_any_size_are_there_again),
	    cmocka_unit_test(an_empty_section_keeps_format_4),
	    cmocka_unit_test(an_unknown_optional_section_is_skipped),
	    cmocka_unit_test(an_unknown_required_section_is_refused),
	    cmocka_unit_test(a_damaged_section_is_refused),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}

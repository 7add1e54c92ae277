/* t/cluster/test_secret_file.c: one secret, saved in every way that editors have, is the same on all nodes. */
#include "cluster/secret_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "t/lib/unit.h"

#define SECRET "0123456789abcdef0123456789"

static char path[] = "/tmp/ringcache-secret-XXXXXX";

static int
set_up(void **state)
{
	int fd = mkstemp(path);

	(void)state;
	return fd < 0 ? -1 : close(fd);
}

static int
tear_down(void **state)
{
	(void)state;
	return unlink(path);
}

static void
save(const void *bytes, size_t n)
{
	int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, bytes, n), (ssize_t)n);
	assert_int_equal(close(fd), 0);
}

/* The file of N BYTES has SECRET, and FORMER for nodes of version 0.1.0. */
static void
check(const void *bytes, size_t n, struct slice secret, struct slice former)
{
	char error[SECRET_FILE_ERROR_MAX];
	const struct slice *found;
	struct secret_file s;

	save(bytes, n);
	if (!secret_file_init(&s, path, error))
		fail_msg("%s", error);
	found = s.secrets->list;
	if (!slice_equal(found[0], secret))
		fail_msg("%.*s is not the secret", (int)found[0].len, found[0].ptr);
	assert_int_equal(s.secrets->count, former.len == 0 ? 1 : 2);
	assert_int_equal(s.secrets->present, s.secrets->count);
	if (former.len > 0 && !slice_equal(found[1], former))
		fail_msg("%.*s is not the former secret", (int)found[1].len, found[1].ptr);
	secret_file_fini(&s);
	assert_null(s.secrets);
}

static void
a_text_is_one_secret(void **state)
{
	const struct slice none = {"", 0};
	const struct slice forms[] = {SLICE_LITERAL(SECRET), SLICE_LITERAL(SECRET "\n"),
	    SLICE_LITERAL(SECRET "\r\n"), SLICE_LITERAL(SECRET "\n\r\n\n")};
	const struct slice others[] = {SLICE_LITERAL("\xEF\xBB\xBF" SECRET),
	    SLICE_LITERAL(SECRET " "), SLICE_LITERAL("\n " SECRET "\t")};
	char utf16[2 * sizeof(SECRET)] = "\xFF\xFE";

	(void)state;
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++)
		check(forms[i].ptr, forms[i].len, SLICE_LITERAL(SECRET), none);
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		check(others[i].ptr, others[i].len, SLICE_LITERAL(SECRET), others[i]);
	for (size_t i = 0; i < sizeof(SECRET) - 1; i++)
		utf16[2 * i + 2] = SECRET[i];
	check(utf16, sizeof(utf16), SLICE_LITERAL(SECRET), slice_of(utf16, sizeof(utf16)));
	check(SECRET "\r\n" SECRET "\r\n", 2 * sizeof(SECRET) + 2,
	    SLICE_LITERAL(SECRET "\n" SECRET), SLICE_LITERAL(SECRET "\r\n" SECRET));
}

static void
random_bytes_stay(void **state)
{
	static const char bytes[] = "\x01\x02 \x80\xFF\0\r\x07\r\n123456789 \n";

	(void)state;
	check(bytes, sizeof(bytes) - 1, slice_of(bytes, sizeof(bytes) - 2), slice_of("", 0));
}

static void
short_and_missing_ones_are_refused(void **state)
{
	char error[SECRET_FILE_ERROR_MAX];
	struct secret_file s;

	(void)state;
	save("too short \r\n\r\n\r\n", 16);
	assert_false(secret_file_init(&s, path, error));
	assert_non_null(strstr(error, "too short: 9 bytes, minimum 16"));
	secret_file_fini(&s);
	assert_false(secret_file_init(&s, "/tmp", error));
	assert_non_null(strstr(error, "cannot read the secret file /tmp: Is a directory"));
	secret_file_fini(&s);
}

static void
files_that_others_can_change_are_told(void **state)
{
	static const struct {
		mode_t mode;
		uid_t owner; /* beside root and this user */
		bool guarded;
	} rows[] = {{0600, 0, true}, {0400, 77, true}, {0440, 0, true}, {0444, 0, true},
	    {0644, 0, true}, {0644, 77, false}, {0660, 0, false}, {0602, 0, false}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct secret_file s = {
		    .mode = rows[i].mode, .owner = rows[i].owner == 0 ? 0 : geteuid() + 77};

		assert_int_equal(secret_file_is_guarded(&s), rows[i].guarded);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_text_is_one_secret),
	    cmocka_unit_test(random_bytes_stay),
	    cmocka_unit_test(short_and_missing_ones_are_refused),
	    cmocka_unit_test(files_that_others_can_change_are_told),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}

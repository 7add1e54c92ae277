/* t/fuzz/fuzz_remote.c: any bytes as the value of --remote. The canonical text has the same remotes and
 * does not change again, and every error is one printable line. */
#include <stdlib.h>

#include "base/assert.h"
#include "server/settings/remote_option.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_error(const char *error)
{
	ASSERT(*error != '\0');
	for (; *error != '\0'; error++)
		ASSERT(*error >= ' ' && *error <= '~');
}

static void
check_list(const char *list, const struct remote *only)
{
	static struct remote r;
	char error[REMOTE_ERROR_SIZE], *again = remote_list_join(list, NULL, NULL, error);
	struct slice rest = slice_of_string(list);

	ASSERT(again != NULL && strcmp(again, list) == 0 && strpbrk(list, " \"'#\r\n") == NULL);
	free(again);
	while (remote_list_next(&rest, &r))
		ASSERT(only == NULL || remote_equal(only, &r));
	ASSERT(rest.len == 0);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct remote r;
	char error[REMOTE_ERROR_SIZE] = "", *text = strndup((const char *)data, size), *list;
	const bool is_one = remote_parse(&r, slice_of((const char *)data, size), error);

	ASSERT(text != NULL);
	if (!is_one)
		check_error(error);
	for (unsigned resolves = 0; resolves < 2; resolves++) {
		list = remote_list_join(NULL, text, resolves ? "/a b:c/file" : NULL, error);
		if (list != NULL)
			check_list(
			    list, is_one && !resolves && strchr(text, ';') == NULL ? &r : NULL);
		else
			check_error(error);
		free(list);
	}
	free(text);
	return 0;
}

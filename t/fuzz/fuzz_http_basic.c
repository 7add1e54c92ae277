/* t/fuzz/fuzz_http_basic.c: any Authorization header. Accepted credentials fit a user, and parse the
 * same when they are encoded again. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/http/basic.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_again(const struct basic_login *login)
{
	char header[sizeof("Basic ") + BASIC_ENCODED_MAX] = "Basic ";
	const char *end = base64_encode(header + strlen(header),
	    slice_of(login->name.ptr, login->name.len + 1 + login->password.len));
	struct basic_login again;

	ASSERT(basic_parse(&again, slice_of(header, (size_t)(end - header))));
	ASSERT(slice_equal(again.name, login->name));
	ASSERT(slice_equal(again.password, login->password));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	/* On the heap, so that AddressSanitizer sees a write past its last member. */
	struct basic_login *login = malloc(sizeof(*login));

	ASSERT(login != NULL);
	if (basic_parse(login, slice_of((const char *)data, size))) {
		ASSERT(login->name.len > 0 && login->name.len <= USER_TEXT_MAX);
		ASSERT(login->password.len <= USER_TEXT_MAX);
		check_again(login);
	} else {
		ASSERT(login->name.len == 0 && login->password.len == 0);
	}
	free(login);
	return 0;
}

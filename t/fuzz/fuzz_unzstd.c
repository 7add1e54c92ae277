/* t/fuzz/fuzz_unzstd.c: any bytes as an input, and as the content of a whole or a truncated frame. */
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "ringctl/parsers/unzstd.h"

#define CONTENT_MAX ((size_t)1 << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct outcome {
	struct slice content; /* until the next call */
	bool is_compressed, is_intact;
};

static size_t
take(void *rest, char *to, size_t size)
{
	struct slice *bytes = rest;
	const size_t n = size < bytes->len ? size : bytes->len;

	memcpy(to, bytes->ptr, n);
	slice_advance(bytes, n);
	return n;
}

static struct outcome
read_in_steps(struct slice input, size_t step)
{
	static char content[CONTENT_MAX];
	struct outcome outcome;
	size_t len = 0, n = step;
	struct unzstd z;

	if (!unzstd_init(&z, take, &input))
		panic("out of memory");
	for (; n == step && len + step <= CONTENT_MAX; len += n)
		n = unzstd_read(&z, content + len, step);
	outcome = (struct outcome){.content = slice_of(content, len),
	    .is_compressed = z.is_compressed,
	    .is_intact = z.error == NULL && !z.is_truncated};
	unzstd_fini(&z);
	return outcome;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static char frame[CONTENT_MAX];
	const struct slice input = slice_of((const char *)data, size);
	const size_t step = 1 + size % 97;
	struct outcome outcome;
	size_t len;

	if (size == 0 || size > CONTENT_MAX / 2)
		return 0;
	outcome = read_in_steps(input, step);
	ASSERT(outcome.is_compressed || (outcome.is_intact && slice_equal(outcome.content, input)));
	len = ZSTD_compress(frame, sizeof(frame), data, size, 1);
	ASSERT(!ZSTD_isError(len));
	outcome = read_in_steps(slice_of(frame, len), step);
	ASSERT(outcome.is_intact && slice_equal(outcome.content, input));
	outcome = read_in_steps(slice_of(frame, len - 1 - data[0] % (len - 4)), step);
	ASSERT(!outcome.is_intact);
	return 0;
}

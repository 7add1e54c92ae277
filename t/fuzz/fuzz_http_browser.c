/* t/fuzz/fuzz_http_browser.c: any bytes, as the key browser's parameters and as replies. Parameters
 * stay within the input. An excerpt is the same however the replies are split. */
#include <stdint.h>
#include <stdlib.h>

#include "server/http/browser/excerpt.h"
#include "server/http/browser/query.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_query(struct slice input)
{
	char *text = malloc(input.len);
	struct query q;
	bool is_valid;

	ASSERT(text != NULL);
	memcpy(text, input.ptr, input.len);
	is_valid = query_parse(&q, text, input.len, ~(1u << QUERY_TYPE));
	ASSERT(is_valid == (q.error[0] == '\0'));
	ASSERT(q.values[QUERY_TYPE].ptr == NULL && q.values[QUERY_CURSOR].len <= QUERY_CURSOR_MAX);
	for (unsigned i = 0; i < QUERY_NAMES; i++) {
		const struct slice value = q.values[i];

		if (value.ptr != NULL)
			ASSERT(value.ptr >= text && value.ptr + value.len <= text + input.len);
	}
	free(text);
}

static void
compare_parts(struct slice a, struct slice b)
{
	ASSERT(a.len == b.len);
	for (size_t before = SIZE_MAX; a.len < before;) {
		struct excerpt_part x, y;

		before = a.len;
		x = excerpt_take(&a);
		y = excerpt_take(&b);
		ASSERT(x.type == y.type && x.depth == y.depth && x.number == y.number);
		ASSERT(slice_equal(x.text, y.text) && x.depth <= EXCERPT_FIELD_DEPTH);
	}
}

static void
check_excerpt(struct slice input)
{
	struct excerpt whole = {0}, split = {0};
	const bool is_valid = excerpt_feed(&whole, input);
	size_t fed = 0;

	while (fed < input.len && excerpt_feed(&split, slice_of(input.ptr + fed, 1)))
		fed++;
	ASSERT(is_valid == (fed == input.len) && whole.replies == split.replies);
	compare_parts(buffer_bytes(&whole.parts), buffer_bytes(&split.parts));
	buffer_fini(&whole.parts);
	buffer_fini(&split.parts);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size > 0) {
		check_query(slice_of((const char *)data, size));
		check_excerpt(slice_of((const char *)data, size));
	}
	return 0;
}

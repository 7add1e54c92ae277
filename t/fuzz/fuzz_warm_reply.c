/* t/fuzz/fuzz_warm_reply.c: any bytes from an old server. The result depends on the first line
 * alone, and every shorter prefix of that line asks for more. */
#include <stdint.h>

#include "base/assert.h"
#include "server/warm/reply.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct slice window = slice_of((const char *)data, size);
	struct warm_reply reply, again;
	const enum warm_code code = warm_reply_parse(window, &reply);

	ASSERT(reply.used <= size && reply.used <= WARM_LINE_MAX && reply.line.len <= size);
	ASSERT(code != WARM_MORE || size < WARM_LINE_MAX);
	if (code == WARM_MORE || code == WARM_INVALID)
		return 0;
	ASSERT(reply.used == reply.line.len + 2);
	ASSERT(!reply.usable || (code == WARM_VALUE && (reply.ttl == -1 || reply.ttl > 0)));
	for (size_t len = 0; len < reply.used; len++)
		ASSERT(warm_reply_parse(slice_of(window.ptr, len), &again) == WARM_MORE);
	ASSERT(warm_reply_parse(slice_of(window.ptr, reply.used), &again) == code);
	ASSERT(again.size == reply.size && again.flags == reply.flags && again.ttl == reply.ttl);
	return 0;
}

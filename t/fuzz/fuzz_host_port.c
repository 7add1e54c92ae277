/* t/fuzz/fuzz_host_port.c: any address. Its parts, joined again, are the original text. */
#include <stdint.h>

#include "base/assert.h"
#include "base/host_port.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
consume(struct slice *text, struct slice part)
{
	ASSERT(part.len <= text->len && slice_equal(slice_of(text->ptr, part.len), part));
	slice_advance(text, part.len);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice text = slice_of((const char *)data, size);
	const struct host_port parts = host_port_split(text);
	const size_t brackets = parts.form == HOST_BRACKETED;
	uint16_t port;

	consume(&text, slice_of("[", brackets));
	consume(&text, parts.host);
	consume(&text, slice_of("]", brackets));
	consume(&text, slice_of(":", parts.has_port));
	consume(&text, parts.port);
	ASSERT(text.len == 0);
	ASSERT(parts.form != HOST_PLAIN || !host_is_ipv6(host_without_interface(parts.host)));
	ASSERT(!host_port_number(parts.port, &port) || (parts.has_port && port > 0));
	return 0;
}

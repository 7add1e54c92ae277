/* t/fuzz/fuzz_http_framing.c: any bytes of an HTTP connection. The result does not depend on how
 * they are split, and the scanner's edits move no line end. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/http/framing.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *at_once = malloc(size + 1), *bytewise = malloc(size + 1);
	struct framing a = {0}, b = {0};
	size_t accepted, count = 0;

	ASSERT(at_once != NULL && bytewise != NULL);
	for (size_t i = 0; i < size; i++)
		at_once[i] = bytewise[i] = (char)data[i];
	accepted = framing_scan(&a, at_once, size);
	for (size_t i = 0; i < size; i++)
		count += framing_scan(&b, bytewise + i, 1);
	ASSERT(count == accepted && (accepted == size) == (a.error == FRAMING_OK));
	ASSERT(a.requests == b.requests && a.error == b.error && a.part == b.part);
	ASSERT(a.line_len == b.line_len && a.line_len <= accepted);
	ASSERT(a.error == FRAMING_OK || framing_message(a.error) != NULL);
	for (size_t i = 0; i < size; i++) {
		ASSERT(at_once[i] == bytewise[i]);
		ASSERT(at_once[i] == (char)data[i] || (data[i] != '\r' && data[i] != '\n'));
	}
	free(at_once);
	free(bytewise);
	return 0;
}

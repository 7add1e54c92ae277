/* t/fuzz/fuzz_stream.c: any bytes as a stream ID, and as the words of a stored message.
 *
 * What must hold: whatever is accepted is the same after it was written and read again.
 */
#include "server/resp/types/stream/common.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice input = slice_of((const char *)data, size), word;
	char text[STREAM_ID_TEXT_MAX];
	struct stream_id id, again;

	if (stream_parse_id(input, UINT64_MAX, &id)) {
		ASSERT(stream_parse_id(stream_format_id(text, id.ms, id.seq), 0, &again));
		ASSERT(stream_id_equal(id, again));
	}
	while (stream_take_word(&input, &word)) {
		struct buffer encoded = {0};
		struct slice rest, copy;

		stream_add_word(&encoded, word);
		rest = buffer_bytes(&encoded);
		ASSERT(stream_take_word(&rest, &copy) && rest.len == 0 && slice_equal(word, copy));
		buffer_fini(&encoded);
	}
	return 0;
}

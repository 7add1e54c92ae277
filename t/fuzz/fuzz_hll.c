/* t/fuzz/fuzz_hll.c: any HyperLogLog, and any changes of it. A valid one keeps the registers of a model.
 *
 * The input is a number N, N changes of three bytes each, and the value. A dense value is filled up. */
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "server/resp/hll/hll.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool
read_registers(const struct hll *h, uint8_t registers[HLL_REGISTERS])
{
	memset(registers, 0, HLL_REGISTERS);
	return hll_unite(registers, slice_of((const char *)h->bytes, h->size));
}

static void
change(struct hll *h, const uint8_t *bytes, uint8_t model[HLL_REGISTERS], bool is_valid)
{
	const struct hll_mark mark = {
	    (uint16_t)((bytes[0] * 256u + bytes[1]) % HLL_REGISTERS), bytes[2] & HLL_RANK_MAX};
	const bool raises = mark.rank > model[mark.index];
	const enum hll_result result = hll_raise(h, mark);

	ASSERT(!is_valid || result == (raises ? HLL_RAISED : HLL_UNCHANGED));
	if (raises)
		model[mark.index] = mark.rank;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t model[HLL_REGISTERS], registers[HLL_REGISTERS];
	static struct hll h;
	const size_t value_at = size > 0 ? 1 + 3 * (size_t)data[0] : 1;
	bool is_valid;

	if (size < value_at || size - value_at > HLL_SIZE_MAX)
		return 0;
	memset(&h, 0, sizeof(h));
	h.size = size - value_at;
	memcpy(h.bytes, data + value_at, h.size);
	if (hll_encoding_of(h.bytes, HLL_DENSE_SIZE) == HLL_DENSE)
		h.size = HLL_DENSE_SIZE;
	if (hll_encoding_of(h.bytes, h.size) == HLL_FOREIGN)
		return 0;
	is_valid = read_registers(&h, model);
	for (size_t at = 1; at < value_at; at += 3)
		change(&h, data + at, model, is_valid);
	ASSERT(read_registers(&h, registers) == is_valid);
	ASSERT(!is_valid || memcmp(registers, model, HLL_REGISTERS) == 0);
	(void)hll_estimate(registers);
	return 0;
}

/* cluster/slot.c: see slot.h. */
#include "cluster/slot.h"

#include <assert.h>

#include "cluster/ring.h"

static_assert((uint64_t)SLOT_COUNT << SLOT_SHIFT == RING_SPACE, "the slots cover the ring");

/* CRC-16/XMODEM: the polynomial x^16 + x^12 + x^5 + 1, a byte at a time. */
static uint16_t
crc16(struct slice bytes)
{
	unsigned crc = 0;

	for (size_t i = 0; i < bytes.len; i++) {
		unsigned x = (crc >> 8 ^ (unsigned char)bytes.ptr[i]) & 0xff;

		x ^= x >> 4;
		crc = crc << 8 ^ x << 12 ^ x << 5 ^ x;
	}
	return (uint16_t)crc;
}

unsigned
slot_of_key(struct slice key)
{
	const struct slice tag = ring_hash_tag(key);

	return crc16(tag.len > 0 ? tag : key) % SLOT_COUNT;
}

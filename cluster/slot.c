/* cluster/slot.c: see slot.h.
 *
 * Every request hashes its key here, so the CRC takes eight bytes per step ("slicing by 8": Kounavis
 * and Berry, IEEE Transactions on Computers 57(11), 2008), and XXH3 is inlined. */
#include "cluster/slot.h"

#include <assert.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/assert.h"
#include "cluster/ring.h"

static_assert((uint64_t)SLOT_COUNT << SLOT_SHIFT == RING_SPACE, "the slots cover the ring");

#define POLYNOMIAL 0x1021u /* of CRC-16/XMODEM: x^16 + x^12 + x^5 + 1 */
#define STEP       8u

/* remainders[n][b] is the CRC of the byte b followed by n zero bytes. */
static uint16_t remainders[STEP][256];

static __attribute__((constructor)) void
fill_remainders(void)
{
	for (unsigned byte = 0; byte < 256; byte++) {
		unsigned crc = byte << 8;

		for (unsigned n = 0; n < STEP; n++) {
			for (unsigned bit = 0; bit < 8; bit++)
				crc = crc << 1 ^ (crc & 0x8000 ? POLYNOMIAL : 0);
			remainders[n][byte] = (uint16_t)crc;
		}
	}
}

/* The CRC starts at 0, so the odd bytes can go first, each independent of the others. */
static ALWAYS_INLINE unsigned
crc16(struct slice bytes)
{
	const unsigned char *p = (const unsigned char *)bytes.ptr;
	unsigned crc = 0;

	for (size_t odd = bytes.len % STEP; odd > 0; odd--)
		crc ^= remainders[odd - 1][*p++];
	for (size_t steps = bytes.len / STEP; steps > 0; steps--, p += STEP)
		crc = remainders[7][p[0] ^ crc >> 8] ^ remainders[6][p[1] ^ (crc & 0xff)] ^
		    remainders[5][p[2]] ^ remainders[4][p[3]] ^ remainders[3][p[4]] ^
		    remainders[2][p[5]] ^ remainders[1][p[6]] ^ remainders[0][p[7]];
	return crc;
}

static struct slice
hashed_part(struct slice key)
{
	const struct slice tag = ring_hash_tag(key);

	return tag.len > 0 ? tag : key;
}

unsigned
slot_of_key(struct slice key)
{
	return crc16(hashed_part(key)) % SLOT_COUNT;
}

bool
slot_key_has_tag(struct slice key)
{
	return ring_hash_tag(key).len > 0;
}

uint32_t
slot_point_of_key(struct slice key)
{
	const struct slice part = hashed_part(key);

	return slot_point(crc16(part) % SLOT_COUNT) |
	    ((uint32_t)XXH3_64bits(part.ptr, part.len) & SLOT_LOW_BITS);
}

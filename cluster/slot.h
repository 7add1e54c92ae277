/* cluster/slot.h: the hash slots of Redis Cluster, as in "Key distribution model" of its
 * specification, and their place on the ring. Any thread. */
#ifndef CLUSTER_SLOT_H
#define CLUSTER_SLOT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

#define SLOT_COUNT    16384u
#define SLOT_SHIFT    18u /* a slot is the top of a point, above so many bits */
#define SLOT_LOW_BITS ((UINT32_C(1) << SLOT_SHIFT) - 1)

/* Returns the slot of KEY, which is as the client wrote it. */
unsigned slot_of_key(struct slice key);

/* Whether a hash tag decides the slot of KEY. */
bool slot_key_has_tag(struct slice key);

/* Returns the point of KEY on RING_SLOTS: its slot, above the low bits of the XXH3 of the same bytes.
 * Those bits spread the keys over edit logs and hold buckets, which look at nothing else. */
uint32_t slot_point_of_key(struct slice key);

/* Returns the first point of SLOT. */
static inline uint32_t
slot_point(unsigned slot)
{
	return (uint32_t)slot << SLOT_SHIFT;
}

#endif

/* cluster/durable_headroom.h: the memory that a node of a durable cluster keeps free below its
 * ceiling, for the writes that are on their way to it.
 * The server enforces it, and ringctl plans with it. */
#ifndef CLUSTER_DURABLE_HEADROOM_H
#define CLUSTER_DURABLE_HEADROOM_H

#include <stdint.h>

#define DURABLE_HEADROOM_PART 8u
#define DURABLE_HEADROOM_MAX  (UINT64_C(64) << 20)

/* In bytes, for a node whose -m is LIMIT bytes. */
static inline uint64_t
durable_headroom(uint64_t limit)
{
	const uint64_t part = limit / DURABLE_HEADROOM_PART;

	return part < DURABLE_HEADROOM_MAX ? part : DURABLE_HEADROOM_MAX;
}

#endif

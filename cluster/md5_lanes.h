/* cluster/md5_lanes.h: MD5 (RFC 1321) of several keys at once, one key per vector lane.
 *
 * Each step of MD5 waits for the step before, so sixteen keys take little longer than one. OpenSSL
 * has no such interface. Any thread may call this.
 */
#ifndef CLUSTER_MD5_LANES_H
#define CLUSTER_MD5_LANES_H

#include <stdint.h>

#include "base/slice.h"

#define MD5_LANES 16u

/* Writes the first four bytes of the digests of N TEXTS, as little-endian numbers, to WORDS. N is at
 * most MD5_LANES. The first function uses AVX2 if the CPU has it; the second one is its fallback. */
void md5_lanes(const struct slice *texts, unsigned n, uint32_t *words);
void md5_lanes_portable(const struct slice *texts, unsigned n, uint32_t *words);

#endif

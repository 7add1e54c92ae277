/* cluster/checksum.h: XXH3 of the bodies of frames and blocks, with the CPU's widest vectors. */
#ifndef CLUSTER_CHECKSUM_H
#define CLUSTER_CHECKSUM_H

#include <stddef.h>
#include <stdint.h>

/* Equals XXH3_64bits_withSeed. */
uint64_t checksum_of(const void *bytes, size_t n, uint64_t seed);

#endif

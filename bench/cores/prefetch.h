/* bench/cores/prefetch.h: bench/sharing includes this in every source of its build, because the
 * thread sanitizer does not instrument prefetches. */
#ifndef BENCH_CORES_PREFETCH_H
#define BENCH_CORES_PREFETCH_H

void record_prefetch(const void *address, ...);
void record_prefetch_for_write(const void *address);

#define __builtin_prefetch record_prefetch /* NOLINT */
#define prefetch_for_write record_prefetch_for_write

#endif

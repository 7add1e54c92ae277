/* base/machine.h: what the machine, or the container, gives to this process. Any thread. */
#ifndef BASE_MACHINE_H
#define BASE_MACHINE_H

#include <stdint.h>

/* In bytes: the physical memory, or the limit of the process' cgroup if that is lower. */
uint64_t machine_memory(void);

/* The physical memory alone. It reads no file. */
uint64_t machine_physical_memory(void);

/* The limit of the cgroup, or 0 if it is not lower. */
uint64_t machine_container_memory(void);

/* The same as machine_memory, but at most what other processes had left at the first call, which
 * must precede the start of other threads that call it. */
uint64_t machine_memory_at_start(void);

/* The lowest memory limit of the process' cgroup and its ancestors, in version 1 or 2 (cgroups(7)),
 * or UINT64_MAX. ROOT precedes /proc and /sys; it is empty except in tests. */
uint64_t machine_cgroup_memory(const char *root);

/* The same for its CPU time, in cores, rounded up. */
uint64_t machine_cgroup_cores(const char *root);

/* How many threads can run at once: the cores that the process may use, or fewer by that limit. */
unsigned machine_cores(void);

#endif

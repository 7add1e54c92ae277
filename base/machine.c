/* base/machine.c: see machine.h. */
#include "base/machine.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/number.h"

#define CPU_PERIOD_US 100000u /* the default of version 1, which Docker and Kubernetes keep */

/* A missing file and the word "max" both mean no limit. Two numbers are a quota and its period. */
static uint64_t
read_limit(const char *directory, const char *name)
{
	char path[PATH_MAX], text[48];
	const char *space;
	uint64_t limit, period = 1;
	bool is_number;
	FILE *f;

	if (snprintf(path, sizeof(path), "%s/%s", directory, name) >= (int)sizeof(path) ||
	    (f = fopen(path, "re")) == NULL)
		return UINT64_MAX;
	is_number = fgets(text, sizeof(text), f) != NULL &&
	    number_parse_u64(slice_of(text, strcspn(text, " \n")), &limit);
	(void)fclose(f);
	if (is_number && (space = strchr(text, ' ')) != NULL)
		is_number =
		    number_parse_u64(slice_of(space + 1, strcspn(space + 1, "\n")), &period);
	return is_number && period > 0 ? howmany(limit, period) : UINT64_MAX;
}

/* A container without a cgroup namespace sees the host's name of its group, but has the group
 * itself at MOUNT. The walk ends there, so it finds that limit too. */
static uint64_t
lowest_limit(const char *root, const char *mount, const char *group, const char *name)
{
	const size_t top = strlen(root) + strlen(mount);
	uint64_t lowest = UINT64_MAX;
	char path[PATH_MAX], *slash;

	if (snprintf(path, sizeof(path), "%s%s%s", root, mount, group) >= (int)sizeof(path))
		return lowest;
	do {
		const uint64_t limit = read_limit(path, name);

		lowest = MIN(lowest, limit);
		if ((slash = strrchr(path + top, '/')) != NULL)
			*slash = '\0';
	} while (slash != NULL);
	return lowest;
}

/* LINE is "number:controllers:group". Version 2 has no controllers there. */
static uint64_t
limit_of_line(const char *root, char *line, bool of_cpu)
{
	char *controllers;
	uint64_t max, high;

	line[strcspn(line, "\n")] = '\0';
	(void)strsep(&line, ":");
	controllers = strsep(&line, ":");
	if (line == NULL)
		return UINT64_MAX;
	if (controllers[0] == '\0' && of_cpu)
		return lowest_limit(root, "/sys/fs/cgroup", line, "cpu.max");
	if (controllers[0] == '\0') {
		/* Above memory.high the kernel throttles the process, which looks like a hang. */
		max = lowest_limit(root, "/sys/fs/cgroup", line, "memory.max");
		high = lowest_limit(root, "/sys/fs/cgroup", line, "memory.high");
		return MIN(max, high);
	}
	while (controllers != NULL) {
		if (strcmp(strsep(&controllers, ","), of_cpu ? "cpu" : "memory") != 0)
			continue;
		if (!of_cpu)
			return lowest_limit(
			    root, "/sys/fs/cgroup/memory", line, "memory.limit_in_bytes");
		max = lowest_limit(root, "/sys/fs/cgroup/cpu", line, "cpu.cfs_quota_us");
		return max != UINT64_MAX ? howmany(max, CPU_PERIOD_US) : max;
	}
	return UINT64_MAX;
}

static uint64_t
cgroup_limit(const char *root, bool of_cpu)
{
	uint64_t lowest = UINT64_MAX;
	char line[PATH_MAX];
	FILE *f;

	(void)snprintf(line, sizeof(line), "%s/proc/self/cgroup", root);
	if ((f = fopen(line, "re")) == NULL)
		return lowest;
	while (fgets(line, sizeof(line), f) != NULL) {
		const uint64_t limit = limit_of_line(root, line, of_cpu);

		lowest = MIN(lowest, limit);
	}
	(void)fclose(f);
	return lowest;
}

uint64_t
machine_cgroup_memory(const char *root)
{
	return cgroup_limit(root, false);
}

uint64_t
machine_cgroup_cores(const char *root)
{
	return cgroup_limit(root, true);
}

unsigned
machine_cores(void)
{
	const uint64_t limit = machine_cgroup_cores("");
	cpu_set_t allowed;

	if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0)
		return 1;
	return (unsigned)MIN((uint64_t)CPU_COUNT(&allowed), limit);
}

uint64_t
machine_physical_memory(void)
{
	return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t
machine_container_memory(void)
{
	const uint64_t limit = machine_cgroup_memory("");

	return limit < machine_physical_memory() ? limit : 0;
}

uint64_t
machine_memory(void)
{
	const uint64_t limit = machine_container_memory();

	return limit != 0 ? limit : machine_physical_memory();
}

/* MemAvailable of proc(5), or UINT64_MAX. */
static uint64_t
read_available(void)
{
	static const char name[] = "MemAvailable:";
	FILE *f = fopen("/proc/meminfo", "re");
	uint64_t bytes = UINT64_MAX, kilobytes;
	char line[128];

	if (f == NULL)
		return bytes;
	while (fgets(line, sizeof(line), f) != NULL) {
		const char *number = line + strcspn(line, "0123456789");

		if (strncmp(line, name, sizeof(name) - 1) == 0 &&
		    number_parse_u64(slice_of(number, strcspn(number, " ")), &kilobytes))
			bytes = kilobytes << 10;
	}
	(void)fclose(f);
	return bytes;
}

uint64_t
machine_memory_at_start(void)
{
	static uint64_t bytes;

	if (bytes == 0) {
		const uint64_t all = machine_memory(), available = read_available();

		bytes = MIN(all, available);
	}
	return bytes;
}

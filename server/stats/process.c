/* server/stats/process.c: see process.h. Sources are getrusage(2) and proc(5). */
#include "server/stats/process.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include "server/stats/stats.h"

/* Returns how many descriptors are open, without the one that this takes itself. */
static uint64_t
count_descriptors(void)
{
	DIR *directory = opendir("/proc/self/fd");
	const struct dirent *entry;
	uint64_t count = 0;

	if (directory == NULL)
		return 0;
	while ((entry = readdir(directory)) != NULL)
		count += entry->d_name[0] != '.';
	(void)closedir(directory);
	return count > 0 ? count - 1 : 0;
}

/* Reads how many pages of memory the process has, and how many of them are in memory. */
static void
read_pages(unsigned long long *all, unsigned long long *resident)
{
	FILE *file = fopen("/proc/self/statm", "re");

	*all = *resident = 0;
	if (file == NULL)
		return;
	if (fscanf(file, "%llu %llu", all, resident) != 2)
		*all = *resident = 0;
	(void)fclose(file);
}

uint64_t
process_resident(void)
{
	unsigned long long all, resident;

	read_pages(&all, &resident);
	return resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

void
process_tell(struct stats_sink *sink, uint64_t started)
{
	static const struct stats_group group = {.name = "process"};
	const struct stats_label *label = NULL;
	const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
	unsigned long long all, resident;
	struct rlimit limit = {0, 0};
	struct rusage usage = {0};
	struct timeval cpu;
	char text[48];
	int n;

	(void)getrusage(RUSAGE_SELF, &usage);
	(void)getrlimit(RLIMIT_NOFILE, &limit);
	timeradd(&usage.ru_utime, &usage.ru_stime, &cpu);
	n = snprintf(text, sizeof(text), "%ld.%06ld", (long)cpu.tv_sec, (long)cpu.tv_usec);
	read_pages(&all, &resident);
	sink->group = &group;
	STAT(up, GAUGE, "flag", 1, "1 if the server is up");
	STAT_TEXT(
	    cpu, COUNTER, "seconds", slice_of(text, (size_t)n), "total user and system CPU time");
	STAT(max_fds, GAUGE, "files", limit.rlim_cur, "maximum open file descriptors");
	STAT(open_fds, GAUGE, "files", count_descriptors(), "open file descriptors");
	STAT(resident, GAUGE, "bytes", resident * page, "resident memory");
	STAT(started, GAUGE, "seconds", started, "Unix time at which the process started");
	STAT(virtual, GAUGE, "bytes", all * page, "virtual memory");
}

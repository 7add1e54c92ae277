/* t/lib/shifted_clock.c: for LD_PRELOAD. Shifts the wall clock by the nanoseconds in the file
 * $CLOCK_SHIFT_FILE, which holds one int64_t. A test may change that number while the server runs. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_SECOND 1000000000

static int (*real_gettime)(clockid_t, struct timespec *);
static const int64_t *shift;

__attribute__((constructor)) static void
map_shift(void)
{
	const char *path = getenv("CLOCK_SHIFT_FILE");
	void *mapped;
	int fd;

	*(void **)&real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
	if (path == NULL)
		return;
	fd = open(path, O_RDONLY | O_CLOEXEC);
	mapped = mmap(NULL, sizeof(*shift), PROT_READ, MAP_SHARED, fd, 0);
	if (mapped == MAP_FAILED)
		abort();
	(void)close(fd);
	shift = mapped;
}

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	/* A sanitizer may ask before the constructor has run. */
	const int result = real_gettime != NULL ? real_gettime(clock, now)
						: (int)syscall(SYS_clock_gettime, clock, now);
	int64_t ns;

	if (result != 0 || shift == NULL ||
	    (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE))
		return result;
	ns = now->tv_sec * NS_PER_SECOND + now->tv_nsec + __atomic_load_n(shift, __ATOMIC_RELAXED);
	*now = (struct timespec){.tv_sec = ns / NS_PER_SECOND, .tv_nsec = ns % NS_PER_SECOND};
	return 0;
}

time_t
time(time_t *result)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_REALTIME, &now);
	if (result != NULL)
		*result = now.tv_sec;
	return now.tv_sec;
}

/* t/lib/fast_clock.c: for LD_PRELOAD. The monotonic clock runs 150 times as fast, so that ringctl's
 * limit of ten minutes ends after four seconds. Sleeps and socket timeouts keep their length. */
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef FACTOR
#define FACTOR 150
#endif
#define NS_PER_SECOND 1000000000

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	const int result = (int)syscall(SYS_clock_gettime, clock, now);
	const int64_t ns = now->tv_nsec * FACTOR;

	if (result == 0 && clock == CLOCK_MONOTONIC)
		*now = (struct timespec){
		    now->tv_sec * FACTOR + ns / NS_PER_SECOND, ns % NS_PER_SECOND};
	return result;
}

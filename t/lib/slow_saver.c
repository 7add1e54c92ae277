/* t/lib/slow_saver.c: for LD_PRELOAD. If the file $SLOW_SAVERS/PID exists, each step of a long copy
 * in the journal's saver takes 0.1 s. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#define STEP ((size_t)1 << 18) /* PROGRESS_STEP */

static int
is_slow(void)
{
	char name[16], path[4096];

	if (prctl(PR_GET_NAME, name) != 0 || strcmp(name, "journal save") != 0)
		return 0;
	(void)snprintf(path, sizeof(path), "%s/%d", getenv("SLOW_SAVERS"), (int)getpid());
	return access(path, F_OK) == 0;
}

void *
memcpy(void *to, const void *from, size_t n)
{
	if (n == STEP && is_slow())
		(void)usleep(100000);
	return memmove(to, from, n);
}

void *
mempcpy(void *to, const void *from, size_t n)
{
	return (char *)memcpy(to, from, n) + n;
}

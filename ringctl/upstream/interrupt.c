/* ringctl/upstream/interrupt.c: see interrupt.h. The signals stay blocked and are polled, because a
 * handler would make reads from sockets with a timeout fail with EINTR. */
#include "ringctl/upstream/interrupt.h"

#include <signal.h>
#include <stddef.h>

static const int signals[] = {SIGINT, SIGTERM, SIGHUP};

void
interrupt_defer(void)
{
	struct sigaction action;
	sigset_t set;

	(void)sigemptyset(&set);
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (sigaction(signals[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
			(void)sigaddset(&set, signals[i]);
	(void)pthread_sigmask(SIG_BLOCK, &set, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
}

bool
interrupt_pending(void)
{
	sigset_t set;

	(void)sigpending(&set);
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (sigismember(&set, signals[i]) == 1)
			return true;
	return false;
}

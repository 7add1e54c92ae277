/* server/keeper/parent.c: the keeper as the first process of a container. The kernel ends all others with that one, so it is
 * the keeper that stays, and the server its child. To the outside it is the server: it passes on signals, and ends with the
 * server's exit status. It also reaps processes that have lost their parent (pid_namespaces(7)). */
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "server/keeper/impl.h"

/* Returns what a shell makes of it. */
static int
exit_status(int status)
{
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static void
reap(struct keeper_process *k)
{
	pid_t ended;
	int status;

	while ((ended = waitpid(-1, &status, WNOHANG)) > 0)
		if (ended == k->child) {
			k->status = exit_status(status);
			k->child = 0;
			keeper_server_ended(k);
		}
}

static void
on_signal(evutil_socket_t fd, short what, void *keeper)
{
	struct keeper_process *k = keeper;
	struct signalfd_siginfo info;

	(void)what;
	while (read(fd, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
		if (info.ssi_signo == SIGCHLD)
			reap(k);
		else if (k->child > 0)
			(void)kill(k->child, (int)info.ssi_signo);
	}
}

bool
parent_begin(struct keeper_process *k)
{
	sigset_t all;
	int fd;

	ASSERT(k->child > 0 && k->base != NULL);
	(void)sigfillset(&all);
	fd = signalfd(-1, &all, SFD_NONBLOCK | SFD_CLOEXEC);
	if (fd < 0 ||
	    (k->signals = event_new(k->base, fd, EV_READ | EV_PERSIST, on_signal, k)) == NULL ||
	    event_add(k->signals, NULL) != 0)
		return false;
	reap(k);
	return true;
}

/* server/keeper/keeper.c: the server's side: starts the keeper, and talks with it. See keeper.h. */
#include "server/keeper/keeper.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/keeper/impl.h"

/* ---------------------------------------------------------------- start and end */

/* Makes the guards: robust, and for two processes. */
static bool
make_guards(struct keeper_page *p)
{
	pthread_mutexattr_t robust;
	bool made;

	if (pthread_mutexattr_init(&robust) != 0)
		return false;
	made = pthread_mutexattr_setpshared(&robust, PTHREAD_PROCESS_SHARED) == 0 &&
	    pthread_mutexattr_setrobust(&robust, PTHREAD_MUTEX_ROBUST) == 0;
	for (unsigned i = 0; i < KEEPER_THREADS && made; i++)
		made = pthread_mutex_init(&p->guards[i], &robust) == 0;
	(void)pthread_mutexattr_destroy(&robust);
	return made;
}

static struct keeper_page *
make_page(void)
{
	struct keeper_page *p =
	    mmap(NULL, sizeof(*p), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	if (p == MAP_FAILED)
		return NULL;
	if (make_guards(p))
		return p;
	(void)munmap(p, sizeof(*p));
	return NULL;
}

bool
keeper_start(struct keeper *k, const struct keeper_options *options)
{
	/* In a pod that shares its process namespace, a container's first process is not PID 1. */
	bool first = getppid() == 0;
	int ends[2];
	pid_t child;

	*k = (struct keeper){.page = make_page(), .fd = -1};
	if (k->page == NULL)
		return false;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0 ||
	    (child = fork()) < 0) {
		(void)munmap(k->page, sizeof(*k->page));
		k->page = NULL;
		return false;
	}
	if ((child > 0) == first) {
		(void)close(ends[0]);
		keeper_run(k->page, ends[1], options, first ? child : 0);
	}
	(void)close(ends[1]);
	k->fd = ends[0];
	k->pid = first ? 0 : child;
	return true;
}

void
keeper_stop(struct keeper *k)
{
	if (k->page == NULL)
		return;
	/* A hung keeper could wake up later and overwrite the state file of its successor. */
	if (k->down && k->pid > 0)
		(void)kill(k->pid, SIGKILL);
	(void)close(k->fd);
	(void)munmap(k->page, sizeof(*k->page));
	*k = (struct keeper){.fd = -1};
}

/* ---------------------------------------------------------------- messages */

bool
keeper_tell(const struct keeper *k, const struct keeper_message *m, int fd)
{
	return keeper_send(k->fd, m, fd);
}

bool
keeper_send(int socket, const struct keeper_message *m, int fd)
{
	struct iovec bytes = {(void *)(uintptr_t)m, KEEPER_MESSAGE_HEAD + m->length};
	union {
		struct cmsghdr head;
		char room[CMSG_SPACE(sizeof(int))];
	} control = {.room = {0}};
	struct msghdr message = {.msg_iov = &bytes, .msg_iovlen = 1};

	ASSERT(m->length <= sizeof(m->text));
	if (fd >= 0) {
		message.msg_control = control.room;
		message.msg_controllen = sizeof(control.room);
		control.head = (struct cmsghdr){.cmsg_level = SOL_SOCKET,
		    .cmsg_type = SCM_RIGHTS,
		    .cmsg_len = CMSG_LEN(sizeof(int))};
		memcpy(CMSG_DATA(&control.head), &fd, sizeof(fd));
	}
	return sendmsg(socket, &message, MSG_NOSIGNAL) == (ssize_t)bytes.iov_len;
}

bool
keeper_receive(int socket, struct keeper_message *m, int *fd, bool *ended)
{
	struct iovec bytes = {m, sizeof(*m)};
	union {
		struct cmsghdr head;
		char room[CMSG_SPACE(sizeof(int))];
	} control;
	struct msghdr message = {.msg_iov = &bytes,
	    .msg_iovlen = 1,
	    .msg_control = control.room,
	    .msg_controllen = sizeof(control.room)};
	ssize_t n = recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
	const struct cmsghdr *passed;

	*fd = -1;
	*ended = n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
	if (n <= 0)
		return false;
	passed = CMSG_FIRSTHDR(&message);
	if (passed != NULL && passed->cmsg_type == SCM_RIGHTS)
		memcpy(fd, CMSG_DATA(passed), sizeof(*fd));
	ASSERT((size_t)n == KEEPER_MESSAGE_HEAD + m->length);
	return true;
}

bool
keeper_hear(const struct keeper *k, struct keeper_message *m, bool *ended)
{
	int fd;

	return keeper_receive(k->fd, m, &fd, ended);
}

/* ---------------------------------------------------------------- workers */

void
keeper_guard(struct keeper_page *p, uint32_t worker)
{
	ASSERT(worker < KEEPER_THREADS);
	if (pthread_mutex_lock(&p->guards[worker]) == 0)
		(void)add_relaxed(&p->guarded, 1);
}

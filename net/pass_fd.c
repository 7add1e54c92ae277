/* net/pass_fd.c: see pass_fd.h. */
#include "net/pass_fd.h"

#include <string.h>
#include <sys/socket.h>

struct envelope {
	struct msghdr message;
	struct iovec body;
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
	char byte;
};

static void
envelope_init(struct envelope *e)
{
	*e = (struct envelope){.body = {&e->byte, 1},
	    .message = {.msg_iov = &e->body,
		.msg_iovlen = 1,
		.msg_control = e->control,
		.msg_controllen = sizeof(e->control)}};
}

bool
pass_fd_send(int carrier, int fd)
{
	const struct cmsghdr head = {
	    .cmsg_len = CMSG_LEN(sizeof(fd)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
	struct envelope e;

	envelope_init(&e);
	memcpy(e.control, &head, sizeof(head));
	memcpy(e.control + CMSG_LEN(0), &fd, sizeof(fd));
	return sendmsg(carrier, &e.message, MSG_NOSIGNAL) == 1;
}

int
pass_fd_receive(int carrier)
{
	struct cmsghdr head;
	struct envelope e;
	int fd = -1;

	envelope_init(&e);
	if (recvmsg(carrier, &e.message, MSG_CMSG_CLOEXEC) != 1)
		return -1;
	memcpy(&head, e.control, sizeof(head));
	if (head.cmsg_type == SCM_RIGHTS && head.cmsg_len == CMSG_LEN(sizeof(fd)))
		memcpy(&fd, e.control + CMSG_LEN(0), sizeof(fd));
	return fd;
}

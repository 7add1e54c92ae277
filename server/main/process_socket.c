/* server/main/process_socket.c: opens the Unix socket. See process.h. */
#include <errno.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/log.h"
#include "server/core/listen.h"
#include "server/main/process.h"

static int
set_socket_group(struct process *p)
{
	const struct configuration *c = &p->configuration;
	const char *path = p->settings.unix_socket;

	if (!c->has_socket_group || lchown(path, (uid_t)-1, c->socket_group) == 0)
		return 0;
	log_error(
	    "unixsocketgroup: cannot change the group of %s: %s. Start as a member of the group, without -u; or give the directory that group and the setgid bit",
	    path, strerror(errno));
	return EX_NOPERM;
}

int
listen_unprivileged(struct process *p)
{
	int status;

	if (p->settings.unix_socket == NULL || p->has_unix_socket)
		return 0;
	status =
	    p->listen != NULL ? listen_add_unix(p->listen) : listen_new(&p->listen, &p->settings);
	p->has_unix_socket = status == 0;
	return status == 0 ? set_socket_group(p) : status;
}

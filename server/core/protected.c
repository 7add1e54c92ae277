/* server/core/protected.c: see protected.h. */
#include "server/core/protected.h"

#include <sys/socket.h>

#include "net/local.h"
#include "server/core/accept.h"
#include "server/core/logins.h"
#include "server/core/server.h"
#include "server/settings/settings.h"

static bool
is_local(int fd)
{
	struct sockaddr_storage from = {0};
	socklen_t len = sizeof(from);

	return getpeername(fd, (struct sockaddr *)&from, &len) == 0 &&
	    (from.ss_family == AF_UNIX || local_is_loopback((const struct sockaddr *)&from));
}

static bool
admits_anybody(const struct server *server)
{
	const struct user_list *list;
	bool admits;

	if (server->logins == NULL)
		return true;
	if ((list = logins_take_latest(server->logins)) == NULL)
		return !server->auth_required;
	admits = users_anybody(&list->users) != NULL;
	logins_release(server->logins, &list);
	return admits;
}

bool
protected_refuses(const struct server *server, int fd)
{
	return server->settings->protected_mode && !is_local(fd) && admits_anybody(server);
}

/* A TLS client cannot be told the reason, so the log has it too. */
bool
protected_turn_away(const struct server *server, int fd, const struct listener *from)
{
	static bool has_logged; /* atomic */

	if (!protected_refuses(server, fd))
		return false;
	if (!__atomic_exchange_n(&has_logged, true, __ATOMIC_RELAXED))
		log_warn(
		    "refused a remote client, and will not log further ones: " PROTECTED_ERROR);
	acceptor_turn_away(server->acceptor, fd, from, SLICE_LITERAL("-" PROTECTED_ERROR "\r\n"),
	    SLICE_LITERAL("SERVER_ERROR " PROTECTED_ERROR "\r\n"));
	return true;
}

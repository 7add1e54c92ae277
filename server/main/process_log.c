/* server/main/process_log.c: --log-file. See process.h. */
#include <errno.h>
#include <fcntl.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/log.h"
#include "server/main/daemon.h"
#include "server/main/process.h"

int
open_log_file(const struct process *p)
{
	const char *path = p->settings.log_file;
	int fd, status = 0;

	if (!daemon_has_log_file(&p->settings))
		return 0;
	fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0640);
	if (fd < 0 || dup2(fd, STDERR_FILENO) < 0) {
		log_error("cannot open the log file %s as user %u: %s", path, (unsigned)geteuid(),
		    strerror(errno));
		status = EX_CANTCREAT;
	}
	if (fd >= 0)
		(void)close(fd);
	return status;
}

int
start_log_file(struct process *p)
{
	const int status = open_log_file(p);

	if (status == 0 && daemon_has_log_file(&p->settings))
		log_show_time();
	else if (p->configuration.arguments.is_redis_server && !p->settings.daemonize)
		(void)dup2(STDOUT_FILENO, STDERR_FILENO); /* where Redis logs */
	return status;
}

int
log_ready(struct process *p)
{
	if (p->configuration.arguments.is_redis_server)
		log_notice(
		    "Ready to accept connections %s", p->settings.port != 0 ? "tcp" : "unix");
	return 0;
}

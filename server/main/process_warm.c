/* server/main/process_warm.c: the steps of --warm-from. See process.h. */
#include <sysexits.h>

#include "base/log.h"
#include "server/main/process.h"
#include "server/warm/warm.h"

int
check_warm(struct process *p)
{
	char error[SETTINGS_ERROR_MAX];

	if (p->settings.warm_from == NULL || warm_check(&p->settings, error))
		return 0;
	log_error("%s", error);
	return EX_CONFIG;
}

int
open_warm(struct process *p)
{
	char error[SETTINGS_ERROR_MAX];

	if (p->settings.warm_from == NULL || warm_new(&p->server, error))
		return 0;
	log_error("%s", error);
	return EX_OSERR;
}

void
close_warm(struct process *p)
{
	if (p->server.warm != NULL)
		warm_free(&p->server);
}

int
start_warm(struct process *p)
{
	if (p->server.warm == NULL || warm_start(p->server.warm))
		return 0;
	(void)fprintf(stderr, "cannot start the thread of --warm-from\n");
	return EX_OSERR;
}

void
detach_warm(struct process *p)
{
	if (p->server.warm != NULL)
		warm_detach(p->server.warm);
}

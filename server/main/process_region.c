/* server/main/process_region.c: the steps of server/region. See process.h. */
#include <sysexits.h>

#include "base/log.h"
#include "server/main/process.h"
#include "server/region/region.h"

int
open_region(struct process *p)
{
	if (p->settings.sidecar || region_new(&p->server))
		return 0;
	log_error("out of memory");
	return EX_OSERR;
}

void
close_region(struct process *p)
{
	region_free(&p->server.region);
}

int
start_region(struct process *p)
{
	if (p->server.region != NULL)
		region_start(p->server.region);
	return 0;
}

void
stop_region(struct process *p)
{
	if (p->server.region != NULL)
		region_stop(p->server.region);
}

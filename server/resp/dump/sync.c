/* server/resp/dump/sync.c: REPLCONF, SYNC and PSYNC. */
#include "server/resp/impl.h"

void
resp_exec_replconf(const struct resp_call *call)
{
	(void)resp_refuse_unknown(call);
}

void
resp_exec_sync(const struct resp_call *call)
{
	(void)resp_refuse_unknown(call);
}

/* server/resp/keys/databases.c: see databases.h. */
#include "server/resp/keys/databases.h"

#include "server/core/compat.h"
#include "server/resp/impl.h"
#include "server/settings/settings.h"

const char *
resp_parse_database(const struct resp_call *call, uint32_t i, unsigned *db)
{
	int64_t number;

	if (!resp_parse_integer(call->argv[i], &number))
		return RESP_NOT_AN_INTEGER;
	if (number < INT32_MIN || number > INT32_MAX)
		return "ERR value is out of range, value must between -2147483648 and 2147483647";
	if (number < 0 || number >= settings_databases(call->conn->worker->server->settings))
		return "ERR DB index is out of range";
	*db = (unsigned)number;
	return NULL;
}

bool
resp_admit_database(const struct resp_call *call)
{
	unsigned db = resp_gathered_target_db(call, 0);
	char why[COMPAT_WHY_MAX];

	ASSERT(call->row->flags & RESP_NAMES_DB);
	if (call->cmd->op == OP_RESP_SELECT)
		(void)resp_parse_database(call, 1, &db);
	return compat_permits_database(call->conn->worker, db, why) ||
	    resp_refuse(call, "ERR %s", why);
}

/* server/resp/admin/admin.c: see admin.h. */
#include "server/resp/admin/admin.h"

#include <stdlib.h>

#include "server/core/compat.h"
#include "server/resp/admin/config_tuning.h"
#include "server/resp/admin/monitor_log.h"

struct resp_admin *
admin_new(void)
{
	struct resp_admin *admin = calloc(1, sizeof(*admin));

	if (admin == NULL)
		return NULL;
	admin->log = monitor_log_new();
	admin->tuning = config_tuning_new();
	if (admin->log == NULL || admin->tuning == NULL)
		admin_free(&admin);
	return admin;
}

void
admin_free(struct resp_admin **admin)
{
	if (*admin != NULL) {
		monitor_log_free(&(*admin)->log);
		config_tuning_free(&(*admin)->tuning);
	}
	free(*admin);
	*admin = NULL;
}

bool
admin_suits_members(const struct resp_call *call)
{
	char why[COMPAT_WHY_MAX];

	if (compat_permits_frames_0_4(call->conn->worker, why))
		return true;
	resp_error(call->conn, "ERR %s", why);
	return false;
}

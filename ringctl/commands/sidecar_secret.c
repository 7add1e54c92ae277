/* ringctl/commands/sidecar_secret.c: prints the credential of sidecars. It contacts no node. */
#include <stdio.h>

#include "cluster/secrets.h"
#include "cluster/sidecar_secret.h"
#include "ringctl/commands/commands.h"

json_t *
run_sidecar_secret(const struct options *o, const struct arguments *a, enum status *status)
{
	char derived[SIDECAR_SECRET_LEN];

	(void)a;
	(void)status;
	if (o->secret == NULL)
		die(STATUS_USAGE, "sidecar-secret requires --secret=FILE with the cluster secret");
	if (!sidecar_secret_derive(secret_of(o)->list[0], derived))
		return NULL;
	return json_pack("{s:s%}", "sidecar_secret", derived, sizeof(derived));
}

void
print_sidecar_secret(json_t *result)
{
	(void)puts(json_string_value(json_object_get(result, "sidecar_secret")));
}

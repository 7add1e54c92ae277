/* ringctl/commands/clients.c: pause, unpause and kill-scripts. Any node acts for all nodes. */
#include <stdio.h>

#include "base/quantity.h"
#include "ringctl/resp_client.h"

#define PAUSE_MAX_MS (86400u * 1000)

static void
send_command(const struct options *o, const char *const *words)
{
	struct resp_client c;

	resp_client_init(&c, o);
	json_decref(resp_client_require(&c, words));
	resp_client_fini(&c);
}

json_t *
run_pause(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	char text[24];
	uint64_t ms;

	if (!quantity_parse(slice_of_string(a->words[0]), "seconds", "milliseconds", &ms) ||
	    ms == 0 || ms > PAUSE_MAX_MS)
		die(STATUS_USAGE,
		    "invalid time %s: expected seconds, or a duration such as 5m, up to one day",
		    a->words[0]);
	(void)snprintf(text, sizeof(text), "%llu", (unsigned long long)ms);
	send_command(o, RESP_WORDS("CLIENT", "PAUSE", text, "WRITE"));
	return json_pack("{s:I}", "milliseconds", (json_int_t)ms);
}

void
print_pause(json_t *result)
{
	(void)printf("writes wait for %g s, or until ringctl unpause\n",
	    (double)number_in(result, "milliseconds") / 1000);
}

json_t *
run_unpause(const struct options *o, const struct arguments *a UNUSED, enum status *status UNUSED)
{
	send_command(o, RESP_WORDS("CLIENT", "UNPAUSE"));
	return json_pack("{s:s}", "answer", "OK");
}

void
print_unpause(json_t *result)
{
	print_set(result);
}

/* Returns whether it has stopped any. */
static bool
kill_all(struct resp_client *c, const char *kind, bool *is_unkillable)
{
	json_t *reply = resp_client_ask(c, RESP_WORDS(kind, "KILL", c->o->force ? "FORCE" : NULL));
	const bool has_stopped = !resp_is_error(reply, "");

	if (resp_is_error(reply, "UNKILLABLE"))
		*is_unkillable = true;
	else if (!resp_is_error(reply, "NOTBUSY") && !resp_is_error(reply, "BUSY"))
		resp_refuse_error(reply);
	json_decref(reply);
	return has_stopped;
}

json_t *
run_kill_scripts(const struct options *o, const struct arguments *a UNUSED, enum status *status)
{
	bool is_unkillable = false, has_stopped;
	struct resp_client c;

	resp_client_init(&c, o);
	has_stopped = kill_all(&c, "SCRIPT", &is_unkillable);
	has_stopped |= kill_all(&c, "FUNCTION", &is_unkillable);
	resp_client_fini(&c);
	if (is_unkillable)
		die(STATUS_REFUSED,
		    "a script or function that has written is still running; --force stops it, but its "
		    "writes so far remain");
	*status = has_stopped ? STATUS_OK : STATUS_REFUSED;
	return json_pack("{s:b}", "stopped", has_stopped);
}

void
print_kill_scripts(json_t *result)
{
	(void)puts(json_is_true(json_object_get(result, "stopped"))
		? "stopped the long scripts and functions"
		: "no script or function has run for 100 ms");
}

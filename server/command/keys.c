/* server/command/keys.c: see keys.h. */
#include "server/command/keys.h"

#include "server/command/await.h"
#include "server/command/command.h"
#include "server/core/protocol.h"
#include "server/flash/loads.h"

/* False if KEY is locked. */
static __attribute__((noinline)) bool
run_key(struct conn *c, struct store_key *key, const struct key_plan *plan)
{
	struct command cmd; /* large, so only the fields of CMD_KEYS are set */

	cmd.op = plan->op;
	cmd.noreply = false;
	cmd.exptime = plan->exptime;
	cmd.key = slice_of(key->data, key->len);
	cmd.binary = (struct binary_request){0};
	return command_run_here(
		   c, &(struct command_call){.cmd = &cmd, .key = key, .more_keys = !plan->ends}) ||
	    !command_waits(c);
}

bool
command_key_here(struct conn *c, struct store_key *key, const struct key_plan *plan)
{
	if (plan->runs != NULL && likely(plan->runs->read_one(c, plan->form, key)))
		return true;
	if (command_infos[plan->op].flags & CMD_KEYS)
		return run_key(c, key, plan);
	if (!c->inner)
		return false;
	protocol_of(c)->run_key(c, key);
	return !command_waits(c);
}

static unsigned
run_keys(struct conn *c, struct store_key *keys, unsigned n, const struct key_plan *plan)
{
	unsigned i = 0;

	if (unlikely(c->worker->cluster != NULL))
		return command_routes(c->worker)->split(c, keys, n, plan);
	if (plan->runs != NULL)
		i = plan->runs->reads(c, plan->form, keys, n);
	while (i < n && !conn_full(c) && run_key(c, &keys[i], plan))
		i++;
	return i;
}

/* The first of N KEYS may wait for its value. The others are loaded meanwhile. */
static __attribute__((noinline)) void
load_ahead(const struct conn *c, const struct store_key *keys, unsigned n)
{
	if (c->worker->flash == NULL || !command_waits(c))
		return;
	for (unsigned i = 1; i < n && flash_load_ahead(c->worker, &keys[i]); i++)
		continue;
}

unsigned
command_keys(struct conn *c, struct store_key *keys, unsigned n, const struct key_plan *plan)
{
	const unsigned done = n > 0 ? run_keys(c, keys, n, plan) : 0;

	if (unlikely(done < n))
		load_ahead(c, keys + done, n - done);
	return done;
}

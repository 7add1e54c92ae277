/* ringctl/export/live.c: what Redis and memcached share as targets; see export.h. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <strings.h>
#include <sys/random.h>

#include "ringctl/export/export.h"
#include "ringctl/fleet.h"
#include "ringctl/progress.h"

/* ---------------------------------------------------------------- options */

static enum existing
existing_of(const struct options *o)
{
	static const char *const names[] = {"refuse", "flush", "replace", "keep"};
	const char *text = option_text(o, OPTION_EXISTING);

	if (text == NULL)
		return o->force ? EXISTING_REPLACE : EXISTING_REFUSE;
	for (enum existing e = EXISTING_REFUSE; e <= EXISTING_KEEP; e++)
		if (strcasecmp(text, names[e]) == 0)
			return e;
	die(STATUS_USAGE, "invalid --existing %s: expected flush, replace or keep", text);
}

/* As for import, --redis-db is the database in the cluster, and the URL has the other server's. */
static void
choose_database(struct exporter *x)
{
	const struct url *url = &x->settings.url;

	x->has_database = x->o->has_redis_db || url->has_database;
	x->database = x->o->has_redis_db ? x->o->redis_db : url->database;
	x->target_database = url->database;
	if (!fleet_has_database(x->o, x->database))
		die(STATUS_USAGE,
		    "the cluster has no database %u at %s; use --redis-db to choose the one to export",
		    x->database, x->o->server);
}

void
live_read_options(struct exporter *x, char *url)
{
	const struct options *o = x->o;
	struct import_options target = {.user = option_text(o, OPTION_TARGET_USER),
	    .ca = option_text(o, OPTION_TARGET_CA),
	    .cert = option_text(o, OPTION_TARGET_CERT),
	    .key = option_text(o, OPTION_TARGET_KEY),
	    .hash = option_text(o, OPTION_TARGET_HASH)};

	target.tls =
	    option_text(o, OPTION_TARGET_TLS) != NULL || target.ca != NULL || target.cert != NULL;
	if (option_text(o, OPTION_FORMAT) != NULL)
		die(STATUS_USAGE, "--format applies only to files");
	upstream_settings_init(&x->settings, UPSTREAM_TARGET, o, &target, url);
	x->existing = existing_of(o);
	choose_database(x);
	(void)signal(SIGPIPE, SIG_IGN);
}

/* ---------------------------------------------------------------- failures */

void
live_refuse(const struct upstream *s)
{
	die(s->status, "%s: %s; nothing was exported", s->server->name, s->error);
}

void
live_give_up(const struct upstream *s)
{
	die(s->status, "%s: %s; " LIVE_INCOMPLETE, s->server->name, s->error);
}

void
live_skip_refused(
    struct exporter *x, const struct upstream *s, const struct walk_item *item, struct slice error)
{
	char text[SESSION_QUOTE_MAX];

	if (skips_count(x->skips, SKIP_REFUSED) == 0) {
		json_t *key = skips_key_text(item->database, item->key);

		export_fail(x, "%s refused key %s: %s", s->server->name, json_string_value(key),
		    session_quote(text, error));
		json_decref(key);
	}
	export_skip(x, SKIP_REFUSED, item);
}

/* ---------------------------------------------------------------- checks */

void
live_check_existing(const struct exporter *x, uint64_t keys)
{
	char count[HUMAN_MAX];

	if (keys == 0)
		return;
	(void)human_count(count, keys);
	if (x->existing == EXISTING_REFUSE)
		die(STATUS_REFUSED,
		    "the target is not empty (keys: %s); nothing was exported. If you have moved away "
		    "from it, its values are stale: --existing=flush deletes them first. "
		    "--existing=replace overwrites only the keys that the cluster has too, and "
		    "--existing=keep overwrites none",
		    count);
	if (x->existing == EXISTING_FLUSH)
		progress_note(
		    "%s the target's keys: %s", x->o->dry_run ? "would delete" : "deleting", count);
	else
		progress_note("the target is not empty (keys: %s); %s", count,
		    x->existing == EXISTING_KEEP ? "they keep their values"
						 : "those that the cluster lacks will stay");
}

void
live_name_probe(char key[LIVE_PROBE_MAX])
{
	uint64_t id;

	if (getrandom(&id, sizeof(id), 0) != (ssize_t)sizeof(id))
		die(STATUS_REFUSED, "cannot get a random number: %s", strerror(errno));
	(void)snprintf(key, LIVE_PROBE_MAX, "ringctl-export-probe-%016" PRIx64, id);
}

bool
live_sees_probe(const struct exporter *x, const char *key)
{
	char request[LIVE_PROBE_MAX + 8];
	struct session s = {0};
	struct address address;
	struct fleet fleet;
	struct slice line;
	bool sees;

	(void)snprintf(request, sizeof(request), "mg %s\r\n", key);
	fleet_init(&fleet, x->o);
	address = fleet.server;
	if (!session_ask(&s, x->o, &address, slice_of_string(request), &line))
		client_give_up(x->o, s.why);
	if (!(sees = slice_has_prefix(line, "HD")) && !slice_has_prefix(line, "EN"))
		session_reject(
		    x->o, slice_of_string(fleet.name), "mg", "the read permission", line);
	session_close(&s);
	fleet_fini(&fleet);
	return sees;
}

void
live_refuse_itself(const struct upstream *s)
{
	die(STATUS_USAGE,
	    "%s is the cluster itself, or the cluster reads from it with --warm-from; nothing was "
	    "exported",
	    s->server->name);
}

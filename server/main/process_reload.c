/* server/main/process_reload.c: applies a changed configuration file to the running server. See
 * process.h.
 *
 * Only settings that changed in the file are applied. A reload for a new certificate therefore does
 * not undo a command such as cache_memlimit. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/accept.h"
#include "server/core/latency.h"
#include "server/core/logins.h"
#include "server/main/daemon.h"
#include "server/main/process.h"
#include "server/pools/pools.h"
#include "server/settings/profile.h"
#include "server/settings/settings_error.h"

/* A profile's defaults depend on the machine, and on options that may be waiting for a restart. So
 * a reload changes one only if the file has gained or lost that option. */
static void
keep_profile_defaults(const struct settings *applied, struct settings *fresh)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (profile_covers(applied, id) && !applied->given[id] && !fresh->given[id])
			(void)settings_copy(fresh, applied, id);
}

/* The only change that can fail, so it comes before all others. */
static bool
resize_store(struct process *p, uint64_t bytes, char *error)
{
	if (bytes == p->configuration.applied.memory_limit)
		return true;
	if (bytes / 2 < p->settings.item_size_max &&
	    (!settings_replace_redis(&p->settings) || p->settings.given[SETTING_item_size_max]))
		return fail(error,
		    "memory-limit must be at least twice the max-item-size that the server started with");
	return store_limit_set(p->store, bytes) ||
	    fail(error, "memory-limit cannot grow to %llu MB while the server runs; restart it",
		(unsigned long long)bytes >> 20);
}

/* Passes a new value on to the subsystems that keep a copy. */
static void
propagate(struct process *p, const struct settings *fresh, enum setting_id id)
{
	switch (id) {
	case SETTING_verbosity:
		log_set_level(settings_log_level(fresh->verbosity));
		break;
	case SETTING_conn_limit:
		(void)daemon_raise_limits(&p->settings, &p->clients);
		acceptor_set_limit(p->acceptor, p->clients);
		break;
	case SETTING_slab_automove:
		store_automove_set(p->store, fresh->slab_automove);
		break;
	case SETTING_slow_threshold:
		latency_set_limit(p->server.latency, fresh->slow_threshold);
		break;
	default:
		break;
	}
}

static void
apply(struct process *p, const struct settings *fresh, enum setting_id id)
{
	char old_value[SETTINGS_ERROR_MAX], new_value[SETTINGS_ERROR_MAX];

	if (id == SETTING_pool) { /* pools_reload applies and logs it */
		(void)settings_copy(&p->configuration.applied, fresh, id);
		return;
	}
	log_notice("changed %s from %s to %s", settings_row(id)->name,
	    settings_spell(&p->settings, id, old_value), settings_spell(fresh, id, new_value));
	(void)settings_copy(&p->configuration.applied, fresh, id);
	(void)settings_copy(&p->settings, fresh, id);
	propagate(p, fresh, id);
}

static void
log_restart(const struct settings *running, const struct settings *fresh, enum setting_id id)
{
	char old_value[SETTINGS_ERROR_MAX], new_value[SETTINGS_ERROR_MAX];

	log_warn("%s needs a restart to change from %.400s to %.400s", settings_row(id)->name,
	    settings_spell(running, id, old_value), settings_spell(fresh, id, new_value));
}

/* Values that only follow from other options, such as the default backlog, are not reported. */
static void
apply_all(struct process *p, const struct settings *fresh)
{
	struct settings *applied = &p->configuration.applied;
	uint32_t changed = 0, waiting = 0;

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		if (settings_row(id)->effect == EFFECT_LIVE)
			applied->given[id] = fresh->given[id];
		if (settings_equal(applied, fresh, id))
			continue;
		if (settings_row(id)->effect == EFFECT_LIVE) {
			apply(p, fresh, id);
			changed++;
		} else if (applied->given[id] || fresh->given[id]) {
			log_restart(applied, fresh, id);
			waiting++;
		}
	}
	/* These two mean something else when they are explicit, even with the default's value. */
	store_relaxed(
	    &p->settings.given[SETTING_script_timeout], fresh->given[SETTING_script_timeout]);
	store_relaxed(
	    &p->settings.given[SETTING_script_memory], fresh->given[SETTING_script_memory]);
	store_relaxed(&p->settings.config_restart_needed, waiting);
	log_notice("reloaded %s: %u changed, %u waiting for a restart",
	    p->configuration.path != NULL ? p->configuration.path : applied->redis_conf, changed,
	    waiting);
}

static void
log_failure(const char *error)
{
	log_error("cannot reload the configuration, keeping the current one: %s", error);
	if (strstr(error, strerror(EACCES)) != NULL)
		log_error("a reload runs as user %u (-u); let that user read the configuration",
		    (unsigned)geteuid());
}

bool
reload_settings(struct process *p)
{
	char error[CONFIG_ERROR_MAX];
	struct settings fresh;
	bool good;

	if (p->configuration.path == NULL && p->settings.redis_conf == NULL)
		return true;
	settings_init(&fresh);
	if ((good = configuration_reload(&p->configuration, &fresh, error)))
		keep_profile_defaults(&p->configuration.applied, &fresh);
	good = good && (p->pools == NULL || pools_may_reload(p->pools, &fresh, error)) &&
	    resize_store(p, fresh.memory_limit, error);
	if (good) {
		configuration_log_notes(&p->configuration);
		apply_all(p, &fresh);
		if (p->logins != NULL)
			logins_replace(p->logins, &p->configuration.users);
	} else {
		log_failure(error);
	}
	store_relaxed(&p->settings.config_reload_failed, !good);
	if (good && p->pools != NULL)
		pools_reload(p->pools, &fresh); /* the other nodes may still refuse */
	settings_fini(&fresh);
	store_relaxed(&p->settings.config_reloads, p->settings.config_reloads + 1);
	return good;
}

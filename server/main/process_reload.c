/* server/main/process_reload.c: applies a changed configuration file, and changed cluster-wide
 * settings, to the running server. See process.h.
 *
 * Only settings that changed there are applied. A reload for a new certificate therefore does
 * not undo a command such as cache_memlimit. A cluster-wide value with a new stamp counts as changed. */
#include <errno.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/atomics.h"
#include "base/log.h"
#include "server/core/accept.h"
#include "server/core/container.h"
#include "server/core/latency.h"
#include "server/core/logins.h"
#include "server/journal/journal.h"
#include "server/main/daemon.h"
#include "server/main/named_option.h"
#include "server/main/process.h"
#include "server/membership/membership.h"
#include "server/push/shared.h"
#include "server/region/remote.h"
#include "server/resp/acl/local_users.h"
#include "server/resp/acl/renames.h"
#include "server/settings/notify_flags.h"
#include "server/settings/profile.h"
#include "server/settings/settings_error.h"
#include "server/tls/tls.h"

/* ---------------------------------------------------------------- one setting */

/* Returns the name under which CONFIG SET shares ID, with the value of S in its form; or SHARED_NAMES. */
static enum shared_name
shared_form(const struct settings *s, enum setting_id id, uint64_t *value)
{
	const struct {
		enum setting_id id;
		unsigned name;
		uint64_t value;
	} rows[] = {
	    {SETTING_memory_limit, SHARED_TUNABLE + TUNE_MEMORY, s->memory_limit},
	    {SETTING_conn_limit, SHARED_TUNABLE + TUNE_CLIENTS, s->conn_limit},
	    {SETTING_eviction, SHARED_TUNABLE + TUNE_EVICTION, s->eviction},
	    {SETTING_idle_timeout, SHARED_TUNABLE + TUNE_IDLE_TIMEOUT, s->idle_timeout},
	    {SETTING_slow_threshold, SHARED_TUNABLE + TUNE_SLOW_THRESHOLD,
		s->slow_threshold + (s->slow_threshold > 0)},
	    {SETTING_slow_length, SHARED_TUNABLE + TUNE_SLOW_LENGTH, s->slow_length},
	    {SETTING_notify_keyspace_events, SHARED_NOTIFY_FLAGS, notify_flags_of(s)},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		*value = rows[i].value;
		if (rows[i].id == id)
			return (enum shared_name)rows[i].name;
	}
	return SHARED_NAMES;
}

bool
takes_effect_at_once(enum setting_id id)
{
	static const struct settings any;
	uint64_t value;

	return settings_row(id)->effect == EFFECT_LIVE ||
	    shared_form(&any, id, &value) != SHARED_NAMES;
}

static bool
holds_largest_item(const struct process *p, uint64_t bytes)
{
	return bytes / 2 >= p->settings.item_size_max ||
	    (settings_replace_redis(&p->settings) && !p->settings.given[SETTING_item_size_max]);
}

static bool
configure_memory(struct process *p, const struct settings *fresh)
{
	char why[TUNE_REFUSAL_MAX];

	if (!fresh->given[SETTING_memory_limit] && container_lift(p->container))
		return true;
	if (container_configure(p->container, fresh->memory_limit))
		return true;
	if (fresh->memory_limit > store_limit_max(p->store))
		log_warn("%s", tune_memory_refusal(&p->server, fresh->memory_limit, why));
	return false;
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
	case SETTING_journal_retain:
		journal_retain(p->journal, fresh->journal_retain, fresh->given[id]);
		break;
	case SETTING_slow_threshold:
		latency_set_limit(p->server.latency, fresh->slow_threshold);
		break;
	default:
		break;
	}
}

/* STAMP is that of the cluster-wide change, or 0 for a change of the file. False if the value needs a
 * restart. */
static bool
put_into_effect(struct process *p, const struct settings *fresh, enum setting_id id, uint64_t stamp)
{
	const bool is_possible = id == SETTING_memory_limit
	    ? holds_largest_item(p, fresh->memory_limit)
	    : id != SETTING_eviction || fresh->eviction != STORE_EVICT_S3FIFO ||
		p->settings.first_eviction == STORE_EVICT_S3FIFO;
	uint64_t value;
	const enum shared_name name = shared_form(fresh, id, &value);

	if (stamp != 0 && name != SHARED_NAMES)
		return shared_setting_supersede(
			   &p->server, name, is_possible ? &value : NULL, stamp) &&
		    is_possible;
	if (settings_row(id)->effect != EFFECT_LIVE || !is_possible)
		return false;
	if (id == SETTING_memory_limit)
		return configure_memory(p, fresh);
	(void)settings_copy(&p->settings, fresh, id);
	propagate(p, fresh, id);
	return true;
}

static void
note_applied(struct process *p, const struct settings *fresh, enum setting_id id)
{
	(void)settings_copy(&p->configuration.applied, fresh, id);
	(void)settings_copy(&p->live.expected, fresh, id);
	p->configuration.applied.given[id] = fresh->given[id];
}

static bool
apply(struct process *p, const struct settings *fresh, enum setting_id id, uint64_t stamp)
{
	char old_room[SETTINGS_ERROR_MAX], new_room[SETTINGS_ERROR_MAX];
	const char *old_value = settings_spell(
	    settings_is_string(id) ? &p->configuration.applied : &p->settings, id, old_room);

	if (id != SETTING_pool) { /* pools_reload applies and logs it */
		if (id != SETTING_remote && !put_into_effect(p, fresh, id, stamp))
			return false;
		log_notice("changed %s from %s to %s%s", settings_row(id)->name, old_value,
		    settings_spell(fresh, id, new_room), stamp != 0 ? " (ringctl config)" : "");
	}
	note_applied(p, fresh, id);
	if (id == SETTING_eviction)
		note_applied(p, fresh, SETTING_evictions);
	return true;
}

/* ---------------------------------------------------------------- all settings */

/* Values that only follow from other options, such as the default backlog, are not reported. */
bool
needs_restart(const struct process *p, enum setting_id id)
{
	const struct settings *applied = &p->configuration.applied,
			      *wanted = &p->live.wanted.settings;

	/* The first login of a redis.conf takes effect at once. */
	if (id == SETTING_users && p->local_users != NULL && applied->users == NULL &&
	    p->configuration.has_users)
		return false;
	return !settings_equal(applied, wanted, id) && (applied->given[id] || wanted->given[id]);
}

static void
log_restart(const struct settings *running, const struct settings *fresh, enum setting_id id)
{
	char old_value[SETTINGS_ERROR_MAX], new_value[SETTINGS_ERROR_MAX];

	log_warn("%s needs a restart to change from %.400s to %.400s", settings_row(id)->name,
	    settings_spell(running, id, old_value), settings_spell(fresh, id, new_value));
}

void
log_ignored(const struct effective *before, const struct effective *after)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (after->problem[id] != NULL && (before == NULL || before->problem[id] == NULL))
			log_warn("ignoring the cluster-wide value of %s: %s",
			    settings_row(id)->name, after->problem[id]);
}

static void
replace_text(char **text, const char *by)
{
	free(*text);
	*text = by != NULL ? strdup(by) : NULL;
}

/* Updates the origins, the tuning directives and the statistics. */
static void
take_stock(struct process *p)
{
	struct live_settings *live = &p->live;
	uint32_t waiting = 0, ignored = 0;
	struct override entry;

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		if (needs_restart(p, id)) {
			log_restart(&p->configuration.applied, &live->wanted.settings, id);
			waiting++;
		} else {
			replace_text(&live->origin[id],
			    live->wanted.is_overridden[id] ? OVERRIDE_ORIGIN
							   : live->own_origin[id]);
		}
	}
	for (struct slice rest = overrides_text(&live->agreed.table);
	     overrides_next(&rest, &entry);) {
		const enum setting_id id = named_option_find(entry.name);

		ignored += id == SETTING_COUNT ? !is_tuning_name(entry.name)
					       : live->wanted.problem[id] != NULL;
	}
	load_tuning(p);
	store_relaxed(&p->settings.config_restart_needed, waiting);
	store_relaxed(&p->settings.config_ignored, ignored);
}

/* Returns the stamp of the cluster-wide value that the node wants for ID, or 0 if it wants its own. */
static uint64_t
wanted_stamp(const struct live_settings *live, enum setting_id id)
{
	struct override entry;

	return live->wanted.is_overridden[id] &&
		overrides_find(&live->agreed.table, settings_row(id)->name, &entry)
	    ? entry.stamp
	    : 0;
}

/* An explicit --journal-retain=0 deletes the history, and the default of 0 does not. */
static bool
has_changed(const struct settings *applied, const struct settings *fresh, enum setting_id id)
{
	if (id == SETTING_journal_retain && applied->given[id] != fresh->given[id])
		return true;
	return !settings_equal(applied, fresh, id);
}

/* Takes NEXT over. Returns how many settings have changed. */
static uint32_t
apply_all(struct process *p, struct effective *next)
{
	struct live_settings *live = &p->live;
	const struct settings *fresh = &live->wanted.settings;
	struct settings *applied = &p->configuration.applied;
	uint32_t changed = 0;

	log_ignored(&live->wanted, next);
	effective_fini(&live->wanted);
	live->wanted = *next;
	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		const uint64_t stamp = wanted_stamp(live, id);

		if (stamp != live->stamp[id])
			changed += apply(
			    p, fresh, id, stamp != 0 ? stamp : live->agreed.ballot.number + 1);
		else if (settings_row(id)->effect == EFFECT_LIVE && has_changed(applied, fresh, id))
			changed += apply(p, fresh, id, 0);
		else if (settings_row(id)->effect == EFFECT_LIVE)
			applied->given[id] = fresh->given[id];
		live->stamp[id] = stamp;
	}
	/* These two mean something else when they are explicit, even with the default's value. */
	store_relaxed(
	    &p->settings.given[SETTING_script_timeout], fresh->given[SETTING_script_timeout]);
	store_relaxed(
	    &p->settings.given[SETTING_script_memory], fresh->given[SETTING_script_memory]);
	take_stock(p);
	return changed;
}

/* A profile's defaults depend on the machine, and on options that may be waiting for a restart. So
 * one changes only if the sources have gained or lost that option. */
static bool
resolve(const struct process *p, const struct settings *own, struct effective *next)
{
	const struct settings *applied = &p->configuration.applied;

	if (!effective_init(next, own, &p->live.agreed.table))
		return false;
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (profile_covers(applied, id) && !applied->given[id] && !next->settings.given[id])
			(void)settings_copy(&next->settings, applied, id);
	return true;
}

bool
keeps_overrides(const struct effective *before, const struct effective *after, char *why)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (before->is_overridden[id] && after->problem[id] != NULL &&
		    !override_is_guard(id))
			return fail(why,
			    "the change conflicts with the cluster-wide value of %s: %s",
			    settings_row(id)->name, after->problem[id]);
	return true;
}

bool
take_own_options(struct process *p)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		replace_text(&p->live.own_origin[id], p->configuration.origin[id]);
	p->live.own_tuning = p->configuration.tuning;
	return settings_copy_all(&p->live.own, &p->configuration.own);
}

/* ---------------------------------------------------------------- cluster-wide settings */

/* The server has started with these values. Peers may still tell it of an earlier CONFIG SET. */
int
begin_live_settings(struct process *p)
{
	struct live_settings *live = &p->live;

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		uint64_t value;
		const enum shared_name name = shared_form(&p->settings, id, &value);

		live->stamp[id] = wanted_stamp(live, id);
		if (name != SHARED_NAMES)
			(void)shared_setting_supersede(&p->server, name, NULL, live->stamp[id]);
	}
	take_stock(p);
	if (!settings_copy_all(&live->expected, &p->settings)) {
		log_error("out of memory");
		return EX_OSERR;
	}
	live->expected.memory_limit = container_stats(p->container).configured;
	return 0;
}

void
apply_overrides(void *process, const struct pools_settings *agreed)
{
	struct process *p = process;
	struct effective next;

	lock_take(&p->live.lock);
	p->live.agreed = *agreed;
	if (resolve(p, &p->live.own, &next)) {
		(void)apply_all(p, &next);
	} else {
		log_error("cannot apply the cluster-wide settings: out of memory");
		effective_fini(&next);
	}
	lock_release(&p->live.lock);
}

/* ---------------------------------------------------------------- the file */

/* The only change that can fail, so it comes before all others. */
static bool
resize_store(struct process *p, const struct effective *next, char *error)
{
	const uint64_t bytes = next->settings.memory_limit;

	if (bytes == p->configuration.applied.memory_limit ||
	    next->is_overridden[SETTING_memory_limit])
		return true;
	if (!holds_largest_item(p, bytes))
		return fail(error,
		    "memory-limit must be at least twice the max-item-size that the server started with");
	return configure_memory(p, &next->settings) ||
	    fail(error, "memory-limit cannot grow to %llu MB while the server runs; restart it",
		(unsigned long long)bytes >> 20);
}

static void
log_overridden(const struct live_settings *live)
{
	char own[SETTINGS_ERROR_MAX], wanted[SETTINGS_ERROR_MAX];

	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (live->wanted.is_overridden[id] && live->own_origin[id] != NULL &&
		    !settings_equal(&live->own, &live->wanted.settings, id))
			log_warn("%s %.200s from " OVERRIDE_ORIGIN
				 " overrides %.200s from %s; ringctl config unset removes it",
			    settings_row(id)->name,
			    settings_spell(&live->wanted.settings, id, wanted),
			    settings_spell(&live->own, id, own), live->own_origin[id]);
}

/* The pools have a lock of a lower rank, so they are asked first. */
static bool
pools_accept(struct process *p, char *error)
{
	enum store_eviction eviction = load_relaxed(&p->settings.eviction);
	struct effective next;
	bool good;

	if (p->pools == NULL)
		return true;
	lock_take(&p->live.lock);
	good = resolve(p, &p->configuration.own, &next);
	if (good && next.settings.eviction != p->live.wanted.settings.eviction)
		eviction = next.settings.eviction;
	lock_release(&p->live.lock);
	good = good ? pools_may_reload(p->pools, &next.settings, eviction, error)
		    : fail(error, "out of memory");
	effective_fini(&next);
	return good;
}

static bool
apply_file(struct process *p, char *error)
{
	const struct configuration *c = &p->configuration;
	const char *path = c->path != NULL ? c->path : c->applied.redis_conf;
	struct effective next;
	uint32_t changed;

	(void)fail(error, "out of memory");
	if (!resolve(p, &c->own, &next) || !keeps_overrides(&p->live.wanted, &next, error) ||
	    !resize_store(p, &next, error) || !take_own_options(p)) {
		effective_fini(&next);
		return false;
	}
	configuration_log_notes(c);
	changed = apply_all(p, &next);
	log_overridden(&p->live);
	log_notice("reloaded %s: %u changed, %u waiting for a restart",
	    path != NULL ? path : "the configuration", changed, p->settings.config_restart_needed);
	return true;
}

static void
log_failure(const char *error)
{
	log_error("cannot reload the configuration, keeping the current one: %s", error);
	if (strstr(error, strerror(EACCES)) != NULL)
		log_error("a reload runs as user %u (-u); let that user read the configuration",
		    (unsigned)geteuid());
}

/* On an error, logs it, changes nothing and returns false. *MUST_REPEAT is set if the users were not
 * taken, because a command has used their files meanwhile. */
static bool
reload_files(struct process *p, bool *must_repeat)
{
	const uint64_t version =
	    p->local_users != NULL ? local_users_file_version(p->local_users) : 0;
	char error[CONFIG_ERROR_MAX];
	struct settings fresh;
	bool good;

	*must_repeat = false;
	settings_init(&fresh);
	if ((good = configuration_reload(&p->configuration, &fresh, error) &&
		    resp_renames_accept(&p->configuration.users, error) && pools_accept(p, error) &&
		    prepare_remotes(p, &fresh, error))) {
		lock_take(&p->live.lock);
		good = apply_file(p, error);
		lock_release(&p->live.lock);
	}
	if (!good)
		log_failure(error);
	else if (p->local_users != NULL)
		*must_repeat = !local_users_reload(p->local_users, &p->configuration.users,
		    &p->configuration.user_sources, version);
	else if (p->logins != NULL)
		logins_replace(p->logins, &p->configuration.users);
	store_relaxed(&p->settings.config_reload_failed, !good);
	if (good)
		remotes_commit(p->remotes);
	if (good && p->pools != NULL)
		pools_reload(p->pools, &fresh); /* the other nodes may still refuse */
	settings_fini(&fresh);
	return good;
}

static bool
reload_settings(struct process *p)
{
	constexpr unsigned ATTEMPTS = 10;
	bool good = true, must_repeat = true;

	if (p->configuration.path == NULL && p->settings.redis_conf == NULL &&
	    !redis_arguments_exist(&p->configuration.arguments))
		return true;
	for (unsigned i = 0; must_repeat && i < ATTEMPTS; i++)
		good = reload_files(p, &must_repeat);
	if (must_repeat) {
		log_error(
		    "cannot reload the users, keeping the current ones: commands keep saving or "
		    "loading their files; reload again");
		store_relaxed(&p->settings.config_reload_failed, true);
	}
	store_relaxed(&p->settings.config_reloads, p->settings.config_reloads + 1);
	return good;
}

/* After an error in the configuration file, nothing else is reloaded either. */
void
reload_all(struct process *p)
{
	(void)open_log_file(p);
	if (!reload_settings(p))
		return;
	if (p->logins != NULL)
		logins_reload(p->logins);
	if (p->tls != NULL)
		tls_reload(p->tls);
	remotes_follow_files(p->remotes, true);
	if (p->cluster != NULL)
		membership_reload(p->cluster);
}

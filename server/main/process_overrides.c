/* server/main/process_overrides.c: the cluster-wide settings in this process: at the start, in votes
 * and in `settings list`. server/pools agrees on them, and process_reload.c applies them. See
 * process.h. */
#include <assert.h>
#include <stdlib.h>
#include <sysexits.h>

#include "base/log.h"
#include "base/machine.h"
#include "server/core/tune.h"
#include "server/journal/mixture.h"
#include "server/main/named_option.h"
#include "server/main/process.h"
#include "server/push/notify.h"
#include "server/resp/admin/config_tuning.h"
#include "server/settings/flash_pools.h"
#include "server/settings/peak_memory.h"
#include "server/settings/profile.h"
#include "server/settings/settings_error.h"
#include "server/settings/sharing.h"
#include "server/stats/stats.h"
#include "slab/quota.h"

static_assert(SETTINGS_ERROR_MAX <= POOLS_OBJECTION_SIZE, "the hooks pass their buffer on");

/* ---------------------------------------------------------------- the start */

static bool
start_with(struct process *p, const struct settings *wanted)
{
	struct configuration *c = &p->configuration;
	const int32_t udp_port = p->settings.udp_port;

	if (!settings_copy_all(&c->applied, wanted) || !settings_copy_all(&p->settings, wanted))
		return false;
	p->settings.udp_port = udp_port;
	log_set_level(settings_log_level(p->settings.verbosity));
	log_set_json(p->settings.log_format == LOG_FORMAT_JSON);
	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		char value[SETTINGS_ERROR_MAX];

		if (!p->live.wanted.is_overridden[id])
			continue;
		free(c->origin[id]);
		c->origin[id] = strdup(OVERRIDE_ORIGIN);
		log_notice("starting with %s %s from " OVERRIDE_ORIGIN
			   " (--local-settings ignores it)",
		    settings_row(id)->name, settings_spell(wanted, id, value));
	}
	return true;
}

/* open_journal moves the file later, with the server's user and the directory's lock. */
static bool
are_undone_by_restore(const struct settings *s)
{
	return s->data_dir != NULL &&
	    mixture_drops(s->data_dir, s->peers != NULL || s->join != NULL, SIDE_SETTINGS);
}

int
load_overrides(struct process *p)
{
	struct live_settings *live = &p->live;

	lock_init(&live->lock, LOCK_OVERRIDES);
	if (!p->settings.sidecar && !are_undone_by_restore(&p->settings))
		pools_peek_settings(&p->settings, &live->peeked);
	live->agreed = live->peeked;
	if (!take_own_options(p) ||
	    !effective_init(&live->wanted, &live->own, &live->agreed.table) ||
	    (live->agreed.table.len > 0 && !start_with(p, &live->wanted.settings))) {
		log_error("out of memory");
		return EX_OSERR;
	}
	log_ignored(NULL, &live->wanted);
	return 0;
}

void
free_overrides(struct process *p)
{
	struct live_settings *live = &p->live;

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		free(live->own_origin[id]);
		free(live->origin[id]);
	}
	effective_fini(&live->wanted);
	settings_fini(&live->own);
	settings_fini(&live->expected);
	lock_fini(&live->lock);
}

/* ---------------------------------------------------------------- Redis' tuning directives */

bool
is_tuning_name(const char *name)
{
	return redis_tuning_find(slice_of_string(name)) != TUNING_COUNT;
}

/* CONFIG GET prefers an option that acts, such as threads, to its namesake without effect. */
void
load_tuning(struct process *p)
{
	struct redis_tuning tuning = p->live.own_tuning;
	struct override entry;

	for (unsigned id = 0; id < TUNING_COUNT; id++) {
		const char *name = redis_tuning_row(id)->name;
		enum setting_id option;

		if (!p->settings.local_settings &&
		    overrides_find(&p->live.agreed.table, name, &entry))
			(void)redis_tuning_from_word(id, entry.value, &tuning.values[id]);
		option = tuning.values[id].is_set ? override_find(name) : SETTING_COUNT;
		if (option != SETTING_COUNT && p->live.wanted.settings.given[option])
			tuning.values[id] = (struct redis_tuning_value){0};
	}
	config_tuning_load(&p->server, &tuning);
}

/* ---------------------------------------------------------------- changes */

static bool
parse(void *process, struct slice words, char *change, char *why)
{
	struct live_settings *live = &((struct process *)process)->live;
	bool good;

	lock_take(&live->lock);
	good = override_parse(words, &live->agreed.table, change, why);
	lock_release(&live->lock);
	return good;
}

/* The checks that a start does not need: whether the running node may get from its value of ID to
 * that in NEXT. */
static bool
may_set(const struct process *p, const struct settings *next, enum setting_id id, char *why)
{
	uint32_t clients;

	if (id == SETTING_item_size_max && next->item_size_max < p->settings.item_size_max &&
	    profile_item_ceiling(next) < p->settings.item_size_max)
		return fail(why,
		    "a lower max-item-size would lose larger items at the restart; delete them, and change it in each node's options");
	if (id == SETTING_conn_limit && next->conn_limit > load_relaxed(&p->settings.conn_limit) &&
	    (clients = tune_possible_clients(&p->server, next->conn_limit)) < next->conn_limit)
		return fail(why,
		    "the limit on open files allows only %u connections; raise ulimit -n", clients);
	return true;
}

static uint64_t
memory_for_load(const struct settings *s)
{
	return peak_memory_ceiling(s, machine_memory_at_start());
}

/* A node that does not evict keeps its items under a lower limit, but must load them again. A
 * fifth of the memory is left for what the size classes waste. */
static bool
could_load_journal(const struct process *p, const struct settings *next, char *why)
{
	struct store_stats stats;
	uint64_t needed;

	if (next->data_dir == NULL || next->eviction != STORE_EVICT_NONE ||
	    memory_for_load(next) >= memory_for_load(&p->live.wanted.settings))
		return true;
	store_stats(p->store, &stats);
	needed = stats.bytes + stats.bytes / 4;
	return needed <= memory_for_load(next) ||
	    fail(why,
		"the items need a memory-limit or memory-ceiling of %llu megabytes, so the next start could not load the journal; delete some first",
		(unsigned long long)(needed >> 20) + 1);
}

static bool
suits_shared_pools(const struct process *p, const struct settings *next, char *why)
{
	struct sharing_node before, after;
	struct quota_table table;

	(void)quota_installed(p->store, &table);
	sharing_node_init(&before, &p->live.wanted.settings);
	sharing_node_init(&after, next);
	return sharing_may_become(&before, &after, &table, why);
}

static bool
suits_flash(const struct process *p, const struct settings *next, char *why)
{
	return next->eviction == p->live.wanted.settings.eviction ||
	    flash_permits_eviction(p->store, next->eviction, why);
}

static bool
accepts(const struct process *p, const struct pools_proposal *proposal,
    const struct effective *next, char *why)
{
	struct override entry;

	for (struct slice rest = slice_of_string(proposal->change);
	     overrides_next_change(&rest, &entry);) {
		const enum setting_id id = named_option_find(entry.name);

		if (entry.value[0] == '\0' || is_tuning_name(entry.name))
			continue;
		if (id == SETTING_COUNT)
			return fail(
			    why, "this release has no setting %s; upgrade the node", entry.name);
		if (next->problem[id] != NULL)
			return fail(why, "%s %s: %s", entry.name, entry.value, next->problem[id]);
		if (next->is_overridden[id] && !may_set(p, &next->settings, id, why))
			return false;
	}
	return keeps_overrides(&p->live.wanted, next, why) &&
	    could_load_journal(p, &next->settings, why) &&
	    suits_shared_pools(p, &next->settings, why) && suits_flash(p, &next->settings, why);
}

static bool
check(
    void *process, const struct pools_proposal *proposal, const struct overrides *table, char *why)
{
	struct process *p = process;
	struct effective next;
	bool good;

	if (p->settings.local_settings)
		return true;
	lock_take(&p->live.lock);
	good = effective_init(&next, &p->live.own, table) ? accepts(p, proposal, &next, why)
							  : fail(why, "out of memory");
	lock_release(&p->live.lock);
	effective_fini(&next);
	return good;
}

/* ---------------------------------------------------------------- settings list */

/* A value can be a list that was written on several lines. */
static void
add_field(struct buffer *reply, const char *name, const char *field, const char *value)
{
	size_t begin;

	if (value == NULL)
		return;
	buffer_printf(reply, "STAT %s:%s ", name, field);
	begin = reply->len;
	buffer_append(reply, slice_of_string(value));
	for (size_t i = begin; i < reply->len; i++)
		if (reply->data[i] == '\r' || reply->data[i] == '\n')
			reply->data[i] = ' ';
	buffer_append(reply, SLICE_LITERAL("\r\n"));
}

static bool
was_changed_by_command(const struct process *p, enum setting_id id, const char *value)
{
	char expected[SETTINGS_ERROR_MAX];

	if (id == SETTING_notify_keyspace_events)
		return notify_flags(&p->server) != notify_flags_of(&p->live.expected);
	return !settings_is_string(id) && override_refusal(id) == NULL &&
	    strcmp(value, settings_spell(&p->live.expected, id, expected)) != 0;
}

static void
add_cluster_fields(const struct process *p, enum setting_id id, struct buffer *reply)
{
	const struct live_settings *live = &p->live;
	const char *name = settings_row(id)->name;
	char buffer[SETTINGS_ERROR_MAX];
	struct override entry;

	if (!overrides_find(&live->agreed.table, name, &entry))
		return;
	add_field(reply, name, "cluster", entry.value);
	add_field(reply, name, "ignored", live->wanted.problem[id]);
	if (!live->wanted.is_overridden[id] && live->wanted.problem[id] == NULL)
		add_field(reply, name, "exempt", "yes");
	if (live->wanted.is_overridden[id] && live->own_origin[id] != NULL) {
		add_field(reply, name, "own", settings_spell(&live->own, id, buffer));
		add_field(reply, name, "own_origin", live->own_origin[id]);
	}
}

/* With the lock. -M is another way to set the policy. */
static const char *
origin_of(const struct live_settings *live, enum setting_id id, const char *value)
{
	if (id == SETTING_eviction && live->origin[id] == NULL && strcmp(value, "noeviction") == 0)
		return live->origin[SETTING_evictions];
	return live->origin[id];
}

static void
add_setting(struct process *p, enum setting_id id, struct buffer *reply)
{
	struct live_settings *live = &p->live;
	const char *name = settings_row(id)->name;
	char buffer[QUOTA_TABLE_TEXT_SIZE];
	const char *value =
	    stats_spell_option(&p->server, id, buffer); /* takes the lock of pools */

	lock_take(&live->lock);
	add_field(reply, name, "value", value);
	add_field(reply, name, "origin",
	    was_changed_by_command(p, id, value) ? "a command" : origin_of(live, id, value));
	if (override_refusal(id) == NULL)
		add_field(reply, name, "change", takes_effect_at_once(id) ? "live" : "restart");
	if (settings_is_size(id))
		add_field(reply, name, "unit", settings_row(id)->unit);
	if (needs_restart(p, id))
		add_field(
		    reply, name, "pending", settings_spell(&live->wanted.settings, id, buffer));
	if (id == SETTING_memory_limit && needs_restart(p, id) &&
	    live->wanted.settings.memory_limit > store_limit_max(p->store))
		add_field(reply, name, "pending_reason",
		    tune_memory_refusal(&p->server, live->wanted.settings.memory_limit, buffer));
	add_cluster_fields(p, id, reply);
	lock_release(&live->lock);
}

/* Tuning directives and settings of a later release are listed if no name is given, or their
 * own. */
static bool
add_unknown(struct live_settings *live, struct slice words, struct buffer *reply)
{
	struct override entry;
	bool is_named = false;

	lock_take(&live->lock);
	for (struct slice rest = overrides_text(&live->agreed.table);
	     overrides_next(&rest, &entry);) {
		if (named_option_find(entry.name) != SETTING_COUNT ||
		    (words.len > 0 && !slice_is(words, entry.name)))
			continue;
		is_named = words.len > 0;
		add_field(reply, entry.name, "cluster", entry.value);
		if (is_tuning_name(entry.name)) {
			add_field(reply, entry.name, "value", entry.value);
			add_field(reply, entry.name, "origin", "CONFIG REWRITE");
		} else {
			add_field(reply, entry.name, "ignored", "this release has no such setting");
		}
	}
	lock_release(&live->lock);
	return is_named;
}

static bool
list(void *process, struct slice words, struct buffer *reply, char *why)
{
	struct process *p = process;
	bool selected[SETTING_COUNT];

	while (slice_take_prefix(&words, " "))
		continue;
	if (add_unknown(&p->live, words, reply))
		return true;
	if (!override_select(words, selected, why))
		return false;
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (selected[id])
			add_setting(p, id, reply);
	return true;
}

/* ---------------------------------------------------------------- CONFIG REWRITE */

static void
append_unsaved(void *process, struct buffer *change)
{
	struct process *p = process;
	char buffer[QUOTA_TABLE_TEXT_SIZE];

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		const char *value;

		if (override_refusal(id) != NULL)
			continue;
		value = stats_spell_option(&p->server, id, buffer);
		if (id == SETTING_notify_keyspace_events && notify_flags(&p->server) == 0)
			value = "\"\"";
		lock_take(&p->live.lock);
		if (was_changed_by_command(p, id, value))
			buffer_printf(change, "%s%s=%s", change->len > 0 ? " " : "",
			    settings_row(id)->name, value);
		lock_release(&p->live.lock);
	}
}

struct overrides_hooks
overrides_hooks_of(struct process *p)
{
	return (struct overrides_hooks){parse, check, apply_overrides, list, append_unsaved, p};
}

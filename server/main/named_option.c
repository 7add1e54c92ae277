/* server/main/named_option.c: see named_option.h. */
#include "server/main/named_option.h"

#include <string.h>
#include <strings.h>

#include "base/config_line.h"
#include "base/number.h"
#include "server/main/options.h"
#include "server/main/value.h"
#include "server/settings/settings_error.h"

enum setting_id
named_option_find(const char *name)
{
	unsigned id = 0;

	while (id < SETTING_COUNT &&
	    (settings_row(id)->name == NULL || !closest_same_name(settings_row(id)->name, name)))
		id++;
	return id;
}

/* Finds the option name that is closest to WORD. */
static void
named_option_closest(struct closest *c, const char *word)
{
	closest_init(c, word);
	for (unsigned id = 0; id < SETTING_COUNT; id++)
		if (settings_row(id)->name != NULL)
			closest_offer(c, settings_row(id)->name);
}

/* Returns the option that does the job of NAME in redis.conf, or NULL. */
static const char *
redis_counterpart(const char *name)
{
	static const struct {
		const char *name;
		enum setting_id id;
	} rows[] = {
	    {"aclfile", SETTING_users},
	    {"appendfsync", SETTING_sync},
	    {"appendonly", SETTING_data_dir},
	    {"bind", SETTING_listen},
	    {"dir", SETTING_data_dir},
	    {"loglevel", SETTING_verbosity},
	    {"maxclients", SETTING_conn_limit},
	    {"maxmemory", SETTING_memory_limit},
	    {"maxmemory-policy", SETTING_eviction},
	    {"requirepass", SETTING_users},
	    {"timeout", SETTING_idle_timeout},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (closest_same_name(name, rows[i].name))
			return settings_row(rows[i].id)->name;
	return NULL;
}

static bool
is_redis_directive(const char *name)
{
	static const char *const names[] = {
#define DIRECTIVE(symbol, text, ...) text,
#include "server/main/redis_conf/tbl/directives.h"
	};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (closest_same_name(name, names[i]))
			return true;
	return false;
}

bool
named_option_unknown(const char *name, char *error)
{
	const char *counterpart = redis_counterpart(name);
	struct closest c;

	if (counterpart != NULL)
		return fail(error,
		    "\"%.40s\" is a Redis option; see \"%s\" in ringcached --help, or use --redis-conf",
		    name, counterpart);
	named_option_closest(&c, name);
	if (closest_same_name(name, "include"))
		return fail(error, "include works only in a file, as \"include PATH\"");
	closest_offer(&c, "include");
	if (is_redis_directive(name))
		return fail(error,
		    "\"%.40s\" is a Redis option; use --redis-conf for a file of Redis. The closest name is \"%s\"",
		    name, c.name);
	if (closest_is_near(&c))
		return fail(error, "unknown option \"%.40s\"; did you mean \"%s\"?", name, c.name);
	return fail(error,
	    "unknown option \"%.40s\"; the closest name is \"%s\", and ringcached --help lists all",
	    name, c.name);
}

static bool
set_verbosity(struct settings *s, const char *value, char *error)
{
	const uint32_t most = (uint32_t)settings_row(SETTING_verbosity)->max;
	uint32_t level;
	bool on;

	if (config_parse_bool(value, &on))
		level = on;
	else if (!number_parse_u32(slice_of_string(value), &level) || level > most)
		return fail(
		    error, "verbose requires a level from 0 to %u, not \"%.100s\"", most, value);
	s->verbosity = level;
	s->given[SETTING_verbosity] = true;
	return true;
}

static bool
set_flag(struct settings *s, enum setting_id id, const char *value, bool negated, char *error)
{
	const struct setting_row *row = settings_row(id);
	bool on = true;

	if (value != NULL && !config_parse_bool(value, &on))
		return fail(error, "%s requires yes or no, not \"%.100s\"", row->name, value);
	if (on != negated)
		return settings_set(s, id, NULL, error);
	if (id == SETTING_verbosity)
		return set_verbosity(s, "0", error);
	if (row->place != PLACE_OPTION)
		return settings_unset(s, id, error);
	/* memcached's options have no negative form, so "no" restores the default. */
	*((bool *)((char *)s + row->offset)) = !settings_flag_on(id);
	s->given[id] = true;
	return true;
}

static bool
set_known(struct settings *s, enum setting_id id, char *value, bool negated, char *error)
{
	const char *name = settings_row(id)->name;

	if (value != NULL && !settings_is_string(id) && id != SETTING_prefix_delimiter)
		value[strcspn(value, "#")] = '\0';
	if (value != NULL && (settings_is_flag(id) || id == SETTING_cluster_id))
		value = value_trim(value);
	if (id == SETTING_verbosity && value != NULL && !negated)
		return set_verbosity(s, value, error);
	if (settings_is_flag(id))
		return set_flag(s, id, value, negated, error);
	if (negated)
		return value == NULL ? settings_unset(s, id, error)
				     : fail(error, "no-%s does not accept a value", name);
	if (value == NULL && id != SETTING_slab_automove)
		return fail(error, "%s requires a value", name);
	return options_set_value(s, id, value, error) == 0;
}

bool
named_option_set(struct settings *s, const char *name, char *value, char *error)
{
	enum setting_id id = named_option_find(name);
	const bool negated = id == SETTING_COUNT &&
	    (strncasecmp(name, "no-", 3) == 0 || strncasecmp(name, "no_", 3) == 0);

	if (closest_same_name(name, "extended"))
		return value != NULL ? options_set_extended(s, value, error) == 0
				     : fail(error, "extended requires a value");
	if (negated)
		id = named_option_find(name + 3);
	if (id == SETTING_COUNT)
		return named_option_unknown(name + (negated ? 3 : 0), error);
	return set_known(s, id, value, negated, error);
}

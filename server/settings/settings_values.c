/* server/settings/settings_values.c: copies, compares and spells the values of settings, for the
 * configuration file and `stats config`. See settings.h. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/atomics.h"
#include "base/quantity.h"
#include "server/settings/settings.h"

static const void *
field_of(const struct settings *s, enum setting_id id)
{
	return (const char *)s + settings_row(id)->offset;
}

const char *
settings_string(const struct settings *s, enum setting_id id)
{
	return settings_is_string(id) ? *(char *const *)field_of(s, id) : NULL;
}

bool
settings_equal(const struct settings *a, const struct settings *b, enum setting_id id)
{
	const char *x = settings_string(a, id), *y = settings_string(b, id);

	if (x != NULL && y != NULL)
		return strcmp(x, y) == 0;
	return memcmp(field_of(a, id), field_of(b, id), settings_row(id)->size) == 0;
}

static bool
copy_string(char **field, const char *text)
{
	char *copy = text != NULL ? strdup(text) : NULL;

	if (text != NULL && copy == NULL)
		return false;
	free(*field);
	*field = copy;
	return true;
}

bool
settings_copy(struct settings *to, const struct settings *from, enum setting_id id)
{
	const struct setting_row *row = settings_row(id);
	void *field = (char *)to + row->offset;
	union {
		uint8_t u8;
		uint32_t u32;
		uint64_t u64;
	} value = {0};

	if (settings_is_string(id))
		return copy_string(field, settings_string(from, id));
	memcpy(&value, field_of(from, id), row->size);
	if (row->size == sizeof(uint8_t))
		store_relaxed((uint8_t *)field, value.u8);
	else if (row->size == sizeof(uint32_t))
		store_relaxed((uint32_t *)field, value.u32);
	else if (settings_is_size(id))
		store_relaxed((uint64_t *)field, value.u64);
	else
		memcpy(field, &value, sizeof(value));
	return true;
}

bool
settings_copy_all(struct settings *to, const struct settings *from)
{
	bool good = true;

	for (unsigned id = 0; id < SETTING_COUNT && good; id++)
		good = settings_copy(to, from, id);
	memcpy(to->given, from->given, sizeof(to->given));
	return good;
}

bool
settings_is_action(enum setting_id id)
{
	return id == SETTING_help || id == SETTING_license || id == SETTING_version ||
	    id == SETTING_check_config;
}

static const char *
spell_size(uint64_t bytes, const char *unit, char *buffer)
{
	const uint64_t per_unit = quantity_unit_bytes(unit);

	if (bytes % per_unit == 0)
		(void)snprintf(buffer, SETTINGS_ERROR_MAX, "%" PRIu64, bytes / per_unit);
	else
		(void)snprintf(buffer, SETTINGS_ERROR_MAX, "%" PRIu64 "b", bytes);
	return buffer;
}

/* A URL with '@' may contain a password, and key prefixes need the dump permission. */
static const char *
spell_string(const char *text, enum setting_id id)
{
	if (text == NULL)
		return "NULL";
	if ((id == SETTING_authority && strchr(text, '@') != NULL) || id == SETTING_audit_keys)
		return "(hidden)";
	return text[0] != '\0' ? text : "\"\"";
}

const char *
settings_spell(const struct settings *s, enum setting_id id, char *buffer)
{
	const struct setting_row *row = settings_row(id);

	if (settings_is_string(id))
		return spell_string(settings_string(s, id), id);
	if (settings_is_flag(id) && id != SETTING_verbosity)
		return load_relaxed((const bool *)field_of(s, id)) == settings_flag_on(id) ? "yes"
											   : "no";
	if (settings_is_size(id))
		return spell_size(
		    load_relaxed((const uint64_t *)field_of(s, id)), row->unit, buffer);
	return settings_text(s, id, buffer);
}

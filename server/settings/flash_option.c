/* server/settings/flash_option.c: see flash_option.h. */
#include "server/settings/flash_option.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/quantity.h"
#include "base/text_file.h"
#include "proto/resp/table.h"
#include "server/settings/flash_pools.h"

#define SIZE_LEAST (UINT64_C(16) << 20)
#define SIZE_MOST  (UINT64_C(1) << 50)

static enum flash_verdict
refuse(char *reason, const char *why)
{
	(void)snprintf(reason, SETTINGS_ERROR_MAX, "%s", why);
	return FLASH_REFUSED;
}

/* ---------------------------------------------------------------- FILE:SIZE */

/* A size needs a unit, as in memcached: 64 could mean megabytes or gigabytes. */
static enum flash_verdict
take_file(struct flash_option *o, struct slice path, struct slice size, char *reason)
{
	path = text_trimmed(path);
	size = text_trimmed(size);
	if (path.len == 0 || size.len == 0 || !isalpha((unsigned char)size.ptr[size.len - 1]) ||
	    !quantity_parse(size, "bytes", "bytes", &o->size))
		return refuse(
		    reason, "expected a file and a size with a unit, such as /ssd/cache:100g");
	if (path.len >= sizeof(o->path))
		return refuse(reason, "the path is too long");
	if (o->size < SIZE_LEAST || o->size > SIZE_MOST)
		return refuse(reason, "the size must be between 16m and 1024t");
	*(char *)mempcpy(o->path, path.ptr, path.len) = '\0';
	return FLASH_WANTED;
}

static enum flash_verdict
parse_flash(struct flash_option *o, const char *text, char *reason)
{
	const char *colon = strrchr(text, ':');

	if (colon == NULL)
		return take_file(o, slice_of_string(text), SLICE_LITERAL(""), reason);
	return take_file(
	    o, slice_of(text, (size_t)(colon - text)), slice_of_string(colon + 1), reason);
}

/* FILE:SIZE[:BUCKET], and further such files after a comma. */
static enum flash_verdict
parse_ext_path(struct flash_option *o, const char *text, char *reason)
{
	struct slice all = slice_of_string(text), first = slice_take_until(&all, ',');
	const struct slice path = slice_take_until(&first, ':');

	return take_file(o, path, slice_take_until(&first, ':'), reason);
}

/* ---------------------------------------------------------------- other options */

static bool
has_evicting_pool(const struct settings *s)
{
	struct quota_table table;

	settings_pools(s, &table);
	for (const struct quota_pool *p = table.pools; p < table.pools + table.count; p++)
		if (flash_pool_is_eligible(p, s->eviction))
			return true;
	return false;
}

static const char *
conflict_of(const struct settings *s)
{
	if (s->sidecar)
		return "a sidecar stores no items; set it on the nodes";
	if (s->durable)
		return "it cannot be used with --durable, because a fault of the flash disk costs items. "
		       "With --profile=redis and --data-dir, add --durable=no";
	if (s->sync == JOURNAL_SYNC_ALWAYS)
		return "it cannot be used with --sync=always, because a crash can cost the last values "
		       "that moved to flash";
	if (!has_evicting_pool(s))
		return "only pools that may evict any item use flash, and there is none. Choose such a "
		       "policy, for example with --eviction=s3fifo, and remove -M or flash=no";
	return NULL;
}

enum flash_verdict
flash_option_of(const struct settings *s, struct flash_option *o, char *reason)
{
	const struct setting_row *least = settings_row(SETTING_flash_min);
	enum flash_verdict verdict;

	o->is_ext_path = s->flash == NULL;
	o->value_min = (uint32_t)s->flash_min;
	if (o->is_ext_path ? s->ext_path == NULL
			   : resp_word_is(text_trimmed(slice_of_string(s->flash)), "off"))
		return FLASH_NOT_WANTED;
	if (o->is_ext_path && s->given[SETTING_ext_item_size] && !s->given[SETTING_flash_min])
		o->value_min =
		    MIN(MAX(s->ext_item_size, (uint32_t)least->min), (uint32_t)least->max);
	verdict = o->is_ext_path ? parse_ext_path(o, s->ext_path, reason)
				 : parse_flash(o, s->flash, reason);
	return verdict == FLASH_WANTED && conflict_of(s) != NULL ? refuse(reason, conflict_of(s))
								 : verdict;
}

bool
flash_option_check(const struct settings *s, char *error)
{
	char reason[SETTINGS_ERROR_MAX];
	struct flash_option o;

	if (s->flash == NULL && s->ext_path == NULL &&
	    (s->given[SETTING_flash_min] || s->given[SETTING_flash_write_rate])) {
		(void)snprintf(error, SETTINGS_ERROR_MAX, "--flash-%s requires --flash=FILE:SIZE",
		    s->given[SETTING_flash_min] ? "min" : "write-rate");
		return false;
	}
	if (flash_option_of(s, &o, reason) != FLASH_REFUSED || o.is_ext_path)
		return true;
	(void)snprintf(error, SETTINGS_ERROR_MAX, "--flash: %.*s", SETTINGS_ERROR_MAX - 16, reason);
	return false;
}

/* server/settings/flash_option.c: see flash_option.h. */
#include "server/settings/flash_option.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/buffer.h"
#include "base/quantity.h"
#include "base/text_file.h"
#include "proto/resp/table.h"
#include "server/settings/flash_pools.h"

#define SIZE_LEAST (UINT64_C(16) << 20)
#define SIZE_MOST  (UINT64_C(1) << 50)

/* Of memcached: the default of -f; an item's header and the rounding of its class; and a size below
 * that of any item in the last class. */
#define EXT_FACTOR     1.25
#define EXT_OVERHEAD   72u
#define EXT_LAST_CLASS (256u << 10)

#define EXT_VALUE_MIN 32u /* a smaller value needs hardly more memory than its stub */

static enum flash_verdict
refuse(char *reason, const char *why)
{
	(void)snprintf(reason, SETTINGS_ERROR_MAX, "%s", why);
	return FLASH_REFUSED;
}

/* ---------------------------------------------------------------- FILE:SIZE */

/* A size needs a unit, as in memcached: 64 could mean megabytes or gigabytes. */
static bool
parse_size(struct slice text, uint64_t *size)
{
	text = text_trimmed(text);
	return text.len > 0 && isalpha((unsigned char)text.ptr[text.len - 1]) &&
	    quantity_parse(text, "bytes", "bytes", size);
}

/* Returns the text behind the last colon of *ENTRY, and leaves the text before it. */
static struct slice
cut_size(struct slice *entry)
{
	const char *colon = memrchr(entry->ptr, ':', entry->len), *end = entry->ptr + entry->len;

	if (colon == NULL)
		return SLICE_LITERAL("");
	entry->len = (size_t)(colon - entry->ptr);
	return slice_of(colon + 1, (size_t)(end - colon - 1));
}

struct slice
flash_list_next(struct slice *list, bool is_ext_path)
{
	struct slice entry = slice_take_until(list, ','), part = entry;
	uint64_t size;

	while (!is_ext_path && list->len > 0 && !parse_size(cut_size(&part), &size)) {
		part = slice_take_until(list, ',');
		entry.len = (size_t)(part.ptr + part.len - entry.ptr);
	}
	return text_trimmed(entry);
}

bool
flash_list_resolve(char **list, bool is_ext_path, const char *base)
{
	const char *slash = strrchr(base, '/');
	const struct slice directory =
	    slice_of(base, slash != NULL ? (size_t)(slash + 1 - base) : 0);
	struct buffer resolved = {0};

	if (*list == NULL || strchr(*list, ':') == NULL)
		return true;
	for (struct slice rest = slice_of_string(*list); rest.len > 0;) {
		const struct slice entry = flash_list_next(&rest, is_ext_path);

		if (entry.len > 0 && entry.ptr[0] != '/' && entry.ptr[0] != ':')
			buffer_append(&resolved, directory);
		buffer_append(&resolved, entry);
		buffer_append(&resolved, slice_of(rest.len > 0 ? "," : "", 1));
	}
	if (resolved.failed) {
		buffer_fini(&resolved);
		return false;
	}
	free(*list);
	*list = resolved.data;
	return true;
}

/* ext_path has FILE:SIZE[:BUCKET]. Every file takes every value, whatever its bucket. */
static struct flash_entry
parse_entry(struct slice text, bool is_ext_path)
{
	struct flash_entry e = {.path = is_ext_path ? slice_take_until(&text, ':') : text};
	const struct slice size = is_ext_path ? slice_take_until(&text, ':') : cut_size(&e.path);

	e.path = text_trimmed(e.path);
	if (e.path.len == 0 || !parse_size(size, &e.size))
		e.refusal = "expected a file and a size with a unit, such as /ssd/cache:100g";
	else if (e.path.len >= PATH_MAX)
		e.refusal = "the path is too long";
	else if (e.size < SIZE_LEAST || e.size > SIZE_MOST)
		e.refusal = "the size must be between 16m and 1024t";
	return e;
}

/* A comma in a path that follows a colon or precedes a slash is more likely to end a file whose size is
 * wrong or missing. */
static bool
hides_file(struct slice path)
{
	for (size_t i = 0; i < path.len; i++) {
		const struct slice rest =
		    text_trimmed(slice_of(path.ptr + i + 1, path.len - i - 1));

		if (path.ptr[i] != ',')
			continue;
		if (memchr(path.ptr, ':', i) != NULL || (rest.len > 0 && rest.ptr[0] == '/'))
			return true;
	}
	return false;
}

static enum flash_verdict
parse_list(struct flash_option *o, const char *text, char *reason)
{
	struct slice rest = text_trimmed(slice_of_string(text));
	const struct flash_entry *bad = NULL;
	unsigned good = 0;

	o->count = 0;
	do {
		struct flash_entry *e = &o->files[o->count++];

		*e = parse_entry(flash_list_next(&rest, o->is_ext_path), o->is_ext_path);
		if (hides_file(e->path))
			e->refusal =
			    "expected a size with a unit for each file, such as /a/cache:100g,/b/cache:100g";
		good += e->refusal == NULL;
		bad = bad == NULL && e->refusal != NULL ? e : bad;
	} while (rest.len > 0 && o->count < FLASH_FILES_MAX);
	o->has_more = rest.len > 0;
	if (o->has_more && !o->is_ext_path)
		return refuse(reason, "a node has at most 32 files");
	if (bad == NULL || (o->is_ext_path && good > 0))
		return FLASH_WANTED;
	if (o->count == 1)
		return refuse(reason, bad->refusal);
	(void)snprintf(reason, SETTINGS_ERROR_MAX, "file %u: %s", (unsigned)(bad - o->files) + 1,
	    bad->refusal);
	return FLASH_REFUSED;
}

/* extstore moves every item of the slab class of ext_item_size, and counts the key and a header. */
static uint32_t
ext_item_min(const struct settings *s)
{
	const double factor = s->given[SETTING_growth_factor] ? s->growth_factor : EXT_FACTOR;
	const uint32_t size = (uint32_t)(s->ext_item_size / factor);

	return size > EXT_OVERHEAD ? MIN(size - EXT_OVERHEAD, EXT_LAST_CLASS) : 1;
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
	enum flash_verdict verdict;

	o->is_ext_path = s->flash == NULL;
	o->value_min = (uint32_t)s->flash_min;
	o->item_min = 0;
	if (o->is_ext_path ? s->ext_path == NULL
			   : resp_word_is(text_trimmed(slice_of_string(s->flash)), "off"))
		return FLASH_NOT_WANTED;
	if (o->is_ext_path && !s->given[SETTING_flash_min]) {
		o->value_min = EXT_VALUE_MIN;
		o->item_min = ext_item_min(s);
	}
	verdict = parse_list(o, o->is_ext_path ? s->ext_path : s->flash, reason);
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

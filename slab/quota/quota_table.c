/* slab/quota/quota_table.c: see quota_table.h. The values of settings are in quota_setting.c. */
#include "slab/quota/quota_table.h"

#include <ctype.h>
#include <stdarg.h>
#include <strings.h>

#include "slab/page_size.h"
#include "slab/quota/slot.h"

#define MEGABYTE   1048576.0
#define QUOTED_MAX 40u /* bytes of the user's text that a message repeats */
#define QUOTED(s)  (int)((s).len < QUOTED_MAX ? (s).len : QUOTED_MAX), (s).len > 0 ? (s).ptr : ""

__attribute__((format(printf, 2, 3))) static bool
refuse(char error[QUOTA_ERROR_SIZE], const char *format, ...)
{
	va_list args;

	va_start(args, format);
	(void)vsnprintf(error, QUOTA_ERROR_SIZE, format, args);
	va_end(args);
	for (char *c = error; *c != '\0'; c++) {
		if (*c < ' ' || *c > '~')
			*c = '?';
	}
	return false;
}

void
quota_table_init(struct quota_table *t)
{
	*t = (struct quota_table){.count = 1, .pools = {{.name = QUOTA_DEFAULT_NAME}}};
}

static bool
has_settings(const struct quota_pool *p)
{
	char text[QUOTA_POOL_TEXT_SIZE];

	return quota_pool_print(p, text) > strlen(p->name);
}

bool
quota_table_is_empty(const struct quota_table *t)
{
	return t->count == 1 && !has_settings(&t->pools[0]);
}

const struct quota_pool *
quota_table_find(const struct quota_table *t, struct slice name)
{
	for (unsigned i = 0; i < t->count; i++) {
		if (slice_is(name, t->pools[i].name))
			return &t->pools[i];
	}
	return NULL;
}

/* The rules */

static uint64_t
bytes_of(struct quota_amount a, uint64_t limit)
{
	return a.bytes + limit / 100 * a.percent + limit % 100 * a.percent / 100;
}

uint64_t
quota_pool_min(const struct quota_pool *p, uint64_t limit)
{
	return bytes_of(p->min, limit);
}

static bool
has_max(const struct quota_pool *p)
{
	return p->max.bytes > 0 || p->max.percent > 0;
}

uint64_t
quota_pool_max(const struct quota_pool *p, uint64_t limit)
{
	uint64_t bytes = bytes_of(p->max, limit);

	return has_max(p) && bytes < limit ? bytes : limit;
}

bool
quota_name_check(struct slice name, char error[QUOTA_ERROR_SIZE])
{
	bool is_valid = name.len > 0 && name.len <= QUOTA_NAME_MAX;

	for (size_t i = 0; is_valid && i < name.len; i++) {
		unsigned char c = (unsigned char)name.ptr[i];

		is_valid = (c < 0x80 && isalnum(c)) || c == '_' || (c == '-' && i > 0);
	}
	return is_valid ||
	    refuse(error,
		"expected a pool name of 1 to %u letters, digits, '_' or '-', but found \"%.*s\"",
		QUOTA_NAME_MAX, QUOTED(name));
}

static bool
check_prefix(const struct quota_table *t, const struct quota_pool *p, char *error)
{
	char prefix[QUOTA_VALUE_SIZE];

	if (p == t->pools && p->prefix_len > 0)
		return refuse(error, "pool default cannot have a prefix: it holds all other keys");
	if (p != t->pools && p->prefix_len == 0)
		return refuse(error, "pool %s needs a prefix", p->name);
	for (const struct quota_pool *other = t->pools; other < p; other++) {
		if (!slice_equal(slice_of(p->prefix, p->prefix_len),
			slice_of(other->prefix, other->prefix_len)))
			continue;
		(void)quota_setting_print(p, QUOTA_SETTING_PREFIX, prefix);
		return refuse(error, "pools %s and %s cannot have the same prefix \"%s\"",
		    other->name, p->name, prefix);
	}
	return true;
}

/* A follower flushes by prefix, which would also hit a pool with a longer one. */
static bool
check_followed(const struct quota_table *t, const struct quota_pool *p, char *error)
{
	for (const struct quota_pool *other = t->pools; other < t->pools + t->count; other++)
		if (other->prefix_len > p->prefix_len &&
		    memcmp(other->prefix, p->prefix, p->prefix_len) == 0)
			return refuse(error,
			    "pool %s cannot follow a region, because %s the keys of pool %s, and a flush would hit both",
			    p->name, p == t->pools ? "it surrounds" : "its prefix contains",
			    other->name);
	return p->max_stale != 0 ||
	    refuse(error,
		"pool %s: follow requires max-stale, such as 60s, or off; while a followed region is unreachable, the pool is flushed that often",
		p->name);
}

static bool
check_sharing(const struct quota_table *t, const struct quota_pool *p, char *error)
{
	if (p->share == QUOTA_SHARE_NONE && (p->follows > 0 || p->max_stale != 0))
		return refuse(error, "pool %s: %s requires share=deletes or share=values", p->name,
		    p->follows > 0 ? "follow" : "max-stale");
	if (p->redelete != 0 && p->share != QUOTA_SHARE_DELETES)
		return refuse(error,
		    "pool %s: redelete requires share=deletes; redelete=off clears it", p->name);
	return p->follows == 0 || check_followed(t, p, error);
}

static bool
check(const struct quota_table *t, char *error)
{
	unsigned percent = 0;

	for (const struct quota_pool *p = t->pools; p < t->pools + t->count; p++) {
		if (!check_prefix(t, p, error) || !check_sharing(t, p, error))
			return false;
		if ((p->max.percent > 0 && p->min.percent > p->max.percent) ||
		    (p->max.bytes > 0 && p->min.bytes > p->max.bytes))
			return refuse(error, "pool %s: min is above max", p->name);
		percent += p->min.percent;
	}
	return percent <= 100 ||
	    refuse(error, "the minimums of all pools add up to %u%%, more than 100%%", percent);
}

bool
quota_pool_fits(
    const struct quota_pool *p, uint64_t limit, uint64_t smallest, char error[QUOTA_ERROR_SIZE])
{
	const uint64_t max = quota_pool_max(p, limit);

	if (has_max(p) && max < smallest)
		return refuse(error,
		    "pool %s: max is too small: %.2f MB of %.0f MB, but a pool needs at least %g MB",
		    p->name, (double)max / MEGABYTE, (double)limit / MEGABYTE,
		    (double)smallest / MEGABYTE);
	if (has_max(p) && quota_pool_min(p, limit) > bytes_of(p->max, limit))
		return refuse(error, "pool %s: min is above max with %.0f MB of memory", p->name,
		    (double)limit / MEGABYTE);
	return true;
}

uint64_t
quota_minimums(const struct quota_table *t, uint64_t limit)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < t->count; i++)
		sum += quota_pool_min(&t->pools[i], limit);
	return sum;
}

bool
quota_minimums_fit(const struct quota_table *t, uint64_t limit, char error[QUOTA_ERROR_SIZE])
{
	const uint64_t sum = quota_minimums(t, limit);

	return sum <= limit ||
	    refuse(error, "the minimums of all pools add up to %.1f MB, more than 100%% of %.0f MB",
		(double)sum / MEGABYTE, (double)limit / MEGABYTE);
}

bool
quota_table_fits(const struct quota_table *t, uint64_t limit, char error[QUOTA_ERROR_SIZE])
{
	const uint64_t pages = (uint64_t)QUOTA_PAGES_LEAST << page_shift_for(limit);
	const uint64_t smallest = pages > QUOTA_SMALLEST_MAX ? pages : QUOTA_SMALLEST_MAX;

	for (unsigned i = 0; i < t->count; i++) {
		if (!quota_pool_fits(&t->pools[i], limit, smallest, error))
			return false;
	}
	return quota_minimums_fit(t, limit, error);
}

/* Parsing */

static bool
is_separator(char c)
{
	return c == ',' || byte_is_space(c);
}

static bool
has_word(struct slice *text)
{
	while (text->len > 0 && is_separator(*text->ptr))
		slice_advance(text, 1);
	return text->len > 0;
}

static struct slice
take_word(struct slice *text)
{
	struct slice word = SLICE_LITERAL("");

	if (!has_word(text))
		return word;
	word.ptr = text->ptr;
	while (word.len < text->len && !is_separator(word.ptr[word.len]))
		word.len++;
	slice_advance(text, word.len);
	return word;
}

/* VALUE is not empty. A stray quote or a wildcard would make a prefix that matches no key. */
static bool
apply_value(struct quota_pool *p, enum quota_setting setting, struct slice value, char *error)
{
	if (*value.ptr == '"' || *value.ptr == '\'') {
		if (value.len < 2 || value.ptr[value.len - 1] != *value.ptr)
			return refuse(error,
			    "pool %s: %s lacks its closing quote; in a prefix, write a space as %%20 "
			    "and a comma as %%2C",
			    p->name, quota_setting_name(setting));
		value = slice_of(value.ptr + 1, value.len - 2);
	}
	if (setting == QUOTA_SETTING_PREFIX && value.len > 0 && value.ptr[value.len - 1] == '*')
		return refuse(
		    error, "pool %s: a prefix is not a pattern; leave out the *", p->name);
	return quota_setting_parse(p, setting, value, error);
}

/* WORD is NAME=VALUE, or --NAME=VALUE as it is written for ringctl. */
static bool
apply_word(struct quota_pool *p, struct slice word, char *error)
{
	struct slice name;

	(void)slice_take_prefix(&word, "--");
	name = slice_take_until(&word, '=');
	for (enum quota_setting s = 0; s < QUOTA_SETTING_COUNT; s++) {
		const char *known = quota_setting_name(s);

		if (name.len != strlen(known) || strncasecmp(name.ptr, known, name.len) != 0)
			continue;
		if (word.len == 0)
			return refuse(
			    error, "pool %s: expected %s=VALUE, without spaces", p->name, known);
		return apply_value(p, s, word, error);
	}
#define SETTING(symbol, name, expected) " " name
	return refuse(error,
	    "pool %s: unknown setting \"%.*s\"; the settings are:" QUOTA_SETTINGS(SETTING), p->name,
	    QUOTED(name));
#undef SETTING
}

/* Returns NULL if T is full. */
static struct quota_pool *
find_or_add(struct quota_table *t, struct slice name)
{
	const struct quota_pool *found = quota_table_find(t, name);
	struct quota_pool added = {0};
	unsigned i;

	if (found != NULL)
		return &t->pools[found - t->pools];
	if (t->count == QUOTA_POOLS_MAX)
		return NULL;
	memcpy(added.name, name.ptr, name.len);
	for (i = t->count++; i > 1 && strcmp(t->pools[i - 1].name, added.name) > 0; i--)
		t->pools[i] = t->pools[i - 1];
	t->pools[i] = added;
	return &t->pools[i];
}

static bool
apply_pool(struct quota_table *t, struct slice text, char *error)
{
	struct slice name = take_word(&text);
	struct quota_pool *p;

	if (!quota_name_check(name, error))
		return false;
	p = find_or_add(t, name);
	if (p == NULL)
		return refuse(error, "cannot add pool %.*s: the limit is %u pools beside default",
		    QUOTED(name), QUOTA_NAMED_MAX);
	for (struct slice word, last = SLICE_LITERAL(""); has_word(&text); last = word) {
		word = take_word(&text);
		if (apply_word(p, word, error))
			continue;
		if (slice_has_prefix(last, "follow=") && memchr(word.ptr, '=', word.len) == NULL)
			(void)refuse(error,
			    "pool %s: expected NAME=VALUE, not \"%.*s\"; join several regions as in follow=east+south",
			    p->name, QUOTED(word));
		return false;
	}
	return true;
}

bool
quota_table_set(struct quota_table *t, struct slice text, char error[QUOTA_ERROR_SIZE])
{
	struct quota_table changed = *t;

	if (text.len > 0 && memchr(text.ptr, ';', text.len) != NULL)
		return refuse(error, "expected one pool; write a semicolon in a prefix as %%3B");
	if (!apply_pool(&changed, text, error) || !check(&changed, error))
		return false;
	*t = changed;
	return true;
}

/* Whether a later word of REST gives another value to the setting of WORD. */
static bool
is_overridden(struct slice word, struct slice rest)
{
	const struct slice name = slice_take_until(&word, '=');

	while (has_word(&rest)) {
		struct slice value = take_word(&rest);
		const struct slice other = slice_take_until(&value, '=');

		if (other.len == name.len && strncasecmp(other.ptr, name.ptr, name.len) == 0 &&
		    !slice_equal(value, word))
			return true;
	}
	return false;
}

bool
quota_text_repeats(struct slice text, char warning[QUOTA_ERROR_SIZE])
{
	while (text.len > 0) {
		struct slice pool = slice_take_until(&text, ';');
		const struct slice name = take_word(&pool);

		while (has_word(&pool)) {
			const struct slice word = take_word(&pool);

			if (is_overridden(word, pool))
				return !refuse(warning,
				    "pool %.*s: %.*s is ignored, because a later value replaces it%s",
				    QUOTED(name), QUOTED(word),
				    slice_has_prefix(word, "prefix=")
					? "; define one pool for each prefix"
					: "");
		}
	}
	return false;
}

bool
quota_table_remove(struct quota_table *t, struct slice name, char error[QUOTA_ERROR_SIZE])
{
	const struct quota_pool *p = quota_table_find(t, name);

	if (p == NULL)
		return refuse(error, "there is no pool \"%.*s\"", QUOTED(name));
	if (p == t->pools) {
		t->pools[0] = (struct quota_pool){.name = QUOTA_DEFAULT_NAME};
		return true;
	}
	t->count--;
	for (unsigned i = (unsigned)(p - t->pools); i < t->count; i++)
		t->pools[i] = t->pools[i + 1];
	return true;
}

bool
quota_table_parse(struct quota_table *t, struct slice text, char error[QUOTA_ERROR_SIZE])
{
	struct quota_table parsed;

	quota_table_init(&parsed);
	while (text.len > 0) {
		struct slice pool = slice_take_until(&text, ';');

		if (has_word(&pool) && !apply_pool(&parsed, pool, error))
			return false;
	}
	if (!check(&parsed, error))
		return false;
	*t = parsed;
	return true;
}

/* Printing */

size_t
quota_pool_print(const struct quota_pool *p, char out[QUOTA_POOL_TEXT_SIZE])
{
	size_t len = (size_t)snprintf(out, QUOTA_POOL_TEXT_SIZE, "%s", p->name);
	char value[QUOTA_VALUE_SIZE];

	for (enum quota_setting s = 0; s < QUOTA_SETTING_COUNT; s++) {
		if (quota_setting_print(p, s, value) > 0)
			len += (size_t)snprintf(out + len, QUOTA_POOL_TEXT_SIZE - len, ",%s=%s",
			    quota_setting_name(s), value);
		ASSERT(len < QUOTA_POOL_TEXT_SIZE);
	}
	return len;
}

size_t
quota_table_print(const struct quota_table *t, char out[QUOTA_TABLE_TEXT_SIZE])
{
	size_t len = 0;

	out[0] = '\0';
	for (unsigned i = has_settings(&t->pools[0]) ? 0 : 1; i < t->count; i++) {
		if (len > 0)
			out[len++] = ';';
		len += quota_pool_print(&t->pools[i], out + len);
	}
	return len;
}

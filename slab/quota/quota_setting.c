/* slab/quota/quota_setting.c: the value of one setting of a pool, from text and to text. */
#include <ctype.h>
#include <inttypes.h>
#include <strings.h>

#include "base/assert.h"
#include "base/closest.h"
#include "base/config_line.h"
#include "base/quantity.h"
#include "slab/quota/quota_table.h"

#define BYTES_MAX (1ull << 50) /* so that sums cannot overflow */

static const struct {
	const char *name, *expected;
} settings[] = {
#define SETTING(symbol, name, expected) {name, expected},
    QUOTA_SETTINGS(SETTING)
#undef SETTING
};

#define EVICTION(symbol, name, text) name,
static const char *const evictions[] = {STORE_EVICTIONS(EVICTION)};
#undef EVICTION
#define EVICTION(symbol, name, text) " " name
static const char eviction_list[] = ":" STORE_EVICTIONS(EVICTION);
#undef EVICTION

struct unit {
	uint64_t amount;
	char letter;
};

static const struct unit sizes[] = {{1u << 30, 'g'}, {1u << 20, 'm'}, {1u << 10, 'k'}, {1, 'b'}};
static const struct unit times[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};

const char *
quota_setting_name(enum quota_setting setting)
{
	return settings[setting].name;
}

static bool
parse_prefix(struct quota_pool *p, const char *text)
{
	memset(p->prefix, 0, sizeof(p->prefix));
	for (p->prefix_len = 0; *text != '\0'; text++) {
		char c = *text;

		if (c == '%') {
			if (!isxdigit((unsigned char)text[1]) || !isxdigit((unsigned char)text[2]))
				return false;
			c = (char)strtoul((char[]){text[1], text[2], '\0'}, NULL, 16);
			text += 2;
		}
		if (p->prefix_len == QUOTA_PREFIX_MAX)
			return false;
		p->prefix[p->prefix_len++] = c;
	}
	return p->prefix_len > 0;
}

static bool
parse_number(unsigned *out, const char *text, const char *unit, unsigned most)
{
	uint64_t n;

	if (!quantity_parse(slice_of_string(text), unit, unit, &n) || n > most)
		return false;
	*out = (unsigned)n;
	return true;
}

/* A number other than 0 needs its unit: "20" could mean percent as well as megabytes. */
static bool
parse_amount(struct quota_amount *a, const char *text)
{
	*a = (struct quota_amount){0};
	if (text[strspn(text, "0123456789.")] == '\0')
		return strcmp(text, "0") == 0;
	return parse_number(&a->percent, text, "percent", 100) ||
	    (quantity_parse(slice_of_string(text), "bytes", "bytes", &a->bytes) &&
		a->bytes <= BYTES_MAX);
}

/* "0.1" must not be rounded to 0%, as quantity_parse would. */
static bool
is_fractional_percentage(const char *text)
{
	unsigned n;

	return strchr(text, '.') != NULL && parse_number(&n, text, "percent", UINT32_MAX);
}

static bool
parse_eviction(struct quota_pool *p, const char *text)
{
	if (strncasecmp(text, "allkeys-", strlen("allkeys-")) == 0) /* as in Redis */
		text += strlen("allkeys-");
	for (size_t i = 0; i < sizeof(evictions) / sizeof(evictions[0]); i++) {
		if (closest_same_name(text, evictions[i])) {
			p->has_eviction = true;
			p->eviction = (enum store_eviction)i;
			return true;
		}
	}
	return false;
}

static bool
parse_switch(enum quota_switch *out, const char *text, bool is_unset)
{
	bool is_on = false;

	if (!is_unset && !config_parse_bool(text, &is_on))
		return false;
	*out = is_unset ? QUOTA_INHERIT : is_on ? QUOTA_ON : QUOTA_OFF;
	return true;
}

static bool
parse_share(struct quota_pool *p, const char *text, bool is_unset)
{
	bool is_on = true;

	p->share = strcasecmp(text, "deletes") == 0 ? QUOTA_SHARE_DELETES
	    : strcasecmp(text, "values") == 0       ? QUOTA_SHARE_VALUES
						    : QUOTA_SHARE_NONE;
	if (p->share == QUOTA_SHARE_NONE) { /* older releases can read the pool again */
		memset(p->follow, 0, sizeof(p->follow));
		p->follows = p->max_stale = p->redelete = 0;
	}
	return is_unset || p->share != QUOTA_SHARE_NONE ||
	    (config_parse_bool(text, &is_on) && !is_on);
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

static bool
parse_follow(struct quota_pool *p, const char *text, bool is_unset)
{
	char ignored[QUOTA_ERROR_SIZE];

	memset(p->follow, 0, sizeof(p->follow));
	p->follows = 0;
	if (is_unset || text[0] == '\0' || strcasecmp(text, "none") == 0)
		return true;
	do {
		const size_t len = strcspn(text, "+");

		if (p->follows == QUOTA_FOLLOW_MAX ||
		    !quota_name_check(slice_of(text, len), ignored))
			return false;
		memcpy(p->follow[p->follows++], text, len);
		text += len;
	} while (*text++ == '+');
	qsort(p->follow, p->follows, sizeof(p->follow[0]), compare_names);
	for (unsigned i = 1; i < p->follows; i++)
		if (strcmp(p->follow[i - 1], p->follow[i]) == 0)
			return false;
	return true;
}

static bool
parse_max_stale(struct quota_pool *p, const char *text, bool is_unset)
{
	p->max_stale = is_unset ? 0 : QUOTA_STALE_OFF;
	return is_unset || strcasecmp(text, "off") == 0 ||
	    (parse_number(&p->max_stale, text, "seconds", QUOTA_TTL_MAX) &&
		p->max_stale >= QUOTA_STALE_MIN);
}

static bool
parse_value(struct quota_pool *p, enum quota_setting setting, const char *text)
{
	bool is_unset = strcasecmp(text, "default") == 0;
	const char *number = is_unset ? "0" : text;

	switch (setting) {
	case QUOTA_SETTING_PREFIX:
		return parse_prefix(p, text);
	case QUOTA_SETTING_MIN:
		return !is_fractional_percentage(text) && parse_amount(&p->min, number);
	case QUOTA_SETTING_MAX:
		return !is_fractional_percentage(text) && parse_amount(&p->max, number) &&
		    (is_unset || p->max.bytes > 0 || p->max.percent > 0);
	case QUOTA_SETTING_EVICTION:
		p->has_eviction = false;
		p->eviction = STORE_EVICT_S3FIFO;
		return is_unset || parse_eviction(p, text);
	case QUOTA_SETTING_TTL:
		return parse_number(&p->ttl, number, "seconds", QUOTA_TTL_MAX);
	case QUOTA_SETTING_JITTER:
		return !is_fractional_percentage(text) &&
		    parse_number(&p->jitter, number, "percent", QUOTA_JITTER_MAX);
	case QUOTA_SETTING_COMPRESS:
		return parse_switch(&p->compress, text, is_unset);
	case QUOTA_SETTING_JOURNAL:
		return parse_switch(&p->journal, text, is_unset);
	case QUOTA_SETTING_FLASH:
		return parse_switch(&p->flash, text, is_unset);
	case QUOTA_SETTING_SHARE:
		return parse_share(p, text, is_unset);
	case QUOTA_SETTING_FOLLOW:
		return parse_follow(p, text, is_unset);
	case QUOTA_SETTING_MAX_STALE:
		return parse_max_stale(p, text, is_unset);
	case QUOTA_SETTING_REDELETE:
		return parse_number(&p->redelete, strcasecmp(text, "off") == 0 ? "0" : number,
		    "seconds", QUOTA_REDELETE_MAX);
	case QUOTA_SETTING_COUNT:
		break;
	}
	return false;
}

bool
quota_setting_parse(struct quota_pool *p, enum quota_setting setting, struct slice value,
    char error[QUOTA_ERROR_SIZE])
{
	struct quota_pool changed = *p;
	char text[QUOTA_VALUE_SIZE] = "";

	ASSERT(setting < QUOTA_SETTING_COUNT);
	if (value.len > 0 && value.len < sizeof(text))
		memcpy(text, value.ptr, value.len);
	if (strlen(text) == value.len && parse_value(&changed, setting, text)) {
		*p = changed;
		return true;
	}
	(void)snprintf(error, QUOTA_ERROR_SIZE, "pool %s: %s must be %s%s", p->name,
	    settings[setting].name, settings[setting].expected,
	    setting == QUOTA_SETTING_EVICTION ? eviction_list : "");
	return false;
}

/* Escapes all that means something to this syntax, a configuration file or a shell. */
static int
print_prefix(const struct quota_pool *p, char *out)
{
	int len = 0;

	for (unsigned i = 0; i < p->prefix_len; i++) {
		unsigned char c = (unsigned char)p->prefix[i];
		bool is_plain = c > ' ' && c < 0x7f && (isalnum(c) || strchr(":_-./@+", c) != NULL);

		len += snprintf(out + len, sizeof("%XX"), is_plain ? "%c" : "%%%02X", c);
	}
	return len;
}

/* Uses the first of the units from UNIT on that divides N. */
static int
print_number(uint64_t n, const struct unit *unit, char *out)
{
	if (n == 0)
		return 0;
	while (n % unit->amount != 0)
		unit++;
	return snprintf(out, QUOTA_VALUE_SIZE, "%" PRIu64 "%c", n / unit->amount, unit->letter);
}

static int
print_amount(struct quota_amount a, char *out)
{
	return a.percent > 0 ? snprintf(out, QUOTA_VALUE_SIZE, "%u%%", a.percent)
			     : print_number(a.bytes, sizes, out);
}

static int
print_word(bool is_set, const char *word, char *out)
{
	return is_set ? snprintf(out, QUOTA_VALUE_SIZE, "%s", word) : 0;
}

static int
print_switch(enum quota_switch value, char *out)
{
	return print_word(value != QUOTA_INHERIT, value == QUOTA_ON ? "yes" : "no", out);
}

static int
print_follow(const struct quota_pool *p, char *out)
{
	int len = 0;

	for (unsigned i = 0; i < p->follows; i++)
		len += snprintf(out + len, QUOTA_VALUE_SIZE - (size_t)len, "%s%s", i > 0 ? "+" : "",
		    p->follow[i]);
	return len;
}

size_t
quota_setting_print(
    const struct quota_pool *p, enum quota_setting setting, char out[QUOTA_VALUE_SIZE])
{
	out[0] = '\0';
	switch (setting) {
	case QUOTA_SETTING_PREFIX:
		return (size_t)print_prefix(p, out);
	case QUOTA_SETTING_MIN:
		return (size_t)print_amount(p->min, out);
	case QUOTA_SETTING_MAX:
		return (size_t)print_amount(p->max, out);
	case QUOTA_SETTING_EVICTION:
		return (size_t)print_word(p->has_eviction, evictions[p->eviction], out);
	case QUOTA_SETTING_TTL:
		return (size_t)print_number(p->ttl, times, out);
	case QUOTA_SETTING_JITTER:
		return (size_t)print_amount((struct quota_amount){.percent = p->jitter}, out);
	case QUOTA_SETTING_COMPRESS:
		return (size_t)print_switch(p->compress, out);
	case QUOTA_SETTING_JOURNAL:
		return (size_t)print_switch(p->journal, out);
	case QUOTA_SETTING_FLASH:
		return (size_t)print_switch(p->flash, out);
	case QUOTA_SETTING_SHARE:
		return (size_t)print_word(p->share != QUOTA_SHARE_NONE,
		    p->share == QUOTA_SHARE_DELETES ? "deletes" : "values", out);
	case QUOTA_SETTING_FOLLOW:
		return (size_t)print_follow(p, out);
	case QUOTA_SETTING_MAX_STALE:
		return (size_t)(p->max_stale == QUOTA_STALE_OFF
			? print_word(true, "off", out)
			: print_number(p->max_stale, times, out));
	case QUOTA_SETTING_REDELETE:
		return (size_t)print_number(p->redelete, times, out);
	case QUOTA_SETTING_COUNT:
		break;
	}
	return 0;
}

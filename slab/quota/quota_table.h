/* slab/quota/quota_table.h: the table of pools as plain data: its text form and its rules.
 *
 * Options, commands, files and frames share one syntax. A pool is its name and its settings,
 * separated by commas or spaces. A table is its pools, separated by semicolons:
 *
 *	default,jitter=5%;sessions,prefix=sess:,min=20%,max=40%,eviction=noeviction,ttl=1h
 *
 * In a prefix, %XX is the byte with that hexadecimal value. The value "default" unsets any other
 * setting. All functions are pure: any thread. Those that return false have written a message for
 * the user to ERROR, in printable ASCII, and have changed nothing. */
#ifndef SLAB_QUOTA_QUOTA_TABLE_H
#define SLAB_QUOTA_QUOTA_TABLE_H

#include "base/slice.h"
#include "slab/store_options.h"

#define QUOTA_NAMED_MAX    16u
#define QUOTA_POOLS_MAX    (QUOTA_NAMED_MAX + 1u) /* with the default pool */
#define QUOTA_NAME_MAX     32u
#define QUOTA_PREFIX_MAX   64u
#define QUOTA_TTL_MAX      (365u * 86400u)
#define QUOTA_JITTER_MAX   99u
#define QUOTA_SMALLEST_MAX (4ull << 20) /* bytes: a pool with a lower maximum cannot work */
#define QUOTA_FOLLOW_MAX   4u
#define QUOTA_STALE_MIN    5u /* seconds */
#define QUOTA_STALE_OFF    UINT32_MAX
#define QUOTA_REDELETE_MAX 20u /* seconds */
#define QUOTA_DEFAULT_NAME "default"

/* Buffer sizes, terminator included. */
#define QUOTA_ERROR_SIZE      384u
#define QUOTA_VALUE_SIZE      (3u * QUOTA_PREFIX_MAX + 1u)
#define QUOTA_POOL_TEXT_SIZE  600u
#define QUOTA_TABLE_TEXT_SIZE ((size_t)QUOTA_POOLS_MAX * QUOTA_POOL_TEXT_SIZE)

/* SETTING(symbol, name, what a value must be), in the order of printing. */
#define QUOTA_SETTINGS(SETTING)                                                                    \
	SETTING(PREFIX, "prefix", "1 to 64 bytes, with %25 for a percent sign")                    \
	SETTING(MIN, "min", "a whole percentage up to 100%, or a size such as 512m")               \
	SETTING(MAX, "max", "a whole percentage from 1% to 100%, or a size such as 512m")          \
	SETTING(EVICTION, "eviction", "one of")                                                    \
	SETTING(TTL, "ttl", "whole seconds up to 365 days, such as 90s or 1h")                     \
	SETTING(JITTER, "jitter", "a whole percentage up to 99%")                                  \
	SETTING(COMPRESS, "compress", "yes or no")                                                 \
	SETTING(JOURNAL, "journal", "yes or no")                                                   \
	SETTING(FLASH, "flash", "yes or no")                                                       \
	SETTING(SHARE, "share", "deletes, values or no")                                           \
	SETTING(                                                                                   \
	    FOLLOW, "follow", "up to 4 different regions, such as east or east+south, or none")    \
	SETTING(MAX_STALE, "max-stale", "whole seconds from 5s to 365d, such as 60s, or off")      \
	SETTING(REDELETE, "redelete", "whole seconds up to 20s")

enum quota_setting {
#define SETTING(symbol, name, expected) QUOTA_SETTING_##symbol,
	QUOTA_SETTINGS(SETTING)
#undef SETTING
	    QUOTA_SETTING_COUNT
};

/* A share of a node's memory limit. At most one field is not 0; both are 0 if it is unset. */
struct quota_amount {
	uint64_t bytes;
	unsigned percent;
};

enum quota_switch { QUOTA_INHERIT, QUOTA_OFF, QUOTA_ON }; /* INHERIT: the node's option applies */

enum quota_share { QUOTA_SHARE_NONE, QUOTA_SHARE_DELETES, QUOTA_SHARE_VALUES };

/* A setting that is all zeros is unset. */
struct quota_pool {
	char name[QUOTA_NAME_MAX + 1]; /* letters, digits, '_' and '-' */
	char prefix[QUOTA_PREFIX_MAX]; /* any bytes, without a terminator */
	unsigned prefix_len;           /* 0 only in the default pool */
	struct quota_amount min, max;
	bool has_eviction;
	enum store_eviction eviction;
	uint32_t ttl;    /* seconds, for items that are written without a TTL */
	unsigned jitter; /* percent by which a TTL may be shortened */
	enum quota_switch compress, journal, flash;

	/* Regions: see server/region/README.md. Their names are like those of pools. */
	enum quota_share share;
	unsigned follows;
	char follow[QUOTA_FOLLOW_MAX][QUOTA_NAME_MAX + 1]; /* FOLLOWS of them, sorted */
	uint32_t max_stale;                                /* seconds, or QUOTA_STALE_OFF */
	uint32_t redelete;                                 /* seconds */
};

/* POOLS[0] is the default pool. The others are sorted by name, so an index is not stable. */
struct quota_table {
	unsigned count; /* 1 to QUOTA_POOLS_MAX */
	struct quota_pool pools[QUOTA_POOLS_MAX];
};

/* Whether policy E may evict every item. */
bool eviction_takes_any(enum store_eviction e);

/* Makes the empty table: only the default pool, with nothing set. */
void quota_table_init(struct quota_table *t);
bool quota_table_is_empty(const struct quota_table *t);

/* Returns the pool NAME, or NULL. */
const struct quota_pool *quota_table_find(const struct quota_table *t, struct slice name);

/* Adds the pool that TEXT describes. If it exists, changes only the settings that TEXT gives. */
bool quota_table_set(struct quota_table *t, struct slice text, char error[QUOTA_ERROR_SIZE]);

/* Removes the pool NAME. The default pool stays, but loses its settings. */
bool quota_table_remove(struct quota_table *t, struct slice name, char error[QUOTA_ERROR_SIZE]);

/* Replaces T with the table that TEXT describes. A pool that is named again is changed as by
 * quota_table_set. */
bool quota_table_parse(struct quota_table *t, struct slice text, char error[QUOTA_ERROR_SIZE]);

/* Whether TEXT, which is valid for one of these functions, gives one pool two different values of a
 * setting in one place. The last value counts, and WARNING says so. */
bool quota_text_repeats(struct slice text, char warning[QUOTA_ERROR_SIZE]);

/* Checks the rules that depend on a node's memory LIMIT, in bytes. The functions above check all
 * the other rules. */
bool quota_table_fits(const struct quota_table *t, uint64_t limit, char error[QUOTA_ERROR_SIZE]);

/* Its two parts. SMALLEST is the lowest maximum that works on the node, in bytes. */
bool quota_pool_fits(
    const struct quota_pool *p, uint64_t limit, uint64_t smallest, char error[QUOTA_ERROR_SIZE]);
bool quota_minimums_fit(const struct quota_table *t, uint64_t limit, char error[QUOTA_ERROR_SIZE]);

/* Returns the sum of the minimums, in bytes. */
uint64_t quota_minimums(const struct quota_table *t, uint64_t limit);

/* These write the canonical text, which is printable ASCII without spaces or quotes, and return its
 * length. The text of the empty table, and of an unset setting, is empty. */
size_t quota_table_print(const struct quota_table *t, char out[QUOTA_TABLE_TEXT_SIZE]);
size_t quota_pool_print(const struct quota_pool *p, char out[QUOTA_POOL_TEXT_SIZE]);
size_t quota_setting_print(
    const struct quota_pool *p, enum quota_setting setting, char out[QUOTA_VALUE_SIZE]);

const char *quota_setting_name(enum quota_setting setting);

/* Changes one setting of P, without checking it against the others. */
bool quota_setting_parse(struct quota_pool *p, enum quota_setting setting, struct slice value,
    char error[QUOTA_ERROR_SIZE]);

bool quota_name_check(struct slice name, char error[QUOTA_ERROR_SIZE]);

/* The bytes of P's minimum (0 if unset) and maximum (at most LIMIT) on a node with LIMIT bytes. */
uint64_t quota_pool_min(const struct quota_pool *p, uint64_t limit);
uint64_t quota_pool_max(const struct quota_pool *p, uint64_t limit);

static inline bool
quota_pool_follows(const struct quota_pool *p, const char *region)
{
	for (unsigned i = 0; i < p->follows; i++)
		if (strcmp(p->follow[i], region) == 0)
			return true;
	return false;
}

static inline bool
quota_switch_is_on(enum quota_switch value, bool node_option)
{
	return value == QUOTA_INHERIT ? node_option : value == QUOTA_ON;
}

static inline bool
quota_table_journals_all(const struct quota_table *t)
{
	for (unsigned i = 0; i < t->count; i++)
		if (t->pools[i].journal == QUOTA_OFF)
			return false;
	return true;
}

#endif

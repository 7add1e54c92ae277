/* server/settings/settings.h: what the operator has chosen.
 *
 * One struct, made from the rows of server/settings/tbl/settings.h. main() fills it before any thread is started; from then
 * on it does not move and its strings do not change. A few numbers and flags change while serving (verbosity,
 * memory_limit, detail_enabled, track_sizes, slow_threshold, oldest_live, those of slabs automove, lru, lru_crawler and server/core/tune.h): these are read
 * by load_relaxed and written by store_relaxed by whoever executes the command. A reload changes the
 * LIVE rows in the same way.
 */
#ifndef SERVER_SETTINGS_SETTINGS_H
#define SERVER_SETTINGS_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/atomics.h"
#include "base/key_name.h"
#include "base/log.h"
#include "cluster/ring.h"
#include "server/journal/journal.h"
#include "slab/quota/quota_table.h"
#include "slab/store.h"

/* CHOICE(symbol, name, text): the enumerations of the table beside STORE_EVICTIONS. */
#define SETTINGS_PROTOCOLS(CHOICE)                                                                 \
	CHOICE(                                                                                    \
	    BINDING_AUTO, "auto", "detect the protocol from the first bytes of each connection")   \
	CHOICE(BINDING_ASCII, "ascii", "text and meta protocols only")                             \
	CHOICE(BINDING_BINARY, "binary", "binary protocol only")                                   \
	CHOICE(BINDING_MEMCACHED, "memcached",                                                     \
	    "text, meta and binary protocols, but no Redis clients")                               \
	CHOICE(BINDING_RESP, "resp", "Redis protocol (RESP2 and RESP3) only")

#define SETTINGS_HASHES(CHOICE)                                                                    \
	CHOICE(HASH_XXH3, "xxh3", "XXH3")                                                          \
	CHOICE(HASH_MURMUR3, "murmur3", "accepted, but XXH3 is used")                              \
	CHOICE(HASH_JENKINS, "jenkins", "accepted, but XXH3 is used")

#define SETTINGS_BALANCES(CHOICE)                                                                  \
	CHOICE(STORE_BALANCE_HITS, "hits", "maximize the hit ratio")                               \
	CHOICE(STORE_BALANCE_BALANCED, "balanced", "balance the hit ratio and the byte hit ratio") \
	CHOICE(STORE_BALANCE_BYTES, "bytes", "maximize the byte hit ratio")

#define SETTINGS_IOS(CHOICE)                                                                       \
	CHOICE(IO_AUTO, "auto", "use the best backend available")                                  \
	CHOICE(IO_EVENT, "event", "libevent")                                                      \
	CHOICE(IO_URING, "uring", "io_uring")

#define SETTINGS_FAILOVERS(CHOICE)                                                                 \
	CHOICE(FAILOVER_OFF, "off", "fail over only manually, with ringctl failover")              \
	CHOICE(FAILOVER_AUTO, "auto",                                                              \
	    "fail over automatically, about 0.8 s after a node stops responding")                  \
	CHOICE(FAILOVER_FAST, "fast",                                                              \
	    "fail over after about 0.5 s; only for hosts that are never overloaded")

#define SETTINGS_MINORITIES(CHOICE)                                                                \
	CHOICE(                                                                                    \
	    MINORITY_READONLY, "readonly", "serve reads, which may be stale, and reject writes")   \
	CHOICE(MINORITY_REFUSE, "refuse", "reject reads and writes")                               \
	CHOICE(MINORITY_SERVE, "serve",                                                            \
	    "serve reads and writes; one side's writes are lost when the partition heals")

#define SETTINGS_LOG_FORMATS(CHOICE)                                                               \
	CHOICE(LOG_FORMAT_TEXT, "text", "plain text")                                              \
	CHOICE(LOG_FORMAT_JSON, "json", "one JSON object per line, with a timestamp")

#define SETTINGS_PEER_TLS(CHOICE)                                                                  \
	CHOICE(PEER_TLS_OFF, "off", "use plaintext")                                               \
	CHOICE(PEER_TLS_ALLOW, "allow",                                                            \
	    "use TLS, but accept plaintext peers; for enabling TLS with a rolling restart")        \
	CHOICE(PEER_TLS_REQUIRE, "require", "require TLS; --secret becomes optional")

#define SETTINGS_PROFILES(CHOICE)                                                                  \
	CHOICE(PROFILE_CACHE, "cache", "a cache, with the defaults of memcached")                  \
	CHOICE(PROFILE_REDIS, "redis", "one Redis server, with failover built in")                 \
	CHOICE(PROFILE_REDIS_CLUSTER, "redis-cluster",                                             \
	    "a Redis Cluster: like redis, but sharded by slots")

#define SETTINGS_PLACEMENTS(CHOICE)                                                                \
	CHOICE(PLACEMENT_SHARDED, "sharded", "spread the keys over all nodes")                     \
	CHOICE(PLACEMENT_SINGLE, "single",                                                         \
	    "give all keys of all databases one primary; the capacity is that of one node")

#define CHOICE(symbol, name, text) symbol,
enum binding { SETTINGS_PROTOCOLS(CHOICE) };
enum hash_name { SETTINGS_HASHES(CHOICE) };
enum io_choice { SETTINGS_IOS(CHOICE) };
enum failover_choice { SETTINGS_FAILOVERS(CHOICE) };
enum minority_choice { SETTINGS_MINORITIES(CHOICE) };
enum log_format { SETTINGS_LOG_FORMATS(CHOICE) };
enum peer_tls { SETTINGS_PEER_TLS(CHOICE) };
enum profile { SETTINGS_PROFILES(CHOICE) };
enum placement_choice { SETTINGS_PLACEMENTS(CHOICE) };
#undef CHOICE

/* The C type of each kind of row. */
#define SETTING_TYPE_BOOL      bool
#define SETTING_TYPE_SWITCH    bool
#define SETTING_TYPE_COUNT     uint32_t
#define SETTING_TYPE_I32       int32_t
#define SETTING_TYPE_U32       uint32_t
#define SETTING_TYPE_OCTAL     uint32_t
#define SETTING_TYPE_CHAR      char
#define SETTING_TYPE_DOUBLE    double
#define SETTING_TYPE_DOUBLE3   double
#define SETTING_TYPE_SIZE      uint64_t
#define SETTING_TYPE_STRING    char *
#define SETTING_TYPE_LIST      char *
#define SETTING_TYPE_PROTOCOL  enum binding
#define SETTING_TYPE_HASH      enum hash_name
#define SETTING_TYPE_EVICTION  enum store_eviction
#define SETTING_TYPE_BALANCE   enum store_balance
#define SETTING_TYPE_IO        enum io_choice
#define SETTING_TYPE_RING      enum ring_kind
#define SETTING_TYPE_FAILOVER  enum failover_choice
#define SETTING_TYPE_MINORITY  enum minority_choice
#define SETTING_TYPE_LOG       enum log_format
#define SETTING_TYPE_PEERTLS   enum peer_tls
#define SETTING_TYPE_SYNC      enum journal_sync
#define SETTING_TYPE_SCOPE     enum journal_scope
#define SETTING_TYPE_PROFILE   enum profile
#define SETTING_TYPE_PLACEMENT enum placement_choice

enum setting_id {
#define SETTING(symbol, ...) SETTING_##symbol,
#include "server/settings/tbl/settings.h"
#undef SETTING
	SETTING_COUNT
};

struct settings {
#define SETTING(symbol, kind, ...) SETTING_TYPE_##kind symbol;
#include "server/settings/tbl/settings.h"
#undef SETTING
	bool given[SETTING_COUNT]; /* set by the operator, not by default */
};

/* Whether S has the defaults of --profile=redis, which --profile=redis-cluster shares. */
static inline bool
settings_replace_redis(const struct settings *s)
{
	return s->profile != PROFILE_CACHE;
}

/* All defaults. */
void settings_init(struct settings *s);

/* Frees the strings. */
void settings_fini(struct settings *s);

/* Room for any message of the functions below, with its end. */
#define SETTINGS_ERROR_MAX 512

/* Sets one by the text of a command line. TEXT is NULL for a flag, or where a suboption came without a value. False,
 * with the message for the operator in ERROR (SETTINGS_ERROR_MAX bytes), where the text is refused. */
bool settings_set(struct settings *s, enum setting_id id, const char *text, char *error);

/* Turns a flag the other way (no_name). False, with a message, where the setting is no flag. */
bool settings_unset(struct settings *s, enum setting_id id, char *error);

/* What settings demand of each other, after all are set; fills in what follows from others. False with a message in
 * ERROR. */
bool settings_check(struct settings *s, char *error);

/* Whether no option conflicts with --durable. */
bool settings_allow_durable(const struct settings *s);

/* Returns the ringctl command that shards a single primary on the ring of S, for messages. */
const char *settings_shard_command(const struct settings *s);

/* --replication-backlog, whose default depends on -m. */
uint64_t settings_backlog(const struct settings *s);

static inline bool
settings_have_users(const struct settings *s)
{
	return s->users != NULL || s->cluster_users || s->password_file != NULL;
}

static inline bool
settings_asks_password(const struct settings *s)
{
	return settings_have_users(s) || s->auth_file != NULL || s->sasl;
}

static inline bool
settings_keep_previous(const struct settings *s)
{
	return s->durable || load_relaxed(&s->keep_previous);
}

static inline bool
settings_finish_scripts(const struct settings *s)
{
	return s->durable || load_relaxed(&s->finish_scripts);
}

/* What is logged at this verbosity: warnings always, events of the process with -v, those of connections and commands
 * with -vv. */
enum log_level settings_log_level(uint32_t verbosity);

/* What memcached's item header takes: its limit of an item (-I) counts it. */
#define MEMCACHED_ITEM_HEADER     48u
#define MEMCACHED_ITEM_HEADER_CAS 56u

static inline uint32_t
settings_item_overhead(const struct settings *s)
{
	return s->cas ? MEMCACHED_ITEM_HEADER_CAS : MEMCACHED_ITEM_HEADER;
}

/* The table that the --pool options describe. */
void settings_pools(const struct settings *s, struct quota_table *table);

/* What the store is to be made with. */
void settings_store_options(const struct settings *s, struct store_options *options);

/* ---------------------------------------------------------------- the rows, for help and manual */

enum setting_place { PLACE_OPTION, PLACE_SUB, PLACE_OWN, PLACE_OWNSUB, PLACE_STATE };
enum setting_effect { EFFECT_ACTS, EFFECT_LIVE, EFFECT_COMPAT, EFFECT_UNNAMED, EFFECT_ABSENT };

struct setting_choice {
	const char *name;
	int value;
	const char *text;
};

struct setting_row {
	const char *symbol;
	const char *name; /* of the option or suboption, NULL of a STATE */
	const char *text;
	const char *unit;
	const char *stat;
	const char *refusal;
	double min, max;
	size_t offset, size; /* of the field in struct settings */
	uint8_t kind;
	uint8_t place;  /* enum setting_place */
	uint8_t effect; /* enum setting_effect */
	char letter;    /* 0 = none */
};

const struct setting_row *settings_row(enum setting_id id);

/* The values of an enumeration, up to a NULL name; NULL for any other kind. */
const struct setting_choice *settings_choices(enum setting_id id);

/* Whether the row is a flag without a value. */
bool settings_is_flag(enum setting_id id);

/* Whether the row is a STRING or a LIST; a LIST; a SIZE. */
bool settings_is_string(enum setting_id id);
bool settings_is_list(enum setting_id id);
bool settings_is_size(enum setting_id id);

/* Whether the option makes the program do something other than serve, as --help does. */
bool settings_is_action(enum setting_id id);

/* The value of a flag's field if the option is on: false for an option such as disable-cas. */
bool settings_flag_on(enum setting_id id);

/* What the number counts by which `stats settings` shows the row's value: for sizes "bytes". "" where it shows a
 * text. */
const char *settings_stat_unit(const struct setting_row *row);

/* Calls VISIT for each row that `stats settings` shows, in order. VALUE lives during the call. Any thread. */
typedef void settings_visitor(void *context, const struct setting_row *row, const char *value);
void settings_stats(const struct settings *s, settings_visitor *visit, void *context);

/* The value as text, as `stats settings` would show it; BUFFER has SETTINGS_ERROR_MAX bytes. Returns BUFFER or a string
 * of the settings'. */
const char *settings_text(const struct settings *s, enum setting_id id, char *buffer);

/* The value as the configuration file spells it, or "NULL" if it is not set. Secrets are hidden.
 * BUFFER and the result are as for settings_text(). Any thread. */
const char *settings_spell(const struct settings *s, enum setting_id id, char *buffer);

/* The value of a STRING or a LIST. NULL if it is not set, or of another kind. */
const char *settings_string(const struct settings *s, enum setting_id id);

bool settings_equal(const struct settings *a, const struct settings *b, enum setting_id id);

/* Copies one value, but not its entry in GIVEN. Other threads may be reading a LIVE setting of TO.
 * False if memory is out. */
bool settings_copy(struct settings *to, const struct settings *from, enum setting_id id);

/* Copies all values, and GIVEN. False if memory is out. */
bool settings_copy_all(struct settings *to, const struct settings *from);

/* How many databases clients may use. Any thread. */
static inline unsigned
settings_databases(const struct settings *s)
{
	return key_db_count(load_relaxed(&s->databases));
}

#endif

/* server/settings/profile.c: see profile.h. doc/redis-profile.md has the same table. */
#include "server/settings/profile.h"

#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

#include "server/settings/peak_memory.h"

#define REDIS_PORT 6379

#define MIB (UINT64_C(1) << 20)

/* -I also counts the key, of up to 64 KiB, and the item's header. */
#define ITEM_MAX     (512 * MIB + (65 << 10))
#define ITEM_MAX_0_4 (64 * MIB + (65 << 10))

/* A sidecar shares its machine with an application. */
#define SIDECAR_MEMORY (256 * MIB)

#ifdef HAVE_LUA
#define HAS_LUA true
#else
#define HAS_LUA false
#endif

/* DEFAULT(symbol, value). A value can depend on the rows above it. These rows come first, and are
 * only for redis-cluster. */
#define CLUSTER_DEFAULTS(DEFAULT)                                                                  \
	DEFAULT(ring, RING_SLOTS)                                                                  \
	DEFAULT(redis_cluster_port, s->sidecar ? 0 : REDIS_PORT)

#define DEFAULTS(DEFAULT)                                                                          \
	DEFAULT(port, port_for(s))                                                                 \
	DEFAULT(protected_mode, s->listen == NULL && !settings_asks_password(s))                   \
	DEFAULT(conn_limit, 10000)                                                                 \
	DEFAULT(memory_limit, s->memory_fit)                                                       \
	DEFAULT(item_size_max, MIN(ITEM_MAX, s->memory_limit / 2))                                 \
	DEFAULT(eviction, STORE_EVICT_NONE)                                                        \
	DEFAULT(keep_previous, true)                                                               \
	DEFAULT(scripts, HAS_LUA)                                                                  \
	DEFAULT(finish_scripts, true)                                                              \
	DEFAULT(script_memory, script_memory_for(s))                                               \
	DEFAULT(sample_slow_log, false)                                                            \
	DEFAULT(slow_arguments, true)                                                              \
	DEFAULT(latency_threshold, 0)                                                              \
	DEFAULT(share_config, true)                                                                \
	DEFAULT(retryable_errors, true)                                                            \
	DEFAULT(placement, placement_for(s))                                                       \
	DEFAULT(durable, s->data_dir != NULL && settings_allow_durable(s))

/* Under redis-cluster, the cluster port stands in for the client port. */
static int32_t
port_for(const struct settings *s)
{
	return s->profile == PROFILE_REDIS_CLUSTER && s->redis_cluster_port != 0
	    ? (int32_t)s->redis_cluster_port
	    : REDIS_PORT;
}

static enum placement_choice
placement_for(const struct settings *s)
{
	return s->profile == PROFILE_REDIS_CLUSTER || s->given[SETTING_ring] ||
		s->given[SETTING_ring_points]
	    ? PLACEMENT_SHARDED
	    : PLACEMENT_SINGLE;
}

/* Redis has no such limit. All scripts together may take four times as much. */
static uint64_t
script_memory_for(const struct settings *s)
{
	const uint64_t most = (uint64_t)settings_row(SETTING_script_memory)->max;

	return MAX(s->script_memory, MIN(s->memory_limit / 16 / MIB * MIB, most));
}

void
profile_apply(struct settings *s, uint64_t memory, bool is_container)
{
	const uint64_t fit = peak_memory_fit(s, memory, is_container);

	s->memory_fit = s->sidecar ? MIN(fit, SIDECAR_MEMORY) : fit;
#define DEFAULT(symbol, value) s->symbol = s->given[SETTING_##symbol] ? s->symbol : (value);
	if (s->profile == PROFILE_REDIS_CLUSTER) {
		CLUSTER_DEFAULTS(DEFAULT)
	}
	DEFAULTS(DEFAULT)
#undef DEFAULT
}

uint64_t
profile_item_ceiling(const struct settings *s)
{
	const bool is_low = s->given[SETTING_item_size_max] && s->item_size_max < ITEM_MAX_0_4;

	return settings_replace_redis(s) && !is_low ? ITEM_MAX : 0;
}

uint64_t
profile_common_item_size(const struct settings *s)
{
	return settings_replace_redis(s) && !s->given[SETTING_item_size_max] ? ITEM_MAX_0_4 : 0;
}

bool
profile_covers(const struct settings *s, enum setting_id id)
{
#define DEFAULT(symbol, value) [SETTING_##symbol] = true,
	static const bool covered[SETTING_COUNT] = {DEFAULTS(DEFAULT)};
	static const bool for_cluster[SETTING_COUNT] = {CLUSTER_DEFAULTS(DEFAULT)};
#undef DEFAULT

	if (for_cluster[id] || id == SETTING_redis_replica_port)
		return s->profile == PROFILE_REDIS_CLUSTER;
	return covered[id] || id == SETTING_redis_version || id == SETTING_sync;
}

bool
profile_is_strict(void)
{
	const char *mode = getenv("RINGCACHED_READINESS");

	return mode != NULL && strcasecmp(mode, "strict") == 0;
}

/* server/core/tune.c: see tune.h. */
#include "server/core/tune.h"

#include <inttypes.h>

#include "base/log.h"
#include "server/core/latency.h"
#include "server/core/server.h"
#include "server/settings/settings.h"

bool
tune_memory_limit(const struct server *server, uint64_t bytes)
{
	if (!store_limit_set(server->store, bytes))
		return false;
	store_relaxed(&server->settings->memory_limit, bytes);
	log_info("memory limit set to %" PRIu64 " megabytes", bytes >> 20);
	return true;
}

void
tune_slow_threshold(const struct server *server, uint64_t microseconds)
{
	const uint32_t most = (uint32_t)settings_row(SETTING_slow_threshold)->max;
	const uint32_t threshold = microseconds < most ? (uint32_t)microseconds : most;

	store_relaxed(&server->settings->slow_threshold, threshold);
	latency_set_limit(server->latency, threshold);
	log_info("slow log threshold set to %" PRIu32 " microseconds", threshold);
}

void
tune_verbosity(const struct server *server, uint64_t level)
{
	const uint32_t verbosity = level < 2 ? (uint32_t)level : 2;

	store_relaxed(&server->settings->verbosity, verbosity);
	log_set_level(settings_log_level(verbosity));
}

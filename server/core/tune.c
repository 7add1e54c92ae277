/* server/core/tune.c: see tune.h. */
#include "server/core/tune.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/log.h"
#include "server/core/accept.h"
#include "server/core/container.h"
#include "server/core/latency.h"
#include "server/core/server.h"
#include "server/core/slow.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

const char *
tune_memory_refusal(const struct server *server, uint64_t bytes, char why[TUNE_REFUSAL_MAX])
{
	const struct settings *s = server->settings;
	const uint64_t most = store_limit_max(server->store);
	const char *remedy =
	    "restart with a higher --max-memory-limit, on a machine that has the memory";

	if (bytes <= most)
		return "the limit must be at least 1mb, and within what the node has reserved";
	if (s->memory_file != NULL || s->large_pages)
		remedy = "with -e or -L, restart with a higher -m";
	(void)snprintf(why, TUNE_REFUSAL_MAX,
	    "the memory limit can rise to at most %" PRIu64 " megabytes at run time; %s",
	    most >> 20, remedy);
	return why;
}

bool
tune_memory_limit(const struct server *server, uint64_t bytes)
{
	char why[TUNE_REFUSAL_MAX];
	bool is_set;

	if (server->container != NULL)
		is_set = container_configure(server->container, bytes);
	else if ((is_set = store_limit_set(server->store, bytes)))
		store_relaxed(&server->settings->memory_limit, bytes);
	if (is_set)
		log_info("memory limit set to %" PRIu64 " megabytes", bytes >> 20);
	else if (bytes > store_limit_max(server->store)) /* memcached's reply has no reason */
		log_warn("%s", tune_memory_refusal(server, bytes, why));
	return is_set;
}

void
tune_slow_threshold(const struct server *server, uint64_t microseconds)
{
	const uint32_t most = (uint32_t)settings_row(SETTING_slow_threshold)->max;
	const uint32_t threshold = microseconds < most ? (uint32_t)microseconds : most;

	store_relaxed(&server->settings->slow_threshold, threshold);
	store_relaxed(&server->settings->slow_logs_all, false);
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

uint32_t
tune_possible_clients(const struct server *server, uint32_t wanted)
{
	const struct server_hooks *hooks = &server->hooks;

	return hooks->provide_clients != NULL ? hooks->provide_clients(hooks->context, wanted) : 0;
}

/* Redis' 0 means no limit. A store cannot grow beyond the addresses that it has reserved. */
static bool
lift_memory_limit(const struct server *server)
{
	uint64_t bytes = MIN(server->settings->memory_fit, store_limit_max(server->store));

	if (container_lift(server->container))
		return true;
	while (bytes > store_limit(server->store) && !tune_memory_limit(server, bytes))
		bytes /= 2;
	return server->settings->memory_fit != 0;
}

static bool
set_clients(const struct server *server, uint32_t clients)
{
	if (clients == 0 || tune_possible_clients(server, clients) < clients)
		return false;
	store_relaxed(&server->settings->conn_limit, clients);
	acceptor_set_limit(server->acceptor, clients);
	log_info("connection limit set to %" PRIu32, clients);
	return true;
}

static void
set_eviction(const struct server *server, enum store_eviction eviction)
{
	struct settings *s = server->settings;

	if (eviction == STORE_EVICT_S3FIFO && s->first_eviction != STORE_EVICT_S3FIFO)
		eviction = STORE_EVICT_LFU;
	if (eviction == load_relaxed(&s->eviction))
		return;
	store_eviction_set(server->store, eviction);
	store_relaxed(&s->eviction, eviction);
	store_relaxed(&s->evictions, eviction != STORE_EVICT_NONE);
	if (s->durable && eviction != STORE_EVICT_NONE)
		log_warn(
		    "eviction policy set to %s: despite --durable, a full node now deletes items",
		    store_eviction_name(eviction));
	else
		log_notice("eviction policy set to %s", store_eviction_name(eviction));
	container_review(server->container);
}

/* A worker without an idle timeout may have no timer yet. */
static void
set_idle_timeout(const struct server *server, uint32_t seconds)
{
	store_relaxed(&server->settings->idle_timeout, seconds);
	for (uint32_t i = 0; i < server->worker_count; i++)
		worker_wake(server->workers[i]);
	log_info("idle timeout set to %" PRIu32 " seconds", seconds);
}

static uint32_t
at_most(uint64_t value, enum setting_id id)
{
	const uint64_t most = (uint64_t)settings_row(id)->max;

	return (uint32_t)MIN(value, most);
}

static bool
set_slow_length(const struct server *server, uint32_t length)
{
	if (!slow_log_resize(server->slow, length))
		return false;
	store_relaxed(&server->settings->slow_length, length);
	return true;
}

const char *
tune_name(enum tunable what)
{
	static const char *const names[TUNABLES] = {"maxmemory", "maxclients", "maxmemory-policy",
	    "timeout", "slowlog-log-slower-than", "slowlog-max-len"};

	ASSERT(what < TUNABLES);
	return names[what];
}

bool
tune(const struct server *server, enum tunable what, uint64_t value)
{
	switch (what) {
	case TUNE_MEMORY:
		return value != 0 ? tune_memory_limit(server, value) : lift_memory_limit(server);
	case TUNE_CLIENTS:
		return set_clients(server, at_most(value, SETTING_conn_limit));
	case TUNE_EVICTION:
		if (value <= STORE_EVICT_NONE)
			set_eviction(server, (enum store_eviction)value);
		return value <= STORE_EVICT_NONE;
	case TUNE_IDLE_TIMEOUT:
		set_idle_timeout(server, at_most(value, SETTING_idle_timeout));
		return true;
	case TUNE_SLOW_THRESHOLD:
		tune_slow_threshold(server, value > 1 ? value - 1 : value);
		store_relaxed(&server->settings->slow_logs_all, value == 1);
		return true;
	case TUNE_SLOW_LENGTH:
		return set_slow_length(server, at_most(value, SETTING_slow_length));
	default:
		panic("no tunable has the number %d", (int)what);
	}
}

/* server/settings/peak_memory.c: see peak_memory.h. */
#include "server/settings/peak_memory.h"

#include <sys/param.h>

#include "server/settings/flash_option.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"
#include "slab/headroom/memory_ceiling.h"
#include "slab/headroom/write_reserve.h"

#define MIB (UINT64_C(1) << 20)

#define PROGRAM        (4 * MIB)
#define THREAD         (3 * MIB / 4) /* besides its buffers for large receives */
#define BUFFERS_PART   256u          /* of the limit, for each kind of buffer that grows with it */
#define UNSYNCED_PART  16u
#define TABLES_PART    12u /* see slab/budget.c */
#define UNSYNCED_USUAL (8 * MIB)
#define RECEIVE_LEAST  (MIB / 8)
#define RECEIVE_MOST   (2 * MIB)
#define JOURNAL        (32 * MIB) /* the load of a durable log relies on this size */
#define CONNECTION     (MIB / 4)
#define SCRIPT_CACHE   (32 * MIB)
#define CLUSTER        (16 * MIB)  /* the keeper, and the buffers of links */
#define FORWARDING     (288 * MIB) /* long replies on their way between nodes */
#define BUDGETS_LEAST  (64 * MIB)  /* that the default ceiling leaves */

uint64_t
peak_memory_budget(uint64_t limit)
{
	return MAX(MEMORY_BUDGET_MIN, limit / 4);
}

uint64_t
peak_memory_journal(const struct settings *s)
{
	if (s->durable)
		return JOURNAL;
	if (s->threads >= 32 && s->memory_limit >= 2048 * MIB)
		return 4 * JOURNAL;
	return s->threads >= 16 && s->memory_limit >= 1024 * MIB ? 2 * JOURNAL : JOURNAL;
}

bool
peak_memory_journal_is_sparse(const struct settings *s)
{
	return peak_memory_journal(s) > s->memory_limit / BUFFERS_PART;
}

uint64_t
peak_memory_unsynced(const struct settings *s)
{
	const uint64_t most = MAX(JOURNAL, s->memory_limit / BUFFERS_PART * 2);

	return MIB + MIN(s->memory_limit / UNSYNCED_PART, most);
}

uint64_t
peak_memory_receive(const struct settings *s)
{
	uint64_t bytes = RECEIVE_LEAST;

	while (bytes < RECEIVE_MOST && 2 * bytes * s->threads <= s->memory_limit / BUFFERS_PART)
		bytes *= 2;
	return bytes;
}

uint64_t
peak_memory_program(const struct settings *s)
{
	const uint64_t bytes = PROGRAM + s->threads * (THREAD + peak_memory_receive(s));

	if (s->data_dir == NULL)
		return bytes;
	/* Only large items are written so fast that more is unsynced, and their tables are small. */
	return bytes + MIN(peak_memory_unsynced(s) / 4, UNSYNCED_USUAL) +
	    (peak_memory_journal_is_sparse(s) ? 0 : peak_memory_journal(s));
}

uint64_t
peak_memory_region_log(const struct settings *s)
{
	const uint64_t share = MAX(s->memory_limit / 8, 4 * MIB);

	return s->given[SETTING_region_backlog] ? s->region_backlog : MIN(s->region_backlog, share);
}

static bool
has_peers(const struct settings *s)
{
	return s->peers != NULL || s->join != NULL;
}

/* The write buffers, the reads of commands and of senders, and the table of loaded values. */
static uint64_t
flash_memory(const struct settings *s, uint64_t items)
{
	char ignored[SETTINGS_ERROR_MAX];
	struct flash_option option;

	if (flash_option_of(s, &option, ignored) != FLASH_WANTED)
		return 0;
	return MAX(16, 4 * option.count) * MIB + MIN(64 * MIB, items / 16) + items / 128;
}

/* For a large value, each file stretches its buffer, and reads one at a time. */
static uint64_t
flash_peak(const struct settings *s)
{
	char ignored[SETTINGS_ERROR_MAX];
	struct flash_option option;

	if (s->item_size_max <= MIB || flash_option_of(s, &option, ignored) != FLASH_WANTED)
		return 0;
	return option.count * (16 * MIB + 3 * s->item_size_max);
}

uint64_t
peak_memory_steady(const struct settings *s, uint64_t items)
{
	const uint64_t tables =
	    s->memory_file != NULL || s->large_pages ? items / 3 : items / TABLES_PART;
	uint64_t bytes = items + tables + peak_memory_program(s);

	bytes += flash_memory(s, items);
	bytes += has_peers(s) && !s->sidecar ? CLUSTER + 2 * s->replication_backlog : 0;
	bytes += s->region != NULL && !s->witness ? peak_memory_region_log(s) * 3 / 2 : 0;
	return bytes;
}

/* Input has one budget. Transactions have another, and keep up to two copies of what it counts. */
struct peak_memory
peak_memory_of(const struct settings *s, uint64_t ceiling)
{
	const uint64_t limit = s->memory_limit, above = MAX(ceiling, limit) - limit;
	struct peak_memory m = {.steady = peak_memory_steady(s, limit)};

	m.at_ceiling = m.steady + above + above / 4;
	m.peak = m.at_ceiling + write_reserve_size_for(limit) + s->conn_limit * CONNECTION +
	    3 * peak_memory_budget(limit);
	m.peak +=
	    s->data_dir != NULL && peak_memory_journal_is_sparse(s) ? peak_memory_journal(s) : 0;
	m.peak += limit / 6; /* the tables of tiny items */
	m.peak += has_peers(s) ? FORWARDING : 0;
	m.peak += flash_peak(s);
	m.peak += s->scripts ? 4 * s->script_memory + SCRIPT_CACHE : 0;
	return m;
}

bool
peak_memory_is_plain_cache(const struct settings *s)
{
	return !s->durable && !settings_replace_redis(s) && s->memory_ceiling == 0 &&
	    !profile_is_strict();
}

static bool
can_exceed_limit(const struct settings *s)
{
	if (s->memory_file != NULL || s->large_pages || s->witness)
		return false;
	return has_peers(s) || s->data_dir != NULL;
}

uint64_t
peak_memory_ceiling(const struct settings *s, uint64_t memory)
{
	const uint64_t limit = s->memory_limit;
	const uint64_t taken = peak_memory_of(s, 0).steady + write_reserve_size_for(limit) +
	    MAX(memory / 8, BUDGETS_LEAST);
	const uint64_t above = (memory - MIN(memory, taken)) / 5 * 4 / MIB * MIB;

	if (s->sidecar)
		return 0;
	/* A ceiling at the limit still lets one key fill the pool, as Redis' clients expect. */
	if (!can_exceed_limit(s))
		return peak_memory_is_plain_cache(s) ? 0 : limit;
	if (s->memory_ceiling != 0)
		return MAX(s->memory_ceiling, limit);
	return MIN(limit + above, memory_ceiling_mappable(limit));
}

/* ---------------------------------------------------------------- the limit that fits */

/* The margin is for the kernel's tables and sockets, dirty pages, and clients' buffers. A write
 * reserve is rarely in use, so it can stand in for that. */
#define MARGIN_PART  32u
#define MARGIN_LEAST (4 * MIB)

/* A server that may evict needs time to make room for many busy clients (store_room_claim). */
#define MARGIN_EVICTING (8 * MIB)

/* A small container has no room for tables that may never grow. If they do grow, they take this much
 * from the items (store_room_set). */
#define TABLES_UNPLANNED (4 * MIB)

#define LIMIT_LEAST (8 * MIB)

static uint64_t
full_size(const struct settings *s, uint64_t sized_for, uint64_t limit, uint64_t items)
{
	struct settings trial = *s;

	trial.memory_limit = MAX(limit, sized_for);
	trial.replication_backlog = settings_backlog(&trial);
	return peak_memory_steady(&trial, items);
}

uint64_t
peak_memory_needed(const struct settings *s, uint64_t sized_for, uint64_t limit, bool has_reserve)
{
	const uint64_t bytes = full_size(s, sized_for, limit, limit);
	const uint64_t tables = bytes - limit - full_size(s, sized_for, limit, 0);
	const bool is_preallocated = s->memory_file != NULL || s->large_pages;
	uint64_t margin = MAX(bytes / MARGIN_PART, MARGIN_LEAST);

	/* In a tight container, the reserve shrinks to this. */
	if (has_reserve)
		margin = MAX(margin, limit / 16);
	else
		margin = MAX(margin, MARGIN_EVICTING);
	return bytes + margin - (is_preallocated ? 0 : MIN(tables, TABLES_UNPLANNED));
}

uint64_t
peak_memory_room(const struct settings *s, uint64_t limit, uint64_t spare)
{
	const uint64_t tables = peak_memory_steady(s, limit) - limit - peak_memory_steady(s, 0);

	return limit + tables - MIN(tables, TABLES_UNPLANNED) + spare;
}

uint64_t
peak_memory_largest(const struct settings *s, uint64_t sized_for, uint64_t memory, bool has_reserve)
{
	const uint64_t most = (uint64_t)settings_row(SETTING_memory_limit)->max;
	uint64_t limit = LIMIT_LEAST;

	for (uint64_t step = most; step >= MIB; step /= 2)
		if (limit + step <= most &&
		    peak_memory_needed(s, sized_for, limit + step, has_reserve) <= memory)
			limit += step;
	return limit;
}

/* There are eight steps from one power of two to the next, so the result rarely changes when a new
 * kernel keeps a little more memory for itself. */
static uint64_t
share_of_machine(const struct settings *s, uint64_t memory)
{
	const uint64_t most = (uint64_t)settings_row(SETTING_memory_limit)->max;
	uint64_t limit = LIMIT_LEAST, step = MIB;

	while (limit < most &&
	    full_size(s, 0, limit + step, limit + step) + write_reserve_size_for(limit + step) <=
		memory - memory / 4) {
		limit += step;
		if (limit == 16 * step)
			step *= 2;
	}
	return limit;
}

uint64_t
peak_memory_fit(const struct settings *s, uint64_t memory, bool is_container)
{
	if (is_container && !has_peers(s))
		return peak_memory_largest(s, 0, memory, true);
	return share_of_machine(s, memory);
}

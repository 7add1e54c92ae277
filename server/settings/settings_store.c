/* server/settings/settings_store.c: the options of the item store. See settings.h. */
#include <sys/param.h>

#include "base/machine.h"
#include "server/settings/peak_memory.h"
#include "server/settings/profile.h"
#include "server/settings/settings.h"

/* A quarter of the smallest pages is the largest least chunk. */
static unsigned
chunk_min(const struct settings *s)
{
	return s->chunk_size < 4096 ? s->chunk_size : 4096;
}

/* Estimates the memory outside the store: the program, its threads, and in a cluster the backlog and
 * the keeper. Connections come on top. */
static size_t
process_overhead(const struct settings *s)
{
	const size_t program = ((size_t)12 + s->threads) << 20, keeper = (size_t)5 << 20;

	if (s->peers == NULL && s->join == NULL)
		return program;
	return program + keeper + s->replication_backlog;
}

void
settings_store_options(const struct settings *s, struct store_options *options)
{
	*options = (struct store_options){
	    .memory_limit = s->memory_limit,
	    .memory_wanted =
		s->max_memory_limit != 0 ? MIN(s->max_memory_limit, machine_memory()) : 0,
	    .memory_ceiling = peak_memory_ceiling(s, machine_memory_at_start()),
	    .item_size_ceiling = profile_item_ceiling(s),
	    .item_size_common = profile_common_item_size(s),
	    .process_overhead = process_overhead(s),
	    .tight_tables = s->data_dir != NULL,
	    .item_size_max = s->item_size_max,
	    /* The key's NUL and the value's line end count there as well. */
	    .item_overhead = settings_item_overhead(s) + 3,
	    .index_power = s->hashpower,
	    .threads = s->threads,
	    .chunk_min = s->given[SETTING_chunk_size] ? chunk_min(s) : 0,
	    .growth_factor = s->given[SETTING_growth_factor] ? s->growth_factor : 0,
	    .eviction = s->eviction,
	    .eviction_samples = s->eviction_samples,
	    .promote_hits = s->promote_hits,
	    .balance = s->balance,
	    .compress = s->compress,
	    .keeps_strays = s->durable,
	    .huge_pages = s->large_pages,
	    .preallocate = s->large_pages,
	    .memory_file = s->memory_file,
	};
}

/* server/region/log/log.c: see log.h. */
#include "server/region/log/log.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

const struct region_part log_part = {0};

uint64_t
region_log_change(
    struct region *r, unsigned slot, enum region_kind kind, const struct store_key *key)
{
	return (uint64_t){0};
}

bool
region_log_starts(struct worker *w, unsigned slot, struct ring_times *starts)
{
	return (bool){0};
}

uint64_t
region_log_starts_version(const struct region *r)
{
	return (uint64_t){0};
}

struct region_log_stats
region_log_stats(struct region *r)
{
	return (struct region_log_stats){0};
}

struct region_cursor *
region_cursor_new(struct region *r, unsigned slot, uint64_t since)
{
	return (struct region_cursor *){0};
}

void
region_cursor_free(struct region_cursor **c)
{
}

bool
region_cursor_read(struct region_cursor *c, uint64_t until, region_visitor *visit, void *context)
{
	return (bool){0};
}

uint64_t
region_cursor_reached(const struct region_cursor *c)
{
	return (uint64_t){0};
}

uint64_t
region_cursor_take_loss(struct region_cursor *c)
{
	return (uint64_t){0};
}

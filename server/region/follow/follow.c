/* server/region/follow/follow.c: see follow.h. */
#include "server/region/follow/follow.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

const struct region_part follow_part = {0};

void
follow_prepare(struct worker *w)
{
}

void
follow_freshen(struct worker *w)
{
}

void
follow_copy_command(struct conn *c, const struct command *cmd)
{
}

uint64_t
follow_checkpoint(const struct region *r, unsigned slot)
{
	return (uint64_t){0};
}

bool
follow_position(struct region *r, struct follow_source source, struct follow_position *p)
{
	return (bool){0};
}

uint64_t
follow_view(struct region *r, struct follow_source source)
{
	return (uint64_t){0};
}

struct inflow *
inflow_open(struct region *r, struct follow_source source, uint64_t view,
    const struct ring_times *ranges, int bell)
{
	return (struct inflow *){0};
}

void
inflow_close(struct inflow **f)
{
}

void
inflow_records(struct inflow *f, struct buffer *records)
{
}

void
inflow_progress(struct inflow *f, uint64_t progress)
{
}

void
inflow_gap(struct inflow *f, uint64_t start)
{
}

bool
inflow_is_full(struct inflow *f)
{
	return (bool){0};
}

const char *
inflow_failure(struct inflow *f)
{
	return (const char *){0};
}

bool
inflow_take_copy(struct inflow *f, uint64_t *horizon)
{
	return (bool){0};
}

void
inflow_copied(struct inflow *f)
{
}

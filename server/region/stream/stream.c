/* server/region/stream/stream.c: see stream.h. */
#include "server/region/stream/stream.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

const struct region_part stream_part = {0};

void
stream_command(struct conn *c, const struct command *cmd)
{
}

uint64_t
stream_followers_need(struct region *r)
{
	return (uint64_t){0};
}

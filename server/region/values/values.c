/* server/region/values/values.c: see values.h. */
#include "server/region/values/values.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

const struct region_part values_part = {0};

void
values_observe(struct region *r, unsigned slot, const struct store_mutation *m)
{
}

void
values_observe_missing(struct region *r, unsigned slot, const struct store_key *key)
{
}

void
values_raise_horizon(struct region *r, unsigned slot, uint64_t time)
{
}

uint64_t
values_horizon(struct region *r, unsigned slot)
{
	return (uint64_t){0};
}

struct values_sender *
values_sender_new(struct worker *w, unsigned slot, const struct ring_times *ranges, uint32_t kind)
{
	return (struct values_sender *){0};
}

void
values_sender_free(struct values_sender **s)
{
}

void
values_sender_add(struct values_sender *s, const struct region_entry *entry)
{
}

bool
values_sender_is_full(const struct values_sender *s)
{
	return (bool){0};
}

bool
values_sender_write(struct values_sender *s, struct buffer *to, size_t room, uint64_t progress)
{
	return (bool){0};
}

uint64_t
values_sender_holds(const struct values_sender *s)
{
	return (uint64_t){0};
}

void
values_sender_copy(struct values_sender *s, uint64_t horizon)
{
}

bool
values_sender_take_copied(struct values_sender *s)
{
	return (bool){0};
}

struct values_receiver *
values_receiver_new(struct worker *w, unsigned slot)
{
	return (struct values_receiver *){0};
}

void
values_receiver_free(struct values_receiver **v)
{
}

enum values_result
values_apply(struct values_receiver *v, const struct region_record *record,
    const struct store_key *key, bool may_store)
{
	return (enum values_result){0};
}

/* ringctl/replay/expiries.c: see expiries.h. */
#include "ringctl/replay/expiries.h"

#include <xxhash.h>

#define WAYS          8u
#define FILTER_PROBES 3u
#define DATABASE_SALT UINT64_C(0xc2b2ae3d27d4eb4f)
#define FIELDS_SALT   UINT64_C(0x9e3779b97f4a7c15)

struct deadline_slot {
	uint64_t hash;  /* 0: free */
	uint64_t value; /* at << 1 | has_fields */
};

/* As a seed, DB would cancel out against the bytes of a short key. */
uint64_t
key_hash(unsigned db, struct slice key)
{
	const uint64_t hash = XXH3_64bits(key.ptr, key.len) + db * DATABASE_SALT;

	return hash != 0 ? hash : 1;
}

bool
key_filter_init(struct key_filter *f, size_t bytes)
{
	ASSERT(bytes > 0 && (bytes & (bytes - 1)) == 0);
	*f = (struct key_filter){calloc(1, bytes), bytes};
	return f->bits != NULL;
}

void
key_filter_fini(struct key_filter *f)
{
	free(f->bits);
	f->bits = NULL;
}

/* Double hashing: Kirsch and Mitzenmacher, "Less Hashing, Same Performance". */
static size_t
bit_of(const struct key_filter *f, uint64_t hash, unsigned i)
{
	return (size_t)(hash + i * (hash >> 32 | 1)) & (f->bytes * 8 - 1);
}

void
key_filter_add(struct key_filter *f, uint64_t hash)
{
	for (unsigned i = 0; i < FILTER_PROBES; i++)
		f->bits[bit_of(f, hash, i) / 8] |= (uint8_t)(1u << bit_of(f, hash, i) % 8);
}

bool
key_filter_has(const struct key_filter *f, uint64_t hash)
{
	for (unsigned i = 0; i < FILTER_PROBES; i++)
		if ((f->bits[bit_of(f, hash, i) / 8] & 1u << bit_of(f, hash, i) % 8) == 0)
			return false;
	return true;
}

bool
expiries_init(struct expiries *d, size_t count)
{
	ASSERT(count >= WAYS);
	*d = (struct expiries){.slots = calloc(count, sizeof(*d->slots)), .count = count};
	return key_filter_init(&d->spilled, count * sizeof(*d->slots)) && d->slots != NULL;
}

void
expiries_fini(struct expiries *d)
{
	free(d->slots);
	d->slots = NULL;
	key_filter_fini(&d->spilled);
}

static struct deadline_slot *
bucket_of(const struct expiries *d, uint64_t hash)
{
	return &d->slots[(size_t)(hash >> 32) * WAYS & (d->count - 1)];
}

static struct deadline_slot *
find(struct deadline_slot *bucket, uint64_t hash)
{
	for (unsigned i = 0; i < WAYS; i++)
		if (bucket[i].hash == hash)
			return &bucket[i];
	return NULL;
}

static uint64_t
spilled_value(const struct expiries *d, uint64_t hash)
{
	return (key_filter_has(&d->spilled, hash) ? DEADLINE_UNKNOWN << 1 : 0) |
	    key_filter_has(&d->spilled, hash ^ FIELDS_SALT);
}

struct deadline
expiries_get(const struct expiries *d, uint64_t hash)
{
	const struct deadline_slot *slot = find(bucket_of(d, hash), hash);
	const uint64_t value = slot != NULL ? slot->value : spilled_value(d, hash);

	return (struct deadline){value >> 1, value & 1};
}

static struct deadline_slot *
make_room(struct expiries *d, struct deadline_slot *bucket)
{
	struct deadline_slot *slot = find(bucket, 0);

	if (slot != NULL)
		return slot;
	slot = &bucket[d->turn++ % WAYS];
	if (slot->value >> 1 != DEADLINE_NONE)
		key_filter_add(&d->spilled, slot->hash);
	if (slot->value & 1)
		key_filter_add(&d->spilled, slot->hash ^ FIELDS_SALT);
	return slot;
}

/* A key without a deadline needs a slot only to overrule the filter. */
void
expiries_set(struct expiries *d, uint64_t hash, struct deadline deadline)
{
	const uint64_t value = deadline.at << 1 | deadline.has_fields;
	struct deadline_slot *bucket = bucket_of(d, hash), *slot = find(bucket, hash);

	ASSERT(hash != 0 && deadline.at >> 63 == 0);
	if (value != 0 || spilled_value(d, hash) != 0)
		*(slot != NULL ? slot : make_room(d, bucket)) = (struct deadline_slot){hash, value};
	else if (slot != NULL)
		slot->hash = 0;
}

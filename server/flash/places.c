/* server/flash/places.c: finds a place for a value: its previous one, or the head of the ring.
 *
 * A lossy table remembers the places of loaded values, so that reads cause no writes. The key's hash
 * chooses a bucket. An entry counts only if its CHECK fits the value, the item's sequence number and
 * its own position. So threads need no lock: a torn or outdated entry fits nothing.
 * The top bits of CHECK are those of the hash.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "cluster/checksum.h"
#include "server/flash/impl.h"

#define WAYS             8u
#define MEMORY_PER_WAY   2048u       /* bytes of the store's limit */
#define CHECKSUM_BLOCK   (16u << 10) /* a value in pieces is copied so much at a time */
#define HASH_BITS        (~(UINT64_MAX >> 20))
#define SEQNO_MULTIPLIER UINT64_C(0x9e3779b97f4a7c15)

/* ---------------------------------------------------------------- checksums */

/* Each block seeds the next, and the file's id seeds the first. */
static uint64_t
continue_checksum(uint64_t sum, const char *bytes, size_t size)
{
	for (size_t at = 0; at < size; at += CHECKSUM_BLOCK)
		sum = checksum_of(bytes + at, MIN(size - at, CHECKSUM_BLOCK), sum);
	return sum;
}

uint64_t
place_checksum(const struct flash *f, const char *value, size_t size)
{
	return continue_checksum(f->id, value, size);
}

static __attribute__((noinline)) uint64_t
checksum_of_pieces(const struct flash *f, const struct store_view *view)
{
	char block[CHECKSUM_BLOCK];
	uint64_t sum = f->id;

	for (size_t at = 0, n; at < view->size; at += n) {
		n = MIN(view->size - at, sizeof(block));
		store_view_read(f->store, view, at, block, n);
		sum = continue_checksum(sum, block, n);
	}
	return sum;
}

/* ---------------------------------------------------------------- the table */

bool
known_places_init(struct flash *f)
{
	f->known_buckets = MAX(f->options.memory_limit / MEMORY_PER_WAY / WAYS, 1);
	f->known = calloc(f->known_buckets * WAYS, sizeof(*f->known));
	return f->known != NULL;
}

static struct known_place *
bucket_of(const struct flash *f, uint64_t hash)
{
	return &f->known[hash % f->known_buckets * WAYS];
}

static uint64_t
check_of(uint64_t hash, uint64_t seqno, const struct flash_place *place)
{
	const uint64_t mixed = place->checksum ^ seqno * SEQNO_MULTIPLIER ^ place->position;

	return (hash & HASH_BITS) | (mixed & ~HASH_BITS);
}

static bool
is_of_key(uint64_t check, uint64_t hash)
{
	return check != 0 && ((check ^ hash) & HASH_BITS) == 0;
}

void
places_prefetch(const struct flash *f, uint64_t hash)
{
	const struct known_place *bucket = bucket_of(f, hash);

	__builtin_prefetch(bucket);
	__builtin_prefetch(bucket + WAYS / 2);
	__builtin_prefetch(bucket + WAYS - 1);
}

void
places_remember(struct flash *f, const struct stub *stub)
{
	struct known_place *bucket = bucket_of(f, stub->hash);
	struct known_place *entry = &bucket[stub->place.checksum % WAYS];
	const uint64_t head = load_relaxed(&f->head);

	for (unsigned i = 0; i < WAYS; i++)
		if (load_relaxed(&bucket[i].check) == 0 ||
		    load_relaxed(&bucket[i].position) + f->capacity < head)
			entry = &bucket[i];
	store_relaxed(&entry->position, stub->place.position);
	store_relaxed(&entry->check, check_of(stub->hash, stub->seqno, &stub->place));
}

bool
places_know(const struct flash *f, uint64_t hash, uint64_t begin, uint64_t end)
{
	const struct known_place *bucket = bucket_of(f, hash);

	for (const struct known_place *entry = bucket; entry < bucket + WAYS; entry++) {
		const uint64_t position = load_relaxed(&entry->position);

		if (is_of_key(load_relaxed(&entry->check), hash) && position >= begin &&
		    position < end)
			return true;
	}
	return false;
}

/* The cleaner raises FLOOR before it locks any stripe. So it finds every stub below that. */
static bool
take_known(struct flash *f, uint64_t hash, uint64_t seqno, struct flash_place *place)
{
	struct known_place *bucket = bucket_of(f, hash);

	for (struct known_place *entry = bucket; entry < bucket + WAYS; entry++) {
		const uint64_t check = load_relaxed(&entry->check);

		if (!is_of_key(check, hash))
			continue;
		place->position = load_relaxed(&entry->position);
		store_relaxed(&entry->check, 0);
		if (check == check_of(hash, seqno, place) &&
		    place->position >= load_relaxed(&f->floor) && !flash_has_overwritten(f, place))
			return true;
	}
	return false;
}

bool
places_put(void *flash, const struct store_key *key, const struct store_view *view,
    struct flash_place *place)
{
	struct flash *f = flash;

	places_prefetch(f, key->hash);
	place->size = view->size;
	place->checksum = view->value != NULL ? place_checksum(f, view->value, view->size)
					      : checksum_of_pieces(f, view);
	place->was_loaded = take_known(f, key->hash, store_view_seqno(view), place);
	return place->was_loaded || writer_append(f, view, &place->position);
}

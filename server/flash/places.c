/* server/flash/places.c: finds a place for a value: its previous one, or the head of a file.
 *
 * A lossy table remembers the places of loaded values, so that reads cause no writes. The key's hash
 * chooses a bucket. An entry counts only if its CHECK fits the value, the item's sequence number and
 * its own position. So threads need no lock: a torn or outdated entry fits nothing.
 * The top bits of CHECK are those of the hash.
 */
#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/monotonic.h"
#include "cluster/checksum.h"
#include "server/flash/impl.h"

#define WAYS             8u
#define MEMORY_PER_WAY   2048u       /* bytes of the store's limit */
#define CHECKSUM_BLOCK   (16u << 10) /* a value in pieces is copied so much at a time */
#define HASH_BITS        (~(UINT64_MAX >> 20))
#define FILE_SHIFT       56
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

static uint64_t
end_checksum(const struct flash_file *f, uint64_t sum)
{
	return f->number == 0 ? sum : (sum & ~(uint64_t)UINT8_MAX) | f->number;
}

uint64_t
place_checksum(const struct flash_file *f, const char *value, size_t size)
{
	return end_checksum(f, continue_checksum(f->id, value, size));
}

static __attribute__((noinline)) uint64_t
checksum_of_pieces(const struct flash_file *f, const struct store_view *view)
{
	char block[CHECKSUM_BLOCK];
	uint64_t sum = f->id;

	for (size_t at = 0, n; at < view->size; at += n) {
		n = MIN(view->size - at, sizeof(block));
		store_view_read(f->flash->store, view, at, block, n);
		sum = continue_checksum(sum, block, n);
	}
	return end_checksum(f, sum);
}

/* Sets all of PLACE but its position. */
static void
describe(const struct flash_file *f, const struct store_view *view, struct flash_place *place)
{
	place->file = f->number;
	place->size = view->size;
	place->checksum = view->value != NULL ? place_checksum(f, view->value, view->size)
					      : checksum_of_pieces(f, view);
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

/* Sets the position of PLACE, and returns its file. */
static struct flash_file *
read_entry(const struct flash *flash, const struct known_place *entry, struct flash_place *place)
{
	const uint64_t position = load_relaxed(&entry->position);

	place->position = position & ((UINT64_C(1) << FILE_SHIFT) - 1);
	return flash->by_number[position >> FILE_SHIFT];
}

void
places_remember(struct flash *flash, const struct stub *stub)
{
	struct known_place *bucket = bucket_of(flash, stub->hash);
	struct known_place *entry = &bucket[(stub->place.checksum >> CHAR_BIT) % WAYS];
	struct flash_place old;

	for (unsigned i = 0; i < WAYS; i++)
		if (load_relaxed(&bucket[i].check) == 0 ||
		    file_has_overwritten(read_entry(flash, &bucket[i], &old), &old))
			entry = &bucket[i];
	store_relaxed(
	    &entry->position, stub->place.position | (uint64_t)stub->place.file << FILE_SHIFT);
	store_relaxed(&entry->check, check_of(stub->hash, stub->seqno, &stub->place));
}

bool
places_know(const struct flash_file *f, uint64_t hash, uint64_t begin, uint64_t end)
{
	const struct known_place *bucket = bucket_of(f->flash, hash);
	struct flash_place place;

	for (const struct known_place *entry = bucket; entry < bucket + WAYS; entry++)
		if (is_of_key(load_relaxed(&entry->check), hash) &&
		    read_entry(f->flash, entry, &place) == f && place.position >= begin &&
		    place.position < end)
			return true;
	return false;
}

/* The cleaner raises FLOOR before it locks any stripe. So it finds every stub below that. A value does
 * not return to a failed disk if there are others. */
static bool
take_known(
    struct flash *flash, uint64_t hash, const struct store_view *view, struct flash_place *place)
{
	struct known_place *bucket = bucket_of(flash, hash);

	for (struct known_place *entry = bucket; entry < bucket + WAYS; entry++) {
		const uint64_t check = load_relaxed(&entry->check);
		const struct flash_file *f;

		if (!is_of_key(check, hash))
			continue;
		f = read_entry(flash, entry, place);
		store_relaxed(&entry->check, 0);
		if (place->position < load_relaxed(&f->floor) || file_has_overwritten(f, place) ||
		    (flash->file_count > 1 && file_state(f) == FLASH_FAILED))
			continue;
		describe(f, view, place);
		if (check == check_of(hash, store_view_seqno(view), place))
			return true;
	}
	return false;
}

/* ---------------------------------------------------------------- choosing a file */

enum file_rank { HAS_ROOM, IS_FULL, IS_BUSY, HAS_FAILED, FILE_RANKS };

static enum file_rank
rank_of(const struct flash_file *f)
{
	if (f->flash->file_count == 1)
		return HAS_ROOM;
	if (file_state(f) == FLASH_FAILED)
		return HAS_FAILED;
	if (file_buffer_used(f) > f->buffer.size / 2)
		return IS_BUSY;
	/* The cleaner of a full file keeps it a little below its usable size. */
	return file_live_bytes(f) + f->capacity / FLASH_ZONES < file_usable_bytes(f) ? HAS_ROOM
										     : IS_FULL;
}

/* Each file is the first choice for a share of the keys that follows its size. So the rings come round
 * at the same rate. */
static unsigned
first_choice(const struct flash *flash, uint64_t hash)
{
	uint64_t point = hash % flash->capacity;
	unsigned i = 0;

	for (; point >= flash->files[i]->capacity; i++)
		point -= flash->files[i]->capacity;
	return i;
}

/* Returns the file that has taken the value, or NULL. A rank can change meanwhile, so each file also has
 * its turns at the worse ranks. */
static struct flash_file *
append(struct flash *flash, uint64_t hash, const struct store_view *view, uint64_t *position)
{
	const unsigned first = first_choice(flash, hash);

	for (enum file_rank worst = HAS_ROOM; worst < FILE_RANKS; worst++) {
		for (unsigned i = 0; i < flash->file_count; i++) {
			struct flash_file *f = flash->files[(first + i) % flash->file_count];

			if (rank_of(f) <= worst && writer_append(f, view, position))
				return f;
		}
	}
	store_relaxed(&flash->files[first]->refused_ms, monotonic_ms());
	return NULL;
}

bool
places_put(void *context, const struct store_key *key, const struct store_view *view,
    struct flash_place *place)
{
	struct flash *flash = context;
	const struct flash_file *f;

	if ((place->was_loaded = take_known(flash, key->hash, view, place)))
		return true;
	if ((f = append(flash, key->hash, view, &place->position)) == NULL)
		return false;
	describe(f, view, place);
	return true;
}

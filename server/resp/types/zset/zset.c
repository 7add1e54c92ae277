/* server/resp/types/zset/zset.c: see zset.h. */
#include "server/resp/types/zset/zset.h"

#include <endian.h>
#include <sys/param.h>

#include "server/resp/types/prefetch.h"

#define NOTHING     SLICE_LITERAL("")
#define BATCH_BYTES 2048u

struct slice
zset_value(char bytes[ZSET_VALUE_MAX], double score)
{
	uint64_t bits, big;

	memcpy(&bits, &score, sizeof(bits));
	big = htobe64(bits);
	memcpy(bytes, &big, sizeof(big));
	if ((bits & ~ZSET_SIGN) == 0)
		return slice_of(bytes, 0);
	return slice_of(bytes, sizeof(big) - (size_t)__builtin_ctzll(bits) / 8);
}

struct slice
zset_prefix(char bytes[ZSET_PREFIX], uint64_t order)
{
	const uint64_t big = htobe64(order);

	bytes[0] = ZSET_SECTION;
	memcpy(bytes + 1, &big, sizeof(big));
	return slice_of(bytes, ZSET_PREFIX);
}

/* ---------------------------------------------------------------- reading */

/* Splits a key of the second section. A failed structure may have any key there. */
static inline struct slice
split_key(struct slice key, double *score)
{
	const bool has_prefix = likely(key.len >= ZSET_PREFIX);

	if (score != NULL)
		*score = has_prefix ? zset_score_in(key.ptr) : 0;
	if (has_prefix)
		slice_advance(&key, ZSET_PREFIX);
	return key;
}

struct slice
zset_at(struct structure *s, uint32_t rank, double *score)
{
	if (s->is_tree)
		return split_key(structure_key(s, s->count / 2 + rank), score);
	if (score != NULL)
		*score = zset_score_of(structure_value(s, rank));
	return structure_key(s, rank);
}

static uint32_t
packed_rank(struct structure *s, uint64_t order, struct slice member)
{
	uint32_t low = 0, high = s->count;

	while (low < high) {
		const uint32_t probe = (low + high) / 2;
		const uint64_t other = zset_order(zset_score_of(structure_value(s, probe)));

		if (other < order ||
		    (other == order && zset_compare_members(structure_key(s, probe), member) < 0))
			low = probe + 1;
		else
			high = probe;
	}
	return low;
}

uint32_t
zset_count_before(struct structure *s, uint64_t order, struct slice member)
{
	const uint32_t length = zset_length(s);
	char prefix[ZSET_PREFIX];
	uint32_t entry;

	if (!s->is_tree)
		return packed_rank(s, order, member);
	(void)structure_find(s, zset_prefix(prefix, order), member, &entry);
	entry = entry > length ? entry - length : 0;
	return entry < length ? entry : length;
}

/* ---------------------------------------------------------------- editing */

static void
insert_ordered(struct structure *s, struct slice member, double score)
{
	char bytes[ZSET_PREFIX];
	const struct slice prefix = zset_prefix(bytes, zset_order(score));
	uint32_t entry;

	(void)structure_find(s, prefix, member, &entry);
	structure_insert(s, entry, prefix, member, NOTHING);
}

/* Removes the entry by score of the MEMBER that had PLACE, and returns how many entries follow it. */
static uint32_t
remove_ordered(struct structure *s, struct zset_place place, struct slice member)
{
	char prefix[ZSET_PREFIX];
	uint32_t entry = structure_has_nodes(s) ? 0 : structure_follower(s, place.entry);

	if (entry == 0 &&
	    !structure_find(s, zset_prefix(prefix, zset_order(place.score)), member, &entry))
		return 0;
	structure_remove(s, entry, 1);
	return s->count - entry;
}

/* remove_ordered, but the entry by hash also gets VALUE, or is removed if that is NULL. A dense tree
 * computes the entry by score from it, so there it changes last. With nodes it changes first, while its
 * leaf is at hand. */
static ALWAYS_INLINE uint32_t
unrank(struct structure *s, struct zset_place place, struct slice member, const struct slice *value)
{
	const bool has_nodes = structure_has_nodes(s);
	const uint32_t later = has_nodes ? 0 : remove_ordered(s, place, member);

	if (value != NULL)
		structure_set_value(s, place.entry, *value);
	else
		structure_remove(s, place.entry, 1);
	return has_nodes ? remove_ordered(s, place, member) : later;
}

/* Makes the packed S a tree, with the new MEMBER. */
static void
unpack_with(struct structure *s, struct slice member, struct slice value)
{
	struct slice entries = structure_unpack(s);

	while (!structure_has_failed(s)) {
		uint32_t entry;

		if (!members_find(s, member, &entry)) {
			members_insert(s, entry, member, value);
			insert_ordered(s, member, zset_score_of(value));
		}
		if (!structure_take_entry(&entries, &member, &value))
			break;
	}
}

void
zset_put_at(struct structure *s, struct zset_place place, struct slice member, double score)
{
	char bytes[ZSET_VALUE_MAX];
	const struct slice value = zset_value(bytes, score);

	if (s->is_tree) {
		if (place.found)
			(void)unrank(s, place, member, &value);
		else
			members_insert(s, place.entry, member, value);
		insert_ordered(s, member, score);
		return;
	}
	if (place.found)
		structure_remove(s, place.entry, 1);
	if (s->count < ZSET_PACKED_MAX && structure_stays_packed(s, member.len + value.len))
		structure_insert(
		    s, packed_rank(s, zset_order(score), member), NOTHING, member, value);
	else
		unpack_with(s, member, value);
}

bool
zset_put(struct structure *s, struct slice member, double score)
{
	const struct zset_place place = zset_find(s, member);

	zset_put_at(s, place, member, score);
	return !place.found;
}

/* A client that takes jobs from a queue removes the range that it has just read. */
uint32_t
zset_remove(struct structure *s, const struct slice *members, uint32_t n)
{
	const struct zset_place place = zset_find(s, members[0]);
	uint32_t later, rank, run = 0;

	if (!place.found)
		return 0;
	if (!s->is_tree) {
		structure_remove(s, place.entry, 1);
		return 1;
	}
	later = unrank(s, place, members[0], NULL);
	if (n == 1 || later > zset_length(s))
		return 1;
	rank = zset_length(s) - later;
	while (run < MIN(MIN(n - 1, later), ZSET_REMOVE_STEP) &&
	    slice_equal(zset_at(s, rank + run, NULL), members[1 + run]))
		run++;
	zset_remove_ranks(s, rank, run);
	return 1 + run;
}

/* Members that were read together, because a tree reaches the next rank faster than a distant one. */
struct batch {
	uint32_t count;
	struct slice members[STRUCTURE_AHEAD_MAX];
	char copies[BATCH_BYTES];
};

/* Reads at least one of the N members whose entries by score begin at FIRST. */
static void
read_batch(struct structure *s, uint32_t first, uint32_t n, struct batch *b)
{
	size_t used = 0;

	for (b->count = 0; b->count < n && b->count < STRUCTURE_AHEAD_MAX; b->count++) {
		const struct slice member = split_key(structure_key(s, first + b->count), NULL);

		if (member.len > sizeof(b->copies) - used) {
			/* Without a copy, it lasts until the first edit. */
			if (b->count == 0)
				b->members[b->count++] = member;
			return;
		}
		bytes_copy(b->copies + used, member.ptr, member.len);
		b->members[b->count] = slice_of(b->copies + used, member.len);
		used += member.len;
	}
}

static void
prefetch_batch(const struct structure *s, const struct batch *b)
{
	uint64_t words[STRUCTURE_AHEAD_MAX];
	char prefix[MEMBERS_PREFIX];

	for (uint32_t i = 0; i < b->count; i++)
		words[i] = structure_word(members_prefix(prefix, b->members[i]), b->members[i]);
	structure_look_ahead(s, words, b->count);
}

/* The entries by score go last and together, so that their leaves do not shrink again and again. */
static ALWAYS_INLINE uint32_t
remove_ranks(struct structure *s, uint32_t rank, uint32_t n, uint64_t most_effort)
{
	uint32_t first = s->is_tree ? s->count / 2 + rank : rank, entry;
	struct batch b;

	for (uint32_t done = 0; s->is_tree && done < n && !structure_has_failed(s);
	     done += b.count) {
		if (done >= ZSET_REMOVE_STEP && s->effort > most_effort) {
			n = done;
			break;
		}
		read_batch(s, first + done, n - done, &b);
		if (b.count > 1 && s->count >= PREFETCH_ENTRIES_MIN)
			prefetch_batch(s, &b);
		for (uint32_t i = 0; i < b.count; i++) {
			if (members_find(s, b.members[i], &entry) && entry < first) {
				structure_remove(s, entry, 1);
				first--;
			}
		}
	}
	if (n > 0)
		structure_remove(s, first, n);
	return n;
}

void
zset_remove_ranks(struct structure *s, uint32_t rank, uint32_t n)
{
	(void)remove_ranks(s, rank, n, UINT64_MAX);
}

uint32_t
zset_remove_some(struct structure *s, uint32_t rank, uint32_t n, uint64_t effort)
{
	/* A replica may have a short tree in the dense form, which suits only short steps. */
	if (s->is_tree && zset_length(s) <= ZSET_PACKED_MAX)
		n = MIN(n, ZSET_REMOVE_STEP);
	return remove_ranks(s, rank, n, s->effort + effort);
}

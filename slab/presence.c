/* slab/presence.c: see presence.h. The table has 16 words for each group of buckets. */
#include "slab/presence.h"

#include "slab/flush.h"
#include "slab/ref.h"

#define LACKS_0 1u /* the mark of database 0 */

static uint64_t *
words_of(const struct store *st, uint64_t number)
{
	return (uint64_t *)(void *)st->presence.base + number / PRESENCE_GROUP * KEY_LOW_DATABASES;
}

static bool
has_mark(const struct store *st, uint32_t number, unsigned db)
{
	return load_relaxed(&words_of(st, number)[db]) >> number % PRESENCE_GROUP & 1;
}

static unsigned
marks_of(const struct store *st, uint32_t number)
{
	unsigned marks = 0;

	for (unsigned rest = load_relaxed(&st->databases_used) | 1; rest != 0; rest &= rest - 1)
		marks |= has_mark(st, number, (unsigned)__builtin_ctz(rest)) ? rest & -rest : 0;
	return marks;
}

/* The buckets of a word belong to different stripes. */
static void
flip(struct store *st, uint32_t number, unsigned marks)
{
	struct stripe *s = stripe_of_bucket(st, number);

	lock_assert_held(&s->lock);
	if ((marks & LACKS_0) && s->foreign != UINT16_MAX)
		s->foreign = (uint16_t)(has_mark(st, number, 0) ? s->foreign - 1 : s->foreign + 1);
	for (; marks != 0; marks &= marks - 1)
		(void)__atomic_fetch_xor(&words_of(st, number)[__builtin_ctz(marks)],
		    UINT64_C(1) << number % PRESENCE_GROUP, __ATOMIC_RELEASE);
}

static unsigned
database_of(const struct item *it)
{
	return store_database_class(key_name_db(slice_of(it->data, it->nkey)));
}

/* ---------------------------------------------------------------- marking */

void
presence_mark(struct store *st, struct stripe *s, const struct store_key *key)
{
	const unsigned named = key_name_db(slice_of(key->data, key->len));
	const unsigned db = store_database_class(named), bit = 1u << db;
	const uint32_t number = bucket_number(key->hash, load_acquire(&st->nbuckets));

	if (db == 0) {
		flip(st, number, has_mark(st, number, 0) ? LACKS_0 : 0);
		return;
	}
	if (key_db_is_high(named) && !key_name_is_placed(slice_of(key->data, key->len)))
		raise_relaxed(&st->databases_end, named + 1);
	s->databases |= (uint16_t)bit;
	if (has_mark(st, number, db))
		return;
	if (!(load_relaxed(&st->databases_used) & bit))
		(void)__atomic_fetch_or(&st->databases_used, bit, __ATOMIC_RELAXED);
	if (bucket_match(&st->buckets[number], 0) == SLOTS_ALL && !has_mark(st, number, 0))
		flip(st, number, LACKS_0);
	flip(st, number, bit);
}

void
presence_renew(struct store *st, uint32_t number, uint32_t from)
{
	unsigned found = 0;

	if (marks_of(st, from) == 0)
		return;
	for (const struct bucket *b = &st->buckets[number]; b != NULL; b = bucket_next(st, b))
		for (unsigned i = 0; i < BUCKET_SLOTS; i++)
			found |= b->refs[i] != 0 ? 1u << database_of(item_at(st, b->refs[i])) : 0;
	flip(st, number, marks_of(st, number) ^ (found == 0 ? 0 : found ^ LACKS_0));
}

/* A mark of database 0 sends each new key of its stripe through presence_mark. That pays only while
 * many buckets are empty. */
void
presence_note_absence(struct store *st, uint32_t number, unsigned db)
{
	const struct bucket *b = &st->buckets[number];

	presence_review(st, number, number);
	if (db != 0 || bucket_match(b, 0) != SLOTS_ALL || has_mark(st, number, 0))
		return;
	ASSERT(b->next == 0);
	if (items_roughly(st) < load_relaxed(&st->nbuckets))
		flip(st, number, LACKS_0);
}

/* ---------------------------------------------------------------- skipping */

/* A bit for each bucket in the group of NUMBER that may have a key of DB. */
static uint64_t
candidates(const struct store *st, uint64_t number, unsigned db)
{
	const uint64_t word = load_acquire(&words_of(st, number)[db]);

	return db == 0 ? ~word : word;
}

/* A bit for each of the first COUNT buckets of a group. */
static uint64_t
first_of_group(uint64_t count)
{
	return count < PRESENCE_GROUP ? (UINT64_C(1) << count) - 1 : UINT64_MAX;
}

/* The first group of steps from GROUP on that may have a key of DB, or else the first that is not
 * below END. Sets a bit in *FOUND for each such step. A scan of few keys spends its time here. */
static uint32_t
seek_group(const struct store *st, uint32_t group, uint32_t end, uint32_t steps, unsigned db,
    uint64_t *found)
{
	const uint64_t *word = &words_of(st, group)[db];
	const uint64_t inverted = db == 0 ? UINT64_MAX : 0;
	uint64_t bits = 0, nbuckets;

	for (; group < end; group += PRESENCE_GROUP, word += KEY_LOW_DATABASES) {
		bits = load_acquire(word) ^ inverted;
		for (uint64_t n = group + steps;
		     unlikely(n < (nbuckets = load_acquire(&st->nbuckets))); n += steps)
			bits |= candidates(st, n, db) & first_of_group(nbuckets - n);
		if (bits != 0)
			break;
	}
	*found = bits;
	return group;
}

uint64_t
presence_seek(const struct store *st, struct store_scan *at, uint32_t end, unsigned db)
{
	const unsigned mark = store_database_class(db);

	ASSERT(at->steps % PRESENCE_GROUP == 0 && at->next < end && end <= at->steps);
	while (at->next < end && db < load_relaxed(&st->databases_end)) {
		uint64_t steps;
		const uint32_t group = seek_group(
		    st, at->next - at->next % PRESENCE_GROUP, end, at->steps, mark, &steps);

		if (group >= end)
			break;
		if (group < at->next)
			steps &= ~first_of_group(at->next - group);
		if ((steps &= first_of_group(end - group)) != 0) {
			at->next = group + (uint32_t)__builtin_ctzll(steps);
			return steps;
		}
		at->next = group + PRESENCE_GROUP;
	}
	at->next = end;
	return 0;
}

uint32_t
presence_next(
    const struct store *st, uint32_t databases, uint32_t number, uint32_t stride, uint32_t end)
{
	const uint64_t bit = UINT64_C(1) << number % PRESENCE_GROUP;

	ASSERT(stride % PRESENCE_GROUP == 0);
	for (; number < end; number += stride)
		for (uint32_t rest = databases; rest != 0; rest &= rest - 1)
			if (candidates(st, number, (unsigned)__builtin_ctz(rest)) & bit)
				return number;
	return number;
}

bool
presence_covers(const struct store *st, uint32_t number, const struct item *it)
{
	return (marks_of(st, number) ^ LACKS_0) >> database_of(it) & 1 &&
	    (!has_mark(st, number, 0) || stripe_of_bucket(st, number)->foreign != 0);
}

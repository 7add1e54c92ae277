/* ringctl/verify/ledger.c: see ledger.h. A record is a head, a fingerprint and a key. */
#include "ringctl/verify/ledger.h"

#include <xxhash.h>

#include "ringctl/buffer.h"
#include "ringctl/progress.h"
#include "ringctl/verify/piles.h"

#define PILE_BITS   10u
#define BLOCK_BYTES 8192u

struct ledger {
	struct piles *piles;
};

struct head {
	uint32_t key_len;
	uint16_t side : 1, database : 15;
	uint16_t fingerprint_len;
};

/* A record of the pile that is being joined. */
struct entry {
	uint64_t hash;
	struct head head;
	const char *fingerprint; /* the key follows */
};

struct ledger *
ledger_new(void)
{
	struct ledger *l = allocated(malloc(sizeof(*l)));

	l->piles = piles_new(1u << PILE_BITS, BLOCK_BYTES);
	return l;
}

void
ledger_free(struct ledger **l)
{
	piles_free(&(*l)->piles);
	free(*l);
	*l = NULL;
}

static uint64_t
hash_of(unsigned database, struct slice key)
{
	return XXH3_64bits_withSeed(key.ptr, key.len, database);
}

void
ledger_add(struct ledger *l, enum side side, unsigned database, struct slice key,
    const struct fingerprint *f)
{
	const struct head head = {
	    (uint32_t)key.len, side & 1, database & INT16_MAX, (uint16_t)fingerprint_bytes(f)};
	const struct slice parts[] = {
	    {(const char *)&head, sizeof(head)}, {(const char *)f, head.fingerprint_len}, key};

	ASSERT(database <= LEDGER_LIBRARIES && key.len <= UINT32_MAX);
	piles_add(l->piles, (unsigned)(hash_of(database, key) >> (64 - PILE_BITS)), parts, 3);
}

static struct slice
key_of(const struct entry *e)
{
	return slice_of(e->fingerprint + e->head.fingerprint_len, e->head.key_len);
}

static int
compare_keys(const struct entry *a, const struct entry *b)
{
	if (a->hash != b->hash)
		return a->hash < b->hash ? -1 : 1;
	if (a->head.database != b->head.database)
		return a->head.database - b->head.database;
	if (a->head.key_len != b->head.key_len)
		return a->head.key_len < b->head.key_len ? -1 : 1;
	return memcmp(key_of(a).ptr, key_of(b).ptr, a->head.key_len);
}

/* The cluster's copy of a key comes first. */
static int
compare_entries(const void *left, const void *right)
{
	const struct entry *a = left, *b = right;
	const int order = compare_keys(a, b);

	return order != 0 ? order : b->head.side - a->head.side;
}

static void
index_records(struct slice records, struct buffer *entries)
{
	while (records.len > 0) {
		struct entry e = {.fingerprint = records.ptr + sizeof(e.head)};

		memcpy(&e.head, records.ptr, sizeof(e.head));
		e.hash = hash_of(e.head.database, key_of(&e));
		slice_advance(&records, sizeof(e.head) + e.head.fingerprint_len + e.head.key_len);
		buffer_put(entries, &e, sizeof(e));
	}
}

/* Visits the key of E, and returns the first entry of the next key. */
static const struct entry *
join_key(const struct entry *e, const struct entry *end, const struct ledger_visitor *v)
{
	struct pair pair = {.database = e->head.database, .key = key_of(e)};
	const struct entry *first = e;

	do {
		struct fingerprint *f = &pair.sides[e->head.side];

		if (f->type == FINGERPRINT_ABSENT || !v->differs(v->context, &pair)) {
			*f = (struct fingerprint){0};
			memcpy(f, e->fingerprint, e->head.fingerprint_len);
		}
	} while (++e < end && compare_keys(first, e) == 0);
	v->visit(v->context, &pair);
	return e;
}

void
ledger_join(struct ledger *l, const struct ledger_visitor *visitor)
{
	struct buffer records = {0}, index = {0};

	for (unsigned pile = 0; pile < 1u << PILE_BITS; pile++) {
		struct entry *entries;
		size_t count;

		records.len = index.len = 0;
		while (piles_take(l->piles, pile, &records))
			;
		index_records(buffer_bytes(&records), &index);
		if ((count = index.len / sizeof(*entries)) == 0)
			continue;
		entries = (void *)index.data;
		qsort(entries, count, sizeof(*entries), compare_entries);
		for (const struct entry *e = entries; e < entries + count;)
			e = join_key(e, entries + count, visitor);
		progress_add(count, 0);
	}
	buffer_fini(&records);
	buffer_fini(&index);
}

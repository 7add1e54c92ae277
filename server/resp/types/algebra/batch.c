/* server/resp/types/algebra/batch.c: see batch.h. */
#include "server/resp/types/algebra/batch.h"

#include <endian.h>
#include <sys/param.h>

#include "server/exec/count.h"
#include "server/resp/item.h"
#include "server/resp/types/collection.h"

void
batch_fini(struct batch *b)
{
	buffer_fini(&b->bytes);
	buffer_fini(&b->members);
}

void
batch_hash(struct batch *b)
{
	for (struct batch_member *m = b->next; !b->has_hashes && m != b->end; m++)
		m->hash = members_hash(m->scored.member);
	b->has_hashes = true;
}

/* ---------------------------------------------------------------- from a structure */

/* A Shell sort, with Ciura's gaps. Most packed structures have a few members. */
static void
sort_by_hash(struct batch_member *all, uint32_t n)
{
	static const uint8_t gaps[] = {132, 57, 23, 10, 4, 1};

	for (const uint8_t *gap = gaps; gap < gaps + sizeof(gaps); gap++) {
		for (uint32_t i = *gap; i < n; i++) {
			const struct batch_member m = all[i];
			uint32_t hole = i;

			for (; hole >= *gap && batch_compare(&m, &all[hole - *gap]) < 0;
			     hole -= *gap)
				all[hole] = all[hole - *gap];
			all[hole] = m;
		}
	}
}

/* zset_score_of without a loop. It reads ZSET_VALUE_MAX bytes. */
static inline double
score_in(const char *value, uint32_t len)
{
	uint64_t bits;
	double score;

	memcpy(&bits, value, sizeof(bits));
	bits = be64toh(bits) & (len < sizeof(bits) ? ~(UINT64_MAX >> 8 * len) : UINT64_MAX);
	memcpy(&score, &bits, sizeof(score));
	return score;
}

/* Makes the N members of B from their entries at PLACES, whose keys begin with PREFIX bytes. Imported
 * entries may lack that prefix. */
static ALWAYS_INLINE void
take_entries(struct batch *b, const struct structure_place *places, uint32_t n, size_t prefix,
    bool has_scores)
{
	const char *const bytes = buffer_bytes(&b->bytes).ptr;

	for (struct batch_member *m = b->next; n > 0; n--, m++, places++) {
		const struct slice key = slice_of(bytes + places->offset, places->key_len);

		*m = (struct batch_member){.scored = {key, 1}};
		if (unlikely(key.len < prefix))
			continue;
		slice_advance(&m->scored.member, prefix);
		if (prefix == ZSET_PREFIX)
			m->scored.score = zset_score_in(key.ptr);
		else if (has_scores)
			m->scored.score = score_in(key.ptr + key.len, places->value_len);
		if (prefix == MEMBERS_PREFIX) {
			memcpy(&m->hash, key.ptr + 1, sizeof(m->hash));
			m->hash = be32toh(m->hash);
		}
	}
}

void
batch_read(struct batch *b, struct structure *s, bool by_hash, uint32_t rank, uint32_t count)
{
	const bool is_zset = s->type == STORE_ZSET, by_score = is_zset && s->is_tree && !by_hash;
	const bool comes_whole = by_hash && !s->is_tree;
	const uint32_t length = members_count(s), first = comes_whole ? 0 : MIN(rank, length);
	struct structure_place places[STRUCTURE_PACKED_ENTRIES];
	uint32_t n = comes_whole ? length : MIN(count, length - first);

	ASSERT(n <= STRUCTURE_PACKED_ENTRIES);
	b->bytes.len = b->members.len = 0;
	b->next = b->end = NULL;
	n = structure_copy(s, by_score ? length + first : first, n,
	    comes_whole ? SIZE_MAX : count * BATCH_MEMBER_BYTES, &b->bytes, places);
	buffer_append_u64(&b->bytes, 0); /* for score_in */
	if (n == 0 || b->bytes.failed ||
	    (b->next = (void *)buffer_extend(&b->members, n * sizeof(*b->next))) == NULL)
		return;
	b->end = b->next + n;
	b->has_hashes = !by_score && s->is_tree && s->type != STORE_LIST;
	if (by_score)
		take_entries(b, places, n, ZSET_PREFIX, true);
	else if (b->has_hashes)
		take_entries(b, places, n, MEMBERS_PREFIX, is_zset);
	else
		take_entries(b, places, n, 0, is_zset);
	if (comes_whole) {
		batch_hash(b);
		sort_by_hash(b->next, n);
	}
}

/* ---------------------------------------------------------------- from a reply */

void
batch_decode(
    struct batch *b, struct slice encoded, bool (*take)(struct slice *from, struct scored *m))
{
	struct batch_member m = {0};

	b->bytes.len = b->members.len = 0;
	b->has_hashes = false;
	buffer_append(&b->bytes, encoded);
	encoded = buffer_bytes(&b->bytes);
	while (take(&encoded, &m.scored))
		buffer_append(&b->members, slice_of((const char *)&m, sizeof(m)));
	b->next = b->end = (void *)b->members.data;
	if (b->members.len > 0)
		b->end += b->members.len / sizeof(m);
}

/* ---------------------------------------------------------------- local keys */

/* Opens the key of T as S. A hash without living fields is missing, as it is for collection_read. */
static enum structure_result
open_as(struct structure *s, struct target *t, unsigned types, struct store_key *hidden)
{
	const unsigned how = resp_is_no_touch(t->conn) ? 0 : STRUCTURE_COUNT;
	enum structure_result result;
	struct store_view view;

	structure_init(s, t->store, &t->key, t->tail, STORE_STRING);
	result = structure_open(s, how);
	if (result != STRUCTURE_OK || !s->found || (types & TYPE_BIT(s->type)))
		return result;
	structure_cancel(s);
	if (item_peek(t, 0, &view))
		return STRUCTURE_WRONG_TYPE;
	*hidden = t->key;
	store_key_hide(hidden);
	structure_init(s, t->store, hidden, t->tail, STORE_STRING);
	return structure_open(s, 0);
}

static void
read_key(struct conn *c, void *context)
{
	struct local_read *r = context;
	struct store_key hidden;
	struct structure s;
	struct target t;
	bool found;

	target_init(&t, c, resp_db(c), r->key);
	r->result = open_as(&s, &t, r->types, &hidden);
	found = s.found || r->result == STRUCTURE_WRONG_TYPE;
	if (r->result == STRUCTURE_OK) {
		r->body(&s, r->context);
		r->result = structure_close(&s);
	}
	structure_fini(&s);
	if (r->counts) {
		item_count_read(&t, found);
		return;
	}
	note_keys(c, &t.key, 1, HOTKEYS_READ, !found);
	if (!found)
		notify_miss(c->worker, t.db, t.name);
}

bool
local_read(struct program *p, struct local_read *r)
{
	if (!program_read_here(p, read_key, r))
		return false;
	if (r->result != STRUCTURE_OK) {
		program_clear_reply(p);
		(void)collection_reply_refusal(p->conn, r->result);
	}
	return true;
}

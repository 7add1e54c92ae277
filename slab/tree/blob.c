/* slab/tree/blob.c: the part of a large entry that is not in its leaf.
 *
 * The blobs of an entry form a tree, not a chain, so the page mover reaches the item in a few steps.
 * The last blob has the smallest class that fits. If it would just exceed a class, the excerpt takes the
 * excess.
 *
 * A sorted set has each member in two keys (server/resp/types/zset/zset.h), which share their blobs.
 * Edits and copies do not say so. The second key shows where to look for the first, and the bytes
 * are compared, so entries with any other layout are merely not shared.
 */
#include "base/progress.h"
#include "slab/tree/tree.h"

#include <sys/param.h>

#include "slab/class.h"

#define SORTED_MAX    176u /* the same in the emptier leaves of keys that arrive in any order */
#define FRONT_MIN     8u   /* for the key_word */
#define FRONT_MAX     32u  /* such a key stays whole */
#define EXCESS_MAX    224u
#define EXCESS_WEIGHT 4u /* so many more bytes in a leaf leave one byte unused */

/* A member of a sorted set follows HASH_PREFIX in one key, and this in the other. */
#define BY_SCORE_PREFIX 9u
#define SCORE_MAX       8u
#define MEMBER_FRONT    (FRONT_MIN - HASH_PREFIX) /* both excerpts have so much of the member */

static_assert(ENTRY_HEAD_MAX + FRONT_MAX + REF_BYTES + ENTRY_HEAD_MAX + EXCESS_MAX <= EXCERPT_MAX,
    "an excerpt fits");

static char *
blob_bytes(struct node *n)
{
	return n->form == NODE_TAIL ? (char *)n + TAIL_HEADER
				    : n->data + (size_t)BLOB_FANOUT * REF_BYTES;
}

static struct node *
blob_at(const struct store *st, uint32_t first, uint32_t number)
{
	struct node *above;

	if (number == 0)
		return node_at(st, first);
	above = blob_at(st, first, (number - 1) / BLOB_FANOUT);
	return node_at(st, link_load(node_link(st, above, (number - 1) % BLOB_FANOUT)));
}

/* ---------------------------------------------------------------- reading */

/* The bytes of the body that lie together from OFFSET on. */
static struct slice
piece_from(const struct store *st, const struct excerpt *excerpt, uint32_t offset)
{
	const uint32_t spilled = excerpt_spilled(excerpt), room = blob_room(st);
	const uint32_t at = offset - (uint32_t)excerpt->front.len;

	if (offset < excerpt->front.len)
		return slice_of(excerpt->front.ptr + offset, excerpt->front.len - offset);
	if (at >= spilled)
		return slice_of(
		    excerpt->back.ptr + (at - spilled), excerpt->back.len - (at - spilled));
	return slice_of(blob_bytes(blob_at(st, link_load(excerpt->link), at / room)) + at % room,
	    MIN(room - at % room, spilled - at));
}

struct slice
blob_read(struct tree *t, const struct excerpt *excerpt, uint32_t offset, uint32_t len, char *to)
{
	structure_spend(t->owner, len / EFFORT_BYTES);
	for (uint32_t done = 0; done < len;) {
		const struct slice piece = piece_from(t->store, excerpt, offset + done);
		const uint32_t n = MIN((uint32_t)piece.len, len - done);

		if (n == len)
			return slice_of(piece.ptr, len);
		memcpy(to + done, piece.ptr, n);
		done += n;
		if (done % PROGRESS_STEP < n)
			progress_report();
	}
	t->written = MAX(t->written, len);
	return slice_of(to, len);
}

struct slice
blob_key(struct tree *t, struct entry cell)
{
	const struct excerpt excerpt = excerpt_of(t->store, cell);

	return blob_read(t, &excerpt, 0, excerpt.key_len, t->key.data);
}

struct slice
blob_value(struct tree *t, struct entry cell)
{
	const struct excerpt excerpt = excerpt_of(t->store, cell);

	return blob_read(t, &excerpt, excerpt.key_len, excerpt.value_len, t->value.data);
}

/* ---------------------------------------------------------------- sorted sets */

/* The bytes of E's key before a member that is worth sharing, or 0. */
static uint32_t
member_offset(const struct tree *t, struct entry e)
{
	const uint32_t offset = e.body[0] == 0 ? HASH_PREFIX : BY_SCORE_PREFIX;

	if (t->owner->type != STORE_ZSET || e.value_len > SCORE_MAX)
		return 0;
	return e.key_len + HASH_PREFIX > EXCERPT_ABOVE + offset ? offset : 0;
}

/* The entry by score usually follows, and then needs no search. */
static void
note_twin(struct tree *t, struct node *blob, const struct excerpt *excerpt)
{
	const bool is_member =
	    t->owner->type == STORE_ZSET && excerpt->back.len == excerpt->value_len;

	t->twin = is_member && blob->form == NODE_TAIL ? blob : NULL;
	t->twin_len = excerpt_spilled(excerpt);
}

static bool
suits_twin(struct tree *t, struct slice bytes)
{
	return t->twin != NULL && *blob_sharer(t->twin) == 0 &&
	    slice_equal(slice_of(blob_bytes(t->twin), t->twin_len), bytes);
}

/* The first blob of MEMBER's entry by hash, if it can be shared. */
static struct node *
find_twin(struct tree *t, struct slice member)
{
	const uint32_t hash = htobe32(structure_hash(member));
	char prefix[HASH_PREFIX] = {0};
	struct sought sought;
	struct node *blob;
	struct excerpt excerpt;
	uint32_t rank;

	memcpy(prefix + 1, &hash, sizeof(hash));
	sought = sought_of(slice_of(prefix, sizeof(prefix)), member);
	if (!tree_find(t, &sought, &rank) || !cell_is_excerpt(tree_entry(t, rank)))
		return NULL;
	excerpt = excerpt_of(t->store, tree_entry(t, rank));
	blob = node_at(t->store, link_load(excerpt.link));
	return excerpt.front.len == FRONT_MIN && excerpt.back.len == excerpt.value_len &&
		*blob_sharer(blob) == 0
	    ? blob
	    : NULL;
}

/* ---------------------------------------------------------------- writing */

bool
blob_is_wanted(const struct tree *t, struct entry e)
{
	const bool is_sequence = t->owner->type == STORE_LIST || t->owner->type == STORE_STREAM;

	return entry_len(e) > (is_sequence ? INLINE_MAX : SORTED_MAX) || member_offset(t, e) > 0;
}

static uint32_t
last_len(const struct store *st, uint32_t len)
{
	return (len - 1) % blob_room(st) + 1;
}

/* How many of LEN bytes are better kept out of the blobs. */
static uint32_t
excess_of(const struct store *st, uint32_t len)
{
	const uint32_t last = last_len(st, len), needed = TAIL_HEADER + last;
	const uint32_t number = class_for(st, needed), below = st->classes[number - 1].chunk_size;

	if (last < len && last <= EXCESS_MAX)
		return last;
	if (below <= TAIL_HEADER || needed - below > EXCESS_MAX)
		return 0;
	return needed - below < EXCESS_WEIGHT * (st->classes[number].chunk_size - needed)
	    ? needed - below
	    : 0;
}

/* Chooses the front and the back of E. */
static struct excerpt
cut(const struct tree *t, struct entry e)
{
	const uint32_t offset = member_offset(t, e);
	uint32_t front = offset + MEMBER_FRONT, back = e.value_len;

	if (offset == 0) {
		uint32_t excess;

		front = e.key_len <= FRONT_MAX ? e.key_len : FRONT_MIN;
		excess = excess_of(t->store, entry_len(e) - front);
		back = MIN(excess, e.value_len);
		front += excess - back;
	}
	return (struct excerpt){e.key_len, e.value_len, slice_of(e.body, front),
	    slice_of(e.body + entry_len(e) - back, back), NULL};
}

/* Writes the blob NUMBER of BYTES and those below it. TAIL is the last. */
static struct node *
write_from(struct tree *t, struct slice bytes, size_t number, struct node *tail)
{
	const size_t room = blob_room(t->store), at = number * room;
	const size_t first = BLOB_FANOUT * number + 1;
	struct node *n = at + room < bytes.len ? node_new(t, NODE_BLOB) : tail;
	uint32_t i = 0;

	chunk_write(blob_bytes(n), bytes.ptr + at, MIN(bytes.len - at, room));
	for (; i < BLOB_FANOUT && (first + i) * room < bytes.len; i++) {
		struct node *child = write_from(t, bytes, first + i, tail);
		const uint32_t ref = ref_of(t->store, child);

		chunk_write(node_link(t->store, n, i), &ref, sizeof(ref));
		store_release(&child->parent, ref_of(t->store, n));
	}
	if (n != tail)
		store_relaxed(&n->count, (uint16_t)i);
	return n;
}

static struct node *
write_blobs(struct tree *t, struct slice bytes)
{
	const struct store *st = t->store;
	const uint32_t len = (uint32_t)bytes.len;
	struct node *tail = node_take(t, blob_count(st, len) - 1, NODE_TAIL,
	    node_size_for(st, TAIL_HEADER + last_len(st, len)));

	return tail != NULL ? write_from(t, bytes, 0, tail) : NULL;
}

static void
write_excerpt(char *to, const struct excerpt *excerpt, uint32_t blob)
{
	char value[REF_BYTES + ENTRY_HEAD_MAX];
	const char *end = entry_put_head(mempcpy(value, &blob, REF_BYTES),
	    excerpt->key_len - (uint32_t)excerpt->front.len,
	    excerpt->value_len - (uint32_t)excerpt->back.len);
	const size_t len = (size_t)(end - value);

	to = entry_put_head(to, (uint32_t)excerpt->front.len, (uint32_t)(len + excerpt->back.len));
	to[-1] = (char)(to[-1] | 0x80);
	*to++ = 0;
	to = mempcpy(mempcpy(to, excerpt->front.ptr, excerpt->front.len), value, len);
	memcpy(to, excerpt->back.ptr, excerpt->back.len);
}

/* Makes sure that the large entry E can be read back. */
static bool
admit(struct tree *t, struct entry e)
{
	if (!scratch_reserve_entry(t, entry_len(e))) {
		t->owner->failure = STRUCTURE_NO_MEMORY;
		return false;
	}
	t->head.longest = MAX(t->head.longest, entry_len(e));
	return true;
}

struct node *
blob_make(struct tree *t, struct entry e, char cell[EXCERPT_MAX])
{
	const struct excerpt excerpt = cut(t, e);
	const struct slice bytes = slice_of(e.body + excerpt.front.len, excerpt_spilled(&excerpt));
	struct node *blob = NULL;

	if (!admit(t, e))
		return NULL;
	if (member_offset(t, e) == BY_SCORE_PREFIX)
		blob = suits_twin(t, bytes)
		    ? t->twin
		    : find_twin(t, slice_of(e.body + BY_SCORE_PREFIX, e.key_len - BY_SCORE_PREFIX));
	if (blob == NULL && (blob = write_blobs(t, bytes)) == NULL)
		return NULL;
	note_twin(t, blob, &excerpt);
	write_excerpt(cell, &excerpt, ref_of(t->store, blob));
	return blob;
}

void
blob_adopt(struct tree *t, struct node *blob, uint32_t leaf)
{
	NODE_SET(t, *node_holder(blob, 0), leaf);
}

void
blob_release(struct tree *t, struct entry cell, uint32_t leaf)
{
	const struct store *st = t->store;
	const struct excerpt excerpt = excerpt_of(st, cell);
	const uint32_t first = link_load(excerpt.link),
		       last = blob_count(st, excerpt_spilled(&excerpt)) - 1;
	struct node *blob = node_at(st, first);

	if (blob->parent == leaf && *blob_sharer(blob) == 0) {
		t->twin = t->twin != blob ? t->twin : NULL;
		node_drop(t, blob,
		    (uint64_t)last * st->node_size + node_size(st, blob_at(st, first, last)));
	} else if (leaf != 0) {
		if (blob->parent == leaf)
			NODE_SET(t, blob->parent, *blob_sharer(blob));
		NODE_SET(t, *blob_sharer(blob), 0);
	}
}

/* Shared blobs have no bytes of a value. */
bool
blob_overwrite(struct tree *t, struct entry cell, struct slice value)
{
	const struct excerpt excerpt = excerpt_of(t->store, cell);
	const size_t spilled = value.len - excerpt.back.len;
	struct node *blob = node_at(t->store, link_load(excerpt.link));

	if (excerpt.value_len != value.len || (spilled > 0 && blob->form != NODE_TAIL))
		return false;
	if (!undo_prepare(t, 0))
		return true;
	note_twin(t, blob, &excerpt);
	if (spilled > 0)
		node_write(t, blob_bytes(blob) + (excerpt.key_len - excerpt.front.len), value.ptr,
		    spilled);
	node_write(t, t->leaf->data + (excerpt.back.ptr - t->leaf->data), value.ptr + spilled,
	    excerpt.back.len);
	return true;
}

/* server/journal/save_tree.c: logs a tree in slices, while writers keep changing it.
 *
 * The saver keeps a rank as its cursor, and observers shift it by their edits. A slice begins in the
 * log while the stripe is locked, so the loader sees slices and edits in their true order. The rest
 * of a long slice follows in later steps, because one entry may be larger than the buffer. */
#include <errno.h>
#include <sys/param.h>
#include <time.h>

#include "server/journal/impl.h"

/* A slice grows by twice the edits since the last one, so that the saver outruns a busy queue. */
#define SLICE_BYTES ((size_t)16 << 10)
#define EDITED_MAX  ((size_t)64 << 10)

/* The lock of a stripe is not fair. Without this pause, a worker could wait for many slices. */
#define PAUSE_NS 50000

/* The pauses take most of a copy's time. So while writes wait for the copy, a slice grows by this
 * fraction of the buffer: 128 KiB. */
#define HURRIED_SHARE 256u

void
save_tree_follow(struct journal *j, const struct store_mutation *m)
{
	if (load_relaxed(&j->tree_hash) == (m->key->hash | HASH_IN_USE) &&
	    tree_cursor_follow(&j->tree_cursor, m->change, store_view_seqno(m->view)))
		j->tree_edited += m->change->edits.len;
}

/* A key that is replaced often has many entries in the queue, and one copy serves them all. */
void
save_tree_begin(struct journal *j, const struct store_entry *entry)
{
	struct saver *s = &j->saver;
	struct saved_tree *last = &s->saved[entry->key->hash % SAVED_TREES];

	if (s->source != NULL && last->hash == entry->key->hash &&
	    s->source->position < last->position)
		return;
	*last = (struct saved_tree){entry->key->hash, journal_position(j)};
	j->tree_cursor = (struct tree_cursor){.seqno = store_view_seqno(&entry->view)};
	j->tree_edited = 0;
	store_relaxed(&j->tree_hash, entry->key->hash | HASH_IN_USE);
	s->piece = (struct logfile_record){.key = slice_of(s->key, entry->key->len)};
	s->has_tree = true;
}

static void
log_part(struct journal *j)
{
	struct saver *s = &j->saver;
	const size_t left = s->piece.size - s->piece.offset;

	s->piece.value = slice_of(
	    s->slice.data + s->piece.offset, left < BUFFER_PART_MAX ? left : BUFFER_PART_MAX);
	saver_append(j, &s->piece);
	s->piece.offset += (uint32_t)s->piece.value.len;
}

/* False if memory is out. */
static bool
begin_slice(struct journal *j, struct structure *tree)
{
	const struct item_record item = item_record_of(j->store, tree->key, &tree->entry.view);
	struct saver *s = &j->saver;
	const uint32_t rank = j->tree_cursor.rank;
	const size_t bytes = SLICE_BYTES + 2 * MIN(j->tree_edited, EDITED_MAX) +
	    (s->delays_writes ? buffer_base_size(&j->buffer) / HURRIED_SHARE : 0);

	ASSERT(s->has_tree && s->piece.offset == s->piece.size);
	j->tree_edited = s->slice.len = 0;
	if (rank == 0)
		item_record_append_tail(&item, &s->slice);
	if (!tree_cursor_next(&j->tree_cursor, tree, bytes, &s->slice))
		return false;
	s->piece = journal_record_of(j, &item, LOGFILE_BY_SNAPSHOT);
	s->piece.kind = LOGFILE_ENTRIES;
	s->piece.flags = rank;
	s->piece.version = tree->count;
	s->piece.in_parts = true;
	s->piece.size = (uint32_t)s->slice.len;
	log_part(j);
	return true;
}

/* An observer may be using the cursor until it unlocks the stripe. */
static void
stop_following(struct journal *j, const struct store_key *key)
{
	struct store_entry entry;

	store_enter_from(j->store, key, &entry, STORE_FROM_SELF);
	store_relaxed(&j->tree_hash, 0);
	store_leave(&entry);
}

/* If the key has another item by now, that has its own records. */
static void
next_slice(struct journal *j)
{
	const struct store_key key = store_key(j->store, j->saver.key, j->saver.piece.key.len);
	enum structure_result result;
	struct structure tree;
	bool goes_on = false;

	structure_init(&tree, j->store, &key, SLICE_LITERAL(""), STORE_STRING);
	if ((result = structure_open(&tree, STRUCTURE_LOCK)) == STRUCTURE_OK) {
		if (tree.is_tree && tree.seqno == j->tree_cursor.seqno) {
			result = begin_slice(j, &tree) ? STRUCTURE_OK : STRUCTURE_NO_MEMORY;
			goes_on = result == STRUCTURE_OK && j->tree_cursor.rank < tree.count;
		}
		structure_cancel(&tree);
	}
	structure_fini(&tree);
	if (result == STRUCTURE_NO_MEMORY)
		saver_skip(j, "copy a large key", ENOMEM);
	if (!goes_on)
		stop_following(j, &key);
	else if (!j->settling)
		(void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
}

void
save_tree_step(struct journal *j)
{
	struct saver *s = &j->saver;

	if (s->piece.offset < s->piece.size)
		log_part(j);
	else
		next_slice(j);
	s->has_tree = s->piece.offset < s->piece.size || load_relaxed(&j->tree_hash) != 0;
	if (!s->has_tree)
		buffer_fini(&s->slice);
}

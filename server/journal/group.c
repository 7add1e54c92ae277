/* server/journal/group.c: the journal's part of a change_group (items/group.h).
 *
 * A group's records enter the log at once, like all others, and carry its id. A COMMIT ends it. */
#include "server/journal/impl.h"

static void
end_part(struct journal_part *g)
{
	ASSERT(g->source == NULL || g->source_seqno == 0);
	if (g->journal != NULL) {
		journal_append(
		    g->journal, &(struct logfile_record){.kind = LOGFILE_COMMIT, .group = g->id});
		(void)__atomic_sub_fetch(&g->journal->open_groups, 1, __ATOMIC_RELEASE);
	}
	if (unlikely(g->omitted != NULL))
		(void)__atomic_sub_fetch(g->omitted, 1, __ATOMIC_RELEASE);
}

struct journal_part *
journal_current_part(void)
{
	if (change_group_current == NULL)
		return NULL;
	change_group_current->journal.end = end_part;
	return &change_group_current->journal;
}

/* The victim of an eviction is not locked, so its removal must count without the group. */
uint32_t
journal_group_join(struct journal *j, const struct store_mutation *m)
{
	struct journal_part *g = journal_current_part();

	if (m->event == STORE_EVENT_EVICT || m->event == STORE_EVENT_EXPIRE)
		return 0;
	if (g->journal == NULL)
		(void)add_relaxed(&j->open_groups, 1);
	g->journal = j;
	while (g->id == 0)
		g->id = add_relaxed(&j->last_group, 1);
	return g->id;
}

/* ---------------------------------------------------------------- moves */

void
journal_move_begin(const struct store_key *source)
{
	if (change_group_current != NULL)
		change_group_current->journal.source = source;
}

/* Logs the source of G. A TOUCH without a sequence number changes nothing. */
static void
log_source(const struct journal_part *g, enum logfile_kind kind)
{
	journal_append(g->journal,
	    &(struct logfile_record){.kind = (uint8_t)kind,
		.group = g->id,
		.key = slice_of(g->source->data, g->source->len)});
}

/* The loader needs the tree until the target's record. Until then, the TOUCH shows that the
 * group has changed the key. */
bool
journal_move_takes(struct journal *j, const struct store_mutation *m)
{
	struct journal_part *g = &change_group_current->journal;

	if (g->source == NULL || g->source->hash != m->key->hash)
		return false;
	(void)journal_group_join(j, m);
	g->source_seqno = store_view_seqno(m->view);
	log_source(g, LOGFILE_TOUCH);
	return true;
}

void
journal_move_describe(const struct item_record *tree, struct logfile_record *r, struct buffer *room)
{
	const struct journal_part *g = journal_current_part();

	if (g == NULL || g->source_seqno == 0)
		return;
	item_record_append_tail(tree, room);
	buffer_append(room, slice_of(g->source->data, g->source->len));
	if (room->failed)
		return;
	r->version = g->source_seqno;
	r->value = buffer_bytes(room);
}

void
journal_move_end(void)
{
	struct journal_part *g = journal_current_part();

	if (g == NULL)
		return;
	if (g->source_seqno != 0)
		log_source(g, LOGFILE_REMOVE);
	g->source = NULL;
	g->source_seqno = 0;
}

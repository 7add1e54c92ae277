/* server/journal/group.c: see group.h.
 *
 * A group's records enter the log at once, like all others, and carry its id. A COMMIT ends it. */
#include "server/journal/impl.h"

_Thread_local struct journal_group *journal_current_group;

struct journal_group *
journal_group_enter(struct journal_group *group)
{
	struct journal_group *outer = journal_current_group;

	if (outer == NULL)
		journal_current_group = group;
	return outer;
}

void
journal_group_leave(struct journal_group *outer)
{
	journal_current_group = outer;
}

/* The victim of an eviction is not locked, so its removal must count without the group. */
uint32_t
journal_group_join(struct journal *j, const struct store_mutation *m)
{
	struct journal_group *g = journal_current_group;

	if (m->event == STORE_EVENT_EVICT || m->event == STORE_EVENT_EXPIRE)
		return 0;
	if (g->journal == NULL)
		(void)add_relaxed(&j->open_groups, 1);
	g->journal = j;
	while (g->id == 0)
		g->id = add_relaxed(&j->last_group, 1);
	return g->id;
}

void
journal_group_end(struct journal_group *group)
{
	if (group->journal != NULL) {
		journal_append(group->journal,
		    &(struct logfile_record){.kind = LOGFILE_COMMIT, .group = group->id});
		(void)__atomic_sub_fetch(&group->journal->open_groups, 1, __ATOMIC_RELEASE);
	}
	if (unlikely(group->omitted != NULL))
		(void)__atomic_sub_fetch(group->omitted, 1, __ATOMIC_RELEASE);
	*group = (struct journal_group){0};
}

/* ---------------------------------------------------------------- moves */

void
journal_move_begin(const struct store_key *source)
{
	if (journal_current_group != NULL)
		journal_current_group->source = source;
}

/* Logs the source of G. A TOUCH without a sequence number changes nothing. */
static void
log_source(const struct journal_group *g, enum logfile_kind kind)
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
	struct journal_group *g = journal_current_group;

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
	const struct journal_group *g = journal_current_group;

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
	struct journal_group *g = journal_current_group;

	if (g == NULL)
		return;
	if (g->source_seqno != 0)
		log_source(g, LOGFILE_REMOVE);
	g->source = NULL;
	g->source_seqno = 0;
}

/* server/journal/group.c: the journal's part of a change_group (items/group.h).
 *
 * A group's records enter the log at once, like all others, and carry its id. A COMMIT ends it. */
#include <sys/param.h>

#include "server/journal/announce.h"
#include "server/journal/impl.h"

#define ID_BLOCK   4096u
#define ID_AGE_MAX (UINT64_C(1) << 24) /* a thread drops its block long before 32 bits wrap */

static void
count(struct journal *j, enum group_event event)
{
	(void)__atomic_fetch_add(
	    &j->buffer.threads[buffer_thread].groups[event], 1, __ATOMIC_RELEASE);
}

uint64_t
journal_group_count(const struct journal *j, enum group_event event)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i <= BUFFER_THREADS; i++)
		sum += load_acquire(&j->buffer.threads[i].groups[event]);
	return sum;
}

bool
journal_has_open_group(const struct journal *j)
{
	const uint64_t ended = journal_group_count(j, GROUP_ENDED);

	return journal_group_count(j, GROUP_BEGUN) > ended;
}

static uint32_t
take_id(struct journal *j)
{
	uint64_t *next = &j->buffer.threads[buffer_thread].next_group;

	if (unlikely(buffer_thread == 0))
		return (uint32_t)add_relaxed(&j->group_ids, ID_BLOCK);
	if (*next % ID_BLOCK == 0 || load_relaxed(&j->group_ids) - *next > ID_AGE_MAX)
		*next = add_relaxed(&j->group_ids, ID_BLOCK);
	return (uint32_t)(*next)++;
}

static void
end_part(struct journal_part *g)
{
	ASSERT(g->end_move == NULL);
	if (g->journal != NULL) {
		journal_append(g->journal,
		    &(struct logfile_record){
			.kind = LOGFILE_COMMIT, .flags = COMMIT_WOULD_ANNOUNCE, .group = g->id});
		count(g->journal, GROUP_ENDED);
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

static inline uint32_t
join(struct journal *j, struct journal_part *g)
{
	g->end = end_part;
	if (g->journal == NULL)
		count(j, GROUP_BEGUN);
	g->journal = j;
	while (g->id == 0)
		g->id = take_id(j);
	return g->id;
}

/* The victim of an eviction is not locked, so its removal must count without the group. */
uint32_t
journal_group_join(struct journal *j, const struct store_mutation *m)
{
	if (m->event == STORE_EVENT_EVICT || m->event == STORE_EVENT_EXPIRE)
		return 0;
	return join(j, &change_group_current->journal);
}

/* Another thread may append first. The distance is then too short, which only moves a cut further. */
void
journal_announce_branch(
    struct journal *j, struct change_group *group, uint64_t id, uint64_t nodes, uint64_t locked_at)
{
	struct logfile_record r = {.kind = LOGFILE_FLUSH,
	    .flags = ANNOUNCES_BRANCH,
	    .seqno = nodes & LOGFILE_SEQNO_MAX,
	    .version = id};
	uint64_t distance;

	if (j == NULL)
		return;
	r.group = join(j, &group->journal);
	distance = journal_position(j) - locked_at;
	r.expiry = (uint32_t)MIN(distance, UINT32_MAX);
	journal_append(j, &r);
}

/* ---------------------------------------------------------------- moves */

/* A TOUCH without a sequence number changes nothing. */
static void
log_source(const struct journal_part *g, const struct store_key *source, enum logfile_kind kind)
{
	journal_append(g->journal,
	    &(struct logfile_record){
		.kind = (uint8_t)kind, .group = g->id, .key = slice_of(source->data, source->len)});
}

static void
end_move(struct journal_part *g, const struct store_key *source)
{
	log_source(g, source, LOGFILE_REMOVE);
	g->end_move = NULL;
	g->has_source = false;
}

/* The loader needs the value until the target's record. Until then, the TOUCH shows that the
 * group has changed the key. Once the stripe is unlocked, the saver would find nothing to copy, and
 * the source would seem to be saved. */
bool
journal_move_takes(struct journal *j, const struct store_mutation *m)
{
	const struct store_key *source = change_group_current->move.source;
	struct journal_part *g = &change_group_current->journal;

	if (source == NULL || source->hash != m->key->hash)
		return false;
	(void)journal_group_join(j, m);
	g->end_move = end_move;
	g->has_source = !large_value_is_owed(j, source) && !load_relaxed(&j->has_holes) &&
	    !load_relaxed(&j->copies_moves);
	log_source(g, source, LOGFILE_TOUCH);
	return true;
}

const struct group_move *
journal_current_move(void)
{
	if (change_group_current == NULL || change_group_current->journal.end_move == NULL)
		return NULL;
	return &change_group_current->move;
}

void
journal_move_describe(const struct item_record *item, struct logfile_record *r, struct buffer *room)
{
	const struct logged_edit head = {
	    htole64(item->token), htole32(item->size), htole32(EDIT_IS_MOVE)};
	const struct group_move *move = journal_current_move();

	if (move == NULL)
		return;
	if (item->type == STORE_STRING)
		buffer_append(room, slice_of((const char *)&head, sizeof(head)));
	item_record_append_tail(item, room);
	buffer_append(room, slice_of(move->source->data, move->source->len));
	if (room->failed)
		return;
	r->version = move->seqno;
	r->value = buffer_bytes(room);
	if (change_group_current->journal.has_source)
		r->warmth = DEFERRED_HAS_SOURCE;
}

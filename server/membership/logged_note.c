/* server/membership/logged_note.c: writes the cluster's state to the journal. See logged.h. */
#include <endian.h>
#include <string.h>

#include "cluster/agreement/stale.h"
#include "server/membership/logged_impl.h"
#include "server/replicate/position_table.h"

/* Milliseconds between two notes, while the store changes and while it does not. With
 * --sync=always a change is noted at the next tick. */
#define NOTE_BUSY_MS 100u
#define NOTE_IDLE_MS 500u

#define SYNC_WAIT_MS 1000u /* see logged_may_ask_for_keys */

static bool
has_stale_items(struct logged *l)
{
	const struct cluster *cl = l->cl;

	if (cl->stale == NULL)
		return false;
	if (l->stale_epoch != topology_epoch(cl->topology))
		l->has_stale = stale_ownership_affects(cl->stale, cl->topology, cl->node_id);
	l->stale_epoch = topology_epoch(cl->topology);
	return l->has_stale;
}

static bool
is_due(const struct logged *l, const struct note_state *state, uint64_t now)
{
	const bool changed = store_seqno(l->cl->server->store) != l->noted_version;

	if (memcmp(state, &l->noted, sizeof(*state)) != 0)
		return true;
	if (state->flags & LOGGED_UNDECIDED)
		return false;
	return (changed && is_exact(l)) ||
	    now - l->noted_at >= (changed ? NOTE_BUSY_MS : NOTE_IDLE_MS);
}

static const struct positions *
present_positions(struct logged *l, unsigned flags)
{
	if (flags & LOGGED_UNDECIDED)
		return &l->log;
	position_table_read(l->cl->replicate, l->cl->topology, &l->scratch);
	l->scratch.flags = flags & LOGGED_CLEAN ? POSITIONS_CLEAN : 0;
	return &l->scratch;
}

/* At a clean stop the caller has removed the stale items. */
static unsigned
note_flags(struct logged *l, unsigned flags)
{
	const bool has_stale = (flags & LOGGED_DOOMED) || (flags == 0 && has_stale_items(l));

	return (has_stale ? NOTE_HAS_STALE : 0) | (is_exact(l) ? 0 : NOTE_HAS_WINDOW) |
	    (!(flags & LOGGED_CLEAN) && has_old_peer(l) ? NOTE_HAS_OLD_PEER : 0);
}

void
logged_write(struct logged *l, const struct saved *saved, unsigned flags)
{
	const unsigned faults = note_flags(l, flags);
	const struct note_state state = {topology_epoch(saved->topology), saved->incarnation,
	    flags & LOGGED_UNDECIDED ? l->loaded_process : l->process, saved->flush.order,
	    flags | (unsigned)saved->forgetful << 8 | faults << 9 | (uint64_t)saved->compat << 32};
	const uint64_t head[] = {
	    htole64(NOTE_FORMAT | (uint64_t)faults << 32), htole64(state.process)};
	const uint64_t now = monotonic_ms();
	size_t len = NOTE_HEAD;
	uint64_t position;

	if (!is_due(l, &state, now))
		return;
	l->noted_version = store_seqno(l->cl->server->store);
	memcpy(l->note, head, NOTE_HEAD);
	len += positions_encode(present_positions(l, flags), l->note + len);
	len += saved_encode(saved, l->note + len);
	position = journal_note(l->journal, slice_of(l->note, len));
	store_release(&l->cl->noted_flush, saved->flush.order);
	if (memcmp(&state, &l->noted, sizeof(state)) != 0)
		journal_hurry(l->journal);
	if (l->asked_position == 0 && l->process != 0 && state.process == l->process)
		l->asked_position = position;
	l->noted = state;
	l->noted_at = now;
}

bool
logged_may_ask_for_keys(struct logged *l)
{
	if (l->process == 0) {
		l->process = l->cl->incarnation;
		l->asked_at = monotonic_ms();
	}
	return (l->asked_position != 0 && journal_synced(l->journal) >= l->asked_position) ||
	    monotonic_ms() - l->asked_at >= SYNC_WAIT_MS;
}

void
logged_has_keys(struct logged *l)
{
	l->process = l->asked_position = 0;
}

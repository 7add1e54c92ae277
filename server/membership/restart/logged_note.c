/* server/membership/restart/logged_note.c: writes the cluster's state to the journal. See logged.h. */
#include <endian.h>
#include <string.h>

#include "base/buffer.h"
#include "server/membership/epochs/publish.h"
#include "server/membership/restart/logged_impl.h"
#include "server/membership/restart/recovery.h"
#include "server/replicate/position_table.h"
#include "server/replicate/replicate.h"

/* Milliseconds between two notes, while the store changes and while it does not. With
 * --sync=always a change is noted at the next tick. */
#define NOTE_BUSY_MS 100u
#define NOTE_IDLE_MS 500u

#define RECENT_MS 200u /* see has_late_news */

#define SYNC_WAIT_MS 1000u /* see logged_may_ask_for_keys */

static void
encode_identity(char *note, uint64_t identity)
{
	const uint32_t high = htole32((uint32_t)(identity >> 32)),
		       low = htole32((uint32_t)identity);

	memcpy(note + NOTE_IDENTITY_HIGH_AT, &high, sizeof(high));
	memcpy(note + NOTE_IDENTITY_LOW_AT, &low, sizeof(low));
}

static bool
is_durable(const struct logged *l)
{
	return l->cl->server->settings->durable || topology_is_durable(l->cl->topology);
}

static bool
has_stale_items(struct logged *l)
{
	const struct cluster *cl = l->cl;

	if (cl->stale == NULL)
		return false;
	if (l->stale_epoch != topology_epoch(cl->topology))
		l->has_stale = publish_may_hold_stale(cl);
	l->stale_epoch = topology_epoch(cl->topology);
	return l->has_stale;
}

/* A durable node announces a write only when a later note is synced. If no other write follows,
 * the announcement must still be made and saved soon: it exposes an old copy of that journal. */
static bool
has_late_news(const struct logged *l, uint64_t now)
{
	return is_exact(l) && topology_is_durable(l->cl->topology) &&
	    now < l->changed_at + RECENT_MS &&
	    (position_table_announcements(l->cl->replicate) != l->noted_announcements ||
		(l->unsynced.position == 0 && l->unsynced.version != l->noted_version));
}

static bool
is_due(const struct logged *l, const struct note_state *state, uint64_t now)
{
	const bool changed = store_seqno(l->cl->server->store) != l->noted_version;

	if (memcmp(state, &l->noted, sizeof(*state)) != 0)
		return true;
	if (state->flags & LOGGED_UNDECIDED)
		return false;
	/* Idle notes would use up the room that a full disk needs for a snapshot. */
	if (!changed && topology_is_durable(l->cl->topology) &&
	    journal_state(l->journal) == JOURNAL_FULL)
		return false;
	return (changed && is_exact(l)) || has_late_news(l, now) ||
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
	const bool has_stale = (flags & LOGGED_DOOMED) ||
	    (!(flags & (LOGGED_UNDECIDED | LOGGED_CLEAN)) && has_stale_items(l));
	const bool has_refused = is_durable(l) && replicate_has_refused(l->cl->replicate);

	return (has_stale ? NOTE_HAS_STALE : 0) | (has_refused ? NOTE_HAS_REFUSED : 0) |
	    (is_exact(l) ? 0 : NOTE_HAS_WINDOW) |
	    ((flags & LOGGED_INCOMPLETE) && is_durable(l) ? NOTE_INCOMPLETE : 0) |
	    (!(flags & LOGGED_CLEAN) && has_old_peer(l) ? NOTE_HAS_OLD_PEER : 0);
}

/* Peers of a durable node hear only of notes that no crash can undo. So a log that ends earlier is
 * certainly an old copy, and a slow disk never makes it look like one. A node that is held
 * confirms nothing and announces nothing: its real volume may only be unmounted. */
static void
announce_synced(struct logged *l)
{
	if (l->unsynced.position == 0 || journal_synced(l->journal) < l->unsynced.position)
		return;
	position_table_set_synced(l->cl->replicate, l->unsynced.time, l->unsynced.version);
	l->unsynced.position = 0;
}

static void
await_sync(struct logged *l, uint64_t position)
{
	if (l->unsynced.position != 0)
		return;
	if (is_exact(l) && l->scratch.version != l->unsynced.version)
		journal_hurry(l->journal);
	l->unsynced.position = position;
	l->unsynced.time = l->scratch.time;
	l->unsynced.version = l->scratch.version;
}

/* A bootstrap and an operator give keys to a process that has not asked for them. */
static uint64_t
process_of(const struct logged *l, unsigned flags)
{
	if (flags & LOGGED_UNDECIDED)
		return l->loaded_process;
	return is_durable(l) ? l->cl->incarnation : l->process;
}

void
logged_write(struct logged *l, const struct saved *saved, unsigned flags)
{
	const unsigned faults = note_flags(l, flags);
	const struct note_state state = {topology_epoch(saved->topology), saved->incarnation,
	    process_of(l, flags), saved->flush.order,
	    flags | (unsigned)saved->forgetful << 8 | faults << 9 | (uint64_t)saved->compat << 32,
	    load_relaxed(&l->cl->identity)};
	const uint64_t head[] = {
	    htole64(NOTE_FORMAT | (uint64_t)faults << 32), htole64(state.process)};
	const uint64_t now = monotonic_ms();
	size_t len = NOTE_HEAD;
	uint64_t position, version;
	bool hurries;

	announce_synced(l);
	if (!is_due(l, &state, now))
		return;
	hurries = has_late_news(l, now) || memcmp(&state, &l->noted, sizeof(state)) != 0;
	if ((version = store_seqno(l->cl->server->store)) != l->noted_version)
		l->changed_at = now;
	l->noted_version = version;
	l->noted_announcements = position_table_announcements(l->cl->replicate);
	memcpy(l->note, head, NOTE_HEAD);
	len += positions_encode(present_positions(l, flags), l->note + len);
	encode_identity(l->note, state.identity);
	len += saved_encode(saved, l->note + len);
	position = journal_note(l->journal, slice_of(l->note, len));
	store_release(&l->cl->noted_flush, saved->flush.order);
	if (hurries)
		journal_hurry(l->journal);
	if (topology_is_durable(saved->topology) && !(flags & LOGGED_UNDECIDED) &&
	    !recovery_is_held(l->cl))
		await_sync(l, position);
	if (l->asked_position == 0 && l->process != 0 && state.process == l->process)
		l->asked_position = position;
	if (l->first_epoch != state.epoch && !(flags & LOGGED_UNDECIDED)) {
		l->first_epoch = state.epoch;
		l->first_position = position;
	}
	l->noted = state;
	l->noted_at = now;
}

bool
logged_has_synced_topology(const struct logged *l)
{
	return l != NULL && l->first_epoch == topology_epoch(l->cl->topology) &&
	    journal_synced(l->journal) >= l->first_position;
}

bool
logged_may_ask_for_keys(struct logged *l)
{
	if (l->process == 0) {
		l->process = l->cl->incarnation;
		l->asked_at = monotonic_ms();
		l->noted.process = 0;
	}
	return (l->asked_position != 0 && journal_synced(l->journal) >= l->asked_position) ||
	    (!is_durable(l) && monotonic_ms() - l->asked_at >= SYNC_WAIT_MS);
}

void
logged_has_keys(struct logged *l)
{
	l->process = l->asked_position = 0;
}

bool
logged_decode_saved(struct saved *saved, bool *complete, struct slice note)
{
	struct positions positions;
	uint64_t head, process;

	if (!slice_take_u64(&note, &head) || (uint32_t)head != NOTE_FORMAT)
		return false;
	*complete = !((head >> 32) & NOTE_INCOMPLETE);
	return slice_take_u64(&note, &process) && positions_decode(&positions, &note) &&
	    saved_decode(saved, note);
}

/* server/replicate/notes.c: see notes.h.
 *
 * The table forgets no time. A key that loses its bucket leaves its time in DISPLACED, which then counts
 * for all keys of that bucket. A writer raises DISPLACED before it releases LATEST, and a reader acquires
 * LATEST first, so it finds the time in one of them.
 */
#include "server/replicate/notes.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/replicate/edits/log.h"
#include "server/replicate/lacks.h"
#include "server/replicate/session.h"
#include "server/replicate/state.h"

#define BUCKETS     65536u
#define NOTE_HEAD   9u
#define FRAME_NOTES ((size_t)15 << 10)

/* A word has a time that is rounded up, bits of the key's hash, and a flag. */
#define WORD_TIME  (~UINT64_C(0xffff))
#define WORD_TAG   UINT64_C(0xfffe)
#define WORD_TOUCH UINT64_C(1)

struct notes {
	notes_taker *take;
	notes_clock *clock;
	void *context;
	struct note_bucket {
		uint64_t latest, displaced; /* atomic: a word, and the time of one */
	} buckets[BUCKETS];
};

/* ---------------------------------------------------------------- the table */

bool
notes_start(struct replicate *r, notes_taker *take, notes_clock *clock, void *context)
{
	if (r->notes == NULL) {
		if ((r->notes = calloc(1, sizeof(*r->notes))) == NULL)
			return false;
		r->notes->take = take;
		r->notes->clock = clock;
		r->notes->context = context;
	}
	store_release(&r->has_notes, true);
	return true;
}

void
notes_stop(struct replicate *r)
{
	store_relaxed(&r->has_notes, false);
}

void
notes_forget(struct replicate *r)
{
	for (size_t i = 0; notes_are_on(r) && i < BUCKETS; i++) {
		store_relaxed(&r->notes->buckets[i].latest, 0);
		store_relaxed(&r->notes->buckets[i].displaced, 0);
	}
}

static uint64_t
tag_of(const struct store_key *key)
{
	return key->hash >> 32 & WORD_TAG;
}

/* A lost touch only lets an item expire early in another region, so it displaces but is not kept. */
void
notes_enter(struct replicate *r, const struct store_key *key, uint64_t time, bool is_touch)
{
	const uint64_t word = ((time + ~WORD_TIME) & WORD_TIME) | tag_of(key) | is_touch;
	struct note_bucket *b;
	uint64_t old;

	if (!notes_are_on(r))
		return;
	b = &r->notes->buckets[key->hash % BUCKETS];
	old = load_acquire(&b->latest);
	do {
		const bool replaces = (old & WORD_TAG) == tag_of(key) && !is_touch && old <= word;

		if (!replaces && !(old & WORD_TOUCH))
			raise_relaxed(&b->displaced, old & WORD_TIME);
	} while (!__atomic_compare_exchange_n(
	    &b->latest, &old, word, true, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE));
}

/* The TIME of the note for KEY, or 0 if the peer has all changes of it. It has those before ACKED. */
static uint64_t
find(const struct replicate *r, const struct store_key *key, uint64_t acked, bool relays)
{
	const struct note_bucket *b = &r->notes->buckets[key->hash % BUCKETS];
	const uint64_t word = load_acquire(&b->latest), displaced = load_relaxed(&b->displaced);
	const uint64_t own = (word & WORD_TAG) == tag_of(key) ? word & ~WORD_TAG : 0;

	if (displaced != 0 && displaced >= acked)
		return MAX(displaced, own & WORD_TIME);
	return own >= acked || relays ? own : 0;
}

/* ---------------------------------------------------------------- acknowledgements */

/* The changes of an open group have no position yet. Those of a hold are acknowledged before they are sent. */
void
notes_tick(struct replicate_worker *w, uint64_t now)
{
	struct replica_session *session;

	ASSERT(replicate_worker_is_own(w));
	if (!notes_are_on(w->replicate) || w->open_groups > 0)
		return;
	LIST_FOREACH(session, &w->sessions, entry) {
		struct session_notes *n = &session->notes;
		uint64_t *noted = &session->peer->followers[w->id].noted;

		if (!session->outgoing)
			continue;
		if (n->time > now) { /* the clock was set back */
			n->time = 0;
			store_relaxed(noted, 0);
		}
		if (session_acked(session) < n->position ||
		    load_acquire(&session->peer->owed_jobs) > 0)
			continue;
		store_relaxed(noted, n->time);
		n->position = w->backlog.head;
		n->time = now;
	}
}

/* The peer has the notes of all changes before this time. */
static uint64_t
acked_by(const struct replica_session *session)
{
	uint64_t time = UINT64_MAX;

	for (unsigned i = 0; i < session->worker->replicate->options.workers; i++) {
		const uint64_t noted = load_relaxed(&session->peer->followers[i].noted);

		time = MIN(time, noted);
	}
	return time;
}

/* ---------------------------------------------------------------- sending */

static bool
is_shared(const struct replica_session *session, struct slice name)
{
	const struct quota_rules *rules = quota_rules(session->worker->replicate->store);

	return rules != NULL && rules->pools[quota_match(rules, name)]->share != QUOTA_SHARE_NONE &&
	    !session->is_before_0_4;
}

void
notes_name(struct replica_session *session, struct slice key, bool relays)
{
	char *to =
	    is_shared(session, key) ? buffer_extend(&session->notes.named, 2 + key.len) : NULL;

	if (to == NULL)
		return;
	to[0] = (char)relays;
	to[1] = (char)key.len;
	memcpy(to + 2, key.ptr, key.len);
}

static void
make_note(struct replica_session *session, const struct store_key *key, uint64_t acked, bool relays)
{
	const uint64_t time = htole64(find(session->worker->replicate, key, acked, relays));
	char *to = time != 0 ? buffer_extend(&session->notes.out, NOTE_HEAD + key->len) : NULL;

	if (to == NULL)
		return;
	memcpy(to, &time, sizeof(time));
	to[sizeof(time)] = (char)key->len;
	memcpy(to + NOTE_HEAD, key->data, key->len);
}

/* An edit log has a record before notes_enter has run for it. The key's stripe is locked until then. */
static void
note_named(struct replica_session *session, uint64_t acked)
{
	struct store *st = session->worker->replicate->store;
	struct session_notes *n = &session->notes;

	for (size_t at = 0; at < n->named.len;) {
		const char *name = n->named.data + at;
		const struct store_key key = store_key(st, name + 2, (uint8_t)name[1]);
		struct store_entry entry;

		store_enter(st, &key, &entry);
		store_leave(&entry);
		make_note(session, &key, acked, name[0] != 0);
		at += 2u + key.len;
	}
	n->named.len = 0;
}

/* If not, the link ends after this turn, and the peer gets a gap. */
static bool
is_whole(struct replica_session *session)
{
	if (likely(!session->notes.named.failed && !session->notes.out.failed))
		return true;
	lacks_gap(session->peer, "gap: no memory for the region notes");
	session->worker->replicate->transport->fail(session->link);
	return false;
}

static char *
write_notes(char *to, const char *notes, size_t len)
{
	const uint32_t count = htole32((uint32_t)len);

	return mempcpy(mempcpy(to, notes, len), &count, NOTES_END);
}

char *
notes_attach(
    struct replica_session *session, char *records, char *end, const char *limit, bool relays)
{
	const struct store *st = session->worker->replicate->store;
	const uint64_t acked = acked_by(session);
	struct buffer *out = &session->notes.out;
	size_t len;

	for (const char *at = records; at < end; at += record_length_at(at)) {
		const struct slice name = record_key_at(at);
		struct store_key key;

		if (record_kind_at(at) == RECORD_EVICT || !is_shared(session, name))
			continue;
		key = store_key(st, name.ptr, name.len);
		make_note(session, &key, acked, relays);
	}
	note_named(session, acked);
	if (!is_whole(session) || (len = out->len) == 0 || len + NOTES_END > (size_t)(limit - end))
		return end;
	out->len = 0;
	return write_notes(end, out->data, len);
}

static size_t
note_size(const char *note)
{
	return NOTE_HEAD + (uint8_t)note[NOTE_HEAD - 1];
}

bool
notes_send(struct replica_session *session)
{
	const struct replicate_transport *transport = session->worker->replicate->transport;
	struct buffer *out = &session->notes.out;
	size_t sent = 0;

	note_named(session, acked_by(session));
	if (!is_whole(session))
		return false;
	while (sent < out->len) {
		size_t len = 0;
		char *body;

		while (sent + len < out->len && len < FRAME_NOTES)
			len += note_size(out->data + sent + len);
		if ((body = transport->frame(session->link, len + NOTES_END)) == NULL)
			break;
		transport->frame_end(session->link, FRAME_REPLICATE, DATA_NOTES, 0,
		    write_notes(body, out->data + sent, len));
		sent += len;
	}
	if (sent > 0)
		memmove(out->data, out->data + sent, out->len - sent);
	out->len -= sent;
	return out->len == 0;
}

bool
notes_send_clock(struct replica_session *session)
{
	const struct replicate *r = session->worker->replicate;
	char note[NOTE_HEAD] = {0}, body[NOTE_HEAD + NOTES_END];
	uint64_t time;

	if (!notes_are_on(r) || session->is_before_0_6)
		return true;
	time = htole64(r->notes->clock(r->notes->context, 0));
	memcpy(note, &time, sizeof(time));
	(void)write_notes(body, note, sizeof(note));
	return replica_session_send(session, FRAME_REPLICATE, DATA_NOTES, 0, body, sizeof(body));
}

/* ---------------------------------------------------------------- receiving */

uint64_t
notes_breaks(struct replicate *r, uint64_t node_id, bool *is_current)
{
	const struct replicate_peer *peer = node_id != 0 ? replicate_peer_get(r, node_id) : NULL;

	*is_current = peer != NULL ? lacks_trust(peer) == SOURCE_CURRENT : node_id == 0;
	return load_relaxed(&r->discards) + (peer != NULL ? load_relaxed(&peer->doubts) : 0);
}

/* With a second replica, a resync may have to pass the change on to the next primary. */
static void
take_note(struct replicate_worker *w, struct slice name, uint64_t time)
{
	struct replicate *r = w->replicate;
	struct store_key key;

	if (name.len == 0) {
		(void)r->notes->clock(r->notes->context, time);
		return;
	}
	key = store_key(r->store, name.ptr, name.len);
	if (w->placement.copies > 1)
		notes_enter(r, &key, time & ~WORD_TOUCH, time & WORD_TOUCH);
	r->notes->take(r->notes->context, &key, time & ~WORD_TOUCH, time & WORD_TOUCH);
}

bool
notes_receive(struct replica_session *session, struct frame *frame)
{
	struct slice *body = &frame->body, notes;
	uint32_t len;

	if (body->len < NOTES_END)
		return false;
	body->len -= NOTES_END;
	memcpy(&len, body->ptr + body->len, NOTES_END);
	if ((len = le32toh(len)) > body->len)
		return false;
	body->len -= len;
	frame->flags &= (uint8_t)~DATA_NOTES;
	for (notes = slice_of(body->ptr + body->len, len); notes.len > 0;) {
		uint64_t time;
		size_t size;

		if (notes.len < NOTE_HEAD || (size = note_size(notes.ptr)) > notes.len ||
		    size > NOTE_HEAD + STORE_KEY_MAX)
			return false;
		memcpy(&time, notes.ptr, sizeof(time));
		if (notes_are_on(session->worker->replicate))
			take_note(session->worker,
			    slice_of(notes.ptr + NOTE_HEAD, size - NOTE_HEAD), le64toh(time));
		slice_advance(&notes, size);
	}
	return true;
}

void
notes_take_removal(struct replicate *r, const struct store_key *key)
{
	if (notes_are_on(r))
		r->notes->take(r->notes->context, key, 0, false);
}

/* server/replicate/stream.c: see stream.h.
 *
 * A frame is opened with space for many records and filled until the next one does not fit. Short
 * values are copied from the store into the frame with the key's stripe locked. A long value is
 * pinned and goes out in pieces, each record of it in a frame of its own. Where the link has enough
 * to send, the stream stops between two frames and continues in a later turn.
 */
#include "server/replicate/stream.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/probes.h"
#include "base/progress.h"
#include "server/core/durable.h"
#include "server/flash/loads.h"
#include "server/replicate/anti_entropy.h"
#include "server/replicate/authority.h"
#include "server/replicate/describe.h"
#include "server/replicate/edits/capture.h"
#include "server/replicate/edits/log.h"
#include "server/replicate/edits/mend.h"
#include "server/replicate/lacks.h"
#include "server/replicate/notes.h"
#include "server/replicate/placement.h"
#include "server/replicate/pool_set.h"
#include "server/replicate/reserve.h"
#include "server/replicate/session.h"
#include "server/replicate/state.h"
#include "server/replicate/trace.h"
#include "server/replicate/wall_clock.h"
#include "slab/structure.h"

/* Bytes of a frame, unless one record needs more. A frame fits one output block, and most frames
 * arrive within one receive buffer, which saves a copy. */
#define DATA_BODY (((size_t)16 << 10) - FRAME_HEAD)
#define DATA_BODY_MAX                                                                              \
	((size_t)96 << 10) /* bytes of the longest record; longer values go out in pieces */
#define UNSENT_MAX ((size_t)1 << 20) /* a stream stops while its link has more to send */

static_assert(RECORD_HEAD + STORE_KEY_MAX + STORE_COMPRESSED_MAX <= DATA_BODY_MAX,
    "a compressed item cannot be pinned");

#define AHEAD_MAX  128u /* entries whose values are read from flash together */
#define BATCH_MAX  16u
#define BATCH_WORK (UINT64_C(16) << 10) /* as in base/progress.h */

struct batch_entry {
	const struct backlog_entry *entry;
	uint64_t before, after; /* its positions */
};

/* Entries whose items are fetched together. */
struct batch {
	unsigned count;
	uint64_t end; /* no other entry before this position is for the peer */
	struct batch_entry entries[BATCH_MAX];
	struct store_key keys[BATCH_MAX];
};

/* The frame that is being filled. */
struct frame_writer {
	struct replica_session *session;
	struct stream *stream;
	bool anti_entropy;
	uint64_t until;   /* no further frame is opened after that */
	bool opened;      /* one was */
	size_t written;   /* bytes of the frames that were closed */
	size_t last_size; /* of the last value, as a guess for the next */
	char *body;       /* NULL = none is open */
	char *at, *limit;
	const char *notes_limit; /* the end of the frame, if it has room for notes behind LIMIT */
	enum { VALUE_FOUND, VALUE_AWAITED, VALUE_OMITTED } flash; /* the result of write_stub */
};

/* ---------------------------------------------------------------- frames */

static const struct replicate_transport *
transport_of(const struct replica_session *session)
{
	return session->worker->replicate->transport;
}

/* A stream can resume only while the backlog has all that is not acknowledged. */
static bool
is_unhurried(const struct replica_session *session)
{
	const struct replicate_worker *w = session->worker;

	return w->gather.is_unhurried &&
	    session->stream.sent - session->stream.acked <= w->backlog.mask / 8;
}

/* Returns the flag for the notes that the open frame gets. */
static __attribute__((noinline)) uint8_t
attach_notes(struct frame_writer *f)
{
	const char *records_end = f->at;

	f->at = notes_attach(f->session, f->body + DATA_HEAD, f->at, f->notes_limit,
	    f->anti_entropy && f->session->worker->placement.copies > 1);
	return f->at != records_end ? DATA_NOTES : 0;
}

/* Hands the open frame, if there is one, to the link. It has all entries up
 * to the stream's SENT. */
static void
frame_close(struct frame_writer *f)
{
	uint8_t flags;

	if (f->body == NULL)
		return;
	ASSERT(f->at <= f->limit && f->stream->framed <= f->stream->sent);
	flags = unlikely(f->notes_limit != NULL) ? attach_notes(f) : 0;
	f->written += (size_t)(f->at - f->body);
	PROBE_FIRE(2, copies_sent, f->session->peer->id, (size_t)(f->at - f->body));
	f->stream->framed = f->stream->sent;
	if (!f->anti_entropy) {
		f->session->may_owe_ack = is_unhurried(f->session);
		f->session->batch_bytes += (size_t)(f->at - f->body);
	} else {
		f->session->credit.left -= f->at - f->body;
	}
	flags |= f->anti_entropy ? DATA_ANTI_ENTROPY : f->session->may_owe_ack ? DATA_UNHURRIED : 0;
	transport_of(f->session)
	    ->frame_end(f->session->link, FRAME_REPLICATE, flags, f->stream->framed, f->at);
	f->body = NULL;
	if (unlikely(f->session->notes.out.len > 0) && !notes_send(f->session)) {
		lacks_gap(f->session->peer, "gap: the link did not take the region notes");
		f->session->greeting_due = true;
	}
}

void
stream_ask_for_ack(struct replica_session *session)
{
	const uint64_t no_time = 0;

	if (session->stream.acked < session->stream.framed ||
	    session->sender.acked < session->sender.messages)
		(void)replica_session_send(
		    session, FRAME_REPLICATE, 0, session->stream.framed, &no_time, sizeof(no_time));
	session->may_owe_ack = false;
}

bool
stream_has_room(const struct replica_session *session)
{
	return transport_of(session)->unsent(session->link) <= UNSENT_MAX;
}

bool
stream_can_send(const struct replica_session *session, const struct stream *s)
{
	return stream_has_room(session) && !(s->awaits_flash && flash_is_peeking());
}

/* Whether F may open another frame: the link has room, and there is time for more than the first one. */
static bool
frame_is_welcome(const struct frame_writer *f)
{
	if (!stream_has_room(f->session))
		return false;
	return !f->opened || f->until == UINT64_MAX ||
	    transport_of(f->session)->clock() + f->written / PACE_BYTES_A_US < f->until;
}

/* Makes sure that a frame is open and has space for N more bytes. A new frame bears TIME, when its
 * first change was made. False where the link takes nothing more, or the time is over. */
static bool
frame_reserve(struct frame_writer *f, size_t n, uint64_t time)
{
	size_t size, whole;
	bool has_notes;

	if (f->body != NULL && (size_t)(f->limit - f->at) >= n)
		return true;
	frame_close(f);
	if (!frame_is_welcome(f))
		return false;
	/* A note is shorter than its record. */
	has_notes = notes_are_on(f->session->worker->replicate);
	size = MAX(DATA_HEAD + n, has_notes ? DATA_BODY / 2 : DATA_BODY);
	whole = has_notes ? MIN(2 * size, FRAME_BODY_MAX) : size;
	ASSERT(size <= FRAME_BODY_MAX);
	f->body = transport_of(f->session)->frame(f->session->link, whole);
	if (f->body == NULL)
		return false;
	f->opened = true;
	f->at = f->body;
	f->limit = f->body + size;
	f->notes_limit = has_notes ? f->body + whole : NULL;
	memcpy(f->at, &time, sizeof(time));
	f->at += DATA_HEAD;
	return true;
}

/* ---------------------------------------------------------------- long values */

/* Sends the rest of the long value, whose entry lies between the positions BEFORE and AFTER. The
 * entry counts as sent with the last piece, so the frames of the others repeat the position BEFORE.
 * False where the link takes nothing more. */
static bool
value_send(struct frame_writer *f, uint64_t before, uint64_t after)
{
	struct store *st = f->session->worker->replicate->store;
	struct long_value *v = &f->stream->value;

	while (long_value_is_under_way(v)) {
		size_t left = v->record.size - v->record.offset;
		size_t n = left < DATA_BODY_MAX ? left : DATA_BODY_MAX;

		f->stream->sent = before;
		if (!frame_reserve(f, RECORD_HEAD + v->record.key.len + n, 0))
			return false;
		v->record.value = slice_of(NULL, n);
		f->at = record_write(f->at, &v->record);
		long_value_read(st, v, f->at, n);
		f->at += n;
		v->record.offset += (uint32_t)n;
		if (v->record.offset == v->record.size) {
			long_value_release(st, v);
			f->stream->sent = after;
			bump_relaxed(&f->session->counts.sent, 1);
		}
		frame_close(f);
	}
	return true;
}

/* ---------------------------------------------------------------- entries */

/* The store has no item for E any more. Returns the sequence number up to which items of the key
 * are deleted; 0 = not known. Where this node did not hold the key for a while since E, or may have
 * a stale item of it, E may be the last change that it heard of: the value that E made may be the
 * present one at other nodes, and only those before it are gone. */
static uint64_t
deleted_up_to(const struct replicate_worker *w, const struct backlog_entry *e)
{
	bool held_since = e->number > w->old_entries && w->placement.stale == NULL;

	return held_since || e->seqno == 0 ? e->seqno : e->seqno - 1;
}

/* Writes the record of a key that the store does not have. */
static void
write_deleted(struct frame_writer *f, const struct backlog_entry *e, const struct store_key *key)
{
	struct replicate_worker *w = f->session->worker;
	struct record record = {
	    .kind = RECORD_DELETE, .key = slice_of(e->key, e->nkey), .seqno = deleted_up_to(w, e)};

	if (unlikely(DURABLE(PRIMARY_DELETES, w)) && !load_acquire(&w->replicate->suspended)) {
		record.seqno = authority_deleted(w, key);
		if (placement_is_primary(w, record.key, w->placement.self))
			f->at = record_write(f->at, &record);
		return;
	}
	/* A process that has executed no write has only dropped this item, as it may while it loads.
	 * Other nodes may have valid copies, so only older versions count as deleted. */
	if (!load_relaxed(&w->replicate->has_written) && e->what == BACKLOG_SET) {
		if (e->seqno == 0) {
			anti_entropy_request(f->session->peer, "a requested item was dropped");
			return;
		}
		record.seqno = e->seqno - 1;
	}
	/* This node has listed the item under an earlier topology, and may have dropped it since. */
	if (e->seqno == 0 && f->anti_entropy && anti_entropy_is_outdated(f->session)) {
		anti_entropy_request(f->session->peer, "an item was listed in an earlier topology");
		return;
	}
	/* The peer has asked for an item that is gone meanwhile, and may have an older one. */
	if (e->seqno == 0 && placement_is_primary(w, record.key, w->placement.self))
		record.seqno = store_seqno(w->replicate->store);
	if (record.seqno != 0)
		f->at = record_write(f->at, &record);
}

/* Makes the peer drop the versions before that of RECORD. */
static __attribute__((noinline)) void
write_without_value(struct frame_writer *f, const struct record *record)
{
	const struct record deletion = {
	    .kind = RECORD_DELETE, .key = record->key, .seqno = record->seqno - 1};

	if (record->seqno > 1)
		f->at = record_write(f->at, &deletion);
}

/* Begins to send the value of the stub in ENTRY, or stops the stream until it has been read. Clients'
 * writes do not wait for a stalled disk, but a resync does, because the peer counts as complete
 * afterwards. Without the value, the peer only drops its older versions. */
static __attribute__((noinline)) void
write_stub(struct frame_writer *f, const struct record *record, const struct store_entry *entry)
{
	struct flash_value *copy;
	enum flash_peek result;
	struct stub stub;

	stub_of(&stub, entry->key, &entry->view);
	result = flash_peek(&stub, &copy);
	if (result == PEEK_READY) {
		long_value_begin(&f->stream->value, record, NULL, copy);
	} else if (result == PEEK_HUNG || (result == PEEK_STALLED && !f->anti_entropy)) {
		write_without_value(f, record);
		f->flash = VALUE_OMITTED;
	} else {
		f->flash = VALUE_AWAITED;
	}
}

/* Follows write_stub for the entry that ends at AFTER. False if the stream stops there. */
static __attribute__((noinline)) bool
passes_stub(struct frame_writer *f, uint64_t after)
{
	f->stream->awaits_flash = f->flash == VALUE_AWAITED;
	f->flash = VALUE_FOUND;
	if (f->stream->awaits_flash)
		return false;
	flash_count_unsent();
	partial_lapse(f->session->peer);
	if (!f->anti_entropy)
		stream_mark_refused(f->session, after, UINT64_MAX, false);
	return true;
}

/* Writes the record of the item in ENTRY, which is locked. False where the frame has no space for
 * it; *NEED says how much it takes. A value that is too long for one frame, or that the store keeps
 * in pieces, is left pinned in the stream's VALUE. */
static bool
write_item(
    struct frame_writer *f, const struct backlog_entry *e, struct store_entry *entry, size_t *need)
{
	struct item_record item = item_record_of(entry->store, entry->key, &entry->view);
	struct record record; /* an initializer would compile to a slow `rep stos` */
	size_t room = (size_t)(f->limit - f->at), size;

	/* A replica acknowledges a touch even if it lacks the item, so a durable one gets both. */
	record.kind = e->what == BACKLOG_TOUCH && !DURABLE(WHOLE_TOUCH, f->session->worker)
	    ? RECORD_TOUCH
	    : RECORD_SET;
	record.key = slice_of(e->key, e->nkey);
	record.value = slice_of(NULL, 0);
	record.in_ms = false;
	record.reserve =
	    (uint8_t)(unlikely(f->anti_entropy) ? reserve_for_copy(f->session, entry->key)
						: e->reserve);
	record.sent = record.offset = 0;
	describe_head(f->session->worker->replicate, &item, &record);
	if (!f->anti_entropy && f->stream->sent >= f->session->replay_end) {
		record.warmth = STORE_WARMTH_UNKNOWN;
	} else if (!f->anti_entropy && e->seqno != 0 && credit_omits_value(f->session, e)) {
		/* A later write has its own entry, and the peer may have confirmed its predecessor. */
		if (e->seqno < record.seqno)
			record.seqno = e->seqno;
		write_without_value(f, &record);
		return true;
	} else {
		record.warmth = store_entry_warmth(entry);
	}
	size = record.kind == RECORD_SET ? record.size : 0;
	*need = RECORD_HEAD + record.key.len + size;
	if (store_view_is_stub(&entry->view) && size > 0) {
		write_stub(f, &record, entry);
		return true;
	}
	if (*need > DATA_BODY_MAX ||
	    (*need <= room && size > 0 && (item.value.ptr = item_record_value(&item)) == NULL)) {
		long_value_begin(&f->stream->value, &record, store_entry_pin(entry), NULL);
		return true;
	}
	if (*need > room)
		return false;
	record.value = slice_of(item.value.ptr, size);
	f->at = record_write(f->at, &record);
	if (size > 0)
		store_copy(f->at, record.value.ptr, size);
	f->at += size;
	f->last_size = size;
	return true;
}

/* The same for a packed structure. */
static bool
write_packed(struct frame_writer *f, struct store_entry *entry, size_t *need)
{
	struct replicate *r = f->session->worker->replicate;
	struct description d;

	describe_item(r, entry->key, &entry->view, NULL, &d);
	d.record.warmth = f->anti_entropy ? store_entry_warmth(entry) : STORE_WARMTH_UNKNOWN;
	d.record.reserve = (uint8_t)reserve_for_copy(f->session, entry->key);
	*need = description_size(&d);
	if (*need > (size_t)(f->limit - f->at))
		return false;
	description_write(&d, f->at);
	f->at += *need;
	return true;
}

/* Returns true if the stream must not send ENTRY, because only an edit log keeps it in order. */
static bool
leave_to_log(
    const struct frame_writer *f, const struct backlog_entry *e, const struct store_entry *entry)
{
	struct replica_session *session = f->session;
	struct replicate_worker *w = session->worker;
	const struct store_view *view = entry->found ? &entry->view : NULL;
	const bool is_tree =
	    view != NULL && view->type != STORE_STRING && structure_view_is_tree(view);

	if (f->anti_entropy && capture_is_ordered(w, entry->key, view) &&
	    placement_has_third_primary(session, slice_of(e->key, e->nkey)))
		return true;
	if (!is_tree && !(unlikely(DURABLE(MEND, w)) && mend_covers(session, entry->key)) &&
	    !(edit_logs_are_used(w->replicate) && edit_is_in_flight(session, entry->key)))
		return false;
	if (f->notes_limit != NULL)
		notes_name(session, slice_of(e->key, e->nkey), false);
	job_request(session, entry->key,
	    (struct job_terms){.since = e->writer != 0 ? e->seqno : JOB_OWES_NOTHING,
		.is_urgent = !f->anti_entropy,
		.for_round = f->anti_entropy,
		.probes = true});
	return true;
}

/* Writes the record of what the store has under the key of E at this moment.
 * Results as write_item; *NEED is 0 if an edit log sends the item. */
static bool
write_present(struct frame_writer *f, const struct backlog_entry *e, const struct store_key *key,
    size_t *need)
{
	struct replicate_worker *w = f->session->worker;
	struct store_entry entry;
	bool fits = true;

	replicate_remove_if_stale(w, key);
	store_enter(w->replicate->store, key, &entry);
	if (unlikely(leave_to_log(f, e, &entry)))
		*need = 0;
	else if (!entry.found)
		write_deleted(f, e, key);
	else if (likely(entry.view.type == STORE_STRING))
		fits = write_item(f, e, &entry, need);
	else
		fits = write_packed(f, &entry, need);
	store_leave(&entry);
	return fits;
}

/* Whether the peer gets the key's present state for the delete E. A durable replica refuses a delete
 * from an earlier epoch if it has a later item, because that may be a leftover (authority.h). */
static bool
is_old_delete(struct replicate_worker *w, const struct backlog_entry *e)
{
	return unlikely(DURABLE(OLD_DELETE, w)) && e->what == BACKLOG_DELETE &&
	    e->seqno >> TOPOLOGY_EPOCH_SHIFT < w->placement.epoch &&
	    !load_acquire(&w->replicate->suspended) &&
	    placement_is_primary(w, slice_of(e->key, e->nkey), w->placement.self);
}

/* Sends the entry AT, which has KEY. False where the link takes nothing more: the stream then stands
 * before the entry. */
static bool
entry_send(struct frame_writer *f, const struct batch_entry *at, const struct store_key *key)
{
	const struct backlog_entry *e = at->entry;
	const uint64_t before = at->before, after = at->after;
	size_t need = RECORD_HEAD + e->nkey;

	f->stream->sent = before;
	if (!frame_reserve(f, need, e->time))
		return false;
	if (e->what >= BACKLOG_EVICT ||
	    (e->what == BACKLOG_DELETE && !is_old_delete(f->session->worker, e))) {
		struct record record = {.key = slice_of(e->key, e->nkey), .seqno = e->seqno};

		record.kind = e->what == BACKLOG_DELETE ? RECORD_DELETE : RECORD_EVICT;
		record.flags = e->what == BACKLOG_EVICT_COPY ? EVICTED_BY_REPLICA : 0;
		if (e->what == BACKLOG_EVICT_STRUCTURE ||
		    (e->what == BACKLOG_EVICT && capture_is_ordered(f->session->worker, key, NULL)))
			record.flags = EVICTED_ORDERED;
		f->at = record_write(f->at, &record);
	} else {
		while (!write_present(f, e, key, &need))
			if (!frame_reserve(f, need, e->time))
				return false;
		if (unlikely(f->flash != VALUE_FOUND) && !passes_stub(f, after))
			return false;
		if (long_value_is_under_way(&f->stream->value))
			return value_send(f, before, after);
	}
	f->stream->sent = after;
	bump_relaxed(&f->session->counts.sent, need != 0);
	return true;
}

/* Whether the peer is to get E: a change of a key of which this node is the primary and the peer a
 * replica, or the eviction of a copy whose primary is the peer. */
static bool
is_for_peer(struct replica_session *session, struct backlog_entry *e)
{
	struct replicate_worker *w = session->worker;
	uint16_t holders[HOLDERS_MAX];

	if (e->what == BACKLOG_LOGGED)
		return false;
	if (e->what == BACKLOG_EVICT_COPY)
		return placement_holders(w, placement_entry_point(w, e), holders) > 0 &&
		    holders[0] == session->node;
	return (placement_all_hold(w) && e->number > w->old_entries) ||
	    placement_streams_to(w, placement_entry_point(w, e), session->node);
}

/* ---------------------------------------------------------------- streams */

/* Returns the position after the entries from POSITION on that are known to be for other peers. In a
 * large cluster that is most of them. */
static uint64_t
skip_others(const struct replica_session *session, const struct backlog *b, uint64_t position)
{
	const uint64_t head = b->head;
	const unsigned bit = 1u << session->node % BACKLOG_SKIP_BITS;

	if (position < session->worker->placed_at)
		return position;
	while (position < head && (backlog_at(b, position)->skips & bit))
		position += backlog_at(b, position)->size;
	return position;
}

/* Returns the position of the next entry from POSITION on that the peer is to get, or the head. */
static uint64_t
find_next(struct replica_session *session, uint64_t position)
{
	struct replicate_worker *w = session->worker;
	struct backlog_entry *e;

	position = sorting_skip(&w->sorted, session->node, position);
	if (sorting_covers(&w->sorted, position))
		return position;
	for (uint64_t after = position; (e = backlog_next(&w->backlog, &after)) != NULL;
	     position = after = skip_others(session, &w->backlog, after)) {
		if (!e->has_point && !placement_all_hold(w))
			placement_place_entries(w, position);
		if (!placement_skips(w, e, position, session->node) && is_for_peer(session, e))
			break;
	}
	return position;
}

/* Fills BATCH with the next entries of B that the peer is to get, and prefetches their items. A
 * long value that is under way is finished, whoever holds its key by now. */
static void
batch_collect(const struct frame_writer *f, const struct backlog *b, struct batch *batch)
{
	struct replicate_worker *w = f->session->worker;
	uint64_t position = f->stream->sent;
	unsigned n = 0;

	while (n < BATCH_MAX) {
		const bool is_under_way = n == 0 && long_value_is_under_way(&f->stream->value);
		const uint64_t before =
		    f->anti_entropy || is_under_way ? position : find_next(f->session, position);
		const struct backlog_entry *e;

		position = before;
		if ((e = backlog_next(b, &position)) == NULL)
			break;
		batch->keys[n] = (struct store_key){.data = e->key, .len = e->nkey};
		batch->entries[n++] = (struct batch_entry){e, before, position};
	}
	batch->count = n;
	batch->end = position;
	store_prepare(w->replicate->store, batch->keys, n);
}

/* False if the link takes nothing more. */
static bool
batch_send(struct frame_writer *f, const struct backlog *b, const struct batch *batch)
{
	for (unsigned i = 0; i < batch->count; i++) {
		const struct batch_entry *at = &batch->entries[i];

		ASSERT(at->before >= b->tail);
		if (i + 1 < batch->count && f->last_size >= STORE_PREPARED_VALUE_MIN)
			store_prepare_value(&batch->keys[i + 1], f->last_size);
		if (long_value_is_under_way(&f->stream->value)
			? !value_send(f, at->before, at->after)
			: !entry_send(f, at, &batch->keys[i]))
			return false;
	}
	f->stream->sent = batch->end;
	return true;
}

/* The stream waits for a value from flash. Those of the next entries are read meanwhile. */
static __attribute__((noinline)) void
read_ahead(const struct frame_writer *f, const struct backlog *b)
{
	struct store *st = f->session->worker->replicate->store;
	uint64_t position = f->stream->sent;
	const struct backlog_entry *e;
	struct stub stub;

	for (unsigned n = 0; n < AHEAD_MAX; n++) {
		if (!f->anti_entropy)
			position = find_next(f->session, position);
		if ((e = backlog_next(b, &position)) == NULL)
			return;
		if (e->what == BACKLOG_SET &&
		    store_find_stub(st, store_key(st, e->key, e->nkey).hash, &stub) &&
		    !flash_peek_ahead(&stub))
			return;
	}
}

void
stream_send(struct replica_session *session, struct stream *s, const struct backlog *b,
    bool anti_entropy, uint64_t until)
{
	struct frame_writer f = {
	    .session = session, .stream = s, .anti_entropy = anti_entropy, .until = until};
	struct batch batch;

	ASSERT(replicate_worker_is_own(session->worker) && session_is_up(session));
	ASSERT(s->framed <= s->sent && s->acked <= s->sent && s->sent <= b->head);
	s->awaits_flash = false;
	while (s->sent < b->head) {
		batch_collect(&f, b, &batch);
		if (!batch_send(&f, b, &batch) || s->sent >= b->head)
			break;
		/* The link does not limit a replay of entries that an edit log sends. */
		progress_add(BATCH_WORK);
	}
	frame_close(&f);
	if (unlikely(s->awaits_flash))
		read_ahead(&f, b);
	if (s->acked >= s->framed || anti_entropy)
		s->acked = s->framed = s->sent;
}

void
stream_mark_refused(struct replica_session *session, uint64_t position, uint64_t pools, bool all)
{
	const struct store *st = session->worker->replicate->store;
	const struct backlog *b = &session->worker->backlog;
	uint64_t at = session->stream.acked < b->tail ? b->tail : session->stream.acked;
	struct backlog_entry *e;

	trace_peer(session->peer, "writes not confirmed", "it has refused them");
	if (!all)
		partial_lapse(session->peer);
	while (at < position && (e = backlog_next(b, &at)) != NULL)
		if ((all || e->what == BACKLOG_SET || is_old_delete(session->worker, e) ||
			(e->what == BACKLOG_TOUCH && DURABLE(WHOLE_TOUCH, session->worker))) &&
		    is_for_peer(session, e) && pool_set_has(pools, st, slice_of(e->key, e->nkey))) {
			e->refused = true;
			refusals_add(&session->worker->refusals, e->writer, pools, at);
		}
	if (session->stream.acked < b->tail)
		refusals_add(&session->worker->refusals, REFUSALS_ANY_WRITER, pools, position);
}

void
stream_unpin(struct replica_session *session, struct stream *s)
{
	long_value_release(session->worker->replicate->store, &s->value);
}

void
stream_rewind(struct replica_session *session, struct stream *s)
{
	stream_unpin(session, s);
	s->sent = s->framed = s->acked;
}

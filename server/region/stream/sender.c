/* server/region/stream/sender.c: one subscription at the source: its records, gaps and progress. */
#include <assert.h>
#include <endian.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/monotonic.h"
#include "cluster/arcs.h"
#include "server/region/stream/source.h"
#include "server/region/values/values.h"

#define PROGRESS_MS (100u - REGION_TICK_MS / 2)
#define VALUES_ROOM ((size_t)64 << 10)
#define PACKED_MIN  512u /* bytes of a batch that is worth compressing */
#define PACK_PAUSE  16u  /* batches that are left alone after one that did not shrink */

/* The longest record that a cursor's entry becomes. */
#define ENTRY_RECORD_MAX (32u + STORE_KEY_MAX)
static_assert(MESSAGE_RECORDS_MAX >= (size_t)2 * REGION_CURSOR_ENTRIES * ENTRY_RECORD_MAX &&
	MESSAGE_RECORDS_MAX >=
	    (size_t)REGION_CURSOR_ENTRIES * ENTRY_RECORD_MAX + VALUES_ROOM + 2 * REGION_BODY_MAX,
    "one run fits into a message");

struct sender {
	struct region_reader *reader;
	struct worker *worker;
	uint64_t number, copy_number;
	struct region_subscription request;

	struct region_cursor *cursor;
	struct region_cursor *repeats; /* NULL without redelete */
	struct values_sender *values;  /* NULL with share=deletes */
	struct buffer records;         /* empty between runs, unless the pools have just changed */
	unsigned pack_pause;

	bool knows_starts, has_lost_repeats;
	uint64_t gap;      /* the start that has yet to be reported; 0 = none */
	uint64_t progress; /* the last one that was sent */
	uint64_t due_ms;   /* of the next one */
};

/* ---------------------------------------------------------------- life */

struct sender *
sender_new(struct region_reader *reader, uint64_t number, struct region_subscription *request)
{
	struct worker *w = reader->conn->worker;
	struct region *r = w->server->region;
	const uint64_t since = ring_times_lowest(&request->since);
	struct sender *s = malloc(sizeof(*s));
	bool is_whole;

	if (s == NULL)
		return NULL;
	*s = (struct sender){.reader = reader, .worker = w, .number = number, .request = *request};
	request->since = (struct ring_times){0};
	is_whole = (s->cursor = region_cursor_new(r, reader->slot, since)) != NULL;
	if (reader->pool.share == QUOTA_SHARE_VALUES) {
		s->request.redelete = 0;
		s->values = values_sender_new(w, reader->slot, &s->request.since, s->request.kind);
		is_whole &= s->values != NULL;
	} else if (s->request.redelete > 0) {
		s->repeats = region_cursor_new(
		    r, reader->slot, region_repeat_time(since, s->request.redelete));
		is_whole &= s->repeats != NULL;
	}
	if (!is_whole)
		sender_free(&s);
	return s;
}

void
sender_free(struct sender **sender)
{
	struct sender *s = *sender;

	if (s == NULL)
		return;
	if (s->values != NULL)
		values_sender_free(&s->values);
	if (s->repeats != NULL)
		region_cursor_free(&s->repeats);
	if (s->cursor != NULL)
		region_cursor_free(&s->cursor);
	ring_times_fini(&s->request.since);
	buffer_fini(&s->records);
	free(s);
	*sender = NULL;
}

uint64_t
sender_need(const struct sender *s, uint64_t checkpoint)
{
	return region_repeat_time(checkpoint, s->request.redelete); /* RULE(HANDOVER_REPEAT) */
}

void
sender_copy(struct sender *s, uint64_t number, uint64_t horizon)
{
	s->copy_number = number;
	if (s->values != NULL)
		values_sender_copy(s->values, horizon);
}

static void
send_value(struct sender *s, enum region_message_type type, uint64_t number, uint64_t value)
{
	region_reader_send(
	    s->reader, &(struct region_message){.type = type, .number = number, .value = value});
}

/* ---------------------------------------------------------------- records */

/* RING_TIME_NONE if KEY is in none of the ranges. */
static uint64_t
since_of(const struct sender *s, struct slice key)
{
	const struct ring_times *since = &s->request.since;

	return ring_times_at(since, since->count > 1 ? arcs_point(s->request.kind, key) : 0);
}

/* Sends ENTRY as if it had happened DELAY later, unless the follower has that already. */
static void
add_entry(struct sender *s, const struct region_entry *entry, uint64_t delay)
{
	const uint64_t databases = htole64(region_databases(entry->database));
	struct region_record record = {.kind = REGION_DELETE,
	    .stamp = region_stamp_write(entry->time + delay, 0),
	    .key = entry->key};

	if (entry->kind == REGION_FLUSH) {
		record.kind = REGION_FLUSH;
		record.body = slice_of((const char *)&databases, sizeof(databases));
	} else if (entry->logged + REGION_LOG_MERGE + delay < since_of(s, entry->key)) {
		return;
	}
	if (s->values != NULL && entry->kind != REGION_FLUSH)
		values_sender_add(s->values, entry);
	else
		region_record_write(&s->records, &record);
}

static void
visit(void *sender, const struct region_entry *entry)
{
	add_entry(sender, entry, 0);
}

static void
visit_again(void *sender, const struct region_entry *entry)
{
	struct sender *s = sender;

	add_entry(s, entry, s->request.redelete * REGION_SECOND);
}

/* Returns whether more can be collected at once. */
static bool
collect(struct sender *s)
{
	const uint64_t now = region_now(&s->worker->server->region->clock);
	bool has_more;

	if (s->values == NULL) {
		has_more = region_cursor_read(s->cursor, now, visit, s);
		if (s->repeats != NULL)
			has_more |= region_cursor_read(s->repeats,
			    region_repeat_time(now, s->request.redelete), visit_again, s);
		return has_more;
	}
	has_more = values_sender_is_full(s->values) || region_cursor_read(s->cursor, now, visit, s);
	return values_sender_write(s->values, &s->records, VALUES_ROOM, s->progress) ||
	    (has_more && !values_sender_is_full(s->values));
}

static void
send_records(struct sender *s)
{
	struct stream_worker *sw = stream_worker_of(s->worker);
	struct region_message m = {MESSAGE_RECORDS, s->number, 0, buffer_bytes(&s->records)};
	struct buffer packed = {0};

	ASSERT(m.body.len <= MESSAGE_RECORDS_MAX);
	if (s->pack_pause > 0) {
		s->pack_pause--;
	} else if (m.body.len >= PACKED_MIN) {
		if (sw->packer == NULL)
			sw->packer = ZSTD_createCCtx();
		if (sw->packer == NULL || !region_records_pack(&m, sw->packer, &packed))
			s->pack_pause = PACK_PAUSE;
	}
	region_reader_send(s->reader, &m);
	buffer_fini(&packed);
	buffer_clear(&s->records);
}

/* ---------------------------------------------------------------- gaps and progress */

static void
note_gap(struct sender *s, uint64_t start)
{
	if (start > s->gap)
		s->gap = start;
}

static bool
check_starts(struct sender *s)
{
	uint64_t start;

	if (!region_log_gap(s->worker, s->reader->slot, &s->request.since, &start))
		return false;
	note_gap(s, start);
	return true;
}

static void
check_losses(struct sender *s)
{
	note_gap(s, region_cursor_take_loss(s->cursor));
	if (s->repeats == NULL || region_cursor_take_loss(s->repeats) == 0 || s->has_lost_repeats)
		return;
	s->has_lost_repeats = true;
	log_warn("pool %s: the region log has overwritten deletes before a follower's redelete=%us "
		 "has repeated them; raise --region-backlog",
	    s->reader->pool.name, s->request.redelete);
}

uint64_t
sender_sent_until(const struct sender *s)
{
	const uint64_t reached = region_cursor_reached(s->cursor);
	uint64_t other = REGION_NEVER;

	if (s->values != NULL)
		other = values_sender_holds(s->values);
	else if (s->repeats != NULL)
		other = region_cursor_reached(s->repeats) + s->request.redelete * REGION_SECOND;
	return other < reached ? other : reached;
}

/* A node that has restarted may claim ranges that have failed over, and has a gap in them. So a gap
 * needs the lease too. */
static void
report(struct sender *s)
{
	const uint64_t sent = sender_sent_until(s), progress = region_progress(sent);

	check_losses(s);
	/* RULE(PROGRESS_LEASE) */
	if (!region_reader_is_primary(s->reader) || (!s->knows_starts && !check_starts(s)))
		return;
	s->knows_starts = true;
	if (s->gap != 0)
		send_value(s, MESSAGE_GAP, s->number, s->gap);
	s->gap = 0;
	if (!region_may_report(sent, stream_worker_of(s->worker)->took_over))
		return;
	if (progress > s->progress &&
	    !region_is_foreign_progress(progress, s->worker->server->region->downtime))
		s->progress = progress;
	send_value(s, MESSAGE_PROGRESS, s->number, s->progress);
	s->due_ms = monotonic_ms() + PROGRESS_MS;
}

bool
sender_run(struct sender *s)
{
	const bool has_more = s->records.len > 0 || collect(s);
	struct conn *c = s->reader->conn;

	if (s->records.failed) {
		c->out.broken = true;
		worker_queue_turn(s->worker, c);
		return false;
	}
	/* With another prefix, the log may have keys that this follower must not see. */
	if (!region_reader_is_current(s->reader))
		return false;
	if (s->records.len > 0)
		send_records(s);
	if (s->values != NULL && values_sender_take_copied(s->values))
		send_value(s, MESSAGE_COPIED, s->copy_number, 0);
	if (monotonic_ms() >= s->due_ms)
		report(s);
	return has_more;
}

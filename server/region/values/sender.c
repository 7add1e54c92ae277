/* server/region/values/sender.c: turns the entries of the log into records.
 *
 *	log --> queue --+--> parcel --> record
 *	                |      ^  '---> large --> parts, between other records
 *	                '--> delayed (a structure that was sent less than 100 ms ago)
 */
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "server/flash/loads.h"
#include "server/region/follow/follow.h"
#include "server/region/values/copy.h"

#define QUEUE_BYTES  ((size_t)64 << 10)
#define WRITE_EFFORT 200000u /* of one values_sender_write */
#define SKIP_EFFORT  50u
#define STRUCTURE_MS 100u
#define BYTES_PER_MS                                                                               \
	4096u /* a large structure rests longer, because a follower builds it at once */
#define PREFETCHED 16u
#define READ_AHEAD 32u /* changes whose values are on flash */

/* A change without an entry waits for the checkpoint until it is so old. Progress waits with it. */
#define CHECKPOINT_WAIT REGION_SECOND

/* Older ones travel as deletes, because a hot item would be sent for each. Their follower asks for a copy. */
#define TAKEOVER_SPAN (3 * REGION_SECOND)

#define SENT_SETS 1024u
#define SENT_WAYS 4u

/* In a queue, the key follows. */
struct change {
	uint64_t time, logged, hash;
	uint8_t kind, key_len;
};

struct queue {
	struct buffer bytes;
	size_t taken, prefetched; /* offsets */
	uint64_t earliest;        /* no change in it was logged before */
};

/* What was last sent of a key. To forget it costs only another record. */
struct sent {
	uint64_t hash;
	uint64_t time;    /* the follower needs no record for changes up to this */
	uint64_t due_ms;  /* a structure is not sent again before */
	uint64_t delayed; /* the latest change that waits for that; 0 = none */
};

struct values_sender {
	struct worker *worker;
	struct region *region;
	unsigned slot;
	struct queue queue, delayed;
	struct parcel parcel, large; /* the first keeps a large item until the second is empty */
	struct copy copy;
	uint64_t author; /* of the pool. Times may have gone back if it has changed. */
	uint64_t begun;  /* a takeover begins a stream, so earlier changes may lack an entry */
	uint64_t now_ms, effort;
	bool awaits_value;                                  /* the next change, from flash */
	alignas(64) struct sent sent[SENT_SETS][SENT_WAYS]; /* a set is two cache lines */
};

static uint64_t
earlier(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* ---------------------------------------------------------------- queues */

static void
queue_add(struct queue *q, const struct change *change, const char *key)
{
	char *to = buffer_extend(&q->bytes, sizeof(*change) + change->key_len);

	if (to != NULL)
		memcpy(mempcpy(to, change, sizeof(*change)), key, change->key_len);
	q->earliest = earlier(q->earliest, change->logged);
}

/* Reads the change at the offset AT, and returns its key. NULL at the end. */
static const char *
queue_peek(const struct queue *q, size_t at, struct change *change)
{
	if (at == q->bytes.len)
		return NULL;
	memcpy(change, q->bytes.data + at, sizeof(*change));
	return q->bytes.data + at + sizeof(*change);
}

/* The items of the next changes have left the CPU's cache, or were written on another core. */
static void
queue_prefetch(struct queue *q, struct values_sender *s)
{
	struct store_key keys[PREFETCHED];
	struct change change;
	const char *name;
	unsigned n = 0;

	while (n < PREFETCHED && (name = queue_peek(q, q->prefetched, &change)) != NULL) {
		keys[n++] = (struct store_key){.data = name, .len = change.key_len};
		key_history_prefetch(s->region, change.hash);
		__builtin_prefetch(&s->sent[change.hash % SENT_SETS][0]);
		__builtin_prefetch(&s->sent[change.hash % SENT_SETS][SENT_WAYS / 2]);
		q->prefetched += sizeof(change) + change.key_len;
	}
	store_prepare(s->worker->store, keys, n);
}

/* Removes the changes that were taken. */
static void
queue_settle(struct queue *q)
{
	struct change change;

	if (q->taken == 0)
		return;
	q->bytes.len -= q->taken;
	memmove(q->bytes.data, q->bytes.data + q->taken, q->bytes.len);
	q->taken = q->prefetched = 0;
	q->earliest = REGION_NEVER;
	for (size_t at = 0; queue_peek(q, at, &change) != NULL;
	     at += sizeof(change) + change.key_len)
		q->earliest = earlier(q->earliest, change.logged);
}

/* ---------------------------------------------------------------- one change */

/* NULL if all places of its set have delayed changes. */
static struct sent *
sent_of(struct values_sender *s, uint64_t hash)
{
	struct sent *set = s->sent[hash % SENT_SETS], *spare = NULL;

	for (struct sent *e = set; e < set + SENT_WAYS; e++) {
		if (e->hash == hash)
			return e;
		if (e->delayed == 0 && (spare == NULL || e->due_ms < spare->due_ms))
			spare = e;
	}
	if (spare != NULL)
		*spare = (struct sent){.hash = hash};
	return spare;
}

static void
write_touch(struct buffer *to, const struct store_key *key, uint64_t time, const struct body *body)
{
	const struct region_record record = {.kind = REGION_TOUCH,
	    .stamp = region_stamp_write(time, 0),
	    .key = slice_of(key->data, key->len)};

	(void)body_begin(to, record, body);
}

static void
send_touch(struct values_sender *s, struct buffer *to, const struct store_key *key, uint64_t time)
{
	struct store_entry entry;
	struct body body = {0};

	store_enter_from(s->worker->store, key, &entry, STORE_FROM_SELF);
	if (entry.found) {
		body_set_expiry(&body, s->worker->server->clock, &entry.view);
		write_touch(to, key, time, &body);
	}
	store_leave(&entry);
}

static bool
is_near_takeover(const struct values_sender *s, const struct change *change)
{
	return change->time < s->begun && change->time + TAKEOVER_SPAN > s->begun;
}

/* For region_may_send. */
static uint64_t
checkpoint_for(struct values_sender *s, const struct change *change)
{
	return is_near_takeover(s, change) && copy_has_share(&s->copy)
	    ? follow_checkpoint(s->region, s->slot)
	    : 0;
}

/* Whether CHANGE would travel as a delete now, but probably with its item in a moment. */
static bool
awaits_checkpoint(struct values_sender *s, const struct change *change)
{
	return is_near_takeover(s, change) && change->kind == REGION_WRITE &&
	    checkpoint_for(s, change) < change->time &&
	    region_now(&s->region->clock) < change->time + CHECKPOINT_WAIT &&
	    key_history_of(s->region, s->slot, change->hash).stamp.time < change->time;
}

static uint64_t
rest_ms_of(const struct parcel *p)
{
	if (p->content == PARCEL_UNSHAREABLE)
		return STRUCTURE_MS;
	return p->content == PARCEL_ITEM && p->body.type != STORE_STRING
	    ? STRUCTURE_MS + p->body.size / BYTES_PER_MS
	    : 0;
}

/* Sends the present state of KEY for its change at TIME, or leaves a large item in the parcel. If another
 * region's change has overtaken that change, followers get the item from there. */
static void
send_state(struct values_sender *s, struct buffer *to, const struct store_key *key, uint64_t time,
    uint64_t checkpoint, struct sent *sent)
{
	struct parcel *p = &s->parcel;
	const struct region_stamp *entry = key_history_entry(&p->history);
	const bool is_overtaken = entry != NULL && entry->author != s->author && entry->base > time;
	uint64_t ttl_ms = 0;

	if (entry == NULL || entry->author != s->author || entry->time < time)
		ttl_ms = key_history_missed_touch(
		    s->region, s->slot, key, &p->history, earlier(p->logged, time), time);
	if (ttl_ms != 0) {
		write_touch(to, key, time, &(struct body){.bits = BODY_LIMIT, .expiry = ttl_ms});
		parcel_empty(p, s->worker);
		return;
	}
	/* Among the others, the key that was sent last is forgotten last. */
	sent->due_ms = s->now_ms + rest_ms_of(p);
	if (!region_may_send(
		is_overtaken ? NULL : entry, time, is_overtaken ? 0 : checkpoint, &p->stamp) ||
	    p->content != PARCEL_ITEM) {
		region_record_write(to,
		    &(struct region_record){.kind = REGION_DELETE,
			.stamp = p->stamp,
			.key = slice_of(key->data, key->len)});
		parcel_empty(p, s->worker);
	}
	sent->time = p->stamp.time;
	p->kind = REGION_WRITE;
}

static void
send_change(
    struct values_sender *s, struct buffer *to, const struct change *change, const char *name)
{
	const struct store_key key = store_key(s->worker->store, name, change->key_len);
	const uint64_t checkpoint = checkpoint_for(s, change);
	struct sent none = {0}, *sent;

	if (change->kind == REGION_TOUCH) {
		send_touch(s, to, &key, change->time);
		return;
	}
	if ((sent = sent_of(s, change->hash)) == NULL)
		sent = &none;
	if (change->time <= sent->time)
		return;
	if (change->kind == REGION_WRITE && sent->due_ms > s->now_ms) {
		if (sent->delayed == 0)
			queue_add(&s->delayed, change, name);
		sent->delayed = change->time > sent->delayed ? change->time : sent->delayed;
		return;
	}
	parcel_pack(&s->parcel, s->worker, s->slot, &key, checkpoint != 0 ? s->copy.share : NULL);
	if (s->parcel.content == PARCEL_AWAITED)
		flash_count_unsent();
	s->parcel.logged = change->logged;
	s->effort += s->parcel.effort;
	send_state(s, to, &key, change->time, checkpoint, sent);
}

/* ---------------------------------------------------------------- steps */

static void
write_large(struct values_sender *s, struct buffer *to)
{
	parcel_write(&s->large, s->worker, to);
	s->effort += BODY_BYTES_MAX;
}

static void
write_parcel(struct values_sender *s, struct buffer *to)
{
	if (s->parcel.body.size <= BODY_BYTES_MAX) {
		parcel_write(&s->parcel, s->worker, to);
	} else if (s->large.content == PARCEL_ITEM) {
		write_large(s, to);
	} else {
		const struct parcel empty = s->large;

		s->large = s->parcel;
		s->parcel = empty;
	}
}

/* Whether the first change of Q waits for flash. The next values are read meanwhile. */
static bool
awaits_value(struct values_sender *s, const struct queue *q)
{
	struct change change;
	size_t at = q->taken;

	for (unsigned n = 0; n < READ_AHEAD && queue_peek(q, at, &change) != NULL; n++) {
		const bool waits =
		    change.kind == REGION_WRITE && parcel_awaits_value(s->worker, change.hash);

		if (n == 0 && !waits)
			return false;
		at += sizeof(change) + change.key_len;
	}
	s->awaits_value = true;
	return true;
}

/* Takes the first change of Q, if it has one that is due. A touch must not pass the parts of its item. */
static bool
step_queue(struct values_sender *s, struct queue *q, struct buffer *to)
{
	struct change change;
	const char *name = queue_peek(q, q->taken, &change);

	if (name == NULL || awaits_checkpoint(s, &change) || awaits_value(s, q))
		return false;
	if (s->large.content == PARCEL_ITEM && s->large.hash == change.hash) {
		write_large(s, to);
		return true;
	}
	if (q == &s->delayed) {
		struct sent *sent = sent_of(s, change.hash);

		ASSERT(sent != NULL && sent->delayed != 0);
		if (sent->due_ms > s->now_ms)
			return false;
		change.time = sent->delayed;
		sent->delayed = 0;
	}
	if (q->taken == q->prefetched)
		queue_prefetch(q, s);
	q->taken += sizeof(change) + change.key_len;
	s->effort += SKIP_EFFORT;
	send_change(s, to, &change, name);
	return true;
}

/* False if no change is due. */
static bool
step_changes(struct values_sender *s, struct buffer *to)
{
	if (s->parcel.content == PARCEL_ITEM) {
		write_parcel(s, to);
		return true;
	}
	if (step_queue(s, &s->delayed, to) || step_queue(s, &s->queue, to))
		return true;
	if (s->large.content != PARCEL_ITEM)
		return false;
	write_large(s, to);
	return true;
}

static bool
may_go_on(const struct values_sender *s, const struct buffer *to, size_t room)
{
	return s->effort < WRITE_EFFORT && to->len < room && !to->failed;
}

static void
write_copy(struct values_sender *s, struct buffer *to, size_t room, uint64_t progress)
{
	const uint64_t before = s->effort;
	uint64_t bytes = 0;

	while (s->copy.state == COPY_WALKS && s->large.content != PARCEL_ITEM &&
	    may_go_on(s, to, room)) {
		s->effort += copy_step(&s->copy, &s->parcel, progress);
		if (s->parcel.content == PARCEL_ITEM) {
			bytes += s->parcel.name_len + (uint64_t)s->parcel.body.size;
			write_parcel(s, to);
		}
		if (s->copy.awaits_value)
			break;
	}
	copy_charge(&s->copy, bytes, s->effort - before);
}

static void
follow_author(struct values_sender *s)
{
	const uint64_t author = load_relaxed(&s->region->values->pools[s->slot].author);

	for (unsigned i = 0; author != s->author && i < SENT_SETS * SENT_WAYS; i++)
		s->sent[i / SENT_WAYS][i % SENT_WAYS].time = 0;
	s->author = author;
}

/* Each call writes a part of a large item, so that other changes cannot hold it back. */
bool
values_sender_write(struct values_sender *s, struct buffer *to, size_t room, uint64_t progress)
{
	bool has_more = true;

	follow_author(s);
	s->now_ms = monotonic_ms();
	s->effort = 0;
	s->awaits_value = false;
	if (s->large.content == PARCEL_ITEM && to->len < room)
		write_large(s, to);
	while (has_more && may_go_on(s, to, room))
		has_more = step_changes(s, to);
	if (!has_more && !s->awaits_value && copy_is_due(&s->copy, progress)) {
		write_copy(s, to, room, progress);
		has_more = true;
	}
	to->failed |= s->queue.bytes.failed || s->delayed.bytes.failed;
	queue_settle(&s->queue);
	queue_settle(&s->delayed);
	return has_more || s->awaits_value;
}

/* ---------------------------------------------------------------- the rest of values.h */

struct values_sender *
values_sender_new(struct worker *w, unsigned slot, const struct ring_times *ranges, uint32_t kind)
{
	struct values_sender *s = aligned_alloc(alignof(struct values_sender), sizeof(*s));

	if (s == NULL)
		return NULL;
	memset(s, 0, sizeof(*s));
	s->worker = w;
	s->region = w->server->region;
	s->slot = slot;
	s->begun = region_takeover_horizon(region_now(&s->region->clock));
	s->queue.earliest = s->delayed.earliest = REGION_NEVER;
	s->copy = (struct copy){.worker = w, .ranges = ranges, .kind = kind, .slot = slot};
	return s;
}

void
values_sender_free(struct values_sender **sender)
{
	struct values_sender *s = *sender;

	if (s == NULL)
		return;
	copy_fini(&s->copy);
	parcel_fini(&s->parcel, s->worker);
	parcel_fini(&s->large, s->worker);
	buffer_fini(&s->queue.bytes);
	buffer_fini(&s->delayed.bytes);
	free(s);
	*sender = NULL;
}

void
values_sender_add(struct values_sender *s, const struct region_entry *e)
{
	const struct change change = {e->time, e->logged,
	    store_key(s->worker->store, e->key.ptr, e->key.len).hash, (uint8_t)e->kind,
	    (uint8_t)e->key.len};

	ASSERT(e->kind != REGION_FLUSH);
	queue_add(&s->queue, &change, e->key.ptr);
}

bool
values_sender_is_full(const struct values_sender *s)
{
	return s->queue.bytes.len >= QUEUE_BYTES;
}

uint64_t
values_sender_holds(const struct values_sender *s)
{
	uint64_t logged = earlier(s->queue.earliest, s->delayed.earliest);

	if (s->parcel.content == PARCEL_ITEM)
		logged = earlier(logged, s->parcel.logged);
	return s->large.content == PARCEL_ITEM ? earlier(logged, s->large.logged) : logged;
}

void
values_sender_copy(struct values_sender *s, uint64_t horizon)
{
	copy_begin(&s->copy, horizon);
}

bool
values_sender_take_copied(struct values_sender *s)
{
	if (s->copy.state != COPY_WALKED ||
	    (s->large.content == PARCEL_ITEM && s->large.kind == REGION_COPY))
		return false;
	s->copy.state = COPY_NONE;
	return true;
}

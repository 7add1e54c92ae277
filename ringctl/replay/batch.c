/* ringctl/replay/batch.c: see batch.h. */
#include "ringctl/replay/batch.h"

#define BATCH_ENTRIES 4096u
#define BATCH_BYTES   ((size_t)512 << 10)
#define WAIT_MS       "8000"

/* The target closes the connection beyond these. */
#define COMMAND_BYTES_MAX     ((size_t)513 << 20)
#define OLD_COMMAND_BYTES_MAX ((size_t)64 << 20) /* before release 0.5.0 */
#define COMMAND_WORDS_MAX     (1u << 20)

/* An error that is not known to be final counts as a refusal only this often. */
#define REFUSAL_PAUSE_MS 10000u

#define NO_TEXT UINT32_MAX

struct entry {
	enum batch_check check;
	uint32_t key_count;
	uint32_t why;      /* in the batch's texts, if the entry has failed */
	int64_t least_ttl; /* for CHECK_OUTLIVES */
};

struct entry_key {
	unsigned db, use;
	uint64_t before, after; /* the key's deadlines; only for evicted.h */
	size_t len;             /* of the bytes that follow */
};

static size_t
count_of(const struct batch *b)
{
	return b->entries.len / sizeof(struct entry);
}

static struct entry *
entry_at(const struct batch *b, size_t i)
{
	ASSERT(i < count_of(b));
	return (struct entry *)(void *)b->entries.data + i;
}

static void
batch_clear(struct batch *b)
{
	buffer_reset(&b->commands, 4 * BATCH_BYTES);
	buffer_reset(&b->keys, 4 * BATCH_BYTES);
	b->entries.len = b->texts.len = 0;
	b->safe_until = 0;
}

static void
batch_fini(struct batch *b)
{
	buffer_fini(&b->commands);
	buffer_fini(&b->entries);
	buffer_fini(&b->keys);
	buffer_fini(&b->texts);
}

void
pipeline_fini(struct pipeline *p)
{
	batch_fini(&p->filling);
	batch_fini(&p->sent);
	doubts_fini(&p->doubts);
	evicted_free(&p->evicted);
	replay_target_fini(&p->target);
}

/* ---------------------------------------------------------------- filling */

static struct entry *
add_entry(struct batch *b, enum batch_check check)
{
	buffer_put(
	    &b->entries, &(struct entry){check, 0, NO_TEXT, INT64_MAX}, sizeof(struct entry));
	return entry_at(b, count_of(b) - 1);
}

static void
fail_entry(struct batch *b, struct entry *entry, const char *why)
{
	entry->why = (uint32_t)b->texts.len;
	buffer_put(&b->texts, why, strlen(why) + 1);
}

void
pipeline_add_failure(struct pipeline *p, const char *why)
{
	fail_entry(&p->filling, add_entry(&p->filling, CHECK_UNSENT), why);
}

static bool
is_too_large(const struct target *t, const struct slice *argv, uint32_t argc)
{
	size_t bytes = 0;

	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len + 16;
	return argc > COMMAND_WORDS_MAX ||
	    bytes > (t->is_before_0_5 ? OLD_COMMAND_BYTES_MAX : COMMAND_BYTES_MAX);
}

static const char too_large[] =
    "a command or value is too large for the target (512 MiB; 64 MiB before 0.5.0)";

void
pipeline_add(struct pipeline *p, unsigned db, const struct slice *argv, uint32_t argc,
    enum batch_check check)
{
	struct batch *b = &p->filling;

	if (is_too_large(&p->target, argv, argc)) {
		pipeline_add_failure(p, too_large);
		return;
	}
	if (b->commands.len == 0 || b->db != db) {
		target_encode_select(&b->commands, b->db = db);
		(void)add_entry(b, CHECK_SELECT);
	}
	buffer_put_command(&b->commands, argv, argc);
	(void)add_entry(b, check);
}

void
pipeline_add_key(struct pipeline *p, unsigned db, struct slice key, unsigned use)
{
	struct batch *b = &p->filling;
	const uint64_t at =
	    p->evicted != NULL ? expiries_get(p->expiries, key_hash(db, key)).at : 0;

	b->last_key = b->keys.len;
	buffer_put(
	    &b->keys, &(struct entry_key){db, use, at, at, key.len}, sizeof(struct entry_key));
	buffer_put(&b->keys, key.ptr, key.len);
	entry_at(b, count_of(b) - 1)->key_count++;
}

void
pipeline_set_deadline(struct pipeline *p, uint64_t at)
{
	struct batch *b = &p->filling;

	ASSERT(b->last_key + sizeof(struct entry_key) <= b->keys.len);
	memcpy(b->keys.data + b->last_key + offsetof(struct entry_key, after), &at, sizeof(at));
}

void
pipeline_require_end_by(struct pipeline *p, uint64_t at)
{
	if (p->filling.safe_until == 0 || at < p->filling.safe_until)
		p->filling.safe_until = at;
}

/* ---------------------------------------------------------------- replies */

static const char expired_early[] = "it may have expired in the target before a write reached it";

/* -1 stands for no deadline, and -2 for a missing key or field. */
static bool
read_ttls(struct target *t, struct entry *entry, struct session_reply reply)
{
	const bool is_list = reply.type == '*';

	for (int64_t left = is_list ? reply.number : 1; left > 0; left--) {
		if (is_list && !target_read(t, &reply))
			return false;
		if (reply.number != -1 && reply.number < entry->least_ttl)
			entry->least_ttl = reply.number;
	}
	return true;
}

static bool
read_reply(struct pipeline *p, struct entry *entry)
{
	char text[SESSION_QUOTE_MAX];
	struct session_reply reply;

	if (!target_read(&p->target, &reply))
		return false;
	if (reply.type == '-') {
		fail_entry(&p->sent, entry, session_quote(text, reply.text));
		if (entry->check == CHECK_SELECT)
			die(STATUS_REFUSED, "the target refused SELECT: %s", text);
		if (entry->check == CHECK_SCRIPT)
			memcpy(p->script_error, text, sizeof(text));
	} else if (entry->check == CHECK_OUTLIVES) {
		return read_ttls(&p->target, entry, reply);
	} else if ((entry->check == CHECK_NOT_ZERO && reply.type == ':' && reply.number == 0) ||
	    (entry->check == CHECK_HAS_TTL && reply.number == -1)) {
		fail_entry(&p->sent, entry, expired_early);
	}
	return target_skip(&p->target, &reply);
}

/* Returns NULL, or why no entry of the batch can be trusted. */
static const char *
read_replies(struct pipeline *p)
{
	static const char broken[] = "the connection to the target broke";
	const struct batch *b = &p->sent;
	struct session_reply reply;

	for (size_t i = 0; i < count_of(b); i++)
		if (entry_at(b, i)->check != CHECK_UNSENT && !read_reply(p, entry_at(b, i)))
			return broken;
	if (b->replicas > 0 && !target_read(&p->target, &reply))
		return broken;
	if (b->replicas > 0 && (reply.type != ':' || reply.number < b->replicas)) {
		target_refresh(&p->target);
		return "the target did not replicate a write in time";
	}
	return b->safe_until != 0 && realtime_ms() > b->safe_until ? expired_early : NULL;
}

/* ---------------------------------------------------------------- settling */

static struct slice
take_key(struct slice *keys, struct entry_key *head)
{
	memcpy(head, keys->ptr, sizeof(*head));
	slice_advance(keys, sizeof(*head) + head->len);
	return slice_of(keys->ptr - head->len, head->len);
}

static bool
reads_a_doubt(const struct pipeline *p, const struct entry *entry, struct slice keys)
{
	struct entry_key head;

	for (uint32_t i = 0; i < entry->key_count && p->doubts.count > 0; i++) {
		const struct slice key = take_key(&keys, &head);

		if ((head.use & USE_READS) && doubts_find(&p->doubts, head.db, key) != NULL)
			return true;
	}
	return false;
}

static void
count_refusal(struct doubt *doubt, const char *error)
{
	static const char *const final[] = {"OOM ", "too large", "exceeds", "payload", "Bad data"};
	bool counts = monotonic_ms() >= doubt->refused_ms + REFUSAL_PAUSE_MS;

	for (size_t i = 0; i < sizeof(final) / sizeof(final[0]); i++)
		counts |= strstr(error, final[i]) != NULL;
	if (counts) {
		doubt->refusals++;
		doubt->refused_ms = monotonic_ms();
	}
}

/* A refused value gives the better reason. */
static void
refuse(struct doubts *doubts, unsigned db, struct slice key, const char *error)
{
	const struct doubt *old = doubts_find(doubts, db, key);
	const struct doubt before =
	    old != NULL ? *old : (struct doubt){.refused_ms = monotonic_ms()};
	struct doubt *doubt;

	doubts_remove(doubts, db, key);
	if ((doubt = doubts_add(doubts, db, key, error)) == NULL)
		return;
	doubt->refusals = before.refusals;
	doubt->refused_ms = before.refused_ms;
	count_refusal(doubt, error);
}

static struct evicted_key
take_evicted_key(struct slice *keys, unsigned *use)
{
	struct entry_key head;
	const struct slice key = take_key(keys, &head);

	*use = head.use;
	return (struct evicted_key){head.db, key, head.before, head.after};
}

/* Returns whether an eviction has spoiled ENTRY, whatever its reply was, and has then taken its KEYS. */
static bool
settle_evictions(struct pipeline *p, const struct entry *entry, struct slice *keys)
{
	const char *error = entry->why != NO_TEXT ? p->sent.texts.data + entry->why : NULL;
	bool is_spoiled = error != NULL && evicted_excuses(error);
	struct slice rest = *keys;
	unsigned use;

	for (uint32_t i = 0; i < entry->key_count && !is_spoiled; i++) {
		const struct evicted_key k = take_evicted_key(&rest, &use);

		is_spoiled = (use & USE_READS) && evicted_is_lost(p->evicted, &k);
	}
	rest = *keys;
	for (uint32_t i = 0; i < entry->key_count; i++) {
		const struct evicted_key k = take_evicted_key(&rest, &use);

		if (is_spoiled && (use & USE_WRITES))
			evicted_lose(p->evicted, &k);
		else if (error == NULL && use == USE_WRITES)
			evicted_replace(p->evicted, &k);
	}
	if (is_spoiled)
		*keys = rest;
	return is_spoiled;
}

static void
settle(struct pipeline *p, const struct entry *entry, struct slice *keys, const char *why)
{
	const char *own = entry->why != NO_TEXT ? p->sent.texts.data + entry->why : NULL;
	const bool is_refusal =
	    own != NULL && (entry->check == CHECK_REPAIR || strcmp(own, too_large) == 0);
	struct entry_key head;

	why = own != NULL ? own : why;
	if (why == NULL && reads_a_doubt(p, entry, *keys))
		why = "a command combined it with a doubtful key";
	for (uint32_t i = 0; i < entry->key_count; i++) {
		const struct slice key = take_key(keys, &head);

		if (is_refusal && head.use == USE_WRITES)
			refuse(&p->doubts, head.db, key, own);
		else if (why != NULL && (head.use & USE_WRITES))
			(void)doubts_add(&p->doubts, head.db, key, why);
		else if (why == NULL && head.use == USE_WRITES)
			doubts_remove(&p->doubts, head.db, key);
	}
}

static void
collect(struct pipeline *p)
{
	struct batch *b = &p->sent;
	struct slice keys = buffer_bytes(&b->keys);
	const char *why;
	int64_t took;

	why = count_of(b) > 0 ? read_replies(p) : NULL;
	if (p->evicted != NULL)
		evicted_begin_batch(p->evicted);
	if (count_of(b) == 0)
		return;
	took = (int64_t)(monotonic_ms() - b->sent_ms) + 1;
	for (size_t i = 0; i < count_of(b); i++) {
		const struct entry *entry = entry_at(b, i);

		if (p->evicted != NULL && why == NULL && settle_evictions(p, entry, &keys))
			continue;
		settle(
		    p, entry, &keys, why == NULL && entry->least_ttl <= took ? expired_early : why);
	}
	if (p->evicted != NULL)
		evicted_end_batch(p->evicted, &p->target);
	p->offset = b->offset;
	batch_clear(b);
}

/* A failure to send shows when the replies are read. */
static void
send_batch(struct pipeline *p)
{
	struct batch *b = &p->sent;
	char text[NUMBER_U64_MAX_LEN];
	const struct batch full = p->filling;

	collect(p);
	p->filling = *b;
	p->filling.offset = full.offset;
	*b = full;
	b->replicas = 0;
	if (b->commands.len == 0)
		return;
	target_prepare(&p->target);
	b->replicas = p->target.replicas;
	if (b->replicas > 0)
		buffer_put_command(&b->commands,
		    (struct slice[]){SLICE_LITERAL("WAIT"), number_slice(text, b->replicas),
			SLICE_LITERAL(WAIT_MS)},
		    3);
	b->sent_ms = monotonic_ms();
	(void)session_send(&p->target.session, buffer_bytes(&b->commands));
}

void
pipeline_pump(struct pipeline *p)
{
	const struct batch *b = &p->filling;

	if (count_of(b) >= BATCH_ENTRIES || b->commands.len + b->keys.len >= BATCH_BYTES)
		send_batch(p);
}

void
pipeline_flush(struct pipeline *p)
{
	send_batch(p);
	collect(p);
	p->offset = p->filling.offset;
}

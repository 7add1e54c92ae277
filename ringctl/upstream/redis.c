/* ringctl/upstream/redis.c: Redis and Valkey as a source; see source.h.
 *
 * SCAN lists the keys, and GET and PTTL read them. Hosted services allow these commands. A key of
 * another type is read with DUMP, which returns one state of it, or else as redis_plain.h says.
 */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <xxhash.h>

#include "base/host_port.h"
#include "base/number.h"
#include "cluster/object_digest.h"
#include "ringctl/buffer.h"
#include "ringctl/progress.h"
#include "ringctl/upstream/interrupt.h"
#include "ringctl/upstream/redis_plain.h"
#include "ringctl/upstream/source.h"

#define SCAN_COUNT       "1000"
#define DUMP_BYTES       ((size_t)1 << 20) /* to aim at for the replies of one round trip */
#define DATABASES_PROBED 1024u

#define EMPTY_DUMP_SIZE 10u /* a version and a checksum */

/* ---------------------------------------------------------------- servers */

/* Takes the next line "db3:keys=17,..." off LINES, a reply to INFO. */
static bool
next_database(struct slice *lines, uint32_t *database, uint64_t *keys)
{
	while (lines->len > 0) {
		struct slice line = slice_take_until(lines, '\n');

		if (slice_take_prefix(&line, "db") &&
		    number_parse_u32(slice_take_until(&line, ':'), database) &&
		    slice_take_prefix(&line, "keys=") &&
		    number_parse_u64(slice_take_until(&line, ','), keys))
			return true;
	}
	return false;
}

/* The memory is divided among the databases by their keys. */
static uint64_t
bytes_per_key(const redisReply *info)
{
	uint64_t bytes, all = 0, keys;
	uint32_t database;

	for (struct slice lines = redis_text(info); next_database(&lines, &database, &keys);)
		all += keys;
	return all > 0 && number_parse_u64(redis_info(info, "used_memory_dataset"), &bytes)
	    ? bytes / all
	    : 0;
}

void
redis_add_sizes(const redisReply *info, const struct url *url, uint64_t bytes[KEY_DATABASES])
{
	const uint64_t each = bytes_per_key(info);
	uint64_t keys;
	uint32_t database;

	for (struct slice lines = redis_text(info); next_database(&lines, &database, &keys);)
		if (!url->has_database || database == url->database)
			bytes[database < KEY_DATABASES ? database : 0] += each * keys;
}

static void
read_info(const redisReply *info, struct survey *survey)
{
	const struct slice run_id = redis_info(info, "run_id");

	survey->bytes = bytes_per_key(info) * survey->keys;
	survey->process = run_id.len > 0 ? XXH3_64bits(run_id.ptr, run_id.len) : 0;
}

/* Without INFO, only the numbers of the connections show a restart. */
static bool
survey(struct upstream *s, struct survey *survey)
{
	const redisReply *reply = REDIS_ASK(s, "DBSIZE");

	*survey = (struct survey){0};
	if (reply == NULL || redis_is_error(reply, "LOADING"))
		return reply != NULL && redis_reject(s, "DBSIZE", reply);
	survey->keys = reply->integer > 0 ? (uint64_t)reply->integer : 0;
	if ((reply = REDIS_ASK(s, "INFO")) == NULL || redis_is_error(reply, "BUSY "))
		return reply != NULL && redis_reject(s, "INFO", reply);
	read_info(reply, survey);
	if (survey->process == 0 && (reply = REDIS_ASK(s, "HELLO", "2")) != NULL)
		survey->age = (uint64_t)redis_lookup(reply, "id")->integer;
	return reply != NULL;
}

static bool
probe_databases(struct upstream *s, database_visitor *visit, void *context)
{
	const redisReply *reply = NULL;
	char number[16];

	for (uint32_t database = 1; database < DATABASES_PROBED; database++) {
		(void)snprintf(number, sizeof(number), "%" PRIu32, database);
		if ((reply = REDIS_ASK(s, "SELECT", number)) == NULL || redis_is_error(reply, "") ||
		    (reply = REDIS_ASK(s, "SCAN", "0")) == NULL)
			break;
		if (!redis_is_array(reply, 2) || !slice_is(redis_text(reply->element[0]), "0") ||
		    redis_is_array(reply->element[1], 1))
			visit(context, database);
	}
	if (reply != NULL && redis_is_error(reply, "NOPERM"))
		progress_note(
		    "%s refuses INFO and SELECT, so only database 0 is read", s->server->name);
	return reply != NULL;
}

static bool
databases(struct upstream *s, database_visitor *visit, void *context)
{
	const redisReply *reply = REDIS_ASK(s, "INFO", "keyspace");
	uint32_t database;
	uint64_t keys;

	if (reply == NULL)
		return false;
	if (reply->type != REDIS_REPLY_STRING)
		return probe_databases(s, visit, context);
	for (struct slice lines = redis_text(reply); next_database(&lines, &database, &keys);)
		visit(context, database);
	return true;
}

/* ---------------------------------------------------------------- functions */

/* A server without functions answers with ERR, and so does one that has renamed the command. */
static bool
libraries(struct upstream *s, struct source_libraries *l)
{
	const redisReply *reply = REDIS_ASK(s, "FUNCTION", "DUMP");

	if (reply == NULL)
		return false;
	if (reply->type == REDIS_REPLY_STRING && reply->len > EMPTY_DUMP_SIZE)
		buffer_put(&l->payload, reply->str, reply->len);
	if (!redis_is_error(reply, ""))
		return true;
	l->are_hidden = !redis_is_error(reply, "ERR");
	if ((reply = REDIS_ASK(s, "INFO", "memory")) == NULL)
		return false;
	(void)number_parse_u64(redis_info(reply, "number_of_libraries"), &l->lost);
	l->are_hidden |= l->lost > 0;
	if (l->are_hidden)
		progress_note(
		    "%s refuses FUNCTION DUMP, so its libraries of functions are left out; "
		    "grant the user +function|dump",
		    s->server->name);
	return true;
}

/* ---------------------------------------------------------------- listing keys */

static bool
add_keys(struct upstream *s, const redisReply *keys, const struct listing *listing)
{
	for (size_t i = 0; i < keys->elements; i++) {
		const struct listed_key key = {.key = redis_text(keys->element[i])};

		if (keys->element[i]->type != REDIS_REPLY_STRING)
			return redis_reject(s, "SCAN", keys);
		if (listing->slots != NULL && !listing->slots[slot_of_key(key.key)])
			continue;
		if (key.key.len > KEY_BYTES_MAX)
			listing->too_long(listing->context, key.key);
		else if (!spool_add(listing->spool, &key))
			return false;
	}
	return true;
}

static bool
advance(struct upstream *s, char cursor[CURSOR_MAX], struct slice next)
{
	if (slice_is(next, cursor) && !slice_is(next, "0"))
		return upstream_fail(s, STATUS_REFUSED, "the cursor of SCAN does not advance");
	return (next.len > 0 && host_copy(cursor, CURSOR_MAX, next)) ||
	    upstream_reject(s, "SCAN returned an invalid cursor", next);
}

static bool
list(struct upstream *s, struct listing *listing)
{
	char *cursor = listing->cursor;
	const redisReply *reply;

	do {
		if (interrupt_pending() || !spool_await_demand(listing->spool) ||
		    (reply = REDIS_ASK(
			 s, "SCAN", cursor[0] != '\0' ? cursor : "0", "COUNT", SCAN_COUNT)) == NULL)
			return false;
		if (!redis_is_array(reply, 2) || !redis_is_array(reply->element[1], 0))
			return redis_reject(s, "SCAN", reply);
		if (!advance(s, cursor, redis_text(reply->element[0])) ||
		    !add_keys(s, reply->element[1], listing))
			return false;
	} while (strcmp(cursor, "0") != 0);
	return true;
}

/* ---------------------------------------------------------------- reading items */

static struct reading
reading_of(const struct upstream *s, struct slice key, bool is_structure)
{
	return (struct reading){.item = {.key = key,
				    .is_redis = true,
				    .database = s->server->database,
				    .is_structure = is_structure}};
}

/* Sets R->skip, and returns true, if REPLY is an error that concerns only its key. */
static bool
is_skip(struct upstream *s, const redisReply *reply, struct reading *r)
{
	r->skip = SKIP_NONE;
	if (reply->type != REDIS_REPLY_ERROR)
		return false;
	if (redis_is_error(reply, "WRONGTYPE")) {
		r->skip = SKIP_TYPE;
	} else if (redis_is_redirect(s, reply, &s->redirect)) {
		r->skip = SKIP_MOVED;
		r->moved_to = &s->redirect;
		r->needs_asking = redis_is_error(reply, "ASK ");
	} else if (redis_is_error(reply, "NOPERM") &&
	    strstr(reply->str, "permissions to access") != NULL) {
		r->skip = SKIP_UNREADABLE;
	}
	return r->skip != SKIP_NONE;
}

static bool
is_refusal(const redisReply *reply)
{
	return redis_is_error(reply, "NOPERM") || redis_is_error(reply, "ERR");
}

/* Completes R, which has its value. PTTL returns -1 for a key without a TTL, and -2 for a missing key. */
static bool
describe(struct upstream *s, const struct fetch *f, bool is_found, const redisReply *ttl,
    struct reading *r)
{
	if (is_skip(s, ttl, r))
		return true;
	if (ttl->type != REDIS_REPLY_INTEGER)
		return redis_reject(s, "PTTL", ttl);
	r->item.expires_ms = ttl->integer < 0 ? 0 : f->asked_ms + (uint64_t)ttl->integer;
	if (!is_found || ttl->integer < -1)
		r->skip = SKIP_GONE;
	else if (!r->item.is_structure)
		r->version = XXH3_64bits(r->item.value.ptr, r->item.value.len);
	else if (!object_digest(&r->item.value, &r->version, &r->is_stripped))
		r->skip = SKIP_TYPE;
	return true;
}

static void
request_item(struct upstream *s, struct slice command, struct slice key)
{
	REDIS_QUEUE(s, command, key);
	REDIS_QUEUE(s, SLICE_LITERAL("PTTL"), key);
}

/* SKIP_TYPE means that another command may be able to read the key. */
static bool
read_item(struct upstream *s, const struct fetch *f, struct reading *r)
{
	const redisReply *value = redis_next(s);
	redisReply *ttl = value != NULL ? redis_receive(s) : NULL;
	bool ok = true;

	if (ttl == NULL)
		return false;
	r->item.value = redis_text(value);
	if (value->type == REDIS_REPLY_STRING || value->type == REDIS_REPLY_NIL) {
		ok = describe(s, f, value->type == REDIS_REPLY_STRING, ttl, r);
	} else if (!is_skip(s, value, r)) {
		r->skip = SKIP_TYPE;
		if (r->item.is_structure && is_refusal(value))
			s->refuses_dump |= redis_is_error(value, "NOPERM") ||
			    redis_is_error(value, "ERR unknown command");
		else
			ok = redis_reject(s, r->item.is_structure ? "DUMP" : "GET", value);
	}
	freeReplyObject(ttl);
	return ok;
}

static void
note_refusal(const struct upstream *s, const redisReply *reply)
{
	static atomic_bool is_noted;
	char text[SESSION_QUOTE_MAX];

	if (!atomic_exchange(&is_noted, true))
		progress_note("%s: a key cannot be read with DUMP, nor with other commands: %s",
		    s->server->name, session_quote(text, redis_text(reply)));
}

/* A key whose type has changed between two of our commands counts as changed. */
static bool
describe_plain(
    struct upstream *s, const struct fetch *f, const struct plain_key *key, struct reading *r)
{
	const struct slice type = key->type == NULL ? redis_text(key->value) : SLICE_LITERAL("");

	r->item.value = buffer_bytes(&key->payload);
	if (is_skip(s, key->value, r))
		r->skip = r->skip == SKIP_TYPE ? SKIP_CHANGED : r->skip;
	else if (redis_is_array(key->value, 0) || slice_is(type, "none") ||
	    redis_is_error(key->value, "ERR no such key"))
		return describe(s, f, key->payload.len > 0, key->ttl, r);
	else if (key->type == NULL && key->value->type == REDIS_REPLY_STATUS)
		r->skip = slice_is(type, "string") ? SKIP_CHANGED : SKIP_TYPE;
	else if (!is_refusal(key->value))
		return redis_reject(s, "reading a structure", key->value);
	if (r->skip == SKIP_NONE) {
		note_refusal(s, key->value);
		r->skip = SKIP_UNREADABLE;
	}
	return true;
}

/* Some keys of a fetch, by their numbers. */
struct choice {
	const size_t *numbers;
	size_t count;
};

static bool
fetch_plainly(struct upstream *s, struct fetch f, struct choice which, size_t *bytes)
{
	struct plain_key keys[PLAIN_KEYS_MAX];
	bool ok;

	for (size_t i = 0; i < which.count; i++)
		keys[i] = (struct plain_key){.key = f.keys[which.numbers[i]].key};
	f.asked_ms = realtime_ms();
	ok = redis_plain_read(s, keys, which.count);
	for (size_t i = 0; i < which.count; i++) {
		struct reading r = reading_of(s, keys[i].key, true);

		ok = ok && describe_plain(s, &f, &keys[i], &r);
		r.is_stripped = keys[i].is_stripped;
		if (ok)
			f.visit(f.context, which.numbers[i], &r);
		*bytes += r.item.value.len;
		plain_key_fini(&keys[i]);
	}
	return ok;
}

static bool
fetch_dumps(struct upstream *s, struct fetch f, struct choice which, size_t *bytes)
{
	size_t unread[PLAIN_KEYS_MAX], count = 0;

	f.asked_ms = realtime_ms();
	for (size_t i = 0; i < which.count; i++)
		request_item(s, SLICE_LITERAL("DUMP"), f.keys[which.numbers[i]].key);
	for (size_t i = 0; i < which.count; i++) {
		struct reading r = reading_of(s, f.keys[which.numbers[i]].key, true);

		if (!read_item(s, &f, &r))
			return false;
		*bytes += r.item.value.len;
		if (r.skip == SKIP_TYPE)
			unread[count++] = which.numbers[i];
		else
			f.visit(f.context, which.numbers[i], &r);
	}
	return count == 0 || fetch_plainly(s, f, (struct choice){unread, count}, bytes);
}

/* Redis holds the replies of a round trip in its memory, so round trips grow only while the
 * replies are small. */
static bool
fetch_structures(struct upstream *s, const struct fetch *f, struct choice all)
{
	for (size_t done = 0, width = 1; done < all.count;) {
		const struct choice some = {
		    all.numbers + done, all.count - done < width ? all.count - done : width};
		size_t bytes = 0;

		if (!(s->refuses_dump ? fetch_plainly : fetch_dumps)(s, *f, some, &bytes))
			return false;
		done += some.count;
		width = bytes > DUMP_BYTES ? 1 : width < PLAIN_KEYS_MAX ? 4 * width : width;
	}
	return true;
}

static bool
fetch(struct upstream *s, const struct fetch *f)
{
	size_t structures[BATCH_KEYS], count = 0;

	for (size_t i = 0; i < f->count; i++)
		request_item(s, SLICE_LITERAL("GET"), f->keys[i].key);
	for (size_t i = 0; i < f->count; i++) {
		struct reading r = reading_of(s, f->keys[i].key, false);

		if (!read_item(s, f, &r))
			return false;
		if (r.skip == SKIP_TYPE)
			structures[count++] = i;
		else
			f->visit(f->context, i, &r);
	}
	return fetch_structures(s, f, (struct choice){structures, count});
}

const struct source_type redis_source = {.key_max = KEY_BYTES_MAX,
    .open = redis_open,
    .close = redis_close,
    .survey = survey,
    .databases = databases,
    .libraries = libraries,
    .list = list,
    .fetch = fetch};

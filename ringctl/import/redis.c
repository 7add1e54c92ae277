/* ringctl/import/redis.c: Redis and Valkey as a source; see source.h.
 *
 * SCAN lists the keys, and GET and PTTL read them. Hosted services allow these commands. A key of
 * another type is read with DUMP, which returns one state of it. hiredis parses the replies.
 */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <xxhash.h>

#include "base/host_port.h"
#include "base/number.h"
#include "cluster/object_digest.h"
#include "ringctl/buffer.h"
#include "ringctl/import/interrupt.h"
#include "ringctl/import/redis_client.h"
#include "ringctl/import/source.h"
#include "ringctl/progress.h"

#define SCAN_COUNT "1000"
#define DUMP_BYTES ((size_t)1 << 20) /* to aim at for the replies of one round trip */
#define DUMPS_MAX  64u
#define CURSOR_MAX 64u

#define EMPTY_DUMP_SIZE 10u /* a version and a checksum */

/* ---------------------------------------------------------------- servers */

/* A lagging replica would confirm values that were deleted. */
static bool
warn_of_replica(struct upstream *s)
{
	const redisReply *reply = REDIS_ASK(s, "HELLO", "2");

	if (reply != NULL && slice_is(redis_text(redis_lookup(reply, "role")), "replica"))
		progress_note("%s is a replica, so its lag can leave stale values in the target; "
			      "import from the primary, or use --max-ttl",
		    s->server->name);
	return reply != NULL;
}

/* Visits the database of the URL, or else each that INFO lists as "db3:keys=...". */
static bool
visit_databases(struct upstream *s, server_visitor *visit, void *context)
{
	struct url_server server = *s->server;
	const redisReply *reply;

	visit(context, &server);
	if (s->settings->url.has_database)
		return true;
	if ((reply = REDIS_ASK(s, "INFO", "keyspace")) == NULL)
		return false;
	if (reply->type != REDIS_REPLY_STRING) {
		progress_note("%s refuses INFO, so only database 0 is imported", server.name);
		return true;
	}
	for (struct slice lines = redis_text(reply); lines.len > 0;) {
		struct slice line = slice_take_until(&lines, '\n');

		if (slice_take_prefix(&line, "db") &&
		    number_parse_u32(slice_take_until(&line, ':'), &server.database))
			visit(context, &server);
	}
	return true;
}

static bool
discover(struct upstream *s, server_visitor *visit, void *context)
{
	struct redis_cluster cluster = {0};

	if (!redis_cluster_read(&cluster, s))
		return false;
	if (cluster.count == 0)
		return warn_of_replica(s) && visit_databases(s, visit, context);
	for (unsigned i = 0; i < cluster.primaries; i++)
		visit(context, &cluster.nodes[i]);
	redis_cluster_fini(&cluster);
	return true;
}

/* ---------------------------------------------------------------- functions */

/* A server without functions answers with ERR. */
static bool
libraries(struct upstream *s, struct buffer *payload)
{
	const redisReply *reply = REDIS_ASK(s, "FUNCTION", "DUMP");

	if (reply == NULL)
		return false;
	if (reply->type == REDIS_REPLY_STRING && reply->len > EMPTY_DUMP_SIZE)
		buffer_put(payload, reply->str, reply->len);
	else if (redis_is_error(reply, "") && !redis_is_error(reply, "ERR"))
		progress_note(
		    "%s refuses FUNCTION DUMP, so no libraries of functions are imported; "
		    "grant the user +function|dump",
		    s->server->name);
	return true;
}

/* ---------------------------------------------------------------- listing keys */

static bool
count(struct upstream *s, uint64_t *keys)
{
	const redisReply *reply = REDIS_ASK(s, "DBSIZE");

	if (reply == NULL)
		return false;
	*keys =
	    reply->type == REDIS_REPLY_INTEGER && reply->integer > 0 ? (uint64_t)reply->integer : 0;
	return true;
}

static bool
add_keys(struct upstream *s, const redisReply *keys, struct spool *spool, struct sink *sink)
{
	for (size_t i = 0; i < keys->elements; i++) {
		const struct listed_key key = {.key = redis_text(keys->element[i])};

		if (keys->element[i]->type != REDIS_REPLY_STRING)
			return redis_reject(s, "SCAN", keys);
		if (key.key.len > KEY_BYTES_MAX)
			sink_skip_key(sink, SKIP_KEY_LENGTH, s->server->database, key.key);
		else if (!spool_add(spool, &key))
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
list(struct upstream *s, struct spool *spool, struct sink *sink)
{
	char cursor[CURSOR_MAX] = "0";
	const redisReply *reply;

	do {
		if (interrupt_pending() || !spool_await_demand(spool) ||
		    (reply = REDIS_ASK(s, "SCAN", cursor, "COUNT", SCAN_COUNT)) == NULL)
			return false;
		if (!redis_is_array(reply, 2) || !redis_is_array(reply->element[1], 0))
			return redis_reject(s, "SCAN", reply);
		if (!advance(s, cursor, redis_text(reply->element[0])) ||
		    !add_keys(s, reply->element[1], spool, sink))
			return false;
	} while (strcmp(cursor, "0") != 0);
	return true;
}

/* ---------------------------------------------------------------- reading items */

/* Returns SKIP_NONE unless REPLY is an error that concerns only its key. */
static enum skip
skip_of(const redisReply *reply)
{
	if (redis_is_error(reply, "WRONGTYPE"))
		return SKIP_TYPE;
	if (redis_is_error(reply, "MOVED ") || redis_is_error(reply, "ASK "))
		return SKIP_MOVED;
	if (redis_is_error(reply, "NOPERM") && strstr(reply->str, "permissions to access") != NULL)
		return SKIP_UNREADABLE;
	return SKIP_NONE;
}

static void
note_refusal(const struct upstream *s)
{
	static atomic_bool is_noted;

	if (!atomic_exchange(&is_noted, true))
		progress_note("%s refuses DUMP, so only strings are imported; grant the user +dump",
		    s->server->name);
}

/* PTTL returns -1 for a key without a TTL, and -2 for a missing key. */
static bool
describe(struct upstream *s, const struct fetch *f, const redisReply *value, const redisReply *ttl,
    struct reading *r)
{
	if ((r->skip = skip_of(value)) != SKIP_NONE || (r->skip = skip_of(ttl)) != SKIP_NONE)
		return true;
	if (r->item.is_structure &&
	    (redis_is_error(value, "NOPERM") || redis_is_error(value, "ERR"))) {
		note_refusal(s);
		r->skip = SKIP_UNREADABLE;
		return true;
	}
	if (value->type != REDIS_REPLY_STRING && value->type != REDIS_REPLY_NIL)
		return redis_reject(s, r->item.is_structure ? "DUMP" : "GET", value);
	if (ttl->type != REDIS_REPLY_INTEGER)
		return redis_reject(s, "PTTL", ttl);
	if (value->type == REDIS_REPLY_NIL || ttl->integer < -1)
		r->skip = SKIP_GONE;
	r->item.value = redis_text(value);
	r->item.expires_ms = ttl->integer < 0 ? 0 : f->asked_ms + (uint64_t)ttl->integer;
	if (!r->item.is_structure)
		r->version = XXH3_64bits(r->item.value.ptr, r->item.value.len);
	else if (r->skip == SKIP_NONE && !object_digest(&r->item.value, &r->version))
		r->skip = SKIP_TYPE;
	return true;
}

static bool
read_item(struct upstream *s, const struct fetch *f, struct reading *r)
{
	const redisReply *value = redis_next(s);
	redisReply *ttl = value != NULL ? redis_receive(s) : NULL;
	const bool ok = ttl != NULL && describe(s, f, value, ttl, r);

	freeReplyObject(ttl);
	return ok;
}

static void
request_item(struct upstream *s, struct slice command, struct slice key)
{
	REDIS_QUEUE(s, command, key);
	REDIS_QUEUE(s, SLICE_LITERAL("PTTL"), key);
}

static struct reading
reading_of(const struct upstream *s, struct slice key, bool is_structure)
{
	return (struct reading){.item = {.key = key,
				    .is_redis = true,
				    .database = s->server->database,
				    .is_structure = is_structure}};
}

/* Reads the COUNT keys of F whose numbers are in WHICH. Redis holds the replies of a round trip in
 * its memory, so round trips grow only while the replies are small. */
static bool
fetch_structures(struct upstream *s, struct fetch f, const size_t *which, size_t count)
{
	for (size_t done = 0, width = 1; done < count;) {
		const size_t end = count - done < width ? count : done + width;
		size_t bytes = 0;

		f.asked_ms = realtime_ms();
		for (size_t i = done; i < end; i++)
			request_item(s, SLICE_LITERAL("DUMP"), f.keys[which[i]].key);
		for (; done < end; done++) {
			struct reading r = reading_of(s, f.keys[which[done]].key, true);

			if (!read_item(s, &f, &r))
				return false;
			bytes += r.item.value.len;
			f.visit(f.context, which[done], &r);
		}
		width = bytes > DUMP_BYTES ? 1 : width < DUMPS_MAX ? 4 * width : width;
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
	return count == 0 || fetch_structures(s, *f, structures, count);
}

const struct source_type redis_source = {.key_max = KEY_BYTES_MAX,
    .open = redis_open,
    .close = redis_close,
    .discover = discover,
    .count = count,
    .libraries = libraries,
    .list = list,
    .fetch = fetch};

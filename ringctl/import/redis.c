/* ringctl/import/redis.c: Redis and Valkey as a source; see source.h.
 *
 * SCAN lists the keys, and GET and PTTL read them. Hosted services allow these commands. A key of
 * another type is read with DUMP, which returns one state of it. hiredis parses the replies.
 */
#include <hiredis/hiredis.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <xxhash.h>

#include "base/host_port.h"
#include "base/number.h"
#include "cluster/object_digest.h"
#include "ringctl/buffer.h"
#include "ringctl/import/interrupt.h"
#include "ringctl/import/source.h"
#include "ringctl/progress.h"

#define SCAN_COUNT "1000"
#define DUMP_BYTES ((size_t)1 << 20) /* to aim at for the replies of one round trip */
#define DUMPS_MAX  64u
#define CURSOR_MAX 64u
#define REPLY_MAX  ((size_t)IMPORT_VALUE_MAX + (1u << 20))

#define EMPTY_DUMP_SIZE 10u /* a version and a checksum */

/* ---------------------------------------------------------------- requests and replies */

static void
write_argument(struct upstream *s, struct slice argument)
{
	char head[NUMBER_U64_MAX_LEN + 8] = "$";

	upstream_write(
	    s, slice_of(head, (size_t)(number_format_line(head + 1, argument.len) - head)));
	upstream_write(s, argument);
	upstream_write(s, SLICE_LITERAL("\r\n"));
}

/* Returns the next reply for freeReplyObject, or NULL after a failure. */
static redisReply *
receive(struct upstream *s)
{
	struct slice bytes;
	void *reply = NULL;

	for (size_t size = 0; redisReaderGetReply(s->reader, &reply) == REDIS_OK;
	     size += bytes.len) {
		if (reply != NULL || !session_some(&s->session, &bytes))
			return reply;
		if (size > REPLY_MAX) {
			(void)upstream_fail(s, STATUS_REFUSED, "a reply is larger than 1 GiB");
			return NULL;
		}
		(void)redisReaderFeed(s->reader, bytes.ptr, bytes.len);
	}
	(void)upstream_reject(
	    s, "the reply is not in the Redis protocol", slice_of_string(s->reader->errstr));
	return NULL;
}

/* The same, but the connection owns the reply until the next call. */
static const redisReply *
next_reply(struct upstream *s)
{
	freeReplyObject(s->reply);
	s->reply = receive(s);
	return s->reply;
}

/* Sends a command, whose WORDS end with NULL, and returns its reply. */
static const redisReply *
ask(struct upstream *s, const char *const *words)
{
	size_t count = 0;

	while (words[count] != NULL)
		count++;
	upstream_printf(s, "*%zu\r\n", count);
	for (size_t i = 0; i < count; i++)
		write_argument(s, slice_of_string(words[i]));
	return next_reply(s);
}

#define ASK(s, ...) ask((s), (const char *const[]){__VA_ARGS__, NULL})

static struct slice
text_of(const redisReply *reply)
{
	return reply->str != NULL ? slice_of(reply->str, reply->len) : SLICE_LITERAL("");
}

static bool
is_error(const redisReply *reply, const char *prefix)
{
	return reply->type == REDIS_REPLY_ERROR && slice_has_prefix(text_of(reply), prefix);
}

static bool
is_array(const redisReply *reply, size_t least)
{
	return reply->type == REDIS_REPLY_ARRAY && reply->elements >= least;
}

static bool
reject(struct upstream *s, const char *command, const redisReply *reply)
{
	char text[64];

	if (is_error(reply, "NOAUTH"))
		return upstream_deny(s);
	if (!is_error(reply, ""))
		return upstream_fail(s, STATUS_REFUSED, "unexpected reply to %s", command);
	(void)snprintf(text, sizeof(text), "%s failed", command);
	return upstream_reject(s, text, text_of(reply));
}

/* Returns the string after NAME in MAP, an array of names and values; empty if there is none. */
static struct slice
lookup(const redisReply *map, const char *name)
{
	for (size_t i = 0; is_array(map, i + 2); i += 2)
		if (slice_is(text_of(map->element[i]), name))
			return text_of(map->element[i + 1]);
	return SLICE_LITERAL("");
}

/* ---------------------------------------------------------------- logging in */

/* The reply is never shown: an error for an unknown command repeats the arguments. */
static bool
log_in(struct upstream *s)
{
	const struct login_file *login = &s->settings->url.login;
	const bool has_user = login->name[0] != '\0' && strcmp(login->name, "default") != 0;
	const redisReply *reply;

	if (!has_user && login->password[0] == '\0')
		return true;
	reply = has_user ? ASK(s, "AUTH", login->name, login->password)
			 : ASK(s, "AUTH", login->password);
	if (reply == NULL)
		return false;
	if (is_error(reply, "ERR AUTH <password> called without") ||
	    is_error(reply, "ERR Client sent AUTH, but no password"))
		return upstream_fail(
		    s, STATUS_REFUSED, "the server has no password; import without one");
	return reply->type == REDIS_REPLY_STATUS || upstream_deny(s);
}

static bool
enter(struct upstream *s)
{
	const redisReply *reply;
	char database[16];

	s->reader = allocated(redisReaderCreate());
	if (!log_in(s))
		return false;
	if (s->server->database == 0)
		return true;
	(void)snprintf(database, sizeof(database), "%" PRIu32, s->server->database);
	return (reply = ASK(s, "SELECT", database)) != NULL &&
	    (reply->type == REDIS_REPLY_STATUS || reject(s, "SELECT", reply));
}

static void
leave(struct upstream *s)
{
	freeReplyObject(s->reply);
	if (s->reader != NULL)
		redisReaderFree(s->reader);
}

/* ---------------------------------------------------------------- Redis Cluster */

/* NODE is [host, port, id, metadata]. An empty host means the host that was asked. */
static bool
read_primary(const struct upstream *s, const redisReply *node, struct url_server *server)
{
	struct slice host;

	if (!is_array(node, 2) || node->element[1]->type != REDIS_REPLY_INTEGER ||
	    node->element[1]->integer < 1 || node->element[1]->integer > UINT16_MAX)
		return false;
	host = text_of(node->element[0]);
	/* Certificates are usually issued for names. */
	if (s->settings->tls != NULL && is_array(node, 4) &&
	    lookup(node->element[3], "hostname").len > 0)
		host = lookup(node->element[3], "hostname");
	if (host.len == 0)
		host = slice_of_string(s->server->host);
	server->database = s->server->database;
	return url_server_init(server, host, (uint16_t)node->element[1]->integer);
}

static bool
visit_primaries(struct upstream *s, const redisReply *slots, server_visitor *visit, void *context)
{
	struct url_server server;

	if (slots->elements == 0)
		return upstream_fail(s, STATUS_REFUSED, "the Redis Cluster has no slots assigned");
	for (size_t i = 0; i < slots->elements; i++) {
		const redisReply *range = slots->element[i];

		if (!is_array(range, 3) || !read_primary(s, range->element[2], &server))
			return upstream_fail(
			    s, STATUS_REFUSED, "CLUSTER SLOTS has no valid address for a primary");
		visit(context, &server);
	}
	return true;
}

/* Every user may send HELLO. Without this check, one shard would pass for the whole cluster, and
 * a lagging replica would confirm values that were deleted. */
static bool
confirm_standalone(struct upstream *s)
{
	const redisReply *reply = ASK(s, "HELLO", "2");

	if (reply != NULL && slice_is(lookup(reply, "mode"), "cluster"))
		return upstream_fail(s, STATUS_REFUSED,
		    "the server is part of a Redis Cluster, but refuses CLUSTER SLOTS; grant the "
		    "user +cluster|slots");
	if (reply != NULL && slice_is(lookup(reply, "role"), "replica"))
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
	if ((reply = ASK(s, "INFO", "keyspace")) == NULL)
		return false;
	if (reply->type != REDIS_REPLY_STRING) {
		progress_note("%s refuses INFO, so only database 0 is imported", server.name);
		return true;
	}
	for (struct slice lines = text_of(reply); lines.len > 0;) {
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
	const redisReply *reply = ASK(s, "CLUSTER", "SLOTS");

	if (reply == NULL)
		return false;
	if (is_array(reply, 0))
		return visit_primaries(s, reply, visit, context);
	if (!is_error(reply, "ERR") && !is_error(reply, "NOPERM"))
		return reject(s, "CLUSTER SLOTS", reply);
	return confirm_standalone(s) && visit_databases(s, visit, context);
}

/* ---------------------------------------------------------------- functions */

/* A server without functions answers with ERR. */
static bool
libraries(struct upstream *s, struct buffer *payload)
{
	const redisReply *reply = ASK(s, "FUNCTION", "DUMP");

	if (reply == NULL)
		return false;
	if (reply->type == REDIS_REPLY_STRING && reply->len > EMPTY_DUMP_SIZE)
		buffer_put(payload, reply->str, reply->len);
	else if (is_error(reply, "") && !is_error(reply, "ERR"))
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
	const redisReply *reply = ASK(s, "DBSIZE");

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
		const struct listed_key key = {.key = text_of(keys->element[i])};

		if (keys->element[i]->type != REDIS_REPLY_STRING)
			return reject(s, "SCAN", keys);
		if (key.key.len > KEY_BYTES_MAX)
			sink_skip(sink, SKIP_KEY_LENGTH);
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
		    (reply = ASK(s, "SCAN", cursor, "COUNT", SCAN_COUNT)) == NULL)
			return false;
		if (!is_array(reply, 2) || !is_array(reply->element[1], 0))
			return reject(s, "SCAN", reply);
		if (!advance(s, cursor, text_of(reply->element[0])) ||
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
	if (is_error(reply, "WRONGTYPE"))
		return SKIP_TYPE;
	if (is_error(reply, "MOVED ") || is_error(reply, "ASK "))
		return SKIP_MOVED;
	if (is_error(reply, "NOPERM") && strstr(reply->str, "permissions to access") != NULL)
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
	if (r->item.is_structure && (is_error(value, "NOPERM") || is_error(value, "ERR"))) {
		note_refusal(s);
		r->skip = SKIP_UNREADABLE;
		return true;
	}
	if (value->type != REDIS_REPLY_STRING && value->type != REDIS_REPLY_NIL)
		return reject(s, r->item.is_structure ? "DUMP" : "GET", value);
	if (ttl->type != REDIS_REPLY_INTEGER)
		return reject(s, "PTTL", ttl);
	if (value->type == REDIS_REPLY_NIL || ttl->integer < -1)
		r->skip = SKIP_GONE;
	r->item.value = text_of(value);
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
	const redisReply *value = next_reply(s);
	redisReply *ttl = value != NULL ? receive(s) : NULL;
	const bool ok = ttl != NULL && describe(s, f, value, ttl, r);

	freeReplyObject(ttl);
	return ok;
}

static void
request_item(struct upstream *s, struct slice command, struct slice key)
{
	upstream_write(s, SLICE_LITERAL("*2\r\n"));
	write_argument(s, command);
	write_argument(s, key);
	upstream_write(s, SLICE_LITERAL("*2\r\n$4\r\nPTTL\r\n"));
	write_argument(s, key);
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
    .enter = enter,
    .leave = leave,
    .discover = discover,
    .count = count,
    .libraries = libraries,
    .list = list,
    .fetch = fetch};

/* server/http/items.c: /v1/cache/{key}: the items of the cache for clients that speak no memcached.
 *
 *	HEAD     as GET, without the value
 *	GET      the value, and of the item its version (ETag), flags and time to live
 *	PUT      ?ttl=SECONDS and ?flags=NUMBER; If-Match: a version or *, If-None-Match: *
 *	DELETE   If-Match: a version; with If-None-Match: * it only tells whether the item exists
 *
 * A worker executes the request like any other command (proto/rest.h).
 */
#include <event2/keyvalq_struct.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <time.h>

#include "base/assert.h"
#include "base/number.h"
#include "proto/base64.h"
#include "server/core/server.h"
#include "server/http/exchange.h"
#include "server/http/impl.h"
#include "server/http/old_peers.h"
#include "server/http/reply.h"
#include "server/settings/settings.h"

/* Longer times to live are points in time to memcached's protocol. */
#define RELATIVE_MAX (60 * 60 * 24 * 30)

/* ---------------------------------------------------------------- what is asked for */

/* Whether KEY is a word of the text protocol. */
static bool
is_word(struct slice key)
{
	for (size_t i = 0; i < key.len; i++)
		if ((unsigned char)key.ptr[i] <= ' ')
			return false;
	return true;
}

/* Takes the KEY of a path, as a URI has it. Returns what is wrong with it, or NULL. */
static const char *
take_key(struct rest_request *wish, const char *key)
{
	const char *wrong = NULL;
	size_t len;
	char *decoded = evhttp_uridecode(key, 0, &len);

	if (decoded == NULL || len == 0 || len > STORE_KEY_MAX) {
		wrong = "a key must be 1 to 250 bytes long";
	} else if (!is_word(slice_of(decoded, len)) && BASE64_ENCODED_LEN(len) > STORE_KEY_MAX) {
		wrong = "a key with spaces or control characters must be 1 to 186 bytes long";
	} else {
		wish->tagged = !is_word(slice_of(decoded, len));
		wish->key_len = (uint8_t)len;
		memcpy(wish->key, decoded, len);
	}
	free(decoded);
	return wrong;
}

/* Reads an entity tag: a version in quotes, as answers have it; people forget the quotes. */
static bool
take_version(struct slice text, uint64_t *version)
{
	if (text.len >= 2 && text.ptr[0] == '"' && text.ptr[text.len - 1] == '"')
		text = slice_of(text.ptr + 1, text.len - 2);
	return number_parse_u64(text, version) && *version > 0;
}

/* Whether LIST, the value of If-Match, matches the version CURRENT. A weak tag never does. */
static bool
has_tag(const char *list, uint64_t current)
{
	uint64_t version;

	while (*(list += strspn(list, ", ")) != '\0') {
		const struct slice one = slice_of(list, strcspn(list, ", "));

		if (slice_is(one, "*") || (take_version(one, &version) && version == current))
			return true;
		list += one.len;
	}
	return false;
}

/* Takes the conditions of REQUEST. Returns what is wrong with them, or NULL. */
static const char *
take_conditions(struct rest_request *wish, struct evhttp_request *request)
{
	struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
	const char *match = evhttp_find_header(headers, "If-Match");
	const char *none = evhttp_find_header(headers, "If-None-Match");

	if (match != NULL && strcmp(match, "*") == 0)
		wish->condition = REST_IF_PRESENT;
	else if (match != NULL && !take_version(slice_of_string(match), &wish->version))
		return "If-Match must be * or an ETag from a previous response";
	if (none != NULL && strcmp(none, "*") != 0)
		return "If-None-Match must be *";
	if (none != NULL)
		wish->condition = REST_IF_ABSENT;
	return match != NULL && none != NULL ? "If-Match and If-None-Match cannot be used together"
					     : NULL;
}

/* Takes the header that chooses who answers a read. Returns what is wrong with it, or NULL. */
static const char *
take_reader(struct rest_request *wish, struct evhttp_request *request)
{
	const char *from =
	    evhttp_find_header(evhttp_request_get_input_headers(request), "Ringcache-Read-From");

	wish->reads_primary = from != NULL && strcmp(from, "primary") == 0;
	if (from == NULL || wish->reads_primary || strcmp(from, "any") == 0)
		return NULL;
	return "Ringcache-Read-From must be primary or any";
}

/* Returns TTL as an exptime. The protocol's last point in time is in January 2038; a cache may
 * drop an item early, so a longer TTL ends there. */
static int32_t
exptime_of(uint64_t ttl)
{
	const uint64_t now = (uint64_t)time(NULL);

	if (ttl <= RELATIVE_MAX)
		return (int32_t)ttl;
	if (now + RELATIVE_MAX >= INT32_MAX)
		return RELATIVE_MAX;
	return ttl < INT32_MAX - now ? (int32_t)(now + ttl) : INT32_MAX;
}

/* Takes what stands behind the question mark of a PUT. Returns what is wrong with it, or NULL. */
static const char *
take_query(struct rest_request *wish, struct evhttp_request *request)
{
	const char *query = evhttp_uri_get_query(evhttp_request_get_evhttp_uri(request));
	const char *wrong = NULL;
	const struct evkeyval *one;
	struct evkeyvalq all;
	uint64_t ttl = 0;

	if (query == NULL || query[0] == '\0')
		return NULL;
	if (evhttp_parse_query_str(query, &all) != 0)
		return "malformed query string; expected name=value&name=value";
	TAILQ_FOREACH(one, &all, next) {
		const struct slice value = slice_of_string(one->value);

		if (strcmp(one->key, "ttl") == 0 && !number_parse_u64(value, &ttl))
			wrong = "ttl must be a number of seconds; 0 means no expiry";
		else if (strcmp(one->key, "flags") == 0 && !number_parse_u32(value, &wish->flags))
			wrong = "flags must be a number below 4294967296";
		else if (strcmp(one->key, "ttl") != 0 && strcmp(one->key, "flags") != 0)
			wrong = "unknown query parameter; only ttl and flags are supported";
	}
	evhttp_clear_headers(&all);
	wish->exptime = exptime_of(ttl);
	return wrong;
}

enum opcode
items_command(struct evhttp_request *request)
{
	const struct evkeyvalq *headers = evhttp_request_get_input_headers(request);

	if (request_is_read(request))
		return OP_REST_GET;
	if (evhttp_request_get_command(request) == EVHTTP_REQ_PUT)
		return OP_REST_PUT;
	return evhttp_find_header(headers, "If-None-Match") != NULL ? OP_REST_EXISTS
								    : OP_REST_DELETE;
}

/* Reads REQUEST, which is for KEY, into WISH. Returns what is wrong with it, or NULL. */
static const char *
take_request(struct rest_request *wish, struct evhttp_request *request, const char *key)
{
	const char *wrong;

	*wish = (struct rest_request){.op = items_command(request)};
	if ((wrong = take_key(wish, key)) != NULL || (wrong = take_reader(wish, request)) != NULL ||
	    wish->op == OP_REST_GET || (wrong = take_conditions(wish, request)) != NULL ||
	    wish->op != OP_REST_PUT)
		return wrong;
	wish->size = (uint32_t)evbuffer_get_length(evhttp_request_get_input_buffer(request));
	if ((wrong = take_query(wish, request)) == NULL &&
	    evhttp_find_header(evhttp_request_get_input_headers(request), "Content-Range") != NULL)
		wrong = "Content-Range is not supported; send the whole value";
	return wrong;
}

/* ---------------------------------------------------------------- answers of workers */

/* MESSAGE is that of REST_FAILED. */
static void
answer_failure(struct evhttp_request *request, enum rest_status status, struct evbuffer *message)
{
	if (status == REST_NOT_FOUND)
		reply_error(request, HTTP_NOTFOUND, "key not found");
	else if (status == REST_CHANGED)
		reply_error(
		    request, REPLY_PRECONDITION, "the item has changed: its ETag does not match");
	else if (status == REST_NOT_STORED)
		reply_error(request, REPLY_PRECONDITION, "precondition failed");
	else if (status == REST_TOO_LARGE)
		reply_error(
		    request, HTTP_ENTITYTOOLARGE, "the value exceeds the maximum item size (-I)");
	else
		reply_error(request, status == REST_FORBIDDEN ? REPLY_FORBIDDEN : HTTP_SERVUNAVAIL,
		    "%.*s", (int)evbuffer_get_length(message),
		    (const char *)evbuffer_pullup(message, -1));
}

static void
add_number(struct evhttp_request *request, const char *name, uint64_t number, const char *quote)
{
	char text[NUMBER_U64_MAX_LEN + 3];

	(void)snprintf(text, sizeof(text), "%s%" PRIu64 "%s", quote, number, quote);
	reply_header(request, name, text);
}

/* Answers a read whose item exists. For the preconditions see RFC 9110, section 13.2.2. An ETag in
 * If-None-Match never matches: versions repeat after a restart, so 304 could confirm a stale value. */
static void
answer_value(struct evhttp_request *request, const struct rest_reply *reply, struct evbuffer *value)
{
	const struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
	const char *match = evhttp_find_header(headers, "If-Match");
	const char *none = evhttp_find_header(headers, "If-None-Match");

	add_number(request, "Ringcache-Flags", reply->flags, "");
	add_number(request, "ETag", reply->version, "\"");
	if (reply->ttl != REST_NO_TTL)
		add_number(request, "Ringcache-TTL", reply->ttl, "");
	if (match != NULL && !has_tag(match, reply->version))
		answer_failure(request, REST_CHANGED, NULL);
	else if (none != NULL && strcmp(none, "*") == 0)
		reply_body(request, HTTP_NOTMODIFIED, NULL, NULL);
	else
		reply_body(request, HTTP_OK, REPLY_BYTES, value);
}

/* Answers REQUEST by REPLY. ANSWER begins with the bytes that follow REPLY. */
static void
answer_reply(
    struct evhttp_request *request, const struct rest_reply *reply, struct evbuffer *answer)
{
	const enum opcode op = items_command(request);
	struct evbuffer *body = evbuffer_new();

	if (body == NULL || evbuffer_remove_buffer(answer, body, reply->size) < 0) {
		reply_error(request, HTTP_SERVUNAVAIL, "the server is out of memory");
	} else if (reply->status != REST_OK) {
		answer_failure(request, (enum rest_status)reply->status, body);
	} else if (op == OP_REST_GET) {
		answer_value(request, reply, body);
	} else if (op == OP_REST_PUT) {
		add_number(request, "ETag", reply->version, "\"");
		reply_body(request, HTTP_NOCONTENT, NULL, NULL);
	} else if (op == OP_REST_EXISTS) {
		answer_failure(request, REST_NOT_STORED, NULL);
	} else {
		reply_body(request, HTTP_NOCONTENT, NULL, NULL);
	}
	if (body != NULL)
		evbuffer_free(body);
}

static void
on_meta_answer(
    struct http_site *site UNUSED, struct evhttp_request *request, struct evbuffer *answer)
{
	const struct rest_reply reply = old_peer_reply(answer);

	answer_reply(request, &reply, answer);
}

static void ask(struct http_site *site, struct evhttp_request *request, const char *key,
    enum protocol protocol);

static void
on_answer(struct http_site *site, struct evhttp_request *request, struct evbuffer *answer)
{
	const char *path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request));
	char head[REST_HEAD] = {0};
	struct rest_reply reply;

	(void)evbuffer_remove(answer, head, REST_HEAD);
	reply = rest_read_reply(head);
	if (reply.status == REST_PEER_TOO_OLD)
		ask(site, request, path + strlen(ITEMS_PATH), PROTOCOL_TEXT);
	else
		answer_reply(request, &reply, answer);
}

/* ---------------------------------------------------------------- questions */

/* The value stays in REQUEST, because an old peer may need it again. */
static void
ask(struct http_site *site, struct evhttp_request *request, const char *key, enum protocol protocol)
{
	struct evbuffer *value = evhttp_request_get_input_buffer(request), *question = NULL;
	char head[REST_HEAD + PROTO_KEY_MAX];
	struct rest_request wish;
	const char *wrong = take_request(&wish, request, key);

	if (wrong != NULL) {
		reply_error(request, HTTP_BADREQUEST, "%s", wrong);
	} else if (evbuffer_get_length(value) > site->server->settings->item_size_max) {
		answer_failure(request, REST_TOO_LARGE, NULL);
	} else if ((question = evbuffer_new()) == NULL) {
		reply_error(request, HTTP_SERVUNAVAIL, "the server is out of memory");
	} else if (protocol == PROTOCOL_TEXT) {
		old_peer_ask(question, &wish, value);
		exchange_begin(site, request, protocol, question, on_meta_answer);
	} else {
		(void)evbuffer_add(
		    question, head, (size_t)(rest_write_request(head, &wish) - head));
		if (wish.op == OP_REST_PUT)
			(void)evbuffer_add_buffer_reference(question, value);
		exchange_begin(site, request, protocol, question, on_answer);
	}
	if (question != NULL)
		evbuffer_free(question);
}

void
items_answer(struct http_site *site, struct evhttp_request *request, const char *key)
{
	ask(site, request, key, PROTOCOL_REST);
}

/* ringctl/commands/keys.c: get, set, del, the flushes and warm: any node answers for any key. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/contents.h"
#include "ringctl/fleet.h"
#include "ringctl/resp_session.h"

#define KEY_MAX    250u
#define PREFIX_MAX 200u
#define VALUE_MAX  ((size_t)1 << 30)

#define RELATIVE_EXPTIME_MAX (30 * 86400) /* a greater exptime is a Unix time */

static void
check_key(const char *key)
{
	size_t len = strlen(key);

	if (len == 0 || len > KEY_MAX)
		die(STATUS_USAGE, "a key must be 1 to %u bytes long", KEY_MAX);
	if (strpbrk(key, " \t\r\n") != NULL)
		die(STATUS_USAGE, "a key must not contain spaces, tabs or line ends");
}

static json_t *
key_of(const struct arguments *a)
{
	return json_of(slice_of_string(a->words[0]));
}

static bool
is_error(struct slice line)
{
	return slice_is(line, "ERROR") || slice_has_prefix(line, "CLIENT_ERROR ") ||
	    slice_has_prefix(line, "SERVER_ERROR ");
}

static void
refuse_error(struct slice line)
{
	if (slice_has_prefix(line, "CLIENT_ERROR flush_") &&
	    memmem(line.ptr, line.len, "not allowed", strlen("not allowed")) != NULL)
		die(STATUS_REFUSED, "flush not allowed: " FLUSH_FORBIDDEN);
	if (is_error(line))
		die(STATUS_REFUSED, "the server replied: %.*s", (int)line.len, line.ptr);
}

/* ---------------------------------------------------------------- asking */

struct reply {
	struct session session; /* owns TEXT */
	bool is_value;
	struct slice text; /* the value that a get has found, or else the first line */
};

static bool
is_get(struct slice request)
{
	return slice_has_prefix(request, "get ");
}

/* If R has the line before a value, which begins with WORD and has the size after SKIPPED more
 * words, reads the value and the TRAILER bytes after it. False if they do not arrive. */
static bool
receive_value(struct reply *r, const char *word, unsigned skipped, size_t trailer)
{
	struct slice line = r->text;
	uint32_t size;

	if (!slice_is(slice_take_until(&line, ' '), word))
		return true;
	while (skipped-- > 0)
		(void)slice_take_until(&line, ' ');
	if (!number_parse_u32(slice_take_until(&line, ' '), &size))
		return true;
	r->is_value = session_bytes(&r->session, (size_t)size + trailer, &r->text);
	r->text.len = size;
	return r->is_value;
}

/* Asks the client port at A. A value follows "VALUE <key> <flags> <bytes>". */
static bool
ask_server(struct reply *r, const struct options *o, const struct address *a, struct slice request)
{
	if (!session_ask(&r->session, o, a, request, &r->text))
		return false;
	if (!is_get(request) || is_error(r->text) || slice_is(r->text, "END"))
		return true;
	if (receive_value(r, "VALUE", 2, strlen("\r\nEND\r\n")) && r->is_value)
		return true;
	/* Any other reply never becomes complete. */
	while (session_line(&r->session, &r->text))
		;
	return false;
}

/* Asks the owner of KEY over its peer port, which the list of the node at A tells. Nodes take no "get" there, but
 * "mg", whose value follows "VA <bytes> f<flags>". */
static bool
ask_owner(struct reply *r, const struct options *o, const struct address *a, const char *key,
    struct slice request)
{
	struct peer_client *op = operator_open(o, a, &r->session.why);
	struct topology *t = op == NULL ? NULL : operator_topology(op, &r->session.why);
	char get[KEY_MAX + 16];
	struct address owner;
	bool answered;

	operator_close(&op);
	if (t == NULL)
		return false;
	owner = address_of(topology_node(t, owner_of(t, slice_of_string(key))));
	if (is_get(request))
		request = slice_of(get, (size_t)snprintf(get, sizeof(get), "mg %s f v\r\n", key));
	answered = operator_ask(&r->session, o, &owner, FRAME_COMMAND, request, &r->text);
	topology_free(&t);
	return answered && receive_value(r, "VA", 0, 0);
}

/* What the first server that answers says to REQUEST, which is about KEY, or about no one key if that is NULL. The
 * caller closes the session of R. */
static void
ask(struct reply *r, const struct options *o, const char *key, struct slice request)
{
	struct slice list = slice_of_string(o->server);
	struct address a;

	*r = (struct reply){.session.why = ""};
	while (address_next(&list, &a)) {
		if (ask_server(r, o, &a, request))
			return;
		if (key != NULL && is_operator(o) && client_needs_secret(r->session.why) &&
		    ask_owner(r, o, &a, key, request))
			return;
	}
	client_give_up(o, r->session.why);
}

/* ---------------------------------------------------------------- get */

/* The value itself, which may be any bytes, is printed as it came. */
static json_t *
found_string(const struct options *o, const struct arguments *a, struct slice bytes)
{
	json_t *value = json_stringn(bytes.ptr, bytes.len);

	if (value == NULL && o->json)
		die(STATUS_REFUSED, "the value is not valid text for JSON; try without --json");
	if (!o->json) {
		(void)fwrite(bytes.ptr, 1, bytes.len, stdout);
		(void)putchar('\n');
	}
	return json_pack("{s:o, s:b, s:i, s:o*}", "key", key_of(a), "found", 1, "bytes",
	    (int)bytes.len, "value", value);
}

/* To the text protocol, a structure is a miss. Returns NULL after a miss. */
static json_t *
get_as_memcached(const struct options *o, const struct arguments *a)
{
	char request[KEY_MAX + 16];
	json_t *result = NULL;
	struct resp_client c;
	struct reply r;

	check_key(a->words[0]);
	(void)snprintf(request, sizeof(request), "get %s\r\n", a->words[0]);
	ask(&r, o, a->words[0], slice_of_string(request));
	if (r.is_value)
		result = found_string(o, a, r.text);
	else
		refuse_error(r.text);
	session_close(&r.session);
	if (result == NULL && resp_client_try(&c, o)) {
		result = contents_read(&c, a->words[0]);
		resp_client_fini(&c);
	}
	return result;
}

static json_t *
get_as_redis(const struct options *o, const struct arguments *a)
{
	json_t *result, *value;
	struct resp_client c;

	resp_client_init(&c, o);
	if ((result = contents_read(&c, a->words[0])) == NULL) {
		value = resp_client_require(&c, RESP_WORDS("GET", a->words[0]));
		if (json_is_string(value))
			result = found_string(o, a, resp_bytes(value));
		json_decref(value);
	}
	resp_client_fini(&c);
	return result;
}

json_t *
run_get(const struct options *o, const struct arguments *a, enum status *status)
{
	json_t *result = o->has_redis_db ? get_as_redis(o, a) : get_as_memcached(o, a);

	if (result != NULL)
		return result;
	*status = STATUS_REFUSED;
	return json_pack("{s:o, s:b}", "key", key_of(a), "found", 0);
}

void
print_get(json_t *result)
{
	if (!json_is_true(json_object_get(result, "found")))
		(void)fprintf(stderr, "ringctl: key not found\n");
	else if (text_in(result, "type") != NULL)
		contents_print(result);
}

/* ---------------------------------------------------------------- set and del */

/* The result has failed if the value is too large. */
static struct buffer
read_value(const char *word)
{
	struct buffer value = {0};
	char chunk[65536];
	size_t n;

	if (strcmp(word, "-") != 0) {
		buffer_append(&value, slice_of_string(word));
		return value;
	}
	while (!value.failed && (n = fread(chunk, 1, sizeof(chunk), stdin)) > 0) {
		buffer_append(&value, slice_of(chunk, n));
		value.failed |= value.len >= VALUE_MAX;
	}
	return value;
}

/* What the server says to REQUEST, as a result; STATUS is refused unless that is GOOD. */
static json_t *
result_of(const struct options *o, struct slice request, const char *key, const char *good,
    enum status *status)
{
	struct reply r;
	json_t *result;

	ask(&r, o, key, request);
	refuse_error(r.text);
	if (!slice_is(r.text, good))
		*status = STATUS_REFUSED;
	result = json_pack(
	    "{s:o, s:o}", "key", json_of(slice_of_string(key)), "answer", json_of(r.text));
	session_close(&r.session);
	return result;
}

/* The same for a Redis command about the key WORDS[1]: the text protocol has only database 0. */
static json_t *
result_in_database(const struct options *o, const struct slice *words, size_t count,
    const char *good, enum status *status)
{
	struct resp_client c;
	json_t *reply;
	bool is_missing;

	resp_client_init(&c, o);
	buffer_put_command(&c.session.output, words, count);
	reply = resp_client_require(&c, NULL);
	is_missing = json_is_integer(reply) && json_integer_value(reply) == 0;
	json_decref(reply);
	resp_client_fini(&c);
	if (is_missing)
		*status = STATUS_REFUSED;
	return json_pack(
	    "{s:o, s:s}", "key", json_of(words[1]), "answer", is_missing ? "NOT_FOUND" : good);
}

static json_t *
set_in_database(const struct options *o, const char *key, struct slice value, int32_t exptime,
    enum status *status)
{
	const bool is_relative = exptime > 0 && exptime <= RELATIVE_EXPTIME_MAX;
	char number[16];
	const int len = snprintf(number, sizeof(number), "%d", exptime > 0 ? exptime : 1);
	const struct slice words[] = {SLICE_LITERAL("SET"), slice_of_string(key), value,
	    slice_of_string(is_relative ? "EX" : "EXAT"), slice_of(number, (size_t)len)};

	return result_in_database(o, words, exptime != 0 ? 5 : 3, "STORED", status);
}

json_t *
run_set(const struct options *o, const struct arguments *a, enum status *status)
{
	const char *exptime = a->count == 3 ? a->words[2] : "0";
	struct buffer value, request = {0};
	json_t *result;
	int32_t seconds;

	check_key(a->words[0]);
	if (!number_parse_i32(slice_of_string(exptime), &seconds))
		die(STATUS_USAGE, "EXPTIME must be a number of seconds or a Unix time, at most %d",
		    INT32_MAX);
	value = read_value(a->words[1]);
	buffer_printf(&request, "set %s 0 %d %zu\r\n", a->words[0], seconds, value.len);
	buffer_append(&request, buffer_bytes(&value));
	buffer_append(&request, SLICE_LITERAL("\r\n"));
	if (value.failed || request.failed)
		die(STATUS_USAGE, "out of memory for the value");
	if (o->has_redis_db)
		result = set_in_database(o, a->words[0], buffer_bytes(&value), seconds, status);
	else
		result = result_of(o, buffer_bytes(&request), a->words[0], "STORED", status);
	buffer_fini(&request);
	buffer_fini(&value);
	return result;
}

void
print_set(json_t *result)
{
	(void)puts(text_in(result, "answer"));
}

json_t *
run_del(const struct options *o, const struct arguments *a, enum status *status)
{
	char request[KEY_MAX + 16];

	check_key(a->words[0]);
	if (o->has_redis_db)
		return result_in_database(o,
		    (struct slice[]){SLICE_LITERAL("DEL"), slice_of_string(a->words[0])}, 2,
		    "DELETED", status);
	(void)snprintf(request, sizeof(request), "delete %s\r\n", a->words[0]);
	return result_of(o, slice_of_string(request), a->words[0], "DELETED", status);
}

void
print_del(json_t *result)
{
	print_set(result);
}

/* ---------------------------------------------------------------- flush-prefix */

/* With "user:*" the server would reply OK and leave the keys that were meant. */
static void
check_prefix(const struct options *o, const char *prefix)
{
	const size_t len = strlen(prefix);

	if (len == 0 || len > PREFIX_MAX)
		die(STATUS_USAGE, "a prefix must be 1 to %u bytes long", PREFIX_MAX);
	if (strpbrk(prefix, " \t\r\n") != NULL)
		die(STATUS_USAGE, "a prefix must not contain spaces, tabs or line ends");
	if (prefix[len - 1] == '*' && !o->force)
		die(STATUS_USAGE,
		    "a prefix is not a pattern: leave out the *, or add --force if the keys contain it");
}

/* UNKNOWN is the message if the server does not know REQUEST. */
static void
require_ok(const struct options *o, const char *request, const char *unknown)
{
	struct reply r;

	ask(&r, o, NULL, slice_of_string(request));
	if (slice_is(r.text, "ERROR"))
		die(STATUS_REFUSED, "%s", unknown);
	refuse_error(r.text);
	if (!slice_is(r.text, "OK"))
		die(STATUS_REFUSED, "the server's reply is not that of %.*s",
		    (int)strcspn(request, " \r"), request);
	session_close(&r.session);
}

static void
require_in_database(const struct options *o, const char *const *words)
{
	struct resp_client c;

	resp_client_init(&c, o);
	json_decref(resp_client_require(&c, words));
	resp_client_fini(&c);
}

json_t *
run_flush_prefix(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	char request[PREFIX_MAX + 32];

	check_prefix(o, a->words[0]);
	(void)snprintf(request, sizeof(request), "flush_prefix %s\r\n", a->words[0]);
	if (o->has_redis_db)
		require_in_database(o, RESP_WORDS("FLUSH_PREFIX", a->words[0]));
	else
		require_ok(
		    o, request, "the server does not know flush_prefix, which needs release 0.3.0");
	return json_pack("{s:o, s:s}", "prefix", key_of(a), "answer", "OK");
}

void
print_flush_prefix(json_t *result)
{
	print_set(result);
}

/* ---------------------------------------------------------------- flush-all and warm */

json_t *
run_flush_all(const struct options *o, const struct arguments *a UNUSED, enum status *status UNUSED)
{
	if (!o->yes) {
		(void)fprintf(stderr, "This deletes all keys of %s, on all nodes of %s.\n",
		    o->has_redis_db ? "that database" : "all databases", o->server);
		require_consent();
	}
	if (o->has_redis_db)
		require_in_database(o, RESP_WORDS("FLUSHDB"));
	else
		require_ok(o, "flush_all\r\n", "the server does not know flush_all");
	return json_pack("{s:s}", "answer", "OK");
}

void
print_flush_all(json_t *result)
{
	print_set(result);
}

json_t *
run_warm(const struct options *o, const struct arguments *a, enum status *status UNUSED)
{
	const char *server = a->count > 1 ? a->words[1] : "all";
	char request[KEY_MAX + 16];

	if (strcmp(a->words[0], "resume") != 0 || strlen(server) > KEY_MAX ||
	    strpbrk(server, " \t\r\n") != NULL)
		die(STATUS_USAGE, "usage: ringctl warm resume [HOST:PORT]");
	(void)snprintf(request, sizeof(request), "warm resume %s\r\n", server);
	require_ok(o, request, "the server runs without --warm-from");
	return json_pack("{s:s}", "answer", "OK");
}

void
print_warm(json_t *result)
{
	print_set(result);
}

/* ringctl/resp_client.c: see resp_client.h. hiredis parses the replies. */
#include "ringctl/resp_client.h"

#include <errno.h>
#include <hiredis/hiredis.h>
#include <stdio.h>

#include "ringctl/resp_session.h"

#define INPUT_MAX (UINT64_C(1) << 31)

static const char not_redis[] =
    "the server does not speak the Redis protocol, which needs release 0.3.0";

static const char *
explain(struct session *s, int error)
{
	return secure_failure(&s->channel,
	    error == EAGAIN || error == ETIMEDOUT ? "timed out waiting for a complete reply"
						  : "the server closed the connection");
}

static const struct session_kind kind = {INPUT_MAX, INPUT_MAX, explain};

/* hiredis limits the depth of arrays. */
static json_t *
json_of_reply(const redisReply *reply) /* NOLINT(misc-no-recursion) */
{
	json_t *elements;

	switch (reply->type) {
	case REDIS_REPLY_INTEGER:
		return json_integer(reply->integer);
	case REDIS_REPLY_STRING:
	case REDIS_REPLY_STATUS:
		return json_stringn_nocheck(reply->str, reply->len);
	case REDIS_REPLY_ERROR:
		return json_pack("{s:o}", "error", json_stringn_nocheck(reply->str, reply->len));
	case REDIS_REPLY_ARRAY:
		elements = allocated(json_array());
		for (size_t i = 0; i < reply->elements; i++)
			(void)json_array_append_new(
			    elements, allocated(json_of_reply(reply->element[i])));
		return elements;
	default:
		return json_null();
	}
}

/* Returns NULL if the session has failed. */
static json_t *
exchange(struct resp_client *c, const char *const *words)
{
	struct slice bytes;
	void *reply = NULL;
	json_t *result;

	if (words != NULL)
		buffer_put_strings(&c->session.output, words);
	while (reply == NULL) {
		if (!session_some(&c->session, &bytes))
			return NULL;
		if (redisReaderFeed(c->reader, bytes.ptr, bytes.len) != REDIS_OK ||
		    redisReaderGetReply(c->reader, &reply) != REDIS_OK) {
			(void)session_fail(&c->session, not_redis);
			return NULL;
		}
	}
	result = allocated(json_of_reply(reply));
	freeReplyObject(reply);
	return result;
}

bool
resp_is_error(json_t *reply, const char *prefix)
{
	return json_is_object(reply) &&
	    slice_has_prefix(resp_bytes(json_object_get(reply, "error")), prefix);
}

struct slice
resp_bytes(json_t *reply)
{
	return json_is_string(reply) ? slice_of(json_string_value(reply), json_string_length(reply))
				     : SLICE_LITERAL("");
}

static bool
log_in(struct resp_client *c)
{
	struct session_reply reply;

	if (!resp_session_log_in(&c->session, c->o, &reply))
		return false;
	if (reply.type == '-' && slice_has_prefix(reply.text, "WRONGPASS"))
		return session_fail(&c->session, client_refused);
	return true;
}

/* A server without the Redis protocol would take each word of a request for a command. So the first
 * request has no word of the user's. */
static bool
enter(struct resp_client *c, const struct address *a)
{
	json_t *reply;
	bool is_locked;

	c->reader = allocated(redisReaderCreate());
	if (!session_connect(&c->session, &kind, c->o, a) ||
	    (reply = exchange(c, RESP_WORDS("PING"))) == NULL)
		return false;
	is_locked = resp_is_error(reply, "NOAUTH");
	json_decref(reply);
	if (c->o->user != NULL)
		return log_in(c);
	return !is_locked || session_fail(&c->session, client_needs_user);
}

bool
resp_client_try(struct resp_client *c, const struct options *o)
{
	struct slice list = slice_of_string(o->server);
	struct address a;
	char database[16];

	*c = (struct resp_client){.o = o, .session.why = "no server specified; use --server"};
	while (c->reader == NULL && address_next(&list, &a))
		if (!enter(c, &a))
			resp_client_fini(c);
	if (c->reader != NULL && o->redis_db != 0) {
		(void)snprintf(database, sizeof(database), "%u", o->redis_db);
		json_decref(resp_client_require(c, RESP_WORDS("SELECT", database)));
	}
	return c->reader != NULL;
}

void
resp_client_init(struct resp_client *c, const struct options *o)
{
	if (resp_client_try(c, o))
		return;
	if (c->session.why == not_redis)
		die(STATUS_REFUSED, "%s: %s", o->server, not_redis);
	client_give_up(o, c->session.why);
}

void
resp_client_fini(struct resp_client *c)
{
	const char *why = c->session.why;

	session_close(&c->session);
	c->session.why = why;
	if (c->reader != NULL)
		redisReaderFree(c->reader);
	c->reader = NULL;
}

json_t *
resp_client_ask(struct resp_client *c, const char *const *words)
{
	json_t *reply = exchange(c, words);

	if (reply == NULL)
		client_give_up(c->o, c->session.why);
	return reply;
}

void
resp_refuse_error(json_t *reply)
{
	char text[SESSION_QUOTE_MAX];

	if (resp_is_error(reply, ""))
		die(STATUS_REFUSED, "the server replied: %s",
		    session_quote(text, resp_bytes(json_object_get(reply, "error"))));
}

json_t *
resp_client_require(struct resp_client *c, const char *const *words)
{
	json_t *reply = resp_client_ask(c, words);

	resp_refuse_error(reply);
	return reply;
}

/* ringctl/upstream/redis_client.c: see redis_client.h. */
#include "ringctl/upstream/redis_client.h"

#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

#include "base/number.h"
#include "ringctl/parsers/item.h"
#include "ringctl/progress.h"
#include "ringctl/resp_session.h"

#define REPLY_MAX ((size_t)IMPORT_VALUE_MAX + (1u << 20))
#define NODES_MAX 4096u

/* ---------------------------------------------------------------- requests and replies */

void
redis_queue(struct upstream *s, const struct slice *words, size_t count)
{
	if (s->is_asking)
		buffer_put_command(&s->session.output, &SLICE_LITERAL("ASKING"), 1);
	buffer_put_command(&s->session.output, words, count);
}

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

redisReply *
redis_receive(struct upstream *s)
{
	redisReply *reply = receive(s);

	if (reply == NULL || !s->is_asking)
		return reply;
	freeReplyObject(reply);
	return receive(s);
}

const redisReply *
redis_next(struct upstream *s)
{
	freeReplyObject(s->reply);
	s->reply = redis_receive(s);
	return s->reply;
}

const redisReply *
redis_ask(struct upstream *s, const char *const *words)
{
	ASSERT(!s->is_asking);
	buffer_put_strings(&s->session.output, words);
	return redis_next(s);
}

bool
redis_reject(struct upstream *s, const char *command, const redisReply *reply)
{
	static const char *const passing[] = {
	    "LOADING", "CLUSTERDOWN", "TRYAGAIN", "MASTERDOWN", "BUSY ", "MOVED ", "ASK "};
	char text[64];

	if (redis_is_error(reply, "NOAUTH"))
		return upstream_deny(s);
	if (!redis_is_error(reply, ""))
		return upstream_fail(s, STATUS_REFUSED, "unexpected reply to %s", command);
	for (size_t i = 0; i < sizeof(passing) / sizeof(*passing) && s->status == STATUS_OK; i++)
		s->is_unavailable |= redis_is_error(reply, passing[i]);
	(void)snprintf(text, sizeof(text), "%s failed", command);
	return upstream_reject(s, text, redis_text(reply));
}

const redisReply *
redis_lookup(const redisReply *map, const char *name)
{
	static const redisReply nil = {.type = REDIS_REPLY_NIL};

	for (size_t i = 0; redis_is_array(map, i + 2); i += 2)
		if (slice_is(redis_text(map->element[i]), name))
			return map->element[i + 1];
	return &nil;
}

struct slice
redis_info(const redisReply *info, const char *name)
{
	for (struct slice lines = redis_text(info); lines.len > 0;) {
		struct slice line = slice_take_until(&lines, '\n');

		if (slice_is(slice_take_until(&line, ':'), name))
			return slice_take_until(&line, '\r');
	}
	return SLICE_LITERAL("");
}

/* ---------------------------------------------------------------- logging in */

/* Whether the server, which has answered AUTH with REFUSAL, has neither users nor a password. */
static bool
needs_no_login(struct upstream *s, const redisReply *refusal)
{
	const redisReply *users;

	if (!redis_is_error(refusal, "WRONGPASS"))
		return redis_is_error(refusal, "ERR AUTH <password> called without") ||
		    redis_is_error(refusal, "ERR Client sent AUTH, but no password");
	users = REDIS_ASK(s, "ACL", "USERS");
	if (users == NULL || users->type != REDIS_REPLY_ARRAY || users->elements != 1)
		return false;
	return users->element[0]->type == REDIS_REPLY_STRING &&
	    strcmp(users->element[0]->str, "default") == 0;
}

/* The reply is never shown: an error for an unknown command repeats the arguments. */
static bool
log_in(struct upstream *s)
{
	const struct login_file *login = &s->settings->url.login;
	const bool has_user = login->name[0] != '\0' && strcmp(login->name, "default") != 0;
	const redisReply *reply;

	if (!has_user && login->password[0] == '\0')
		return true;
	reply = has_user ? REDIS_ASK(s, "AUTH", login->name, login->password)
			 : REDIS_ASK(s, "AUTH", login->password);
	if (reply == NULL)
		return false;
	if (reply->type == REDIS_REPLY_STATUS)
		return true;
	s->needs_no_login = needs_no_login(s, reply);
	if (s->needs_no_login)
		return upstream_fail(
		    s, STATUS_REFUSED, "the server has no password; connect without one");
	return upstream_deny(s);
}

bool
redis_open(
    struct upstream *s, const struct upstream_settings *settings, const struct url_server *server)
{
	const redisReply *reply;
	char database[16];

	if (!upstream_init(s, settings, server))
		return false;
	s->reader = allocated(redisReaderCreate());
	if (!log_in(s))
		return false;
	if (server->database == 0)
		return true;
	(void)snprintf(database, sizeof(database), "%" PRIu32, server->database);
	return (reply = REDIS_ASK(s, "SELECT", database)) != NULL &&
	    (reply->type == REDIS_REPLY_STATUS || redis_reject(s, "SELECT", reply));
}

void
redis_close(struct upstream *s)
{
	freeReplyObject(s->reply);
	if (s->reader != NULL)
		redisReaderFree(s->reader);
	s->reply = NULL;
	s->reader = NULL;
	upstream_fini(s);
}

bool
redis_warn_of_replica(struct upstream *s)
{
	const redisReply *reply = REDIS_ASK(s, "HELLO", "2");

	if (reply != NULL && slice_is(redis_text(redis_lookup(reply, "role")), "replica"))
		progress_note(
		    "%s is a replica, so its values can be stale; use the primary, or import with --max-ttl",
		    s->server->name);
	return reply != NULL;
}

/* ---------------------------------------------------------------- Redis Cluster */

static bool
is_number(const redisReply *reply, long long least, long long most)
{
	return reply->type == REDIS_REPLY_INTEGER && reply->integer >= least &&
	    reply->integer <= most;
}

/* An empty HOST means the host that was asked. */
static bool
name_node(const struct upstream *s, struct slice host, uint16_t port, struct url_server *server)
{
	server->database = s->server->database;
	return url_server_init(
	    server, host.len > 0 ? host : slice_of_string(s->server->host), port);
}

/* NODE is [host, port, id, metadata]. */
static bool
read_node(const struct upstream *s, const redisReply *node, struct url_server *server)
{
	struct slice host;

	if (!redis_is_array(node, 2) || !is_number(node->element[1], 1, UINT16_MAX))
		return false;
	host = redis_text(node->element[0]);
	/* Certificates are usually issued for names. */
	if (s->settings->tls != NULL && redis_is_array(node, 4) &&
	    redis_lookup(node->element[3], "hostname")->len > 0)
		host = redis_text(redis_lookup(node->element[3], "hostname"));
	return name_node(s, host, (uint16_t)node->element[1]->integer, server);
}

/* Returns the index of NODE, which is added if it is new, or REDIS_NO_OWNER if it is invalid. */
static uint16_t
add_node(struct redis_cluster *c, const struct upstream *s, const redisReply *node)
{
	struct url_server server;
	struct slice id;

	if (c->count == NODES_MAX || !read_node(s, node, &server))
		return REDIS_NO_OWNER;
	for (unsigned i = 0; i < c->count; i++)
		if (strcmp(c->nodes[i].name, server.name) == 0)
			return (uint16_t)i;
	c->nodes = allocated(reallocarray(c->nodes, c->count + 1, sizeof(server)));
	c->ids = allocated(reallocarray(c->ids, c->count + 1, sizeof(*c->ids)));
	id = redis_is_array(node, 3) ? redis_text(node->element[2]) : slice_of_string(server.name);
	c->nodes[c->count] = server;
	c->ids[c->count] = XXH3_64bits(id.ptr, id.len);
	return (uint16_t)c->count++;
}

/* Each of RANGES is [first slot, last slot, primary, replica...]. */
static bool
read_ranges(struct redis_cluster *c, struct upstream *s, const redisReply *ranges)
{
	if (ranges->elements == 0)
		return upstream_fail(s, STATUS_REFUSED, "the Redis Cluster has no slots assigned");
	memset(c->owner, 0xff, sizeof(c->owner));
	for (size_t i = 0; i < ranges->elements; i++) {
		const redisReply *range = ranges->element[i];
		uint16_t owner;

		if (!redis_is_array(range, 3) || !is_number(range->element[0], 0, SLOT_COUNT - 1) ||
		    !is_number(range->element[1], 0, SLOT_COUNT - 1) ||
		    (owner = add_node(c, s, range->element[2])) == REDIS_NO_OWNER)
			return upstream_fail(
			    s, STATUS_REFUSED, "CLUSTER SLOTS has no valid address for a primary");
		for (long long slot = range->element[0]->integer;
		     slot <= range->element[1]->integer; slot++)
			c->owner[slot] = owner;
	}
	c->primaries = c->count;
	for (size_t i = 0; i < ranges->elements; i++)
		for (size_t n = 3; n < ranges->element[i]->elements; n++)
			(void)add_node(c, s, ranges->element[i]->element[n]);
	return true;
}

/* Every user may send HELLO. Without this check, one shard would pass for the whole cluster. */
static bool
confirm_standalone(struct upstream *s)
{
	const redisReply *reply = REDIS_ASK(s, "HELLO", "2");

	if (reply != NULL && slice_is(redis_text(redis_lookup(reply, "mode")), "cluster"))
		return upstream_fail(s, STATUS_REFUSED,
		    "the server is part of a Redis Cluster, but refuses CLUSTER SLOTS; grant the "
		    "user +cluster|slots");
	return reply != NULL;
}

bool
redis_cluster_read(struct redis_cluster *c, struct upstream *s)
{
	const redisReply *reply = REDIS_ASK(s, "CLUSTER", "SLOTS");
	struct redis_cluster view = {0};
	bool ok;

	if (reply == NULL)
		return false;
	if (redis_is_array(reply, 0))
		ok = read_ranges(&view, s, reply);
	else if (redis_is_error(reply, "ERR") || redis_is_error(reply, "NOPERM"))
		ok = confirm_standalone(s);
	else
		ok = redis_reject(s, "CLUSTER SLOTS", reply);
	redis_cluster_fini(ok ? c : &view);
	if (ok)
		*c = view;
	return ok;
}

bool
redis_cluster_refresh(
    struct redis_cluster *c, const struct upstream_settings *settings, unsigned first)
{
	struct redis_cluster view = {0};

	for (unsigned i = 0; i < c->count && view.count == 0; i++) {
		struct upstream s;

		if (redis_open(&s, settings, &c->nodes[(first + i) % c->count]))
			(void)redis_cluster_read(&view, &s);
		redis_close(&s);
	}
	if (view.count == 0)
		return false;
	redis_cluster_fini(c);
	*c = view;
	return true;
}

void
redis_cluster_copy(struct redis_cluster *to, const struct redis_cluster *from)
{
	ASSERT(from->count > 0);
	*to = *from;
	to->nodes = allocated(calloc(from->count, sizeof(*to->nodes)));
	to->ids = allocated(calloc(from->count, sizeof(*to->ids)));
	memcpy(to->nodes, from->nodes, from->count * sizeof(*to->nodes));
	memcpy(to->ids, from->ids, from->count * sizeof(*to->ids));
}

void
redis_cluster_fini(struct redis_cluster *c)
{
	free(c->nodes);
	free(c->ids);
	c->nodes = NULL;
	c->ids = NULL;
	c->count = c->primaries = 0;
}

bool
redis_parse_address(const struct upstream *s, struct slice text, struct url_server *to)
{
	const char *colon = memrchr(text.ptr, ':', text.len);
	struct slice host = text;
	uint32_t port;

	if (colon == NULL)
		return false;
	host.len = (size_t)(colon - text.ptr);
	slice_advance(&text, host.len + 1);
	return number_parse_u32(text, &port) && port > 0 && port <= UINT16_MAX &&
	    name_node(s, host, (uint16_t)port, to);
}

/* The error is "MOVED SLOT HOST:PORT". */
bool
redis_is_redirect(const struct upstream *s, const redisReply *reply, struct url_server *to)
{
	struct slice text = redis_text(reply);

	if (!redis_is_error(reply, "MOVED ") && !redis_is_error(reply, "ASK "))
		return false;
	(void)slice_take_until(&text, ' ');
	(void)slice_take_until(&text, ' ');
	return redis_parse_address(s, text, to);
}

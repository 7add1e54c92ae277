/* ringctl/restore/access.c: see access.h. */
#include "ringctl/restore/access.h"

#include <stdio.h>

#include "proto/reply.h"
#include "ringctl/resp_client.h"

#define BATCH_BYTES 32768u

/* A piece of a structure cannot be a deletion, and cannot begin at offset 1. */
#define MALFORMED   " 0 0 0 d o1\r\n\r\n"
#define STRAY_PIECE " 0 0 0 o1\r\n\r\n"

/* Only a user without key patterns may write this key. */
#define UNLIKELY_KEY "=ringctl=permission=check="

static bool
ask(struct session *s, const struct fleet *f, unsigned node, struct slice request,
    struct slice *line)
{
	const struct address address = fleet_address(f, node);

	return fleet_has_keys(f, node) && session_open(s, f->o, &address, request, line);
}

bool
access_can_list(const struct fleet *fleet)
{
	struct session s = {0};
	bool is_refused = false;
	struct slice line;

	for (unsigned node = 0; node < fleet_count(fleet) && !is_refused; node++)
		if (ask(&s, fleet, node, SLICE_LITERAL("backup\r\n"), &line))
			is_refused =
			    slice_has_prefix(line, "CLIENT_ERROR") || slice_is(line, "ERROR");
	session_close(&s);
	return !is_refused;
}

/* Returns NULL if the server rejects WORDS with the error EXPECTED, and otherwise its reply. */
static const char *
other_refusal(struct resp_client *c, const char *const *words, const char *expected,
    char text[SESSION_QUOTE_MAX])
{
	json_t *reply = resp_client_ask(c, words);
	const char *why = NULL;

	if (!resp_is_error(reply, expected))
		why = session_quote(text, resp_bytes(json_object_get(reply, "error")));
	json_decref(reply);
	resp_client_fini(c);
	return why;
}

bool
access_can_flush(const struct fleet *fleet)
{
	char text[SESSION_QUOTE_MAX];
	struct resp_client c;
	const char *why;

	if (fleet_forbids_flush(fleet))
		return false;
	if (!resp_client_try(&c, fleet->o))
		return true;
	why = other_refusal(&c, RESP_WORDS("FLUSHALL", "permission-check"), "ERR syntax", text);
	return why == NULL ||
	    (strstr(why, "NOPERM") == NULL && strstr(why, "unknown command") == NULL);
}

const char *
access_check_libraries(const struct options *o, char text[SESSION_QUOTE_MAX])
{
	struct resp_client c;

	if (!resp_client_try(&c, o))
		return c.session.why;
	return other_refusal(
	    &c, RESP_WORDS("FUNCTION", "RESTORE", "permission-check"), "ERR DUMP payload", text);
}

/* ---------------------------------------------------------------- writes */

static void
put_request(struct buffer *b, struct slice name, const char *rest)
{
	static const char hex[] = "0123456789ABCDEF";

	buffer_put(b, "restore ", strlen("restore "));
	for (size_t i = 0; i < name.len; i++) {
		const unsigned char byte = (unsigned char)name.ptr[i];
		const char escaped[] = {'%', hex[byte >> 4], hex[byte & 15]};

		buffer_put(b, escaped, sizeof(escaped));
	}
	buffer_put(b, rest, strlen(rest));
}

/* REPLY has a line end. */
static bool
is_reply(struct slice line, struct slice reply)
{
	return slice_equal(line, slice_of(reply.ptr, reply.len - 2));
}

/* While keys move, no node may take the request. The writer then waits for the new primary. */
void
access_require_redis_item(const struct fleet *fleet, struct slice name)
{
	struct buffer request = {0};
	struct session s = {0};
	struct slice line;
	unsigned node;

	put_request(&request, name, STRAY_PIECE);
	if (fleet_primary(fleet, fleet_point(fleet, name), &node) &&
	    ask(&s, fleet, node, buffer_bytes(&request), &line)) {
		const bool is_temporary = is_reply(line, REPLY_NO_MEMORY) ||
		    slice_has_prefix(line, "SERVER_ERROR the cluster is changing");
		char text[SESSION_QUOTE_MAX];

		if (!is_temporary && !is_reply(line, REPLY_PIECE_MISSING))
			die(STATUS_REFUSED,
			    "the target refuses Redis items: %s. Nothing was changed",
			    session_quote(text, line));
	}
	session_close(&s);
	buffer_fini(&request);
}

static bool
is_denial(struct slice line)
{
	return slice_has_prefix(line, "CLIENT_ERROR") && !is_reply(line, REPLY_BAD_FORMAT);
}

void
write_check_init(struct write_check *c, const struct fleet *fleet)
{
	const struct slice request = SLICE_LITERAL("restore " UNLIKELY_KEY MALFORMED);
	struct slice line;

	*c = (struct write_check){0};
	for (unsigned node = 0; node < fleet_count(fleet); node++) {
		if (!ask(&c->session, fleet, node, request, &line)) {
			if (fleet_has_keys(fleet, node))
				die(session_was_refused(&c->session) ? STATUS_REFUSED
								     : STATUS_NO_SERVER,
				    "%.*s does not take writes: %s. Nothing was changed; check ringctl status, "
				    "and end any pause with ringctl unpause",
				    (int)fleet_name(fleet, node).len, fleet_name(fleet, node).ptr,
				    c->session.why);
		} else if (slice_is(line, "ERROR")) {
			session_reject(fleet->o, fleet_name(fleet, node), "restore", "", line);
		} else if (is_denial(line)) {
			return;
		}
	}
	session_close(&c->session);
}

void
write_check_fini(struct write_check *c)
{
	session_close(&c->session);
	buffer_fini(&c->names);
	buffer_fini(&c->denied);
}

void
write_check_add(struct write_check *c, struct slice name)
{
	if (!c->session.is_open)
		return;
	put_request(&c->session.output, name, MALFORMED);
	buffer_append_counted(&c->names, name);
	if (c->session.output.len >= BATCH_BYTES)
		write_check_flush(c);
}

void
write_check_flush(struct write_check *c)
{
	struct slice rest = buffer_bytes(&c->names), name, line;

	if (c->names.failed)
		die(STATUS_REFUSED, "out of memory");
	while (c->session.is_open && slice_take_counted(&rest, &name)) {
		if (!session_line(&c->session, &line))
			die(STATUS_NO_SERVER,
			    "cannot check the write permission: %s. Nothing was changed",
			    c->session.why);
		if (is_denial(line)) {
			buffer_put(&c->denied, name.ptr, name.len);
			session_close(&c->session);
		}
	}
	c->names.len = 0;
}

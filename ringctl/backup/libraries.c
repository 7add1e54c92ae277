/* ringctl/backup/libraries.c: see libraries.h. */
#include "ringctl/backup/libraries.h"

#include <stdio.h>
#include <string.h>

#include "proto/resp/library.h"
#include "ringctl/progress.h"
#include "ringctl/resp_session.h"

#define REPLY_MAX       4096u
#define DEFAULT_TIMEOUT 30000 /* milliseconds: more than a node waits for the others */

static const char *
explain(struct session *s, int error UNUSED)
{
	return secure_failure(&s->channel, "the server did not answer a Redis command");
}

/* The reply to AUTH does not matter: a server may need no login, and otherwise refuses the libraries. */
static bool
connect_to(struct session *s, const struct options *o, const struct fleet *fleet, unsigned node)
{
	static const struct session_kind kind = {REPLY_MAX, UINT64_MAX, explain};
	const struct address address = fleet_address(fleet, node);
	struct options patient = *o;
	struct session_reply reply;

	patient.timeout = o->has_timeout ? o->timeout : DEFAULT_TIMEOUT;
	if (!session_connect(s, &kind, &patient, &address))
		return false;
	if (o->user == NULL)
		return true;
	return resp_session_log_in(s, o, &reply);
}

/* Returns NULL, or why the target lacks the library. That may be in TEXT. */
static const char *
load(struct session *s, struct slice code, char text[SESSION_QUOTE_MAX])
{
	const struct slice words[] = {SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("LOAD"), code};
	struct session_reply reply;

	if (!s->is_open)
		return s->why != NULL ? s->why : "no node has keys";
	buffer_put_command(&s->output, words, 3);
	/* The reply is the library's name, which is a part of its code. */
	if (!resp_session_read(s, (int64_t)code.len, &reply))
		return s->why;
	if (reply.type == '$' || slice_has_prefix(reply.text, "ERR Library '"))
		return NULL;
	return session_quote(text, reply.text);
}

uint64_t
restore_libraries(const struct options *o, const struct fleet *fleet, struct slice payload)
{
	char text[SESSION_QUOTE_MAX];
	struct buffer code = {0};
	struct session s = {0};
	uint64_t failed = 0;
	const char *why;

	if (!library_restore_begin(&payload))
		die(STATUS_REFUSED, "the libraries of functions are damaged");
	for (unsigned node = 0; node < fleet_count(fleet) && !s.is_open; node++)
		if (fleet_has_keys(fleet, node))
			(void)connect_to(&s, o, fleet, node);
	while (payload.len > 0) {
		if ((why = library_restore(&payload, &code)) != NULL)
			die(STATUS_REFUSED, "cannot read a library of functions: %s", why);
		if ((why = load(&s, buffer_bytes(&code), text)) != NULL && failed++ == 0)
			progress_note("a library of functions was not restored: %s", why);
	}
	session_close(&s);
	buffer_fini(&code);
	return failed;
}

uint64_t
libraries_count(struct slice payload)
{
	struct buffer code = {0};
	uint64_t count = 0;

	if (!library_restore_begin(&payload))
		return 0;
	while (payload.len > 0 && library_restore(&payload, &code) == NULL)
		count++;
	buffer_fini(&code);
	return count;
}

const char *
libraries_describe(char text[LIBRARIES_TEXT_MAX], long long count)
{
	text[0] = '\0';
	if (count > 0)
		(void)snprintf(text, LIBRARIES_TEXT_MAX, " and %lld %s of functions", count,
		    count == 1 ? "library" : "libraries");
	return text;
}

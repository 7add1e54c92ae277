/* ringctl/backup/libraries.c: see libraries.h. */
#include "ringctl/backup/libraries.h"

#include <stdio.h>
#include <string.h>

#include "proto/resp/library.h"
#include "ringctl/progress.h"
#include "ringctl/resp_session.h"

#define REPLY_MAX       4096u
#define DEFAULT_TIMEOUT 30000  /* milliseconds: more than a node waits for the others */
#define RETRY_MS        10000u /* enough for a failover */
#define RETRY_PAUSE_MS  100u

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

/* Returns NULL, or why NODE has failed. That may be in TEXT. */
static const char *
replace_at(
    const struct fleet *fleet, unsigned node, struct slice payload, char text[SESSION_QUOTE_MAX])
{
	const struct slice words[] = {
	    SLICE_LITERAL("FUNCTION"), SLICE_LITERAL("RESTORE"), payload, SLICE_LITERAL("FLUSH")};
	struct session_reply reply;
	struct session s = {0};
	const char *why = NULL;

	if (!connect_to(&s, fleet->o, fleet, node))
		return s.why;
	buffer_put_command(&s.output, words, 4);
	if (!resp_session_read(&s, 0, &reply))
		why = s.why;
	else if (reply.type != '+')
		why = session_quote(text, reply.text);
	session_close(&s);
	return why;
}

bool
libraries_replace(const struct fleet *fleet, struct slice payload)
{
	const uint64_t deadline = monotonic_ms() + RETRY_MS;
	char text[SESSION_QUOTE_MAX];
	struct buffer none = {0};
	unsigned node = 0;
	const char *why;

	library_dump_end(&none);
	if (payload.len == 0)
		payload = buffer_bytes(&none);
	while (
	    (why = replace_at(fleet, node, payload, text)) != NULL && monotonic_ms() < deadline) {
		node = (node + 1) % fleet_count(fleet);
		rest(RETRY_PAUSE_MS);
	}
	if (why != NULL)
		progress_note("the libraries of functions were not replaced: %s", why);
	buffer_fini(&none);
	return why == NULL;
}

bool
libraries_are_intact(struct slice payload)
{
	bool is_intact = library_restore_begin(&payload);
	char error[LIBRARY_ERROR_MAX];
	struct buffer code = {0};
	struct library_head head;

	while (is_intact && payload.len > 0)
		is_intact = library_restore(&payload, &code) == NULL &&
		    library_parse_head(buffer_bytes(&code), &head, error);
	buffer_fini(&code);
	return is_intact;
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

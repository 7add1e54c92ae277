/* ringctl/record.c: see record.h. */
#include "ringctl/record.h"

#include <stdlib.h>

struct record_target
record_find_target(const struct options *o)
{
	const char *why = "no server specified; use --server";
	struct slice list = slice_of_string(o->server);
	struct record_target target = {.o = o};

	while (address_next(&list, &target.address)) {
		struct topology *t = NULL;
		json_t *stats = client_cluster_at(o, &target.address, &t, &why);

		target.is_member = stats != NULL;
		json_decref(stats);
		topology_free(&t);
		if (target.is_member || why == client_no_member)
			return target;
	}
	client_give_up(o, why);
}

bool
record_try(
    struct session *s, const struct record_target *t, struct slice request, struct slice *line)
{
	if (session_ask(s, t->o, &t->address, request, line))
		return true;
	request.len -= strlen("\r\n");
	return t->is_member && is_operator(t->o) && client_needs_secret(s->why) &&
	    operator_ask(s, t->o, &t->address, FRAME_POOLS, request, line);
}

struct slice
record_ask(
    struct session *s, const struct record_target *t, const char *subject, struct slice request)
{
	struct slice line;

	if (record_try(s, t, request, &line))
		return line;
	if (s->why == client_denied)
		die(STATUS_REFUSED, "%s: %s; changing %s needs the administer permission",
		    t->o->server, s->why, subject);
	client_give_up(t->o, s->why);
}

void
record_reject(const struct record_target *t, const char *subject, struct slice line)
{
	if (slice_take_prefix(&line, "CLIENT_ERROR ") ||
	    slice_take_prefix(&line, "SERVER_ERROR ")) {
		line = printable_write(allocated(malloc(PRINTABLE_MAX(line.len))), line);
		die(STATUS_REFUSED, "%.*s", (int)line.len, line.ptr);
	}
	session_reject(t->o, slice_of_string(t->o->server), subject, "a login", line);
}

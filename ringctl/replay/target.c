/* ringctl/replay/target.c: see target.h. */
#include "ringctl/replay/target.h"

#include <errno.h>

#define REPLY_LINE_MAX  ((size_t)128 << 10)
#define CONNECT_TIMEOUT 10000 /* milliseconds */
#define IDLE_MS         500u  /* a server closes idle connections after a second at the earliest */

static const char silent[] = "the server does not answer Redis commands";

static const char *
explain(struct session *s, int error)
{
	if (error == EAGAIN || error == ETIMEDOUT)
		return silent;
	return secure_failure(&s->channel, "the server closed the connection");
}

void
target_encode_select(struct buffer *b, unsigned db)
{
	char text[NUMBER_U64_MAX_LEN];

	buffer_put_command(b, (struct slice[]){SLICE_LITERAL("SELECT"), number_slice(text, db)}, 2);
}

/* ---------------------------------------------------------------- replies */

_Noreturn static void
reject(const struct target *t, struct slice error)
{
	char text[SESSION_QUOTE_MAX];

	die(STATUS_REFUSED, "%s: %s%s", t->fleet.o->server, session_quote(text, error),
	    t->fleet.o->user == NULL ? "; log in with --user=FILE, which has a NAME:PASSWORD line"
				     : "; check the user in the --user file");
}

static void
check_login(const struct target *t, const struct session_reply *reply)
{
	if (reply->type == '-' &&
	    (slice_has_prefix(reply->text, "NOPERM") || slice_has_prefix(reply->text, "NOAUTH") ||
		slice_has_prefix(reply->text, "WRONGPASS")))
		reject(t, reply->text);
}

bool
target_read(struct target *t, struct session_reply *reply)
{
	if (resp_session_read(&t->session, INT64_MAX, reply)) {
		check_login(t, reply);
		return true;
	}
	if (t->session.why == silent)
		die(STATUS_NO_SERVER,
		    "%s: the server has not answered for %d s (--wait), so the import is incomplete",
		    t->fleet.o->server, t->fleet.o->wait);
	return false;
}

bool
target_skip(struct target *t, const struct session_reply *reply)
{
	struct session_reply element;

	for (int64_t left = reply->type == '*' ? reply->number : 0; left > 0; left--) {
		if (!target_read(t, &element))
			return false;
		if (element.type == '*' && element.number > 0)
			left += element.number;
	}
	return true;
}

/* ---------------------------------------------------------------- connecting */

static bool
greet_with(struct target *t, const struct slice *argv, uint32_t argc, struct session_reply *reply)
{
	buffer_put_command(&t->session.output, argv, argc);
	if (!resp_session_read(&t->session, INT64_MAX, reply))
		return false;
	check_login(t, reply);
	return true;
}

static void
note_process(struct target *t, struct slice info)
{
	char run_id[TARGET_RUN_ID_MAX] = "";

	while (info.len > 0) {
		struct slice line = slice_take_until(&info, '\n');

		if (slice_take_prefix(&line, "run_id:") && line.len < sizeof(run_id))
			memcpy(run_id, line.ptr, line.len);
		else if (slice_take_prefix(&line, "ringcache_version:"))
			t->is_before_0_5 =
			    slice_has_prefix(line, "0.3.") || slice_has_prefix(line, "0.4.");
	}
	if (t->replicas == 0 && t->run_id[0] != '\0' && strcmp(run_id, t->run_id) != 0)
		t->may_have_lost = true;
	memcpy(t->run_id, run_id, sizeof(run_id));
}

/* The commands behind a refused SELECT would run in database 0. */
static bool
check_databases(struct target *t)
{
	char number[NUMBER_U64_MAX_LEN], text[SESSION_QUOTE_MAX];
	const struct slice select[] = {
	    SLICE_LITERAL("SELECT"), number_slice(number, t->highest_db)};
	struct session_reply reply;

	if (!greet_with(t, select, 2, &reply))
		return false;
	if (reply.type == '-')
		die(STATUS_REFUSED,
		    "%s refused database %u after a reconnect: %s; the import is incomplete",
		    t->fleet.o->server, t->highest_db, session_quote(text, reply.text));
	return true;
}

static bool
connect_to(struct target *t, const struct address *address)
{
	static const struct session_kind kind = {REPLY_LINE_MAX, UINT64_MAX, explain};
	const struct slice info[] = {SLICE_LITERAL("INFO"), SLICE_LITERAL("server")};
	struct options o = *t->fleet.o;
	struct session_reply reply;

	o.timeout = o.has_timeout ? o.timeout : CONNECT_TIMEOUT;
	if (!session_connect(&t->session, &kind, &o, address))
		return false;
	if (o.user != NULL) {
		if (!resp_session_log_in(&t->session, &o, &reply))
			return false;
		check_login(t, &reply);
	}
	if (!greet_with(t, &SLICE_LITERAL("READWRITE"), 1, &reply) ||
	    !greet_with(t, info, 2, &reply))
		return false;
	note_process(t, reply.text);
	if (t->highest_db > 0 && !check_databases(t))
		return false;
	o.wait = o.wait < INT32_MAX / 1000 ? o.wait : INT32_MAX / 1000;
	(void)channel_set_timeout(
	    &t->session.channel, o.wait * 1000 > o.timeout ? o.wait * 1000 : o.timeout);
	return true;
}

/* Prefers nodes with keys: with --placement=single, the primary saves the forwarding. */
static bool
connect_to_any(struct target *t)
{
	const unsigned count = fleet_count(&t->fleet);
	unsigned first = 0;

	(void)fleet_primary(&t->fleet, 0, &first);
	for (unsigned i = 0; i < count; i++) {
		const unsigned node = (first + i) % count;
		const struct address address = fleet_address(&t->fleet, node);

		if (fleet_has_keys(&t->fleet, node) && connect_to(t, &address))
			return true;
	}
	return false;
}

void
target_refresh(struct target *t)
{
	(void)fleet_refresh(&t->fleet);
	t->replicas = fleet_replicas(&t->fleet);
}

static uint64_t
end_of_patience(const struct target *t)
{
	return monotonic_ms() + 1000 * (uint64_t)t->fleet.o->wait;
}

void
target_prepare(struct target *t)
{
	const uint64_t end = end_of_patience(t);
	struct session_reply reply;

	if (t->session.is_open && monotonic_ms() > t->last_used_ms + IDLE_MS)
		(void)greet_with(t, &SLICE_LITERAL("PING"), 1, &reply);
	while (!t->session.is_open && !connect_to_any(t)) {
		if (session_was_refused(&t->session) || monotonic_ms() > end)
			die(STATUS_NO_SERVER, "%s: %s; the import is incomplete",
			    t->fleet.o->server,
			    t->session.why != NULL ? t->session.why : "no node has keys");
		target_refresh(t);
	}
	t->last_used_ms = monotonic_ms();
}

void
replay_target_init(struct target *t, const struct options *o)
{
	*t = (struct target){.last_used_ms = monotonic_ms()};
	fleet_init(&t->fleet, o);
	t->replicas = fleet_replicas(&t->fleet);
	if (!connect_to_any(t))
		die(STATUS_NO_SERVER, "%s: %s. This import needs Redis commands on the client port",
		    o->server, t->session.why != NULL ? t->session.why : "no node has keys");
}

void
replay_target_fini(struct target *t)
{
	session_close(&t->session);
	fleet_fini(&t->fleet);
}

/* ---------------------------------------------------------------- single commands */

struct session_reply
target_call(struct target *t, unsigned db, const struct slice *argv, uint32_t argc)
{
	const uint64_t end = end_of_patience(t);
	char text[SESSION_QUOTE_MAX];
	struct session_reply reply;

	for (;; target_refresh(t)) {
		bool has_reply;

		target_prepare(t);
		target_encode_select(&t->session.output, db);
		buffer_put_command(&t->session.output, argv, argc);
		has_reply = target_read(t, &reply);
		has_reply = has_reply && target_read(t, &reply);
		if (has_reply && reply.type != '-')
			return reply;
		if (monotonic_ms() > end ||
		    (has_reply && slice_has_prefix(reply.text, "ERR unknown command")))
			die(STATUS_REFUSED, "%s refused %.*s: %s", t->fleet.o->server,
			    (int)argv[0].len, argv[0].ptr,
			    has_reply ? session_quote(text, reply.text) : t->session.why);
	}
}

static bool
read_page(struct target *t, uint64_t *cursor, struct buffer *names)
{
	struct session_reply reply, list;

	if (!target_read(t, &reply) || !number_parse_u64(reply.text, cursor) ||
	    !target_read(t, &list))
		return false;
	names->len = 0;
	for (int64_t i = 0; i < list.number; i++) {
		if (!target_read(t, &reply))
			return false;
		buffer_append_counted(names, reply.text);
	}
	(void)allocated(names->failed ? NULL : names);
	return true;
}

uint64_t
target_scan(
    struct target *t, unsigned db, const struct slice *hash, uint64_t cursor, struct buffer *names)
{
	const uint64_t end = end_of_patience(t);
	char text[NUMBER_U64_MAX_LEN];
	const struct slice from = number_slice(text, cursor);
	const struct slice count = SLICE_LITERAL("COUNT"), page = SLICE_LITERAL("1000");

	do {
		if (hash == NULL)
			(void)target_call(
			    t, db, (struct slice[]){SLICE_LITERAL("SCAN"), from, count, page}, 4);
		else
			(void)target_call(t, db,
			    (struct slice[]){SLICE_LITERAL("HSCAN"), *hash, from, count, page,
				SLICE_LITERAL("NOVALUES")},
			    6);
		if (read_page(t, &cursor, names))
			return cursor;
		session_close(&t->session);
	} while (monotonic_ms() <= end);
	die(STATUS_NO_SERVER, "%s: cannot list the keys", t->fleet.o->server);
}

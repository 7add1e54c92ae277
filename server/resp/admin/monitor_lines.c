/* server/resp/admin/monitor_lines.c: turns commands into the lines of MONITOR. See monitor.h.
 *
 *	[0 127.0.0.1:4711] "set" "key" "two\r\nlines"
 */
#include <inttypes.h>

#include "proto/resp/number.h"
#include "server/resp/admin/monitor.h"
#include "server/resp/admin/monitor_log.h"
#include "server/resp/admin/tools.h"
#include "server/settings/settings.h"

/* The end of a line has so many bytes to say what was left out. */
#define REMARKS_MAX 128u

/* Lines that wait for their transaction are logged when they have so many bytes. */
#define COLLECTED_MAX ((size_t)256 << 10)

/* ---------------------------------------------------------------- what is shown */

/* Redis leaves its administrative commands out. That also hides the secrets of CONFIG and ACL. */
static bool
is_shown(const struct resp_call *call)
{
	static const char *const hidden[] = {"acl|", "bgrewriteaof", "bgsave", "client|kill",
	    "client|list", "client|no-evict", "client|pause", "client|unblock", "client|unpause",
	    "config|", "latency|", "module|", "monitor", "psync", "replconf", "save", "slowlog|",
	    "sync"};
	const struct slice name = slice_of_string(call->row->name);
	const unsigned op = call->cmd->op;

	if (call->row->group != RESP_GROUP_SERVER && call->row->group != RESP_GROUP_CONNECTION)
		return true;
	if (op == OP_RESP_ACL_CAT || op == OP_RESP_ACL_GENPASS || op == OP_RESP_ACL_WHOAMI)
		return true;
	for (size_t i = 0; i < sizeof(hidden) / sizeof(hidden[0]); i++)
		if (slice_has_prefix(name, hidden[i]))
			return strstr(call->row->name, "|help") != NULL;
	return true;
}

/* A bit for each of the first 64 arguments of CALL, a row with RESP_SECRET, that cannot be a
 * password. In a malformed HELLO, nothing is shown from the mistake on. */
static uint64_t
public_arguments(const struct resp_call *call)
{
	uint64_t bits = 3;
	int64_t version;

	if (call->cmd->op != OP_RESP_HELLO || call->argc < 2 ||
	    !resp_parse_integer(call->argv[1], &version))
		return 1;
	for (uint32_t i = 2; i < call->argc && i < 63;) {
		const bool is_auth = resp_word_is(call->argv[i], "auth");

		if (!is_auth && !resp_word_is(call->argv[i], "setname"))
			break;
		bits |= (is_auth ? UINT64_C(1) : UINT64_C(3)) << i;
		i += is_auth ? 3 : 2;
	}
	return bits;
}

/* ---------------------------------------------------------------- the text */

static char *
write_escaped(char *p, unsigned char byte)
{
	static const char special[] = "\\\"\n\r\t\a\b", letters[] = "\\\"nrtab";
	const char *found;

	if (byte >= ' ' && byte <= '~' && byte != '\\' && byte != '"') {
		*p++ = (char)byte;
		return p;
	}
	*p++ = '\\';
	if ((found = memchr(special, byte, sizeof(special) - 1)) != NULL) {
		*p++ = letters[found - special];
		return p;
	}
	*p++ = 'x';
	*p++ = "0123456789abcdef"[byte >> 4];
	*p++ = "0123456789abcdef"[byte & 15];
	return p;
}

/* Appends ARGUMENT in quotes, and cuts it after about ROOM bytes. */
static void
append_argument(struct buffer *lines, struct slice argument, size_t room)
{
	char *p = buffer_extend(lines, 2 + 4 * (argument.len < room ? argument.len : room));
	const char *start = p;
	size_t i = 0;

	if (p == NULL)
		return;
	p = mempcpy(p, " \"", 2);
	while (i < argument.len && (size_t)(p - start) < room)
		p = write_escaped(p, (unsigned char)argument.ptr[i++]);
	lines->len = (size_t)(p - lines->data);
	if (i < argument.len)
		buffer_printf(lines, "... (%zu more bytes)", argument.len - i);
	buffer_append(lines, SLICE_LITERAL("\""));
}

static void
append_client(struct buffer *lines, const struct conn *c, unsigned db)
{
	char address[ENDPOINT_TEXT_MAX];

	if (c->inner)
		buffer_printf(lines, "[%u lua]", db);
	else if (c->endpoint.transport == ENDPOINT_UNIX && c->from != NULL)
		buffer_printf(lines, "[%u %s]", db, c->from->name);
	else
		buffer_printf(lines, "[%u %s]", db, resp_address(&c->endpoint, address));
}

static void
append_line(struct buffer *lines, const struct resp_call *call, unsigned db)
{
	const bool has_secrets = call->row->flags & RESP_SECRET;
	const uint64_t shown = has_secrets ? public_arguments(call) : 0;
	const size_t start = lines->len, begin = buffer_begin_counted(lines);
	const size_t most =
	    (call->conn->worker->server->settings->sidecar ? MONITOR_SIDECAR_LINE_MAX
							   : MONITOR_LINE_MAX) -
	    REMARKS_MAX;
	uint32_t i = 0;

	append_client(lines, call->conn, db);
	for (; i < call->argc && lines->len - start < most && !lines->failed; i++)
		append_argument(lines,
		    has_secrets && (i >= 64 || !(shown >> i & 1)) ? SLICE_LITERAL("(redacted)")
								  : call->argv[i],
		    most - (lines->len - start));
	if (i < call->argc)
		buffer_printf(lines, " \"... (%" PRIu32 " more arguments)\"", call->argc - i);
	buffer_end_counted(lines, begin);
}

/* ---------------------------------------------------------------- logging */

static void
log_lines(struct worker *w, struct buffer *lines)
{
	if (lines->failed)
		monitor_log_lose(w);
	else if (lines->len > 0)
		monitor_log_append(w, buffer_bytes(lines));
	buffer_fini(lines);
}

static void
collect(struct buffer *lines, const struct resp_call *call, unsigned db)
{
	if (is_shown(call))
		append_line(lines, call, db);
	if (lines->failed || lines->len >= COLLECTED_MAX)
		log_lines(call->conn->worker, lines);
}

void
monitor_note(const struct resp_call *call)
{
	struct buffer line = {0};

	if (call->cmd->op != OP_RESP_EXEC || call->conn->state != CONN_REPORT)
		collect(&line, call, resp_db(call->conn));
	log_lines(call->conn->worker, &line);
}

void
monitor_note_queued(const struct resp_call *call, unsigned db)
{
	collect(&call->session->unlogged, call, db);
}

void
monitor_end_queued(struct conn *c, bool have_run)
{
	if (have_run)
		log_lines(c->worker, &c->session->unlogged);
	else
		buffer_fini(&c->session->unlogged);
}

/* If the client has left in the middle, its commands may still run. */
void
monitor_note_exec(struct conn *c)
{
	struct buffer *lines = &c->session->unlogged;

	if (monitor_is_on(c->worker)) {
		const size_t begin = buffer_begin_counted(lines);

		append_client(lines, c, resp_db(c));
		append_argument(lines,
		    slice_of(c->session->exec_word, sizeof(c->session->exec_word)), REMARKS_MAX);
		buffer_end_counted(lines, begin);
	}
	log_lines(c->worker, lines);
}

void
monitor_note_scripted(const struct resp_call *call, struct buffer *lines)
{
	collect(lines, call, resp_db(call->conn));
}

void
monitor_end_scripted(struct worker *w, struct conn *client, struct slice lines)
{
	if (client != NULL && client->session != NULL)
		monitor_end_queued(client, true);
	monitor_log_append(w, lines);
}

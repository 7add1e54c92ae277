/* server/resp/types/stream/read.c: XREAD and XREADGROUP.
 *
 * With several keys, the command is a program. It probes all streams, so that a command with an
 * error delivers nothing. Then it issues itself for one key at a time, and joins the replies.
 */
#include "server/resp/types/stream/read.h"

#include "server/core/worker.h"
#include "server/resp/program.h"

static bool
timeout_arg(struct conn *c, struct slice text, int64_t *ms)
{
	if (!resp_parse_integer(text, ms))
		return stream_refuse(c, "ERR timeout is not an integer or out of range");
	if (*ms < 0)
		return stream_refuse(c, "ERR timeout is negative");
	return *ms <= INT64_MAX - stream_now(c) || stream_refuse(c, "ERR timeout is out of range");
}

static bool
allows_group_option(const struct resp_call *call, const char *name)
{
	if (call->row == resp_row(OP_RESP_XREADGROUP))
		return true;
	resp_error(call->conn,
	    "ERR The %s option is only supported by XREADGROUP. You called XREAD instead.", name);
	return false;
}

/* Moves *I to the option's last word. */
static bool
take_option(const struct resp_call *call, uint32_t *i, struct stream_read *read)
{
	const struct slice name = call->argv[*i];

	if (*i + 1 < call->argc && resp_word_is(name, "block"))
		return timeout_arg(call->conn, call->argv[++*i], &read->timeout_ms);
	if (*i + 1 < call->argc && resp_word_is(name, "count"))
		return resp_integer_arg(call, ++*i, &read->limit);
	if (*i + 2 < call->argc && resp_word_is(name, "group")) {
		read->has_group = true;
		read->group = call->argv[++*i];
		read->consumer = call->argv[++*i];
		return allows_group_option(call, "GROUP");
	}
	if (!resp_word_is(name, "noack"))
		return stream_refuse(call->conn, RESP_SYNTAX_ERROR);
	read->is_noack = true;
	return allows_group_option(call, "NOACK");
}

bool
stream_parse_read(const struct resp_call *call, struct stream_read *read)
{
	const bool needs_group = call->row == resp_row(OP_RESP_XREADGROUP);
	uint32_t i = 1;

	*read = (struct stream_read){.timeout_ms = -1};
	for (; i < call->argc && !resp_word_is(call->argv[i], "streams"); i++)
		if (!take_option(call, &i, read))
			return false;
	if (++i >= call->argc)
		return stream_refuse(call->conn, RESP_SYNTAX_ERROR);
	if ((call->argc - i) % 2 != 0) {
		resp_error(call->conn,
		    "ERR Unbalanced '%s' list of streams: for each stream key an ID or '%c' must be specified.",
		    call->row->name, needs_group ? '>' : '$');
		return false;
	}
	return read->has_group == needs_group ||
	    stream_refuse(call->conn, "ERR Missing GROUP option for XREADGROUP");
}

/* ---------------------------------------------------------------- several keys */

struct reads {
	struct stream_read read;
	uint32_t keys;
	uint32_t issued; /* commands: a probe for each key, then a read for each key */
	uint32_t found;  /* streams that are in the reply */
	size_t bytes;
	struct outq_mark start;
};

static struct slice
key_at(const struct program *p, const struct reads *r, uint32_t i)
{
	return p->call->argv[p->call->argc - 2 * r->keys + i];
}

static struct slice
id_at(const struct program *p, const struct reads *r, uint32_t i)
{
	return p->call->argv[p->call->argc - r->keys + i];
}

static void
issue_probe(struct program *p, const struct reads *r, uint32_t i)
{
	PROGRAM_CALL(p, SLICE_LITERAL("XPROBE"), key_at(p, r, i));
	if (r->read.has_group)
		program_word(p, r->read.group);
}

static void
issue_read(struct program *p, const struct reads *r, uint32_t i)
{
	PROGRAM_CALL(p, p->call->argv[0], SLICE_LITERAL("COUNT"));
	program_integer(p, r->read.limit);
	if (r->read.has_group)
		PROGRAM_CALL(p, SLICE_LITERAL("GROUP"), r->read.group, r->read.consumer);
	if (r->read.is_noack)
		program_word(p, SLICE_LITERAL("NOACK"));
	PROGRAM_CALL(p, SLICE_LITERAL("STREAMS"), key_at(p, r, i), id_at(p, r, i));
}

/* False after an error reply. */
static bool
take_result(struct program *p, struct reads *r)
{
	struct resp_element head;

	/* Entries that a group has got must arrive. The next command reports the error. */
	if (r->read.has_group && r->found > 0 && slice_take_prefix(&p->result, "-"))
		return true;
	if (program_passes_error(p))
		return false;
	if (r->issued <= r->keys)
		return stream_check_start(p->conn, &r->read, id_at(p, r, r->issued - 1));
	if (!resp_take(&p->result, &head) || head.type == '_')
		return true;
	if (!r->read.has_group && !program_reserve(p, p->result.len))
		return false;
	if (r->found++ == 0)
		r->start = outq_mark(&p->conn->out);
	r->bytes += p->result.len;
	resp_raw(p->conn, p->result);
	return true;
}

static void
reply_head(struct conn *c, const struct reads *r)
{
	const struct outq_mark head = outq_mark(&c->out);

	if (resp_is_3(c))
		resp_map(c, r->found);
	else
		resp_array(c, r->found);
	outq_move_back(&c->out, &c->worker->source, head, r->start);
}

static void
resume(struct program *p, void *state)
{
	struct reads *r = state;

	if (r->issued > 0 && !take_result(p, r))
		return;
	if (resp_is_3(p->conn))
		p->dialect |= RESP_DIALECT_3;
	if (r->issued < r->keys)
		issue_probe(p, r, r->issued);
	else if (r->issued < 2 * r->keys && r->bytes < STREAM_REPLY_FULL)
		issue_read(p, r, r->issued - r->keys);
	else if (r->found > 0)
		reply_head(p->conn, r);
	else
		resp_null_array(p->conn);
	r->issued++;
}

void
resp_exec_xread(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = resume};
	struct reads r = {.keys = resp_key_count(call)};

	if (!stream_parse_read(call, &r.read))
		return;
	if (r.keys == 1)
		stream_deliver(call, &r.read);
	else
		program_start(call, &ops, &r, sizeof(r));
}

/* server/exec/stats.c: the `stats` command. It writes the groups of server/stats as memcached's
 * lines, and has subcommands that change settings or list keys. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "proto/binary.h"
#include "proto/reply.h"
#include "server/command/authorize.h"
#include "server/core/counters.h"
#include "server/core/logins.h"
#include "server/core/slow.h"
#include "server/core/worker.h"
#include "server/exec/impl.h"
#include "server/settings/settings.h"
#include "server/stats/clients.h"
#include "server/stats/memory.h"
#include "server/stats/prefix.h"
#include "server/stats/slow.h"

/* The sink of memcached's lines. */
struct stats_out {
	struct stats_sink sink;
	const struct stats_format *format;
	struct conn *conn; /* its output takes the lines */

	/* The command that is answered. Its slices are not valid: a long answer outlives them. */
	struct command command;

	bool is_paced; /* the answer waits by design, which makes it no slow request */
};

/* The differences between the text and the binary protocol. */
struct stats_format {
	/* Writes one statistic at P and returns the end. */
	char *(*line)(char *p, const struct command *cmd, struct slice name, struct slice value);

	/* Ends the reply: the text protocol with TEXT, the binary protocol with STATUS. */
	void (*finish)(struct stats_out *out, struct slice text, uint16_t status);

	void (*detail_dump)(struct stats_out *out, const struct stats_group *group);
	void (*cachedump)(struct stats_out *out, struct slice arguments); /* NULL: not supported */
};

/* ---------------------------------------------------------------- memcached's lines */

/* No name of a line is longer: a prefix of keys may be nearly as long as a key, and is escaped. A figure's name has fewer than
 * 64 bytes. */
#define LINE_NAME_MAX 1024u

static void
put_line(struct stats_out *out, struct slice name, struct slice value)
{
	struct conn *c = out->conn;
	size_t room = BINARY_HEADER_SIZE + REPLY_STAT_EXTRA + name.len + value.len;
	char *p = outq_reserve(&c->out, &c->worker->source, room);

	if (p != NULL)
		outq_commit(&c->out, out->format->line(p, &out->command, name, value));
}

/* Makes memcached's name of a figure, in TEXT where it has a label: "evictions", "items:3:number", "31:addr",
 * "n1:lag_us"; of the items of one size "64". */
static struct slice
line_name(const struct stats_group *group, const struct stats_figure *figure,
    const struct stats_label *label, char text[LINE_NAME_MAX])
{
	int n;

	if (label == NULL)
		return slice_of_string(figure->name);
	n = snprintf(text, LINE_NAME_MAX, "%s%.*s%s%s", group->prefix != NULL ? group->prefix : "",
	    (int)label->value.len, label->value.ptr,
	    label->name[0] != '\0' && figure->name[0] != '\0' ? ":" : "", figure->name);
	ASSERT(n > 0 && n < (int)LINE_NAME_MAX);
	return slice_of(text, (size_t)n);
}

static void
line_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *label, struct slice value)
{
	char name[LINE_NAME_MAX];

	put_line((struct stats_out *)sink, line_name(sink->group, figure, label, name), value);
}

static void
succeed(struct stats_out *out, struct slice text)
{
	out->format->finish(out, text, BINARY_STATUS_OK);
}

static void
refuse(struct stats_out *out, struct slice text)
{
	out->format->finish(out, text, BINARY_STATUS_KEY_ENOENT);
}

static void
no_memory(struct stats_out *out)
{
	out->format->finish(out, REPLY_NO_MEMORY_OTHER, BINARY_STATUS_ENOMEM);
}

static void
lines_end(struct stats_sink *sink)
{
	succeed((struct stats_out *)sink, REPLY_END);
}

/* ---------------------------------------------------------------- an answer with figures */

/* A long answer: the figures of CURSOR, told as fast as the client reads. */
struct figures_report {
	struct conn_report report;
	struct stats_out out;
	struct stats_cursor *cursor;
};

static enum report_result
figures_more(struct conn *c, struct conn_report *report)
{
	struct figures_report *r = (struct figures_report *)report;
	enum report_result result;

	ASSERT(c == r->out.conn && worker_is_own(c->worker));
	if (r->out.is_paced)
		slow_restart(c);
	result = r->cursor->more(r->cursor, &r->out.sink);
	if (result == REPORT_DONE)
		r->out.sink.end(&r->out.sink);
	return result;
}

static void
figures_free(struct conn_report *report)
{
	struct figures_report *r = (struct figures_report *)report;

	r->cursor->free(r->cursor);
	free(r);
}

/* Begins a report that tells the figures of CURSOR, which is NULL if memory was out. */
static void
answer_long(struct stats_out *out, struct stats_cursor *cursor)
{
	struct figures_report *r = cursor != NULL ? malloc(sizeof(*r)) : NULL;

	if (r == NULL) {
		if (cursor != NULL)
			cursor->free(cursor);
		no_memory(out);
		return;
	}
	*r = (struct figures_report){{.more = figures_more, .free = figures_free}, *out, cursor};
	report_begin(out->conn, &r->report);
}

/* Tells OUT the figures of GROUP and ends the answer, at once or as a report of the connection. */
static void
stats_answer(struct stats_out *out, const struct stats_group *group)
{
	ASSERT(worker_is_own(out->conn->worker));
	ASSERT((group->tell == NULL) != (group->begin == NULL));
	out->sink.group = group;
	if (group->tell == NULL) {
		answer_long(out, group->begin(out->conn));
		return;
	}
	group->tell(out->conn, &out->sink);
	out->sink.end(&out->sink);
}

/* ---------------------------------------------------------------- detail dump

 * memcached shows the counts of a prefix in one line, so the dump has sinks of its own. In the text protocol its
 * lines go out piece by piece; in the binary protocol all of them are the value of one figure, and so made whole. */

/* "PREFIX <name> get <n> hit <n> set <n> del <n>\r\n" */
#define LINE_MAX_BYTES (7 + PROTO_KEY_MAX + 4 * (5 + NUMBER_U64_MAX_LEN) + 2)

/* Adds one count to the line of its prefix at P, which has room for a line; returns the end. The first figure begins
 * the line, the last one ends it. */
static char *
put_count(
    char *p, const struct stats_figure *figure, const struct stats_label *prefix, uint64_t count)
{
	ASSERT(figure >= prefix_figures && figure < prefix_figures + PREFIX_FIGURES);
	if (figure == prefix_figures)
		p = reply_slice(reply_slice(p, SLICE_LITERAL("PREFIX ")), prefix->value);
	*p++ = ' ';
	p = reply_slice(p, slice_of_string(figure->name));
	*p++ = ' ';
	p = number_format_u64(p, count);
	return figure == prefix_figures + PREFIX_FIGURES - 1 ? reply_slice(p, SLICE_LITERAL("\r\n"))
							     : p;
}

/* For a struct stats_out in the text protocol, in place of its own function. */
static void
number_to_conn(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *prefix, uint64_t count)
{
	struct conn *c = ((struct stats_out *)sink)->conn;
	char *p = outq_reserve(&c->out, &c->worker->source, LINE_MAX_BYTES);

	if (p != NULL)
		outq_commit(&c->out, put_count(p, figure, prefix, count));
}

static void
dump_lines(struct stats_out *out, const struct stats_group *group)
{
	out->sink.number = number_to_conn;
	stats_answer(out, group);
}

/* A sink that writes the lines into memory, which has room for those of PREFIXES_MAX prefixes. */
struct dump_text {
	struct stats_sink sink;
	char *end;
};

static void
number_to_text(struct stats_sink *sink, const struct stats_figure *figure,
    const struct stats_label *prefix, uint64_t count)
{
	struct dump_text *text = (struct dump_text *)sink;

	text->end = put_count(text->end, figure, prefix, count);
}

/* Answers in the binary protocol. */
static void
dump_whole(struct stats_out *out, const struct stats_group *group)
{
	static const struct stats_figure detailed = {
	    "detailed", STATS_TEXT, "", "the lines of stats detail dump", false};
	char *begin = malloc(PREFIXES_MAX * LINE_MAX_BYTES + REPLY_END.len);
	struct dump_text text = {.sink = {.number = number_to_text}, .end = begin};
	struct stats_cursor *cursor = begin != NULL ? group->begin(out->conn) : NULL;

	if (cursor == NULL) {
		free(begin);
		no_memory(out);
		return;
	}
	while (cursor->more(cursor, &text.sink) == REPORT_MORE)
		;
	cursor->free(cursor);
	text.end = reply_slice(text.end, REPLY_END);
	stats_text(&out->sink, &detailed, NULL, slice_of(begin, (size_t)(text.end - begin)));
	free(begin);
	out->sink.end(&out->sink);
}

/* ---------------------------------------------------------------- cachedump

 * A list of keys, in the text protocol only: these are no figures, and no other sink has them. */

/* Calls of store_scan in one piece: each visits about one bucket. */
#define STEPS 256u

/* memcached fills one page with lines and no more. */
#define DUMP_BYTES ((size_t)2 << 20)

/* "ITEM <key> [<size> b; <expiry> s]\r\n" */
#define DUMP_LINE_MAX (5 + PROTO_KEY_MAX + 2 + 10 + 4 + NUMBER_U64_MAX_LEN + 5)

struct dump_report {
	struct conn_report report;
	struct conn *conn;
	struct store_scan scan;
	uint32_t slab_class;
	uint32_t limit, shown; /* items; 0 = no limit */
	size_t bytes;
	int64_t wall_zero; /* the wall clock's second when the store's clock was 0 */
};

/* libmemcached lists all keys by counting up to memcached's last class, so that class includes the
 * higher classes. A client that has listed the classes asks for each of them instead. */
#define LAST_OF_MEMCACHED 63u

static bool
is_dumped(const struct dump_report *r, int slab_class)
{
	return slab_class == (int)r->slab_class ||
	    (r->slab_class == LAST_OF_MEMCACHED && !r->conn->knows_classes &&
		slab_class > (int)LAST_OF_MEMCACHED);
}

static void
dump_visit(
    void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	struct dump_report *r = context;
	struct conn *c = r->conn;
	char *p, *begin;

	if (!is_dumped(r, slab_class) || (r->limit != 0 && r->shown >= r->limit))
		return;
	/* A line cannot hold a key with a line feed, which every encoded name has. */
	if (r->bytes + DUMP_LINE_MAX > DUMP_BYTES || memchr(key->data, '\n', key->len) != NULL)
		return;
	if ((begin = outq_reserve(&c->out, &c->worker->source, DUMP_LINE_MAX)) == NULL)
		return;
	p = reply_slice(begin, SLICE_LITERAL("ITEM "));
	p = reply_slice(p, slice_of(key->data, key->len));
	p = reply_slice(p, SLICE_LITERAL(" ["));
	p = number_format_u64(
	    p, view->type == STORE_STRING ? view->size : item_total_locked(c->worker, key, view));
	p = reply_slice(p, SLICE_LITERAL(" b; "));
	p = number_format_u64(p, view->exptime == 0 ? 0 : (uint64_t)(r->wall_zero + view->exptime));
	p = reply_slice(p, SLICE_LITERAL(" s]\r\n"));
	outq_commit(&c->out, p);
	r->bytes += (size_t)(p - begin);
	r->shown++;
}

static enum report_result
dump_more(struct conn *c, struct conn_report *report)
{
	struct dump_report *r = (struct dump_report *)report;
	bool more = true;

	ASSERT(c == r->conn && worker_is_own(c->worker));
	for (unsigned i = 0; i < STEPS && more && !conn_full(c); i++)
		more = store_scan(c->worker->store, &r->scan, dump_visit, r) &&
		    (r->limit == 0 || r->shown < r->limit) &&
		    r->bytes + DUMP_LINE_MAX <= DUMP_BYTES;
	if (!more)
		exec_reply(c, REPLY_END);
	return more ? REPORT_MORE : REPORT_DONE;
}

static void
dump_free(struct conn_report *report)
{
	free(report);
}

static void
dump_begin(struct stats_out *out, uint32_t slab_class, uint32_t limit)
{
	const struct clock *clock = out->conn->worker->server->clock;
	struct dump_report *r = malloc(sizeof(*r));

	if (r == NULL) {
		no_memory(out);
		return;
	}
	*r = (struct dump_report){
	    .report = {.more = dump_more, .free = dump_free},
	    .conn = out->conn,
	    .slab_class = slab_class,
	    .limit = limit,
	    .wall_zero = clock_wall(clock) - (int64_t)clock_now(clock),
	};
	report_begin(out->conn, &r->report);
}

/* The numbers of memcached's classes end at 63; this server's may go further. */
static bool
is_class(const struct worker *w, uint64_t id)
{
	struct store_class_stats stats;

	return id <= LAST_OF_MEMCACHED ||
	    (id <= UINT32_MAX && store_class_stats(w->store, (unsigned)id, &stats));
}

static void
dump_class(struct stats_out *out, struct slice arguments)
{
	struct slice id_word, limit_word;
	uint64_t id;
	uint32_t limit;

	if (!proto_token_next(&arguments, &id_word) || !proto_token_next(&arguments, &limit_word))
		refuse(out, REPLY_BAD_LINE);
	else if (!number_parse_u64(id_word, &id) || !number_parse_u32(limit_word, &limit))
		refuse(out, REPLY_BAD_FORMAT);
	else if (!is_class(out->conn->worker, id))
		refuse(out, REPLY_BAD_SLAB_ID);
	else
		dump_begin(out, (uint32_t)id, limit);
}

/* ---------------------------------------------------------------- subcommands */

static bool
may_dump(const struct stats_out *out)
{
	return load_relaxed(&out->conn->worker->server->settings->dump_enabled);
}

static void
cachedump(struct stats_out *out, struct slice arguments)
{
	if (!may_dump(out))
		refuse(out, REPLY_CACHEDUMP_OFF);
	else if (out->format->cachedump == NULL)
		refuse(out, REPLY_ERROR);
	else
		out->format->cachedump(out, arguments);
}

static void
bigkeys(struct stats_out *out, struct slice arguments UNUSED)
{
	if (may_dump(out))
		stats_answer(out, &stats_bigkeys);
	else
		refuse(out, REPLY_BIGKEYS_OFF);
}

/* False after a refusal. Peers hide nothing, so their answers need the WHOLE view. */
static bool
may_list_clients(struct stats_out *out, bool whole)
{
	struct conn *c = out->conn;
	const struct clients_view view = clients_view_of(c->worker->server, conn_user(c));

	if (!view.is_permitted || (whole && !(view.shows_users && view.shows_keys))) {
		authorize_note_refusal(c, "stats", SLICE_LITERAL(""));
		refuse(out, REPLY_NOT_PERMITTED);
		return false;
	}
	if (may_dump(out))
		return true;
	refuse(out, REPLY_CLIENTS_OFF);
	return false;
}

static void
clients(struct stats_out *out, struct slice arguments UNUSED)
{
	if (may_list_clients(out, false))
		stats_answer(out, &stats_clients);
}

static void
clients_of_nodes(struct stats_out *out)
{
	struct conn *c = out->conn;

	if (c->worker->cluster == NULL || c->worker->server->settings->sidecar)
		clients(out, SLICE_LITERAL(""));
	else if (may_list_clients(out, true))
		answer_long(out, c->worker->server->cluster_hooks->gather(c, "clients", NULL));
}

/* Reads the arguments of `stats memory` into Q. False after a refusal. */
static bool
take_memory_question(struct stats_out *out, struct slice arguments, struct memory_question *q)
{
	struct slice prefix, surplus;

	out->is_paced = true;
	(void)proto_token_next(&arguments, &prefix);
	if (!memory_question_init(q, prefix, stats_shows_names(out->conn)) ||
	    proto_token_next(&arguments, &surplus))
		refuse(out, REPLY_STATS_MEMORY_USAGE);
	else if (q->prefix_len > 0 && !q->shows_names)
		refuse(out, REPLY_MEMORY_PREFIX_OFF);
	else
		return true;
	return false;
}

static void
memory(struct stats_out *out, struct slice arguments)
{
	struct memory_question q;

	if (take_memory_question(out, arguments, &q))
		answer_long(out, stats_memory(out->conn, &q));
}

/* `stats nodes GROUP`. A standalone server answers as to `stats GROUP`. */
static void
nodes(struct stats_out *out, struct slice arguments)
{
	struct conn *c = out->conn;
	const struct cluster_hooks *cluster =
	    c->worker->cluster != NULL ? c->worker->server->cluster_hooks : NULL;
	struct memory_question q;
	struct slice group;

	(void)proto_token_next(&arguments, &group);
	if (slice_is(group, "commands") && cluster == NULL)
		stats_answer(out, stats_group_find(c->worker, group));
	else if (slice_is(group, "commands"))
		answer_long(out, cluster->gather(c, "commands", NULL));
	else if (slice_is(group, "clients"))
		clients_of_nodes(out);
	else if (!slice_is(group, "memory"))
		refuse(out, REPLY_ERROR);
	else if (take_memory_question(out, arguments, &q))
		answer_long(
		    out, cluster != NULL ? cluster->gather(c, "memory", &q) : stats_memory(c, &q));
}

static void
detail(struct stats_out *out, struct slice arguments)
{
	const struct worker *w = out->conn->worker;
	struct slice what;

	(void)proto_token_next(&arguments, &what);
	if (!may_dump(out)) {
		refuse(out, REPLY_DETAIL_OFF);
	} else if (slice_is(what, "on") || slice_is(what, "off")) {
		store_relaxed(&w->server->settings->detail_enabled, slice_is(what, "on"));
		succeed(out, REPLY_OK);
	} else if (slice_is(what, "dump")) {
		out->format->detail_dump(out, stats_group_find(w, SLICE_LITERAL("detail dump")));
	} else {
		refuse(out, REPLY_STATS_DETAIL_USAGE);
	}
}

/* As in memcached, no END follows in the text protocol. */
static void
track_sizes(struct stats_out *out, bool on)
{
	store_relaxed(&out->conn->worker->server->settings->track_sizes, on);
	stats_sizes_status(&out->sink, on);
	succeed(out, SLICE_LITERAL(""));
}

static void
sizes_enable(struct stats_out *out, struct slice arguments UNUSED)
{
	track_sizes(out, true);
}

static void
sizes_disable(struct stats_out *out, struct slice arguments UNUSED)
{
	track_sizes(out, false);
}

static void
reset(struct stats_out *out, struct slice arguments UNUSED)
{
	stats_reset(out->conn->worker->server);
	succeed(out, REPLY_RESET);
}

/* As a memcached that is built with external storage and has none: an empty list in the text
 * protocol, an error in the binary protocol. */
static void
no_extstore(struct stats_out *out, struct slice arguments UNUSED)
{
	refuse(out, REPLY_END);
}

/* A node by itself has no other nodes to tell of. One of a cluster has a group of this name, which is found first. */
static void
no_replication(struct stats_out *out, struct slice arguments UNUSED)
{
	lines_end(&out->sink);
}

/* What `stats` takes beside the names of groups. */
static const struct {
	const char *name;
	void (*run)(struct stats_out *out, struct slice arguments);
} commands[] = {
    {"sizes_enable", sizes_enable},
    {"sizes_disable", sizes_disable},
    {"reset", reset},
    {"detail", detail},
    {"cachedump", cachedump},
    {"bigkeys", bigkeys},
    {"clients", clients},
    {"memory", memory},
    {"nodes", nodes},
    {"extstore", no_extstore},
    {"replication", no_replication},
};

/* Answers CMD. LINE is the text behind its name: in the binary protocol its key. */
static void
answer_line(
    struct conn *c, const struct stats_format *format, const struct command *cmd, struct slice line)
{
	struct stats_out out = {
	    .sink = {.number = stats_number_as_text, .text = line_text, .end = lines_end},
	    .format = format,
	    .conn = c,
	    .command = *cmd,
	};
	const struct stats_group *group;
	struct slice word;

	(void)proto_token_next(&line, &word);
	if ((group = stats_group_find(c->worker, word)) != NULL) {
		c->knows_classes |= slice_is(word, "items") || slice_is(word, "slabs");
		stats_answer(&out, group);
		return;
	}
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		if (slice_is(word, commands[i].name)) {
			commands[i].run(&out, line);
			return;
		}
	}
	refuse(&out, REPLY_ERROR);
}

/* ---------------------------------------------------------------- the two protocols */

static char *
text_line(char *p, const struct command *cmd UNUSED, struct slice name, struct slice value)
{
	return reply_stat(p, name, value);
}

static void
text_finish(struct stats_out *out, struct slice text, uint16_t status UNUSED)
{
	if (text.len > 0)
		exec_reply(out->conn, text);
}

void
exec_stats(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	static const struct stats_format format = {text_line, text_finish, dump_lines, dump_class};

	answer_line(c, &format, cmd, cmd->rest);
}

static void
binary_finish(struct stats_out *out, struct slice text UNUSED, uint16_t status)
{
	if (status == BINARY_STATUS_OK)
		put_line(out, slice_of("", 0), slice_of("", 0));
	else
		binary_status(out->conn, &out->command, status, 0);
}

void
exec_binary_stat(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	static const struct stats_format format = {
	    reply_binary_stat, binary_finish, dump_whole, NULL};

	answer_line(c, &format, cmd, cmd->key);
}

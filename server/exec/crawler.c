/* server/exec/crawler.c: the lru_crawler commands.
 *
 * Two of them list all keys, metadump with what is known of each, mgdump as mg commands. The list is a report: the
 * store is walked a few buckets at a time, as fast as the client reads, so that nobody else waits. An item that is
 * stored or moved meanwhile may be missed or listed twice. The store looks for expired items all the time, so the other
 * commands only change what `stats settings` shows.
 */
#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"
#include "proto/base64.h"
#include "proto/escape.h"
#include "proto/reply.h"
#include "server/core/clock.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/exec/impl.h"
#include "server/settings/settings.h"

/* Calls of store_walk in one piece of a dump. */
#define STEPS 64u

/* Classes that memcached has in any case, so that a client may name them. */
#define CLASSES_LEAST 63u

/* "key=" with every byte escaped, and eight numbers with their names. */
#define LINE_MAX_BYTES (4 + ESCAPED_MAX(PROTO_KEY_MAX) + 8 * (8 + NUMBER_U64_MAX_LEN))

/* The size classes that a command names. */
struct classes {
	uint64_t bits[4]; /* bit N is class N */
	bool all;
};

/* A dump under way. */
struct dump {
	struct conn_report report;
	struct conn *conn;
	uint64_t cursor; /* of store_walk */
	struct classes classes;
	bool as_commands;  /* mgdump */
	int64_t wall_zero; /* the wall clock's second at which the store's clock was 0 */
	uint32_t now;      /* when the dump began, on the store's clock */
};

static char *
put_number(char *p, struct slice label, uint64_t number)
{
	return number_format_u64(reply_slice(p, label), number);
}

/* Writes a line of metadump. It ends in a blank and a bare "\n", as memcached's does. */
static char *
put_facts(char *p, const struct dump *d, const struct store_key *key, const struct store_view *view,
    int slab_class)
{
	p = escape_key(reply_slice(p, SLICE_LITERAL("key=")), slice_of(key->data, key->len));
	if (view->exptime == 0)
		p = reply_slice(p, SLICE_LITERAL(" exp=-1"));
	else
		p = put_number(p, SLICE_LITERAL(" exp="), (uint64_t)(d->wall_zero + view->exptime));
	p = put_number(p, SLICE_LITERAL(" la="), (uint64_t)(d->wall_zero + d->now - view->age));
	p = put_number(p, SLICE_LITERAL(" cas="), cas_shown(d->conn->worker, view->version));
	p = reply_slice(
	    p, view->fetched ? SLICE_LITERAL(" fetch=yes") : SLICE_LITERAL(" fetch=no"));
	p = put_number(p, SLICE_LITERAL(" cls="), (uint64_t)slab_class);
	p = put_number(p, SLICE_LITERAL(" size="), item_total_locked(d->conn->worker, key, view));
	p = put_number(p, SLICE_LITERAL(" flags="), view->flags);
	return reply_slice(p, SLICE_LITERAL(" \n"));
}

/* Whether KEY can stand in a text line; otherwise it goes there in base64. */
static bool
is_text(const struct store_key *key)
{
	for (uint32_t i = 0; i < key->len; i++)
		if ((unsigned char)key->data[i] <= ' ' || key->data[i] == 0x7f)
			return false;
	return true;
}

/* Writes a line of mgdump. */
static char *
put_command(char *p, const struct store_key *key, const struct store_view *view)
{
	p = reply_slice(p, SLICE_LITERAL("mg "));
	if (!(view->marks & STORE_TAGGED) && is_text(key))
		return reply_slice(
		    reply_slice(p, slice_of(key->data, key->len)), SLICE_LITERAL("\r\n"));
	p = base64_encode(p, slice_of(key->data, key->len));
	return reply_slice(p, SLICE_LITERAL(" b\r\n"));
}

static bool
classes_have(const struct classes *classes, unsigned id)
{
	return classes->all || (id / 64 < 4 && classes->bits[id / 64] >> id % 64 & 1);
}

static void
dump_visit(
    void *context, const struct store_key *key, const struct store_view *view, int slab_class)
{
	struct dump *d = context;
	struct conn *c = d->conn;
	char *p;

	ASSERT(slab_class >= 0);
	if (!classes_have(&d->classes, (unsigned)slab_class) ||
	    (d->as_commands && view->type != STORE_STRING))
		return;
	if ((p = outq_reserve(&c->out, &c->worker->source, LINE_MAX_BYTES)) == NULL)
		return;
	if (d->as_commands)
		p = put_command(p, key, view);
	else
		p = put_facts(p, d, key, view, slab_class);
	outq_commit(&c->out, p);
}

static enum report_result
dump_more(struct conn *c, struct conn_report *report)
{
	struct dump *d = (struct dump *)report;

	ASSERT(worker_is_own(c->worker) && c == d->conn);
	for (unsigned i = 0; i < STEPS && !conn_full(c); i++) {
		if (store_walk(c->worker->store, &d->cursor, dump_visit, d))
			continue;
		exec_reply(c, d->as_commands ? REPLY_META_MISS : REPLY_END);
		return REPORT_DONE;
	}
	return REPORT_MORE;
}

static void
dump_free(struct conn_report *report)
{
	free(report);
}

/* ---------------------------------------------------------------- commands */

/* Reads "all", "hash", or numbers with commas between them. False where ST can have no such class. */
static bool
parse_classes(struct store *st, struct slice text, struct classes *classes)
{
	struct store_stats stats;

	store_stats(st, &stats);
	*classes = (struct classes){.all = slice_is(text, "all") || slice_is(text, "hash")};
	while (!classes->all && text.len > 0) {
		uint32_t id;

		if (!number_parse_u32(slice_take_until(&text, ','), &id) || id == 0 ||
		    (id > CLASSES_LEAST && id > stats.classes))
			return false;
		if (id / 64 < 4)
			classes->bits[id / 64] |= UINT64_C(1) << id % 64;
	}
	return true;
}

/* Why C cannot have a dump; empty where it can, then CLASSES are those to list. */
static struct slice
dump_refusal(const struct conn *c, const struct command *cmd, struct classes *classes)
{
	const struct settings *settings = c->worker->server->settings;
	bool as_commands = cmd->op == OP_CRAWLER_MGDUMP;

	ASSERT(as_commands || cmd->op == OP_CRAWLER_METADUMP);
	if (!load_relaxed(&settings->lru_crawler))
		return REPLY_CRAWLER_OFF;
	if (!load_relaxed(&settings->dump_enabled))
		return as_commands ? REPLY_MGDUMP_OFF : REPLY_METADUMP_OFF;
	if (behind_others(c))
		return as_commands ? REPLY_MGDUMP_PIPELINED : REPLY_METADUMP_PIPELINED;
	if (!parse_classes(c->worker->store, cmd->admin.words[0], classes))
		return REPLY_BAD_CLASS;
	return SLICE_LITERAL("");
}

void
exec_crawler_dump(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	const struct clock *clock = c->worker->server->clock;
	struct classes classes;
	struct slice refusal = dump_refusal(c, cmd, &classes);
	struct dump *d = refusal.len == 0 ? malloc(sizeof(*d)) : NULL;

	if (d == NULL) {
		exec_reply(c, refusal.len > 0 ? refusal : REPLY_NO_MEMORY_OTHER);
		return;
	}
	*d = (struct dump){
	    .report = {.more = dump_more, .free = dump_free},
	    .conn = c,
	    .classes = classes,
	    .as_commands = cmd->op == OP_CRAWLER_MGDUMP,
	    .wall_zero = clock_wall(clock) - (int64_t)clock_now(clock),
	    .now = clock_now(clock),
	};
	exec_reply(c, REPLY_OK);
	report_begin(c, &d->report);
}

void
exec_crawler_switch(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	ASSERT(cmd->op == OP_CRAWLER_ENABLE || cmd->op == OP_CRAWLER_DISABLE);
	store_relaxed(&c->worker->server->settings->lru_crawler, cmd->op == OP_CRAWLER_ENABLE);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

void
exec_crawler_tocrawl(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	store_relaxed(
	    &c->worker->server->settings->lru_crawler_tocrawl, (uint32_t)cmd->admin.numbers[0]);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

void
exec_crawler_sleep(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	store_relaxed(
	    &c->worker->server->settings->lru_crawler_sleep, (uint32_t)cmd->admin.numbers[0]);
	exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

void
exec_crawler_crawl(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct classes classes;

	if (!load_relaxed(&c->worker->server->settings->lru_crawler))
		exec_reply_unless_quiet(c, cmd, REPLY_CRAWLER_OFF);
	else if (!parse_classes(c->worker->store, cmd->admin.words[0], &classes))
		exec_reply_unless_quiet(c, cmd, REPLY_BAD_CLASS);
	else
		exec_reply_unless_quiet(c, cmd, REPLY_OK);
}

/* server/stats/slow.c: see slow.h.
 *
 *	turn   begun     mark       now
 *	       |  others  |  C's work |
 *
 * A request that is done within a turn is slow if the worker was busy with it for too long. One that only waited is not in the log, but those for
 * which it waited. Where each of these was quick and there were just too many, the log has one that waited.
 *
 * Gets of many keys, long values and reports go on over many turns. While a connection is in the middle of one, the worker has an open request for
 * it, which adds up where the time goes. There is a place for SLOW_OPEN of them, by the address of the connection; of two that fall on the same
 * place the second is not followed.
 *
 * `stats slow` copies the log at once, and tells it piece by piece, without a lock.
 */
#include "server/stats/slow.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/monotonic.h"
#include "proto/escape.h"
#include "server/core/counters.h"
#include "server/core/endpoint.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/report.h"
#include "server/settings/settings.h"
#include "server/stats/impl.h"

/* So many requests of a client are looked at, at most. */
#define LOOKS 256u

/* ---------------------------------------------------------------- what was asked for */

static bool
has_flag(const struct slow_entry *e, enum command_flag flag)
{
	return e->op != OP_COUNT && (command_infos[e->op].flags & flag);
}

/* How much there is to do for CMD, compared with others that came with it. */
static uint64_t
effort_of(const struct command *cmd)
{
	unsigned flags = command_infos[cmd->op].flags;

	if (flags & CMD_VALUE)
		return 1 + (uint64_t)cmd->size;
	if (flags & CMD_KEYS)
		return 1 + cmd->rest.len;
	if (flags & CMD_KEY)
		return 1;
	return flags & CMD_FENCE ? 0 : UINT64_MAX;
}

static uint64_t
keys_of(const struct command *cmd)
{
	unsigned flags = command_infos[cmd->op].flags, n = WORKER_BATCH;
	struct slice rest = cmd->rest, words[WORKER_BATCH];
	uint64_t keys = flags & (CMD_KEY | CMD_KEYS) ? 1 : 0;

	while ((flags & CMD_KEYS) && n == WORKER_BATCH)
		keys += n = proto_tokens_next(&rest, words, WORKER_BATCH);
	return keys;
}

static void
describe_one(struct slow_entry *e, const struct command *cmd)
{
	e->op = cmd->op;
	e->keys = keys_of(cmd);
	if (e->keys > 0)
		slow_key_set(e, cmd->key);
	e->bytes = command_infos[cmd->op].flags & CMD_VALUE ? cmd->size : 0;
}

static bool
is_quoted(const struct conn *c)
{
	return c->worker->server->settings->slow_arguments && !c->linked &&
	    protocol_of(c)->quote_command != NULL;
}

unsigned
slow_describe(struct conn *c, struct slice bytes, struct slow_entry *e)
{
	enum parse_result result = PARSE_COMMAND;
	struct parse_error error;
	struct command cmd;
	uint64_t most = 0;
	unsigned i;

	e->op = OP_COUNT;
	/* A link has frames, and who logs in tells a password. */
	if (c->linked || conn_may_log_in(c))
		return 0;
	for (i = 0; i < LOOKS && bytes.len > 0 && result == PARSE_COMMAND; i++) {
		result = protocol_of(c)->parse(c, bytes, &cmd, &error);
		if (i == 0 && result == PARSE_MORE && protocol_of(c)->parse_head != NULL &&
		    protocol_of(c)->parse_head(c, bytes, &cmd))
			describe_one(e, &cmd);
		if (result != PARSE_COMMAND && result != PARSE_STREAM)
			break;
		if (i == 0 || effort_of(&cmd) > most) {
			describe_one(e, &cmd);
			most = effort_of(&cmd);
			if (is_quoted(c))
				protocol_of(c)->quote_command(&cmd, e);
		}
		slice_advance(&bytes, cmd.used);
	}
	return i;
}

void
slow_note_write(const struct conn *c, const struct command *cmd, const struct store_key *key,
    struct slow_entry *e)
{
	const unsigned flags = command_infos[cmd->op].flags;

	e->keys = key != NULL && (flags & (CMD_KEY | CMD_KEYS));
	slow_key_set(e, e->keys > 0 ? slice_of(key->data, key->len) : SLICE_LITERAL(""));
	e->bytes = flags & CMD_VALUE ? cmd->size : 0;
	e->word_count = 0;
	if (is_quoted(c))
		protocol_of(c)->quote_command(cmd, e);
}

void
slow_describe_noted(const struct slow_entry *noted, struct slow_entry *e)
{
	e->keys = noted->keys;
	e->bytes = noted->bytes;
	e->key_len = noted->key_len;
	memcpy(e->key, noted->key, sizeof(e->key));
	e->word_count = noted->word_count;
	memcpy(e->words, noted->words, sizeof(e->words));
}

/* ---------------------------------------------------------------- the log */

/* Fills in when E ends and what it weighs, by its times in ticks. Whether the log takes it. */
static bool
weigh(struct worker *w, struct slow_entry *e)
{
	uint64_t own = e->spent[SLOW_WORK] + e->spent[SLOW_NODE] + e->spent[SLOW_COPIES] +
	    e->spent[SLOW_MEMORY];

	e->weight = (int64_t)own > load_relaxed(&w->tally.limit) ? own : 0;
	e->ended = clock_read_ns(CLOCK_REALTIME) / 1000;
	if (e->weight > 0)
		counter_add(w, slow_requests, 1);
	return slow_log_wants(w->server->slow, e->ended, e->weight);
}

static void
add(const struct conn *c, struct slow_entry *e)
{
	const struct server *server = c->worker->server;

	for (unsigned i = 0; i < SLOW_PLACES; i++)
		e->spent[i] = latency_microseconds(server->latency, e->spent[i]);
	e->client = c->endpoint;
	e->of_node = c->linked || c->inner;
	if (is_quoted(c))
		protocol_of(c)->quote_client(c, e);
	slow_log_add(server->slow, e);
}

void
slow_tell(const struct conn *c, struct slow_entry *e)
{
	ASSERT(worker_is_own(c->worker));
	if (weigh(c->worker, e))
		add(c, e);
}

/* A request of C was slow in this turn: that is enough of C, and of all that waited for it. */
static void
note_culprit(const struct conn *c)
{
	struct worker *w = c->worker;

	w->slow->told = w->tally.begun;
	w->slow->culprit = c;
}

/* ---------------------------------------------------------------- open requests */

/* The place for the open request of C. */
static struct slow_open *
place_for(const struct conn *c)
{
	uint64_t hash = (uint64_t)(uintptr_t)c * UINT64_C(0x9E3779B97F4A7C15);

	return &c->worker->slow->open[hash >> 32 & (SLOW_OPEN - 1)];
}

/* Whether C is in the middle of a request that can be followed at O. Who sends a refused value has had the answer; and a password takes its
 * time by design. */
static bool
is_followed(const struct conn *c, const struct slow_open *o)
{
	if (c->inner || c->state < CONN_KEYS || c->state > CONN_REPORT || c->state == CONN_SWALLOW)
		return false;
	if (c->state == CONN_REPORT && (conn_may_log_in(c) || conn_is_blocked(c)))
		return false;
	return o->conn == c ||
	    (o->conn == NULL && load_relaxed(&c->worker->tally.limit) != INT64_MAX);
}

/* What C, which is in the middle of REQUEST, waits for until its next turn. */
static enum slow_place
awaited(const struct conn *c, const struct slow_entry *request)
{
	if (c->state == CONN_STREAM)
		return c->paused ? SLOW_MEMORY : SLOW_CLIENT;
	if (c->state == CONN_RELAY)
		return conn_full(c) ? SLOW_NODE : SLOW_CLIENT;
	if (c->paused && !has_flag(request, CMD_STATS))
		return SLOW_COPIES;
	if (c->paused || !LIST_EMPTY(&c->forwards))
		return SLOW_NODE;
	return conn_full(c) ? SLOW_CLIENT : SLOW_OTHERS;
}

/* Adds to O the time since its last turn, and that of this one, from FROM to NOW. */
static void
spend(struct slow_open *o, uint64_t from, uint64_t now)
{
	o->request.spent[o->awaited] += from - o->since;
	o->request.spent[SLOW_WORK] += now - from;
	o->since = now;
}

static void
open_request(struct slow_open *o, struct conn *c, struct slice input)
{
	*o = (struct slow_open){.conn = c, .since = c->worker->tally.begun, .awaited = SLOW_OTHERS};
	slow_describe(c, input, &o->request);
	c->worker->tally.open++;
}

/* The request of C is over. A `watch` is nothing that is answered. */
static void
close_request(struct slow_open *o, const struct conn *c)
{
	uint64_t sum = 0;

	ASSERT(o->conn == c && c->worker->tally.open > 0);
	o->conn = NULL;
	c->worker->tally.open--;
	for (unsigned i = 0; i < SLOW_PLACES; i++)
		sum += o->request.spent[i];
	if ((int64_t)sum <= load_relaxed(&c->worker->tally.limit) ||
	    has_flag(&o->request, CMD_ENDLESS))
		return;
	note_culprit(c);
	slow_tell(c, &o->request);
}

void
slow_restart(const struct conn *c)
{
	struct slow_open *o = place_for(c);

	if (o->conn != c)
		return;
	memset(o->request.spent, 0, sizeof(o->request.spent));
	o->since = c->worker->tally.begun;
}

void
slow_closed(struct conn *c)
{
	struct slow_open *o = place_for(c);
	uint64_t now;

	if (c->worker->slow->culprit == c)
		c->worker->slow->culprit = NULL;
	if (likely(o->conn != c))
		return;
	now = latency_ticks();
	if (o->awaited != SLOW_CLIENT)
		spend(o, now, now);
	close_request(o, c);
}

/* ---------------------------------------------------------------- requests of one turn */

void
slow_skip_turn(const struct conn *v)
{
	note_culprit(v);
}

void
slow_note_waiting(const struct conn *c, const char *at)
{
	struct slow_worker *slow = c->worker->slow;

	slow->waiter = c;
	slow->waiter_turn = c->worker->tally.begun;
	slow->waiter_at = (uintptr_t)at;
}

/* Cuts the commands that will be started again off INPUT. False if C has run no others. */
static bool
keep_executed(const struct conn *c, struct slice *input)
{
	const struct slow_worker *slow = c->worker->slow;
	const uintptr_t executed = slow->waiter_at - (uintptr_t)input->ptr;

	if (c->inner && c->not_owner)
		return false;
	if (slow->waiter != c || slow->waiter_turn != c->worker->tally.begun || !conn_full(c))
		return true;
	if (executed < input->len)
		input->len = executed;
	return input->len > 0;
}

/* The answers of C are late by NOW, and the worker was busy with it since FROM. */
static void
tell_turn(struct conn *c, struct slice input, uint64_t from, uint64_t now)
{
	struct worker *w = c->worker;
	struct slow_worker *slow = w->slow;
	bool waited = (int64_t)(now - from) <= load_relaxed(&w->tally.limit);
	struct slow_entry e = {0};

	if (slow->told == w->tally.begun && slow->culprit == c)
		return;
	/* Redis' threshold of 0 asks for all commands, which the frames of peers would push out. */
	if (c->linked && load_relaxed(&w->server->settings->slow_logs_all))
		return;
	if (waited)
		counter_add(w, slow_waits, 1);
	if (waited && slow->told == w->tally.begun)
		return;
	note_culprit(c);
	e.spent[SLOW_OTHERS] = from - w->tally.begun;
	e.spent[SLOW_WORK] = now - from;
	if (!weigh(w, &e))
		return;
	/* A forwarded command is logged when it is answered, and SLOWLOG should not list it twice. */
	if (slow_describe(c, input, &e) == 1 && e.keys > 0 && is_quoted(c) &&
	    !LIST_EMPTY(&c->forwards))
		return;
	add(c, &e);
}

void
slow_served(struct conn *c, struct slice input, uint64_t now)
{
	struct worker *w = c->worker;
	struct slow_open *o = place_for(c);
	uint64_t from = w->tally.mark;

	ASSERT(worker_is_own(w));
	if (conn_is_monitoring(c) || is_importer(c->from))
		return;
	/* The mark is of an earlier turn, or the clocks of two processors differ. */
	if ((int64_t)(from - w->tally.begun) < 0 || (int64_t)(now - from) < 0)
		from = w->tally.begun;
	if (is_followed(c, o)) {
		if (o->conn == NULL)
			open_request(o, c, input);
		spend(o, from, now);
		o->awaited = awaited(c, &o->request);
	} else if (o->conn == c) {
		spend(o, from, now);
		close_request(o, c);
	} else if (worker_is_late(w, now) && keep_executed(c, &input)) {
		tell_turn(c, input, from, now);
	}
}

/* ---------------------------------------------------------------- telling one entry */

/* In place of the middle of a long key; in an escaped key it stands for nothing else. */
#define LEFT_OUT '*'

#define KEY_TEXT_MAX (ESCAPED_MAX(SLOW_KEY_MAX) + 1)

static struct slice
key_text(const struct slow_entry *e, char text[KEY_TEXT_MAX])
{
	const size_t half = SLOW_KEY_MAX / 2;
	char *end;

	if (e->key_len <= SLOW_KEY_MAX)
		return slice_of(
		    text, (size_t)(escape_key(text, slice_of(e->key, e->key_len)) - text));
	end = escape_key(text, slice_of(e->key, half));
	*end++ = LEFT_OUT;
	end = escape_key(end, slice_of(e->key + half, half));
	return slice_of(text, (size_t)(end - text));
}

const char *
slow_command_name(const struct slow_entry *e)
{
	if (e->op != OP_COUNT)
		return command_infos[e->op].name;
	return e->of_node ? "(frames)" : "(unknown)";
}

/* The name of another node, or nothing to tell. */
static struct slice
node_text(const struct slow_entry *e)
{
	return e->node[0] != '\0' ? slice_of_string(e->node) : slice_of(NULL, 0);
}

/* Tells what E was. */
static void
tell_request(struct stats_sink *sink, const struct stats_label *label, const struct slow_entry *e,
    bool with_key)
{
	char key[KEY_TEXT_MAX], client[ENDPOINT_TEXT_MAX], address[ENDPOINT_TEXT_MAX + 8];

	endpoint_text(&e->client, client);
	(void)snprintf(address, sizeof(address), "%s%s", client, e->of_node ? " (node)" : "");
	STAT_TEXT(command, TEXT, "", slice_of_string(slow_command_name(e)), "the command");
	if (with_key && e->keys > 0)
		STAT_TEXT(key, TEXT, "", key_text(e, key),
		    "the first key, URI-encoded; * replaces the middle of a long key")
	STAT(keys, GAUGE, "keys", e->keys, "number of keys in the request");
	STAT(size, GAUGE, "bytes", e->bytes, "size of the stored value");
	STAT_TEXT(addr, TEXT, "", slice_of_string(address),
	    "address of the client, or of the node that forwarded the request");
}

/* Tells E, which is number PLACE. */
static void
tell_entry(struct stats_sink *sink, unsigned place, const struct slow_entry *e, bool with_key)
{
	char number[NUMBER_U64_MAX_LEN], time[32];
	const struct stats_label entry = stats_label_number("entry", place, number),
				 *label = &entry;
	uint64_t sum = 0;

	for (unsigned i = 0; i < SLOW_PLACES; i++)
		sum += e->spent[i];
	(void)snprintf(
	    time, sizeof(time), "%" PRIu64 ".%06" PRIu64, e->ended / 1000000, e->ended % 1000000);
	STAT_TEXT(time, GAUGE, "seconds", slice_of_string(time),
	    "Unix time at which the request completed");
	tell_request(sink, label, e, with_key);
	STAT(duration_us, GAUGE, "microseconds", sum, "duration of the request");
#define SLOW_PLACE(symbol, name, text)                                                             \
	STAT(name, GAUGE, "microseconds", e->spent[SLOW_##symbol], text);
#include "server/core/tbl/slow_places.h"
#undef SLOW_PLACE
	STAT_TEXT(node, TEXT, "", node_text(e), "the node that the request waited for");
}

/* ---------------------------------------------------------------- `stats slow` */

/* Entries in one piece. */
#define PIECE 16u

struct slow_cursor {
	struct stats_cursor base;
	const struct server *server;
	uint32_t next, count;
	struct slow_entry entries[];
};

static void
tell_counts(struct stats_sink *sink, const struct server *server)
{
	const struct stats_label *label = NULL;
	struct counters sum;

	counters_sum(server, &sum);
	STAT(slow_requests, COUNTER, "requests", sum.slow_requests,
	    "requests that took longer than --slow-threshold");
	STAT(slow_waits, COUNTER, "requests", sum.slow_waits,
	    "requests that were slow only because they queued behind other requests");
}

static enum report_result
slow_more(struct stats_cursor *cursor, struct stats_sink *sink)
{
	struct slow_cursor *slow = (struct slow_cursor *)cursor;
	bool with_keys = load_relaxed(&slow->server->settings->dump_enabled);

	ASSERT(slow->next <= slow->count);
	if (slow->next == 0)
		tell_counts(sink, slow->server);
	for (unsigned i = 0; i < PIECE && slow->next < slow->count; i++) {
		tell_entry(sink, slow->next + 1, &slow->entries[slow->next], with_keys);
		slow->next++;
	}
	return slow->next < slow->count ? REPORT_MORE : REPORT_DONE;
}

struct stats_cursor *
stats_slow(struct conn *c)
{
	const struct server *server = c->worker->server;
	uint32_t length = load_relaxed(&server->settings->slow_length);
	struct slow_cursor *slow = malloc(sizeof(*slow) + length * sizeof(slow->entries[0]));

	if (slow == NULL)
		return NULL;
	*slow = (struct slow_cursor){.base = {slow_more, stats_cursor_free}, .server = server};
	slow->count = slow_log_read(server->slow, slow->entries, length);
	return &slow->base;
}

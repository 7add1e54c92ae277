/* server/resp/admin/slowlog.c: SLOWLOG and LATENCY. All but LATENCY HISTOGRAM show the slow log
 * (server/core/slow.h). */
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "base/key_name.h"
#include "server/command/authorize.h"
#include "server/core/slow.h"
#include "server/resp/admin/tools.h"
#include "server/resp/impl.h"
#include "server/resp/tally.h"
#include "server/settings/settings.h"
#include "server/stats/slow.h"

#define DEFAULT_COUNT 10
#define MICROSECONDS  1000000u
#define EVENT         "command"

/* As in Redis, an entry has at most so many words of so many bytes, and says what is left out. */
#define WORDS_MAX  32u
#define WORD_MAX   128u
#define REMARK_MAX 40u

/* A copy of the log, the newest entry first. */
struct entries {
	uint32_t count;
	struct slow_entry list[];
};

/* Replies and returns NULL if memory is out. Clients add up the logs of all ports, so that of the
 * replica port is empty. */
static struct entries *
entries_new(struct conn *c)
{
	const struct server *server = c->worker->server;
	const uint32_t length = load_relaxed(&server->settings->slow_length);
	struct entries *e = malloc(sizeof(*e) + length * sizeof(e->list[0]));

	if (e == NULL)
		resp_memory_error(c);
	else if (c->session->port == PORT_REPLICA)
		e->count = 0;
	else
		e->count = slow_log_read(server->slow, e->list, length);
	return e;
}

static uint64_t
duration_of(const struct slow_entry *e)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < SLOW_PLACES; i++)
		sum += e->spent[i];
	return sum;
}

/* ---------------------------------------------------------------- --slow-arguments */

/* Writes a word of an entry at P: SHOWN, and a remark if LEFT_OUT is not 0. Returns its end. */
static char *
write_word(char *p, struct slice shown, size_t left_out, const char *unit)
{
	char *end = mempcpy(p + 1, shown.ptr, shown.len);

	static_assert(WORD_MAX + REMARK_MAX <= UINT8_MAX, "a byte has the length");
	if (left_out > 0)
		end += snprintf(end, REMARK_MAX, "... (%zu more %s)", left_out, unit);
	*p = (char)(end - p - 1);
	return end;
}

static void
quote_words(struct resp_reader reader, uint32_t count, struct slow_entry *e)
{
	/* Behind it is room for the remarks on a word and on the words that follow. */
	const char *limit = e->words + sizeof(e->words) - (size_t)2 * (1 + REMARK_MAX);
	const uint32_t most = count <= WORDS_MAX ? count : WORDS_MAX - 1;
	char *p = e->words;
	uint32_t i;

	for (i = 0; i < most && p < limit; i++) {
		const struct slice word = resp_read(&reader);
		const size_t shown = MIN(word.len, MIN(WORD_MAX, (size_t)(limit - p)));

		p = write_word(p, slice_of(word.ptr, shown), word.len - shown, "bytes");
	}
	if (i < count)
		p = write_word(p, SLICE_LITERAL(""), count - i, "arguments");
	ASSERT(p <= e->words + sizeof(e->words));
	e->word_count = (uint8_t)(i + (i < count));
}

/* Not inlined, because of its large stack frame. */
static __attribute__((noinline)) void
quote_inline(const struct resp_request *request, struct slow_entry *e)
{
	char text[RESP_INLINE_MAX];

	quote_words(resp_reader_of(request->bytes, text), request->argc, e);
}

/* An unknown command may be a mistyped AUTH, and CONFIG SET may try to set a password. */
void
resp_quote_command(const struct command *cmd, struct slow_entry *e)
{
	if (cmd->op < RESP_OP_FIRST || cmd->op == OP_RESP_CONFIG_SET ||
	    (resp_row(cmd->op)->flags & RESP_SECRET))
		e->word_count = 0;
	else if (resp_is_inline(cmd->resp.bytes))
		quote_inline(&cmd->resp, e);
	else
		quote_words(resp_reader_of(cmd->resp.bytes, NULL), cmd->resp.argc, e);
}

void
resp_quote_client(const struct conn *c, struct slow_entry *e)
{
	if (c->session != NULL && c->session->name != NULL)
		(void)snprintf(e->client_name, sizeof(e->client_name), "%.*s", (int)SLOW_NAME_MAX,
		    c->session->name);
}

/* ---------------------------------------------------------------- SLOWLOG */

/* The log has the two ends of a long name, and "..." stands for the rest. */
static void
reply_key(struct conn *c, const struct slow_entry *e)
{
	const size_t half = SLOW_KEY_MAX / 2;
	const bool is_cut = e->key_len > SLOW_KEY_MAX;
	const struct slice head = key_name_parse(slice_of(e->key, is_cut ? half : e->key_len)).head;
	char text[SLOW_KEY_MAX + 3], *p = slice_copy_short(text, head);

	if (is_cut) {
		p = slice_copy_short(p, SLICE_LITERAL("..."));
		p = slice_copy_short(p, slice_of(e->key + half, half));
	}
	resp_bulk(c, slice_of(text, (size_t)(p - text)));
}

/* Among quoted commands, one whose spelling is lost is in upper case, as clients send it. */
static void
reply_name(struct conn *c, const struct slow_entry *e, struct slice name)
{
	char upper[WORD_MAX];

	if (c->worker->server->settings->slow_arguments && e->op >= RESP_OP_FIRST) {
		ASSERT(name.len <= sizeof(upper));
		for (size_t i = 0; i < name.len; i++)
			upper[i] = (char)toupper((unsigned char)name.ptr[i]);
		name.ptr = upper;
	}
	resp_bulk(c, name);
}

static void
reply_words(struct conn *c, const struct slow_entry *e)
{
	const char *p = e->words;

	resp_array(c, e->word_count);
	for (unsigned i = 0; i < e->word_count; i++, p += 1 + (uint8_t)*p)
		resp_bulk(c, slice_of(p + 1, (uint8_t)*p));
}

static void
reply_name_and_key(struct conn *c, const struct slow_entry *e, bool with_key)
{
	struct slice second = slice_of_string(slow_command_name(e));
	const struct slice first = slice_take_until(&second, '|');

	resp_array(c, 1u + (second.len > 0) + with_key);
	reply_name(c, e, first);
	if (second.len > 0)
		reply_name(c, e, second);
	if (with_key)
		reply_key(c, e);
}

static void
reply_entry(struct conn *c, const struct slow_entry *e)
{
	const bool shows_keys = load_relaxed(&c->worker->server->settings->dump_enabled);
	char address[ENDPOINT_TEXT_MAX];

	resp_array(c, 6);
	resp_integer(c, (int64_t)e->id);
	resp_integer(c, (int64_t)(e->ended / MICROSECONDS));
	resp_integer(c, (int64_t)duration_of(e));
	if (shows_keys && e->word_count > 0 && resp_has_permission(c, USER_READ))
		reply_words(c, e);
	else
		reply_name_and_key(c, e, shows_keys && e->keys > 0);
	resp_bulk_string(c, resp_address(&e->client, address));
	resp_bulk_string(c, e->client_name);
}

void
resp_exec_slowlog_get(const struct resp_call *call)
{
	struct conn *c = call->conn;
	int64_t count = DEFAULT_COUNT;
	struct entries *e;

	if (call->argc > 3) {
		resp_subcommand_error(call);
	} else if (call->argc == 3 && (!resp_parse_integer(call->argv[2], &count) || count < -1)) {
		resp_error(c, "ERR count should be greater than or equal to -1");
	} else if ((e = entries_new(c)) != NULL) {
		count = count >= 0 && count < e->count ? count : e->count;
		resp_array(c, (size_t)count);
		for (int64_t i = 0; i < count; i++)
			reply_entry(c, &e->list[i]);
		free(e);
	}
}

void
resp_exec_slowlog_len(const struct resp_call *call)
{
	struct entries *e = entries_new(call->conn);

	if (e != NULL)
		resp_integer(call->conn, e->count);
	free(e);
}

void
resp_exec_slowlog_reset(const struct resp_call *call)
{
	slow_log_reset(call->conn->worker->server->slow);
	resp_ok(call->conn);
}

/* ---------------------------------------------------------------- LATENCY */

/* Like entries_new, with only the slowest entry of each second since LATENCY RESET, if it has reached --latency-threshold. */
static struct entries *
spikes_new(struct conn *c)
{
	const uint64_t since = load_relaxed(&c->worker->server->resp->latency_since);
	const uint32_t threshold = load_relaxed(&c->worker->server->settings->latency_threshold);
	struct entries *e = entries_new(c);
	uint32_t n = 0;

	if (e == NULL)
		return NULL;
	for (uint32_t i = 0; i < e->count && e->list[i].ended > since; i++) {
		if (threshold == 0 || duration_of(&e->list[i]) / 1000 < threshold)
			continue;
		if (n == 0 ||
		    e->list[i].ended / MICROSECONDS != e->list[n - 1].ended / MICROSECONDS)
			e->list[n++] = e->list[i];
		else if (duration_of(&e->list[i]) > duration_of(&e->list[n - 1]))
			e->list[n - 1] = e->list[i];
	}
	e->count = n;
	return e;
}

static uint64_t
longest_of(const struct entries *e)
{
	uint64_t longest = 0;

	for (uint32_t i = 0; i < e->count; i++)
		if (duration_of(&e->list[i]) > longest)
			longest = duration_of(&e->list[i]);
	return longest;
}

static void
reply_spike(struct conn *c, const struct slow_entry *e)
{
	resp_integer(c, (int64_t)(e->ended / MICROSECONDS));
	resp_integer(c, (int64_t)(duration_of(e) / 1000));
}

void
resp_exec_latency_latest(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct entries *e = spikes_new(c);

	if (e == NULL)
		return;
	resp_array(c, e->count > 0);
	if (e->count > 0) {
		resp_array(c, 4);
		resp_bulk_string(c, EVENT);
		reply_spike(c, &e->list[0]);
		resp_integer(c, (int64_t)(longest_of(e) / 1000));
	}
	free(e);
}

void
resp_exec_latency_history(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct entries *e = spikes_new(c);
	uint32_t n;

	if (e == NULL)
		return;
	n = slice_is(call->argv[2], EVENT) ? e->count : 0;
	resp_array(c, n);
	while (n > 0) {
		resp_array(c, 2);
		reply_spike(c, &e->list[--n]);
	}
	free(e);
}

void
resp_exec_latency_reset(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct entries *e = spikes_new(c);
	bool is_named = call->argc == 2;

	if (e == NULL)
		return;
	for (uint32_t i = 2; i < call->argc; i++)
		is_named |= resp_word_is(call->argv[i], EVENT);
	if (is_named)
		store_relaxed(
		    &c->worker->server->resp->latency_since, clock_read_ns(CLOCK_REALTIME) / 1000);
	resp_integer(c, is_named && e->count > 0);
	free(e);
}

static void
describe_spikes(struct buffer *text, const struct entries *e)
{
	static const char *const places[] = {
#define SLOW_PLACE(symbol, name, text) text,
#include "server/core/tbl/slow_places.h"
#undef SLOW_PLACE
	};

	buffer_printf(text, "Latency spikes: %" PRIu32 ", the longest of %" PRIu64 " ms.\n",
	    e->count, longest_of(e) / 1000);
	for (unsigned place = 0; place < SLOW_PLACES; place++) {
		uint64_t sum = 0;

		for (uint32_t i = 0; i < e->count; i++)
			sum += e->list[i].spent[place];
		if (sum >= 1000)
			buffer_printf(text, "%" PRIu64 " ms: %s\n", sum / 1000, places[place]);
	}
}

void
resp_exec_latency_doctor(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct entries *e = spikes_new(c);
	struct buffer text = {0};

	if (e == NULL)
		return;
	if (e->count > 0)
		describe_spikes(&text, e);
	else if (load_relaxed(&c->worker->server->settings->slow_threshold) == 0)
		buffer_printf(&text, "The slow log is off. Set --slow-threshold to turn it on.\n");
	else if (load_relaxed(&c->worker->server->settings->latency_threshold) == 0)
		buffer_printf(&text,
		    "Latency monitoring is off. Turn it on with CONFIG SET latency-monitor-threshold <milliseconds>.\n");
	else
		buffer_printf(&text, "No request has taken longer than --slow-threshold.\n");
	resp_reply_text(c, &text);
	free(e);
}

/* ---------------------------------------------------------------- LATENCY HISTOGRAM */

/* Whether CALL asks for the command OP: by its name, by its container's name, or by none. */
static bool
asks_for(const struct resp_call *call, unsigned op)
{
	const char *name = resp_row(op)->name;
	const size_t container = strcspn(name, "|");

	for (uint32_t i = 2; i < call->argc; i++) {
		const struct slice word = call->argv[i];

		if (resp_word_is(word, name) ||
		    (word.len == container && strncasecmp(word.ptr, name, container) == 0))
			return true;
	}
	return call->argc == 2;
}

/* The least power of two, in microseconds, that no call in BUCKET has reached. */
static uint64_t
bound_of(const struct server *server, unsigned bucket)
{
	const uint64_t microseconds =
	    latency_microseconds(server->latency, UINT64_C(1) << (bucket + RESP_FIRST_BUCKET_BITS));
	uint64_t bound = 1;

	while (bound <= microseconds)
		bound *= 2;
	return bound;
}

/* Redis lists the bounds at which the sum of the calls grows. */
static void
reply_histogram(struct conn *c, const struct resp_command_tally *tally)
{
	uint64_t bounds[RESP_BUCKETS], sums[RESP_BUCKETS], calls = 0;
	unsigned n = 0;

	for (unsigned bucket = 0; bucket < RESP_BUCKETS; bucket++) {
		uint64_t bound;

		if (tally->histogram[bucket] == 0)
			continue;
		bound = bound_of(c->worker->server, bucket);
		if (n == 0 || bound > bounds[n - 1])
			bounds[n++] = bound;
		sums[n - 1] = calls += tally->histogram[bucket];
	}
	resp_map(c, 2);
	resp_bulk_string(c, "calls");
	resp_integer(c, (int64_t)calls);
	resp_bulk_string(c, "histogram_usec");
	resp_map(c, n);
	for (unsigned i = 0; i < n; i++) {
		resp_integer(c, (int64_t)bounds[i]);
		resp_integer(c, (int64_t)sums[i]);
	}
}

void
resp_exec_latency_histogram(const struct resp_call *call)
{
	struct conn *c = call->conn;
	uint16_t shown[RESP_OP_END - RESP_OP_FIRST];
	struct resp_tally sum;
	size_t n = 0;

	if (!resp_has_few_arguments(call))
		return;
	resp_tally_sum(c->worker->server, &sum);
	for (unsigned op = RESP_OP_FIRST; op < RESP_OP_END; op++)
		if (sum.commands[op - OP_RESP_INVALID].calls > 0 && resp_is_public(op) &&
		    asks_for(call, op))
			shown[n++] = (uint16_t)op;
	resp_map(c, n);
	for (size_t i = 0; i < n; i++) {
		resp_bulk_string(c, resp_row(shown[i])->name);
		reply_histogram(c, &sum.commands[shown[i] - OP_RESP_INVALID]);
	}
}

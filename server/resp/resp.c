/* server/resp/resp.c: the Redis protocol's table of functions, and the life of the front end. */
#include "server/resp/resp.h"

#include <stdlib.h>

#include "base/key_name.h"
#include "base/log.h"
#include "cluster/frame.h"
#include "cluster/key_encode.h"
#include "proto/escape.h"
#include "proto/resp/plain.h"
#include "proto/resp/write.h"
#include "server/command/await.h"
#include "server/command/gate.h"
#include "server/command/outcome.h"
#include "server/core/input_budget.h"
#include "server/core/logins.h"
#include "server/resp/admin/admin.h"
#include "server/resp/admin/inspect.h"
#include "server/resp/admin/tools.h"
#include "server/resp/announce.h"
#include "server/resp/blocking.h"
#include "server/resp/dump/dumps.h"
#include "server/resp/function/function.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/plan/ahead.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/receipt.h"
#include "server/resp/plan/several.h"
#include "server/resp/program/frame.h"
#include "server/resp/pubsub.h"
#include "server/resp/script/cache.h"
#include "server/resp/sentinel/sentinel.h"
#include "server/resp/short_multi/short.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/resp/slots/map.h"
#include "server/resp/tally.h"
#include "server/resp/tracking.h"
#include "server/resp/types/expiring/reaper.h"
#include "server/resp/types/object/object.h"
#include "server/settings/settings.h"
#include "server/txn/wake/wake.h"
#include "slab/headroom/memory_ceiling.h"

/* Progress is kept only for a command that is too long to leave its connection's own buffer. */
#define PROGRESS_MIN WORKER_RECEIVE

/* ---------------------------------------------------------------- requests */

/* Sets cmd->key to the store's name for KEY. A key that is too long is refused before it is used. */
static void
name_key(const struct conn *c, struct command *cmd, struct slice key)
{
	key.len = key.len < KEY_BYTES_MAX ? key.len : KEY_BYTES_MAX;
	cmd->key = key_encode(cmd->resp.key_bytes, resp_db(c), key);
}

/* The batch loop hashes a key for each row with CMD_KEY, so the empty key stands in for none. */
static struct slice
first_key(struct command *cmd, char *text)
{
	struct resp_reader reader = resp_reader_of(cmd->resp.bytes, text);
	const struct resp_row *row = resp_row(cmd->op);
	struct resp_keys keys = {row->first, 1, 0};

	if (resp_row_is_movable(row))
		keys = resp_movable_keys(row, reader, cmd->resp.argc);
	cmd->resp.keyless = keys.count == 0;
	if (cmd->resp.keyless)
		return SLICE_LITERAL("");
	for (uint32_t i = 0; i < keys.first; i++)
		(void)resp_read(&reader);
	return resp_read(&reader);
}

/* Not inlined, because of its large stack frame. */
static __attribute__((noinline)) void
name_inline_key(const struct conn *c, struct command *cmd)
{
	char text[RESP_INLINE_MAX];

	name_key(c, cmd, first_key(cmd, text));
	cmd->key.ptr = memmove(cmd->resp.key_bytes, cmd->key.ptr, cmd->key.len);
}

/* Returns the progress of the command that WINDOW begins with, or NULL if none is kept. */
static struct resp_progress *
progress_of(const struct conn *c, struct slice window)
{
	if (likely(window.len <= PROGRESS_MIN) || c->in.data == NULL ||
	    window.ptr != c->in.data + c->in.at)
		return NULL;
	return &c->session->progress;
}

/* On the other ports, CLUSTER is one command whatever follows it. On those of Redis Cluster, a
 * subcommand without a row is also left to the executor of CLUSTER. */
static void
identify_for_port(const struct conn *c, struct command *cmd)
{
	const unsigned named = cmd->resp.named;

	if (named == RESP_OP_NONE || named == OP_RESP_ASKING)
		return;
	if (resp_row(named)->group == RESP_GROUP_CLUSTER && !resp_is_cluster_client(c)) {
		cmd->resp.named = OP_RESP_CLUSTER;
		cmd->op = OP_RESP_INVALID;
	}
	if (cmd->resp.named == OP_RESP_CLUSTER && cmd->resp.argc > 1)
		cmd->op = OP_RESP_CLUSTER;
}

/* CMD has a ROW with CMD_KEY. */
static ALWAYS_INLINE void
name_first_key(const struct conn *c, struct command *cmd, const struct resp_row *row)
{
	if (likely(row->first < cmd->resp.kept) &&
	    (likely(!resp_row_is_movable(row)) ||
		(row->last == RESP_NUMKEYS &&
		    resp_row_keys(row, cmd->resp.words, cmd->resp.argc).count > 0)))
		name_key(c, cmd, cmd->resp.words[row->first]);
	else if (resp_is_inline(cmd->resp.bytes))
		name_inline_key(c, cmd);
	else
		name_key(c, cmd, first_key(cmd, NULL));
}

bool
resp_take_own_command(struct conn *c, struct command *cmd)
{
	if (cmd->resp.bytes.len > conn_command_max(c) || cmd->resp.argc > RESP_ARGUMENTS_MAX)
		return false;
	resp_identify(cmd);
	cmd->resp.is_last = true;
	cmd->resp.queued = cmd->resp.prefetched = cmd->resp.keyless = false;
	if (resp_row(cmd->op)->flags & CMD_KEY)
		name_first_key(c, cmd, resp_row(cmd->op));
	else
		identify_for_port(c, cmd);
	return true;
}

static enum parse_result
parse(struct conn *c, struct slice window, struct command *cmd, struct parse_error *error)
{
	const struct resp_limits limits = {conn_command_max(c), conn_is_stranger(c)};
	const struct resp_row *row;
	enum parse_result result;

	if (unlikely(resp_session_of(c) == NULL)) {
		cmd->used = window.len;
		*error = (struct parse_error){.close = true};
		return PARSE_ERROR;
	}
	result = resp_parse(window, &limits, progress_of(c, window), cmd, error);
	cmd->resp.queued = c->session->divert != NULL;
	cmd->resp.is_last = cmd->used == window.len;
	cmd->resp.prefetched = cmd->resp.keyless = false;
	row = resp_row(cmd->op);
	if (result != PARSE_COMMAND)
		return result == PARSE_MORE ? resp_check_size(c, window, cmd, error) : result;
	if (!(row->flags & CMD_KEY)) {
		if (unlikely(c->session->dropped > 0) && resp_is_inline(window))
			return resp_drop_argument(c, cmd, error);
		identify_for_port(c, cmd);
		return result;
	}
	name_first_key(c, cmd, row);
	return result;
}

static bool
parse_head(const struct conn *c, struct slice head, struct command *cmd)
{
	struct slice key;
	unsigned op;

	if (!resp_parse_head(head, &op, &key))
		return false;
	cmd->op = (uint16_t)op;
	cmd->resp.keyless = false;
	name_key(c, cmd, key);
	return true;
}

/* ---------------------------------------------------------------- long commands */

/* The client may never send the rest, so the connection ends. */
static void
give_up(struct conn *c)
{
	const char *error =
	    "OOM the request has arrived too slowly, and other clients are waiting for memory";

	resp_error(c, "%s", error);
	input_budget_note_refusal(c, slice_of_string(error));
	conn_give_up(c);
}

/* The network is faster than the evictions that make room in a container. resp_check_size ends a
 * wait that is too long. */
static void
await_room(struct conn *c)
{
	uint32_t *since = &c->session->cramped_since;

	if (input_budget_room(c, c->session->footprint) != INPUT_ROOM_SOON) {
		*since = 0;
		return;
	}
	*since = *since != 0 ? *since : c->worker->now;
	await_disk(c, NULL);
}

/* The budget is asked whenever the command has grown by a quarter. The length of a command is not
 * known before its end, so its grant is for at least INPUT_MAX. While writes wait for the disk, each
 * connection would otherwise come to hold a whole value. */
static size_t
incomplete(struct conn *c, size_t held, size_t need)
{
	const size_t next = held + held / 4 + WORKER_RECEIVE;
	struct upload *u = &c->session->upload;
	bool is_tight;

	if (c->inner)
		return need;
	is_tight = !input_budget_fit_container(c, c->session->footprint);
	if (need > held + OUTQ_BLOCK && u->state != UPLOAD_GRANTED && !conn_full(c) &&
	    gate_is_crowded(c->worker)) {
		resp_upload_end(c);
		await_delay(c, NULL);
	} else if (held > POOL_LARGEST || u->state != UPLOAD_FREE || is_tight) {
		u->conn = c;
		u->give_up = give_up;
		(void)uploads_take_turn(c, u, need > INPUT_MAX ? need : INPUT_MAX, need - held,
		    input_budget_has_room(c->worker->server) && !is_tight);
	}
	if (is_tight && !c->paused && !conn_full(c))
		await_room(c);
	return need > POOL_LARGEST && need > next ? next : need;
}

/* conn_handler.release of CONN_COMMANDS, for connections of all protocols. */
static void
release_commands(struct conn *c)
{
	if (c->session != NULL)
		resp_upload_end(c);
}

/* ---------------------------------------------------------------- replies */

/* The code of an outage on the cluster port, or NULL for that of the client port. Clients repeat a
 * command after CLUSTERDOWN and TRYAGAIN, so both are only for commands that have changed nothing,
 * or may run twice. CLUSTERDOWN also makes them ask another node for the map. */
static const char *
cluster_code_of(enum outcome_kind kind, bool only_reads)
{
	switch (kind) {
	case OUTCOME_NO_QUORUM:
	case OUTCOME_NO_NODE:
	case OUTCOME_PEER_DOWN:
	case OUTCOME_PEER_CROWDED:
	case OUTCOME_PEER_CUT:
	case OUTCOME_PEER_CHANGING:
	case OUTCOME_PEER_UNSETTLED:
		return "-CLUSTERDOWN ";
	case OUTCOME_KEY_MOVED:
	case OUTCOME_KEY_LOCKED:
	case OUTCOME_LOCKS_EXPIRED:
	case OUTCOME_PEER_REFUSED:
		return "-TRYAGAIN ";
	case OUTCOME_PEER_SILENT:
		return only_reads ? "-CLUSTERDOWN " : NULL;
	default: /* a write may be known to be applied, or a retry would undo a later one */
		return only_reads ? "-TRYAGAIN " : "-ERR ";
	}
}

/* Clients act on an error's first word, so it is Redis' word if Redis has one. A transaction has no
 * op in TO, and counts as a read: it ends with an outage only if it has changed nothing. */
static const char *
code_of(const struct outcome *outcome, const struct reply_to *to)
{
	const struct conn *c = outcome->client;
	const bool is_slotted = c != NULL && c->session != NULL && resp_is_cluster_client(c);
	const bool only_reads = !(command_infos[to->op].flags & CMD_WRITE);
	const char *code;

	switch (outcome->kind) {
	case OUTCOME_NOT_PERMITTED:
		return "-NOPERM ";
	case OUTCOME_NO_MEMORY:
		return "-OOM ";
	case OUTCOME_UNGROUPED:
		return is_slotted ? "-ERR " : "-CROSSSLOT ";
	case OUTCOME_TOO_FEW_REPLICAS:
		return "-NOREPLICAS ";
	case OUTCOME_DISK_BEHIND:
	case OUTCOME_DISK_FULL:
	case OUTCOME_DISK_FAILED:
		return "-MISCONF ";
	default:
		break;
	}
	if (c == NULL || !outcome_is_outage(outcome->kind))
		return "-ERR ";
	if (is_slotted && (code = cluster_code_of(outcome->kind, only_reads)) != NULL)
		return code;
	return c->worker->server->settings->retryable_errors ? "-LOADING " : "-ERR ";
}

/* Redis' own LOADING means that nothing was executed, so the text must say if that is not certain. */
static bool
needs_caveat(const char *code, const struct outcome *outcome, const struct reply_to *to)
{
	return strcmp(code, "-LOADING ") == 0 && (command_infos[to->op].flags & CMD_WRITE) &&
	    (outcome->kind == OUTCOME_PEER_SILENT || outcome->kind == OUTCOME_PEER_WRONG ||
		outcome->kind == OUTCOME_PEER_MEMORY);
}

static char *
write_outcome(char *p, const struct reply_to *to, const struct outcome *outcome)
{
	char text[OUTCOME_TEXT_MAX];
	const char *code;

	if (outcome->kind == OUTCOME_OK)
		return resp_write_raw(p, RESP_OK);
	if (outcome->kind == OUTCOME_REPLICAS)
		return resp_write_integer(p, outcome->replicas);
	if (outcome->kind == OUTCOME_NO_MEMORY && to->op >= RESP_OP_FIRST && resp_adds_data(to->op))
		return resp_write_raw(p, SLICE_LITERAL("-" ITEM_NO_MEMORY "\r\n"));
	if (outcome->client != NULL && outcome_is_outage(outcome->kind))
		sentinel_note_outage(outcome->client);
	code = code_of(outcome, to);
	p = resp_write_text(stpcpy(p, code), outcome_text(outcome, text));
	if (needs_caveat(code, outcome, to))
		p = resp_write_raw(p, SLICE_LITERAL("; the write may have been executed"));
	return resp_write_raw(p, SLICE_LITERAL("\r\n"));
}

/* ---------------------------------------------------------------- the log of -vv */

/* Shows the command and its first key, but no value and no password. */
static void
log_request(const struct conn *c, const struct command *cmd, struct slice bytes UNUSED)
{
	char key[ESCAPED_MAX(STORE_KEY_MAX)];
	const int len = (int)(escape_key(key, cmd->key) - key);

	log_debug("<%d %s%s%.*s", c->fd, command_infos[cmd->op].name, len > 0 ? " " : "", len, key);
}

/* Shows the type of the reply only: an error may quote a password. */
static void
log_reply(const struct conn *c, struct slice bytes)
{
	log_debug(">%d (%s)", c->fd, bytes.ptr[0] == '-' ? "error" : "reply");
}

static void
log_invalid(const struct conn *c, struct slice bytes UNUSED, const struct parse_error *error)
{
	const int len = error->reply.len > 2 ? (int)error->reply.len - 2 : 0;

	log_debug("<%d invalid request %.*s", c->fd, len, len > 0 ? error->reply.ptr : "");
}

/* ---------------------------------------------------------------- life */

/* The first argument of a command with fewer than nine, as its name in database 0. */
static struct slice
guess_key(struct slice command)
{
	const char *end = command.ptr + command.len, *at;
	struct slice word;

	if (command.len < RESP_PLAIN_MIN ||
	    (at = resp_plain_bulk(command.ptr + 4, end, &word)) == NULL ||
	    resp_plain_bulk(at, end, &word) == NULL)
		return SLICE_LITERAL("");
	return word;
}

/* Only the null of GET shows that the key is missing. The primary flags the other misses. */
static enum get_result
get_result(unsigned op, struct slice reply)
{
	if (command_rows[op].latency % LATENCY_KINDS != LATENCY_GET_HIT ||
	    slice_has_prefix(reply, "-"))
		return GET_RESULT_NONE;
	if (op == OP_RESP_GET && (slice_has_prefix(reply, "_") || slice_has_prefix(reply, "$-")))
		return GET_RESULT_MISS;
	return GET_RESULT_HIT;
}

static void
woken(struct worker *w)
{
	wake_serve(w);
	tracking_serve(w);
	reaper_woken(w);
	receipts_woken(w);
	pause_drain(w);
	dumps_woken(w);
}

static void
worker_fini(struct worker *w)
{
	program_worker_fini(w);
	receipts_worker_fini(w);
	tracking_worker_fini(w);
	reaper_free(w);
}

static void
wake_scripted(struct conn *c)
{
	if (c->session->agent != NULL)
		agent_wake(c->session->agent);
	else
		frame_wake(c);
}

static const struct protocol_ops resp_protocol = {
    .name = "redis",
    .guess_key = guess_key,
    .recognise = resp_recognise,
    .parse = parse,
    .parse_head = parse_head,
    .reject = resp_reject,
    .fast_path = resp_fast_path,
    .plan_keys = resp_plan_keys,
    .get_result = get_result,
    .key_op = OP_RESP_GET,
    .run_key = resp_run_key,
    .incomplete = incomplete,
    .run = resp_run,
    .executors = resp_executors,
    .write_outcome = write_outcome,
    .log_request = log_request,
    .log_invalid = log_invalid,
    .log_reply = log_reply,
    .quote_command = resp_quote_command,
    .quote_client = resp_quote_client,
    .describe_client = resp_describe_client,
    .inspect = resp_inspect,
    .names_of = resp_names_of,
    .may_list_clients = resp_may_list_clients,
    .is_subscribed = resp_is_subscribed,
    .user_changed = resp_check_subscriptions,
    .report_ended = resp_catch_up,
    .run_ahead = ahead_adjust,
    .run_step = resp_run_step,
    .updates_first = resp_updates_first,
    .host = resp_plan_host,
    .answer_transaction = short_answer,
    .wake_scripted = wake_scripted,
    .worker_stops = receipts_worker_stops,
    .worker_fini = worker_fini,
    .check_stall = resp_check_stall,
    .is_paused = resp_is_paused,
    .waits_for_load = resp_waits_for_load,
    .woken = woken,
    .visit_calls = resp_tally_visit,
    .free_session = resp_session_free,
    .latency = LATENCY_RESP,
    .frame_version = FRAME_VERSION_REDIS,
    .keeps_login = true,
};

bool
resp_init(struct server *server)
{
	if ((server->resp = calloc(1, sizeof(*server->resp))) == NULL)
		return false;
	server->resp->tallies = resp_tallies_new(server);
	server->resp->admin = admin_new();
	server->resp->announcements = announcements_new();
	server->resp->slot_maps = slot_maps_new();
	server->resp->scripts = scripts_new();
	server->resp->functions = functions_new();
	server->resp->sentinel = sentinel_new();
	server->resp->receipts = receipts_new(server->settings->threads);
	if (server->resp->tallies == NULL || server->resp->admin == NULL ||
	    server->resp->announcements == NULL || server->resp->slot_maps == NULL ||
	    server->resp->scripts == NULL || server->resp->functions == NULL ||
	    server->resp->sentinel == NULL || server->resp->receipts == NULL ||
	    !tracking_init(server) || !wake_init(server, blocking_is_ready) ||
	    !resp_random_digits(server->resp->run_id, sizeof(server->resp->run_id) - 1)) {
		resp_fini(server);
		return false;
	}
	server->handlers[CONN_REPORT].input = resp_report_step;
	server->protocols[PROTOCOL_RESP] = &resp_protocol;
	server->objects = &resp_object_ops;
	server->handlers[CONN_COMMANDS].release = release_commands;
	return true;
}

void
resp_change_store(struct server *server, uint32_t seconds)
{
	struct conn *c;

	tracking_change_store(server);
	for (uint32_t i = 0; i < server->worker_count; i++)
		TAILQ_FOREACH(c, &server->workers[i]->conns, all)
			if (c->session != NULL)
				c->session->created += seconds;
}

void
resp_fini(struct server *server)
{
	dumps_free(server);
	wake_fini(server);
	if (server->resp == NULL)
		return;
	tracking_fini(server);
	slot_maps_free(&server->resp->slot_maps);
	announcements_free(&server->resp->announcements);
	admin_free(&server->resp->admin);
	receipts_free(&server->resp->receipts);
	sentinel_free(&server->resp->sentinel);
	functions_free(&server->resp->functions);
	scripts_free(&server->resp->scripts);
	free(server->resp->tallies);
	free(server->resp);
	server->resp = NULL;
}

/* server/resp/admin/tools.c: see tools.h; and the small commands about this node. */
#include "server/resp/admin/tools.h"

#include <stdio.h>
#include <sys/random.h>

#include "base/monotonic.h"
#include "server/command/outcome.h"
#include "server/core/clock.h"
#include "server/core/load_gate.h"
#include "server/core/stale_rdb.h"
#include "server/link/cluster.h"
#include "server/replicate/replicate.h"
#include "server/resp/dump/commands.h"
#include "server/settings/settings.h"

#define FEW_ARGUMENTS_BYTES 16384u
#define PASSWORD_BITS       256
#define PASSWORD_BITS_MAX   4096

/* ---------------------------------------------------------------- shared */

bool
resp_has_few_arguments(const struct resp_call *call)
{
	if (call->cmd->resp.bytes.len <= FEW_ARGUMENTS_BYTES)
		return true;
	resp_error(call->conn, "ERR '%s' accepts at most %u bytes of arguments", call->row->name,
	    FEW_ARGUMENTS_BYTES);
	return false;
}

void
resp_reply_text(struct conn *c, struct buffer *text)
{
	if (text->failed)
		resp_memory_error(c);
	else
		resp_verbatim(c, buffer_bytes(text));
	buffer_fini(text);
}

const char *
resp_address(const struct endpoint *endpoint, char text[ENDPOINT_TEXT_MAX])
{
	char host[INET6_ADDRSTRLEN];

	endpoint_host(endpoint, host);
	if (endpoint->transport == ENDPOINT_TCP6)
		(void)snprintf(text, ENDPOINT_TEXT_MAX, "[%s]:%u", host, endpoint->port);
	else
		(void)snprintf(
		    text, ENDPOINT_TEXT_MAX, "%s:%u", host[0] != '\0' ? host : "?", endpoint->port);
	return text;
}

bool
resp_random_digits(char *text, size_t n)
{
	if (getrandom(text, n, 0) != (ssize_t)n)
		return false;
	for (size_t i = 0; i < n; i++)
		text[i] = "0123456789abcdef"[(unsigned char)text[i] % 16];
	return true;
}

bool
resp_can_save(const struct server *server)
{
	return server->settings->data_dir != NULL || dumps_saving(server) != NULL;
}

uint64_t
resp_last_save(const struct server *server)
{
	struct journal_stats journal = {0};

	if (dumps_saving(server) != NULL || load_gate_is_closed(server))
		return load_relaxed(&server->dump_stats.saved_at);
	if (server->journal != NULL)
		journal_stats(server->journal, &journal);
	if (journal.snapshot_time != 0)
		return journal.snapshot_time;
	return (uint64_t)(load_relaxed(&server->clock->wall_zero) + server->clock->begin);
}

const char *
resp_eviction_name(enum store_eviction eviction)
{
	switch (eviction) {
	case STORE_EVICT_S3FIFO:
	case STORE_EVICT_LFU:
		return "allkeys-lfu";
	case STORE_EVICT_LRU:
		return "allkeys-lru";
	case STORE_EVICT_RANDOM:
		return "allkeys-random";
	case STORE_EVICT_NONE:
		return "noeviction";
	default:
		return store_eviction_name(eviction);
	}
}

const char *
resp_eviction_policy(const struct server *server)
{
	return resp_eviction_name(load_relaxed(&server->settings->eviction));
}

/* ---------------------------------------------------------------- this node */

void
resp_exec_no_effect(const struct resp_call *call)
{
	resp_ok(call->conn);
}

void
resp_exec_read_from(const struct resp_call *call)
{
	call->conn->reads_primary = call->cmd->op == OP_RESP_READWRITE;
	resp_ok(call->conn);
}

void
resp_exec_empty_list(const struct resp_call *call)
{
	resp_array(call->conn, 0);
}

void
resp_exec_time(const struct resp_call *call)
{
	const int64_t microseconds = (int64_t)(clock_read_ns(CLOCK_REALTIME) / 1000);

	resp_array(call->conn, 2);
	resp_bulk_integer(call->conn, microseconds / 1000000);
	resp_bulk_integer(call->conn, microseconds % 1000000);
}

void
resp_exec_lolwut(const struct resp_call *call)
{
	struct buffer text = {0};
	int64_t version;

	if (call->argc >= 3 && resp_word_is(call->argv[1], "version") &&
	    !resp_integer_arg(call, 2, &version))
		return;
	buffer_printf(&text, "Ringcache %s, in place of Redis ver. %s\n", PACKAGE_VERSION,
	    resp_reported_version(call->conn));
	resp_reply_text(call->conn, &text);
}

void
resp_exec_lastsave(const struct resp_call *call)
{
	resp_integer(call->conn, (int64_t)resp_last_save(call->conn->worker->server));
}

void
resp_exec_bgsave(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct journal *journal = c->worker->server->journal;

	if (call->cmd->op == OP_RESP_BGSAVE)
		stale_rdb_warn(c->worker->server->stale_rdb, "BGSAVE");
	if (call->argc > 2 || (call->argc == 2 && !resp_word_is(call->argv[1], "schedule"))) {
		resp_syntax_error(c);
	} else if (call->cmd->op == OP_RESP_BGSAVE && dumps_saving(c->worker->server) != NULL) {
		dump_exec_bgsave(c, call->argc == 2);
	} else if (journal == NULL) {
		resp_error(c, "ERR this node saves no snapshots: start it with --data-dir");
	} else {
		journal_snapshot(journal);
		resp_simple(c,
		    call->cmd->op == OP_RESP_BGSAVE
			? "Background saving started"
			: "Background append only file rewriting started");
	}
}

/* ---------------------------------------------------------------- ACL */

void
resp_exec_acl_whoami(const struct resp_call *call)
{
	resp_bulk(call->conn, resp_user_name(call->conn));
}

void
resp_exec_acl_genpass(const struct resp_call *call)
{
	char digits[PASSWORD_BITS_MAX / 4];
	int64_t bits = PASSWORD_BITS;

	if (call->argc > 3) {
		resp_subcommand_error(call);
	} else if (call->argc == 3 && !resp_integer_arg(call, 2, &bits)) {
		return;
	} else if (bits <= 0 || bits > PASSWORD_BITS_MAX) {
		resp_error(call->conn,
		    "ERR ACL GENPASS argument must be the number of bits for the output password, a "
		    "positive number up to %d",
		    PASSWORD_BITS_MAX);
	} else if (!resp_random_digits(digits, (size_t)(bits + 3) / 4)) {
		resp_error(call->conn, "ERR no random numbers are available");
	} else {
		resp_bulk(call->conn, slice_of(digits, (size_t)(bits + 3) / 4));
	}
}

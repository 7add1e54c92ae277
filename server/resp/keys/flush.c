/* server/resp/keys/flush.c: FLUSHDB, FLUSHALL, FLUSH_PREFIX and SWAPDB. */
#include "server/command/flush.h"

#include "server/core/worker.h"
#include "server/resp/admin/tools.h"
#include "server/resp/call.h"
#include "server/resp/dump/commands.h"
#include "server/resp/tracking.h"
#include "slab/flush.h"

static void
flush(const struct resp_call *call, struct flush_request request)
{
	struct worker *w = call->conn->worker;
	const uint64_t before = store_flushed_ever(w->store);
	const uint64_t flushes = load_relaxed(&w->counters.cmd_flush);
	const struct dumps *dumps = dumps_saving(w->server);
	enum flush_result result;

	request.waits = true;
	resp_note_untracked(call->conn);
	result = command_flush(call->conn, command_reply_to(call->cmd), &request);
	/* The store does not report a flush that has nothing to remove, but Redis does. */
	if (result != FLUSH_REFUSED && w->cluster == NULL && store_flushed_ever(w->store) == before)
		tracking_note_flush(w->server);
	if (dumps != NULL && load_relaxed(&w->counters.cmd_flush) != flushes &&
	    dumps_have_save_points(dumps))
		dump_after_flushall(call->conn, result != FLUSH_DONE);
	else if (result == FLUSH_DONE)
		resp_ok(call->conn);
	else if (result == FLUSH_REFUSED)
		resp_error(call->conn, "ERR flushing is disabled on this server (-F)");
}

/* Even ASYNC waits a little, so that DBSIZE is exact after the flush of a small store. */
static void
flush_and_sweep(const struct resp_call *call, struct flush_request request)
{
	const bool async = call->argc == 2 && resp_word_is(call->argv[1], "async");

	request.slices = async ? FLUSH_SLICES_FEW : FLUSH_SLICES_ALL;
	if (call->argc == 1 || async || (call->argc == 2 && resp_word_is(call->argv[1], "sync")))
		flush(call, request);
	else
		resp_syntax_error(call->conn);
}

void
resp_exec_flushdb(const struct resp_call *call)
{
	flush_and_sweep(call,
	    (struct flush_request){
		.by_mark = true, .database = resp_db(call->conn), .prefix = SLICE_LITERAL("")});
}

void
resp_exec_flushall(const struct resp_call *call)
{
	flush_and_sweep(call, (struct flush_request){0});
}

/* An empty prefix is more often an unset variable than a request to flush the database. */
void
resp_exec_flush_prefix(const struct resp_call *call)
{
	const struct slice prefix = call->argv[1];

	if (prefix.len == 0 || prefix.len > STORE_PREFIX_MAX)
		resp_error(
		    call->conn, "ERR the prefix must be 1 to %u bytes long", STORE_PREFIX_MAX);
	else
		flush(call,
		    (struct flush_request){
			.by_mark = true, .database = resp_db(call->conn), .prefix = prefix});
}

void
resp_exec_swapdb(const struct resp_call *call)
{
	resp_error(call->conn, "ERR SWAPDB is not supported: a key's database is part of its name");
}

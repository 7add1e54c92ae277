/* server/resp/admin/memory.c: the subcommands of MEMORY that describe this node. */
#include <inttypes.h>

#include "server/resp/admin/admin.h"
#include "server/resp/admin/derived.h"
#include "server/resp/admin/tools.h"
#include "server/stats/process.h"

static void
reply_count(struct conn *c, const char *name, uint64_t value)
{
	resp_bulk_string(c, name);
	resp_integer(c, (int64_t)value);
}

static void
reply_ratio(struct conn *c, const char *name, uint64_t part, uint64_t whole)
{
	resp_bulk_string(c, name);
	resp_double(c, ratio(part, whole));
}

void
resp_exec_memory_stats(const struct resp_call *call)
{
	struct conn *c = call->conn;
	struct store_stats s;

	store_stats(c->worker->store, &s);
	resp_map(c, 9);
	reply_count(c, "peak.allocated", peak_of(&s));
	reply_count(c, "total.allocated", s.bytes);
	reply_count(c, "overhead.total", s.index_bytes);
	reply_count(c, "keys.count", s.items);
	reply_count(c, "keys.bytes-per-key", s.items > 0 ? s.bytes / s.items : 0);
	reply_count(c, "dataset.bytes", s.bytes);
	reply_ratio(c, "dataset.percentage", 100 * s.bytes, s.bytes + s.index_bytes);
	reply_ratio(c, "peak.percentage", 100 * s.bytes, peak_of(&s));
	reply_ratio(c, "fragmentation", process_resident(), s.bytes);
}

void
resp_exec_memory_doctor(const struct resp_call *call)
{
	struct buffer report = {0};
	struct store_stats s;

	store_stats(call->conn->worker->store, &s);
	buffer_printf(&report,
	    "Items use %.0f%% of this node's memory limit.\n"
	    "Evicted items: %" PRIu64 ". Failed allocations: %" PRIu64 ".\n",
	    100 * ratio(s.bytes, s.memory_limit), s.evictions, s.no_memory);
	if (s.evictions > 0)
		buffer_printf(&report,
		    "The memcached command `stats misses` estimates what more memory would gain.\n");
	resp_reply_text(call->conn, &report);
}

void
resp_exec_memory_malloc_stats(const struct resp_call *call)
{
	struct store_class_stats class;
	struct buffer report = {0};

	buffer_printf(&report, "%5s %10s %8s %12s %12s\n", "class", "chunk_size", "pages",
	    "used_chunks", "free_chunks");
	for (unsigned i = 1; store_class_stats(call->conn->worker->store, i, &class); i++)
		if (class.pages > 0)
			buffer_printf(&report,
			    "%5u %10" PRIu32 " %8" PRIu64 " %12" PRIu64 " %12" PRIu64 "\n", i,
			    class.chunk_size, class.pages, class.used_chunks, class.free_chunks);
	resp_reply_text(call->conn, &report);
}

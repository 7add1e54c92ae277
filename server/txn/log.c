/* server/txn/log.c: the debug log of rare decisions. No line has a key, a value or a script. */
#include "base/log.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "server/txn/impl.h"

static bool
is_logging(void)
{
	return log_get_level() >= LOG_LEVEL_DEBUG;
}

void
txn_log(const struct txn *t, const char *format, ...)
{
	static const char *const roles[] = {
	    [ROLE_CLIENT] = "client",
	    [ROLE_GUEST] = "guest",
	    [ROLE_HOST] = "host",
	    [ROLE_SIDECAR_HOST] = "sidecar's host",
	    [ROLE_DEPUTY] = "deputy",
	};
	char text[LOG_LINE_MAX];
	va_list args;

	if (!is_logging())
		return;
	va_start(args, format);
	(void)vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	log_debug("transaction %" PRIu64 " (worker %" PRIu32 ", %s, %s): %s", t->number,
	    t->worker->id, roles[t->role], phase_name(t->phase), text);
}

void
txn_log_failure(const struct txn *t, const char *decision)
{
	char text[OUTCOME_TEXT_MAX];
	struct slice why;

	if (!is_logging())
		return;
	why = outcome_text(&t->failure.why, text);
	txn_log(t, "%s%s%.*s", decision, why.len > 0 ? ": " : "", (int)why.len, why.ptr);
}

void
txn_log_result(const struct txn *t)
{
	static const char *const results[] = {
	    [TXN_DONE] = "done",
	    [TXN_CONFLICT] = "aborted: a watched key has changed, or its watch was lost",
	    [TXN_REFUSED] = "refused",
	    [TXN_UNCONFIRMED] = "not confirmed",
	    [TXN_INTERRUPTED] = "interrupted, and may have written",
	};

	/* A deputy normally ends by txn_cancel. */
	if (t->role != ROLE_DEPUTY || t->failure.why.kind != OUTCOME_OK)
		txn_log_failure(t, results[t->result]);
}

void
part_log_verdict(const struct part *p)
{
	static const char *const verdicts[] = {
#define VERDICT(symbol, ...) #symbol,
#include "server/txn/tbl/verdicts.h"
#undef VERDICT
	};
	struct slice node;

	if (!is_logging())
		return;
	node = txn_node_name(p->txn->worker, p->node_id);
	txn_log(p->txn, "verdict %s%s%.*s", verdicts[p->verdict], node.len > 0 ? " for node " : "",
	    (int)node.len, node.ptr);
}

void
txn_log_peer(const struct link *l, uint64_t number, const char *decision)
{
	struct slice node;

	if (!is_logging())
		return;
	node = txn_node_name(link_worker(l), link_node_id(l));
	log_debug("transaction %" PRIu64 " of %s%.*s: %s", number,
	    node.len > 0 ? "node " : "a sidecar or former node", (int)node.len, node.ptr, decision);
}

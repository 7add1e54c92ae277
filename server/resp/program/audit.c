/* server/resp/program/audit.c: the lines of --audit-keys for the commands of programs.
 *
 * Until its first write, a transaction may start again, even on another node. Its client then gets
 * nothing of the first attempt. So the lines wait for a write, a refusal, or the end.
 */
#include "auth/audited_keys.h"
#include "base/key_name.h"
#include "server/core/server.h"
#include "server/core/worker.h"
#include "server/resp/program/frame.h"

#define WAITING_BYTES ((size_t)64 << 10)

static void
write_line(const struct program_context *x, uint16_t op, struct slice key)
{
	char from[ENDPOINT_TEXT_MAX];

	endpoint_text(&x->client, from);
	audited_keys_log(x->worker->server->audited,
	    &(struct key_access){x->user.name, from, resp_row(op)->name, key, false});
}

void
program_audit_flush(struct program_context *x)
{
	struct slice lines = buffer_bytes(&x->audited), line;
	uint16_t op;

	while (slice_take_counted(&lines, &line)) {
		memcpy(&op, line.ptr, sizeof(op));
		slice_advance(&line, sizeof(op));
		write_line(x, op, line);
	}
	buffer_clear(&x->audited);
}

void
program_audit_key(struct program_context *x, uint16_t op, struct slice key)
{
	char *line = NULL;

	if (!audited_keys_match(x->worker->server->audited, key_name_parse(key).head))
		return;
	if (!txn_has_written(x->txn) && x->audited.len < WAITING_BYTES)
		line = buffer_extend_counted(&x->audited, sizeof(op) + key.len);
	if (line != NULL) {
		memcpy(mempcpy(line, &op, sizeof(op)), key.ptr, key.len);
		return;
	}
	program_audit_flush(x);
	write_line(x, op, key);
}

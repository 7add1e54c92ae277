/* server/resp/strings/get.c: GET and MGET. */
#include "base/key_name.h"
#include "proto/resp/encode.h"
#include "proto/resp/write.h"
#include "server/core/conn.h"
#include "server/exec/count.h"
#include "server/exec/value.h"
#include "server/push/notify.h"
#include "server/resp/impl.h"
#include "server/resp/item.h"
#include "server/resp/reply.h"

/* The most bytes that one MGET copies into its reply. Large values are pinned, and do not count.
 * This bounds the memory inside a transaction; elsewhere mget.c streams a long reply. */
#define MGET_COPIED_MAX ((size_t)256 << 20)

static bool
reply_long_key(const struct target *t)
{
	struct snapshot s;

	snapshot_read(&s, t, target_access(t));
	s.found &= s.view.type == STORE_STRING;
	if (s.found)
		snapshot_reply(&s, t);
	return s.found;
}

/* To MGET and the statistics, a structure is a miss. As in Redis, it causes no `keymiss`. */
static void
reply_no_string(const struct resp_call *call, const struct target *t)
{
	struct conn *c = t->conn;
	const bool is_mget = call->cmd->op == OP_RESP_MGET || (c->dialect & RESP_DIALECT_ELEMENT);
	const bool needs_type = !is_mget || (notify_flags(c->worker->server) & NOTIFY_CLASS_MISS);
	struct store_view view;
	const bool is_structure = needs_type && item_peek(t, 0, &view) && view.type != STORE_STRING;

	if (is_structure && !is_mget)
		(void)item_reply_wrong_type(c, view.type);
	else
		resp_null(c);
	count_get(c->worker, &t->key, false);
	note_get(c, &t->key, false);
	if (!is_structure)
		notify_miss(c->worker, t->db, t->name);
}

static void
reply_value(const struct resp_call *call, uint32_t i)
{
	struct target t;
	bool hit;

	target_of(&t, call, i);
	if (unlikely(t.tail.len > 0))
		hit = reply_long_key(&t);
	else
		hit = value_read(
		    t.conn, &t.key, STORE_READ_VALUE | target_access(&t), &resp_value_format);
	if (hit)
		item_count_read(&t, true);
	else
		reply_no_string(call, &t);
}

void
resp_exec_get(const struct resp_call *call)
{
	reply_value(call, 0);
}

void
resp_run_key(struct conn *c, struct store_key *key)
{
	const struct slice words[] = {
	    SLICE_LITERAL("GET"), key_name_parse(slice_of(key->data, key->len)).head};
	char bytes[sizeof("*2\r\n$3\r\nGET\r\n$250\r\n\r\n") + KEY_NAME_MAX];
	struct stored_call get;

	write_words(bytes, words, 2);
	if (!stored_call_init(&get, c, slice_of(bytes, words_size(words, 2))))
		return;
	get.key = *key; /* a replica may have hidden its stale item */
	(void)resp_run_here(&get.call);
	resp_call_fini(&get.call);
}

/* Returns how many bytes it has copied. */
static size_t
reply_element(const struct resp_call *call, uint32_t i)
{
	const size_t before = outq_bytes(&call->conn->out);
	size_t added;

	reply_value(call, i);
	added = outq_bytes(&call->conn->out) - before;
	return added <= store_copied_max(call->conn->worker->store) + RESP_HEAD_MAX ? added : 0;
}

void
resp_exec_mget(const struct resp_call *call)
{
	size_t copied = 0;

	resp_array(call->conn, call->argc - 1);
	for (uint32_t i = 0; i < call->argc - 1; i++)
		if (copied < MGET_COPIED_MAX)
			copied += reply_element(call, i);
		else
			resp_error(call->conn, "ERR reply too large");
}

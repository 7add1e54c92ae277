/* server/resp/keys/keys.c: the commands that remove keys or describe them. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "server/core/conn.h"
#include "server/core/worker.h"
#include "server/resp/item.h"
#include "server/resp/reply.h"
#include "server/resp/types/pops.h"
#include "server/stats/frequency.h"
#include "slab/locks/loan.h"
#include "slab/structure.h"

/* Redis reports a string of up to this length as "embstr". */
#define EMBEDDED_MAX 44u

/* With fewer uses, OBJECT FREQ reports the item's own counter, which is exact but ends at 3. */
#define BUSY_USES 8u

void
resp_exec_del(const struct resp_call *call)
{
	int64_t deleted = 0;
	struct target t;

	for (uint32_t i = 0; i < call->argc - 1; i++) {
		target_of(&t, call, i);
		deleted += item_delete(&t, NULL);
	}
	resp_integer(call->conn, deleted);
}

void
resp_exec_getdel(const struct resp_call *call)
{
	struct snapshot last;
	struct target t;
	bool found;

	target_of(&t, call, 0);
	found = item_delete(&t, &last);
	item_count_read(&t, found);
	if (found)
		pop_keep_reply(call->conn);
	snapshot_reply(&last, &t);
}

void
resp_exec_delifeq(const struct resp_call *call)
{
	struct snapshot last;
	struct target t;
	bool deleted;

	target_of(&t, call, 0);
	deleted = item_delete_if(&t, &last, &call->argv[2]);
	snapshot_release(&last, &t);
	if (!item_reply_wrong_type(t.conn, last.view.type))
		resp_integer(t.conn, deleted);
}

static void
reply_present(const struct resp_call *call, unsigned how)
{
	struct store_view view;
	int64_t present = 0;
	struct target t;

	for (uint32_t i = 0; i < call->argc - 1; i++) {
		target_of(&t, call, i);
		present += item_inspect(&t, how, &view);
	}
	resp_integer(call->conn, present);
}

void
resp_exec_exists(const struct resp_call *call)
{
	reply_present(call, 0);
}

void
resp_exec_touch(const struct resp_call *call)
{
	reply_present(call, STORE_READ_COUNT);
}

/* Replies like "hash 70000": no element of the key has more bytes, or with 0, more than a few KiB. */
static __attribute__((noinline)) void
reply_type_and_longest(const struct target *t, const char *type)
{
	struct store_entry entry;
	uint64_t longest = 0;
	char text[64];

	store_enter(t->store, &t->key, &entry);
	if (entry.found && structure_view_is_tree(&entry.view))
		longest =
		    MIN(structure_view_longest(&entry.view), structure_view_bytes(&entry.view));
	store_leave(&entry);
	(void)snprintf(text, sizeof(text), "%s %" PRIu64, type, longest);
	resp_simple(t->conn, text);
}

/* The key browser must know what an element can cost, whichever other commands its user may run. */
void
resp_exec_type(const struct resp_call *call)
{
	struct store_view view;
	struct target t;

	target_of(&t, call, 0);
	if (!item_inspect(&t, 0, &view))
		resp_simple(t.conn, "none");
	else if (unlikely(t.conn->dialect & RESP_DIALECT_BROWSES) && !store_is_lent(&t.key))
		reply_type_and_longest(&t, item_type_name(view.type));
	else
		resp_simple(t.conn, item_type_name(view.type));
}

/* ---------------------------------------------------------------- OBJECT and MEMORY USAGE */

struct object {
	uint32_t idle_seconds;
	uint32_t stored; /* bytes of the value, with the tail of a long key */
	unsigned slab_class, type;
	uint64_t tree_bytes; /* 0 unless it is a tree */
};

/* Does not count as an access. If there is no such key, replies and returns false. */
static bool
describe(const struct resp_call *call, struct object *object)
{
	struct store_entry entry;
	struct target t;

	target_of(&t, call, 0);
	store_enter(t.store, &t.key, &entry);
	if (entry.found)
		*object = (struct object){
		    .idle_seconds = entry.view.age,
		    .stored = entry.view.size,
		    .slab_class = store_view_class(t.store, &entry.view),
		    .type = store_type_family(entry.view.type),
		    .tree_bytes =
			structure_view_is_tree(&entry.view) ? structure_view_bytes(&entry.view) : 0,
		};
	store_leave(&entry);
	if (!entry.found)
		resp_null(t.conn);
	return entry.found;
}

/* Redis' names for the small and the large form of each type. */
static void
reply_structure_encoding(const struct resp_call *call)
{
	static const char *const large[STORE_TYPES] = {[STORE_STRING] = "raw",
	    [STORE_HASH] = "hashtable",
	    [STORE_SET_TYPE] = "hashtable",
	    [STORE_LIST] = "quicklist",
	    [STORE_ZSET] = "skiplist",
	    [STORE_STREAM] = "stream"};
	struct object object;

	if (!describe(call, &object))
		return;
	if (object.tree_bytes > 0 || object.type == STORE_STREAM || object.type == STORE_STRING)
		resp_bulk_string(call->conn, large[object.type]);
	else
		resp_bulk_string(call->conn, "listpack");
}

/* Strings have one encoding. This is what Redis would choose after a SET of the same value. */
void
resp_exec_object_encoding(const struct resp_call *call)
{
	struct snapshot s;
	struct target t;
	int64_t number;

	target_of(&t, call, 0);
	snapshot_read(&s, &t, 0);
	snapshot_release(&s, &t);
	if (!s.found)
		resp_null(t.conn);
	else if (s.view.type != STORE_STRING)
		reply_structure_encoding(call);
	else if (s.view.size > EMBEDDED_MAX)
		resp_bulk_string(t.conn, "raw");
	else if (resp_parse_integer(slice_of(s.copy, s.view.size), &number))
		resp_bulk_string(t.conn, "int");
	else
		resp_bulk_string(t.conn, "embstr");
}

void
resp_exec_object_refcount(const struct resp_call *call)
{
	struct object object;

	if (describe(call, &object))
		resp_integer(call->conn, 1);
}

void
resp_exec_object_idletime(const struct resp_call *call)
{
	struct object object;

	if (describe(call, &object))
		resp_integer(call->conn, object.idle_seconds);
}

/* Like Redis' counter, the result is logarithmic and below 256: it rises by 8 when the uses double. */
static unsigned
sampled_frequency(const struct target *t, unsigned hits)
{
	struct server *server = t->conn->worker->server;
	unsigned doublings = 0;
	uint32_t uses;

	frequencies_update(server);
	uses = frequencies_count(server->frequencies, t->key.hash);
	if (uses < BUSY_USES)
		return hits;
	for (; uses >= 2 * BUSY_USES; uses /= 2)
		doublings++;
	return MAX(hits, doublings * BUSY_USES + uses);
}

void
resp_exec_object_freq(const struct resp_call *call)
{
	struct store_entry entry;
	unsigned hits = 0;
	struct target t;
	bool is_lfu;

	target_of(&t, call, 0);
	store_enter(t.store, &t.key, &entry);
	is_lfu = entry.found && store_view_frequency(t.store, &entry.view, &hits);
	store_leave(&entry);
	if (!entry.found)
		resp_null(t.conn);
	else
		resp_integer(t.conn, is_lfu ? hits : sampled_frequency(&t, hits));
}

/* The size is exact, so SAMPLES is only checked. False after an error reply. */
static bool
check_samples(const struct resp_call *call)
{
	for (uint32_t i = 3; i < call->argc; i += 2) {
		int64_t samples = -1;

		if (resp_word_is(call->argv[i], "samples") && i + 1 < call->argc &&
		    !resp_integer_arg(call, i + 1, &samples))
			return false;
		if (samples < 0) {
			resp_syntax_error(call->conn);
			return false;
		}
	}
	return true;
}

/* The item's chunk. A value that does not fit into it lies in pieces, which come on top. */
void
resp_exec_memory_usage(const struct resp_call *call)
{
	struct store_class_stats class = {0};
	struct object object;

	if (!check_samples(call) || !describe(call, &object))
		return;
	(void)store_class_stats(call->conn->worker->store, object.slab_class, &class);
	if (object.tree_bytes > 0)
		resp_integer(call->conn, (int64_t)object.tree_bytes);
	else
		resp_integer(call->conn,
		    (int64_t) class.chunk_size +
			(object.stored < class.chunk_size ? 0 : object.stored));
}

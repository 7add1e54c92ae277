/* server/resp/types/algebra/store.c: sends a result to the draft at its destination.
 *
 * The members are collected, and sent as the entries of a set or sorted set in their final order. Then
 * the draft needs no search, and takes whole leaves. Members that arrive after COLLECTED_MAX, and all
 * members if a key is on another node, are sent as they come, and the destination finds their places.
 */
#include "proto/resp/number.h"
#include "server/resp/types/algebra/algebra.h"
#include "server/resp/types/transfer.h"
#include "server/txn/budget.h"

/* Bytes. With the sorter and the batches, they hardly count against the budget. */
#define COLLECTED_MAX (TXN_SHARE_FREE / 4)

/* No members that take more bytes when they are collected fit into a packed structure. */
#define PACKED_COLLECTED_MAX ((size_t)2 * STRUCTURE_PACKED_BYTES)

/* Sends and empties PIECE. */
static bool
send_piece(struct algebra *a, struct buffer *piece, struct transfer_put put, algebra_stage *then)
{
	const struct resp_call *call = a->program->call;

	put.type = a->command->type;
	put.event = a->command->event;
	put.entries = buffer_bytes(piece);
	transfer_put(a->program, call->argv[resp_key_index(call, a->destination)], &put);
	piece->len = 0;
	return algebra_await(a, put.is_last ? algebra_reply_count : then);
}

/* ---------------------------------------------------------------- as they come */

static bool
send_members(struct algebra *a, bool is_last)
{
	a->written = a->count;
	return send_piece(a, &a->members,
	    (struct transfer_put){.is_members = true, .is_last = is_last}, a->produce);
}

static bool
end_collecting(struct algebra *a)
{
	a->members.len = 0;
	a->sends_members = true;
	return algebra_go(a, a->produce);
}

/* ---------------------------------------------------------------- in their final order */

static algebra_stage make_entries;

static bool
begin_second_section(struct algebra *a)
{
	return algebra_sort(a, ALGEBRA_BY_SCORE, make_entries);
}

static bool
send_entries(struct algebra *a)
{
	struct transfer_put put = {.is_tree = a->is_tree};

	if (a->written < a->count)
		return send_piece(a, &a->entries, put, make_entries);
	if (a->order == ALGEBRA_BY_HASH && a->command->type == STORE_ZSET)
		return send_piece(a, &a->entries, put, begin_second_section);
	put.is_last = a->is_complete;
	return send_piece(a, &a->entries, put, end_collecting);
}

/* See members.h and zset.h. */
static bool
make_entries(struct algebra *a)
{
	char bytes[ZSET_PREFIX], score[ZSET_VALUE_MAX];

	while (a->written < a->count && a->entries.len < TRANSFER_PIECE) {
		const struct scored m = algebra_take(a);
		struct slice prefix = SLICE_LITERAL(""), value = SLICE_LITERAL("");

		if (a->order == ALGEBRA_BY_HASH)
			prefix = members_prefix(bytes, m.member);
		else if (a->is_tree)
			prefix = zset_prefix(bytes, zset_order(m.score));
		if (a->command->type == STORE_ZSET && prefix.len != ZSET_PREFIX)
			value = zset_value(score, m.score);
		structure_encode_entry(&a->entries, prefix, m.member, value);
	}
	return algebra_go(a, send_entries);
}

static bool
has_only_integers(const struct algebra *a)
{
	int64_t n;

	for (size_t offset = 0; offset < a->members.len;)
		if (!resp_parse_integer(algebra_collected(a, &offset).member, &n))
			return false;
	return true;
}

/* The order of the first entries. By hash, they make a tree. */
static enum algebra_order
first_order(const struct algebra *a)
{
	if (a->members.len > PACKED_COLLECTED_MAX || a->count > STRUCTURE_PACKED_ENTRIES)
		return ALGEBRA_BY_HASH;
	if (a->command->type == STORE_ZSET)
		return a->count <= ZSET_PACKED_MAX ? ALGEBRA_BY_SCORE : ALGEBRA_BY_HASH;
	if (has_only_integers(a))
		return ALGEBRA_BY_NUMBER;
	return a->count <= MEMBERS_PACKED_STRINGS_MAX ? ALGEBRA_AS_ADDED : ALGEBRA_BY_HASH;
}

/* Packed entries make one piece. If they do not fit, the destination lays them out anew. */
static bool
lay_out(struct algebra *a, bool is_complete)
{
	const enum algebra_order order = first_order(a);

	a->is_complete = is_complete;
	a->is_tree = order == ALGEBRA_BY_HASH;
	return algebra_sort(a, order, make_entries);
}

/* ---------------------------------------------------------------- for result.c */

/* The draft begins before any member is read, so that a later flush removes the result too. */
bool
algebra_begin_store(struct algebra *a)
{
	a->sends_members = program_is_spread(a->program);
	return send_piece(a, &a->entries, (struct transfer_put){.is_first = true}, a->produce);
}

bool
algebra_pass_store(struct algebra *a)
{
	if (!a->sends_members && a->members.len >= COLLECTED_MAX)
		return lay_out(a, false);
	if (a->sends_members &&
	    (a->count - a->written >= BATCH_MEMBERS || a->members.len >= TRANSFER_PIECE))
		return send_members(a, false);
	return algebra_go(a, a->produce);
}

bool
algebra_end_store(struct algebra *a)
{
	return a->sends_members ? send_members(a, true) : lay_out(a, true);
}

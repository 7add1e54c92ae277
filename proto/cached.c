/* proto/cached.c: see cached.h. */
#include "proto/cached.h"

#include "base/assert.h"
#include "proto/resp/table.h"

/* The executors of these commands must read only in the ways that see a loan (slab/locks/loan.h).
 * t/near/replies.py compares each with the primary. */
static const bool reads_copies[RESP_OP_END] = {
#define READS(symbol) [OP_##symbol] = true,
#include "proto/tbl/cached_commands.h"
#undef READS
};

enum copy_use
command_copy_use(const struct command *cmd)
{
	/* These need the item's access history or its lock. N does nothing on a hit. */
	const uint64_t needs_item = META_FLAG('h') | META_FLAG('l') | META_FLAG('C') |
	    META_FLAG('E') | META_FLAG('R') | META_FLAG('T');

	ASSERT(cmd->op < RESP_OP_END);
	if (cmd->op == OP_MG || cmd->op == OP_REST_GET)
		return cmd->meta.flags & needs_item ? COPY_USE_NONE : COPY_USE_STRING;
	if (!reads_copies[cmd->op])
		return COPY_USE_NONE;
	return cmd->op >= RESP_OP_FIRST ? COPY_USE_ANY : COPY_USE_STRING;
}

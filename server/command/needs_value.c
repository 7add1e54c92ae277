/* server/command/needs_value.c: see needs_value.h.
 *
 * A new command loads its values until it is listed here, or has TRAIT_SKIPS_VALUE. A wrong entry
 * shows as `unexpected` in `stats flash`, in the tests that run with every string on flash.
 */
#include "server/command/needs_value.h"

#include "proto/meta.h"
#include "proto/resp/table.h"

#define SET_FIRST_OPTION 3u

static bool
set_needs_value(const struct resp_request *set)
{
	if (set->kept < set->argc)
		return true;
	for (unsigned i = SET_FIRST_OPTION; i < set->argc; i++)
		if (resp_word_is(set->words[i], "get") || resp_word_is(set->words[i], "ifeq"))
			return true;
	return false;
}

bool
command_needs_value(const struct command *cmd)
{
	static const bool is_exempt[OP_COUNT] = {
#define EXEMPT(symbol) [OP_##symbol] = true,
	    /* clang-format off */
	    EXEMPT(SET) EXEMPT(ADD) EXEMPT(REPLACE) EXEMPT(CAS) EXEMPT(TOUCH) EXEMPT(DELETE)
	    EXEMPT(MD) EXEMPT(ME) EXEMPT(RESTORE)
	    EXEMPT(BIN_SET) EXEMPT(BIN_ADD) EXEMPT(BIN_REPLACE) EXEMPT(BIN_TOUCH) EXEMPT(BIN_DELETE)
	    EXEMPT(REST_DELETE) EXEMPT(REST_EXISTS)
	/* clang-format on */
#undef EXEMPT
	};

	switch (cmd->op) {
	case OP_MG:
		return cmd->meta.flags & META_FLAG('v');
	case OP_MS:
	case OP_REST_PUT:
		return cmd->meta.mode == 'A' || cmd->meta.mode == 'P';
	case OP_RESP_SET:
		return set_needs_value(&cmd->resp);
	default:
		return cmd->op < OP_COUNT ? !is_exempt[cmd->op]
					  : !resp_has_trait(cmd->op, TRAIT_SKIPS_VALUE);
	}
}

/* proto/resp/synopsis.h: reads the column "arguments" of the command table, for COMMAND DOCS.
 *
 *	key [NX | XX] [EX seconds] <ON | OFF> field value [field value ...]
 *
 * A word in capitals is a token, and any other word names a value. [] encloses an optional part, and
 * <> a required one. "..." repeats the part before it.
 */
#ifndef PROTO_RESP_SYNOPSIS_H
#define PROTO_RESP_SYNOPSIS_H

#include <stdbool.h>

#include "base/slice.h"

/* Further arguments of one list are left out. */
#define SYNOPSIS_MAX 16u

enum synopsis_kind { SYNOPSIS_VALUE, SYNOPSIS_TOKEN, SYNOPSIS_ONE_OF, SYNOPSIS_BLOCK };

struct synopsis_argument {
	enum synopsis_kind kind;
	struct slice name;  /* of a VALUE; of the others, their first word */
	struct slice token; /* of a TOKEN, or before a VALUE; may be empty */
	struct slice inner; /* of a ONE_OF or a BLOCK: see synopsis_children */
	bool optional, multiple;
};

/* Write the arguments of TEXT, or those within PARENT, to OUT. Return how many there are. */
unsigned synopsis_read(struct slice text, struct synopsis_argument out[SYNOPSIS_MAX]);
unsigned synopsis_children(
    const struct synopsis_argument *parent, struct synopsis_argument out[SYNOPSIS_MAX]);

#endif

/* server/resp/types/list/pop.h: the arguments of the commands that pop from one of several lists or
 * sorted sets, or move an element between lists. */
#ifndef SERVER_RESP_TYPES_LIST_POP_H
#define SERVER_RESP_TYPES_LIST_POP_H

#include "server/resp/call.h"

struct pop_args {
	enum store_type type;
	uint32_t sources;        /* the first so many keys */
	bool from_tail, to_tail; /* RIGHT or MAX */
	int64_t count;           /* 0: the command has no COUNT option */
	int64_t timeout_ms;      /* 0 = no limit */
};

/* False after an error reply. */
bool pop_parse(const struct resp_call *call, struct pop_args *args);

#endif

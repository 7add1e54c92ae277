/* proto/resp/take.h: reads a complete RESP2 or RESP3 reply, one element at a time. Any thread. */
#ifndef PROTO_RESP_TAKE_H
#define PROTO_RESP_TAKE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct resp_element {
	char type;         /* its first byte; '_' for every kind of null */
	int64_t number;    /* an integer, or the size of an aggregate, whose elements follow */
	struct slice text; /* a bulk or verbatim string; otherwise the rest of the line */
};

/* Takes the next element off REPLY. False, with a null in *E, at the end or if it is malformed. */
bool resp_take(struct slice *reply, struct resp_element *e);

#endif

/* server/resp/types/attempt.h: between collection.c, which runs one slice of a body, and slices.c. */
#ifndef SERVER_RESP_TYPES_ATTEMPT_H
#define SERVER_RESP_TYPES_ATTEMPT_H

#include "server/resp/item.h"
#include "server/resp/types/collection.h"

/* The effort of one slice: about 200 microseconds. */
#define SLICE_EFFORT 200000u

struct attempt {
	struct collection k;
	struct target target;
	collection_body *body;
	enum store_type type;
	enum notify_change event, then; /* at the start of a slice */
	bool writes;
	size_t size;
	struct buffer notes;
	struct outq_mark start; /* of the reply */
	_Alignas(max_align_t) char state[COLLECTION_STATE_MAX];
};

#endif

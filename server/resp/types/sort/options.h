/* server/resp/types/sort/options.h: the options of SORT. All slices point into its arguments. */
#ifndef SERVER_RESP_TYPES_SORT_OPTIONS_H
#define SERVER_RESP_TYPES_SORT_OPTIONS_H

#include "base/buffer.h"
#include "server/resp/call.h"

/* What BY or GET makes of an element. */
struct sort_pattern {
	enum {
		SORT_ELEMENT, /* "#", or no pattern */
		SORT_NOTHING, /* a pattern without "*" */
		SORT_KEY,     /* the value of the key PREFIX, element, SUFFIX */
	} kind;
	struct slice prefix, suffix;
	struct slice field; /* after "->"; empty if the key is a string */
};

struct sort_options {
	struct sort_pattern by; /* SORT_NOTHING: keep the order */
	struct buffer outputs;  /* struct sort_pattern: those of GET, or "#" */
	int64_t offset, count;  /* of LIMIT, as the client has written them */
	bool is_descending, is_alpha, has_get;
	bool stores; /* the destination is the command's second key */
};

/* Returns an error for the client, or NULL. In both cases the caller frees o->outputs. */
const char *sort_options_parse(struct sort_options *o, const struct resp_call *call);

static inline size_t
sort_get_count(const struct sort_options *o)
{
	return o->outputs.len / sizeof(struct sort_pattern);
}

static inline const struct sort_pattern *
sort_get_at(const struct sort_options *o, size_t i)
{
	return (const struct sort_pattern *)(void *)o->outputs.data + i;
}

#endif

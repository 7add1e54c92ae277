/* server/warm/reply.c: see reply.h. */
#include "server/warm/reply.h"

#include "base/number.h"

/* WORDS follow "VA ". The requests ask for the flags f and t, so both must be there. */
static enum warm_code
parse_value(struct slice words, struct warm_reply *reply)
{
	bool has_flags = false, has_ttl = false, marked = false;

	if (!number_parse_u32(slice_take_until(&words, ' '), &reply->size))
		return WARM_INVALID;
	while (words.len > 0) {
		struct slice word = slice_take_until(&words, ' ');

		if (slice_take_prefix(&word, "f"))
			has_flags = number_parse_u32(word, &reply->flags);
		else if (slice_take_prefix(&word, "t"))
			has_ttl = number_parse_i64(word, &reply->ttl);
		else
			marked |= slice_is(word, "X") ||
			    (reply->size == 0 && (slice_is(word, "W") || slice_is(word, "Z")));
	}
	reply->usable = !marked && (reply->ttl == -1 || reply->ttl > 0);
	return has_flags && has_ttl ? WARM_VALUE : WARM_INVALID;
}

static enum warm_code
parse_line(struct slice line, struct warm_reply *reply)
{
	static const struct {
		const char *word;
		enum warm_code code;
	} codes[] = {
	    {"EN", WARM_MISS},
	    {"HD", WARM_DONE},
	    {"NF", WARM_NOT_FOUND},
	    {"NS", WARM_NOT_STORED},
	    {"MN", WARM_NOOP},
	    {"OK", WARM_DONE},
	    {"SERVER_ERROR", WARM_ERROR},
	};
	const struct slice word = slice_take_until(&line, ' ');

	if (slice_is(word, "VA"))
		return parse_value(line, reply);
	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
		if (slice_is(word, codes[i].word))
			return codes[i].code;
	return WARM_INVALID;
}

enum warm_code
warm_reply_parse(struct slice window, struct warm_reply *reply)
{
	const size_t len = window.len < WARM_LINE_MAX ? window.len : WARM_LINE_MAX;
	const char *end = len > 0 ? memchr(window.ptr, '\n', len) : NULL;

	*reply = (struct warm_reply){.line = slice_of(window.ptr, len)};
	if (end == NULL)
		return len < WARM_LINE_MAX ? WARM_MORE : WARM_INVALID;
	if (end == window.ptr || end[-1] != '\r')
		return WARM_INVALID;
	reply->used = (size_t)(end - window.ptr) + 1;
	reply->line.len = reply->used - 2;
	return parse_line(reply->line, reply);
}

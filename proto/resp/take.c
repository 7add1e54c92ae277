/* proto/resp/take.c: see take.h. */
#include "proto/resp/take.h"

#include <string.h>

#include "proto/resp/parse.h"
#include "proto/resp/plain.h"

static bool
take_sized(struct slice *reply, struct resp_element *e)
{
	if (!resp_parse_integer(e->text, &e->number) || e->number > (int64_t)reply->len)
		return false;
	if (e->number < 0)
		*e = (struct resp_element){.type = '_', .text = SLICE_LITERAL("")};
	if (e->type != '$' && e->type != '=')
		return true;
	e->text = slice_of(reply->ptr, (size_t)e->number);
	slice_advance(reply, e->text.len);
	return slice_take_prefix(reply, "\r\n");
}

static bool
take(struct slice *reply, struct resp_element *e)
{
	const char *end = reply->len >= 3 ? memchr(reply->ptr + 2, '\n', reply->len - 2) : NULL;

	if (end == NULL)
		return false;
	*e = (struct resp_element){.type = reply->ptr[0],
	    .text = slice_of(reply->ptr + 1, (size_t)(end - reply->ptr) - 2)};
	slice_advance(reply, e->text.len + 3);
	switch (e->type) {
	case ':':
		return resp_parse_integer(e->text, &e->number);
	case '$':
	case '=':
	case '*':
	case '%':
	case '~':
		return take_sized(reply, e);
	default:
		return e->type != '\0' && strchr("+-_,#(", e->type) != NULL;
	}
}

/* Most elements are short bulk strings. */
static inline bool
take_plain_bulk(struct slice *reply, struct resp_element *e)
{
	struct slice text;
	const char *end = resp_plain_bulk(reply->ptr, reply->ptr + reply->len, &text);

	if (end == NULL)
		return false;
	*e = (struct resp_element){.type = '$', .text = text, .number = (int64_t)text.len};
	slice_advance(reply, (size_t)(end - reply->ptr));
	return true;
}

bool
resp_take(struct slice *reply, struct resp_element *e)
{
	if ((reply->len > 0 && take_plain_bulk(reply, e)) || take(reply, e))
		return true;
	*e = (struct resp_element){.type = '_', .text = SLICE_LITERAL("")};
	return false;
}

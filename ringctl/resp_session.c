/* ringctl/resp_session.c: see resp_session.h. */
#include "ringctl/resp_session.h"

#include "proto/resp/encode.h"

void
buffer_put_command(struct buffer *b, const struct slice *words, size_t count)
{
	resp_encode(b, words, count);
	(void)allocated(b->failed ? NULL : b);
}

void
buffer_put_strings(struct buffer *b, const char *const *strings)
{
	size_t count = 0;

	while (strings[count] != NULL)
		count++;
	resp_encode_count(b, count);
	for (size_t i = 0; i < count; i++)
		resp_encode_word(b, slice_of_string(strings[i]));
	(void)allocated(b->failed ? NULL : b);
}

bool
resp_session_read(struct session *s, int64_t string_max, struct session_reply *reply)
{
	static const char foreign[] = "the reply is not in the Redis protocol";
	struct slice line;

	if (!session_line(s, &line))
		return false;
	if (line.len == 0)
		return session_fail(s, foreign);
	*reply = (struct session_reply){line.ptr[0], 0, slice_of(line.ptr + 1, line.len - 1)};
	if (reply->type == '+' || reply->type == '-')
		return true;
	if ((reply->type != ':' && reply->type != '$' && reply->type != '*') ||
	    !number_parse_i64(reply->text, &reply->number))
		return session_fail(s, foreign);
	reply->text.len = 0;
	if (reply->type != '$' || reply->number < 0)
		return true;
	if (reply->number > string_max)
		return session_fail(s, "the reply is too long");
	if (!session_bytes(s, (size_t)reply->number + 2, &reply->text))
		return false;
	reply->text.len -= 2;
	return true;
}

bool
resp_session_log_in(struct session *s, const struct options *o, struct session_reply *reply)
{
	struct slice password = slice_of_string(user_of(o));
	const struct slice name = slice_take_until(&password, ' ');

	buffer_put_command(&s->output, (struct slice[]){SLICE_LITERAL("AUTH"), name, password}, 3);
	return resp_session_read(s, (int64_t)s->kind->line_max, reply);
}

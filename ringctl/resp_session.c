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

/* Sets *IS_OPEN if a client without a login is told that "default" is the only user. */
static bool
ask_users(struct session *s, bool *is_open)
{
	struct session_reply list, user;

	*is_open = false;
	buffer_put_strings(&s->output, (const char *const[]){"ACL", "USERS", NULL});
	if (!resp_session_read(s, 0, &list))
		return false;
	for (int64_t i = 0; list.type == '*' && i < list.number; i++) {
		if (!resp_session_read(s, (int64_t)s->kind->line_max, &user))
			return false;
		*is_open = list.number == 1 && slice_is(user.text, "default");
	}
	return true;
}

bool
resp_session_log_in(struct session *s, const struct options *o, struct session_reply *reply)
{
	struct slice password = slice_of_string(user_of(o));
	const struct slice name = slice_take_until(&password, ' ');
	bool is_open;

	buffer_put_command(&s->output, (struct slice[]){SLICE_LITERAL("AUTH"), name, password}, 3);
	if (!resp_session_read(s, (int64_t)s->kind->line_max, reply))
		return false;
	if (reply->type != '-' || !slice_has_prefix(reply->text, "WRONGPASS"))
		return true;
	/* The next read invalidates the server's text. */
	reply->text =
	    SLICE_LITERAL("WRONGPASS invalid username-password pair or user is disabled.");
	if (!ask_users(s, &is_open))
		return false;
	if (is_open)
		*reply = (struct session_reply){.type = '+', .text = SLICE_LITERAL("OK")};
	return true;
}

/* t/resp/pubsub.h: what the tests of pub/sub and of keyspace notifications share. */
#ifndef T_RESP_PUBSUB_H
#define T_RESP_PUBSUB_H

#include "server/push/push.h"
#include "t/resp/dialogue.h"

/* Returns an array or a push, as TYPE says, of the words of TEXT. "#3" stands for the integer 3 and
 * "_" for RESP2's null. The result is valid until the next call. */
static inline const char *
frame_of(char type, const char *text)
{
	static char bytes[8192];
	struct slice rest = slice_of_string(text);
	size_t words = 1;
	char *p;

	for (size_t i = 0; i < rest.len; i++)
		words += text[i] == ' ';
	p = resp_write_head(bytes, type, words);
	while (words-- > 0) {
		const struct slice word = slice_take_until(&rest, ' ');

		if (slice_is(word, "_"))
			p = resp_write_null(p, false);
		else if (slice_has_prefix(word, "#"))
			p = resp_write_integer(p, strtol(word.ptr + 1, NULL, 10));
		else
			p = resp_write_bulk(p, word);
	}
	*p = '\0';
	return bytes;
}

static inline const char *__attribute__((format(printf, 1, 2))) array_of(const char *format, ...)
{
	char text[4096];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	return frame_of('*', text);
}

/* A new RESP2 client of NODE that has sent COMMAND, such as "subscribe", for NAME. */
static inline struct speaker *
subscriber_of(struct talk *t, unsigned node, const char *command, const char *name)
{
	struct speaker *s = talk_client(t, node);

	talk_ask(s, "%s %s", command, name);
	HEAR(s, array_of("%s %s #1", command, name));
	return s;
}

static inline void
pass_time(struct talk *t, unsigned milliseconds)
{
	while (milliseconds-- > 0)
		talk_turn(t);
}

/* Asserts that S, a RESP2 subscriber, is connected and has no unread message. */
#define HEAR_NOTHING(s)                                                                            \
	do {                                                                                       \
		pass_time((s)->talk, 20);                                                          \
		SAY(s, "PING", array_of("pong "));                                                 \
	} while (0)

static inline struct push_stats
stats_of(struct talk *t, unsigned node)
{
	struct push_stats stats;

	push_stats(talk_machine(t, node)->server.push, &stats);
	return stats;
}

/* Ends the link from FROM to TO. nodes_link makes it again. */
static inline void
cut_link(struct talk *t, unsigned from, unsigned to)
{
	link_break(link_to(node_worker(&t->ns, from), to), "cut by the test");
	talk_turn(t);
}

#endif

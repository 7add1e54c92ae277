/* server/http/inside.c: see inside.h. */
#include "server/http/inside.h"

#include <event2/bufferevent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/number.h"
#include "base/slice.h"
#include "proto/rest.h"
#include "server/core/listen.h"
#include "server/core/worker.h"

/* Seconds in which a worker has to say something. Other nodes have less (--peer-timeout), and then it answers with an error. */
#define PATIENCE 10

/* A first line is no longer. */
#define FIRST_LINE_MAX 2048u

struct inside {
	struct bufferevent *io;
	inside_done *done;
	void *context;
	enum protocol protocol;
};

/* Where the connections of this file come from, for the worker. */
#define HERE(protocol)                                                                             \
	{                                                                                          \
		.fd = -1, .speaks = (protocol), .local = true, .trusted = true, .name = "http"     \
	}

#define BROWSER .fd = -1, .speaks = PROTOCOL_RESP, .local = true, .browses = true, .name = "http"

const struct listener inside_browser_with_token = {BROWSER, .trusted = true, .has_token = true};
const struct listener inside_browser_without_login = {BROWSER, .trusted = true};

struct inside_user {
	struct listener text, rest, browser;
	struct inside_user *next;
};

static const struct inside_user nobody = {
    HERE(PROTOCOL_TEXT), HERE(PROTOCOL_REST), {BROWSER}, NULL};

const struct inside_user *
inside_user_of(struct slice name)
{
	static struct inside_user *all; /* the workers' connections outlive this thread */
	struct inside_user *user = all;

	while (user != NULL && !slice_is(name, user->rest.user))
		user = user->next;
	if (user != NULL || (user = calloc(1, sizeof(*user) + name.len + 1)) == NULL)
		return user;
	*user = nobody;
	user->text.user = user->rest.user = memcpy(user + 1, name.ptr, name.len);
	user->browser.user = user->rest.user;
	user->next = all;
	return all = user;
}

const struct listener *
inside_browser_of(struct slice name)
{
	const struct inside_user *user = inside_user_of(name);

	return user != NULL ? &user->browser : NULL;
}

/* ---------------------------------------------------------------- where an answer ends */

/* Returns how many bytes the value takes that follows LINE, with its line end: 0 behind any line but "VA <size> ...". */
static size_t
value_after(struct slice line)
{
	uint64_t size;

	if (!slice_take_prefix(&line, "VA "))
		return 0;
	return number_parse_u64(slice_take_until(&line, ' '), &size) ? (size_t)size + 2 : 0;
}

/* Whether the last line of ANSWER, which has COUNT bytes, is END. */
static bool
ends_with_end(struct evbuffer *answer, size_t count)
{
	static const char end[] = "\nEND\r\n";
	const size_t len = sizeof(end) - 1;
	struct evbuffer_ptr at;
	char last[sizeof(end)];

	return count >= len && evbuffer_ptr_set(answer, &at, count - len, EVBUFFER_PTR_SET) == 0 &&
	    evbuffer_copyout_from(answer, &at, last, len) == (ev_ssize_t)len &&
	    memcmp(last, end, len) == 0;
}

/* Whether ANSWER is whole: lines of statistics up to END, or one line of any other kind, with its value. */
static bool
is_whole(struct evbuffer *answer)
{
	const size_t count = evbuffer_get_length(answer);
	size_t line_end_len;
	struct evbuffer_ptr line_end =
	    evbuffer_search_eol(answer, NULL, &line_end_len, EVBUFFER_EOL_CRLF_STRICT);
	char line[FIRST_LINE_MAX];
	ev_ssize_t n;

	if (line_end.pos < 0)
		return false;
	n = evbuffer_copyout(answer, line,
	    (size_t)line_end.pos < sizeof(line) ? (size_t)line_end.pos : sizeof(line));
	if (n >= 5 && memcmp(line, "STAT ", 5) == 0)
		return ends_with_end(answer, count);
	return count >=
	    (size_t)line_end.pos + line_end_len + value_after(slice_of(line, (size_t)n));
}

static bool
is_whole_rest(struct evbuffer *answer)
{
	char head[REST_HEAD];

	return evbuffer_copyout(answer, head, REST_HEAD) == REST_HEAD &&
	    evbuffer_get_length(answer) - REST_HEAD >= rest_read_reply(head).size;
}

/* ---------------------------------------------------------------- events */

static void
finish(struct inside *inside, struct evbuffer *answer)
{
	inside->done(inside->context, answer);
	bufferevent_free(inside->io);
	free(inside);
}

static void
on_read(struct bufferevent *io, void *context)
{
	struct inside *inside = context;
	struct evbuffer *answer = bufferevent_get_input(io);

	if (inside->protocol == PROTOCOL_REST ? is_whole_rest(answer) : is_whole(answer))
		finish(inside, answer);
}

/* The worker has closed the connection, or was silent for too long. */
static void
on_event(struct bufferevent *io, short what, void *inside)
{
	(void)io;
	if ((what & BEV_EVENT_CONNECTED) == 0)
		finish(inside, NULL);
}

/* ---------------------------------------------------------------- asking */

struct bufferevent *
inside_connect(struct event_base *base, struct server *server, const struct listener *from,
    struct endpoint client)
{
	const struct timeval patience = {PATIENCE, 0};
	struct bufferevent *io;
	int fds[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) != 0)
		return NULL;
	io = bufferevent_socket_new(base, fds[0], BEV_OPT_CLOSE_ON_FREE);
	if (io == NULL)
		(void)close(fds[0]);
	if (io == NULL || !workers_hand_over_for(server, fds[1], from, client)) {
		(void)close(fds[1]);
		if (io != NULL)
			bufferevent_free(io);
		return NULL;
	}
	bufferevent_set_timeouts(io, &patience, &patience);
	return io;
}

struct inside *
inside_ask(struct event_base *base, struct server *server, const struct inside_user *user,
    struct endpoint client, enum protocol protocol, struct evbuffer *question, inside_done *done,
    void *context)
{
	const struct inside_user *as = user != NULL ? user : &nobody;
	const struct listener *from = protocol == PROTOCOL_REST ? &as->rest : &as->text;
	struct inside *inside = malloc(sizeof(*inside));
	struct bufferevent *io = inside != NULL ? inside_connect(base, server, from, client) : NULL;

	if (io == NULL) {
		free(inside);
		return NULL;
	}
	ASSERT(done != NULL && evbuffer_get_length(question) > 0);
	*inside = (struct inside){io, done, context, protocol};
	bufferevent_setcb(io, on_read, NULL, on_event, inside);
	(void)bufferevent_write_buffer(io, question);
	(void)bufferevent_enable(io, EV_READ | EV_WRITE);
	return inside;
}

void
inside_cancel(struct inside **inside)
{
	ASSERT(*inside != NULL);
	bufferevent_free((*inside)->io);
	free(*inside);
	*inside = NULL;
}

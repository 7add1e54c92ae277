/* server/exec/stream.c: long values, which are written into the store as they arrive.
 *
 * The head of the command (all in front of the value) leaves the receive buffer long before the value is complete. So
 * it is copied, and the copy is parsed again, so that the slices of the command point into the copy. Behind the value
 * comes the protocol's trailer.
 */
#include "server/exec/pause.h"
#include "server/exec/step.h"

#include <stddef.h>
#include <string.h>

#include "base/assert.h"
#include "proto/reply.h"
#include "server/command/await.h"
#include "server/exec/impl.h"
#include "server/exec/uploads.h"

struct conn_stream {
	struct command command;
	struct store_key key;
	struct store_pending pending;
	struct upload upload;
	size_t left;     /* bytes of the value that have not come yet */
	size_t capacity; /* bytes of memory from the worker's pool */
	uint8_t tail;    /* bytes behind the value that have not come yet */
	bool bad;        /* the value is not followed by the trailer */
	char head[];
};

/* Returns NULL where memory is out. */
static struct conn_stream *
stream_new(struct conn *c, struct slice head)
{
	struct worker *w = c->worker;
	struct parse_error error;
	struct conn_stream *s;
	size_t capacity;

	s = (void *)pool_take(&w->pool, offsetof(struct conn_stream, head) + head.len, &capacity);
	if (s == NULL)
		return NULL;
	memcpy(s->head, head.ptr, head.len);
	if (protocol_of(c)->parse(c, slice_of(s->head, head.len), &s->command, &error) !=
	    PARSE_STREAM)
		panic("a command parses in two ways");
	s->key = store_key(w->store, s->command.key.ptr, s->command.key.len);
	s->pending = (struct store_pending){0};
	s->upload = (struct upload){.conn = c, .give_up = stream_give_up};
	s->left = s->command.size;
	s->capacity = capacity;
	s->tail = (uint8_t)protocol_of(c)->trailer.len;
	s->bad = false;
	return s;
}

static void
stream_drop(struct conn *c, struct conn_stream *s)
{
	store_abort(c->worker->store, &s->pending);
	uploads_leave(c, &s->upload);
	pool_release(&c->worker->pool, (char *)s, s->capacity);
}

void
stream_free(struct conn *c)
{
	ASSERT(worker_is_own(c->worker) && c->state == CONN_STREAM);
	stream_drop(c, c->stream);
	c->stream = NULL;
}

/* Ends the stream early: the rest of the value is dropped as it comes. */
static void
stream_refuse(struct conn *c, struct conn_stream *s)
{
	uint64_t left = s->left + s->tail;

	stream_drop(c, s);
	if (c->state == CONN_STREAM)
		conn_set_state(c, CONN_COMMANDS);
	conn_swallow(c, left);
}

void
stream_begin(struct conn *c, struct slice head)
{
	struct conn_stream *s = stream_new(c, head);

	ASSERT(worker_is_own(c->worker) && c->state == CONN_COMMANDS);
	if (s == NULL) {
		counter_add(c->worker, read_buf_oom, 1);
		conn_close(c, CONN_ERROR);
		return;
	}
	if (!storage_begin(c, &s->command, &s->key, &s->pending)) {
		stream_refuse(c, s);
		return;
	}
	c->stream = s;
	conn_set_state(c, CONN_STREAM);
}

void
stream_give_up(struct conn *c)
{
	struct conn_stream *s = c->stream;

	ASSERT(worker_is_own(c->worker) && c->state == CONN_STREAM);
	storage_fail(c, &s->command, &s->key);
	stream_refuse(c, s);
	worker_queue_turn(c->worker, c);
}

/* Writes what INPUT has of the value into the store. UPLOAD_REFUSED: memory is out, and the stream has ended. */
static enum upload_answer
stream_write(struct conn *c, struct conn_stream *s, struct slice *input)
{
	size_t n = input->len < s->left ? input->len : s->left;
	enum upload_answer answer;

	if (await_flash_room(c, s->pending.size))
		return UPLOAD_WAIT;
	answer = uploads_ask(c, &s->upload, &s->pending, n);
	if (answer == UPLOAD_GO &&
	    store_pending_write(c->worker->store, &s->pending, input->ptr, n) != STORE_OK)
		answer = UPLOAD_REFUSED;
	if (answer == UPLOAD_REFUSED) {
		storage_fail(c, &s->command, &s->key);
		stream_refuse(c, s);
	} else if (answer == UPLOAD_GO) {
		slice_advance(input, n);
		s->left -= n;
	}
	return answer;
}

/* The value and its end have come: stores it and answers. False if its key is locked. */
static bool
stream_finish(struct conn *c, struct conn_stream *s)
{
	const struct command *cmd = &s->command;

	conn_set_state(c, CONN_COMMANDS);
	if (s->bad)
		exec_error(c, cmd,
		    &(struct parse_error){
			.reply = REPLY_BAD_DATA_CHUNK, .silent = cmd->noreply && cmd->op != OP_MS});
	else
		command_end_value(
		    c, &(struct command_call){.cmd = cmd, .key = &s->key, .pending = &s->pending});
	if (await_is_on(c->worker) && command_waits(c)) {
		conn_set_state(c, CONN_STREAM);
		return false;
	}
	stream_drop(c, s);
	return true;
}

bool
exec_step_stream(struct conn *c, struct slice *input)
{
	struct conn_stream *s = c->stream;
	const struct slice trailer = protocol_of(c)->trailer;
	enum upload_answer answer = UPLOAD_GO;

	ASSERT(c->state == CONN_STREAM);
	if (s->left > 0 && input->len > 0)
		answer = stream_write(c, s, input);
	if (answer != UPLOAD_GO)
		return answer == UPLOAD_REFUSED;
	while (s->left == 0 && s->tail > 0 && input->len > 0) {
		s->bad |= input->ptr[0] != trailer.ptr[trailer.len - s->tail];
		s->tail--;
		slice_advance(input, 1);
	}
	if (s->left > 0 || s->tail > 0)
		return false;
	if (pause_is_likely(c->worker) && pause_stops(c, &s->command)) {
		pause_hold(c);
		return false;
	}
	return stream_finish(c, s);
}

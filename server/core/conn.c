/* server/core/conn.c: see conn.h: the life of a connection, its input buffer, and the loop that calls the handlers of
 * its states.
 *
 * Between two calls c->in holds the bytes that are not executed yet, and has a buffer only where there are some. Either
 * c->waiting is set, and the connection needs more bytes; or these bytes wait for another turn, or until enough of the
 * output is sent.
 */
#include "server/core/conn.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "server/core/conn_io.h"
#include "server/core/dismiss.h"
#include "server/core/input_budget.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/core/report.h"
#include "server/core/tls_conn.h"
#include "server/core/worker.h"
#include "server/settings/settings.h"

/* The fewest bytes to receive with one call. */
#define RECEIVE_MIN ((size_t)2 << 10)

/* Up to so many kept bytes are copied to the worker's receive buffer, and the next ones received behind them. */
#define KEPT_COPIED ((size_t)20 << 10)

static_assert(2 * (STORE_VALUE_MAX + 2 * INPUT_SLACK) <= UINT32_MAX,
    "a struct conn_buffer counts in 32 bits");
static_assert(KEPT_COPIED < WORKER_RECEIVE / 2, "most of the receive buffer is free");
static_assert(sizeof(struct conn) <= 208, "an idle connection is small");

/* ---------------------------------------------------------------- life */

/* Returns the protocol that FROM prescribes. */
static enum protocol
conn_protocol(const struct listener *from)
{
	if (from == NULL || from->protocol == BINDING_AUTO)
		return from != NULL ? from->speaks : PROTOCOL_UNKNOWN;
	if (from->protocol == BINDING_MEMCACHED || from->with_resp)
		return PROTOCOL_UNKNOWN;
	if (from->protocol == BINDING_RESP)
		return PROTOCOL_RESP;
	return from->protocol == BINDING_BINARY ? PROTOCOL_BINARY : PROTOCOL_TEXT;
}

/* Returns how many bytes stand in front of a connection of W. */
static size_t
front_size(const struct worker *w)
{
	return w->users != NULL || w->server->local_users != NULL ? sizeof(struct conn_front) : 0;
}

struct conn *
conn_new(struct worker *w, int fd, const struct listener *from, size_t io_size)
{
	size_t front = front_size(w);
	char *memory = calloc(1, front + sizeof(struct conn) + io_size);
	struct conn *c;

	ASSERT(worker_is_own(w));
	if (memory == NULL)
		return NULL;
	c = (void *)(memory + front);
	c->worker = w;
	c->fd = fd;
	c->from = from;
	c->protocol = conn_protocol(from);
	c->last_active = w->now;
	c->waiting = true;
	c->authenticated = !worker_has_logins(w) || (from != NULL && from->trusted);
	if (front > 0 && !c->authenticated)
		(void)conn_set_user(c, conn_user_name(c));
	if (w->cluster != NULL)
		w->server->cluster_hooks->conn_opened(c);
	endpoint_of(fd, &c->endpoint);
	outq_init(&c->out);
	worker_list(w, c);
	return c;
}

struct conn *
conn_inner_new(struct worker *w, enum protocol protocol)
{
	struct conn_front *front = malloc(sizeof(*front) + sizeof(struct conn));
	struct conn *c;

	ASSERT(worker_is_own(w));
	if (front == NULL)
		return NULL;
	*front = (struct conn_front){0};
	c = (void *)(front + 1);
	*c = (struct conn){.worker = w,
	    .fd = -1,
	    .protocol = protocol,
	    .last_active = w->now,
	    .waiting = true,
	    .authenticated = true,
	    .inner = true};
	outq_init(&c->out);
	return c;
}

static void
input_release(struct conn *c)
{
	struct conn_buffer *in = &c->in;

	ASSERT(in->at <= in->len && in->len <= in->capacity);
	if (unlikely(c->session != NULL))
		input_budget_resize(c, 0);
	pool_release(&c->worker->pool, in->data, in->capacity);
	in->data = NULL;
	in->at = in->len = in->capacity = 0;
}

void
conn_release_state(struct conn *c)
{
	const struct conn_handler *handler = &c->worker->server->handlers[c->state];

	if (handler->release != NULL)
		handler->release(c);
}

void
conn_inner_reset(struct conn *c)
{
	ASSERT(c->inner && worker_is_own(c->worker));
	conn_release_state(c);
	conn_set_state(c, CONN_COMMANDS);
	input_release(c);
	c->waiting = true;
	c->not_owner = c->met_lock = false;
	c->authenticated = true;
	c->expects = 0;
	conn_front(c)->user = NULL;
}

void
conn_free(struct conn **conn)
{
	struct conn *c = *conn;
	struct worker *w = c->worker;

	ASSERT(worker_is_own(w));
	*conn = NULL;
	if (!c->inner) {
		if (!c->linked)
			w->server->front->closed(c);
		worker_unlist(w, c);
	}
	if (unlikely(!LIST_EMPTY(&c->forwards)))
		w->server->cluster_hooks->conn_closed(c);
	conn_release_state(c);
	input_release(c);
	if (unlikely(c->session != NULL))
		protocol_of(c)->free_session(c);
	outq_clear(&c->out, &w->source);
	if (unlikely(conn_is_secure(c)))
		tls_end(c);
	if (unlikely(conn_is_dismissed(c)))
		conn_free_user(c);
	free((char *)c - (c->inner ? sizeof(struct conn_front) : front_size(w)));
}

/* ---------------------------------------------------------------- the loop */

/* Calls the handler of C's state. */
static inline bool
step(struct conn *c, struct slice *input)
{
	return c->worker->handlers[c->state].input(c, input);
}

static bool
swallow_input(struct conn *c, struct slice *input)
{
	size_t n = input->len < c->swallow ? input->len : (size_t)c->swallow;

	ASSERT(c->state == CONN_SWALLOW && c->swallow > 0);
	slice_advance(input, n);
	c->swallow -= n;
	if (c->swallow == 0)
		conn_set_state(c, CONN_COMMANDS);
	return c->swallow == 0;
}

static bool
closing_input(struct conn *c, struct slice *input)
{
	ASSERT(c->state == CONN_CLOSING);
	slice_advance(input, input->len);
	return false;
}

static void
report_release(struct conn *c)
{
	report_free(&c->report);
}

void
conn_handlers_init(struct conn_handler handlers[CONN_STATES])
{
	handlers[CONN_SWALLOW] = (struct conn_handler){"conn_swallow", swallow_input, NULL};
	handlers[CONN_REPORT] = (struct conn_handler){"conn_mwrite", report_step, report_release};
	handlers[CONN_CLOSING] = (struct conn_handler){"conn_closing", closing_input, NULL};
}

/* Executes INPUT and takes it off the front as far as it comes. True where C needs more bytes; false where its output
 * is full or its turn is over. */
static ALWAYS_INLINE bool
work(struct conn *c, struct slice *input)
{
	uint32_t budget = load_relaxed(&c->worker->server->settings->reqs_per_event);

	if (unlikely(conn_full(c)))
		return false;
	while (step(c, input)) {
		if (unlikely(c->out.broken))
			return true;
		if (input->len == 0 && c->state == CONN_COMMANDS)
			return true;
		if (input->len == 0 && c->state != CONN_REPORT)
			continue;
		if (conn_full(c))
			return false;
		if (--budget == 0) {
			counter_add(c->worker, conn_yields, 1);
			return false;
		}
	}
	return true;
}

/* Closes C without an answer: memory for its input or output is out. */
static void
memory_failed(struct conn *c)
{
	counter_add(c->worker, read_buf_oom, 1);
	conn_close(c, CONN_ERROR);
}

/* Whether C is in the middle of a request that the slow log follows. */
static inline bool
is_amid_request(const struct conn *c)
{
	static_assert(CONN_COMMANDS < CONN_KEYS && CONN_REPORT < CONN_LINK, "they stand in a row");
	return c->state >= CONN_KEYS && c->state <= CONN_REPORT;
}

/* The worker is done with INPUT of C. The front end is told where that is late, or FOLLOWED. */
static void
note_work(struct conn *c, struct slice input, bool followed)
{
	struct worker *w = c->worker;
	uint64_t now = latency_ticks();

	if (followed || worker_is_late(w, now))
		w->server->front->slow(c, input, now);
	w->tally.mark = now;
}

/* Follows work, which has returned WAITING and left INPUT. BEGIN is as for conn_work. */
static ALWAYS_INLINE void
work_ended(struct conn *c, bool waiting, const struct slice *input, const char *begin)
{
	c->waiting = waiting;
	if (unlikely(c->out.broken) && c->state != CONN_CLOSING)
		memory_failed(c);
	if (unlikely(is_amid_request(c) || c->worker->tally.open > 0)) {
		const char *from = begin != NULL ? begin : c->worker->receive;
		/* One that goes on may have no input, nor a buffer for it. */
		size_t n = input->ptr != NULL ? (size_t)(input->ptr + input->len - from) : 0;

		note_work(c, slice_of(from, n), true);
	}
}

/* Executes INPUT as far as it comes, and notes in C what it waits for. What was executed before in this turn begins at BEGIN; NULL: in
 * the worker's receive buffer. */
static ALWAYS_INLINE void
conn_work(struct conn *c, struct slice *input, const char *begin)
{
	store_relaxed(&c->in.need, 0u);
	if (unlikely(c->worker->cluster != NULL) && !c->inner)
		c->worker->server->cluster_hooks->conn_input(c, input);
	work_ended(c, work(c, input), input, begin);
}

/* ---------------------------------------------------------------- input */

size_t
conn_command_max(const struct conn *c)
{
	const size_t largest = c->worker->server->limits.item_size_max + INPUT_SLACK;

	return largest > CONN_PAYLOAD_MAX ? largest : CONN_PAYLOAD_MAX;
}

static size_t
input_max(const struct conn *c)
{
	return c->session != NULL ? conn_command_max(c) + INPUT_SLACK : INPUT_MAX;
}

/* Makes the own buffer of C large enough for N more bytes. False where memory is out, or C would keep more than
 * input_max. */
static bool
input_reserve(struct conn *c, size_t n)
{
	struct pool *pool = &c->worker->pool;
	struct conn_buffer *in = &c->in;
	size_t held = in->len - in->at, capacity = in->capacity;
	char *data;

	ASSERT(in->at <= in->len && in->len <= in->capacity);
	if (in->capacity - in->len >= n)
		return true;
	if (held + n > input_max(c))
		return false;
	if (in->at > 0) {
		memmove(in->data, in->data + in->at, held);
		in->at = 0;
		in->len = (uint32_t)held;
		/* A connection that reads ahead would soon move all of its bytes again. */
		if (capacity - held >= n && (c->session == NULL || capacity - held >= held / 4))
			return true;
	}
	data = in->data == NULL
	    ? pool_take(pool, n, &capacity)
	    : pool_grow(pool, in->data, held, held + (n > held ? n : held), &capacity);
	if (data == NULL)
		return false;
	if (c->session != NULL)
		input_budget_resize(c, capacity);
	in->data = data;
	in->capacity = (uint32_t)capacity;
	return true;
}

/* input_reserve has failed. A client in the middle of a long request is told why. */
static __attribute__((noinline)) void
input_failed(struct conn *c)
{
	const bool is_long = c->state == CONN_COMMANDS && c->waiting && !c->inner &&
	    c->in.len - c->in.at > POOL_LARGEST;
	const struct slice reply = c->session != NULL
	    ? SLICE_LITERAL("-OOM out of memory reading request\r\n")
	    : SLICE_LITERAL("SERVER_ERROR out of memory reading request\r\n");

	memory_failed(c);
	if (!is_long)
		return;
	if (c->protocol == PROTOCOL_TEXT || c->protocol == PROTOCOL_RESP)
		outq_append_slice(&c->out, &c->worker->source, reply);
	input_release(c);
	input_budget_note_refusal(c, reply);
}

/* Appends N bytes to the own buffer of C. */
static void
input_keep(struct conn *c, const char *bytes, size_t n)
{
	if (n == 0 || c->state == CONN_CLOSING)
		return;
	if (!input_reserve(c, n)) {
		input_failed(c);
		return;
	}
	memcpy(c->in.data + c->in.len, bytes, n);
	c->in.len += (uint32_t)n;
}

/* Tells whether it is worth while to parse again: N bytes at BYTES have arrived, the last of HELD, and before them the
 * input ended within a command. */
static bool
input_enough(const struct conn *c, const char *bytes, size_t n, size_t held)
{
	if (!c->waiting || (c->state != CONN_COMMANDS && c->state != CONN_LINK) || held == n)
		return true;
	if (c->in.need > 0)
		return held >= c->in.need;
	return held - n <= PROTO_LINE_MAX || memchr(bytes, '\n', n) != NULL;
}

/* Moves the few bytes that C has left into a small buffer. The next long request of any connection
 * then gets the large one, while that is in the CPU's cache. */
static __attribute__((noinline)) void
input_shrink(struct conn *c, struct slice left)
{
	char copy[RECEIVE_MIN];

	memcpy(copy, left.ptr, left.len);
	input_release(c);
	input_keep(c, copy, left.len);
}

/* Executes what the own buffer of C holds. */
static __attribute__((noinline)) void
input_work(struct conn *c)
{
	struct slice input = {c->in.data, c->in.len}, all;

	if (c->in.at > 0)
		slice_advance(&input, c->in.at);
	all = input;
	conn_work(c, &input, all.ptr);
	note_work(c, all, false);
	c->in.at = c->in.len - (uint32_t)input.len;
	if (input.len == 0 || c->state == CONN_CLOSING)
		input_release(c);
	else if (unlikely(c->in.capacity > WORKER_RECEIVE) && c->session != NULL && c->waiting &&
	    input.len <= RECEIVE_MIN)
		input_shrink(c, input);
}

/* Counts N bytes that have arrived. */
static void
note_input(struct conn *c, size_t n)
{
	counter_add(c->worker, bytes_read, n);
	store_relaxed(&c->last_active, c->worker->now);
}

/* Keeps WINDOW, the unexecuted rest of input that is not in the own buffer of C. */
static ALWAYS_INLINE void
window_keep(struct conn *c, struct slice window)
{
	c->in.at = c->in.len = 0;
	if (unlikely(window.len != 0 && c->state != CONN_CLOSING))
		input_keep(c, window.ptr, window.len);
	else if (unlikely(c->in.data != NULL))
		input_release(c);
}

/* Executes WINDOW, which begins with a copy of what the own buffer holds. What is left of it goes to the own buffer. BEGIN as for conn_work. */
static ALWAYS_INLINE void
window_work(struct conn *c, struct slice window, const char *begin)
{
	conn_work(c, &window, begin);
	window_keep(c, window);
}

/* C is a link that holds the beginning of a frame. Completes that frame from the N BYTES, so that
 * the later frames need no copy. Returns how many bytes that took. */
static __attribute__((noinline)) size_t
complete_frame(struct conn *c, const char *bytes, size_t n, size_t held)
{
	const size_t missing = c->in.need - held;

	if (!c->waiting || c->in.need <= held || missing >= n)
		return 0;
	input_keep(c, bytes, missing);
	if (c->state != CONN_CLOSING)
		input_work(c);
	return missing;
}

void
conn_input(struct conn *c, const char *bytes, size_t n)
{
	size_t held = c->in.len - c->in.at;

	note_input(c, n);
	if (unlikely(held > 0) && c->state == CONN_LINK) {
		const size_t taken = complete_frame(c, bytes, n, held);

		bytes += taken;
		n -= taken;
		held = c->in.len - c->in.at;
	}
	if (c->waiting && held == 0) {
		window_work(c, slice_of(bytes, n), bytes);
		note_work(c, slice_of(bytes, n), false);
		return;
	}
	input_keep(c, bytes, n);
	if (c->waiting && c->state != CONN_CLOSING && input_enough(c, bytes, n, held + n))
		input_work(c);
}

char *
conn_receive_buffer(struct conn *c, size_t *size)
{
	const size_t missing = conn_missing(c);
	size_t held = c->in.len - c->in.at;
	char *receive = c->worker->receive;

	ASSERT((c->waiting || c->session != NULL || c->dismissal) && worker_is_own(c->worker));
	if (!c->waiting)
		held = 0; /* it reads ahead */
	if (held <= KEPT_COPIED && missing == 0) {
		if (held > 0)
			memcpy(receive, c->in.data + c->in.at, held);
		*size = WORKER_RECEIVE - held;
		return receive + held;
	}
	if (!input_reserve(c, MAX(missing, RECEIVE_MIN))) {
		input_failed(c);
		return NULL;
	}
	*receive = '\0'; /* what it has is not of C: worker_note_served */
	*size = c->in.capacity - c->in.len;
	if (missing > 0) /* the next request would have to be moved */
		*size = MIN(*size, missing + RECEIVE_MIN);
	return c->in.data + c->in.len;
}

/* Takes N bytes that arrived, where C kept HELD bytes from before. */
static __attribute__((noinline)) void
received_more(struct conn *c, size_t n, size_t held)
{
	const char *bytes;

	if (held > KEPT_COPIED || conn_missing(c) > 0) {
		bytes = c->in.data + c->in.len;
		c->in.len += (uint32_t)n;
		if (input_enough(c, bytes, n, held + n))
			input_work(c);
		return;
	}
	bytes = c->worker->receive + held;
	if (input_enough(c, bytes, n, held + n))
		window_work(c, slice_of(c->worker->receive, held + n), NULL);
	else
		input_keep(c, bytes, n);
}

/* The general form of received_first. */
static __attribute__((noinline)) void
received_any(struct conn *c, struct slice input)
{
	window_work(c, input, NULL);
}

/* received_any for a cluster node, with an early end if all of INPUT has been answered here. */
static __attribute__((noinline)) void
received_in_cluster(struct conn *c, struct slice input)
{
	bool waiting;

	store_relaxed(&c->in.need, 0u);
	c->worker->server->cluster_hooks->conn_input(c, &input);
	waiting = work(c, &input);
	if (likely(waiting && !c->out.broken && input.len == 0 && c->state == CONN_COMMANDS &&
		c->worker->tally.open == 0))
		return;
	work_ended(c, waiting, &input, NULL);
	window_keep(c, input);
}

/* Takes INPUT, which arrived where C kept nothing from before. Most often one call of the handler takes all of it, and
 * C is as it was. */
static ALWAYS_INLINE void
received_first(struct conn *c, struct slice input)
{
	if (c->worker->cluster != NULL) {
		received_in_cluster(c, input);
		return;
	}
	if (likely(c->state == CONN_COMMANDS && !conn_full(c))) {
		const struct conn_handler *commands = &c->worker->handlers[CONN_COMMANDS];

		store_relaxed(&c->in.need, 0u);
		if (likely(commands->input(c, &input) && input.len == 0 &&
			c->state == CONN_COMMANDS && !c->out.broken))
			return;
	}
	received_any(c, input);
}

void
conn_received(struct conn *c, size_t n)
{
	size_t held = c->in.len - c->in.at;

	note_input(c, n);
	if (unlikely(!c->waiting))
		input_keep(c, c->worker->receive, n);
	else if (likely(held == 0))
		received_first(c, slice_of(c->worker->receive, n));
	else
		received_more(c, n, held);
}

void
conn_resume(struct conn *c)
{
	ASSERT(worker_is_own(c->worker));
	if (unlikely(c->out.blocked > 0))
		c->worker->server->cluster_hooks->conn_resume(c);
	if (unlikely(c->state == CONN_REPORT) && c->session != NULL)
		protocol_of(c)->run_ahead(c);
	if (!c->waiting && !conn_full(c))
		input_work(c);
	if (unlikely(conn_is_dismissed(c)) && c->state == CONN_CLOSING) {
		input_release(c);
		dismiss_resume(c);
	}
}

void
conn_wake(struct conn *c)
{
	ASSERT(worker_is_own(c->worker));
	if (c->state != CONN_REPORT && c->state != CONN_STREAM &&
	    (c->state != CONN_COMMANDS || !c->paused))
		return;
	if (c->state != CONN_REPORT) /* it was not read, so its client was not idle */
		store_relaxed(&c->last_active, c->worker->now);
	c->waiting = false;
	c->paused = false;
	worker_queue_turn(c->worker, c);
}

void
conn_eof(struct conn *c)
{
	c->input_ended = true;
	conn_close(c, CONN_NORMAL);
}

void
conn_end_of_input(struct conn *c)
{
	c->input_ended = true;
	if (c->owes_reply && conn_is_dismissed(c))
		return;
	if (c->session == NULL || (c->waiting && !conn_full(c) && !c->gathers))
		conn_eof(c);
}

/* ---------------------------------------------------------------- what comes next */

bool
conn_reads_ahead(const struct conn *c)
{
	if (unlikely(conn_is_dismissed(c)) && c->state == CONN_CLOSING)
		return !c->input_ended;
	if (c->session == NULL || c->input_ended)
		return false;
	if (c->finishes && c->state != CONN_CLOSING)
		return false;
	return c->state == CONN_CLOSING ? c->lingers > 0
					: (conn_full(c) || conn_is_blocked(c) || conn_gathers(c)) &&
		input_budget_reads_ahead(c);
}

unsigned
conn_want(const struct conn *c)
{
	unsigned want = outq_sendable(&c->out) ? CONN_WANT_OUTPUT : 0;

	if (unlikely(c->out.broken || c->out.is_dropped || (c->state == CONN_CLOSING && c->linked)))
		return CONN_WANT_CLOSE;
	if (unlikely(c->out.blocked > 0) && c->worker->server->cluster_hooks->conn_can_resume(c))
		want |= CONN_WANT_TURN;
	if (unlikely(c->state == CONN_CLOSING)) {
		if (conn_is_dismissed(c))
			return want | dismiss_want(c);
		if (conn_reads_ahead(c))
			return want | CONN_WANT_INPUT;
		return LIST_EMPTY(&c->forwards) ? want | CONN_WANT_CLOSE : want;
	}
	if (unlikely(conn_full(c) || c->paused))
		return conn_reads_ahead(c) ? want | CONN_WANT_INPUT : want;
	return want | (c->waiting ? CONN_WANT_INPUT : CONN_WANT_TURN);
}

void
conn_give_up(struct conn *c)
{
	counter_add(c->worker, read_buf_oom, c->state != CONN_CLOSING);
	conn_close(c, CONN_ERROR);
	if (c->state != CONN_CLOSING) { /* its report owes effects, and may need the input */
		c->out.broken = true;
	} else {
		input_release(c);
		if (conn_full(c))
			input_budget_linger(c, INPUT_STALL_SECONDS);
	}
	worker_queue_turn(c->worker, c);
}

void
conn_swallow(struct conn *c, uint64_t n)
{
	if (n == 0 || c->state == CONN_CLOSING)
		return;
	ASSERT(c->state == CONN_COMMANDS);
	c->swallow = n;
	conn_set_state(c, CONN_SWALLOW);
}

/* server/io/io_event.c: the libevent driver.
 *
 * The loop is libevent's: it waits, and has the events of the worker itself. The connections are not events of their
 * own: an event and its place in libevent's tables take 173 bytes, which for an idle connection is nearly as much as
 * the connection. They are in one epoll set, whose descriptor libevent watches:
 *
 *	libevent's loop -+- w->wake_fd
 *	                 +- the second's timer, where worker_sweeps
 *	                 +- the set -+- connection
 *	                             +- connection ...
 *
 * A connection is in the set for reading, level-triggered, and stays so from request to request: that is changed only
 * while the socket takes no more or while the connection must not be read (its client does not take its answers).
 * Closing its descriptor takes it out. libevent is asked for one round at a time, so that connections with work left
 * are served between two rounds.
 */
#include <errno.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "server/core/conn.h"
#include "server/core/conn_io.h"
#include "server/core/finish.h"
#include "server/core/tls_conn.h"
#include "server/core/worker.h"
#include "server/io/drivers.h"
#include "server/settings/settings.h"

/* Pieces of one sendmsg. */
#define PIECES_MAX 256u

/* Connections that one look at the set finds ready. */
#define READY_MAX 256u

struct event_loop {
	struct event_base *base;
	struct event wake;  /* w->wake_fd */
	struct event sweep; /* each second, where worker_sweeps */
	struct event alarm;
	struct event ready; /* SET: connections are ready */
	int set;

	/* What was found ready, from AT on not served yet. */
	unsigned at, count;
	struct epoll_event found[READY_MAX];
};

struct event_conn {
	uint32_t watched; /* EPOLLIN, EPOLLOUT: for what it is in the set; 0 = it is not */
};

static bool event_watch(struct conn *c, uint32_t what);

/* C ends: what was found for it is not looked at any more. */
static void
event_forget(struct event_loop *loop, const struct conn *c)
{
	for (unsigned i = loop->at; i < loop->count; i++)
		if (loop->found[i].data.ptr == c)
			loop->found[i].data.ptr = NULL;
}

static void
event_close(struct conn *c)
{
	const struct event_conn *ec = conn_io(c);
	int fd = c->fd;

	event_forget(c->worker->loop, c);
	if (conn_outlives_socket(c)) {
		if (ec->watched != 0)
			(void)event_watch(c, 0);
		return;
	}
	if (worker_verbose(c->worker))
		log_debug("<%d connection closed.", fd);
	conn_free(&c);
	(void)close(fd);
}

/* Calls recvfrom or sendto without an address, and returns the bytes or -errno. The functions of
 * libc would prepare for the thread's cancellation, which never happens. */
static ALWAYS_INLINE ssize_t
socket_call(long number, int fd, const char *bytes, size_t n, long flags)
{
#if defined(__x86_64__) && defined(__LP64__)
	register long r10 __asm__("r10") = flags, r8 __asm__("r8") = 0, r9 __asm__("r9") = 0;

	__asm__ volatile("syscall"
			 : "+a"(number)
			 : "D"((long)fd), "S"(bytes), "d"(n), "r"(r10), "r"(r8), "r"(r9)
			 : "rcx", "r11", "memory");
	return number;
#else
	const ssize_t result = syscall(number, fd, bytes, n, flags, NULL, NULL);

	return result < 0 ? -errno : result;
#endif
}

static bool
is_transient(ssize_t error)
{
	return error == -EAGAIN || error == -EINTR;
}

static ssize_t
send_call(int fd, struct slice bytes)
{
	return socket_call(SYS_sendto, fd, bytes.ptr, bytes.len, MSG_NOSIGNAL);
}

/* One call's worth of what there is. */
static ssize_t
send_pieces(struct conn *c)
{
	struct iovec pieces[PIECES_MAX];
	struct msghdr message = {.msg_iov = pieces};
	ssize_t n;

	message.msg_iovlen = outq_gather_for_send(&c->out, &c->worker->source, pieces, PIECES_MAX);
	n = sendmsg(c->fd, &message, MSG_NOSIGNAL);
	return n < 0 ? -errno : n;
}

/* Sends what there is. False where the connection is broken. */
static bool
event_send(struct conn *c)
{
	if (unlikely(outq_sendable(&c->out) && !worker_may_send(c->worker, c)))
		return false;
	while (outq_sendable(&c->out)) {
		ssize_t n = likely(outq_is_plain(&c->out)) ? send_call(c->fd, outq_plain(&c->out))
							   : send_pieces(c);

		if (n < 0)
			return is_transient(n);
		conn_sent(c, (size_t)n);
	}
	return true;
}

/* What C's descriptor is watched for from now on. False where the kernel has no memory for that. */
static bool
event_watch(struct conn *c, uint32_t what)
{
	const struct event_loop *loop = c->worker->loop;
	struct event_conn *ec = conn_io(c);
	struct epoll_event event = {.events = what, .data.ptr = c};
	int op = ec->watched == 0 ? EPOLL_CTL_ADD : what == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;

	if (epoll_ctl(loop->set, op, c->fd, &event) != 0)
		return false;
	ec->watched = what;
	return true;
}

/* In the set a connection over TLS is one with EPOLLRDNORM, which tells the same as EPOLLIN: serve_ready thus leaves it to event_serve. */
static bool
serve_secure(struct conn *c)
{
	const struct event_conn *ec = conn_io(c);
	unsigned want = tls_serve(c);
	uint32_t watch =
	    (want & CONN_WANT_INPUT ? EPOLLRDNORM : 0u) | (want & CONN_WANT_OUTPUT ? EPOLLOUT : 0u);

	if (want == CONN_WANT_CLOSE || (watch != ec->watched && !event_watch(c, watch))) {
		event_close(c);
		return false;
	}
	if (want & CONN_WANT_TURN)
		worker_queue_turn(c->worker, c);
	return true;
}

/* Sends what C has to say, and watches for what it wants then. False where C has ended. */
static bool
serve(struct conn *c)
{
	struct event_conn *ec = conn_io(c);
	bool silent = outq_bytes(&c->out) == 0;
	uint32_t watch;
	unsigned want;

	if (unlikely(conn_is_secure(c)))
		return serve_secure(c);
	if (unlikely(!event_send(c))) {
		event_close(c);
		return false;
	}
	want = conn_want(c);
	watch = (want & CONN_WANT_INPUT ? EPOLLIN : 0u) | (want & CONN_WANT_OUTPUT ? EPOLLOUT : 0u);
	if (unlikely(conn_awaits_reply(c, want)) && ec->watched == EPOLLIN)
		return true;
	if (want == CONN_WANT_CLOSE || unlikely(watch != ec->watched && !event_watch(c, watch))) {
		event_close(c);
		return false;
	}
	if (want & CONN_WANT_TURN)
		worker_queue_turn(c->worker, c);
	else if (silent && want == CONN_WANT_INPUT)
		conn_acknowledge(c);
	return true;
}

static void
event_serve(struct conn *c)
{
	struct worker *w = c->worker;

	(void)serve(c);
	w->tally.mark = latency_ticks();
}

/* The same where, as after most requests, what is to be sent goes with one call and nothing is wanted then but more
 * input. */
static ALWAYS_INLINE bool
event_answer(struct conn *c)
{
	const struct event_conn *ec = conn_io(c);
	struct slice bytes = outq_plain(&c->out);
	ssize_t n;

	if (likely(conn_is_plain(c) && bytes.len > 0 && ec->watched == EPOLLIN &&
		worker_may_send(c->worker, c))) {
		n = send_call(c->fd, bytes);
		if (likely(n == (ssize_t)outq_plain(&c->out).len)) {
			conn_sent(c, (size_t)n);
			return true;
		}
		if (n < 0 && !is_transient(n)) {
			event_close(c);
			return false;
		}
		if (n > 0)
			conn_sent(c, (size_t)n);
	} else if (c->linked && c->in.len > c->in.at) {
		io_read_link(c); /* the receive ended within a frame */
	} else if (conn_missing(c) > 0) {
		(void)io_read_rest(c, &(size_t){0}); /* epoll has no line to wait in */
	}
	return serve(c);
}

static ALWAYS_INLINE void
event_receive(struct conn *c)
{
	struct worker *w = c->worker;
	ssize_t n = 0;
	size_t size;
	char *room;

	room = conn_receive_buffer_fast(c, &size);
	if (room != NULL) {
		n = socket_call(SYS_recvfrom, c->fd, room, size, 0);
		if (likely(n > 0))
			conn_received(c, (size_t)n);
		else if (n == 0)
			conn_end_of_input(c);
		else if (!is_transient(n))
			conn_eof(c);
	}
	if (likely(event_answer(c)))
		worker_note_served(w, c, n > 0 ? (size_t)n : 0);
}

static void
event_drain(struct worker *w, bool links)
{
	struct conn *c, *next;

	worker_adopt(w); /* a transaction may wait for another thread, which wakes W */
	for (c = TAILQ_FIRST(&w->conns); c != NULL; c = next) {
		unsigned want = conn_want(c);

		next = TAILQ_NEXT(c, all);
		if ((want & CONN_WANT_INPUT) && (c->linked || !links) && !conn_is_secure(c))
			event_receive(c);
		else if ((want & CONN_WANT_OUTPUT) || conn_is_secure(c))
			event_serve(c);
	}
}

/* An event has come for C, which must not be read now. */
static __attribute__((noinline)) void
serve_unread(struct conn *c)
{
	const struct event_conn *ec = conn_io(c);

	if (ec->watched == EPOLLIN && conn_awaits_reply(c, conn_want(c)) && !event_watch(c, 0))
		event_close(c);
	else
		event_serve(c);
}

/* EVENTS, which are more than was asked for where the socket is broken, have come for C. */
static ALWAYS_INLINE void
serve_ready(struct conn *c, uint32_t events)
{
	const struct event_conn *ec = conn_io(c);

	/* It may have been poked in this turn. */
	if (likely((events & ~(uint32_t)EPOLLOUT) && (ec->watched & EPOLLIN) &&
		(likely(c->waiting) || conn_reads_ahead(c))))
		event_receive(c);
	else
		serve_unread(c);
}

static void
on_ready(evutil_socket_t set, short what, void *arg)
{
	struct worker *w = arg;
	struct event_loop *loop = w->loop;
	int n;

	(void)what;
	worker_turn_begin(w); /* may end connections: before any is found ready */
	n = epoll_wait(set, loop->found, READY_MAX, 0);
	loop->count = n > 0 ? (unsigned)n : 0;
	w->tally.begun = latency_ticks();
	for (loop->at = 0; loop->at < loop->count; loop->at++) {
		const struct epoll_event *found = &loop->found[loop->at];

		if (likely(found->data.ptr != NULL))
			serve_ready(found->data.ptr, found->events);
	}
}

/* CONFIG SET can begin an idle timeout, and wakes the workers then. */
static bool
start_sweeps(struct event_loop *loop, const struct worker *w)
{
	static const struct timeval second = {1, 0};

	return !worker_sweeps(w) || evtimer_pending(&loop->sweep, NULL) ||
	    event_add(&loop->sweep, &second) == 0;
}

static void
on_wake(evutil_socket_t fd, short what, void *arg)
{
	struct worker *w = arg;

	(void)fd;
	(void)what;
	w->tally.begun = latency_ticks();
	worker_turn_begin(w);
	worker_adopt(w);
	(void)start_sweeps(w->loop, w);
}

/* libevent's clock is coarse, so this may come early. */
static void
on_alarm(evutil_socket_t fd, short what, void *arg)
{
	((struct worker *)arg)->alarms.armed_us = 0;
	on_wake(fd, what, arg);
}

static bool
event_alarm(struct worker *w, uint32_t ms)
{
	struct event_loop *loop = w->loop;

	return event_add(&loop->alarm, &(struct timeval){.tv_usec = (long)ms * 1000}) == 0;
}

static void
on_sweep(evutil_socket_t fd, short what, void *arg)
{
	struct worker *w = arg;

	(void)fd;
	(void)what;
	worker_turn_begin(w);
	worker_sweep(w);
}

static bool
event_attach(struct conn *c)
{
	return event_watch(c, conn_is_secure(c) ? EPOLLRDNORM : EPOLLIN);
}

static struct event_base *
base_new(void)
{
	struct event_config *config = event_config_new();
	struct event_base *base;

	if (config == NULL)
		return NULL;
	(void)event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK | EVENT_BASE_FLAG_NO_CACHE_TIME);
	base = event_base_new_with_config(config);
	event_config_free(config);
	return base;
}

/* What libevent waits for. */
static bool
loop_watch(struct event_loop *loop, struct worker *w)
{
	short what = EV_READ | EV_PERSIST;

	return event_assign(&loop->wake, loop->base, w->wake_fd, what, on_wake, w) == 0 &&
	    event_assign(&loop->ready, loop->base, loop->set, what, on_ready, w) == 0 &&
	    event_assign(&loop->sweep, loop->base, -1, EV_PERSIST, on_sweep, w) == 0 &&
	    event_assign(&loop->alarm, loop->base, -1, 0, on_alarm, w) == 0 &&
	    event_add(&loop->wake, NULL) == 0 && event_add(&loop->ready, NULL) == 0 &&
	    start_sweeps(loop, w);
}

static void
loop_free(struct event_loop *loop)
{
	if (loop->base != NULL)
		event_base_free(loop->base);
	if (loop->set >= 0)
		(void)close(loop->set);
	free(loop);
}

static int
event_start(struct worker *w)
{
	struct event_loop *loop = calloc(1, sizeof(*loop));
	int rc = -ENOMEM;

	if (loop == NULL)
		return rc;
	if ((loop->set = epoll_create1(EPOLL_CLOEXEC)) < 0)
		rc = -errno;
	else if ((loop->base = base_new()) != NULL && loop_watch(loop, w))
		rc = 0;
	if (rc == 0)
		w->loop = loop;
	else
		loop_free(loop);
	return rc;
}

/* Waits until something is ready, for MICROSECONDS at most: libevent's timers know milliseconds. */
static void
nap(struct worker *w, uint32_t microseconds)
{
	const struct event_loop *loop = w->loop;
	struct pollfd fds[] = {
	    {.fd = loop->set, .events = POLLIN}, {.fd = w->wake_fd, .events = POLLIN}};
	const struct timespec time = {.tv_nsec = (long)microseconds * 1000};

	ASSERT(microseconds < 1000000);
	(void)ppoll(fds, 2, &time, NULL);
	w->tally.begun = latency_ticks();
}

static void
event_run(struct worker *w)
{
	struct event_loop *loop = w->loop;

	while (!load_acquire(&w->stopping)) {
		bool more = worker_turn_end(w);

		worker_note_answers(w);
		yield_if_due(&w->yield);
		if (!more && unlikely(w->wait_us != WORKER_WAITS)) {
			nap(w, w->wait_us);
			more = true;
		}
		if (event_base_loop(loop->base, EVLOOP_ONCE | (more ? EVLOOP_NONBLOCK : 0)) < 0)
			panic("the event loop of worker %u failed", w->id);
	}
	worker_turn_begin(w);
	worker_close_all(w);
}

static void
event_finish(struct worker *w)
{
	struct event_loop *loop = w->loop;

	(void)event_del(&loop->wake);
	(void)event_del(&loop->ready);
	(void)event_del(&loop->sweep);
	(void)event_del(&loop->alarm);
	loop_free(loop);
	w->loop = NULL;
}

const struct io_driver io_event = {
    .name = "event",
    .conn_size = sizeof(struct event_conn),
    .start = event_start,
    .run = event_run,
    .finish = event_finish,
    .attach = event_attach,
    .drain = event_drain,
    .serve = event_serve,
    .alarm = event_alarm,
    .close = event_close,
};

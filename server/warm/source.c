/* server/warm/source.c: the one connection to an old server. Requests are pipelined, and end in the
 * order in which they were sent.
 *
 * After a timeout or an error the connection is closed and the server is down: requests fail at
 * once, until a new connection has answered a probe.
 */
#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/log.h"
#include "proto/base64.h"
#include "server/warm/impl.h"
#include "server/warm/reply.h"

#define PROBE_TICKS  (1000u / WARM_TICK_MS)
#define REDIAL_TICKS (200u / WARM_TICK_MS)

/* ---------------------------------------------------------------- the end of a request */

static void
invalidation_failed(struct warm_source *s)
{
	struct warm *warm = s->warm;

	bump_relaxed(&warm->counters.invalidation_failures, 1);
	bump_relaxed(&s->failures, 1);
	lock_take(&warm->lock);
	warm->trust.sources[s->index].dirty = true;
	trust_stop(&warm->trust, s->index, TRUST_INVALIDATION);
	warm_commit(warm);
}

static void
finish(struct warm_source *s, struct warm_op *op)
{
	struct warm_counters *counters = &s->warm->counters;

	if (op->kind == OP_KIND_FETCH) {
		bump_relaxed(&counters->fetches, 1);
		bump_relaxed(&counters->hits, op->value != NULL);
		bump_relaxed(&counters->fetch_failures, op->failed);
	} else if (op->kind == OP_KIND_DROP) {
		bump_relaxed(&counters->invalidations, 1);
		if (op->failed)
			invalidation_failed(s);
	} else if (op->kind == OP_KIND_CLAIM) {
		s->claiming = false;
	}
	if (op->ticket != NULL)
		warm_post(s->warm, op->home, op);
	else
		free(op);
}

static void
finish_first(struct warm_source *s, bool failed)
{
	struct warm_op *op = STAILQ_FIRST(&s->sent);

	STAILQ_REMOVE_HEAD(&s->sent, entry);
	op->failed = failed;
	finish(s, op);
}

static void
close_socket(struct warm_source *s)
{
	if (s->io != NULL)
		bufferevent_free(s->io);
	s->io = NULL;
	s->connected = false;
	s->skip = 0;
}

static void
fail(struct warm_source *s, const char *why)
{
	if (!s->down)
		log_warn("old server %s is down: %s", s->address->address, why);
	store_relaxed(&s->down, true);
	close_socket(s);
	if (s->unsent != NULL)
		(void)evbuffer_drain(s->unsent, evbuffer_get_length(s->unsent));
	while (!STAILQ_EMPTY(&s->sent))
		finish_first(s, true);
	s->due = s->warm->tick + REDIAL_TICKS;
}

/* ---------------------------------------------------------------- sending */

bool
warm_key_is_binary(struct slice key)
{
	for (size_t i = 0; i < key.len; i++)
		if ((unsigned char)key.ptr[i] <= ' ' || key.ptr[i] == 0x7f)
			return true;
	return false;
}

static bool
write_request(struct evbuffer *out, const struct warm_op *op)
{
	char line[BASE64_ENCODED_LEN(PROTO_KEY_MAX) + 32], *p = line;
	const struct slice key = {op->key, op->key_len};
	const bool fetches = op->kind == OP_KIND_FETCH;

	if (op->kind == OP_KIND_PING) {
		p = stpcpy(p, "mn");
	} else if (op->kind == OP_KIND_CLAIM || op->kind == OP_KIND_MARK) {
		p = stpcpy(p, "ms " WARM_MARKER " 1 T0 ME\r\n1");
	} else {
		p = stpcpy(p, fetches ? "mg " : "md ");
		p = warm_key_is_binary(key) ? stpcpy(base64_encode(p, key), " b")
					    : slice_copy_short(p, key);
		p = stpcpy(p, fetches ? " v f t" : "");
	}
	return evbuffer_add(out, line, (size_t)(stpcpy(p, "\r\n") - line)) == 0;
}

static void
enqueue(struct warm_source *s, struct warm_op *op)
{
	op->tick = s->warm->tick;
	STAILQ_INSERT_TAIL(&s->sent, op, entry);
	if (s->unsent == NULL)
		s->unsent = evbuffer_new();
	if (s->unsent == NULL ||
	    !write_request(s->connected ? bufferevent_get_output(s->io) : s->unsent, op))
		fail(s, "out of memory");
}

void
source_send(struct warm_source *s, struct warm_op *op)
{
	op->failed = s->down;
	if (s->down)
		finish(s, op);
	else
		enqueue(s, op);
}

static enum op_kind
probe_kind(struct warm_source *s)
{
	const struct trust_source *trusted = &s->warm->trust.sources[s->index];
	enum op_kind kind = OP_KIND_PING;

	lock_take(&s->warm->lock);
	if (trusted->state != TRUST_WAITING)
		kind = OP_KIND_MARK;
	else if (trusted->may_claim && !s->claiming)
		kind = OP_KIND_CLAIM;
	lock_release(&s->warm->lock);
	return kind;
}

static void
probe(struct warm_source *s, enum op_kind kind)
{
	struct warm_op *op = warm_op_new(kind, SLICE_LITERAL(WARM_MARKER));

	s->due = s->warm->tick + PROBE_TICKS;
	if (op == NULL)
		return;
	s->claiming |= kind == OP_KIND_CLAIM;
	enqueue(s, op);
}

void
source_claim(struct warm_source *s)
{
	if (!s->down && probe_kind(s) == OP_KIND_CLAIM)
		probe(s, OP_KIND_CLAIM);
}

/* ---------------------------------------------------------------- receiving */

static void
probe_answered(struct warm_source *s, enum op_kind kind, enum warm_code code)
{
	struct warm *warm = s->warm;

	if (s->down)
		log_notice("old server %s is up", s->address->address);
	lock_take(&warm->lock);
	store_relaxed(&s->down, false);
	warm->trust.sources[s->index].dirty = false;
	if (kind == OP_KIND_CLAIM)
		trust_claimed(&warm->trust, s->index, code == WARM_DONE);
	warm_commit(warm);
}

static bool
fits(enum op_kind kind, enum warm_code code)
{
	switch (kind) {
	case OP_KIND_FETCH:
		return code == WARM_VALUE || code == WARM_MISS || code == WARM_ERROR;
	case OP_KIND_DROP:
	case OP_KIND_UNMARK:
		return code == WARM_DONE || code == WARM_NOT_FOUND || code == WARM_ERROR;
	case OP_KIND_PING:
		return code == WARM_NOOP;
	default:
		return code == WARM_DONE || code == WARM_NOT_STORED || code == WARM_ERROR;
	}
}

static void
reject(struct warm_source *s, struct slice line)
{
	char why[WARM_LINE_MAX];

	(void)snprintf(why, sizeof(why),
	    "it replied \"%.*s\"; warming requires memcached 1.6 or later, without TLS or a login",
	    (int)(line.len < 60 ? line.len : 60), line.ptr);
	fail(s, why);
}

/* Takes the value behind the line of REPLY into OP. False if it is incomplete or malformed. */
static bool
take_value(
    struct warm_source *s, struct evbuffer *in, const struct warm_reply *reply, struct warm_op *op)
{
	const size_t size = reply->size;
	const bool wanted = reply->usable && size <= s->warm->server->limits.item_size_max;
	char *value;

	if (wanted && evbuffer_get_length(in) < reply->used + size + 2)
		return false;
	(void)evbuffer_drain(in, reply->used);
	if (!wanted || (value = malloc(size + 2)) == NULL) {
		s->skip = (uint64_t)size + 2;
		return true;
	}
	if (evbuffer_remove(in, value, size + 2) < 0 || memcmp(value + size, "\r\n", 2) != 0) {
		free(value);
		fail(s, "a value does not have the announced size");
		return false;
	}
	op->value = value;
	op->size = reply->size;
	op->flags = reply->flags;
	op->ttl = reply->ttl;
	return true;
}

/* False if more bytes are needed, or the connection has been closed. */
static bool
take_reply(struct warm_source *s, struct evbuffer *in)
{
	struct warm_op *op = STAILQ_FIRST(&s->sent);
	char line[WARM_LINE_MAX];
	const ev_ssize_t n = evbuffer_copyout(in, line, sizeof(line));
	struct warm_reply reply;
	const enum warm_code code = warm_reply_parse(slice_of(line, n > 0 ? (size_t)n : 0), &reply);

	if (code == WARM_MORE)
		return false;
	if (op == NULL || !fits(op->kind, code)) {
		reject(s, reply.line);
		return false;
	}
	if (code != WARM_VALUE)
		(void)evbuffer_drain(in, reply.used);
	else if (!take_value(s, in, &reply, op))
		return false;
	if (op->ticket == NULL)
		probe_answered(s, op->kind, code);
	finish_first(s, code == WARM_ERROR);
	return true;
}

static void
on_read(struct bufferevent *io, void *context)
{
	struct evbuffer *in = bufferevent_get_input(io);
	struct warm_source *s = context;

	do {
		const size_t held = evbuffer_get_length(in);
		const size_t n = s->skip < held ? (size_t)s->skip : held;

		(void)evbuffer_drain(in, n);
		s->skip -= n;
	} while (s->skip == 0 && take_reply(s, in));
}

/* ---------------------------------------------------------------- connecting */

static void connect_next(struct warm_source *s, const char *why);

static void
on_event(struct bufferevent *io, short what, void *context)
{
	const char *why = what & BEV_EVENT_EOF ? "it closed the connection" : strerror(errno);
	struct warm_source *s = context;

	if (what & BEV_EVENT_CONNECTED) {
		(void)setsockopt(
		    bufferevent_getfd(io), IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
		s->connected = true;
		if (s->unsent != NULL && bufferevent_write_buffer(io, s->unsent) != 0)
			fail(s, "out of memory");
	} else if (s->connected) {
		fail(s, why);
	} else {
		connect_next(s, why);
	}
}

/* Tries the next address of the host. WHY explains the last failure. */
static void
connect_next(struct warm_source *s, const char *why)
{
	while (s->tried < s->addresses.count) {
		const struct resolved_address *a = &s->addresses.at[s->tried++];

		close_socket(s);
		s->io = bufferevent_socket_new(s->warm->base, -1, BEV_OPT_CLOSE_ON_FREE);
		if (s->io != NULL &&
		    bufferevent_socket_connect(
			s->io, (const struct sockaddr *)&a->address, (int)a->len) == 0 &&
		    bufferevent_enable(s->io, EV_READ) == 0) {
			bufferevent_setcb(s->io, on_read, NULL, on_event, s);
			return;
		}
		why = strerror(errno);
	}
	fail(s, why);
}

static void
on_resolved(void *context, const struct address_list *list)
{
	struct warm_source *s = context;

	s->resolve = NULL;
	s->addresses = *list;
	s->tried = 0;
	if (STAILQ_EMPTY(&s->sent) &&
	    !s->warm->ending) /* the look-up took longer than the timeout */
		probe(s, probe_kind(s));
	connect_next(s, "cannot resolve its host name");
}

static void
dial(struct warm_source *s)
{
	const struct sharding_server *address = s->address;
	struct address_list list;

	resolve_numeric(address->host, address->port, &list);
	if (list.count == 0)
		s->resolve =
		    resolve_start(s->warm->base, address->host, address->port, on_resolved, s);
	if (s->resolve == NULL)
		on_resolved(s, &list);
}

void
source_tick(struct warm_source *s)
{
	const struct warm_op *first = STAILQ_FIRST(&s->sent);
	const struct warm *warm = s->warm;

	if (first != NULL && warm->tick - first->tick > warm->timeout)
		fail(s, "no reply within --warm-timeout");
	if (warm->ending || warm->tick < s->due || s->resolve != NULL)
		return;
	probe(s, probe_kind(s));
	if (s->io == NULL)
		dial(s);
}

void
source_fini(struct warm_source *s)
{
	struct warm_op *op;

	resolve_cancel(&s->resolve);
	close_socket(s);
	if (s->unsent != NULL)
		evbuffer_free(s->unsent);
	while ((op = STAILQ_FIRST(&s->sent)) != NULL) {
		STAILQ_REMOVE_HEAD(&s->sent, entry);
		finish(s, op);
	}
}

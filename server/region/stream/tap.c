/* server/region/stream/tap.c: the follower's end of a connection to one node of a source.
 *
 * Functions that return a bool return false after they have set the tap's diagnosis, or have found it
 * to be a duplicate. Their caller then closes the connection.
 */
#include <errno.h>
#include <openssl/err.h>
#include <stdlib.h>

#include "base/host_port.h"
#include "base/monotonic.h"
#include "net/tls_client.h"
#include "server/region/stream/follower.h"
#include "server/settings/settings.h"

#define PING_TICKS      TICKS(240u)
#define SILENCE_TICKS   TICKS(2000u)
#define HANDSHAKE_TICKS TICKS(3000u)
#define FLOW_TICKS      TICKS(1000u) /* without records or progress, a subscription is stalled */
#define PROVEN_TICKS    TICKS(1000u) /* a connection that lasts so long works */
#define RETRY_MIN_TICKS TICKS(40u)
#define RETRY_MAX_TICKS TICKS(320u)
#define DUPLICATE_TICKS TICKS(1000u)

/* The source audits each attempt. After this many refusals they are rare, and rarer if no range needs the node. */
#define REBUFFS_MAX    16u
#define REBUFFED_TICKS TICKS(3000u)
#define NEEDLESS_TICKS TICKS(60000u)

#define LINE_MAX_BYTES 1024u
#define JITTER_NS      (5 * REGION_MS)

#define FAIL(tap, state, ...) (diagnosis_set(&(tap)->diagnosis, (state), __VA_ARGS__), false)
#define FAIL_INVALID(tap)                                                                          \
	FAIL(tap, REGION_REFUSED,                                                                  \
	    "sent an invalid message; check for a proxy that changes the bytes")

static uint64_t
now_of(const struct tap *tap)
{
	return tap->feed->follower->now;
}

static struct region *
region_of(const struct tap *tap)
{
	return tap->feed->follower->region;
}

/* ---------------------------------------------------------------- subscriptions */

static void
send_message(struct tap *tap, struct region_message m)
{
	region_message_write(&tap->socket.out, &m);
	tap_socket_flush(&tap->socket);
}

static void
set_flowing(struct tap *tap, bool is_flowing)
{
	tap->feed->has_changed |= tap->is_flowing != is_flowing;
	tap->is_flowing = is_flowing;
	tap->flowed_at = now_of(tap);
}

static void
unsubscribe(struct tap *tap)
{
	if (tap->inflow != NULL)
		inflow_close(&tap->inflow);
	ring_times_fini(&tap->ranges);
	tap->is_subscribed = false;
	tap->copy = 0;
	set_flowing(tap, false);
}

/* Sets P to this node's position, with only the ranges of the tap's node. The caller frees its SINCE. */
static bool
read_position(const struct tap *tap, struct follow_position *p)
{
	*p = (struct follow_position){0};
	return follow_position(region_of(tap), tap->feed->source, p) &&
	    ring_times_combine(&p->since, &p->since, &tap->greeting.ranges, ring_time_within, NULL);
}

/* Takes over the SINCE of P. If there is no inflow to be had, the next tick tries again. */
static void
subscribe_at(struct tap *tap, struct follow_position *p)
{
	const struct feed *feed = tap->feed;
	const struct region_subscription request = {
	    p->has_kind ? p->kind : 0, feed->pool.redelete, p->since};
	struct buffer body = {0};

	if (ring_times_lowest(&p->since) != RING_TIME_NONE &&
	    (tap->inflow = inflow_open(
		 region_of(tap), feed->source, p->view, &p->since, feed->follower->bell)) == NULL)
		return;
	tap->is_subscribed = true;
	tap->view = p->view;
	tap->subscription = ++tap->requests;
	region_subscription_write(&body, &request);
	tap->socket.out.failed |= body.failed;
	send_message(tap,
	    (struct region_message){
		MESSAGE_SUBSCRIBE, tap->subscription, tap->serial, buffer_bytes(&body)});
	buffer_fini(&body);
	tap->ranges = p->since;
	p->since = (struct ring_times){0};
}

static bool
subscribe(struct tap *tap)
{
	struct follow_position p;
	bool fits = true;

	unsubscribe(tap);
	if (read_position(tap, &p)) {
		fits = !p.has_kind || tap->greeting.epoch == 0 ||
		    diagnosis_check_kind(&tap->diagnosis, p.kind, tap->greeting.kind);
		if (fits)
			subscribe_at(tap, &p);
	}
	ring_times_fini(&p.since);
	return fits;
}

/* The source's handovers wait for the checkpoint, but that of a stranded node does not move. */
static void
ping(struct tap *tap)
{
	struct follow_position p;
	const uint64_t checkpoint = read_position(tap, &p) ? ring_times_lowest(&p.since) : 0;

	ring_times_fini(&p.since);
	tap->pinged_at = now_of(tap);
	send_message(tap,
	    (struct region_message){.type = MESSAGE_PING,
		.number = monotonic_ns(),
		.value = checkpoint < MESSAGE_VALUE_MAX && !follow_is_stranded(region_of(tap))
		    ? checkpoint
		    : MESSAGE_VALUE_MAX});
}

/* ---------------------------------------------------------------- connections */

static void
disconnect(struct tap *tap)
{
	const uint64_t longest = tap->rebuffs >= REBUFFS_MAX ? REBUFFED_TICKS : RETRY_MAX_TICKS;

	unsubscribe(tap);
	tap_socket_close(&tap->socket);
	ring_times_fini(&tap->greeting.ranges);
	if (tap->phase == TAP_DUPLICATE)
		tap->diagnosis = (struct diagnosis){0};
	else
		tap->phase = TAP_CLOSED;
	if (tap->diagnosis.state != REGION_REFUSED)
		tap->clock_offset = 0;
	if (tap->phase == TAP_CLOSED &&
	    (tap->has_replied || tap->diagnosis.state == REGION_REFUSED))
		tap->rebuffs++;
	else
		tap->rebuffs = 0;
	tap->has_replied = tap->has_logged_in = tap->is_paused = false;
	tap->backoff = tap->backoff == 0 ? RETRY_MIN_TICKS : 2 * tap->backoff;
	if (tap->backoff > longest)
		tap->backoff = longest;
	tap->retry_at =
	    now_of(tap) + (tap->phase == TAP_DUPLICATE ? DUPLICATE_TICKS : tap->backoff);
}

/* The login is a `set`, which a server without users would execute. So it is sent only to a source
 * that has asked for it, and has expired already. */
static void
ask(struct tap *tap)
{
	const struct feed *feed = tap->feed;
	const struct remote_access *access = feed->access;

	tap->has_logged_in = feed->needs_login;
	if (feed->needs_login)
		buffer_printf(&tap->socket.out, "set auth 0 -1 %zu\r\n%s %s\r\n",
		    strlen(access->user) + 1 + strlen(access->password), access->user,
		    access->password);
	buffer_printf(
	    &tap->socket.out, "changes %s " CHANGES_HIGH_DATABASES "\r\n", feed->pool.name);
	tap->asked_ns = monotonic_ns();
	tap_socket_flush(&tap->socket);
}

/* Certificates contain neither an interface nor the final dot of an absolute name. */
static const char *
certified_name(const struct tap *tap, char name[REMOTE_HOST_SIZE])
{
	const char *given = tap->feed->access->remote.tls_name;
	struct slice host;

	if (given[0] == '\0')
		given = tap->uses_listed_name ? tap->place->listed_name : tap->place->server.host;
	host = host_without_interface(slice_of_string(given));
	if (host.len > 1 && host.ptr[host.len - 1] == '.')
		host.len--;
	region_text_copy(name, REMOTE_HOST_SIZE, host);
	return name;
}

/* A cluster often knows its members by address, while its certificate has the name in --remote. */
static bool
check_socket(struct tap *tap)
{
	char name[REMOTE_HOST_SIZE];

	if (!tap->socket.has_failed)
		return true;
	diagnosis_of_socket(
	    &tap->diagnosis, &tap->socket, tap->has_replied, certified_name(tap, name));
	if (diagnosis_is_wrong_name(&tap->socket)) {
		tap->uses_listed_name = !tap->uses_listed_name;
		if (tap->uses_listed_name && tap->place->member != 0 && tap->backoff == 0)
			tap->diagnosis = (struct diagnosis){0};
	}
	return false;
}

static void on_ready(evutil_socket_t fd, short what, void *context);

static bool
dial(struct tap *tap)
{
	SSL_CTX *tls = tap->feed->access->tls;
	char name[REMOTE_HOST_SIZE];
	SSL *ssl = NULL;

	tap->phase = TAP_ASKING;
	tap->heard_at = now_of(tap);
	tap->fastest_ns = UINT32_MAX;
	if (tls != NULL && (ssl = tls_client_begin(tls, certified_name(tap, name))) == NULL) {
		ERR_clear_error();
		return FAIL(
		    tap, REGION_DOWN, "cannot be called: TLS cannot start for the name %s", name);
	}
	tap_socket_open(&tap->socket, tap->feed->follower->base, &tap->address, ssl, on_ready, tap);
	ask(tap);
	return check_socket(tap);
}

/* ---------------------------------------------------------------- the source's messages */

/* The source has read CLOCK at some moment after this node has read SENT_NS. A slow round trip can
 * still prove that the clock is off, but does not say by how much. */
static bool
check_clock(struct tap *tap, uint64_t sent_ns, uint64_t clock)
{
	const uint64_t now = monotonic_ns(), wall = region_wall();
	const uint64_t trip = monotonic_ns() - sent_ns;
	const int64_t offset = (int64_t)(clock - (wall - trip / 2));
	bool is_right;

	if (sent_ns > now || sent_ns < tap->asked_ns)
		return FAIL_INVALID(tap);
	is_right =
	    diagnosis_check_clock(&tap->diagnosis, offset, trip / 2 + (trip - (now - sent_ns)));
	if (trip < tap->fastest_ns)
		tap->fastest_ns = trip;
	if (!is_right || trip <= tap->fastest_ns + tap->fastest_ns / 2 + JITTER_NS)
		tap->clock_offset = offset;
	return is_right;
}

/* Raises this node's clock to TIME, unless no clock that is right can have given it. */
static bool
check_time(struct tap *tap, uint64_t time)
{
	if (region_clock_raise(&region_of(tap)->clock, time))
		return true;
	return FAIL(tap, REGION_REFUSED,
	    "sent a time that is %llu ms ahead of this node's clock; synchronize the clocks with NTP",
	    (unsigned long long)((time - region_wall()) / REGION_MS));
}

static bool
check_settings(struct tap *tap)
{
	return diagnosis_check_greeting(&tap->diagnosis, &tap->greeting,
	    region_of(tap)->server->settings->region, tap->feed->name, &tap->feed->pool);
}

/* Leaves one connection to each node, at a listed address if there is one. */
static bool
check_others(struct tap *tap)
{
	struct place *place;
	struct tap *other;

	FOR_TAPS(other, place, tap->feed) {
		if (other == tap || other->phase != TAP_GREETED)
			continue;
		if (other->greeting.cluster != tap->greeting.cluster)
			return FAIL(tap, REGION_REFUSED,
			    "is not in one cluster with %s:%u; list only one cluster or one standalone server in servers= of --remote",
			    place->server.host, place->server.port);
		if (other->greeting.node != tap->greeting.node)
			continue;
		if (place->member == 0 || tap->place->member != 0) {
			tap->phase = TAP_DUPLICATE;
			return false;
		}
		other->phase = TAP_DUPLICATE;
		disconnect(other);
	}
	return true;
}

static bool
on_greeting(struct tap *tap, const struct region_message *m)
{
	const bool is_first = tap->phase == TAP_ACCEPTED;
	struct region_greeting g;

	if (!region_greeting_read(m->body, &g))
		return FAIL_INVALID(tap);
	ring_times_fini(&tap->greeting.ranges);
	tap->greeting = g;
	tap->greeting.members = SLICE_LITERAL("");
	if (!check_settings(tap) ||
	    (is_first && (!check_clock(tap, tap->asked_ns, m->value) || !check_others(tap))))
		return false;
	tap->phase = TAP_GREETED;
	places_learn(tap, g.members);
	if (is_first) {
		tap->greeted_at = now_of(tap);
		ping(tap);
	} else if (m->number == tap->serial) {
		return true;
	}
	tap->serial = m->number;
	/* The next tick answers a later greeting, so a flood of them uses no memory. */
	unsubscribe(tap);
	return !is_first || subscribe(tap);
}

static bool
on_records(struct tap *tap, const struct region_message *m)
{
	struct buffer records = {0};
	uint64_t latest;
	bool is_good;

	if (region_records_unpack(m, tap->feed->follower->unpacker, &records, &latest))
		is_good = check_time(tap, latest);
	else
		is_good = records.failed ? FAIL(tap, REGION_DOWN, "cannot be read: out of memory")
					 : FAIL_INVALID(tap);
	if (is_good && records.len > 0)
		inflow_records(tap->inflow, &records);
	buffer_fini(&records);
	return is_good;
}

/* A progress is S behind the source's clock, and a start at most S ahead of it. */
static bool
on_news(struct tap *tap, const struct region_message *m)
{
	set_flowing(tap, true);
	if (m->type == MESSAGE_RECORDS)
		return on_records(tap, m);
	if (m->type == MESSAGE_GAP) {
		if (!check_time(tap, region_progress(m->value)))
			return false;
		inflow_gap(tap->inflow, m->value,
		    tap->clock_offset < 0 ? (uint64_t)-tap->clock_offset : 0);
		return true;
	}
	if (!check_time(tap, m->value + REGION_SKEW))
		return false;
	inflow_progress(tap->inflow, m->value);
	tap->diagnosis = (struct diagnosis){0};
	return true;
}

static bool
on_message(struct tap *tap, const struct region_message *m)
{
	if (m->type == MESSAGE_GREETING)
		return on_greeting(tap, m);
	if (tap->phase != TAP_GREETED)
		return FAIL_INVALID(tap);
	if (m->type == MESSAGE_PONG)
		return check_clock(tap, m->number, m->value);
	if (tap->inflow == NULL)
		return true;
	if (m->type != MESSAGE_COPIED)
		return m->number != tap->subscription || on_news(tap, m);
	if (tap->copy != 0 && m->number == tap->copy) {
		tap->copy = 0;
		inflow_copied(tap->inflow);
	}
	return true;
}

static bool
on_line(struct tap *tap, struct slice line)
{
	struct feed *feed = tap->feed;

	if (line.len > 0 && line.ptr[line.len - 1] == '\r')
		line.len--;
	if (slice_is(line, CHANGES_ACCEPTED)) {
		tap->phase = TAP_ACCEPTED;
	} else if (!tap->has_logged_in && feed->access->user[0] != '\0' &&
	    diagnosis_wants_login(line)) {
		feed->needs_login = true;
		ask(tap);
	} else if (!tap->has_logged_in || !slice_is(line, "STORED")) {
		diagnosis_of_reply(&tap->diagnosis, line, feed->access->user, feed->pool.name);
		return false;
	}
	return true;
}

/* A reply in another protocol counts as one line. */
static bool
has_line(struct slice input)
{
	return input.len > 0 &&
	    (memchr(input.ptr, '\n', input.len) != NULL || input.len > LINE_MAX_BYTES ||
		input.ptr[0] < ' ');
}

static bool
is_full(const struct tap *tap)
{
	return tap->inflow != NULL && inflow_is_full(tap->inflow);
}

/* Takes what has arrived, as far as the inflow has room. */
static bool
take_input(struct tap *tap)
{
	struct slice input = tap_socket_input(&tap->socket);
	enum region_take result = MESSAGE_TAKEN;
	struct region_message m;

	while (tap->phase == TAP_ASKING && has_line(input))
		if (!on_line(tap, slice_take_until(&input, '\n')))
			return false;
	while (tap->phase != TAP_ASKING && !is_full(tap) &&
	    (result = region_message_take(&input, true, &m)) == MESSAGE_TAKEN)
		if (!on_message(tap, &m))
			return false;
	if (result == MESSAGE_INVALID)
		return FAIL_INVALID(tap);
	tap_socket_leave(&tap->socket, input);
	if (!check_socket(tap))
		return false;
	if (tap->is_paused != (tap->phase != TAP_ASKING && result == MESSAGE_TAKEN)) {
		tap->is_paused = !tap->is_paused;
		tap_socket_listen(&tap->socket, !tap->is_paused);
	}
	return true;
}

static void
on_ready(evutil_socket_t fd UNUSED, short what UNUSED, void *context)
{
	struct tap *tap = context;
	size_t n = 0;

	if (tap->is_paused)
		tap_socket_flush(&tap->socket);
	else
		n = tap_socket_run(&tap->socket);
	if (n > 0) {
		tap->has_replied = true;
		tap->heard_at = now_of(tap);
		(void)add_relaxed(&feed_status(tap->feed)->bytes, n);
	}
	if (!take_input(tap))
		disconnect(tap);
}

/* ---------------------------------------------------------------- the thread's events */

static bool
attend(struct tap *tap)
{
	const char *failure = tap->inflow != NULL ? inflow_failure(tap->inflow) : NULL;
	uint64_t horizon;

	if (failure != NULL && failure[0] != '\0')
		return FAIL(tap, REGION_REFUSED, "was rejected: %s", failure);
	if (failure != NULL)
		unsubscribe(tap);
	if (tap->inflow != NULL && inflow_take_copy(tap->inflow, &horizon)) {
		tap->copy = ++tap->requests;
		send_message(tap,
		    (struct region_message){
			.type = MESSAGE_COPY, .number = tap->copy, .value = horizon});
	}
	return tap->is_paused ? take_input(tap) : check_socket(tap);
}

void
tap_attend(struct tap *tap)
{
	if (tap->phase == TAP_GREETED && !attend(tap))
		disconnect(tap);
}

void
tap_review(struct tap *tap, bool resubscribes)
{
	if (tap->phase != TAP_GREETED)
		tap->retry_at = 0;
	else if (!check_settings(tap))
		disconnect(tap);
	else if (resubscribes)
		unsubscribe(tap);
}

static bool
keep_up(struct tap *tap)
{
	const uint64_t now = now_of(tap);

	if (tap->is_paused)
		tap->heard_at = tap->flowed_at = now;
	if (now - tap->heard_at > SILENCE_TICKS)
		return FAIL(tap, REGION_DOWN, "has stopped answering");
	if (now - tap->greeted_at == PROVEN_TICKS) {
		tap->diagnosis = (struct diagnosis){0};
		tap->backoff = tap->rebuffs = 0;
	}
	if (tap->inflow != NULL && now - tap->flowed_at > FLOW_TICKS) {
		set_flowing(tap, false);
		if (now - tap->heard_at < FLOW_TICKS)
			diagnosis_set(&tap->diagnosis, REGION_DOWN,
			    "reports no progress, as a node without a quorum does; check that region with ringctl status");
	}
	if (now - tap->pinged_at >= PING_TICKS && tap->socket.out.len == 0)
		ping(tap);
	return attend(tap) &&
	    ((tap->is_subscribed && tap->view == tap->feed->position.view) ||
		tap->socket.out.len > 0 || subscribe(tap));
}

static bool
tick(struct tap *tap)
{
	const bool is_needless = tap->rebuffs >= REBUFFS_MAX && tap->feed->is_covered;

	switch (tap->phase) {
	case TAP_CLOSED:
		return now_of(tap) < tap->retry_at + (is_needless ? NEEDLESS_TICKS : 0) ||
		    dial(tap);
	case TAP_DUPLICATE: /* a load balancer may lead to another node next time */
		return now_of(tap) < tap->retry_at || tap->feed->is_covered || dial(tap);
	case TAP_GREETED:
		return keep_up(tap);
	default:
		if (now_of(tap) - tap->heard_at <= HANDSHAKE_TICKS)
			return true;
		if (!tap->socket.is_connected)
			return FAIL(tap, REGION_DOWN, "cannot be reached: %s", strerror(ETIMEDOUT));
		return FAIL(tap, REGION_DOWN, "accepts connections, but does not answer");
	}
}

void
tap_tick(struct tap *tap)
{
	if (!tick(tap))
		disconnect(tap);
}

struct tap *
tap_new(struct place *place, const struct resolved_address *address)
{
	struct tap *tap = malloc(sizeof(*tap));

	if (tap == NULL)
		return NULL;
	*tap = (struct tap){.feed = place->feed, .place = place, .address = *address};
	LIST_INSERT_HEAD(&place->taps, tap, entry);
	return tap;
}

void
tap_free(struct tap **tap)
{
	disconnect(*tap);
	LIST_REMOVE(*tap, entry);
	free(*tap);
	*tap = NULL;
}

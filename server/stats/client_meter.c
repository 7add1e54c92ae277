/* server/stats/client_meter.c: see client_meter.h.
 *
 * A call of a handler is a sample with the probability 1 / distance, and then counts distance times.
 * The distance is 1 at the start of each second and doubles with the work that samples have caused.
 * So a quiet worker counts exactly, and the cost grows only with the logarithm of the load. */
#include "server/stats/client_meter.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/core/clock.h"
#include "server/core/load_gate.h"
#include "server/core/logins.h"
#include "server/core/protocol.h"
#include "server/stats/client_table.h"

#define WINDOW_MS 1000u
#define LINGER_MS 10000u /* after the last read */
#define LATE_MS   2500u  /* a worker that has not published for so long is left out */

/* A sample is one unit of work, and so are KEYS_PER_UNIT of its keys. */
#define UNITS_PER_DOUBLING 2048u
#define KEYS_PER_UNIT      32u

/* So much input always counts: such calls are too few for samples. */
#define LARGE_INPUT ((size_t)16 << 10)

/* If the table is too small for all clients, those with so many requests at a worker come first. */
#define BUSY_REQUESTS 100u

struct worker_meter {
	struct alarm alarm; /* the first member; ends the second */
	struct worker *worker;
	struct client_table *current;
	uint64_t began, chance, distance, units;

	/* The worker writes these under client_meter.lock. */
	LIST_ENTRY(worker_meter) all;
	struct client_table *last;
	uint64_t last_ms, last_ended; /* 0 = there is no LAST yet */

	struct client_table tables[2];
};

struct client_meter {
	struct lock lock;
	uint64_t until; /* atomic, written under LOCK; 0 = nobody asks */
	uint64_t since GUARDED_BY(lock);
	LIST_HEAD(, worker_meter) workers GUARDED_BY(lock);
};

struct client_meter *
client_meter_new(void)
{
	struct client_meter *meter = calloc(1, sizeof(*meter));

	if (meter != NULL)
		lock_init(&meter->lock, LOCK_CLIENT_METER);
	return meter;
}

void
client_meter_free(struct client_meter **meter)
{
	if (*meter != NULL)
		lock_fini(&(*meter)->lock);
	free(*meter);
	*meter = NULL;
}

/* ---------------------------------------------------------------- connections */

static bool
is_client(const struct conn *c)
{
	if (c->linked)
		return c->worker->server->cluster_hooks->is_sidecar(c);
	return !c->inner && !is_importer(c->from) && !conn_is_monitoring(c);
}

static void
copy_text(char *to, size_t size, const char *text)
{
	if (text != NULL)
		memcpy(to, text, strnlen(text, size - 1));
}

/* Returns the row of C's client, to which it adds what C has sent. */
static struct client_row *
update_row(struct conn *c)
{
	const struct protocol_ops *protocol = protocol_of(c);
	const struct slice user = conn_user_name(c);
	struct client_identity id = {.transport = c->endpoint.transport};
	struct client_row *row;

	memcpy(id.address, c->endpoint.address, sizeof(id.address));
	copy_text(id.protocol, sizeof(id.protocol), c->linked ? "sidecar" : protocol->name);
	if (user.len > 0 && !slice_is(user, USER_ANYBODY))
		memcpy(id.user, user.ptr, MIN(user.len, sizeof(id.user) - 1));
	if (c->session != NULL) {
		const struct client_names names = protocol->names_of(c);

		copy_text(id.name, sizeof(id.name), names.name);
		copy_text(id.library, sizeof(id.library), names.library);
		copy_text(id.version, sizeof(id.version), names.version);
	}
	row = client_table_row(c->worker->meter->current, &id);
	row->load.bytes_out += conn_take_sent(c);
	return row;
}

static void
count_connection(struct conn *c)
{
	struct client_row *row = update_row(c);

	row->load.connections++;
	row->load.blocked += conn_is_blocked(c) || conn_is_held(c);
	if (conn_full(c) && outq_sendable(&c->out)) {
		row->load.slow++;
		row->load.unsent_bytes += outq_bytes(&c->out);
	}
	if (row->busiest.port == 0)
		row->busiest.port = c->endpoint.port;
}

void
client_meter_closed(struct conn *c)
{
	/* The HTTP thread connects for each request, whatever its own client does. */
	if (c->worker->meter != NULL && is_client(c))
		update_row(c)->load.closed += c->from == NULL || !c->from->trusted;
}

/* ---------------------------------------------------------------- requests */

struct sample {
	const struct conn *conn;
	struct client_row *row;
	uint64_t keys;
};

static void
count_key(void *context, struct slice key)
{
	struct sample *s = context;
	struct worker_meter *m = s->conn->worker->meter;

	s->keys++;
	client_table_use(m->current, s->row, key, s->conn->endpoint.port, m->distance);
}

static void
add_requests(const struct sample *s, uint64_t requests)
{
	const uint64_t weight = requests * s->conn->worker->meter->distance;

	s->row->load.requests += weight;
	port_vote_add(&s->row->busiest, s->conn->endpoint.port, weight);
}

/* protocol_ops.inspect for a protocol whose parser changes nothing. */
static size_t
inspect_by_parsing(
    const struct conn *c, struct slice window, request_key_visitor *visit, void *context)
{
	struct command cmd;
	struct parse_error error;
	const enum parse_result result =
	    protocol_of(c)->parse((struct conn *)(uintptr_t)c, window, &cmd, &error);

	if (result != PARSE_COMMAND && result != PARSE_STREAM)
		return 0;
	if (command_infos[cmd.op].flags & (CMD_KEY | CMD_KEYS))
		visit(context, cmd.key);
	if (!(command_infos[cmd.op].flags & CMD_KEYS))
		return cmd.used;
	for (unsigned n = 1; n < INSPECTED_KEYS_MAX && cmd.rest.len > 0; n++)
		visit(context, slice_take_until(&cmd.rest, ' '));
	return cmd.used;
}

/* Counts the requests that begin in the first CONSUMED bytes of INPUT. */
static void
count_requests(struct sample *s, struct slice input, size_t consumed)
{
	const struct conn *c = s->conn;
	auto const inspect =
	    protocol_of(c)->inspect != NULL ? protocol_of(c)->inspect : inspect_by_parsing;

	for (size_t at = 0, used = 1; at < consumed && used > 0; at += used) {
		used = inspect(c, slice_of(input.ptr + at, input.len - at), count_key, s);
		add_requests(s, 1);
	}
}

/* Knuth's generator for MMIX. */
static bool
takes_sample(struct worker_meter *m)
{
	m->chance = m->chance * 6364136223846793005u + 1442695040888963407u;
	return (m->chance >> 32 & (m->distance - 1)) == 0;
}

/* The handler of STATE has consumed the first bytes of INPUT. */
static void
count_input(struct conn *c, enum conn_state state, struct slice input, size_t consumed)
{
	struct worker_meter *m = c->worker->meter;
	struct sample s = {.conn = c};

	if (consumed >= LARGE_INPUT)
		update_row(c)->load.bytes_in += consumed;
	if (!takes_sample(m))
		return;
	s.row = update_row(c);
	if (consumed < LARGE_INPUT)
		s.row->load.bytes_in += consumed * m->distance;
	/* A report can take the commands behind its own. In other states a request continues. */
	if (c->linked)
		add_requests(&s,
		    c->worker->server->cluster_hooks->inspect_sidecar(
			c, slice_of(input.ptr, consumed), count_key, &s));
	else if ((state == CONN_COMMANDS || state == CONN_REPORT) && protocol_of(c)->name != NULL)
		count_requests(&s, input, consumed);
	m->units += 1 + s.keys / KEYS_PER_UNIT;
	if (m->units >= UNITS_PER_DOUBLING) {
		m->units = 0;
		m->distance *= 2;
	}
}

static bool
metered_input(struct conn *c, struct slice *input)
{
	const enum conn_state state = c->state;
	const struct slice before = *input;
	const bool goes_on = c->worker->server->handlers[state].input(c, input);

	if (input->len < before.len && c->worker->meter != NULL && is_client(c))
		count_input(c, state, before, before.len - input->len);
	return goes_on;
}

static const struct conn_handler metered_handlers[CONN_STATES] = {
    [CONN_COMMANDS].input = metered_input,
    [CONN_KEYS].input = metered_input,
    [CONN_STREAM].input = metered_input,
    [CONN_RELAY].input = metered_input,
    [CONN_SWALLOW].input = metered_input,
    [CONN_REPORT].input = metered_input,
    [CONN_LINK].input = metered_input,
    [CONN_CHANGES].input = metered_input,
    [CONN_CLOSING].input = metered_input,
};
static_assert(CONN_STATES == 9, "each state has a handler");

/* ---------------------------------------------------------------- a worker's seconds */

static void
begin_second(struct worker_meter *m)
{
	m->began = monotonic_ms();
	m->distance = 1;
	m->units = 0;
	alarm_set(m->worker, &m->alarm, worker_clock_ms(m->worker) + WINDOW_MS);
}

static void
end_second(struct alarm *alarm)
{
	struct worker_meter *m = (struct worker_meter *)alarm;
	struct client_meter *meter = m->worker->server->client_meter;
	struct client_table *const ended = m->current;
	const uint64_t now = monotonic_ms();
	struct conn *c;

	TAILQ_FOREACH(c, &m->worker->conns, all)
		if (is_client(c))
			count_connection(c);
	lock_take(&meter->lock);
	m->current = m->last;
	m->last = ended;
	m->last_ms = MAX(now - m->began, 1);
	m->last_ended = now;
	if (now >= meter->until)
		store_relaxed(&meter->until, 0);
	lock_release(&meter->lock);
	memset(m->current, 0, sizeof(*m->current));
	begin_second(m);
	if (load_relaxed(&meter->until) == 0)
		client_meter_stop(m->worker);
}

void
client_meter_wake(struct worker *w)
{
	struct client_meter *meter = w->server->client_meter;
	struct worker_meter *m;
	struct conn *c;

	if (load_relaxed(&meter->until) == 0 || w->meter != NULL || load_relaxed(&w->stopping) ||
	    (m = calloc(1, sizeof(*m))) == NULL)
		return;
	m->alarm.ring = end_second;
	m->worker = w;
	m->current = &m->tables[0];
	m->last = &m->tables[1];
	m->chance = monotonic_ms() + w->id;
	TAILQ_FOREACH(c, &w->conns, all)
		(void)conn_take_sent(c);
	lock_take(&meter->lock);
	LIST_INSERT_HEAD(&meter->workers, m, all);
	lock_release(&meter->lock);
	w->meter = m;
	w->handlers = metered_handlers;
	begin_second(m);
}

void
client_meter_stop(struct worker *w)
{
	struct client_meter *meter = w->server->client_meter;

	ASSERT(worker_is_own(w));
	if (w->meter == NULL)
		return;
	alarm_cancel(w, &w->meter->alarm);
	lock_take(&meter->lock);
	LIST_REMOVE(w->meter, all);
	lock_release(&meter->lock);
	free(w->meter);
	w->meter = NULL;
	w->handlers = w->server->handlers;
}

/* ---------------------------------------------------------------- reading */

/* Returns how many workers have published since OLDEST. */
static unsigned
add_workers(struct client_meter *meter, struct client_table *sum, uint64_t oldest, uint64_t least,
    uint64_t below)
{
	const struct worker_meter *m;
	unsigned count = 0;

	ASSERT(lock_is_held(&meter->lock));
	LIST_FOREACH(m, &meter->workers, all) {
		if (m->last_ended <= oldest)
			continue;
		client_table_add(sum, m->last, m->last_ms, least, below);
		count++;
	}
	return count;
}

bool
client_meter_read(struct worker *w, struct client_table *sum, unsigned *missing)
{
	const struct server *server = w->server;
	struct client_meter *meter = server->client_meter;
	const uint64_t now = monotonic_ms(), oldest = now - MIN(now, LATE_MS);
	bool is_ready;

	lock_take(&meter->lock);
	if (meter->until == 0)
		meter->since = now;
	store_relaxed(&meter->until, now + LINGER_MS);
	(void)add_workers(meter, sum, oldest, BUSY_REQUESTS, UINT64_MAX);
	*missing = server->worker_count - add_workers(meter, sum, oldest, 0, BUSY_REQUESTS);
	is_ready = *missing == 0 || meter->since <= oldest;
	lock_release(&meter->lock);
	for (uint32_t i = 0; *missing > 0 && i < server->worker_count; i++)
		if (server->workers[i]->wake_fd >= 0)
			worker_wake(server->workers[i]);
	return is_ready;
}

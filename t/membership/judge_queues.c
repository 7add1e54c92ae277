/* t/membership/judge_queues.c: see judge_queues.h. */
#include "t/membership/judge_queues.h"

#include <stdarg.h>
#include <stdio.h>

#include "proto/resp/take.h"
#include "server/replicate/replicate.h"
#include "slab/structure.h"
#include "t/membership/judge.h"

#define CLIENTS    (JUDGE_QUEUES + JUDGE_MOVERS)
#define THINK_MS   60u
#define JOBS       60u /* of 400 bytes: a tree of two slices */
#define COPY_EVERY 8u
#define NAME_ROOM  32u

static unsigned
database_of(unsigned n)
{
	return n == 0 ? WHOLE_GROUPED_DB : 1;
}

static void
write_prefix(const struct judge *j, unsigned n, char prefix[NAME_ROOM])
{
	const bool has_tag = n > 0 && n < JUDGE_QUEUES;

	(void)snprintf(prefix, NAME_ROOM, "%s%u.%u%s", has_tag ? "{" : "", n,
	    j->queues.all[n].generation, has_tag ? "}" : "");
}

/* ---------------------------------------------------------------- requests */

static void __attribute__((format(printf, 2, 3)))
add(struct judge_queue *q, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	whole_add_command(&q->connection, format, args);
	va_end(args);
	q->replies++;
}

static void
add_transaction(struct judge_queue *q, const char *p)
{
	add(q, "MULTI");
	add(q, "GET %strail", p);
	add(q, "LLEN %sids", p);
	add(q, "ZCARD %sset", p);
	add(q, "XLEN %sstream", p);
	add(q, "LINDEX %sjobs -1", p);
	add(q, "HGET %sodd id", p);
	add(q, "LINDEX %scopy -1", p);
	add(q, "APPEND %strail %04u", p, q->id);
	add(q, "RPUSH %sids %u", p, q->id);
	add(q, "ZADD %sset 0 %u", p, q->id);
	add(q, "XADD %sstream * id %u", p, q->id);
	add(q, "RPUSH %sjobs %0400u", p, q->id);
	add(q, "LTRIM %sjobs -%u -1", p, JOBS);
	if (q->id % 2 == 1)
		add(q, "HSET %sodd id %u", p, q->id);
	else
		add(q, "DEL %sodd", p);
	if (q->id % COPY_EVERY == 0) {
		add(q, "COPY %sjobs %snew", p, p);
		add(q, "RENAME %snew %scopy", p, p);
	}
	add(q, "EXEC");
}

static void
add_move(struct judge_queue *q, const char *p, bool renames)
{
	add(q, "MULTI");
	if (q->confirmed == 0)
		add(q, "RPUSH %s.0 job", p);
	else
		add(q, "EXISTS %s.0 %s.1", p, p);
	add(q, "EXEC");
	if (q->confirmed > 0)
		add(q, "%s %s.%u %s.%u", renames ? "RENAME" : "RPOPLPUSH", p, q->id % 2, p,
		    1 - q->id % 2);
}

static void
begin_again(struct judge *j, struct judge_queue *q)
{
	whole_disconnect(j->all, &q->connection);
	q->generation++;
	q->confirmed = q->id = q->replies = 0;
}

static void
send_next(struct judge *j, unsigned n)
{
	struct judge_queue *q = &j->queues.all[n];
	struct whole *a = j->all;
	char prefix[NAME_ROOM];

	if (q->id + 1 == QUEUE_IDS)
		begin_again(j, q);
	q->due = a->now + THINK_MS * MILLISECOND;
	if (q->connection.c == NULL &&
	    !whole_connect(a, (unsigned)random_below(&a->r, a->options.count), &q->connection))
		return;
	write_prefix(j, n, prefix);
	q->connection.request.len = 0;
	q->id++;
	add(q, "SELECT %u", database_of(n));
	if (n < JUDGE_QUEUES)
		add_transaction(q, prefix);
	else
		add_move(q, prefix, n % 2 == 0);
	q->waits = a->options.sync_second && random_below(&a->r, 4) == 0;
	if (q->waits)
		add(q, "WAITAOF 1 1 1000");
	q->due = a->now + JUDGE_TIMEOUT;
	whole_send(a, &q->connection);
}

/* ---------------------------------------------------------------- replies */

static size_t
number_of(struct slice digits)
{
	size_t n = 0;

	for (size_t i = 0; i < digits.len; i++)
		n = 10 * n + (size_t)(digits.ptr[i] - '0');
	return n;
}

/* Returns the last id in TRAIL that is a multiple of STEP, or 0. */
static size_t
last_id(struct slice trail, unsigned step)
{
	for (size_t end = trail.len; end > 0; end -= QUEUE_DIGITS) {
		const size_t id = number_of(slice_of(trail.ptr + end - QUEUE_DIGITS, QUEUE_DIGITS));

		if (id % step == 0)
			return id;
	}
	return 0;
}

static void
expect(const struct judge *j, unsigned n, struct slice *results, const char *key, size_t expected)
{
	struct resp_element e;
	size_t found;

	(void)resp_take(results, &e);
	found = e.type == '_' ? 0 : number_of(e.text);
	if (found != expected)
		judge_fail(j, JUDGE_KEYS, "torn: the key %s of queue %u has %zu, not %zu", key, n,
		    found, expected);
}

static void
take_transaction(struct judge *j, unsigned n, struct slice results, bool is_confirmed)
{
	struct judge_queue *q = &j->queues.all[n];
	struct resp_element e;
	const struct slice trail =
	    resp_take(&results, &e) && e.type == '$' ? e.text : SLICE_LITERAL("");
	const size_t count = trail.len / QUEUE_DIGITS, last = last_id(trail, 1);

	if (count >= q->id)
		judge_fail(j, JUDGE_KEYS, "invented: queue %u has %zu transactions", n, count);
	if (count < q->confirmed || memcmp(trail.ptr, q->trail, q->confirmed * QUEUE_DIGITS) != 0)
		judge_fail(j, JUDGE_KEYS, "lost: the %zu transactions of queue %u lack one of %zu",
		    count, n, q->confirmed);
	expect(j, n, &results, "ids", count);
	expect(j, n, &results, "set", count);
	expect(j, n, &results, "stream", count);
	expect(j, n, &results, "jobs", last);
	expect(j, n, &results, "odd", last % 2 == 1 ? last : 0);
	expect(j, n, &results, "copy", last_id(trail, COPY_EVERY));
	if (!is_confirmed)
		return;
	(void)snprintf(
	    mempcpy(q->trail, trail.ptr, trail.len), QUEUE_DIGITS + 1, "%04u", q->id % QUEUE_IDS);
	q->confirmed = count + 1;
}

static void
take_move(struct judge *j, unsigned n, struct slice results, bool is_confirmed)
{
	if (slice_take_prefix(&results, ":0"))
		judge_fail(j, JUDGE_KEYS, "lost: neither key of mover %u has the list", n);
	if (is_confirmed && slice_take_prefix(&results, ":"))
		j->queues.all[n].confirmed = 1;
}

/* False if replies are missing. Only EXEC and WAITAOF answer with arrays. */
static bool
take_replies(struct judge *j, unsigned n)
{
	struct judge_queue *q = &j->queues.all[n];
	struct slice rest = slice_of(q->connection.reply.bytes, q->connection.reply.len),
		     results = {0};
	bool is_confirmed = !j->all->options.sync_second;
	struct resp_element e;

	for (unsigned i = 1; i <= q->replies; i++) {
		if (rest.len == 0 || !resp_take(&rest, &e))
			return false;
		if (e.type == '*' && q->waits && i == q->replies)
			is_confirmed = memmem(rest.ptr, rest.len, ":0", 2) == NULL;
		else if (e.type == '*')
			results = rest;
		for (int64_t left = e.type == '*' ? e.number : 0; left > 0; left--)
			if (!resp_take(&rest, &e))
				return false;
	}
	if (results.len > 0)
		(n < JUDGE_QUEUES ? take_transaction : take_move)(j, n, results, is_confirmed);
	q->is_checked |= results.len > 0;
	j->answers += results.len > 0;
	j->errors += results.len == 0;
	return true;
}

static void
await_replies(struct judge *j, unsigned n)
{
	struct judge_queue *q = &j->queues.all[n];
	const bool is_complete = j->all->replied && take_replies(j, n);

	if (!is_complete && q->connection.c != NULL && j->all->now < q->due)
		return;
	if (!is_complete || random_below(&j->all->r, 4) == 0)
		whole_disconnect(j->all, &q->connection);
	q->replies = 0;
	q->due = j->all->now + random_below(&j->all->r, THINK_MS) * MILLISECOND;
}

/* ---------------------------------------------------------------- the holders */

static struct slice
stored_name(const struct judge *j, unsigned n, const char *key, char name[2 * NAME_ROOM])
{
	char prefix[NAME_ROOM];

	write_prefix(j, n, prefix);
	(void)snprintf(name, (size_t)2 * NAME_ROOM, KEY_MAGIC "%c%s%s",
	    (char)(0x80u | database_of(n)), prefix, key);
	return slice_of_string(name);
}

static size_t
ids_at(const struct whole_node *node, struct slice name)
{
	const struct store_key key = store_key(node->m.server.store, name.ptr, name.len);
	struct store_entry entry;
	size_t count = 0;

	store_enter(node->m.server.store, &key, &entry);
	if (entry.found)
		count = entry.view.type == STORE_STRING ? entry.view.size / QUEUE_DIGITS
							: structure_view_count(&entry.view);
	store_leave(&entry);
	return count;
}

/* Whether NODE is a complete replica of NAME by the newest topology. */
static bool
may_succeed(const struct judge *j, const struct whole_node *node, struct slice name)
{
	const struct cluster *cl = node->cluster;
	const struct topology *t = cl->topology;
	unsigned self, primary;

	return topology_epoch(t) == j->queues.epoch && !cl->withheld &&
	    topology_find_id(t, node->id, &self) && topology_node(t, self)->eligible &&
	    map_holds(t, ring_hash_key(topology_kind(t), name), node->id, &primary) &&
	    primary != self && primary != MAP_NOBODY &&
	    replicate_learner_rank(cl->replicate, topology_node(t, primary)->id) == 0;
}

static void
check_replicas(const struct judge *j, unsigned n)
{
	char rooms[2][2 * NAME_ROOM];
	const struct slice trail = stored_name(j, n, "trail", rooms[0]),
			   ids = stored_name(j, n, "ids", rooms[1]);

	for (const struct whole_node *node = j->all->nodes;
	     node < j->all->nodes + j->all->options.count; node++) {
		size_t count;

		if (node->phase != WHOLE_SERVES || !may_succeed(j, node, trail))
			continue;
		count = ids_at(node, trail);
		if (count < j->queues.all[n].confirmed || count != ids_at(node, ids))
			judge_fail(j, JUDGE_KEYS,
			    "unfit: the replica %s has %zu and %zu ids of queue %u, and %zu are confirmed",
			    node->name, count, ids_at(node, ids), n, j->queues.all[n].confirmed);
	}
}

/* Whether each replica has KEY or OTHER, which must have the same replicas. */
static bool
is_on_replicas(const struct judge *j, unsigned n, const char *key, const char *other)
{
	char rooms[2][2 * NAME_ROOM];
	const struct slice name = stored_name(j, n, key, rooms[0]);

	for (const struct whole_node *node = j->all->nodes;
	     node < j->all->nodes + j->all->options.count; node++)
		if (node->phase == WHOLE_SERVES && may_succeed(j, node, name) &&
		    ids_at(node, name) == 0 &&
		    ids_at(node, stored_name(j, n, other, rooms[1])) == 0)
			return false;
	return true;
}

/* With a single primary, one replica takes over both keys of a mover. */
static bool
survives_failover(const struct judge *j, unsigned n)
{
	if (j->queues.is_single)
		return is_on_replicas(j, n, ".0", ".1");
	return is_on_replicas(j, n, ".0", ".0") || is_on_replicas(j, n, ".1", ".1");
}

/* ---------------------------------------------------------------- the judge's calls */

/* A flush ignores transactions, and one that has failed can take effect until the faults are healed.
 * A cluster that has become a cache promises less. */
void
judge_queues_step(struct judge *j)
{
	if (!j->all->options.queues)
		return;
	for (unsigned i = 0; i < j->all->options.count; i++) {
		if (j->nodes[i].epoch <= j->queues.epoch || j->all->nodes[i].phase == WHOLE_DOWN)
			continue;
		j->queues.epoch = j->nodes[i].epoch;
		j->queues.is_single = topology_is_single(j->all->nodes[i].cluster->topology);
		j->queues.are_void |= j->queues.all[0].id > 0 &&
		    !topology_is_durable(j->all->nodes[i].cluster->topology);
	}
	for (unsigned n = 0; n < CLIENTS && !j->queues.are_void; n++) {
		const struct judge_queue *q = &j->queues.all[n];

		if (q->replies > 0)
			await_replies(j, n);
		if (q->replies == 0 && !j->rests && j->all->now >= q->due)
			send_next(j, n);
		if (n < JUDGE_QUEUES)
			check_replicas(j, n);
		else if (q->confirmed > 0 && !survives_failover(j, n))
			judge_fail(j, JUDGE_KEYS, "unfit: replicas lack both keys of mover %u", n);
	}
}

void
judge_queues_settle(struct judge *j)
{
	const uint64_t end = j->all->now + JUDGE_WRITABLE_MS * MILLISECOND;

	if (!j->all->options.queues || !topology_is_durable(j->all->nodes[0].cluster->topology))
		return;
	for (unsigned n = 0; n < CLIENTS; n++) {
		j->queues.all[n].is_checked = false;
		if (j->queues.are_void)
			begin_again(j, &j->queues.all[n]);
	}
	j->queues.are_void = false;
	for (unsigned n = 0; n < CLIENTS; n++) {
		while (!j->queues.all[n].is_checked && j->all->now < end)
			judge_step(j, end);
		/* The voters may turn durable mode off only now, and the clients stop then. */
		if (!topology_is_durable(j->all->nodes[0].cluster->topology))
			return;
		if (!j->queues.all[n].is_checked)
			judge_fail(
			    j, JUDGE_KEYS, "unavailable: no transaction of queue %u succeeds", n);
	}
}

void
judge_queues_end(struct judge *j)
{
	for (struct judge_queue *q = j->queues.all; q < j->queues.all + CLIENTS; q++) {
		whole_disconnect(j->all, &q->connection);
		answer_free(&q->connection.request);
		answer_free(&q->connection.reply);
	}
}

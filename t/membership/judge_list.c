/* t/membership/judge_list.c: see judge_list.h. */
#include "t/membership/judge_list.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/number.h"
#include "cluster/holders.h"
#include "proto/resp/take.h"
#include "slab/structure.h"
#include "t/membership/judge.h"

#define KEYS       5u
#define ID_DIGITS  6u
#define NAME_ROOM  32u
#define BATCH      32u /* elements or strings in a request that fills the memory */
#define AUDIT_STEP 256u

/* The longest pauses between two requests of a client. */
#define THINK_MS       200u
#define MOVER_THINK_MS 6000u

/* An available list answers within this time, even behind a slow copy. */
#define ANSWER_TIMEOUT (20 * SECOND)

static unsigned
below(struct judge *j, unsigned n)
{
	return (unsigned)random_below(&j->all->r, n);
}

/* ---------------------------------------------------------------- the nodes */

static struct slice
stored_name(const struct judge_list *l, unsigned key, char name[NAME_ROOM])
{
	(void)snprintf(
	    name, NAME_ROOM, KEY_MAGIC "%c{%u}%u", (char)(0x80u | l->database), l->tag, key);
	return slice_of_string(name);
}

/* By the topology that N has. */
static bool
is_primary(const struct judge *j, const struct whole_node *n)
{
	return n->phase != WHOLE_DOWN &&
	    cluster_owns(n->cluster, n->cluster->topology, j->list.point);
}

unsigned
judge_list_holder(const struct judge *j, unsigned rank)
{
	const struct topology *t = j->all->nodes[0].cluster->topology;
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned count = topology_copies(t, j->list.point, holders);

	ASSERT(rank < count);
	return (unsigned)(topology_node_name(t, holders[rank]).ptr[0] - 'a');
}

/* The length of KEY at its primary, or 0 if no primary is up. */
static size_t
length_of(const struct judge *j, unsigned key)
{
	char room[NAME_ROOM];
	const struct slice name = stored_name(&j->list, key, room);
	size_t length = 0;

	for (unsigned i = 0; i < j->all->options.count; i++) {
		struct store *store = j->all->nodes[i].m.server.store;
		struct store_entry entry;
		struct store_key k;

		if (!is_primary(j, &j->all->nodes[i]))
			continue;
		k = store_key(store, name.ptr, name.len);
		store_enter(store, &k, &entry);
		if (entry.found)
			length = MAX(length, structure_view_count(&entry.view));
		store_leave(&entry);
	}
	return length;
}

static unsigned
longest_key(const struct judge *j)
{
	unsigned longest = 0;

	for (unsigned key = 1; key < KEYS; key++)
		if (length_of(j, key) > length_of(j, longest))
			longest = key;
	return longest;
}

/* Whether the reply of PRIMARY to C may get lost now. */
static bool
may_lose_reply(const struct judge *j, const struct list_client *c, unsigned primary)
{
	const struct whole *a = j->all;
	const unsigned node = c->connection.node;
	const bool link_broke = (j->failed & JUDGE_NETWORK) && node != primary &&
	    MIN(j->nodes[node].lost_link, j->nodes[primary].lost_link) >= c->begun;

	if (!j->nodes[primary].answers || a->nodes[primary].disk.failing != 0)
		return true;
	return link_broke || whole_is_apart(a, node, primary) || !whole_is_running(&a->nodes[node]);
}

static void
watch_primaries(const struct judge *j, struct list_client *c)
{
	for (unsigned i = 0; i < j->all->options.count; i++) {
		const struct whole_node *n = &j->all->nodes[i];

		if (is_primary(j, n) && (j->nodes[i].answers || !whole_is_running(n)))
			c->primaries |= 1u << i;
		if ((c->primaries >> i & 1) && may_lose_reply(j, c, i))
			c->is_disturbed = true;
	}
}

/* ---------------------------------------------------------------- requests */

static void __attribute__((format(printf, 2, 3)))
add(struct list_client *c, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	whole_add_command(&c->connection, format, args);
	va_end(args);
	c->replies++;
}

/* False if the node that was drawn accepts no connection. */
static bool
begin_request(struct judge *j, struct list_client *c)
{
	ASSERT(c->replies == 0);
	c->succeeded = c->is_disturbed = c->waits = false;
	if (c->connection.c == NULL &&
	    !whole_connect(j->all, below(j, j->all->options.count), &c->connection))
		return false;
	c->connection.request.len = 0;
	c->begun = j->all->now;
	c->primaries = 0;
	add(c, "SELECT %u", j->list.database);
	whole_send(j->all, &c->connection);
	watch_primaries(j, c);
	return true;
}

static void
add_confirmation(const struct judge *j, struct list_client *c)
{
	c->waits = j->all->options.sync_second;
	if (c->waits)
		add(c, "WAITAOF 1 0 1000");
}

static void
add_push(struct judge *j, struct list_client *c, unsigned key, unsigned count)
{
	struct judge_list *l = &j->list;
	struct buffer elements = {0};

	ASSERT(l->pushed + count <= LIST_ELEMENTS);
	c->first = l->pushed;
	c->count = count;
	for (unsigned i = 0; i < count; i++) {
		const size_t padding = l->element_size - ID_DIGITS;

		buffer_printf(&elements, " %0*u", (int)ID_DIGITS, l->pushed);
		memset(buffer_extend(&elements, padding), '0', padding);
		l->states[l->pushed++] = ELEMENT_UNSURE;
	}
	add(c, "RPUSH {%u}%u%.*s", l->tag, key, (int)elements.len, elements.data);
	buffer_fini(&elements);
	add_confirmation(j, c);
}

static void
add_pop(struct judge *j, struct list_client *c)
{
	const unsigned tag = j->list.tag, key = longest_key(j);

	switch (below(j, 5)) {
	case 0:
		add(c, "LPOP {%u}%u", tag, key);
		break;
	case 1:
		add(c, "LMPOP 2 {%u}0 {%u}%u LEFT", tag, tag, key);
		break;
	case 2:
		add(c, "MULTI");
		add(c, "RPOP {%u}%u", tag, key);
		add(c, "EXEC");
		break;
	case 3:
		add(c, "BLPOP {%u}0 0.3", tag);
		break;
	default:
		add(c, "BRPOP {%u}%u {%u}%u 0.3", tag, below(j, KEYS), tag, key);
	}
	if (below(j, 2) == 0)
		add_confirmation(j, c);
}

static void
add_move(struct judge *j, struct list_client *c)
{
	const unsigned tag = j->list.tag, from = longest_key(j);
	const unsigned to = (from + 1 + below(j, KEYS - 1)) % KEYS;

	switch (below(j, 5)) {
	case 0:
		add(c, "COPY {%u}%u {%u}spare REPLACE", tag, from, tag);
		if (below(j, 2) == 0)
			add(c, "DEL {%u}spare", tag);
		break;
	case 1: /* a rename for which the replicas need the whole list */
		add(c, "MULTI");
		add(c, "COPY {%u}%u {%u}new", tag, from, tag);
		add(c, "RENAME {%u}new {%u}%u", tag, tag, from);
		add(c, "RENAMENX {%u}%u {%u}%u", tag, from, tag, to);
		add(c, "EXEC");
		break;
	default:
		add(c, "RENAMENX {%u}%u {%u}%u", tag, from, tag, to);
	}
}

static void
send_next(struct judge *j, unsigned n)
{
	struct list_client *c = &j->list.clients[n];

	if (!begin_request(j, c))
		return;
	if (n == LIST_MOVER)
		add_move(j, c);
	else if (n == LIST_PRODUCER)
		add_push(j, c, below(j, 2) == 0 ? 0 : longest_key(j), 1 + below(j, 5));
	else
		add_pop(j, c);
}

/* ---------------------------------------------------------------- replies */

/* Takes one reply, with all that it contains, off REST. False if it is incomplete. */
static bool
take_reply(struct slice *rest, struct slice *reply)
{
	struct resp_element e;

	*reply = *rest;
	for (int64_t left = 1; left > 0; left--) {
		if (rest->len == 0 || !resp_take(rest, &e))
			return false;
		if (e.type == '*')
			left += e.number;
	}
	reply->len -= rest->len;
	return true;
}

/* Takes the next element of the list off REPLY, and checks that it may exist. */
static bool
take_element(const struct judge *j, struct slice *reply, uint32_t *id)
{
	struct resp_element e;

	do {
		if (reply->len == 0 || !resp_take(reply, &e))
			return false;
	} while (e.type != '$' || e.text.ptr[0] == '{');
	if (e.text.len != j->list.element_size ||
	    !number_parse_u32(slice_of(e.text.ptr, ID_DIGITS), id) || *id >= j->list.pushed)
		judge_fail(j, JUDGE_KEYS, "invented: the list has an element that nobody pushed");
	if (j->list.states[*id] == ELEMENT_ABSENT)
		judge_fail(
		    j, JUDGE_KEYS, "repeated: element %u was delivered or refused before", *id);
	return true;
}

static bool
contains(struct slice text, const char *words)
{
	return text.len > 0 && memmem(text.ptr, text.len, words, strlen(words)) != NULL;
}

static bool
is_error(struct slice reply)
{
	(void)slice_take_prefix(&reply, "*1\r\n");
	return slice_take_prefix(&reply, "-");
}

/* Whether REPLY promises that the command has not run. */
static bool
is_refusal(struct slice reply)
{
	return contains(reply, "nothing was changed") || contains(reply, "no node can answer") ||
	    contains(reply, "-OOM");
}

/* A pop may have delivered an element before its push is answered. */
static void
take_push(struct judge *j, const struct list_client *c, bool is_confirmed)
{
	for (unsigned id = c->first; id < c->first + c->count; id++) {
		if (j->list.states[id] != ELEMENT_UNSURE)
			continue;
		if (is_confirmed)
			j->list.states[id] = ELEMENT_CONFIRMED;
		else if (is_refusal(c->result))
			j->list.states[id] = ELEMENT_ABSENT;
	}
}

static void
take_pop(struct judge *j, const struct list_client *c, bool is_confirmed)
{
	struct judge_list *l = &j->list;
	struct slice rest = c->result;
	uint32_t id;

	if (take_element(j, &rest, &id)) {
		l->states[id] = is_confirmed ? ELEMENT_ABSENT : ELEMENT_MAY_RETURN;
		l->popped_at = j->all->now;
	} else if (c->result.len == 0 || (c->is_disturbed && !is_refusal(c->result))) {
		l->excused++;
	} else if (c->succeeded && length_of(j, longest_key(j)) == 0) {
		l->popped_at = j->all->now;
	}
}

/* Copies the beginning of TEXT without the lengths and line ends of the protocol. */
static const char *
abridge(struct slice text, char *line, size_t room)
{
	struct resp_element e;
	size_t used = 0;

	line[0] = '\0';
	while (used < room && text.len > 0 && resp_take(&text, &e)) {
		const size_t shown = e.text.len > 200 ? ID_DIGITS : e.text.len;

		if (e.type != '*' && e.type != '_')
			used += (size_t)snprintf(
			    line + used, room - used, " %.*s", (int)shown, e.text.ptr);
	}
	return line;
}

static void
note_reply(struct judge *j, const struct list_client *c)
{
	const struct whole_client *w = &c->connection;
	char request[100], reply[160];

	whole_note(j->all, "sent to %c at %" PRIu64 " ms%s:%s ->%s", 'a' + w->node,
	    c->begun / MILLISECOND, c->is_disturbed ? ", and disturbed" : "",
	    abridge(slice_of(w->request.bytes, w->request.len), request, sizeof(request)),
	    abridge(slice_of(w->reply.bytes, w->reply.len), reply, sizeof(reply)));
}

/* Ends the request of client N if all replies have come, or if its connection has closed. */
static void
take_replies(struct judge *j, unsigned n)
{
	struct list_client *c = &j->list.clients[n];
	struct slice rest = slice_of(c->connection.reply.bytes, c->connection.reply.len), reply;
	bool is_confirmed = !j->all->options.sync_second;
	unsigned taken = 0;

	c->result = SLICE_LITERAL("");
	while (take_reply(&rest, &reply)) {
		taken++;
		if (taken == c->replies - c->waits)
			c->result = reply;
		else if (taken == c->replies)
			is_confirmed = slice_take_prefix(&reply, "*2\r\n:1");
	}
	if (taken < c->replies && c->connection.c != NULL)
		return;
	c->succeeded = c->result.len > 0 && !is_error(c->result);
	if (j->all->traces || n == LIST_MOVER || (!c->succeeded && !is_refusal(c->result)))
		note_reply(j, c);
	if (n < LIST_CONSUMERS)
		take_pop(j, c, is_confirmed);
	else if (n == LIST_PRODUCER)
		take_push(j, c, is_confirmed && c->succeeded);
	j->answers += c->succeeded;
	j->errors += !c->succeeded;
	c->replies = 0;
	c->due = j->all->now + below(j, n == LIST_MOVER ? MOVER_THINK_MS : THINK_MS) * MILLISECOND;
	if (!c->succeeded || below(j, 4) == 0)
		whole_disconnect(j->all, &c->connection);
}

void
judge_list_step(struct judge *j)
{
	if (!j->all->options.large_list)
		return;
	for (unsigned n = 0; n < LIST_CLIENTS; n++) {
		struct list_client *c = &j->list.clients[n];

		if (c->replies > 0) {
			watch_primaries(j, c);
			if (j->all->replied)
				take_replies(j, n);
		} else if (j->list.runs && n != LIST_AUDITOR && j->all->now >= c->due) {
			send_next(j, n);
		}
	}
}

/* ---------------------------------------------------------------- waiting */

static void
await_reply(struct judge *j, const struct list_client *c)
{
	const uint64_t end = j->all->now + ANSWER_TIMEOUT;

	while (c->replies > 0 && j->all->now < end)
		judge_step(j, end);
	if (c->replies == 0)
		return;
	note_reply(j, c);
	judge_fail(j, JUDGE_KEYS, "unavailable: a request for the list gets no reply");
}

void
judge_list_move(struct judge *j)
{
	await_reply(j, &j->list.clients[LIST_MOVER]);
	send_next(j, LIST_MOVER);
	await_reply(j, &j->list.clients[LIST_MOVER]);
}

void
judge_list_await_push(struct judge *j, unsigned milliseconds)
{
	const struct list_client *c = &j->list.clients[LIST_PRODUCER];
	const uint64_t begin = j->all->now, end = begin + milliseconds * MILLISECOND;

	while (j->all->now < end && !(c->succeeded && c->begun >= begin))
		judge_step(j, end);
}

void
judge_list_expect_pops(struct judge *j, unsigned milliseconds, unsigned gap_ms)
{
	const uint64_t begin = j->all->now, end = begin + milliseconds * MILLISECOND;

	while (j->list.popped_at <= end) {
		if (j->all->now > MAX(begin, j->list.popped_at) + gap_ms * MILLISECOND) {
			whole_note(j->all, "pops are overdue");
			judge_list_audit(j); /* a loss is the worse violation */
			judge_fail(j, JUDGE_KEYS, "unavailable: no pop succeeds for %u ms", gap_ms);
		}
		judge_run(j, 10);
	}
}

/* ---------------------------------------------------------------- the audit */

static struct slice
read_range(struct judge *j, unsigned key, unsigned first)
{
	struct list_client *c = &j->list.clients[LIST_AUDITOR];
	const uint64_t end = j->all->now + ANSWER_TIMEOUT;

	while (j->all->now < end) {
		if (begin_request(j, c))
			add(c, "LRANGE {%u}%u %u %u", j->list.tag, key, first,
			    first + AUDIT_STEP - 1);
		await_reply(j, c);
		if (c->succeeded)
			return c->result;
		judge_run(j, 20);
	}
	judge_fail(j, JUDGE_KEYS, "unavailable: the list cannot be read");
}

static void
find_elements(struct judge *j, unsigned key, bool *is_found)
{
	unsigned count = 0;

	for (unsigned first = 0; count == first; first += AUDIT_STEP) {
		struct slice reply = read_range(j, key, first);
		uint32_t id;

		while (take_element(j, &reply, &id)) {
			if (is_found[id])
				judge_fail(j, JUDGE_KEYS, "repeated: element %u exists twice", id);
			is_found[id] = true;
			count++;
		}
	}
}

void
judge_list_audit(struct judge *j)
{
	static bool is_found[LIST_ELEMENTS];
	struct judge_list *l = &j->list;
	unsigned lost = 0;

	l->runs = false;
	for (unsigned n = 0; n < LIST_CLIENTS; n++)
		await_reply(j, &l->clients[n]);
	memset(is_found, 0, sizeof(is_found));
	for (unsigned key = 0; key < KEYS; key++)
		find_elements(j, key, is_found);
	for (unsigned id = 0; id < l->pushed; id++) {
		if (l->states[id] != ELEMENT_CONFIRMED || is_found[id])
			continue;
		l->states[id] = ELEMENT_MAY_RETURN;
		if (lost++ < LIST_CONSUMERS)
			whole_note(j->all, "element %u is missing", id);
	}
	if (lost > l->excused)
		judge_fail(j, JUDGE_KEYS,
		    "lost: the list lacks %u confirmed elements, and failures excuse %u", lost,
		    l->excused);
	l->excused = 0;
	l->runs = true;
}

/* ---------------------------------------------------------------- life */

static void
push_bytes(struct judge *j, size_t bytes)
{
	struct list_client *c = &j->list.clients[LIST_PRODUCER];

	while ((size_t)j->list.pushed * j->list.element_size < bytes && begin_request(j, c)) {
		add_push(j, c, 0, BATCH);
		await_reply(j, c);
		if (!c->succeeded)
			return;
	}
}

/* Sets strings until the list's primary holds BYTES, or takes no more. */
static void
fill_up_to(struct judge *j, size_t bytes)
{
	struct store *store = j->all->nodes[judge_list_holder(j, 0)].m.server.store;
	struct store_stats stats;
	uint64_t before = 0;

	store_stats(store, &stats);
	while (stats.bytes < bytes && stats.bytes >= before + JUDGE_LARGE) {
		before = stats.bytes;
		judge_fill(j, JUDGE_ANY_NODE, BATCH, JUDGE_LARGE);
		store_stats(store, &stats);
	}
}

void
judge_list_begin(struct judge *j)
{
	static const unsigned sizes[] = {400, 1000, 1000, 3000};
	const unsigned list_percent = 10 + below(j, 71);
	const unsigned fill_percent = below(j, 4) == 0 ? 100 : below(j, 100);
	struct judge_list *l = &j->list;
	char name[NAME_ROOM];

	l->database = below(j, 2) == 0 ? WHOLE_GROUPED_DB : 1;
	l->tag = below(j, 100);
	l->element_size = sizes[below(j, 4)];
	l->point = ring_hash_key(
	    topology_kind(j->all->nodes[0].cluster->topology), stored_name(l, 0, name));
	push_bytes(j, WHOLE_LIST_MEMORY / 100 * list_percent);
	fill_up_to(j, WHOLE_LIST_MEMORY / 100 * fill_percent);
	whole_note(j->all,
	    "%c and %c have a list of %zu times %u bytes; fill %u %%, --refill-rate=%zuk",
	    'a' + judge_list_holder(j, 0), 'a' + judge_list_holder(j, 1), length_of(j, 0),
	    l->element_size, fill_percent, j->all->options.refill_rate >> 10);
	l->clients[LIST_MOVER].due = j->all->now + below(j, MOVER_THINK_MS) * MILLISECOND;
	l->runs = true;
	judge_list_expect_pops(j, THINK_MS, JUDGE_WRITABLE_MS);
}

void
judge_list_end(struct judge *j)
{
	for (struct list_client *c = j->list.clients; c < j->list.clients + LIST_CLIENTS; c++) {
		whole_disconnect(j->all, &c->connection);
		answer_free(&c->connection.request);
		answer_free(&c->connection.reply);
	}
}

/* t/membership/judge_clients.c: the requests of the judge's clients, and how their replies are read.
 * See judge.h. */
#include <stdarg.h>
#include <stdio.h>

#include "t/membership/judge.h"

#define CLIENTS (JUDGE_KEYS + JUDGE_BACKGROUND + 1)

/* A background client pauses for up to this long between two requests. */
#define THINK_MS 200u

static bool
chance(struct judge *j, unsigned one_in)
{
	return random_below(&j->all->r, one_in) == 0;
}

static bool
is_counter(unsigned key)
{
	return JUDGE_COUNTERS >> key & 1;
}

/* ---------------------------------------------------------------- requests */

static void __attribute__((format(printf, 2, 3)))
add(struct judge_client *client, const char *format, ...)
{
	char text[128];
	va_list args;
	int n;

	va_start(args, format);
	n = vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	answer_add(&client->connection.request, text, (size_t)n);
}

/* Adds a value of SIZE bytes, of which the first 10 are NUMBER. */
static void
add_value(struct judge_client *client, uint64_t number, unsigned size)
{
	static char padding[JUDGE_LARGE];

	if (padding[0] == '\0')
		memset(padding, ' ', sizeof(padding));
	ASSERT(size >= 10 && size <= JUDGE_LARGE);
	add(client, "%010" PRIu64, number);
	answer_add(&client->connection.request, padding, size - 10);
	answer_add(&client->connection.request, "\r\n", 2);
}

static void
begin_write(struct judge *j, struct judge_client *client, enum write_kind kind, int ttl)
{
	client->write = write_history_add(
	    &j->history, kind, client->key, client->connection.node, ttl, client->begun);
}

/* COPIES is the number of replicas to wait for, here and below. */
static void
add_wait(struct judge_client *client, unsigned copies)
{
	client->waits = copies > 0;
	if (copies > 0)
		add(client, "wait %u 1000\r\n", copies);
}

static void
add_set(struct judge *j, struct judge_client *client, int ttl, unsigned copies)
{
	const char *key = j->keys[client->key];
	bool large = random_below(&j->all->r, 100) < j->large && !is_counter(client->key);
	unsigned size = large ? JUDGE_LARGE : 10;

	begin_write(j, client, WRITE_SET, ttl);
	client->sync = chance(j, 2) ? copies : 0;
	if (client->sync > 0)
		add(client, "ms %s %u T%d Psync=%u\r\n", key, size, ttl, copies);
	else
		add(client, "set %s 0 %d %u\r\n", key, ttl, size);
	add_value(client, (uint64_t)client->write * JUDGE_VALUE_STEP, size);
	add_wait(client, copies - client->sync);
}

static void
add_delete(struct judge *j, struct judge_client *client, unsigned copies)
{
	begin_write(j, client, WRITE_DELETE, 0);
	client->sync = chance(j, 2) ? copies : 0;
	if (client->sync > 0)
		add(client, "md %s Psync=%u\r\n", j->keys[client->key], copies);
	else
		add(client, "delete %s\r\n", j->keys[client->key]);
	add_wait(client, copies - client->sync);
}

static void
add_any_change(struct judge *j, struct judge_client *client)
{
	static const int ttls[] = {0, 0, 0, 0, 1, 1, 3, -1, 1000};
	struct random_state *r = &j->all->r;
	unsigned copies = (unsigned)random_below(r, j->all->options.replicas + 1);
	int ttl = ttls[random_below(r, sizeof(ttls) / sizeof(ttls[0]))];
	const char *key = j->keys[client->key];

	if (is_counter(client->key) && !chance(j, 8)) {
		begin_write(j, client, WRITE_INCR, 0);
		j->increments[client->key]++;
		add(client, "incr %s 1\r\n", key);
		add_wait(client, j->all->options.replicas);
	} else if (chance(j, 4)) {
		add_delete(j, client, copies);
	} else if (chance(j, 6)) {
		begin_write(j, client, WRITE_TOUCH, ttl);
		add(client, "touch %s %d\r\n", key, ttl);
		add_wait(client, copies);
	} else {
		add_set(j, client, ttl, copies);
	}
}

static void
add_words(struct judge_client *client, const char *const *words, unsigned n)
{
	add(client, "*%u\r\n", n);
	for (unsigned i = 0; i < n; i++) {
		add(client, "$%zu\r\n", strlen(words[i]));
		answer_add(&client->connection.request, words[i], strlen(words[i]));
		add(client, "\r\n");
	}
}

/* The field v of a hash stands for the value. A second field sometimes makes the hash a tree. */
static void
add_hash_request(struct judge *j, struct judge_client *client)
{
	static char padding[5000];
	const enum judge_request request = client->request;
	const char *key = j->keys[client->key];
	char number[24];

	if (request == JUDGE_GET) {
		add_words(client, (const char *[]){"HGET", key, "v"}, 3);
		return;
	}
	if (request == JUDGE_DELETE || (request == JUDGE_ANY_CHANGE && chance(j, 4)) ||
	    (request == JUDGE_SET_PLAIN && j->all->options.no_eviction)) {
		begin_write(j, client, WRITE_DELETE, 0);
		add_words(client, (const char *[]){"DEL", key}, 2);
	} else {
		begin_write(j, client, WRITE_SET, 0);
		(void)snprintf(
		    number, sizeof(number), "%" PRIu64, (uint64_t)client->write * JUDGE_VALUE_STEP);
		memset(padding, ' ', sizeof(padding) - 1);
		add_words(client, (const char *[]){"HSET", key, "v", number, "p", padding},
		    chance(j, 3) ? 6 : 4);
	}
	client->waits = j->all->options.replicas > 0 && request != JUDGE_SET_PLAIN &&
	    (request == JUDGE_SET || request == JUDGE_DELETE || chance(j, 2));
	(void)snprintf(number, sizeof(number), "%u", j->all->options.replicas);
	if (client->waits)
		add_words(client, (const char *[]){"WAIT", number, "1000"}, 3);
}

static void
add_request(struct judge *j, struct judge_client *client)
{
	unsigned replicas = j->all->options.replicas;

	if (client->is_redis) {
		add_hash_request(j, client);
		return;
	}
	switch (client->request) {
	case JUDGE_GET:
		add(client, "get %s\r\n", j->keys[client->key]);
		break;
	case JUDGE_SET:
		add_set(j, client, 0, replicas);
		break;
	case JUDGE_SET_PLAIN:
		if (j->all->options.no_eviction)
			add_delete(j, client, 0);
		else
			add_set(j, client, 0, 0);
		break;
	case JUDGE_SET_BRIEF:
		add_set(j, client, 1, chance(j, 2) ? replicas : 0);
		break;
	case JUDGE_DELETE:
		add_delete(j, client, replicas);
		break;
	default:
		add_any_change(j, client);
	}
}

/* Gives up what CLIENT waits for, and begins a request. False if NODE accepts no connection. */
static bool
begin(struct judge *j, struct judge_client *client, unsigned node, enum judge_request request)
{
	struct whole_client *c = &client->connection;
	const bool is_redis = j->all->options.structures && (JUDGE_HASHES >> client->key & 1);

	if (node == JUDGE_ANY_NODE)
		node = (unsigned)random_below(&j->all->r, j->all->options.count);
	if (client->begun > 0 || c->node != node || !client->succeeded ||
	    client->is_redis != is_redis)
		whole_disconnect(j->all, c);
	client->is_redis = is_redis;
	client->begun = client->write = client->sync = 0;
	client->succeeded = client->replied = client->waits = false;
	if (c->c == NULL && !whole_connect(j->all, node, c))
		return false;
	c->request.len = 0;
	client->request = request;
	client->begun = judge_now(j);
	client->due = j->all->now + JUDGE_TIMEOUT;
	client->least = j->counters[client->key];
	j->due = client->due < j->due ? client->due : j->due;
	whole_send(j->all, c);
	return true;
}

void
judge_send(struct judge *j, unsigned node, uint32_t keys, enum judge_request request)
{
	for (unsigned key = 0; key < JUDGE_KEYS; key++) {
		j->clients[key].key = key;
		if ((keys >> key & 1) && begin(j, &j->clients[key], node, request))
			add_request(j, &j->clients[key]);
	}
}

void
judge_send_flush(struct judge *j, unsigned node)
{
	struct judge_client *client = &j->clients[CLIENTS - 1];
	const bool is_total = j->history.count % 2 == 0 && !j->all->options.large_list;
	const char *command = is_total ? "flush_all" : "flush_prefix k";

	if (!begin(j, client, node, JUDGE_FLUSH))
		return;
	whole_note(j->all, "a client sends %s to %c", command, 'a' + client->connection.node);
	j->queues.are_void = true;
	client->write = j->history.count;
	for (unsigned key = 0; key < JUDGE_KEYS; key++)
		(void)write_history_add(
		    &j->history, WRITE_FLUSH, key, client->connection.node, 0, client->begun);
	add(client, "%s\r\n", command);
}

void
judge_fill(struct judge *j, unsigned node, unsigned count, unsigned size)
{
	struct judge_client *client = &j->clients[CLIENTS - 1];

	if (!begin(j, client, node, JUDGE_FILL))
		return;
	whole_note(
	    j->all, "a client sets %u other keys at %c", count, 'a' + client->connection.node);
	j->all->key_count = 0;
	for (unsigned i = 0; i < count; i++) {
		add(client, "set f%u 0 0 %u noreply\r\n", j->fillers++, size);
		add_value(client, 0, size);
	}
	add(client, "mn\r\n");
	while (client->begun > 0)
		judge_step(j, NEVER);
}

/* ---------------------------------------------------------------- replies */

static bool
begins_with(const char *text, const char *word)
{
	return strncmp(text, word, strlen(word)) == 0;
}

static struct read
read_of(const struct judge *j, const struct judge_client *client)
{
	unsigned node = client->connection.node;
	const struct judge_node *n = &j->nodes[node];
	bool cut_from_primary = false, replica_lost_link = false;
	struct read r = {.key = client->key,
	    .begun = client->begun,
	    .behind = client->write,
	    .lost_link = n->lost_link > 0 && client->begun <= n->lost_link + TWO_LEASES,
	    .at_primary = n->keys >> client->key & 1};

	for (unsigned i = 0; i < j->all->options.count; i++) {
		const struct judge_node *other = &j->nodes[i];

		r.no_quorum |= other->without_quorum + MILLISECOND > client->begun &&
		    !whole_is_apart(j->all, node, i);
		cut_from_primary |=
		    (other->keys >> client->key & 1) && whole_is_apart(j->all, node, i);
		replica_lost_link |= !(other->keys >> client->key & 1) && other->lost_link > 0 &&
		    client->begun <= other->lost_link + TWO_LEASES;
	}
	r.lost_link |= cut_from_primary && replica_lost_link;
	return r;
}

void
judge_value(struct judge *j, const struct judge_client *client, const char *text, unsigned added)
{
	uint64_t value = text != NULL ? strtoull(text, NULL, 10) : 0;
	struct write_history *h = &j->history;
	struct read r = read_of(j, client);

	if (text == NULL
		? !write_history_allows_miss(h, &r, judge_now(j))
		: !write_history_allows(h, &r, (uint32_t)(value / JUDGE_VALUE_STEP), judge_now(j)))
		judge_fail(j, r.key, "%s, at %c, asked at %" PRIu64 " ms", h->complaint,
		    'a' + client->connection.node, r.begun / MILLISECOND);
	if (value % JUDGE_VALUE_STEP > j->increments[r.key])
		judge_fail(j, r.key, "invented: the counter k%u is %" PRIu64, r.key, value);
	if (value / JUDGE_VALUE_STEP == client->least / JUDGE_VALUE_STEP && text != NULL &&
	    value < client->least + added && !r.no_quorum)
		judge_fail(j, r.key, "stale: the counter k%u is %" PRIu64 " after %" PRIu64, r.key,
		    value, client->least);
}

static void
acknowledge(struct judge *j, const struct judge_client *client)
{
	unsigned count = client->request == JUDGE_FLUSH ? JUDGE_KEYS : 1;
	uint64_t now = judge_now(j);

	for (struct write *w = &j->history.writes[client->write]; count-- > 0; w++) {
		w->acknowledged = true;
		w->ended = now < w->ended ? now : w->ended;
		/* Without replicas, there is nothing more to wait for. */
		if (client->sync > 0 || j->all->options.replicas == 0) {
			w->confirmed = now;
			w->copies = client->sync;
		} else if (j->all->options.journal && !j->all->options.sync_second) {
			w->confirmed = now;
			w->copies = 1;
		}
	}
}

bool
judge_write_reply(struct judge *j, const struct judge_client *client, const char *text)
{
	enum write_kind kind = j->history.writes[client->write].kind;

	if (client->is_redis) {
		if (text[0] == ':')
			acknowledge(j, client);
		return text[0] == ':';
	}
	/* A write that no replica has confirmed shows a writable cluster, but promises nothing. */
	if (begins_with(text, "SERVER_ERROR"))
		return begins_with(text, "SERVER_ERROR stored here") && !j->all->options.durable;
	if (begins_with(text, "NOT_FOUND") || begins_with(text, "NF")) {
		if (kind == WRITE_DELETE)
			acknowledge(j, client);
		else
			judge_value(j, client, NULL, 0);
		return true;
	}
	if (kind == WRITE_INCR && text[0] >= '0' && text[0] <= '9')
		judge_value(j, client, text, 1);
	else if (!begins_with(text, "STORED") && !begins_with(text, "HD") &&
	    !begins_with(text, "DELETED") && !begins_with(text, "TOUCHED") &&
	    !begins_with(text, "OK"))
		judge_fail(j, client->key, "unexpected reply: %.40s", text);
	acknowledge(j, client);
	return true;
}

/* TEXT has the replies to a write and to its `wait`. */
static void
take_wait(struct judge *j, struct judge_client *client, const char *text)
{
	const char *line = strchr(text, '\n') + 1;
	struct write *w = &j->history.writes[client->write];
	const char *head = client->is_redis ? ":" : "WAIT ";
	unsigned copies =
	    begins_with(line, head) ? (unsigned)strtoul(line + strlen(head), NULL, 10) : 0;
	uint64_t value = strtoull(text, NULL, 10);

	if (!w->acknowledged || copies == 0)
		return;
	w->confirmed = judge_now(j);
	w->copies = copies;
	if (w->kind == WRITE_INCR && copies >= j->all->options.replicas &&
	    value > j->counters[w->key])
		j->counters[w->key] = value;
}

static bool
ends_with(const struct answer *a, const char *end)
{
	return a->len >= strlen(end) && begins_with(a->bytes + a->len - strlen(end), end);
}

/* Judges what has arrived of a reply, of which TEXT is the beginning. True if it is complete. */
static bool
take_reply(struct judge *j, struct judge_client *client, const char *text)
{
	const struct answer *reply = &client->connection.reply;
	const char *line_end = strchr(text, '\n');

	if (client->request == JUDGE_FILL)
		return client->succeeded = ends_with(reply, "MN\r\n");
	if (line_end == NULL)
		return false;
	if (client->request == JUDGE_GET && client->is_redis) {
		const bool misses = begins_with(text, "$-1");

		client->succeeded = misses || strchr(line_end + 1, '\n') != NULL;
		if (client->succeeded)
			judge_value(j, client, misses ? NULL : line_end + 1, 0);
		return client->succeeded || text[0] == '-';
	}
	if (client->request == JUDGE_GET) {
		client->succeeded = ends_with(reply, "END\r\n");
		if (client->succeeded)
			judge_value(j, client, begins_with(text, "VALUE") ? line_end + 1 : NULL, 0);
		return client->succeeded || begins_with(text, "SERVER_ERROR");
	}
	if (!client->replied)
		client->succeeded = judge_write_reply(j, client, text);
	client->replied = true;
	if (client->waits && strchr(line_end + 1, '\n') == NULL)
		return false;
	if (client->waits)
		take_wait(j, client, text);
	return true;
}

static void
trace_reply(struct judge *j, const struct judge_client *client, char *text)
{
	const struct answer *request = &client->connection.request;

	for (char *p = text; *p != '\0'; p++)
		*p = *p < ' ' ? ' ' : *p;
	whole_note(j->all, "%.*s (#%u, sent to %c at %" PRIu64 " ms): %.80s",
	    (int)((const char *)memchr(request->bytes, '\r', request->len) - request->bytes),
	    request->bytes, client->write, 'a' + client->connection.node,
	    client->begun / MILLISECOND, text);
}

static void
await_reply(struct judge *j, struct judge_client *client)
{
	const struct answer *reply = &client->connection.reply;
	char text[200];
	size_t n = reply->len < sizeof(text) ? reply->len : sizeof(text) - 1;
	bool complete = false;

	text[n] = '\0';
	if (n > 0) {
		memcpy(text, reply->bytes, n);
		complete = take_reply(j, client, text);
	}
	if (!complete && client->connection.c != NULL && j->all->now < client->due)
		return;
	if (j->traced == client->key)
		trace_reply(j, client, text);
	client->succeeded &= complete;
	j->answers += client->succeeded;
	j->errors += !client->succeeded;
	client->begun = 0;
	client->due = j->all->now + random_below(&j->all->r, THINK_MS) * MILLISECOND;
	if (!client->succeeded)
		whole_disconnect(j->all, &client->connection);
}

static void
send_in_background(struct judge *j, struct judge_client *client)
{
	do
		client->key = (unsigned)random_below(&j->all->r, JUDGE_KEYS);
	while (!(JUDGE_HOT >> client->key & 1));
	client->due = j->all->now + random_below(&j->all->r, THINK_MS) * MILLISECOND;
	if (!j->rests &&
	    begin(j, client, chance(j, 2) ? client->connection.node : JUDGE_ANY_NODE,
		chance(j, 2) ? JUDGE_GET : JUDGE_ANY_CHANGE))
		add_request(j, client);
}

void
judge_clients_run(struct judge *j)
{
	j->all->replied = false;
	j->due = NEVER;
	for (unsigned i = 0; i < CLIENTS; i++) {
		struct judge_client *client = &j->clients[i];
		bool background = i >= JUDGE_KEYS && i < JUDGE_KEYS + JUDGE_BACKGROUND;

		if (client->begun > 0)
			await_reply(j, client);
		if (background && client->begun == 0 && j->all->now >= client->due)
			send_in_background(j, client);
		if ((background || client->begun > 0) && client->due < j->due)
			j->due = client->due;
	}
	judge_pipelines_run(j);
}

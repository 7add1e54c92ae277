/* t/membership/judge_pipelines.c: a client at each node that pipelines reads and writes of one hot
 * key whenever a fault begins or a topology changes. See judge.h. */
#include <stdio.h>

#include "t/membership/judge.h"

/* Pipelines in a row after each event. */
#define BURST 3u

static unsigned
draw(struct judge *j, unsigned limit)
{
	return (unsigned)random_below(&j->pipeline_random, limit);
}

/* Some gets have a second key, because multi-gets take another path.
 * Returns the id of the write, or 0 for a read. */
static uint32_t
add_command(struct judge *j, struct judge_pipeline *p)
{
	struct judge_client *client = &p->client;
	const char *key = j->keys[client->key];
	const unsigned kind = draw(j, 8);
	uint32_t id = 0;
	char text[80];

	if (kind < 4) {
		id = write_history_add(&j->history, kind == 0 ? WRITE_DELETE : WRITE_SET,
		    client->key, client->connection.node, 0, client->begun);
	}
	if (kind == 0)
		(void)snprintf(text, sizeof(text), "delete %s\r\n", key);
	else if (kind < 4)
		(void)snprintf(text, sizeof(text), "set %s 0 0 10\r\n%010" PRIu64 "\r\n", key,
		    (uint64_t)id * JUDGE_VALUE_STEP);
	else if (kind < 6)
		(void)snprintf(text, sizeof(text), "get %s\r\n", key);
	else
		(void)snprintf(
		    text, sizeof(text), "get %s %s\r\n", key, j->keys[JUDGE_KEYS - 1 - draw(j, 2)]);
	answer_add(&client->connection.request, text, strlen(text));
	return id;
}

static void
send_pipeline(struct judge *j, struct judge_pipeline *p, unsigned node)
{
	struct judge_client *client = &p->client;

	if (client->connection.c == NULL && !whole_connect(j->all, node, &client->connection))
		return;
	client->key = (unsigned)__builtin_ctz(JUDGE_HOT) + node;
	ASSERT((JUDGE_HOT & ~JUDGE_COUNTERS) >> client->key & 1);
	client->begun = judge_now(j);
	client->due = j->all->now + JUDGE_TIMEOUT;
	client->write = 0;
	client->connection.request.len = p->taken = p->answered = 0;
	for (unsigned i = 0; i < JUDGE_DEPTH; i++)
		p->writes[i] = add_command(j, p);
	whole_send(j->all, &client->connection);
}

/* Takes a reply off REST, and returns its last line, or NULL if it is incomplete. Sets VALUE if
 * the reply has one for KEY. */
static const char *
take_reply(struct slice *rest, const char *key, const char **value)
{
	const char *head = NULL, *end;

	while ((end = memchr(rest->ptr, '\n', rest->len)) != NULL) {
		const char *line = rest->ptr;

		slice_advance(rest, (size_t)(end + 1 - line));
		if (head == NULL && line[0] != 'V')
			return line;
		if (head != NULL && strncmp(head + strlen("VALUE "), key, strlen(key)) == 0)
			*value = line;
		head = head == NULL ? line : NULL;
	}
	return NULL;
}

static void
take_replies(struct judge *j, struct judge_pipeline *p)
{
	struct judge_client *client = &p->client;
	const struct answer *reply = &client->connection.reply;

	for (; p->answered < JUDGE_DEPTH && p->taken < reply->len; p->answered++) {
		struct slice rest = slice_of(reply->bytes + p->taken, reply->len - p->taken);
		const char *value = NULL, *last = take_reply(&rest, j->keys[client->key], &value);

		if (last == NULL)
			return;
		p->taken = reply->len - rest.len;
		if (p->writes[p->answered] != 0) {
			client->write = p->writes[p->answered];
			(void)judge_write_reply(j, client, last);
		} else if (value != NULL || last[0] == 'E') {
			judge_value(j, client, value, 0);
		}
	}
}

static void
await_replies(struct judge *j, struct judge_pipeline *p)
{
	struct judge_client *client = &p->client;

	take_replies(j, p);
	if (p->answered < JUDGE_DEPTH) {
		if (client->connection.c != NULL && j->all->now < client->due)
			return;
		whole_disconnect(j->all, &client->connection);
	}
	client->begun = 0;
}

void
judge_pipelines_start(struct judge *j)
{
	for (unsigned i = 0; i < j->all->options.count && !j->rests; i++) {
		j->pipelines[i].left = BURST;
		j->due = j->all->now;
	}
}

void
judge_pipelines_run(struct judge *j)
{
	for (unsigned i = 0; i < j->all->options.count; i++) {
		struct judge_pipeline *p = &j->pipelines[i];

		if (p->client.begun > 0)
			await_replies(j, p);
		if (p->client.begun == 0 && p->left > 0 && !j->rests) {
			p->left--;
			send_pipeline(j, p, i);
		}
		if (p->client.begun > 0 && p->client.due < j->due)
			j->due = p->client.due;
	}
}

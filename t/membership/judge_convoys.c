/* t/membership/judge_convoys.c: see judge_convoys.h. */
#include "t/membership/judge_convoys.h"

#include <inttypes.h>
#include <stdarg.h>

#include "proto/resp/take.h"
#include "t/membership/judge.h"

#define THINK_MS 20u

/* ---------------------------------------------------------------- requests */

static void __attribute__((format(printf, 2, 3)))
add(struct judge_convoy *c, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	whole_add_command(&c->connection, format, args);
	va_end(args);
}

/* A push keeps its place in the pipeline. The blocks of the other clients get lanes. */
static void
add_block(struct judge_convoy *c, unsigned n, unsigned tag)
{
	add(c, "MULTI");
	add(c, "INCR {%u.%u.%u}a", n, tag, c->generation);
	if (n % 2 == 0)
		add(c, "RPUSH {%u.%u.%u}b x", n, tag, c->generation);
	else
		add(c, "INCR {%u.%u.%u}b", n, tag, c->generation);
	add(c, "EXEC");
}

static void
send_next(struct judge *j, unsigned n)
{
	struct judge_convoy *c = &j->convoys[n];
	struct whole *a = j->all;
	const unsigned first = (unsigned)random_below(&a->r, CONVOY_TAGS);
	const unsigned tags = 1 + (unsigned)random_below(&a->r, CONVOY_TAGS);

	c->due = a->now + THINK_MS * MILLISECOND;
	if (c->connection.c == NULL &&
	    !whole_connect(a, (unsigned)random_below(&a->r, a->options.count), &c->connection))
		return;
	c->connection.request.len = c->taken = c->answered = 0;
	c->sent = 1 + (unsigned)random_below(&a->r, CONVOY_BLOCKS);
	add(c, "SELECT 1");
	for (unsigned i = 0; i < c->sent; i++) {
		c->tags[i] = (uint8_t)((first + i % tags) % CONVOY_TAGS);
		add_block(c, n, c->tags[i]);
	}
	c->due = a->now + JUDGE_TIMEOUT;
	whole_send(a, &c->connection);
}

/* ---------------------------------------------------------------- replies */

static bool
take(struct slice *rest, struct resp_element *e)
{
	return rest->len > 0 && resp_take(rest, e);
}

static void
judge_values(struct judge *j, unsigned n, unsigned tag, int64_t a, int64_t b)
{
	struct judge_convoy *c = &j->convoys[n];
	const int64_t unseen = a - c->values[tag] - 1;
	const char *fault = NULL;

	if (a != b)
		fault = "torn";
	else if (unseen < 0)
		fault = "lost";
	else if (unseen > c->unsure[tag])
		fault = "repeated";
	if (fault != NULL)
		judge_fail(j, JUDGE_KEYS,
		    "%s: tag %u of client %u has %" PRId64 " and %" PRId64 " after %" PRId64
		    ", with %" PRId64 " unsure blocks",
		    fault, tag, n, a, b, c->values[tag], c->unsure[tag]);
	c->unsure[tag] -= unseen;
	c->values[tag] = a;
	j->answers++;
}

/* False if replies of the next block, or of the SELECT before the first, are missing. */
static bool
take_block(struct judge *j, unsigned n)
{
	struct judge_convoy *c = &j->convoys[n];
	const unsigned tag = c->tags[c->answered];
	struct slice rest = slice_of(c->connection.reply.bytes, c->connection.reply.len);
	struct resp_element exec, a = {0}, b = {0};

	slice_advance(&rest, c->taken);
	for (unsigned commands = c->answered == 0 ? 5 : 4; commands > 0; commands--)
		if (!take(&rest, &exec))
			return false;
	if (exec.type == '*' && !(take(&rest, &a) && take(&rest, &b)))
		return false;
	if (a.type == ':' && b.type == ':') {
		judge_values(j, n, tag, a.number, b.number);
	} else {
		c->unsure[tag]++;
		j->errors++;
	}
	c->taken = c->connection.reply.len - rest.len;
	c->answered++;
	return true;
}

static void
await_replies(struct judge *j, unsigned n)
{
	struct judge_convoy *c = &j->convoys[n];
	struct whole *a = j->all;

	while (c->answered < c->sent && c->taken < c->connection.reply.len && take_block(j, n))
		;
	if (c->answered < c->sent && c->connection.c != NULL && a->now < c->due)
		return;
	if (c->answered < c->sent || random_below(&a->r, 16) == 0)
		whole_disconnect(a, &c->connection);
	while (c->answered < c->sent)
		c->unsure[c->tags[c->answered++]]++;
	c->due = a->now + random_below(&a->r, THINK_MS) * MILLISECOND;
}

/* ---------------------------------------------------------------- the judge's calls */

static void
begin_again(struct judge *j, struct judge_convoy *c)
{
	whole_disconnect(j->all, &c->connection);
	c->generation++;
	c->sent = c->answered = 0;
	for (unsigned tag = 0; tag < CONVOY_TAGS; tag++)
		c->values[tag] = c->unsure[tag] = 0;
}

/* The counts are void when the queues are. */
void
judge_convoys_step(struct judge *j)
{
	for (unsigned n = 0; j->all->options.convoys && n < JUDGE_CONVOYS; n++) {
		struct judge_convoy *c = &j->convoys[n];

		if (j->queues.are_void) {
			if (c->sent > 0)
				begin_again(j, c);
		} else if (c->answered < c->sent) {
			await_replies(j, n);
		} else if (!j->rests && j->all->now >= c->due) {
			send_next(j, n);
		}
	}
}

void
judge_convoys_end(struct judge *j)
{
	for (struct judge_convoy *c = j->convoys; c < j->convoys + JUDGE_CONVOYS; c++) {
		whole_disconnect(j->all, &c->connection);
		answer_free(&c->connection.request);
		answer_free(&c->connection.reply);
	}
}

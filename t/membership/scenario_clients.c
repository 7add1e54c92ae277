/* t/membership/scenario_clients.c: the scenarios (scenarios.c) that have a client of their own, and
 * check its replies themselves. */
#include "base/log.h"
#include "server/replicate/replicate.h"
#include "server/resp/program/frame.h"
#include "t/membership/faults.h"

enum { A, B, C };

#define NODE(i) (1u << (i))

static void
send_line(struct round *r, struct whole_client *client, const char *line)
{
	client->request.len = 0;
	answer_add(&client->request, line, strlen(line));
	whole_send(&r->all, client);
}

static void
close_client(struct round *r, struct whole_client *client)
{
	whole_disconnect(&r->all, client);
	answer_free(&client->request);
	answer_free(&client->reply);
}

static bool
is_linked(const struct round *r, unsigned from, unsigned to)
{
	struct replicate_stats stats;

	replicate_stats(r->all.nodes[from].cluster->replicate, r->all.nodes[to].id, &stats);
	return stats.links > 0;
}

/* A client writes at a partitioned primary, and waits only after the node has failed over. */
void
wait_comes_after_failover(struct round *r)
{
	const unsigned key = (unsigned)__builtin_ctz(r->judge.nodes[A].keys & JUDGE_COLD);
	struct whole_client client = {0};
	char touch[64];

	(void)snprintf(touch, sizeof(touch), "touch %s 0\r\n", r->judge.keys[key]);
	ASSERT(whole_connect(&r->all, A, &client));
	act_partition(r, NODE(A), NODE(B) | NODE(C), true);
	send_line(r, &client, touch);
	await_failover(r);
	act_heal(r, NODE(A), NODE(B) | NODE(C), true);
	/* Some rounds wait while the resync is still due. */
	while ((r->judge.nodes[A].keys != 0 || !is_linked(r, A, B)) && r->all.now < 20 * SECOND)
		judge_run(&r->judge, 1);
	judge_run(&r->judge, random_below(&r->all.r, 2) * 2500);
	send_line(r, &client, "wait 1 500\r\n");
	judge_run(&r->judge, 600);
	if (!slice_equal(
		slice_of(client.reply.bytes, client.reply.len), SLICE_LITERAL("WAIT 0\r\n")))
		judge_fail(&r->judge, key, "lost: a confirms a write that it never replicated");
	close_client(r, &client);
}

/* A node's lease ends after it has executed a stats command, and before it sends the reply. */
void
monitor_stays_connected(struct round *r)
{
	struct whole_client monitor = {0};

	ASSERT(whole_connect(&r->all, A, &monitor));
	send_line(r, &monitor, "stats replication\r\n");
	act_pause(r, A, true, WHOLE_ANSWERS);
	await_failover(r);
	whole_resume(&r->all, A);
	judge_run(&r->judge, 100);
	if (monitor.c == NULL || monitor.reply.len == 0)
		judge_fail(&r->judge, JUDGE_KEYS, "unavailable: a has not answered stats");
	close_client(r, &monitor);
}

/* A node's lease ends while a reply that was ready in time waits behind a forwarded request. */
void
client_stays_connected(struct round *r)
{
	const struct judge *j = &r->judge;
	struct whole_client client = {0};
	char requests[96];

	(void)snprintf(requests, sizeof(requests), "touch %s 0\r\nget %s\r\n",
	    j->keys[__builtin_ctz(j->nodes[B].keys & JUDGE_COLD)],
	    j->keys[__builtin_ctz(j->nodes[A].keys & JUDGE_COLD)]);
	ASSERT(whole_connect(&r->all, A, &client));
	act_partition(r, NODE(A), NODE(B) | NODE(C), true);
	send_line(r, &client, requests);
	await_failover(r);
	if (client.c == NULL || memmem(client.reply.bytes, client.reply.len, "VALUE", 5) == NULL)
		judge_fail(j, JUDGE_KEYS, "unavailable: a has dropped a valid reply");
	close_client(r, &client);
	act_heal(r, NODE(A), NODE(B) | NODE(C), true);
}

/* A node stalls for much less than a lease, just after it has given its keys up. A write is under
 * way to it. */
void
drained_node_stalls(struct round *r)
{
	const struct judge *j = &r->judge;
	const unsigned drained = j->nodes[A].keys & 1 ? A : j->nodes[B].keys & 1 ? B : C;
	const unsigned entry = (drained + 1 + (unsigned)random_below(&r->all.r, 2)) % 3;
	struct whole_client client = {0};
	char touch[64];

	(void)snprintf(touch, sizeof(touch), "touch %s 0\r\n", j->keys[0]);
	ASSERT(whole_connect(&r->all, entry, &client));
	whole_mark(&r->all, entry, drained, false);
	while (r->all.nodes[drained].keeper.agreement.released == 0) {
		ASSERT(r->all.now < 20 * SECOND);
		judge_step(&r->judge, r->all.now + MILLISECOND);
	}
	whole_pause(&r->all, drained, false, WHOLE_WAITS, 300);
	ASSERT(topology_node(r->all.nodes[entry].cluster->topology, drained)->eligible);
	send_line(r, &client, touch);
	judge_run(&r->judge, 250);
	ASSERT(!topology_node(r->all.nodes[entry].cluster->topology, drained)->eligible);
	judge_run(&r->judge, 250);
	if (!slice_equal(
		slice_of(client.reply.bytes, client.reply.len), SLICE_LITERAL("TOUCHED\r\n")))
		judge_fail(j, 0, "unavailable: a drain has failed a write: %.*s",
		    (int)client.reply.len, client.reply.bytes);
	close_client(r, &client);
	while (j->nodes[drained].keys == 0 && r->all.now < 30 * SECOND) {
		whole_mark(&r->all, entry, drained, true);
		judge_run(&r->judge, 100);
	}
}

static void
pop_through(struct round *r, unsigned node)
{
	struct whole_client client = {0};

	r->all.key_count = 0; /* the route caches get keys that are not the judge's */
	ASSERT(whole_connect(&r->all, node, &client));
	send_line(r, &client, "*3\r\n$5\r\nRPUSH\r\n$4\r\njobs\r\n$3\r\njob\r\nRPOP jobs\r\n");
	judge_run(&r->judge, 200);
	ASSERT(slice_is(slice_of(client.reply.bytes, client.reply.len), ":1\r\n$3\r\njob\r\n"));
	close_client(r, &client);
}

static uint64_t
receipts_freed_by(const struct round *r, unsigned node)
{
	return r->all.nodes[node].m.worker->counters.receipts_freed;
}

/* A node becomes the primary between the pops of two nodes and the pass that frees their receipts. */
void
promoted_node_frees_receipt(struct round *r)
{
	uint64_t freed;
	unsigned attempts = 0;

	r->judge.rests = true;
	do {
		ASSERT(++attempts < 5);
		freed = receipts_freed_by(r, A);
		pop_through(r, B);
		pop_through(r, C);
	} while (receipts_freed_by(r, A) != freed);
	act_kill(r, NODE(A), true);
	while (receipts_freed_by(r, B) + receipts_freed_by(r, C) < 2) {
		if (r->all.now > 20 * SECOND)
			judge_fail(
			    &r->judge, JUDGE_KEYS, "unsettled: an idle receipt is not freed");
		judge_run(&r->judge, 500);
	}
	act_start(r, NODE(A), KEEP_FILES);
	r->judge.rests = false;
}

static void
expect_logged(const struct round *r, const char *text, bool is_expected)
{
	const struct answer *log = r->all.debug_log;
	const bool is_logged =
	    log->len > 0 && memmem(log->bytes, log->len, text, strlen(text)) != NULL;

	if (is_logged != is_expected)
		judge_fail(
		    &r->judge, JUDGE_KEYS, "the log %s '%s'", is_logged ? "has" : "lacks", text);
}

/* The debug log explains an aborted EXEC, and a pop whose answer is lost with its primary. */
void
retry_is_logged(struct round *r)
{
	const enum log_level level = log_get_level();
	struct whole_client client = {0};
	struct answer log = {0};

	r->judge.rests = true;
	r->all.debug_log = &log;
	log_set_level(LOG_LEVEL_DEBUG);
	pop_through(r, C);
	expect_logged(r, "transaction", false);

	ASSERT(whole_connect(&r->all, C, &client));
	send_line(r, &client,
	    "*2\r\n$5\r\nWATCH\r\n$6\r\nsecret\r\nRPUSH secret secret\r\n"
	    "MULTI\r\nDEL secret\r\nEXEC\r\n");
	judge_run(&r->judge, 500);
	expect_logged(r, "verdict CONFLICT for node a", true);
	expect_logged(r, "aborted: a watched key has changed", true);

	r->all.nodes[A].disk_busy = r->all.now + 100 * MILLISECOND; /* delays the answer */
	send_line(r, &client, "RPOP secret\r\n");
	judge_run(&r->judge, 50);
	act_kill(r, NODE(A), true);
	judge_run(&r->judge, JUDGE_WRITABLE_MS);
	ASSERT(slice_is(slice_of(client.reply.bytes, client.reply.len), "$6\r\nsecret\r\n"));
	expect_logged(r, "(worker 0, guest, LAST_ROUND): verdict LOST for node a", true);
	expect_logged(r, "its receipt allows a retry", true);
	expect_logged(r, "retrying at the next tick: peer a did not answer", true);
	expect_logged(r, "answering from its receipt", true);
	expect_logged(r, "secret", false);

	log_set_level(level);
	r->all.debug_log = NULL;
	answer_free(&log);
	close_client(r, &client);
	act_start(r, NODE(A), KEEP_FILES);
	r->judge.rests = false;
}

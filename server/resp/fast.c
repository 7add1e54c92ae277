/* server/resp/fast.c: the fast path for runs of plain GETs and SETs (proto/resp/plain.h).
 *
 * It works like server/exec/step.c, and shares its loop over reads. What is not simple is left to
 * the parser and the executors, whose replies are the same. bench/instructions counts this file.
 */
#include "base/key_name.h"
#include "cluster/key_encode.h"
#include "proto/resp/plain.h"
#include "proto/resp/write.h"
#include "server/command/gate.h"
#include "server/core/compat.h"
#include "server/exec/read_loop.h"
#include "server/exec/step.h"
#include "server/push/notify.h"
#include "server/resp/impl.h"
#include "server/resp/tally.h"

/* Names request I of the run. False if KEY is so long that its item holds a part of it. */
static __attribute__((noinline)) bool
name_encoded(struct worker *w, unsigned i, unsigned db, struct slice key)
{
	if (key.len > KEY_NAME_MAX || key_tail(db, key).len > 0)
		return false;
	key_set(&w->keys[i], key_encode(w->commands[i].resp.key_bytes, db, key));
	return true;
}

static ALWAYS_INLINE bool
name_key(struct worker *w, unsigned i, unsigned db, struct slice key)
{
	if (unlikely(db != 0 || key.len - 1 >= KEY_NAME_MAX || key.ptr[0] == KEY_MAGIC[0]))
		return name_encoded(w, i, db, key);
	key_set(&w->keys[i], key);
	return true;
}

/* N commands OP have been executed here since BEGUN, in ticks. */
static ALWAYS_INLINE void
note_run(struct conn *c, unsigned op, unsigned n, uint64_t begun)
{
	store_relaxed(&c->session->last_op, (uint16_t)op);
	resp_tally_calls(resp_tally_command(c->worker, op), n, begun);
}

/* ---------------------------------------------------------------- GET */

static ALWAYS_INLINE char *
get_hit(
    char *p, const struct worker *w UNUSED, struct slice key UNUSED, const struct store_view *view)
{
	p = put_value(resp_write_head(p, '$', view->size), view);
	return resp_write_raw(p, SLICE_LITERAL("\r\n"));
}

static __attribute__((noinline)) char *
get_hit_any(char *p, const struct worker *w, struct slice key, const struct store_view *view)
{
	return get_hit(p, w, key, view);
}

static char *
get_miss_2(char *p, struct slice key UNUSED)
{
	return resp_write_null(p, false);
}

static char *
get_miss_3(char *p, struct slice key UNUSED)
{
	return resp_write_null(p, true);
}

static const struct read_kind kind_2 = {
    COUNTED, RESP_HEAD_MAX + 2, get_hit, get_hit_any, get_miss_2, true};
static const struct read_kind kind_3 = {
    COUNTED, RESP_HEAD_MAX + 2, get_hit, get_hit_any, get_miss_3, true};

/* Like exec_reads and exec_reads_own. */
static ALWAYS_INLINE unsigned
gets_here(struct conn *c, const struct store_key *keys, unsigned n, bool own)
{
	const uint64_t begun = latency_ticks();

	n = resp_is_3(c) ? answer(c, keys, n, &kind_3, NULL, own)
			 : answer(c, keys, n, &kind_2, NULL, own);
	note_run(c, OP_RESP_GET, n, begun);
	return n;
}

static bool
get_here(struct conn *c, const struct store_key *key)
{
	const uint64_t begun = latency_ticks();
	const bool done = resp_is_3(c) ? answer_one(c, key, &kind_3) : answer_one(c, key, &kind_2);

	note_run(c, OP_RESP_GET, done, begun);
	return done;
}

/* Like routed_reads. */
static __attribute__((noinline)) unsigned
routed_gets(struct conn *c, unsigned n, struct slice input)
{
	static const struct forward_how how = {.reply_to.op = OP_RESP_GET, .reads = true};
	struct worker *w = c->worker;
	unsigned i = 0;

	if (n > 1 && likely(command_routes(w)->is_marked(w)))
		i = gets_here(c, w->keys, n, true);
	command_prepare_routes(w, w->keys + i, n - i);
	for (; i < n && (i == 0 || !conn_full(c)); i++) {
		const int node = command_route(c, &w->keys[i], true);

		if (node != ROUTE_LOCAL)
			routed_forward(c, i, input, node, &how);
		else if (!get_here(c, &w->keys[i]))
			break;
	}
	return i;
}

/* Answers the plain GETs that INPUT begins with. Returns how many. */
static unsigned
run_gets(struct conn *c, struct slice input)
{
	const char *at = input.ptr, *end = at + input.len;
	const unsigned db = resp_db(c);
	struct worker *w = c->worker;
	struct slice key;
	unsigned n = 0;

	while (n < WORKER_BATCH && (at = resp_plain_get(at, end, &key)) != NULL &&
	    name_key(w, n, db, key))
		w->ends[n++] = (size_t)(at - input.ptr);
	if (n == 0 || unlikely(notify_flags(w->server) & NOTIFY_CLASS_MISS))
		return 0;
	worker_begin_reads(w, LATENCY_RESP);
	if (n == 1)
		store_prepare_one(w->store, w->keys);
	else
		store_prepare(w->store, w->keys, n);
	if (unlikely(w->cluster != NULL))
		return routed_gets(c, n, input);
	return n == 1 ? get_here(c, w->keys) : gets_here(c, w->keys, n, false);
}

/* ---------------------------------------------------------------- SET */

/* Like exec_sets. */
static unsigned
sets_here(
    struct conn *c, const struct resp_plain_set *sets, const struct store_key *keys, unsigned n)
{
	struct worker *w = c->worker;
	const uint64_t begun = latency_ticks();
	char *p = outq_reserve(&c->out, &w->source, n * RESP_OK.len);
	unsigned i = 0;

	if (unlikely(p == NULL))
		return n;
	for (; i < n; i++) {
		struct store_head head = {.size = sets[i].value.len};

		if (sets[i].ttl_ms != 0)
			store_head_expire(&head, w->now_ms + sets[i].ttl_ms);
		if (head.size >= STORE_PREPARED_VALUE_MIN && i + 1 < n)
			store_prepare_value(&keys[i + 1], sets[i + 1].value.len);
		if (unlikely(store_set(w->store, &keys[i], &head, sets[i].value.ptr) != STORE_OK))
			break;
		p = resp_write_raw(p, RESP_OK);
	}
	outq_commit(&c->out, p);
	counter_add(w, cmd_set, i);
	note_keys(c, keys, i, HOTKEYS_WRITE, 0);
	latency_count(&w->tally, LATENCY_CLASS(LATENCY_RESP, LATENCY_SET), i);
	note_run(c, OP_RESP_SET, i, begun);
	return i;
}

/* Like routed_sets. Consecutive keys of this node are stored together. */
static __attribute__((noinline)) unsigned
routed_resp_sets(struct conn *c, const struct resp_plain_set *sets, unsigned n, struct slice input)
{
	static const struct forward_how how = {.reply_to.op = OP_RESP_SET};
	struct worker *w = c->worker;
	const struct command_routes *routes = command_routes(w);
	unsigned i = 0;

	command_prepare_routes(w, w->keys, n);
	while (i < n && (i == 0 || !conn_full(c))) {
		int node = ROUTE_LOCAL;
		unsigned own = i;

		while (own < n && (node = routes->primary(w, &w->keys[own], false)) == ROUTE_LOCAL)
			own++;
		if (own > i && (i += sets_here(c, sets + i, w->keys + i, own - i)) < own)
			break;
		if (node != ROUTE_LOCAL)
			routed_forward(c, i++, input, node, &how);
	}
	return i;
}

/* Executes the plain SETs that INPUT begins with. Returns how many. */
static unsigned
run_sets(struct conn *c, struct slice input)
{
	const char *at = input.ptr, *end = at + input.len;
	struct resp_plain_set sets[WORKER_BATCH];
	const unsigned db = resp_db(c);
	struct worker *w = c->worker;
	uint64_t any_ttl = 0;
	unsigned n = 0;

	if (!gate_is_open(w))
		return 0;
	while (n < WORKER_BATCH && (at = resp_plain_set(at, end, &sets[n])) != NULL &&
	    sets[n].value.len <= SERVER_INLINE_VALUE_MAX && name_key(w, n, db, sets[n].key)) {
		any_ttl |= sets[n].ttl_ms;
		w->ends[n++] = (size_t)(at - input.ptr);
	}
	if (n == 0)
		return 0;
	if (any_ttl != 0)
		(void)worker_clock_ms(w);
	store_prepare(w->store, w->keys, n);
	return likely(w->cluster == NULL) ? sets_here(c, sets, w->keys, n)
					  : routed_resp_sets(c, sets, n, input);
}

/* ---------------------------------------------------------------- the entry */

/* Whether the commands of C need none of the checks of run.c. */
static bool
is_plain(const struct conn *c)
{
	const struct resp_session *s = c->session;

	return s != NULL && s->multi == NULL && s->subscriptions == 0 && s->mutes == 0 &&
	    !resp_is_no_touch(c);
}

/* Only a write marks a cluster, and its Redis clients may never write. */
static __attribute__((noinline, cold)) bool
unmarked_may_read(struct worker *w)
{
	char why[COMPAT_WHY_MAX];

	return compat_permits(w, COMPAT_READS, why);
}

bool
resp_fast_path(struct conn *c, struct slice *input)
{
	unsigned n;

	if (input->len < RESP_PLAIN_MIN || unlikely(!is_plain(c)))
		return false;
	if (unlikely(!compat_is_settled(c->worker->server)) &&
	    (input->ptr[1] != '2' || !unmarked_may_read(c->worker)))
		return false;
	n = input->ptr[1] == '2' ? run_gets(c, *input) : run_sets(c, *input);
	if (n > 0)
		slice_advance(input, c->worker->ends[n - 1]);
	return n > 0;
}

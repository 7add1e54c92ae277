/* server/resp/fast.c: the fast path for plain GET, MGET and SET (proto/resp/plain.h).
 *
 * It works like server/exec/step.c, and shares its loop over reads. What is not simple is left to
 * the parser and the executors, whose replies are the same. bench/instructions counts this file.
 */
#include "base/key_name.h"
#include "cluster/key_encode.h"
#include "proto/resp/plain.h"
#include "proto/resp/write.h"
#include "server/command/keys.h"
#include "server/command/lifetime.h"
#include "server/core/compat.h"
#include "server/core/shortcut.h"
#include "server/exec/read_loop.h"
#include "server/exec/step.h"
#include "server/resp/guards.h"
#include "server/resp/impl.h"
#include "server/resp/short_multi/short.h"
#include "server/resp/slots/redirect.h"
#include "server/resp/tally.h"

static ALWAYS_INLINE bool
needs_encoding(unsigned db, struct slice key)
{
	return db != 0 || key.len - 1 >= KEY_NAME_MAX || key.ptr[0] == KEY_MAGIC[0];
}

/* Whether the item of KEY holds a part of KEY in its value. */
static bool
is_long(unsigned db, struct slice key)
{
	return key.len > KEY_NAME_MAX || key_tail(db, key).len > 0;
}

/* Names request I of the run. False if KEY is long. */
static __attribute__((noinline)) bool
name_encoded(struct worker *w, unsigned i, unsigned db, struct slice key)
{
	if (is_long(db, key))
		return false;
	key_set(&w->keys[i], key_encode(w->commands[i].resp.key_bytes, db, key));
	return true;
}

static ALWAYS_INLINE bool
name_key(struct worker *w, unsigned i, unsigned db, struct slice key)
{
	if (unlikely(needs_encoding(db, key)))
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
gets_here(struct conn *c, const struct store_key *keys, unsigned n, uint32_t *sizes, bool own)
{
	const uint64_t begun = latency_ticks();

	n = resp_is_3(c) ? answer(c, keys, n, &kind_3, sizes, own)
			 : answer(c, keys, n, &kind_2, sizes, own);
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

static unsigned
runs_reads_sized(struct conn *c, unsigned form UNUSED, const struct store_key *keys, unsigned n,
    uint32_t *sizes, bool own)
{
	return own ? gets_here(c, keys, n, sizes, true) : gets_here(c, keys, n, sizes, false);
}

static unsigned
runs_reads(struct conn *c, unsigned form UNUSED, const struct store_key *keys, unsigned n)
{
	return gets_here(c, keys, n, NULL, false);
}

static unsigned
runs_reads_own(struct conn *c, unsigned form UNUSED, const struct store_key *keys, unsigned n)
{
	return gets_here(c, keys, n, NULL, true);
}

static bool
runs_read_one(struct conn *c, unsigned form UNUSED, const struct store_key *key)
{
	return get_here(c, key);
}

/* A hit is the same in both versions of RESP. */
static void
runs_read_copy(struct conn *c, unsigned form UNUSED, const struct store_key *key,
    const struct store_view *view)
{
	const uint64_t begun = latency_ticks();

	answer_copy(c, key, &kind_2, view);
	note_run(c, OP_RESP_GET, 1, begun);
}

static const struct key_runs get_runs = {
    runs_reads, runs_read_one, runs_reads_own, runs_reads_sized, runs_read_copy};

/* An inner connection gets its session from its first parsed command. The client's node has tested
 * the guards of the client's session. */
void
resp_plan_keys(const struct conn *c, struct key_plan *plan)
{
	if (c->session != NULL && fast_path_is_open(c, FAST_RESP_GETS, FAST_NONE))
		plan->runs = &get_runs;
}

/* Like routed_reads. */
static __attribute__((noinline)) unsigned
routed_gets(struct conn *c, unsigned n)
{
	const struct key_plan plan = {
	    .op = OP_RESP_GET, .ends = true, .dialect = c->dialect, .runs = &get_runs};
	struct worker *w = c->worker;

	if ((n == 1 || c->inner) && command_route(c, w->keys, true) == ROUTE_LOCAL)
		return get_here(c, w->keys);
	if (likely(!c->inner))
		return command_routes(w)->split(c, w->keys, n, &plan);
	c->not_owner = true;
	return 1;
}

/* Prepares the keys of the plain GETs that INPUT begins with. Returns how many. */
static ALWAYS_INLINE unsigned
cut_gets(struct conn *c, struct slice input)
{
	const char *at = input.ptr, *end = at + input.len;
	const unsigned db = resp_db(c);
	struct worker *w = c->worker;
	struct slice key;
	unsigned n = 0;

	while (n < WORKER_BATCH && (at = resp_plain_get(at, end, &key)) != NULL &&
	    name_key(w, n, db, key))
		w->ends[n++] = (size_t)(at - input.ptr);
	if (n == 0 || unlikely(!resp_path_is_open(c, FAST_RESP_GETS, FAST_RESP_PLAIN)))
		return 0;
	worker_begin_reads(w, LATENCY_RESP);
	if (n == 1)
		store_prepare_one(w->store, w->keys);
	else
		store_prepare(w->store, w->keys, n);
	return n;
}

/* Answers those GETs. Returns how many. */
static unsigned
run_gets(struct conn *c, struct slice input)
{
	struct worker *w = c->worker;
	const unsigned n = cut_gets(c, input);

	if (n == 0)
		return 0;
	if (unlikely(w->cluster != NULL))
		return routed_gets(c, n);
	return n == 1 ? get_here(c, w->keys) : gets_here(c, w->keys, n, NULL, false);
}

/* ---------------------------------------------------------------- MGET */

#define MGET_KEYS_MAX  256u
#define MGET_REPLY_MAX ((size_t)256 << 10)

/* All views are opened before the first one is closed. If all are sound, no key was changed or locked
 * at the moment in between, so the reply is a snapshot. Expiry and flushes leave a view sound, so
 * they are checked after that moment. */
struct plain_mget {
	unsigned count;
	struct store_key keys[MGET_KEYS_MAX];
	struct store_view views[MGET_KEYS_MAX];
	char names[MGET_KEYS_MAX * 64]; /* of the keys that must be encoded */
};

static const char *
mget_cut_keys(struct plain_mget *m, unsigned db, const char *at, const char *end)
{
	size_t used = 0;
	struct slice key;

	for (unsigned i = 0; i < m->count; i++) {
		if (unlikely((at = resp_plain_bulk(at, end, &key)) == NULL))
			return NULL;
		if (unlikely(needs_encoding(db, key))) {
			if (is_long(db, key) || sizeof(m->names) - used < KEY_NAME_MAX)
				return NULL;
			key = key_encode(m->names + used, db, key);
			used += key.len;
		}
		key_set(&m->keys[i], key);
	}
	return at;
}

/* Returns the most bytes that the reply needs, or SIZE_MAX if an item is not simple. */
static size_t
mget_open_views(struct plain_mget *m, struct store *st)
{
	const struct look look = look_of(st);
	const struct store_key *tail = look_fetch_end(&look, m->keys, m->count);
	size_t size = (m->count + 1) * kind_2.room;

	for (unsigned i = 0; i < m->count; i++) {
		struct store_view *view = &m->views[i];

		if (unlikely(!look_dead_or_alive(&look, &m->keys[i], COUNTED, view)) &&
		    look_any(&look, &m->keys[i], COUNTED, view) == LOOK_HARD)
			return SIZE_MAX;
		if (!look_copies(view->size))
			return SIZE_MAX;
		size += view->size;
		look_fetch(&m->keys[i], tail, view->size);
	}
	return size;
}

static void
mget_count(struct conn *c, const struct plain_mget *m, const struct look *look)
{
	worker_begin_reads(c->worker, LATENCY_RESP);
	for (unsigned first = 0, n; first < m->count; first += n) {
		uint64_t missed = 0;

		for (n = 0; n < WORKER_KEYS && first + n < m->count; n++) {
			if (likely(m->views[first + n].item != NULL)) {
				look_count(look, &m->views[first + n]);
				continue;
			}
			store_missed(c->worker->store, &m->keys[first + n]);
			missed |= UINT64_C(1) << n;
		}
		note_reads(c, m->keys + first, n, missed);
	}
}

static bool
mget_answer(struct conn *c, struct plain_mget *m)
{
	struct worker *w = c->worker;
	const size_t size = mget_open_views(m, w->store);
	const struct look look = look_of(w->store); /* sees a flush that came meanwhile */
	char *p;

	if (size > MGET_REPLY_MAX || (p = outq_reserve(&c->out, &w->source, size)) == NULL)
		return false;
	p = resp_write_head(p, '*', m->count);
	for (const struct store_view *view = m->views; view != m->views + m->count; view++) {
		const bool is_dead =
		    likely(view->item != NULL) && !look_is_alive(&look, view->item);

		p = likely(view->item != NULL) ? get_hit(p, w, SLICE_LITERAL(""), view)
					       : resp_write_null(p, resp_is_3(c));
		if (unlikely(is_dead || !look_end(&look, view, STORE_READ_VALUE))) {
			block_end(c);
			return false;
		}
	}
	outq_commit(&c->out, p);
	mget_count(c, m, &look);
	return true;
}

/* Answers the MGET that INPUT begins with, on a standalone server. Its COUNT keys begin at AT.
 * A command above WORKER_RECEIVE is left to the parser, which may have saved its progress in it. */
static __attribute__((noinline)) bool
run_mget(struct conn *c, struct slice *input, const char *at, unsigned count)
{
	const uint64_t begun = latency_ticks();
	const char *end = input->ptr + (input->len < WORKER_RECEIVE ? input->len : WORKER_RECEIVE);
	struct worker *w = c->worker;
	struct plain_mget m;

	m.count = count;
	if (count > MGET_KEYS_MAX || w->cluster != NULL ||
	    !resp_path_is_open(c, FAST_RESP_MGET, FAST_RESP_PLAIN) ||
	    (at = mget_cut_keys(&m, resp_db(c), at, end)) == NULL)
		return false;
	store_prepare(w->store, m.keys, count);
	if (!mget_answer(c, &m))
		return false;
	note_run(c, OP_RESP_MGET, 1, begun);
	slice_advance(input, (size_t)(at - input->ptr));
	return true;
}

/* ---------------------------------------------------------------- SET */

/* Like exec_sets. */
static unsigned
sets_here(
    struct conn *c, const struct resp_plain_set *sets, const struct store_key *keys, unsigned n)
{
	struct worker *w = c->worker;
	const uint64_t begun = latency_ticks();
	const bool has_pools = quota_rules(w->store) != NULL;
	char *p = outq_reserve(&c->out, &w->source, n * RESP_OK.len);
	unsigned i = 0;

	if (unlikely(p == NULL))
		return n;
	if (unlikely(has_pools))
		(void)worker_clock_ms(w);
	for (; i < n; i++) {
		struct store_head head = {.size = sets[i].value.len};

		if ((sets[i].ttl_ms | has_pools) != 0)
			store_head_expire(&head, lifetime_deadline(w, &keys[i], sets[i].ttl_ms));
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

static inline unsigned
sets_from(struct conn *c, const void *sets, unsigned first, unsigned n)
{
	return sets_here(
	    c, (const struct resp_plain_set *)sets + first, c->worker->keys + first, n);
}

static __attribute__((noinline)) unsigned
routed_resp_sets(struct conn *c, const struct resp_plain_set *sets, unsigned n, struct slice input)
{
	static const struct forward_how how = {.reply_to.op = OP_RESP_SET};

	return routed_sets_with(c, sets_from, sets, n, input, &how);
}

/* Fills in SETS with the plain SETs that INPUT begins with, and prepares their keys. Returns how many. */
static ALWAYS_INLINE unsigned
cut_sets(struct conn *c, struct slice input, struct resp_plain_set sets[WORKER_BATCH])
{
	const char *at = input.ptr, *end = at + input.len;
	const unsigned db = resp_db(c);
	struct worker *w = c->worker;
	uint64_t any_ttl = 0;
	unsigned n = 0;

	if (!resp_path_is_open(c, FAST_RESP_SETS, FAST_RESP_PLAIN))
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
	return n;
}

/* Executes those SETs. Returns how many. */
static unsigned
run_sets(struct conn *c, struct slice input)
{
	struct resp_plain_set sets[WORKER_BATCH];
	struct worker *w = c->worker;
	const unsigned n = cut_sets(c, input, sets);

	if (n == 0)
		return 0;
	return likely(w->cluster == NULL) ? sets_here(c, sets, w->keys, n)
					  : routed_resp_sets(c, sets, n, input);
}

/* ---------------------------------------------------------------- the cluster port
 *
 * A run ends before the first command that may have to be redirected, which is left to the parser. */

/* How many of the first N KEYS have this node as their primary. */
static ALWAYS_INLINE unsigned
count_own(struct worker *w, const struct store_key *keys, unsigned n)
{
	unsigned own = 0;

	command_prepare_routes(w, keys, n);
	while (own < n && command_routes(w)->primary(w, &keys[own], false) == ROUTE_LOCAL)
		own++;
	return own;
}

static unsigned
run_slot_gets(struct conn *c, struct slice input)
{
	struct worker *w = c->worker;
	unsigned n = cut_gets(c, input), done = 0;

	if (!redirect_follows_routes(c))
		return (n = redirect_count_staying(c, w->keys, n)) > 0 ? routed_gets(c, n) : 0;
	if (n == 1)
		return count_own(w, w->keys, 1) > 0 && runs_read_one(c, 0, w->keys);
	if (n > 0 && command_routes(w)->is_marked(w))
		done = runs_reads_own(c, 0, w->keys, n);
	if (done == n || conn_full(c) || (n = count_own(w, w->keys + done, n - done)) == 0)
		return done;
	return done + runs_reads(c, 0, w->keys + done, n);
}

static unsigned
run_slot_sets(struct conn *c, struct slice input)
{
	struct resp_plain_set sets[WORKER_BATCH];
	struct worker *w = c->worker;
	unsigned n = cut_sets(c, input, sets);

	if (redirect_follows_routes(c))
		return (n = count_own(w, w->keys, n)) > 0 ? sets_here(c, sets, w->keys, n) : 0;
	n = redirect_count_staying(c, w->keys, n);
	return n > 0 ? routed_resp_sets(c, sets, n, input) : 0;
}

/* ---------------------------------------------------------------- the entry */

__attribute__((noinline)) bool
resp_unmarked_may_read(struct worker *w)
{
	char why[COMPAT_WHY_MAX];

	return compat_permits(w, COMPAT_READS, why);
}

static __attribute__((noinline)) bool
run_slot_commands(struct conn *c, struct slice *input)
{
	const unsigned n =
	    input->ptr[1] == '2' ? run_slot_gets(c, *input) : run_slot_sets(c, *input);

	if (n == 0)
		return input->ptr[1] == '1' && short_run(c, input);
	redirect_end_wait(c);
	slice_advance(input, c->worker->ends[n - 1]);
	return true;
}

bool
resp_fast_path(struct conn *c, struct slice *input)
{
	unsigned n;

	if (input->len < RESP_PLAIN_MIN || unlikely(c->session == NULL))
		return false;
	if (SHORTCUT_IS_OFF(FAST) || !resp_path_is_open(c, FAST_RESP_PLAIN, FAST_INPUT))
		return short_run(c, input);
	if (unlikely(c->session->special != 0) && c->worker->cluster != NULL)
		return run_slot_commands(c, input);
	n = input->ptr[1] == '2' ? run_gets(c, *input) : run_sets(c, *input);
	if (n == 0) {
		unsigned count;
		const char *keys = resp_plain_mget(input->ptr, input->ptr + input->len, &count);

		if (keys != NULL)
			return run_mget(c, input, keys, count);
		return input->ptr[1] == '1' && short_run(c, input);
	}
	slice_advance(input, c->worker->ends[n - 1]);
	return true;
}

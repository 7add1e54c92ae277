/* server/resp/types/list/at_once.c: see at_once.h. The steps are those of move.c and pop.c. */
#include "server/resp/types/list/at_once.h"

#include <string.h>
#include <sys/param.h>

#include "server/core/shortcut.h"
#include "server/resp/tally.h"
#include "server/resp/types/attempt.h"
#include "server/resp/types/list/list.h"
#include "server/resp/types/list/pop.h"
#include "server/resp/types/pops.h"
#include "server/resp/types/zset/zset.h"
#include "slab/locks/keylock.h"

#define KEYS_MAX    32u
#define ELEMENT_MAX 8192u /* bytes, of a move */

/* Members of a tree that are removed between two chances to pause. */
#define REMOVE_STEP 16u

enum { SOURCE, DESTINATION };

/* ---------------------------------------------------------------- moves */

struct move {
	struct slice element; /* or member */
	bool from_tail, to_tail;
	bool has_added;
};

/* Sets m->element to a COPY of what LMOVE would move. False if it is too long. */
static bool
copy_end(struct structure *s, struct move *m, char copy[ELEMENT_MAX])
{
	const struct slice element = structure_key(s, m->from_tail ? s->count - 1 : 0);

	if (element.len > ELEMENT_MAX)
		return false;
	m->element = slice_of(memcpy(copy, element.ptr, element.len), element.len);
	return true;
}

enum source { SOURCE_IS_MISSING, SOURCE_HAS_IT, SOURCE_IS_UNUSUAL };

/* Looks for the end of a list and puts it into COPY, or without COPY for a member of a set. */
static enum source
look(const struct target *t, struct move *m, char *copy)
{
	const unsigned how = STRUCTURE_LOCK | (resp_is_no_touch(t->conn) ? 0 : STRUCTURE_COUNT);
	enum source source = SOURCE_IS_UNUSUAL;
	struct structure s;
	uint32_t rank;

	structure_init(&s, t->store, &t->key, t->tail, copy != NULL ? STORE_LIST : STORE_SET_TYPE);
	if (structure_open(&s, how) == STRUCTURE_OK) {
		if (s.count == 0)
			source = SOURCE_IS_MISSING;
		else if (copy != NULL ? copy_end(&s, m, copy) : members_find(&s, m->element, &rank))
			source = SOURCE_HAS_IT;
		if (structure_close(&s) != STRUCTURE_OK)
			source = SOURCE_IS_UNUSUAL;
	}
	structure_fini(&s);
	return source;
}

static void
push_body(struct collection *k, void *state)
{
	const struct move *m = state;

	list_insert(&k->s, m->to_tail ? k->s.count : 0, m->element);
}

static void
drop_body(struct collection *k, void *state UNUSED)
{
	if (k->s.count > 0)
		structure_remove(&k->s, k->event == NOTIFY_RPOP ? k->s.count - 1 : 0, 1);
}

static bool
edit(const struct resp_call *call, uint32_t key, enum notify_change event, collection_body *body,
    struct move *m)
{
	const enum store_type type = call->cmd->op == OP_RESP_SMOVE ? STORE_SET_TYPE : STORE_LIST;

	return attempt_write(call, key, type, event, body, m, sizeof(*m)) == STRUCTURE_OK;
}

static bool
drop(const struct resp_call *call, uint32_t key, bool at_tail, struct move *m)
{
	counter_add(call->conn->worker, unchanged, 1); /* a move is one change */
	return edit(call, key, at_tail ? NOTIFY_RPOP : NOTIFY_LPOP, drop_body, m);
}

static enum pop_result
move_element(const struct resp_call *call, const struct pop_args *args)
{
	struct move m = {.from_tail = args->from_tail, .to_tail = args->to_tail};
	struct conn *c = call->conn;
	char copy[ELEMENT_MAX];
	enum source source;
	struct target t;

	target_of(&t, call, SOURCE);
	source = look(&t, &m, copy);
	if (source == SOURCE_IS_UNUSUAL ||
	    (source == SOURCE_IS_MISSING && (call->row->flags & RESP_BLOCKING)))
		return POP_DECLINED;
	item_count_read(&t, source == SOURCE_HAS_IT);
	if (source == SOURCE_IS_MISSING) {
		resp_null(c);
		return POP_UNCHANGED;
	}
	if (!edit(call, DESTINATION, m.to_tail ? NOTIFY_RPUSH : NOTIFY_LPUSH, push_body, &m))
		return POP_CHANGED;
	if (drop(call, SOURCE, m.from_tail, &m)) {
		resp_bulk(c, m.element);
	} else {
		const struct outq_mark behind_error = outq_mark(&c->out);

		(void)drop(call, DESTINATION, m.to_tail, &m);
		outq_truncate(&c->out, &c->worker->source, behind_error);
	}
	return POP_CHANGED;
}

static void
add_body(struct collection *k, void *state)
{
	struct move *m = state;

	m->has_added = members_put(&k->s, m->element, SLICE_LITERAL(""));
}

static void
remove_body(struct collection *k, void *state)
{
	const struct move *m = state;
	uint32_t rank;

	if (k->s.count > 0 && members_find(&k->s, m->element, &rank))
		members_remove(&k->s, rank);
}

static enum pop_result
move_member(const struct resp_call *call)
{
	struct move m = {.element = call->argv[3]};
	struct conn *c = call->conn;
	struct target t;

	target_of(&t, call, SOURCE);
	if (m.element.len > ELEMENT_MAX || slice_equal(call->argv[1], call->argv[2]) ||
	    look(&t, &m, NULL) != SOURCE_HAS_IT)
		return POP_DECLINED;
	item_count_read(&t, true);
	if (!edit(call, DESTINATION, NOTIFY_SADD, add_body, &m))
		return POP_CHANGED;
	if (edit(call, SOURCE, NOTIFY_SREM, remove_body, &m)) {
		resp_integer(c, 1);
	} else if (m.has_added) {
		const struct outq_mark behind_error = outq_mark(&c->out);

		(void)edit(call, DESTINATION, NOTIFY_SREM, remove_body, &m);
		outq_truncate(&c->out, &c->worker->source, behind_error);
	}
	return POP_CHANGED;
}

/* ---------------------------------------------------------------- pops */

struct pop {
	const struct pop_args *args;
	struct slice key;
	bool has_found;
};

static void
reply_element(struct collection *k, const struct pop_args *args, uint32_t rank)
{
	double score;

	if (args->type == STORE_LIST) {
		resp_bulk(k->conn, structure_key(&k->s, rank));
		return;
	}
	if (args->count > 0)
		resp_array(k->conn, 2);
	resp_bulk(k->conn, zset_at(&k->s, rank, &score));
	resp_double(k->conn, score);
}

static void
remove_members(struct collection *k, bool from_tail, uint32_t left)
{
	while (left > 0 && !collection_pause(k)) {
		const uint32_t n = k->s.is_tree ? MIN(left, REMOVE_STEP) : left;

		zset_remove_ranks(&k->s, from_tail ? zset_length(&k->s) - n : 0, n);
		left -= n;
	}
}

static void
pop_body(struct collection *k, void *state)
{
	struct pop *pop = state;
	const struct pop_args *args = pop->args;
	const bool is_list = args->type == STORE_LIST;
	const uint32_t length = is_list ? k->s.count : zset_length(&k->s);
	const uint32_t n = (uint32_t)MIN(MAX(args->count, 1), length);
	const uint32_t first = args->from_tail ? length - n : 0;
	struct pop_check check = {0};

	pop->has_found = length > 0;
	/* The last entries of a sorted set are those by score. */
	if (length == 0 || !pop_check(k, &check, k->s.count - length + first, n))
		return;
	resp_array(k->conn, is_list || args->count > 0 ? 2 : 3);
	resp_bulk(k->conn, pop->key);
	if (args->count > 0)
		resp_array(k->conn, n);
	for (uint32_t i = 0; i < n; i++) {
		if (collection_pause(k))
			return;
		reply_element(k, args, args->from_tail ? length - 1 - i : i);
	}
	if (is_list)
		structure_remove(&k->s, first, n);
	else
		remove_members(k, args->from_tail, n);
}

static enum pop_result
pop_first(const struct resp_call *call, const struct pop_args *args)
{
	static const enum notify_change events[2][2] = {
	    {NOTIFY_LPOP, NOTIFY_RPOP}, {NOTIFY_ZPOPMIN, NOTIFY_ZPOPMAX}};
	const enum notify_change event = events[args->type == STORE_ZSET][args->from_tail];

	for (uint32_t i = 0; i < args->sources; i++) {
		struct pop pop = {.args = args, .key = call->argv[resp_key_index(call, i)]};
		const enum structure_result result =
		    attempt_write(call, i, args->type, event, pop_body, &pop, sizeof(pop));

		if (result == STRUCTURE_REFUSED)
			return POP_DECLINED;
		if (result != STRUCTURE_OK || pop.has_found)
			return POP_CHANGED;
	}
	if (call->row->flags & RESP_BLOCKING)
		return POP_DECLINED;
	resp_null_array(call->conn);
	return POP_UNCHANGED;
}

/* ---------------------------------------------------------------- the entry */

bool
pop_suits_one_turn(const struct resp_call *call)
{
	return !SHORTCUT_IS_OFF(LIST_AT_ONCE) && (call->row->traits & TRAIT_ONE_TURN) &&
	    call->key != NULL && resp_key_count(call) <= KEYS_MAX;
}

static enum pop_result
execute(const struct resp_call *call)
{
	struct pop_args args;

	if (call->cmd->op == OP_RESP_SMOVE)
		return move_member(call);
	if (!pop_parse(call, &args))
		return POP_UNCHANGED;
	if (args.sources < resp_key_count(call))
		return move_element(call, &args);
	return pop_first(call, &args);
}

enum pop_result
pop_execute(const struct resp_call *call)
{
	struct worker *w = call->conn->worker;
	struct resp_command_tally *tally = resp_tally_command(w, call->cmd->op);
	const uint64_t errors = resp_tally_of(w)->all_errors, reads = resp_tally_reads(w);
	const uint64_t begun = latency_ticks();
	enum pop_result result;

	ASSERT(!call->conn->inner && store_claim_entered() != NULL);
	if ((result = execute(call)) == POP_DECLINED)
		return result;
	resp_tally_calls(tally, 1, begun);
	bump_relaxed(&tally->failed, resp_tally_of(w)->all_errors != errors);
	latency_count(&w->tally, command_rows[call->cmd->op].latency, 1);
	counter_add(w, surplus, resp_tally_reads(w) - reads);
	return result;
}

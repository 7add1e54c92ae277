/* server/resp/plan/receipt_sweep.c: a primary frees the receipts that no node can ask for.
 *
 * Only its owner knows whether a receipt is still needed, so in each *pass* a primary takes the
 * names that the store has listed (slab/hidden.h), and asks the owners. For example, node B has the
 * receipt of an RPOP from node A. If A sent the RPOP once and has the reply, B deletes the receipt.
 * If A has repeated the RPOP or given it up, an attempt may still be on its way, and would pop
 * again. So B marks the receipt as *spent*: it loses its replies, and refuses that attempt until it
 * expires. If A does not answer, it may be partitioned and need the receipt later, so B keeps it,
 * unless A's worker has announced its stop or A has been removed. A pass begins every second while
 * there are receipts, and at once when a worker has stored its share of a 64th of the memory.
 *
 *	question   for each receipt: [run 16][worker 4][slot 4][serial 8]
 *	answer     for each receipt: [enum fate 1]
 */
#include <endian.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "server/command/await.h"
#include "server/command/gate.h"
#include "server/command/routes.h"
#include "server/command/write_scope.h"
#include "server/forward/survey.h"
#include "server/link/cluster.h"
#include "server/resp/plan/receipt_impl.h"
#include "server/settings/settings.h"
#include "slab/hidden.h"

#define PASS_MS      1000u
#define HURRIED_MS   10u
#define MEMORY_SHARE 64u
#define WRITTEN_MIN  ((size_t)64 << 10)
#define WRITTEN_MAX  ((size_t)4 << 20)

/* Receipts in one round of questions. Freeing them takes about two milliseconds. */
#define ROUND_MAX 2048u

#define QUESTION_SIZE (RECEIPT_RUN_LEN + 2 * sizeof(uint64_t))

static_assert(ROUND_MAX * QUESTION_SIZE <= SURVEY_QUESTION_MAX, "a round is one question");

/* In receipt_sweep.asked, counted, and followed by the name. */
struct asked {
	uint64_t serial;
	unsigned node, number; /* the place of its answer */
};

/* ---------------------------------------------------------------- at the owner */

static bool
answer_fates(struct worker *w, struct slice question, struct buffer *answer)
{
	for (; question.len >= QUESTION_SIZE; slice_advance(&question, QUESTION_SIZE)) {
		struct slice numbers =
		    slice_of(question.ptr + RECEIPT_RUN_LEN, 2 * sizeof(uint64_t));
		struct receipt_owner owner;
		uint64_t place = 0, serial = 0;
		char fate = FATE_ORPHAN;

		(void)slice_take_u64(&numbers, &place);
		(void)slice_take_u64(&numbers, &serial);
		owner = (struct receipt_owner){
		    .worker = (uint32_t)place, .slot = (uint32_t)(place >> 32)};
		if (memcmp(question.ptr, w->server->resp->run_id, RECEIPT_RUN_LEN) == 0)
			fate = (char)receipt_fate(w, &owner, serial);
		buffer_append(answer, slice_of(&fate, 1));
	}
	return question.len == 0;
}

const struct survey_topic receipts_topic = {SURVEY_RECEIPTS, answer_fates};

static uint64_t
worker_hash(const char run[RECEIPT_RUN_LEN], uint32_t worker)
{
	return XXH3_64bits_withSeed(run, RECEIPT_RUN_LEN, worker);
}

/* Tells all nodes that W stops, because a failover can give its receipts to any of them. */
void
receipts_worker_stops(struct worker *w)
{
	const struct receipt_worker *rw = w->server->resp->receipts->workers[w->id];
	const uint64_t hash = htole64(worker_hash(w->server->resp->run_id, w->id));

	if (rw == NULL || rw->serial == 0)
		return;
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		struct link *l = link_to(w, i);

		if (l != NULL && link_version(l) >= FRAME_VERSION_0_6)
			(void)survey_tell(
			    l, &receipts_end_topic, slice_of((const char *)&hash, sizeof(hash)));
	}
}

/* ---------------------------------------------------------------- owners that cannot be asked */

static bool
note_ended(struct worker *w, struct slice question, struct buffer *answer UNUSED)
{
	struct receipts *all = w->server->resp->receipts;
	uint64_t hash;

	if (!slice_take_u64(&question, &hash))
		return false;
	store_relaxed(&all->ended[add_relaxed(&all->ended_count, 1) % RECEIPT_ENDED_MAX], hash);
	return true;
}

const struct survey_topic receipts_end_topic = {SURVEY_RECEIPTS_END, note_ended};

static bool
has_ended(const struct worker *w, const struct receipt_owner *owner)
{
	const struct receipts *all = w->server->resp->receipts;
	const uint64_t hash = worker_hash(owner->run, owner->worker);

	for (unsigned i = 0; i < RECEIPT_ENDED_MAX; i++)
		if (load_relaxed(&all->ended[i]) == hash)
			return true;
	return false;
}

static bool
all_are_upgraded(struct worker *w)
{
	for (unsigned i = 0; i < topology_count(w->cluster->topology); i++) {
		const struct link *l = link_to(w, i);

		if (i != w->cluster->self &&
		    (l == NULL || !link_up(l) || link_version(l) < FRAME_VERSION_0_6))
			return false;
	}
	return true;
}

/* Sets NODE and returns true if OWNER can be asked. Otherwise sets FATE. A name without a node is
 * from a release before 0.6.0, which empties its own receipts. If a name has a node that now runs
 * such a release, the node has been rolled back, so the owning process has ended. */
static bool
find_owner(struct worker *w, const struct receipt_owner *owner, unsigned *node, enum fate *fate)
{
	const struct link *l;

	if (!owner->has_node) {
		*fate = all_are_upgraded(w) ? FATE_ORPHAN : FATE_OPEN;
		return false;
	}
	if (!topology_find_id(w->cluster->topology, owner->node, node)) {
		*fate = FATE_REMOVED;
		return false;
	}
	if (*node == w->cluster->self)
		return true;
	if ((l = link_to(w, *node)) == NULL || !link_answers(l)) {
		*fate = has_ended(w, owner) ? FATE_ORPHAN : FATE_OPEN;
		return false;
	}
	*fate = FATE_ORPHAN;
	return link_version(l) >= FRAME_VERSION_0_6;
}

/* ---------------------------------------------------------------- one receipt */

/* A primary whose lease has ended must not write, because another node may have taken over. */
static bool
may_write(struct worker *w, const struct store_key *key)
{
	return command_routes(w)->primary(w, key, false) == ROUTE_LOCAL &&
	    !worker_lease_has_ended(w) && !gate_delays(w, GATE_WRITE, key) &&
	    gate_refusal(w, GATE_WRITE, key) == OUTCOME_OK;
}

/* Whether a node that was rolled back would mistake the receipt under KEY for a client's key. */
static bool
is_foreign(struct worker *w, const struct store_key *key)
{
	return key_name_is_placed(slice_of(key->data, key->len)) &&
	    links_have_older(w, FRAME_VERSION_0_6, true);
}

/* Deletes the receipt, or marks it as spent. The caller is admitted to KEY. True if it is gone. */
static bool
free_receipt(struct worker *w, const struct store_key *key, uint64_t serial, enum fate fate)
{
	struct write_scope scope = {.access = RESERVE_ACCESS_ALL};
	struct receipt_state state;

	if (!receipt_peek(w->store, key, &state))
		return true;
	if (state.serial != serial) /* a later transaction has used the slot */
		return false;
	counter_add(w, receipts_freed, !state.is_spent);
	if ((fate == FATE_OVER && !state.was_repeated) || is_foreign(w, key)) {
		(void)store_delete(w->store, key);
		return true;
	}
	state.is_spent = true;
	if (fate != FATE_REMOVED)
		state.expiry = worker_clock_ms(w) + RECEIPT_LIFE_MS;
	write_scope_enter(&scope, w->store);
	(void)receipt_store(w->store, key, &state, SLICE_LITERAL(""));
	write_scope_leave(&scope);
	return false;
}

/* Frees the receipt NAME with SERIAL if its FATE allows that. A name that keeps an item is listed again,
 * because the store does not list it when a later transaction overwrites that item. */
static void
settle(struct worker *w, struct slice name, uint64_t serial, enum fate fate)
{
	const struct store_key key = store_key(w->store, name.ptr, name.len);
	const bool must_ask = await_is_on(w);
	bool is_gone = false;

	if (fate != FATE_OPEN && may_write(w, &key) && (!must_ask || store_admit(w->store, &key))) {
		is_gone = free_receipt(w, &key, serial, fate);
		if (must_ask)
			store_dismiss(w->store);
	}
	if (!is_gone)
		store_hidden_add(w->store, name);
}

/* ---------------------------------------------------------------- passes */

static void begin_pass(struct alarm *alarm);

static void
schedule(struct receipt_sweep *s, uint64_t delay_ms)
{
	const uint64_t due = worker_clock_ms(s->worker) + delay_ms;

	if (s->round.answers != NULL || (s->due != 0 && s->due <= due))
		return;
	s->due = due;
	s->alarm.ring = begin_pass;
	alarm_set(s->worker, &s->alarm, due);
}

static bool
has_written_its_share(const struct receipt_sweep *s)
{
	const struct worker *w = s->worker;
	const size_t share = store_limit(w->store) / MEMORY_SHARE / w->server->settings->threads;

	return s->written >= MIN(MAX(share, WRITTEN_MIN), WRITTEN_MAX);
}

/* Adds the receipt NAME to QUESTIONS, which has a buffer for each node, or settles it at once. */
static void
examine(struct receipt_sweep *s, struct slice name, struct buffer *questions)
{
	struct worker *w = s->worker;
	const struct store_key key = store_key(w->store, name.ptr, name.len);
	enum fate fate = FATE_OPEN;
	struct receipt_owner owner;
	struct receipt_state state;
	struct asked asked;
	size_t begin;

	if (!receipt_parse_name(name, &owner) || !receipt_peek(w->store, &key, &state))
		return;
	if (state.is_spent && is_foreign(w, &key))
		fate = FATE_OVER;
	if (state.is_spent || !find_owner(w, &owner, &asked.node, &fate)) {
		settle(w, name, state.serial, fate);
		return;
	}
	asked.serial = state.serial;
	asked.number = (unsigned)(questions[asked.node].len / QUESTION_SIZE);
	buffer_append(&questions[asked.node], slice_of(owner.run, RECEIPT_RUN_LEN));
	buffer_append_u64(&questions[asked.node], owner.worker | (uint64_t)owner.slot << 32);
	buffer_append_u64(&questions[asked.node], state.serial);
	begin = buffer_begin_counted(&s->asked);
	buffer_append(&s->asked, slice_of((const char *)&asked, sizeof(asked)));
	buffer_append(&s->asked, name);
	buffer_end_counted(&s->asked, begin);
}

static enum fate
fate_of(const struct call_round *r, const struct asked *asked)
{
	const struct node_answer *a = &r->answers[asked->node];
	unsigned char fate;

	ASSERT(asked->node < r->count);
	if (a->error != OUTCOME_OK || asked->number >= a->body.len)
		return FATE_OPEN;
	fate = (unsigned char)a->body.data[asked->number];
	return fate <= FATE_ORPHAN ? (enum fate)fate : FATE_OPEN;
}

static void
end_round(struct call_round *r)
{
	struct receipt_sweep *s = (void *)((char *)r - offsetof(struct receipt_sweep, round));
	struct slice rest = buffer_bytes(&s->asked), entry;
	struct asked asked;

	while (!s->asked.failed && slice_take_counted(&rest, &entry)) {
		memcpy(&asked, entry.ptr, sizeof(asked));
		slice_advance(&entry, sizeof(asked));
		settle(s->worker, entry, asked.serial, fate_of(r, &asked));
	}
	buffer_fini(&s->asked);
	call_round_fini(r);
	if (store_hidden_count(s->worker->store) == 0)
		s->left = 0;
	else if (s->left > 0 || has_written_its_share(s))
		schedule(s, 0);
	else if (worker_clock_ms(s->worker) < s->hurries_until)
		schedule(s, HURRIED_MS);
	else if (s->written > 0 || s->worker->id == 0)
		schedule(s, PASS_MS);
}

static void
ask(struct receipt_sweep *s, unsigned node, const struct buffer *question)
{
	struct node_answer *a = &s->round.answers[node];
	struct worker *w = s->worker;

	if (question->len == 0 || question->failed)
		return;
	if (node != w->cluster->self)
		(void)survey_call(a, link_to(w, node), &receipts_topic, buffer_bytes(question));
	else if (answer_fates(w, buffer_bytes(question), &a->body) && !a->body.failed)
		a->error = OUTCOME_OK;
}

/* Begins the next round of the pass, or a new pass. */
static void
begin_pass(struct alarm *alarm)
{
	struct receipt_sweep *s = (struct receipt_sweep *)alarm;
	struct buffer names = {0}, questions[TOPOLOGY_NODES_MAX] = {0};
	struct worker *w = s->worker;
	struct slice name;

	s->due = 0;
	s->round = (struct call_round){
	    .done = end_round, .answer_limit = ROUND_MAX + 1, .skips_silent = true};
	if (!call_round_init(&s->round, w))
		return;
	if (s->left == 0) {
		s->left = store_hidden_count(w->store);
		s->written = 0;
	}
	(void)store_hidden_take(w->store, &names, MIN(s->left, ROUND_MAX));
	s->left -= MIN(s->left, ROUND_MAX);
	for (struct slice rest = buffer_bytes(&names); slice_take_counted(&rest, &name);)
		examine(s, name, questions);
	buffer_fini(&names);
	for (unsigned node = 0; node < s->round.count; node++) {
		ask(s, node, &questions[node]);
		buffer_fini(&questions[node]);
	}
	if (s->round.open == 0)
		end_round(&s->round);
}

/* An older node is about to get its keys back, and would keep their receipts until they expire. */
static void
hurry(struct receipt_sweep *s)
{
	s->hurries_until = worker_clock_ms(s->worker) + PASS_MS;
	schedule(s, 0);
}

void
receipt_note_stored(struct worker *w, const struct store_key *key, size_t bytes)
{
	struct receipt_worker *rw = w->cluster != NULL ? receipt_worker_of(w) : NULL;

	if (rw == NULL)
		return;
	rw->sweep.written += key->len + bytes;
	if (is_foreign(w, key))
		hurry(&rw->sweep);
	schedule(&rw->sweep, has_written_its_share(&rw->sweep) ? 0 : PASS_MS);
}

/* Worker 0 also sweeps the receipts that came from a journal or an earlier primary. A standalone
 * server has no receipts, so it only empties the list of hidden items, which a client has made
 * up. */
void
receipts_woken(struct worker *w)
{
	struct buffer names = {0};
	struct receipt_worker *rw;

	if (w->id != 0 || store_hidden_count(w->store) == 0)
		return;
	if (w->cluster == NULL) {
		(void)store_hidden_take(w->store, &names, store_hidden_count(w->store));
		buffer_fini(&names);
	} else if ((rw = receipt_worker_of(w)) != NULL) {
		schedule(&rw->sweep, PASS_MS);
	}
}

void
receipts_link_up(struct link *l)
{
	struct worker *w = link_worker(l);
	struct receipt_worker *rw;

	if (link_version(l) >= FRAME_VERSION_0_6 || store_hidden_count(w->store) == 0 ||
	    w->server->resp == NULL)
		return;
	if ((rw = receipt_worker_of(w)) != NULL)
		hurry(&rw->sweep);
}

void
receipts_worker_fini(struct worker *w)
{
	struct receipt_worker *rw = w->server->resp->receipts->workers[w->id];

	if (rw == NULL)
		return;
	alarm_cancel(w, &rw->sweep.alarm);
	call_round_fini(&rw->sweep.round);
	buffer_fini(&rw->sweep.asked);
}

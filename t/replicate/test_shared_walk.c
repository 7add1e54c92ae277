/* t/replicate/test_shared_walk.c: which passes get which spans of the shared walk. */
#include <criterion/criterion.h>

#include "server/replicate/progress.h"
#include "server/replicate/state.h"
#include "t/replicate/steps.h"

#define PASSES    6u
#define STEPS_MAX 8192u
#define FULL      ((size_t)64 << 10)

static struct sim sim;
static struct shared_walk *walk;

static void
begin(void)
{
	store_thread_join();
	sim = (struct sim){.count = 3, .copies = 1, .memory = 64u << 20, .backlog = 4096};
	sim_begin(&sim);
	walk = &sim.nodes[0].replicate->walk;
}

static void
end(void)
{
	sim_stop(&sim);
	store_thread_leave();
}

TestSuite(shared_walk, .init = begin, .fini = end);

static struct replicate_worker *
worker(unsigned id)
{
	replicate_worker_enter(sim.nodes[0].workers[id]);
	return sim.nodes[0].workers[id];
}

static struct walk_pass *
join(bool background)
{
	struct walk_pass *pass = malloc(sizeof(*pass));

	cr_assert(pass != NULL &&
	    shared_walk_join(
		worker(0)->outgoing[1], pass, background ? WALK_BACKGROUND : WALK_STORE));
	return pass;
}

/* Empties the queue of PASS. Returns whether it is complete. */
static bool
drain(struct walk_pass *pass)
{
	struct walk_block *blocks = NULL;
	const bool is_complete = shared_walk_take(walk, pass, &blocks);

	while (blocks != NULL)
		walk_blocks_pop(&blocks);
	return is_complete;
}

/* Claims and releases a span, which fills the queue of FILLED. Returns the number of its passes. */
static unsigned
visit_span(unsigned id, const struct walk_pass *filled)
{
	struct replicate_worker *w = worker(id);
	unsigned count;

	if (!shared_walk_claim(w, &w->claim, WALK_STORE))
		return 0;
	count = w->claim.count;
	for (unsigned i = 0; i < count; i++)
		if (w->claim.shares[i].pass == filled)
			cr_assert_not_null(buffer_extend(&w->claim.shares[i].out, FULL));
	shared_walk_release(walk, &w->claim);
	return count;
}

Test(shared_walk, a_late_pass_shares_the_rest_of_the_lap)
{
	struct walk_pass *early = join(false), *late;
	struct replicate_progress progress;
	unsigned shared = 0, spans = 3;

	for (unsigned i = 0; i < spans; i++)
		cr_assert_eq(visit_span(i % 2, NULL), 1);
	replicate_progress(sim.nodes[0].replicate, &progress);
	cr_assert(progress.steps_done == 96 && progress.steps_total == 256);
	late = join(false);
	for (unsigned n; (n = visit_span(spans % 2, NULL)) > 0; spans++)
		shared += n == 2;
	cr_assert(shared == 5 && spans == 11);
	cr_assert(drain(early) && drain(late));
	shared_walk_leave(walk, early);
	shared_walk_leave(walk, late);
}

Test(shared_walk, a_full_queue_holds_up_the_others_for_a_while)
{
	struct walk_pass *slow = join(false), *fast = join(false);
	unsigned ticks = 0;

	cr_assert_eq(visit_span(0, slow), 2);
	cr_assert_eq(visit_span(0, slow), 0);
	sim_time += 10000000; /* this node is paused, which is not the peer's fault */
	cr_assert_eq(visit_span(0, slow), 0);
	cr_assert_not(drain(slow));
	cr_assert_eq(visit_span(1, slow), 2);
	for (; visit_span(0, slow) == 0; sim_time += 20000)
		cr_assert_lt(++ticks, 15);
	while (visit_span(0, slow) > 0)
		;
	cr_assert(drain(fast));
	for (unsigned spans = 0; spans < 6; spans++) {
		cr_assert_not(drain(slow));
		cr_assert_eq(visit_span(1, slow), 1);
	}
	cr_assert(drain(slow));
	shared_walk_leave(walk, slow);
	shared_walk_leave(walk, fast);
}

Test(shared_walk, only_workers_with_the_placement_of_the_session_visit)
{
	struct walk_pass *pass = join(false);
	struct replicate_placement next = sim.nodes[0].placement;

	next.epoch++;
	replicate_set_placement(worker(1), &next);
	cr_assert_eq(visit_span(1, NULL), 0);
	cr_assert_eq(visit_span(0, NULL), 1);
	replicate_set_placement(worker(0), &next);
	shared_walk_follow(worker(0)->outgoing[1], pass);
	cr_assert_eq(visit_span(1, NULL), 1);
	shared_walk_leave(walk, pass);
}

/* ---------------------------------------------------------------- a model */

static struct model {
	struct walk_pass *pass;
	bool background;
	uint32_t steps;
	bool seen[STEPS_MAX];
} models[PASSES];

static void
release_into_model(struct replicate_worker *w)
{
	const struct span span = w->claim.span;

	for (unsigned i = 0; i < w->claim.count; i++) {
		for (struct model *m = models; m < models + PASSES; m++) {
			if (m->pass != w->claim.shares[i].pass)
				continue;
			cr_assert_eq(span.from.steps, m->steps);
			for (uint32_t step = span.from.next; step < span.from.next + span.count;
			     step++) {
				cr_assert(step < m->steps && !m->seen[step]);
				m->seen[step] = true;
			}
		}
		if (random_below(&sim.chance, 8) == 0)
			cr_assert_not_null(buffer_extend(&w->claim.shares[i].out, FULL));
	}
	shared_walk_release(walk, &w->claim);
}

/* Returns whether a pass has become complete. */
static bool
change_model(struct model *m)
{
	bool is_complete;

	if (m->pass == NULL) {
		*m = (struct model){.background = random_below(&sim.chance, 4) == 0,
		    .steps = store_scan_steps(sim.nodes[0].store)};
		cr_assert_leq(m->steps, STEPS_MAX);
		m->pass = join(m->background);
		return false;
	}
	is_complete = drain(m->pass);
	if (!is_complete && random_below(&sim.chance, 200) > 0)
		return false;
	for (uint32_t step = 0; is_complete && step < m->steps; step++)
		cr_assert(m->seen[step]);
	shared_walk_leave(walk, m->pass);
	m->pass = NULL;
	return is_complete;
}

/* Passes come, stall and go while spans are claimed, and the index grows. */
Test(shared_walk, every_pass_gets_every_step_once)
{
	unsigned complete = 0;

	for (unsigned i = 0; i < 60000; i++) {
		struct replicate_worker *w =
		    worker((unsigned)random_below(&sim.chance, SIM_WORKERS));

		if (i % 2000 == 0)
			store_expect(sim.nodes[0].store, i);
		sim_time += random_below(&sim.chance, 20000);
		if (random_below(&sim.chance, 4) == 0)
			complete += change_model(&models[random_below(&sim.chance, PASSES)]);
		else if (w->claim.count > 0)
			release_into_model(w);
		else
			(void)shared_walk_claim(w, &w->claim,
			    random_below(&sim.chance, 4) == 0 ? WALK_BACKGROUND : WALK_STORE);
	}
	cr_assert(complete > 50 && store_scan_steps(sim.nodes[0].store) > 1024);
	for (struct model *m = models; m < models + PASSES; m++)
		if (m->pass != NULL)
			shared_walk_leave(walk, m->pass);
	for (unsigned id = 0; id < SIM_WORKERS; id++)
		shared_walk_release(walk, &worker(id)->claim);
}

/* ---------------------------------------------------------------- with rounds */

static uint64_t
items_at(unsigned node)
{
	struct store_stats stats;

	store_stats(sim.nodes[node].store, &stats);
	return stats.items;
}

/* Node 2 stops reading when node 0 begins to list for it. */
static void
step_with_hung_peer(void)
{
	for (struct sim_link *link = sim.links; link < sim.links + SIM_LINKS; link++) {
		for (unsigned which = 0; link->up && which < 2; which++) {
			const struct sim_message *m = STAILQ_FIRST(&link->side[which].sent);

			if (m != NULL &&
			    (link->side[!which].node != 2 || m->frame.type != FRAME_LIST))
				(void)sim_deliver(&sim, link, which);
		}
	}
	for (unsigned node = 0; node < sim.count; node++) {
		for (unsigned id = 0; id < SIM_WORKERS; id++) {
			(void)sim_tick(&sim, node, id);
			sim_turn(&sim, node, id);
		}
	}
}

Test(shared_walk, a_hung_peer_does_not_stop_the_resync_of_another)
{
	enum { ITEMS = 30000 };
	char room[NAME_ROOM];

	sim_stop(&sim);
	sim = (struct sim){.count = 3, .copies = 2, .memory = 64u << 20, .backlog = 4096};
	sim_begin(&sim);
	for (unsigned n = 0; n < ITEMS; n++)
		put(&sim, sim_primary(&sim, name_of(n, room)), name_of(n, room), n);
	cr_assert(sim_settle(&sim));
	for (unsigned node = 1; node < sim.count; node++)
		sim_restart(&sim, node);
	for (struct sim_link *link = sim.links; link < sim.links + SIM_LINKS; link++)
		if (link->used && !link->up && (link->side[0].node == 0 || link->side[1].node == 0))
			sim_link_up(&sim, link);
	for (unsigned i = 0; items_at(1) < ITEMS; i++) {
		cr_assert_lt(i, 20000);
		step_with_hung_peer();
	}
	cr_assert_lt(items_at(2), ITEMS / 2);
	cr_assert(sim_settle(&sim));
	cr_assert_eq(items_at(2), ITEMS);
}

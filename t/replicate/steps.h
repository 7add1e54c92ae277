/* t/replicate/steps.h: single steps of the simulated nodes (sim.h), for directed tests. */
#ifndef T_REPLICATE_STEPS_H
#define T_REPLICATE_STEPS_H

#include "t/replicate/keys.h"

static inline void
put_by(struct sim *sim, unsigned node, unsigned worker, struct slice name, uint32_t flags)
{
	struct store *st = sim->nodes[node].store;
	struct store_key key = store_key(st, name.ptr, name.len);
	struct store_head head = {.size = 5, .flags = flags};
	struct store_put how = {.mode = STORE_SET};
	struct store_pending pending;
	uint64_t version;

	replicate_worker_enter(sim->nodes[node].workers[worker]);
	assert_int_equal(store_offer(st, &pending, &key, &head, "value"), STORE_OK);
	assert_int_equal(store_put(st, &key, &pending, &how, &version), STORE_OK);
}

static inline void
put(struct sim *sim, unsigned node, struct slice name, uint32_t flags)
{
	put_by(sim, node, 0, name, flags);
}

static inline struct slice
name_of_primary(struct sim *sim, unsigned node, char *name)
{
	unsigned n = 0;

	while (sim_primary(sim, name_of(n, name)) != node)
		n++;
	return name_of(n, name);
}

/* Starts the nodes of SIM, and waits until they are quiet. */
static inline void
sim_begin(struct sim *sim)
{
	random_init(&sim->chance);
	sim_start(sim);
	assert_true(sim_settle(sim));
}

/* Worker 0 of node FROM ends its turn, and its frames arrive at node TO. */
static inline void
arrive(struct sim *sim, unsigned from, unsigned to)
{
	sim_turn(sim, from, 0);
	for (unsigned i = 0; i < SIM_LINKS; i++) {
		struct sim_link *link = &sim->links[i];

		while (link->used && link->side[0].node == from && link->side[1].node == to &&
		    link->side[0].worker == 0 && sim_deliver(sim, link, 0))
			;
	}
}

/* The changes of node FROM's worker 0 arrive at node TO, and the acknowledgement comes back. */
static inline void
copy_to(struct sim *sim, unsigned from, unsigned to)
{
	arrive(sim, from, to);
	for (unsigned w = 0; w < SIM_WORKERS; w++)
		sim_turn(sim, to, w);
	for (unsigned i = 0; i < SIM_LINKS; i++) {
		struct sim_link *link = &sim->links[i];

		while (link->used && link->side[0].node == from && link->side[1].node == to &&
		    sim_deliver(sim, link, 1))
			;
	}
}

#endif

/* server/forward/pop_gate.h: runs no pop (server/command/delivery.h) that the replicas cannot
 * confirm at present. With --durable such a pop waits for --failover-wait, counted from the first
 * pop of its key that has waited. Then it is refused. The worker's thread calls these functions.
 */
#ifndef SERVER_FORWARD_POP_GATE_H
#define SERVER_FORWARD_POP_GATE_H

#include <stdbool.h>
#include <stdint.h>

struct store_key;
struct worker;

#define POP_GATE_WAITS 256u

/* Part of a worker. Keys that share a place can make each other wait longer. */
struct pop_gate {
	struct pop_wait {
		uint64_t since, last; /* as link_now; 0 = no pop waits */
	} waits[POP_GATE_WAITS];
};

/* command_routes.delays_pop and refuses_pop. */
bool pop_gate_delays(struct worker *w, const struct store_key *key);
bool pop_gate_refuses(struct worker *w, const struct store_key *key);

#endif

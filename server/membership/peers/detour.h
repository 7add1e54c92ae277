/* server/membership/peers/detour.h: reaches a peer through a third node while the direct path is dead.
 *
 *	           a dial is stuck, and a probe              a direct dial is
 *	           through a third node succeeds             still stuck
 *	DIRECT  ----------------------------------> SUSPECT ------------------> RELAYED
 *	   ^                                           |                           |
 *	   '---------- the direct dials succeed -------'                           |
 *	   '---------- the relay fails, or several direct probes in a row succeed -'
 *
 * A probe is a handshake and nothing more. While a peer is RELAYED, new links of the workers and of
 * the keeper go through a tunnel (tunnel.h). They work like any other link, so forwarding,
 * replication, waits and votes continue. The topology does not change.
 *
 * If the direct path fails again soon after it was restored, it needs twice as many probes.
 *
 * All functions are for the cluster thread.
 */
#ifndef SERVER_MEMBERSHIP_PEERS_DETOUR_H
#define SERVER_MEMBERSHIP_PEERS_DETOUR_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/topology.h"

struct membership_thread;

enum detour_state { DETOUR_DIRECT, DETOUR_SUSPECT, DETOUR_RELAYED };

/* The path to one peer. Times are those of monotonic_ms. */
struct detour {
	uint64_t node_id; /* 0 = this entry is free */
	enum detour_state state;
	uint64_t since;      /* when it entered STATE; 0 = it was always DIRECT */
	uint64_t via;        /* the id of the relay, unless DIRECT */
	uint64_t next_probe; /* no probe before then */
	unsigned failures;   /* relayed probes in a row that have failed */
	unsigned successes;  /* direct probes in a row that have succeeded */
	unsigned flaps;
	uint64_t restored; /* when the direct path was last restored; 0 = never */
};

struct detours {
	struct detour peers[TOPOLOGY_NODES_MAX];
	uint64_t next_look;
};

/* Call it every 20 ms. */
void detour_tick(struct membership_thread *t);

/* Returns the id of the node through which to dial NODE_ID; 0 = directly. */
uint64_t detour_via(struct membership_thread *t, uint64_t node_id);

/* A probe of the node through VIA, or a direct one if VIA is 0, has ended. */
void detour_probed(struct membership_thread *t, uint64_t node_id, uint64_t via, bool reached);

/* A dial of the node through its relay has failed. */
void detour_failed(struct membership_thread *t, uint64_t node_id);

#endif

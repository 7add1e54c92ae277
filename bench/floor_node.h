/* bench/floor_node.h: the floor with item memory, as a single node or a forwarding cluster.
 *
 * A key ends in its number, as in ringbench. The number selects the node and the place in that
 * node's array, so there is no hash table, digest, checksum, expiry or lock. Clients connect to
 * node 0, which reserves room for each reply and relays the key to its primary. The primary copies
 * each set to the next node, which sends no acknowledgement.
 *
 *     between nodes:  'g' key        ->  value
 *                     's' key value  ->  one byte
 */
#ifndef BENCH_FLOOR_NODE_H
#define BENCH_FLOOR_NODE_H

#include "bench/floor.h"

#define FLOOR_NODES_MAX  64u
#define FLOOR_KEY_DIGITS 8u
#define FLOOR_BATCH      64u

enum floor_role {
	FLOOR_TO_PRIMARY,
	FLOOR_FROM_ENTRY,
	FLOOR_TO_REPLICA,
	FLOOR_FROM_PRIMARY,
};

/* Room in a connection's output. LEN is 0 for a set. */
struct floor_slot {
	struct floor_conn *conn;
	size_t at, len;
};

struct floor_link {
	int fd;
	enum floor_role role;
	struct floor_conn *conn;  /* set by the back end */
	struct floor_slot *slots; /* from FIRST to END: the relayed requests without a reply */
	size_t first, end, room;
};

struct floor_node {
	uint32_t nodes, keys, key_size, value_size, multi;

	/* In node 0, link I - 1 leads to node I. */
	struct floor_link links[FLOOR_NODES_MAX + 1], *replica;
	unsigned link_count;
	uint64_t replicated_ns;

	char *items, *replica_items;
	struct floor_copy {
		char *item;        /* prefetched */
		const char *value; /* NULL: a get, whose value goes to offset AT of the output */
		size_t at;
	} copies[FLOOR_BATCH];
	unsigned copy_count;

	char text_head[32], resp_head[32], resp_array[32]; /* constant parts of replies */
	size_t text_head_len, resp_head_len, resp_array_len;
};

/* Forks and connects the other nodes, which exit with node 0. Returns in each process with the
 * node's number, or with -1 and errno. The caller has set the first five fields of N. */
int floor_node_start(struct floor_node *n);

/* Takes whole requests or replies off the front of WINDOW. */
void floor_node_answer(struct floor_node *n, struct floor_conn *c, struct slice *window);

/* Queues the output of the links. Call it at the end of each loop iteration. */
void floor_node_flush(struct floor_node *n);

#endif

/* bench/cores/workloads.h: the pipelined requests of bench/sharing and bench/scaling. */
#ifndef BENCH_CORES_WORKLOADS_H
#define BENCH_CORES_WORKLOADS_H

#include "base/buffer.h"
#include "bench/random.h"

#define WORKLOAD_DEPTH 32u /* requests that arrive together */

struct topology;

/* The first FILL requests of all clients write new keys. Later, the requests that are neither gets
 * nor new keys change one of the last KEYS keys. Hashes and lists have only KEYS names, so they
 * grow in step and are all in the same few size classes. */
struct workload {
	const char *name;
	const char *options; /* of the server */
	enum { TEXT_SET, RESP_SET, RESP_HSET, RESP_LPUSH, RESP_EVALSHA } command;
	uint32_t fill, keys;
	unsigned get_percent, new_percent;
	unsigned value_min, value_spread; /* bytes */
	unsigned scripts;
	bool has_replica;
};

struct client {
	const struct workload *workload;
	const struct topology *topology; /* NULL, or it sends only the keys of NODE */
	unsigned node;
	unsigned count;    /* of clients on a node */
	uint64_t next_key; /* begins at the number of the client */
	unsigned made;     /* requests */
	struct random random;
};

/* Ends with a NULL name. */
extern const struct workload workloads[];

/* Appends the next WORKLOAD_DEPTH requests to OUT. */
void client_add_batch(struct client *c, struct buffer *out);

#endif

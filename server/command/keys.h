/* server/command/keys.h: commands with any number of keys (CMD_KEYS), such as a multi-get.
 *
 * The front end authorizes the keys and passes them on in chunks. Each key is then routed and
 * executed on its own, and the replies are joined in the order of the keys. A run of
 * pipelined gets, also of Redis' GET, takes the same way to other nodes.
 */
#ifndef SERVER_COMMAND_KEYS_H
#define SERVER_COMMAND_KEYS_H

#include <stdbool.h>
#include <stdint.h>

#include "server/command/routes.h"

/* A protocol's fast path for keys that are only read. FORM is key_plan.form. Each function returns
 * how many of the first keys it has answered; the next key needs the executor. */
struct key_runs {
	unsigned (*reads)(struct conn *c, unsigned form, const struct store_key *keys, unsigned n);
	bool (*read_one)(struct conn *c, unsigned form, const struct store_key *key);

	/* Stops at the first key whose item does not show that this node is its primary. */
	unsigned (*reads_own)(
	    struct conn *c, unsigned form, const struct store_key *keys, unsigned n);

	/* One of the above, by OWN. It also writes the size of each reply to SIZES. */
	unsigned (*reads_sized)(struct conn *c, unsigned form, const struct store_key *keys,
	    unsigned n, uint32_t *sizes, bool own);

	/* Answers with VIEW, a string in the near cache. */
	void (*read_copy)(struct conn *c, unsigned form, const struct store_key *key,
	    const struct store_view *view);
};

/* What is done with each key. */
struct key_plan {
	uint16_t op; /* enum opcode */
	int32_t exptime;
	bool ends;        /* each key is a whole command, so its reply is ended */
	uint16_t dialect; /* conn.dialect, for Redis' GET */

	/* Set by protocol_ops.plan_keys. */
	const struct key_runs *runs; /* NULL: every key needs the executor */
	unsigned form;
};

/* Whether OP, the command of a key_plan, changes nothing. */
static inline bool
keys_only_read(unsigned op)
{
	return !(command_infos[op].flags & CMD_WRITE);
}

/* Answers up to N keys, which are hashed, here or at their primaries. Returns how many: fewer than
 * N if the output has become full, or a key is locked. */
unsigned command_keys(
    struct conn *c, struct store_key *keys, unsigned n, const struct key_plan *plan);

/* Answers KEY, which is this node's. False if it is locked: see command_waits. Also false if a
 * client's command without CMD_KEYS is not simple, and so must be parsed. */
bool command_key_here(struct conn *c, struct store_key *key, const struct key_plan *plan);

#endif

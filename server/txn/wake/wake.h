/* server/txn/wake/wake.h: wakes a client when a key on any node has something for it.
 *
 * A *sleeper* is a client's wait. For each key it has a place in a queue at the key's primary, which
 * *calls* the oldest sleeper whose condition holds. That sleeper then ends or goes back to sleep,
 * and the next gets its turn. A call promises nothing. README.md has the protocol.
 *
 * The worker that owns the connection or link calls all functions, unless noted.
 */
#ifndef SERVER_TXN_WAKE_WAKE_H
#define SERVER_TXN_WAKE_WAKE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct conn;
struct frame;
struct link;
struct server;
struct sleeper;
struct store_key;
struct worker;

#define WAKE_CONDITION_MAX 1025u

/* Whether CONDITION holds for KEY in W's store. A peer may have sent any bytes as CONDITION. */
typedef bool wake_test(struct worker *w, const struct store_key *key, struct slice condition);

/* Make and free server->wake, while no worker runs. False if memory is out. */
bool wake_init(struct server *server, wake_test *test);
void wake_fini(struct server *server);

/* What a sleeper does when it is called. */
enum wake_use {
	WAKE_WRITES,
	WAKE_READS,
	WAKE_POPS, /* it writes no other key, and a missing key has nothing for it */
};

/* What a sleeper waits for. Those with equal targets share a queue, unless they only read. */
struct wake_target {
	struct slice name; /* the key's stored name */
	struct slice condition;
	enum wake_use use;
	bool ends_with_key; /* a deletion ends the wait; only for wake_census */
};

/* C gets a conn_wake with each call. NULL if memory is out. */
struct sleeper *sleeper_new(struct conn *c);

/* Leaves all queues. Takes NULL too. */
void sleeper_free(struct sleeper **sleeper);

/* Copies TARGET. If its condition holds already, that counts. False if memory is out. */
bool sleeper_add(struct sleeper *s, const struct wake_target *target);

/* Whether S has been called since the last time that this was asked. */
bool sleeper_take_call(struct sleeper *s);

/* Sets CALLED[I] to whether the Ith target has called S since it last rested. Returns how many have. */
uint32_t sleeper_list_calls(const struct sleeper *s, bool *called);

/* Whether S is AGE_MS old, and no transaction with several keys has caused its calls. Such a call is not one of
 * several that are on their way. */
bool sleeper_has_plain_calls(const struct sleeper *s, uint64_t age_ms);

/* Delivers the calls of this node that are due. */
void sleeper_catch_up(struct sleeper *s);

/* S has found nothing after its calls, and keeps its places. With RETEST, it is called again if a
 * condition holds, even if the key has not changed. */
void sleeper_rest(struct sleeper *s, bool retest);

/* Has all sleepers of W get a conn_wake, without a call. Any worker. */
void sleepers_rouse(struct worker *w);

/* The length of this node's queue for TARGET. */
uint32_t wake_queue_length(struct worker *w, const struct wake_target *target);

/* How many of this node's sleepers wait for the key with the stored NAME. */
uint32_t wake_sleepers_of(struct worker *w, struct slice name);

/* How many keys this node's sleepers wait for: in all, and with ends_with_key. Any thread. */
struct wake_census {
	uint32_t all, ending;
};

struct wake_census wake_census(const struct server *server);

/* W was woken. */
void wake_serve(struct worker *w);

/* ---------------------------------------------------------------- for server/membership */

/* W has a new topology or link. Its sleepers follow their keys with the next wake_tick. */
void wake_note_routes(struct worker *w);
void wake_tick(struct worker *w);

/* The link_handler of FRAME_WAKE. */
bool wake_on_frame(struct link *l, const struct frame *frame);

/* The incoming link L is about to be freed: its places are given up. */
void wake_link_closed(struct link *l);

#endif

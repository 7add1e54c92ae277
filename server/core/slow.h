/* server/core/slow.h: the slow log: the requests that took longer than the operator wants, and where their time went.
 *
 * It has entries of fixed size. So that thousands of slow requests a second neither cost much nor push out all that was before, a second gets a
 * small part of them, for its slowest requests. All threads may call these functions; a lock guards the entries.
 */
#ifndef SERVER_CORE_SLOW_H
#define SERVER_CORE_SLOW_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "cluster/topology.h"
#include "server/core/endpoint.h"

struct conn;

enum slow_place {
#define SLOW_PLACE(symbol, name, text) SLOW_##symbol,
#include "server/core/tbl/slow_places.h"
#undef SLOW_PLACE
	SLOW_PLACES
};

/* Of a longer key the log has so many bytes: half of them from its begin, half from its end. */
#define SLOW_KEY_MAX 64u

/* With --slow-arguments, an entry has so many bytes for a command, and for its client's name. */
#define SLOW_WORDS_SIZE 384u
#define SLOW_NAME_MAX   63u

/* Of all entries a second may have such a part, and at least one. */
#define SLOW_SECONDS 64u

struct slow_entry {
	uint64_t id;                 /* slow_log_add counts them, also across resets */
	uint64_t ended;              /* Unix time, in microseconds */
	uint64_t spent[SLOW_PLACES]; /* in microseconds */
	uint64_t weight;             /* see slow_log_wants */
	uint64_t keys;               /* how many it has */
	uint64_t bytes;              /* of the value to store */
	struct endpoint client;      /* who asked */
	bool of_node;                /* that is another node */
	uint16_t op;                 /* enum opcode; OP_COUNT: it is not known */
	uint16_t key_len;            /* of the whole key */
	char key[SLOW_KEY_MAX];

	/* The name of the node for which it waited; "" where that is none, or not known. */
	char node[TOPOLOGY_NAME_MAX + 1];

	/* With --slow-arguments. Each of the words is a byte with its length, and its bytes. */
	char client_name[SLOW_NAME_MAX + 1];
	uint8_t word_count; /* 0: only OP and KEY are known */
	char words[SLOW_WORDS_SIZE];
};

/* Notes KEY, or what there is room for, in E. */
void slow_key_set(struct slow_entry *e, struct slice key);

/* ---------------------------------------------------------------- what a worker knows: server/stats/slow.c */

/* Requests that go on over several turns, of a worker; a power of 2. */
#define SLOW_OPEN 64u

/* One of them. Since SINCE, in ticks, it waits for what AWAITED says. */
struct slow_open {
	const struct conn *conn; /* NULL: there is none */
	uint64_t since;
	enum slow_place awaited;
	struct slow_entry request; /* its times are in ticks */
};

struct slow_worker {
	/* The begin of the last turn in which a request was slow, as in the tally, and whose it was. */
	uint64_t told;
	const struct conn *culprit;

	/* The last command that had to wait: its connection, its turn, and its address in the input. */
	const struct conn *waiter;
	uint64_t waiter_turn;
	uintptr_t waiter_at;

	struct slow_open open[SLOW_OPEN];
};

/* ---------------------------------------------------------------- the log */

struct slow_log;

/* An empty log for LENGTH entries. If it SAMPLES, a second has only a part of them. NULL where memory is out. */
struct slow_log *slow_log_new(uint32_t length, bool samples);
void slow_log_free(struct slow_log **log);

/* Keeps the newest entries that fit. False, and nothing is changed, if memory is out. */
bool slow_log_resize(struct slow_log *log, uint32_t length);

/* Whether the log takes a request that ends at ENDED, of such a WEIGHT: to be asked before an entry is made. The weight is the time that the
 * request has taken by itself; 0 where it only waited for others or for its client: of such requests the log has one a second, where there is no
 * other. Takes no lock. */
bool slow_log_wants(const struct slow_log *log, uint64_t ended, uint64_t weight);

/* Adds E, unless its second has enough that weigh more. */
void slow_log_add(struct slow_log *log, const struct slow_entry *e);

/* Copies up to MAX entries, the newest first; returns how many. */
uint32_t slow_log_read(struct slow_log *log, struct slow_entry *entries, uint32_t max);

/* Forgets all entries. */
void slow_log_reset(struct slow_log *log);

#endif

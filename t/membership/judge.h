/* t/membership/judge.h: the clients of simulated nodes (whole.h). Each has one request or one
 * pipeline under way, and every reply is judged by the rule of judge_history.h. A violation prints
 * the story of the simulation and ends the process.
 *
 * A few clients use the hot keys all the time. The other keys change only when a test asks for
 * that, so a stale value stays until it is read. The last keys are counters: a counter is never
 * lower than after an increment that all replicas have confirmed.
 */
#ifndef T_MEMBERSHIP_JUDGE_H
#define T_MEMBERSHIP_JUDGE_H

#include "t/membership/judge_convoys.h"
#include "t/membership/judge_history.h"
#include "t/membership/judge_list.h"
#include "t/membership/judge_placement.h"
#include "t/membership/judge_queues.h"

/* Sets of keys, a bit each. */
#define JUDGE_ALL      0xffffffu
#define JUDGE_HOT      0xff0000u
#define JUDGE_COLD     (JUDGE_ALL & ~JUDGE_HOT)
#define JUDGE_COUNTERS 0xc00000u
#define JUDGE_HASHES   0x20fff0u /* see whole_options.structures */

#define JUDGE_BACKGROUND 3u /* clients */
#define JUDGE_ANY_NODE   WHOLE_NODES

#define JUDGE_DEPTH   6u /* commands in a pipeline */
#define JUDGE_TIMEOUT (4 * SECOND)

/* A value is the id of its set times this, plus the increments since. */
#define JUDGE_VALUE_STEP 10000u

/* The size of a large value. */
#define JUDGE_LARGE 7000u

/* In a set of failed nodes: failures of the network that are no single node's. */
#define JUDGE_NETWORK   (1u << WHOLE_NODES)
#define JUDGE_NETWORK_2 (2u << WHOLE_NODES)

/* The exit status after a violation. */
#define JUDGE_VIOLATION 3

enum judge_request {
	JUDGE_GET,
	JUDGE_SET,        /* with `wait` or Psync */
	JUDGE_SET_PLAIN,  /* not waited for; under -M a delete, which needs no memory */
	JUDGE_SET_BRIEF,  /* with a TTL of a second, waited for or not */
	JUDGE_DELETE,     /* with `wait` or Psync */
	JUDGE_ANY_CHANGE, /* any set, delete, touch or incr, waited for or not */
	JUDGE_FLUSH,
	JUDGE_FILL,
};

enum judge_failure {
	JUDGE_ORDERLY,   /* the items and votes are in files: alone, it may lose nothing */
	JUDGE_NOTICED,   /* a process ends */
	JUDGE_UNNOTICED, /* a pause, a partition, or a machine that is gone */
};

struct judge_client {
	struct whole_client connection;
	enum judge_request request;
	unsigned key;
	uint64_t begun; /* 0 = idle */
	uint64_t due;   /* when it gives up, or when a background client sends again */
	uint32_t write; /* the id of its write; that of a flush is the first of JUDGE_KEYS */
	unsigned sync;  /* N of Psync=N */
	bool is_redis;  /* the protocol of its connection */
	bool waits;     /* `wait` follows the command */
	bool replied;   /* the reply to the command is judged */
	bool succeeded; /* the last request has */
	uint64_t least; /* of a counter, when the request began */
};

struct judge_pipeline {
	struct judge_client client;   /* its WRITE is the last that has a reply */
	uint32_t writes[JUDGE_DEPTH]; /* the id of each command; 0 = a read */
	unsigned answered;            /* commands */
	size_t taken;                 /* bytes of their replies */
	unsigned left;                /* pipelines to send */
};

/* What the judge knows of a node. */
struct judge_node {
	bool answers; /* it runs, and has a lease if it needs one */
	uint64_t epoch, incarnation;
	uint32_t keys;                      /* of which it is the primary, by its own topology */
	uint64_t without_quorum, lost_link; /* the last time; 0 = never */
	uint64_t last_up;
	unsigned dead_tunnels; /* see whole_dead_tunnels */
};

struct judge {
	struct whole *all;
	struct write_history history;
	struct judge_node nodes[WHOLE_NODES];
	unsigned failed;    /* nodes since the cluster last settled, a bit each */
	unsigned undrained; /* those of them that no topology has drained since */
	unsigned
	    refusing; /* with --durable: nodes that have lacked a write since all were complete */
	bool changed; /* a node has taken a topology in this step */
	bool disorderly; /* one of the failures was not JUDGE_ORDERLY */

	/* One client for each key, the background clients, and one for flushes and filling. */
	struct judge_client clients[JUDGE_KEYS + JUDGE_BACKGROUND + 1];
	struct judge_pipeline pipelines[WHOLE_NODES];
	struct random_state pipeline_random;
	struct judge_queues queues;
	struct judge_convoy convoys[JUDGE_CONVOYS];
	struct judge_list list;
	struct judge_placement placement;
	uint64_t due, stamp;
	uint64_t calm_epoch; /* at the end of the last judge_await_calm */
	unsigned large;      /* the percentage of values that are large */
	bool rests;          /* background clients send nothing */

	char keys[JUDGE_KEYS][16];
	uint32_t points[JUDGE_KEYS];
	uint64_t counters[JUDGE_KEYS]; /* the highest value that all replicas have confirmed */
	unsigned increments[JUDGE_KEYS], fillers;

	uint64_t answers, errors;
	unsigned traced; /* the key of $TRACE */
	uint64_t versions[WHOLE_NODES];
};

/* ---------------------------------------------------------------- judge.c */

void judge_begin(struct judge *j, struct whole *a);
void judge_end(struct judge *j);

/* Lets time pass for the nodes and their clients; the second until the next event, or LIMIT. */
void judge_run(struct judge *j, uint64_t milliseconds);
void judge_step(struct judge *j, uint64_t limit);

/* Reports that the nodes FAILED, a bit each, fail now. */
void judge_note_failure(struct judge *j, unsigned failed, enum judge_failure how);

/* Reports that a node starts without its voter's state. If several nodes have failed, the cluster
 * may bootstrap again, and a node that stayed up then drops even its latest items. */
void judge_note_lost_votes(struct judge *j);

/* Reports that NODES, a bit each, lose a link now. */
void judge_note_lost_links(struct judge *j, unsigned nodes);

/* Returns the version of KEY's item at a node, or 0. VALUE, of 16 bytes, gets its beginning. */
uint64_t judge_peek(const struct judge *j, unsigned node, unsigned key, char *value);

/* Returns a time that is later than all that it has returned before. */
uint64_t judge_now(struct judge *j);

/* Reports a violation that concerns KEY, or no key if that is JUDGE_KEYS. */
_Noreturn void judge_fail(const struct judge *j, unsigned key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---------------------------------------------------------------- judge_clients.c */

/* Sends a request for each of KEYS through NODE, and does not wait for the replies. */
void judge_send(struct judge *j, unsigned node, uint32_t keys, enum judge_request request);
void judge_send_flush(struct judge *j, unsigned node);

/* Sets COUNT other keys to values of SIZE bytes, and waits until that has ended. */
void judge_fill(struct judge *j, unsigned node, unsigned count, unsigned size);

/* Judges the replies that have arrived, and lets background clients send. */
void judge_clients_run(struct judge *j);

/* CLIENT has seen the value that TEXT begins with, or a miss if that is NULL. ADDED is its own
 * increment. */
void judge_value(
    struct judge *j, const struct judge_client *client, const char *text, unsigned added);

/* Judges TEXT, the reply to CLIENT's write. False if the write has failed. */
bool judge_write_reply(struct judge *j, const struct judge_client *client, const char *text);

/* ---------------------------------------------------------------- judge_pipelines.c */

/* Has a client at each node send a few pipelines, unless background clients rest. */
void judge_pipelines_start(struct judge *j);

/* The part of judge_clients_run for those clients. */
void judge_pipelines_run(struct judge *j);

/* ---------------------------------------------------------------- judge_health.c */

/* Repeats a request for each of KEYS until it has succeeded. Failing for MILLISECONDS is a
 * violation. */
void judge_insist(struct judge *j, unsigned node, uint32_t keys, enum judge_request request,
    unsigned milliseconds);

/* The same after one failure. An incomplete holder is not promoted, so it counts as a second
 * failure: the rule of judge_check_held_keys then applies. */
void judge_insist_after_failure(struct judge *j, unsigned node, uint32_t keys,
    enum judge_request request, unsigned milliseconds);

/* If a majority of the voters is up and connected, the cluster must accept writes within
 * MILLISECONDS. Returns whether there is such a majority. */
bool judge_check_writable(struct judge *j, unsigned milliseconds);

/* If there is such a majority, a durable cluster must serve each key that has a regular, eligible
 * and complete holder that is up, unless more than two nodes are down, awaited, failed over or
 * incomplete. */
void judge_check_held_keys(struct judge *j);

/* Waits until all nodes own their keys, and with --durable until all holders are complete. */
void judge_await_calm(struct judge *j);

/* Under -M a job or a durable failback waits for a node that lacks memory. An operator frees some.
 * With a large list the ceiling must be enough. */
void judge_make_room(struct judge *j);

/* All faults are healed. The cluster must accept writes, all nodes must get their keys back, and
 * the replicas must agree. Reads every key. */
void judge_settle(struct judge *j);

/* The cluster must accept writes so long after a fault has begun or ended. */
#define JUDGE_WRITABLE_MS 5000u

#endif

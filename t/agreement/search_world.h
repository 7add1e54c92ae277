/* t/agreement/search_world.h: the state of a few nodes that vote and hold leases, for search.h.
 *
 * The voters, proposers and leases are those of cluster/: a state is unpacked into them, one of them is asked, and what
 * came of it is packed again. A state has the nodes and all that was ever said. Times in it are ticks from NOW on, so
 * that states in which only the clock differs are one. Voters have numbers: the voter I lives on the node I % nodes, and
 * is the next one there after I - nodes has lost its file. Maps have numbers from 1 on; those of ballots begin with 1,
 * those of epochs with 0.
 */
#ifndef T_AGREEMENT_SEARCH_WORLD_H
#define T_AGREEMENT_SEARCH_WORLD_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/lease.h"
#include "cluster/agreement/proposer.h"
#include "cluster/agreement/voter.h"

#define NOW UINT64_C(1000)

enum { NODES = 5, IDS = 12, EPOCHS = 3, BALLOTS = 2, KEYS = 2, MAPS = 20000 };

/* A map that may be proposed: behind which epochs (a set), which nodes are eligible, and who votes. */
struct wish {
	uint8_t behind, eligible;
	uint16_t voters;
};
/* ANY epoch. The SAME voters as before; or those that are RENEWED because files were lost, of a founding the first three
 * that are asked. */
enum { ANY = 7, SAME = 0, RENEWED = 0xffff };

/* What may happen. */
struct limits {
	unsigned nodes, keys, epochs, ballots;
	unsigned lease;            /* ticks */
	unsigned blanks, failures; /* lost files, writes that fail */
	unsigned openers;          /* set of the nodes that open ballots; 0 = any */
	bool restarts;             /* of voters, with their files */
	bool deaths;               /* processes end, and their keepers say so */
	bool releases;             /* of keys, for a proposal */
	bool late;                 /* answers to questions for leases */
	bool barred;               /* nodes get no lease where a vote has had to wait for them */
	bool founds;               /* a node loses all with its file; what follows is founded */
	unsigned writes;           /* of the item, in each epoch */
	bool calm;                 /* each state must lead on: see judge_calm */
	const struct wish *wishes; /* ended by one behind no epoch */
};
extern struct limits is;

/* What a voter has written: a map, and ballots for the next one. */
struct file {
	uint16_t map;
	uint8_t promised, accepted;
};

/* The voter of a node, and the node itself, which may answer for keys. */
struct node {
	struct file file;
	struct file disk; /* what may be there where a write has failed */
	uint8_t voter;    /* its number */
	uint8_t silence, quiet[NODES];
	uint8_t barred, released, gone; /* sets of nodes, as the voter knows them */

	bool ended;             /* its process: no other one comes */
	uint16_t map;           /* by which it answers; 0 = it does not */
	uint8_t granted[NODES]; /* by the voters of that map */
};

struct ballot_state {
	uint16_t behind;       /* the map that it wants to follow */
	uint16_t proposal;     /* the map that it asks to accept; 0 = none yet */
	uint16_t accepted;     /* set of voters */
	uint16_t asked;        /* a founding: the voters that must all agree */
	uint8_t opener;        /* 1 + the voter that has opened the ballot; 0 = nobody */
	uint8_t promised[IDS]; /* 1 + the ballot that the voter had accepted */
};

/* One read of a client. */
struct item_read {
	uint8_t node;  /* 1 + who is asked; 0 = there is none */
	uint8_t asked; /* 1 + the version that was acknowledged by then; 0 = it has not come */
	uint8_t found; /* 1 + the version that is answered */
	uint8_t epoch; /* in which the turn began */
	bool looked;   /* at the lease: the answer may leave */
};

/* An item of the key 0: see search_item.h. */
struct item {
	uint8_t versions[NODES];
	/* 1 + the version that the owner had when it began each epoch: its mark follows that. */
	uint8_t marks[EPOCHS + 1];
	uint8_t acknowledged; /* the newest waited write that a client knows of */
	struct item_read read;
	uint16_t acked[NODES]; /* sets of the versions that each has acknowledged */
	uint16_t sent, lost;   /* versions; those that a newer one was made without */
};

struct world {
	struct item item;
	struct ballot_state ballots[EPOCHS][BALLOTS]; /* by the epoch before */
	struct node nodes[NODES];
	uint16_t releases[EPOCHS][NODES]; /* the map for which each node has released keys */
	uint16_t decided[EPOCHS + 1];     /* maps, unless things are founded */
	uint8_t blanks, failures, broken;
	uint8_t pad;
};

/* All maps that were ever proposed: the same map has the same number in all states. */
struct known_map {
	struct map *map;
	uint16_t behind, voters;
	uint8_t eligible, founded;
	uint64_t losers_known; /* 1 + the rules that were left out; 0 = they are not */
	struct map_set losers; /* from whom it takes keys */
	struct map_roles roles[KEYS];
};
extern struct known_map maps[MAPS];
extern uint32_t points[KEYS]; /* the key K, which the node K owns as long as it is eligible */

/* Makes the topology of EPOCH, in which a set of the nodes is eligible. */
void make_topology(struct topology **t, uint64_t epoch, unsigned eligible);

/* Returns the first state: all nodes go by epoch 1, in which the set ELIGIBLE of them is that, and VOTERS vote. */
struct world world_begin(unsigned eligible, unsigned voters);
void world_end(void);

/* Returns the number of the map behind another one, 0 for the first; FOUNDED is the ballot that founds it, or 0. */
uint16_t find_map(unsigned behind, unsigned eligible, unsigned voters, unsigned founded);
uint16_t number_of(const struct map *map);
const struct map *map_of(unsigned number);
const struct map_set *losers_of(unsigned number);

/* Returns the map for which the node X has released keys in the epoch by which it answers; 0 = none. */
uint16_t released_by(const struct world *s, unsigned x);

/* Returns the epoch of a map, from 1 on; 0 where there is none. */
unsigned epoch_of(unsigned number);

uint64_t id_of(unsigned voter);
struct ballot ballot_of(const struct world *s, unsigned e, unsigned b);
struct vote vote_of(const struct world *s, const struct node *node, const struct file *file);

void unpack(const struct world *s, unsigned x, struct voter *v);
void pack(struct world *s, unsigned x, const struct voter *v);
struct file file_of(const struct vote *vote);

/* Has the voter of X take QUESTION. Returns whether it answers. */
bool ask(
    struct world *s, unsigned x, const struct vote_message *question, struct vote_message *answer);

/* The steps of voters and of leases: each calls search_next for what may follow. */
void step_votes(const struct world *s);
void step_leases(const struct world *s);
void pass_time(struct world *s);

/* Returns what stops the cluster from going on without the node 0, or NULL. */
const char *judge_calm(const struct world *s);

/* Takes the steps of the item. Returns what is wrong with it, or NULL. */
const char *judge_clients(const struct world *s);

/* Returns the set of the nodes that may answer for the key K. */
unsigned who_answers(const struct world *s, unsigned k);

#endif

/* cluster/agreement/vote.h: what voters say to each other and keep on the disk, and both as bytes.
 *
 * All maps that are named here are those of the caller, who frees one when nothing names it any more. Decoding makes new
 * ones.
 *
 * A message, all numbers little endian:
 *
 *	 0    1    8     16    24      40       56   64          72    80     88     120       128
 *	 +----+----+-----+-----+-------+--------+----+-----------+-----+------+------+---------+- - -+
 *	 |type|zero|voter|epoch|ballot |accepted|node|incarnation|asked|digest|silent|authority| map |
 *	 +----+----+-----+-----+-------+--------+----+-----------+-----+------+------+---------+- - -+
 *
 * A file has no place for what a voter may forget:
 *
 *	 0     8     16   24 32       48       64          68               72
 *	 +-----+-----+----+--+--------+--------+-----------+----------------+- - -+- - - - -+
 *	 |magic|check|zero|id|promised|accepted|size of map|size of proposal| map | proposal|
 *	 +-----+-----+----+--+--------+--------+-----------+----------------+- - -+- - - - -+
 */
#ifndef CLUSTER_AGREEMENT_VOTE_H
#define CLUSTER_AGREEMENT_VOTE_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/agreement/map.h"

/* A ballot is one attempt to decide an epoch. It belongs to the voter that has opened it. */
struct ballot {
	uint64_t number; /* 0 = none */
	uint64_t voter;
};

#define BALLOT_NUMBER_MAX (UINT64_MAX >> 2)

/* Returns less than, equal to or more than 0 as A is lower than, the same as or higher than B. */
static inline int
ballot_compare(struct ballot a, struct ballot b)
{
	if (a.number != b.number)
		return a.number < b.number ? -1 : 1;
	return a.voter < b.voter ? -1 : a.voter > b.voter;
}

/* What a voter never forgets: its file. */
struct vote {
	uint64_t id;
	const struct map *map;      /* the newest decided one; NULL = it knows none */
	struct ballot promised;     /* for the next epoch: nothing lower is accepted */
	struct ballot accepted;     /* for the next epoch: the last vote, for the map PROPOSAL */
	const struct map *proposal; /* NULL = it has not voted */
};

enum vote_message_type {
#define VOTE_MESSAGE(symbol, text) VOTE_##symbol,
#include "cluster/agreement/tbl/vote_messages.h"
#undef VOTE_MESSAGE
	VOTE_MESSAGES
};

struct vote_message {
	enum vote_message_type type;
	uint64_t voter; /* the voter that is asked, or that answers */
	uint64_t epoch; /* of the newest map that the sender knows; votes are for the next one */
	struct ballot ballot;   /* of the question; REFUSED, NOTED: the one that is promised */
	struct ballot accepted; /* PROMISED: the last vote, for MAP. LEASE: see grace.c */
	uint64_t node,
	    incarnation; /* LEASE, GRANTED, RELEASE, GONE: who may answer for keys; else the sender */
	uint64_t asked; /* LEASE, GRANTED: when, by the clock of the node that asks */
	uint64_t
	    digest; /* RELEASE: of the map that takes the keys; LEASE: 1 + lease_news_gap if it has none; REFUSED: 1 = the voter has voted */
	/* PROMISED: nodes from which the voter would take keys at once.
	 * GRANTED: nodes to which the voter has just granted a lease.
	 * LEASE, GONE: primaries that the sender could not replace (grace.h). */
	struct map_set silent;
	uint64_t
	    authority; /* the one outside of the cluster that the sender reaches, or why it reaches none (authority.h) */
	const struct map *map; /* ACCEPT, MAP, WISH, PLAN, PROMISED with a vote */
};

/* Digests of an unsolicited NOTED with epoch 0. Release 0.2.0 ignores this message, but would close
 * the connection on a new message type. */
#define VOTE_ABSTAINS 1u /* the sender cannot write its file */
#define VOTE_STALLS   2u /* the sender's server is paused; ASKED is STILL of stall_report */
#define VOTE_LEARNS   3u /* precedes a LEASE; ASKED is the RANK of the sender's holder_report */
#define VOTE_DURABLE  4u /* ASKED is the sender's enum durable_option */
#define VOTE_UNFIT    5u /* ASKED is a node: see durable_report_unfit */

#define VOTE_MESSAGE_HEAD 128u
#define VOTE_MESSAGE_MAX  (VOTE_MESSAGE_HEAD + MAP_BYTES_MAX)

/* Writes M to BYTES, which has VOTE_MESSAGE_MAX, and returns the length. */
size_t vote_message_encode(const struct vote_message *m, char *bytes);

/* Reads BYTES, which another node has sent, into M. False where they are no message, or memory is out. The caller frees
 * m->map. */
bool vote_message_decode(struct vote_message *m, struct slice bytes);

#define VOTE_FILE_HEAD 72u
#define VOTE_FILE_MAX  (VOTE_FILE_HEAD + 2 * MAP_BYTES_MAX)

/* Writes the file of V to BYTES, which has VOTE_FILE_MAX, and returns its length. */
size_t vote_file_encode(const struct vote *v, char *bytes);

/* Reads a file into V. False where anything in it is wrong, or memory is out. The caller frees both maps. A file that
 * cannot be read is lost, and the voter with it: the node gets another one, with another id. */
bool vote_file_decode(struct vote *v, struct slice bytes);

#endif

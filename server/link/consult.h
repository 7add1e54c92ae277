/* server/link/consult.h: asks the nodes that run for the list that they have, as an operator would: they refuse links of
 * a node that has another list of the same epoch. */
#ifndef SERVER_LINK_CONSULT_H
#define SERVER_LINK_CONSULT_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/handshake.h"
#include "cluster/topology.h"
#include "server/tls/tls.h"

struct address_book;
struct secrets;

/* Why a node gave no topology. Of several tries, the highest value is reported. */
enum consult_fault {
	CONSULT_SILENT,
	CONSULT_UNRESOLVED,
	CONSULT_UNREACHABLE,
	CONSULT_NO_TLS,
	CONSULT_CLOSED_PLAIN,
	CONSULT_CLOSED_TLS,
	CONSULT_DISTRUSTS_US,
	CONSULT_UNTRUSTED,
	CONSULT_FAULTS
};

struct consult_failure {
	uint8_t refusal; /* enum refusal: why the node has rejected this one, or REFUSAL_NONE */
	uint8_t fault;   /* enum consult_fault: what happened otherwise */
};

/* Returns what happened and what to check, as a sentence that follows the node's address. */
const char *consult_fault_text(enum consult_fault fault);

/* Returns the list by which most of the nodes of MINE agree that SELF is none of theirs, where it has the same epoch and all
 * the same options, or else that by which most of them have SELF on another ring. The caller frees it. NULL where there is
 * none, or a node has the same list as this one. Waits for MILLISECONDS at most. Any thread that holds SECRETS, one at a time.
 * Here and below, a node's address in BOOK, which may be NULL, is tried before DNS. */
struct topology *consult(const struct topology *mine, uint64_t self, struct address_book *book,
    struct secrets *secrets, struct node_tls tls, unsigned milliseconds);

/* Returns the identity of the nodes of T if they outnumber SELF, which has OWN; otherwise 0. Waits
 * for MILLISECONDS at most, and leaves no thread behind, so the caller may fork afterwards. */
uint64_t consult_identity(const struct topology *t, uint64_t self, const struct identity_claim *own,
    struct secrets *secrets, struct node_tls tls, unsigned milliseconds);

/* Whether the two would give keys to different primaries even if they had the same nodes. */
bool consult_is_other_ring(const struct topology *mine, const struct topology *theirs);

/* Returns the list that a node of T has, where that is of the same cluster; the caller frees it. NULL where no answer comes
 * within MILLISECONDS. *FAILURE then says why. */
struct topology *consult_node(const struct topology *t, unsigned node, struct secrets *secrets,
    struct node_tls tls, unsigned milliseconds, struct consult_failure *failure);

/* Begins the same for a sidecar. Returns a socket that becomes readable within seconds, or -1. */
int consult_as_sidecar(
    const struct topology *t, unsigned node, struct secrets *secrets, struct node_tls tls);

/* Closes FD, which is such a socket, and returns what has arrived, like consult_node. */
struct topology *consult_answer(int fd, struct consult_failure *failure);

/* Offers T to one of its nodes, as an operator would, and does not wait for that. */
void consult_offer(const struct topology *t, unsigned node, struct address_book *book,
    struct secrets *secrets, struct node_tls tls);

/* Sends a node of T a FRAME_STATS with TEXT in the same way. */
void consult_notify(const struct topology *t, unsigned node, struct slice text,
    struct secrets *secrets, struct node_tls tls);

struct address_question {
	const struct topology *topology;
	const struct topology_node *node; /* which is asked; TOPOLOGY need not list it */
	struct address_book *book;
	struct slice tls_name; /* which the node's certificate must cover */
	struct slice own_name; /* unless empty, the node learns this machine's address for it */
	int listener;          /* has that address; -1 = take the source address of the question */
	bool is_sidecar;
};

/* Begins to ask for the addresses of a node's peers. Returns -1, or a socket that receives one
 * message: the text of an address book, or a struct consult_failure. */
int consult_addresses(
    const struct address_question *question, struct secrets *secrets, struct node_tls tls);

#endif

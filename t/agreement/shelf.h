/* t/agreement/shelf.h: a store that keeps maps (cluster/agreement/registry.h), in memory, and its connections with the nodes of an assembly: requests wait
 * while it stands, come late or not at all, and so do answers. */
#ifndef T_AGREEMENT_SHELF_H
#define T_AGREEMENT_SHELF_H

#include "cluster/agreement/registry.h"

#define SHELF_KEYS 300u

struct shelf_call;

struct shelf {
	uint64_t number, revision;
	uint64_t stands;  /* it does nothing before */
	uint64_t changes; /* of the map */
	struct shelf_value {
		char key[REGISTRY_KEY_MAX];
		uint64_t revision; /* 0 = there is none */
		char *value;
		size_t size;
	} values[SHELF_KEYS];
	struct shelf_call *calls; /* the next one first */
};

/* What has come: a request to the shelf, or the answer to the node. */
struct shelf_call {
	uint64_t due;
	unsigned node;
	uint64_t number; /* that the node has given the request */
	bool answered;
	struct registry_request request;
	struct registry_answer *answer;
	char *bytes; /* of the values */
	struct shelf_call *next;
};

/* Sends REQUEST of a node, whose values are copied; it comes at the time DUE. */
void shelf_send(struct shelf *s, const struct registry_request *request, unsigned node,
    uint64_t number, uint64_t due);

/* Takes the next call that is due; NULL = none is. The caller answers a request (shelf_answer) or delivers an answer, and frees it. */
struct shelf_call *shelf_next(struct shelf *s, uint64_t now);

/* Does what CALL asks for, and sends the answer, which comes at the time DUE; 0 = it is lost. */
void shelf_answer(struct shelf *s, struct shelf_call *call, uint64_t due);
void shelf_call_free(struct shelf_call **call);

/* Somebody else writes a key. */
void shelf_write(struct shelf *s, const char *key, struct slice value);
struct shelf_value *shelf_find(struct shelf *s, const char *key);

void shelf_clear(struct shelf *s);

#endif

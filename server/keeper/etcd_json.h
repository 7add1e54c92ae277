/* server/keeper/etcd_json.h: what an etcd is sent and answers, as JSON (rpc.proto of etcd, by the rules of protobuf for JSON: bytes in base64,
 * 64-bit numbers as strings, and what has its default value is left out).
 *
 * Pure: any thread. Answers may be anything. */
#ifndef SERVER_KEEPER_ETCD_JSON_H
#define SERVER_KEEPER_ETCD_JSON_H

#include "cluster/agreement/registry.h"

/* What a request has asked for: by it its answer is read. */
struct etcd_shape {
	unsigned writes;
	bool fetches, reads;
	char fetched[REGISTRY_KEY_MAX];
};

/* Returns the body of /v3/kv/txn for R, whose keys stand behind PREFIX and a slash; for free. NULL where memory is out. */
char *etcd_json_request(
    const struct registry_request *r, const char *prefix, struct etcd_shape *shape);

/* An answer, and the memory of its values. */
struct etcd_result {
	struct registry_answer answer;
	char *values;
};

/* Reads BODY, the answer to the request of SHAPE, into OUT, which is valid until etcd_result_fini. False where it is none. */
bool etcd_json_answer(
    struct etcd_result *out, struct slice body, const char *prefix, const struct etcd_shape *shape);
void etcd_result_fini(struct etcd_result *r);

enum etcd_error {
	ETCD_ERROR_NONE,     /* it is no error of an etcd */
	ETCD_ERROR_TOKEN,    /* a new token is needed; nothing was done */
	ETCD_ERROR_PASSWORD, /* there is no such user, or it has another password */
	ETCD_ERROR_NO_USERS, /* the etcd has none, and wants no token */
	ETCD_ERROR_OTHER,
};

/* Writes what BODY tells of an error to TEXT of SIZE bytes, such as "is full". */
enum etcd_error etcd_json_error(struct slice body, char *text, size_t size);

/* Whether BODY is what /v3/maintenance/status answers, and whether the etcd knows a leader. */
bool etcd_json_status(struct slice body, bool *leader);

#endif

/* server/resp/blocking/conditions.h: what each blocking command waits for. */
#ifndef SERVER_RESP_BLOCKING_CONDITIONS_H
#define SERVER_RESP_BLOCKING_CONDITIONS_H

#include "server/resp/plan/plan.h"
#include "server/txn/wake/wake.h"

/* The first byte of a condition. Peers exchange these numbers. */
enum condition_kind {
	CONDITION_LIST,  /* the key is a list */
	CONDITION_ZSET,  /* the key is a sorted set */
	CONDITION_ENTRY, /* the stream has an entry after the ID that follows, as text */
	CONDITION_GROUP, /* the group whose name follows has a new entry, or is gone */
};

struct block_request {
	enum condition_kind kind;
	uint32_t keys;      /* it waits for the first so many */
	int64_t timeout_ms; /* 0 = no limit; -1 = it does not wait */
	size_t memory;      /* about what its wait takes */
};

/* False after an error reply. */
bool block_request_parse(const struct resp_call *call, struct block_request *request);

/* Adds the keys of CALL to S. False if memory is out. */
bool block_request_enlist(
    const struct resp_call *call, const struct block_request *request, struct sleeper *s);

/* Whether older waiters on this node are about to take all that CALL could pop. */
bool block_request_would_overtake(
    const struct resp_call *call, const struct block_request *request);

/* Whether any client waits on this node for the first key of CALL, if that is a pop of a list or a
 * sorted set. */
bool pop_has_waiters(const struct resp_call *call);

/* Whether many clients of this node wait for each key of CALL, so that a probe would find nothing. */
bool block_request_meets_crowd(const struct resp_call *call, const struct block_request *request);

/* The most keys that a command waits for. */
#define BLOCK_KEYS_MAX 10000u

/* Appends CALL, which is a pop, to TO with only the COUNT keys that are CHOSEN. */
void block_request_narrow(const struct resp_call *call, const struct block_request *request,
    const bool *chosen, uint32_t count, struct buffer *to);

/* A plan that asks whether the first COUNT keys of CALL exist, without locking them together. NULL if
 * memory is out. probe_first returns the number of the first that does, or COUNT. */
struct resp_plan *probe_plan(const struct resp_call *call, uint32_t count);
uint32_t probe_first(struct resp_plan *plan, uint32_t count);

/* Whether CALL is an XREAD with the ID "$". If so, dollars_plan asks for the last IDs (NULL if memory
 * is out), and dollars_replace appends the command with those IDs to TO. */
bool dollars_occur(const struct resp_call *call);
struct resp_plan *dollars_plan(const struct resp_call *call);
void dollars_replace(const struct resp_call *call, struct resp_plan *plan, struct buffer *to);

#endif

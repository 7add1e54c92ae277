/* server/region/stream/diagnosis.h: why a source cannot be followed, in words for the operator.
 *
 * The functions that return a bool leave T unchanged and return true if the check passes. */
#ifndef SERVER_REGION_STREAM_DIAGNOSIS_H
#define SERVER_REGION_STREAM_DIAGNOSIS_H

#include "server/region/impl.h"
#include "server/region/stream/socket.h"
#include "server/region/stream/wire.h"

/* Zeroed, there is none. */
struct diagnosis {
	const char *cause; /* the format of TEXT: equal for diagnoses that differ only in details */
	enum region_state state; /* REGION_DOWN or REGION_REFUSED */
	char text[REGION_ERROR_SIZE];
};

void diagnosis_set(struct diagnosis *t, enum region_state state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* S has failed. NAME is the one that its certificate needs. */
void diagnosis_of_socket(
    struct diagnosis *t, const struct tap_socket *s, bool has_replied, const char *name);
bool diagnosis_is_wrong_name(const struct tap_socket *s);

/* LINE has refused the login of USER, which may be empty, or `changes POOL`. */
void diagnosis_of_reply(struct diagnosis *t, struct slice line, const char *user, const char *pool);
bool diagnosis_wants_login(struct slice line);

/* Whether the region OWN may follow the region SOURCE, which has sent G, with POOL. */
bool diagnosis_check_greeting(struct diagnosis *t, const struct region_greeting *g, const char *own,
    const char *source, const struct quota_pool *pool);

/* Whether a cluster with the topology_kind OWN may follow one with THEIRS. */
bool diagnosis_check_kind(struct diagnosis *t, uint32_t own, uint32_t theirs);

/* Whether a clock may be right that is OFFSET ahead, give or take ERROR. */
bool diagnosis_check_clock(struct diagnosis *t, int64_t offset, uint64_t error);

#endif

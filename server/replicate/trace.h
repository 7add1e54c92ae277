/* server/replicate/trace.h: logs the rare decisions of replication at debug level. Any thread. */
#ifndef SERVER_REPLICATE_TRACE_H
#define SERVER_REPLICATE_TRACE_H

#include <stdint.h>

#include "base/slice.h"

struct replicate;
struct replicate_peer;

/* Gives the node with ID its name in the log. Until then, lines show the ID. */
void trace_name_peer(struct replicate *r, uint64_t id, struct slice name);

/* DECISION and WHY are literals, so no line has a client's bytes. Each WHY has a rate limit. */
void trace_peer(const struct replicate_peer *peer, const char *decision, const char *why)
    __attribute__((cold));

#endif

/* server/replicate/prefetch.h: for callers that know a write in a group ahead of time. */
#ifndef SERVER_REPLICATE_PREFETCH_H
#define SERVER_REPLICATE_PREFETCH_H

#include <stdint.h>

struct replicate_worker;

/* Fetches what a group will change for the key with HASH into the CPU's cache. */
void capture_prefetch(const struct replicate_worker *w, uint64_t hash);

#endif

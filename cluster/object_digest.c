/* cluster/object_digest.c: see object_digest.h. */
#include "cluster/object_digest.h"

#include <xxhash.h>

#include "cluster/logfile.h"
#include "proto/resp/rdb.h"

/* A consumer that only polls changes nothing but the time at which it was seen. */
static uint64_t
hash_event(struct rdb_event *e, uint64_t seed)
{
	if (e->kind == RDB_CONSUMER)
		e->n.time_ms = e->n.active_ms = 0;
	seed = XXH3_64bits_withSeed(&e->n, sizeof(e->n), seed + e->kind);
	seed = XXH3_64bits_withSeed(e->name.ptr, e->name.len, seed);
	return XXH3_64bits_withSeed(e->value.ptr, e->value.len, seed);
}

bool
object_digest(struct slice *payload, uint64_t *digest, bool *is_stripped)
{
	struct rdb_reader r = {.string_max = LOGFILE_VALUE_MAX};
	enum rdb_status status;
	struct rdb_event e;
	struct slice rest;

	if (payload->len < DUMP_TAIL_SIZE)
		return false;
	payload->len -= DUMP_TAIL_SIZE;
	rest = *payload;
	*digest = 0;
	while ((status = rdb_next(&r, &rest, &e)) == RDB_OK) {
		const bool is_ordered = r.family == RDB_LIST || r.family == RDB_STREAM;

		if (e.kind != RDB_NOTHING)
			*digest += hash_event(&e, is_ordered ? *digest : r.family);
	}
	*is_stripped = r.dropped != 0;
	rdb_reader_fini(&r);
	return status == RDB_END && rest.len == 0;
}

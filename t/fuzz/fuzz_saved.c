/* t/fuzz/fuzz_saved.c: any bytes as the cluster's section of a memory file. */
#include <stdint.h>

#include "base/assert.h"
#include "server/membership/restart/saved.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
free_topology(const struct saved *s)
{
	struct topology *t = (struct topology *)(uintptr_t)s->topology;

	topology_free(&t);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static char bytes[SAVED_MAX];
	struct saved s, again;

	if (!saved_decode(&s, slice_of((const char *)data, size))) {
		ASSERT(s.topology == NULL && s.incarnation == 0);
		return 0;
	}
	ASSERT(saved_decode(&again, slice_of(bytes, saved_encode(&s, bytes))));
	ASSERT(again.node == s.node && again.incarnation == s.incarnation);
	ASSERT(again.peers == s.peers && again.unverified == s.unverified);
	ASSERT(again.forgetful == s.forgetful && again.compat == s.compat);
	ASSERT(again.flush.order == s.flush.order && again.flush.due == s.flush.due);
	ASSERT(slice_equal(topology_encode(again.topology), topology_encode(s.topology)));
	free_topology(&again);
	free_topology(&s);
	return 0;
}

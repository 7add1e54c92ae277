/* t/fuzz/fuzz_positions.c: any bytes as the positions of a log, followed by those of a peer. */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "cluster/agreement/positions.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct positions own, peer, known;
	static char again[POSITIONS_MAX];
	struct slice rest = slice_of((const char *)data, size);

	if (!positions_decode(&own, &rest))
		return 0;
	ASSERT(positions_encode(&own, again) == size - rest.len);
	if (!positions_decode(&peer, &rest))
		return 0;
	known = own;
	positions_merge(&known, &peer);
	ASSERT(!positions_are_outdated(&own, &known) || !positions_cover(&own, peer.node, &known));
	ASSERT(!positions_outrank(&peer, &own, &known, false) ||
	    positions_outrank(&peer, &own, &known, true));
	return 0;
}

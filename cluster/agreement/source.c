/* cluster/agreement/source.c: see source.h. */
#include "cluster/agreement/source.h"

#include "base/assert.h"
#include "cluster/agreement/rules.h"

/* An ineligible node may be cut off from the primary without knowing it. */
static bool
is_current(const struct source_side *side)
{
	return side->primary || (side->eligible && side->trust == SOURCE_CURRENT) ||
	    !RULE(SOURCE_LACKS);
}

static bool
is_void(const struct source_side *side)
{
	return side->trust == SOURCE_VOID && RULE(SOURCE_VOID);
}

bool
source_may_fill(uint64_t version, const struct source_memory *memory)
{
	return version > memory->deleted &&
	    (version > memory->forgotten || !RULE(SOURCE_FORGOTTEN));
}

bool
source_keeps_items(enum source_trust trust)
{
	return trust == SOURCE_CURRENT || !RULE(SOURCE_HEIR);
}

static enum source_verdict
judge_at_primary(const struct source_side *ours, const struct source_side *theirs,
    const struct source_memory *memory)
{
	if (ours->version != 0)
		return theirs->version > ours->version && !is_void(theirs) ? SOURCE_FETCH
									   : SOURCE_KEEP;
	return is_current(theirs) && source_may_fill(theirs->version, memory) ? SOURCE_FETCH
									      : SOURCE_DELETE;
}

static enum source_verdict
judge_at_replica(const struct source_side *ours, const struct source_side *theirs,
    const struct source_memory *memory)
{
	if (!is_current(theirs))
		return SOURCE_KEEP;
	if (ours->version == 0)
		return theirs->version <= memory->deleted ? SOURCE_DELETE : SOURCE_FETCH;
	if (theirs->version > ours->version)
		return SOURCE_FETCH;
	return theirs->primary && is_void(ours) && theirs->version < ours->version ? SOURCE_REPLACE
										   : SOURCE_KEEP;
}

enum source_verdict
source_judge(const struct source_side *ours, const struct source_side *theirs,
    const struct source_memory *memory)
{
	ASSERT(theirs->version != 0 && !(ours->primary && theirs->primary));
	return ours->primary ? judge_at_primary(ours, theirs, memory)
			     : judge_at_replica(ours, theirs, memory);
}

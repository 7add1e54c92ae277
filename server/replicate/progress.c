/* server/replicate/progress.c: see progress.h. */
#include "server/replicate/progress.h"

#include "base/atomics.h"
#include "server/replicate/state.h"

void
replicate_progress(struct replicate *r, struct replicate_progress *p)
{
	*p = (struct replicate_progress){.done = load_relaxed(&r->progress)};
	mark_progress(r, p);
	shared_walk_progress(&r->walk, p);
}

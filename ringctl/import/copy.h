/* ringctl/import/copy.h: copies the items of memcached or Redis servers.
 *
 * A value may be overwritten or deleted while it is on its way, and storing it would then undo that
 * change in the target. So a batch is read, stored, and then checked against the source again; a
 * key that has changed is deleted from the target. If the application changes the source first
 * and the target second, no stale value remains: either the check sees the change, or the
 * application's change to the target comes after our write.
 */
#ifndef RINGCTL_IMPORT_COPY_H
#define RINGCTL_IMPORT_COPY_H

#include "ringctl/import/sink.h"
#include "ringctl/upstream/upstream.h"

/* Dies, with nothing written, if a server cannot be used at the start. A server that fails later
 * is reported to SINK, and the other servers are still copied. */
void copy_servers(
    const struct options *o, const struct upstream_settings *settings, struct sink *sink);

#endif

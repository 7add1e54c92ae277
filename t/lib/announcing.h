/* t/lib/announcing.h: writes the body of a FRAME_ANNOUNCE (server/resp/announce.c). */
#ifndef T_LIB_ANNOUNCING_H
#define T_LIB_ANNOUNCING_H

#include "base/buffer.h"

/* Appends the entry of a node whose replica port follows its cluster PORT. */
static inline void
announcement_append(
    struct buffer *body, uint64_t node_id, int64_t offset, uint64_t port, const char *host)
{
	buffer_append_u64(body, node_id);
	buffer_append_u64(body, (uint64_t)offset);
	buffer_append_u64(body, port);
	buffer_append_u64(body, port + 1);
	buffer_append_u64(body, 0);
	buffer_append_counted(body, slice_of_string(host));
}

#endif

/* server/core/pool_keep.h: how many free buffers the pools of all workers keep (pool.h). */
#ifndef SERVER_CORE_POOL_KEEP_H
#define SERVER_CORE_POOL_KEEP_H

#include <stddef.h>

/* Lowers the bytes that a list keeps from POOL_KEEP to BYTES. Call it before any worker starts. */
void pool_keep_at_most(size_t bytes);

#endif

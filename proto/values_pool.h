/* proto/values_pool.h: the reply to `restore` in a pool with share=values. ringctl does not retry
 * after it. */
#ifndef PROTO_VALUES_POOL_H
#define PROTO_VALUES_POOL_H

/* The name of the pool follows. */
#define REPLY_VALUES_POOL                                                                          \
	"SERVER_ERROR restored values would replace newer ones in other regions: share=values in pool "

#endif

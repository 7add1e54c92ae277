/* server/resp/types/stream/deliver.h: XREAD and XREADGROUP for one stream. */
#ifndef SERVER_RESP_TYPES_STREAM_DELIVER_H
#define SERVER_RESP_TYPES_STREAM_DELIVER_H

#include "server/resp/types/stream/common.h"
#include "server/txn/txn.h"

/* A read returns no further messages once its reply has this many bytes. An error would come too
 * late, because the group has moved on. */
#define STREAM_REPLY_FULL (TXN_REPLIES_MAX / 2 - 4096)

/* The options. The slices point into the arguments. */
struct stream_read {
	struct slice group, consumer;
	int64_t limit;
	int64_t timeout_ms; /* of BLOCK, or -1 */
	bool has_group, is_noack;
};

/* Whether TEXT may follow the keys. If not, replies with an error. */
bool stream_check_start(struct conn *c, const struct stream_read *read, struct slice text);

/* Executes CALL, which has one key, and its ID as the last argument. */
void stream_deliver(const struct resp_call *call, const struct stream_read *read);

#endif

/* server/resp/types/stream/read.h: the arguments of XREAD and XREADGROUP. */
#ifndef SERVER_RESP_TYPES_STREAM_READ_H
#define SERVER_RESP_TYPES_STREAM_READ_H

#include "server/resp/types/stream/deliver.h"

/* False after an error reply. The IDs are not checked. */
bool stream_parse_read(const struct resp_call *call, struct stream_read *read);

#endif

/* server/resp/types/sort/sort.h: what a plan has to know of SORT and SORT_RO. */
#ifndef SERVER_RESP_TYPES_SORT_SORT_H
#define SERVER_RESP_TYPES_SORT_SORT_H

#include "server/resp/call.h"
#include "server/resp/item.h"
#include "server/txn/txn.h"

/* Opens T, which has not started, as far as the patterns of CALL can reach in the database DB. After a
 * write of T it would be too late for that. */
void sort_declare(const struct resp_call *call, struct txn *t, unsigned db);

/* False if CALL has neither GET nor a BY that names keys. */
bool sort_may_have_patterns(const struct resp_call *call);

/* Whether CALL reads only a few short elements of its key T, because it keeps their order. */
bool sort_reads_few(const struct resp_call *call, const struct target *t);

#endif

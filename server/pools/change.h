/* server/pools/change.h: how --pool options change the record, and whether a node can take a
 * change. All functions are pure. If one returns false, ERROR says why and nothing has changed. */
#ifndef SERVER_POOLS_CHANGE_H
#define SERVER_POOLS_CHANGE_H

#include "server/pools/record.h"

bool pools_tables_equal(const struct quota_table *a, const struct quota_table *b);

/* Replaces or removes each pool whose declaration in OPTIONS differs from that in R. The other pools
 * keep the changes that commands have made. */
bool pools_declare(
    struct pools_record *r, const struct quota_table *options, char error[QUOTA_ERROR_SIZE]);

/* Whether NODE has the memory for what differs between BEFORE and AFTER. The rest is not checked, so
 * that a table can be repaired pool by pool after a node has shrunk. */
bool pools_change_fits(const struct quota_table *before, const struct quota_table *after,
    const struct pools_vote *node, char error[QUOTA_ERROR_SIZE]);

#endif

/* proto/resp/tbl/hash_expiry.h: the expiry of hash fields. commands.h explains the columns. */

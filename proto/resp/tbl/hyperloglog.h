/* proto/resp/tbl/hyperloglog.h: HyperLogLog. commands.h explains the columns. */

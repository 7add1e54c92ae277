/* proto/resp/tbl/hashes.h: hashes. commands.h explains the columns. */

/* proto/resp/tbl/sets.h: sets. commands.h explains the columns. */

/* proto/resp/tbl/sorted_sets.h: sorted sets, and set algebra. commands.h explains the columns. */

/* proto/resp/tbl/sort.h: SORT and SORT_RO. commands.h explains the columns. */

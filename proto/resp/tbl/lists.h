/* proto/resp/tbl/lists.h: lists, and pops that move or block. commands.h explains the columns. */

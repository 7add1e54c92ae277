/* proto/resp/tbl/bits.h: bit operations on strings. commands.h explains the columns. */

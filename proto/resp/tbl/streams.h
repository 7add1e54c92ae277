/* proto/resp/tbl/streams.h: streams. commands.h explains the columns. */

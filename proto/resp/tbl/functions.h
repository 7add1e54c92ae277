/* proto/resp/tbl/functions.h: libraries of Lua functions. commands.h explains the columns. */

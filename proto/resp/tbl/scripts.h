/* proto/resp/tbl/scripts.h: Lua scripts. commands.h explains the columns. */

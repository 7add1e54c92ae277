/* proto/tbl/commands.h: the tables of commands of all protocols, which have the same columns.
 *
 * COMMAND(symbol, surface, name, arguments, grammar, executor,
 *     flags, needs, latency, help)
 *
 *	symbol     gives OP_<symbol>, the number by which commands are executed
 *	surface    CLASSIC, META, ADMIN (all three are text lines), BINARY or REST
 *	name       as it stands on the wire; the name of the opcode for BINARY
 *	arguments  the grammar for people: <needed> [optional] a|b, an asterisk for "any number of"; of BINARY: extras,
 *	           key and value
 *	grammar    the form of the line or request. The file of the surface (classic.c, meta.c, admin.c, binary.c) has a
 *	           function parse_<grammar> that reads it
 *	executor   the server has a function exec_<executor> that carries the command out
 *	flags      of enum command_flag: where the command has its keys, and what it does with them
 *	needs      the permission that a user needs: NEEDS_<needs> in server/command/authorize.h
 *	latency    the line of `stats latency` that counts it: server/core/tbl/latencies.h
 *	help       one line for people
 *
 * The includer defines COMMAND, or, to get the rows of one surface only, COMMAND_<surface>(op, name, arguments,
 * grammar, executor, flags, ...), where op is OP_<symbol>. This file undefines all of them at its end.
 */
#ifndef COMMAND
#define COMMAND(symbol, surface, ...) COMMAND_##surface(OP_##symbol, __VA_ARGS__)
#endif
#ifndef COMMAND_CLASSIC
#define COMMAND_CLASSIC(...)
#endif
#ifndef COMMAND_META
#define COMMAND_META(...)
#endif
#ifndef COMMAND_ADMIN
#define COMMAND_ADMIN(...)
#endif
#ifndef COMMAND_BINARY
#define COMMAND_BINARY(...)
#endif
#define COMMAND_REST(...)

#include "proto/tbl/text_commands.h"

#include "proto/tbl/binary_commands.h"
#include "proto/tbl/rest_commands.h"

#undef COMMAND
#undef COMMAND_CLASSIC
#undef COMMAND_META
#undef COMMAND_ADMIN
#undef COMMAND_BINARY
#undef COMMAND_REST

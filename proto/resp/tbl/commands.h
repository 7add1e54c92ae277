/* proto/resp/tbl/commands.h: the table of Redis commands. Each included file has one subject.
 *
 * RESP(symbol, name, group, arity, first, last, step, flags, needs, latency, executor,
 *     effect, key_flags, traits, arguments, help)
 *
 *	symbol     gives OP_RESP_<symbol>. The numbers never leave the process
 *	name       in lower case; "client|id" is the subcommand ID of the row "client"
 *	group      RESP_GROUP_<group>: the section of Redis' manual
 *	arity      the number of words, with the name and a subcommand; -N means N or more
 *	first      the index of the first key; 0 if there is none
 *	last       the index of the last key; -1 is the last word. Or RESP_NUMKEYS,
 *	           RESP_DEST_NUMKEYS, RESP_STREAMS or RESP_STORE_OPTION (table.h)
 *	step       the distance between keys
 *	flags      of enum command_flag and enum resp_flag. CMD_KEY follows from FIRST. The gate lets
 *	           CMD_READ | CMD_WRITE pass as a touch, so INCR and GETSET have only CMD_WRITE
 *	needs      the permission: NEEDS_<needs> in server/command/authorize.h
 *	latency    the line of `stats latency`: server/core/tbl/latencies.h
 *	executor   the function resp_exec_<executor> in server/resp
 *	effect     of enum resp_effect: what a write does to the data. 0 without CMD_WRITE
 *	key_flags  what it does with its keys, in the terms of Redis' key specifications: RO, RW, OW or
 *	           RM, and any of ACCESS, UPDATE, INSERT and DELETE. THEN(...) has those of the keys
 *	           after the first, if they differ. COMMAND shows them, and %R~ and %W~ obey them
 *	traits     of enum resp_trait
 *	arguments  the syntax, for people
 *	help       one sentence, for people
 *
 * The includer defines RESP, and this file undefines it.
 */

/* These two rows are not commands, and must stay first. */
RESP(INVALID, "(invalid)", CONNECTION, -1, 0, 0, 0, 0, NOTHING, OTHER, container, 0, 0, 0,
    "", "An unknown command, or one with the wrong number of arguments.")
RESP(EMPTY, "(empty)", CONNECTION, 0, 0, 0, 0, CMD_FENCE, NOTHING, OTHER, container, 0, 0, 0,
    "", "An empty line or array, which has no reply.")

#include "proto/resp/tbl/connection.h"
#include "proto/resp/tbl/strings.h"
#include "proto/resp/tbl/keys.h"
#include "proto/resp/tbl/sort.h"
#include "proto/resp/tbl/flush.h"
#include "proto/resp/tbl/transactions.h"
#include "proto/resp/tbl/pubsub.h"
#include "proto/resp/tbl/tools.h"
#include "proto/resp/tbl/cluster.h"
#include "proto/resp/tbl/sentinel.h"
#include "proto/resp/tbl/bits.h"
#include "proto/resp/tbl/hyperloglog.h"
#include "proto/resp/tbl/hashes.h"
#include "proto/resp/tbl/hash_expiry.h"
#include "proto/resp/tbl/sets.h"
#include "proto/resp/tbl/lists.h"
#include "proto/resp/tbl/sorted_sets.h"
#include "proto/resp/tbl/geo.h"
#include "proto/resp/tbl/streams.h"
#include "proto/resp/tbl/scripts.h"
#include "proto/resp/tbl/functions.h"

#undef RESP

/* server/resp/types/list/at_once.h: moves, and pops from several keys, without a plan.
 *
 * These commands are programs, because their keys can have several primaries. If this node has all
 * keys, the usual cases need no inner commands. Replies, events and statistics are the same.
 */
#ifndef SERVER_RESP_TYPES_LIST_AT_ONCE_H
#define SERVER_RESP_TYPES_LIST_AT_ONCE_H

#include "server/resp/call.h"

enum pop_result {
	POP_DECLINED, /* no reply, and no effect: the program has to run */
	POP_UNCHANGED,
	POP_CHANGED, /* or has tried to */
};

/* Whether CALL, a program, is one of these commands. */
bool pop_suits_one_turn(const struct resp_call *call);

/* Executes and counts such a CALL of a client. The caller has locked its keys. Declines what would
 * take long, and a blocking command that would have to wait. */
enum pop_result pop_execute(const struct resp_call *call);

#endif

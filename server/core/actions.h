/* server/core/actions.h: what users have lately done at this node, for the events of all dashboards.
 *
 * Each kind has its own ring, so a flood of one kind displaces no other. A node reports its actions
 * as lines, in which a text is percent-encoded and may be empty:
 *
 *	<kind> <serial> <id> <age ms> <count> <amount> <displaced> <user>,<detail>,<prefix>
 *
 * Any thread may call these functions, with any lock held. */
#ifndef SERVER_CORE_ACTIONS_H
#define SERVER_CORE_ACTIONS_H

#include <stdint.h>

#include "base/buffer.h"

#define ACTIONS_PER_KIND  32u
#define ACTIONS_REPEAT_MS 30000u
#define ACTION_TEXT_MAX   160u /* of each text, with a terminator; the rest is cut off */

enum action_kind {
#define ACTION(symbol, name, rule) ACTION_##symbol,
#include "server/core/tbl/actions.h"
#undef ACTION
	ACTION_KINDS
};

struct action {
	enum action_kind kind;
	struct slice user;   /* empty if unknown */
	struct slice detail; /* for every reader: never a key, a path or a hash */
	struct slice prefix; /* of keys; only for those who may list keys */
	uint64_t amount;
};

/* An action as a node keeps and reports it. */
struct action_record {
	enum action_kind kind;
	uint64_t serial;    /* grows with every action of the node, also across a restart */
	uint64_t id;        /* the serial before any repetition */
	uint64_t displaced; /* the serial of the record that had to make room, or 0 */
	uint64_t age_ms, count, amount;
	char user[ACTION_TEXT_MAX], detail[ACTION_TEXT_MAX], prefix[ACTION_TEXT_MAX];
};

void actions_note(const struct action *action);

/* The latest serial; 0 if there has been no action. */
uint64_t actions_serial(void);

/* Appends the actions of the last hour to LINES, the oldest first. */
void actions_write(struct buffer *lines, bool shows_prefixes);

/* Reads such a line, which is split at its first space. False if it is none. */
bool action_parse(struct slice kind, struct slice rest, struct action_record *record);

bool action_is_shared(enum action_kind kind);

#endif

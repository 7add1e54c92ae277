/* server/command/room.h: decides before the first write whether memory suffices for a command, a
 * transaction or a script. What is admitted finishes with the reserve (slab/headroom/write_reserve.h).
 *
 *	the first write   is admitted while the room is    and gets
 *	WRITE_ADDS        FREE                             RESERVE_ACCESS_PART
 *	WRITE_UPDATES     FREE or FULL                     RESERVE_ACCESS_PART
 *	WRITE_REMOVES     anything                         RESERVE_ACCESS_ALL
 *
 * A consumer may need a lock before it removes anything. So a short SET with NX and a TTL, as a
 * single command, gets RESERVE_ACCESS_PART until a quarter of the reserve is borrowed.
 *
 * The worker W calls all functions.
 */
#ifndef SERVER_COMMAND_ROOM_H
#define SERVER_COMMAND_ROOM_H

#include <stdbool.h>

#include "slab/headroom/write_reserve.h"

struct command;
struct store_key;
struct worker;

enum write_effect {
	WRITE_ADDS,
	WRITE_UPDATES, /* a short write to a small hash, such as the state of a job or a worker */
	WRITE_MAY_UPDATE, /* one of those two: only the key's primary knows, which is another node */
	WRITE_REMOVES,    /* also moves, acknowledgements and changes of an expiry */
};

/* CMD writes KEY, or has it as its first key. KEY may be NULL. A sidecar gets WRITE_ADDS for
 * WRITE_MAY_UPDATE. */
enum write_effect write_effect_of(
    struct worker *w, const struct command *cmd, const struct store_key *key);

/* Whether CMD replaces the value of its key, so that command_unlink follows its refusal. */
bool write_replaces_value(const struct command *cmd);

/* Whether a short write to KEY, which this node holds, is an update. */
bool room_is_small_hash(struct worker *w, const struct store_key *key);

/* The worst room that the primary or a replica has for KEY. What other nodes have reported can be
 * 20 ms old. With ANYWHERE, of all nodes. */
enum pool_room room_for_key(struct worker *w, const struct store_key *key, bool anywhere);

static inline bool
room_admits(enum pool_room room, enum write_effect kind)
{
	return room == POOL_ROOM_FREE || kind == WRITE_REMOVES ||
	    (kind != WRITE_ADDS && room == POOL_ROOM_FULL);
}

/* The room that a transaction of Redis commands needs. Zero it at first. */
struct room_need {
	bool has_script;      /* one that may write */
	bool has_plain_write; /* one that is not a script; otherwise EFFECT has no meaning */
	bool only_tidies;     /* all plain writes so far have TRAIT_TIDIES */
	enum write_effect effect;
	enum reserve_access access;
};

/* Adds the next write of a transaction. Only the first plain write needs its KEY, as for
 * write_effect_of. */
void room_need_add(
    struct room_need *n, struct worker *w, const struct command *cmd, const struct store_key *key);

static inline bool
room_need_is_update(const struct room_need *n)
{
	return n->effect == WRITE_UPDATES || n->effect == WRITE_MAY_UPDATE;
}

/* The access for CMD as a single command. Without any, it is refused only if its allocation fails. */
enum reserve_access room_for_command(
    struct worker *w, const struct command *cmd, const struct store_key *key);

#endif

/* server/membership/restart/logged.h: the part of recovery.h that only a node with --data-dir needs.
 *
 * recovery.c treats a log like a memory file. But a log can lack its end, or be an old copy, and
 * its replicas may be all that is left of a node that does not return. So the node first hears the
 * positions of its peers, and applies the rules of cluster/agreement/positions.h:
 *
 *	HEARS --the log is outdated, or no peer can tell--> all items are discarded
 *	  |
 *	  v   ranges whose replica has later writes are dropped, and so are outdated replicas
 *	REFILLS --those replicas have resynced with this node--> IDLE
 *
 * The node answers for no key before IDLE. It keeps its state in the journal's note, all numbers
 * little endian:
 *
 *	 0        4       8         16
 *	 +--------+-------+---------+- - - - - - +- - - - - - - - - - - +
 *	 | format | flags | process | positions  | the section (saved.h) |
 *	 +--------+-------+---------+- - - - - - +- - - - - - - - - - - +
 *
 * PROCESS is an incarnation that has asked for keys, so the voters may name it at any time.
 * The cluster's identity fills two gaps in the head of the positions, which release 0.4.0 ignores:
 * the high half is at byte 56 of the note, and the low half at byte 68. That release clears the low
 * half in its own notes, so a journal never keeps an identity that its items may have left.
 * While the cluster's thread runs, only that thread calls these functions.
 */
#ifndef SERVER_MEMBERSHIP_RESTART_LOGGED_H
#define SERVER_MEMBERSHIP_RESTART_LOGGED_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

struct cluster;
struct logged;
struct membership_thread;
struct saved;

/* ---------------------------------------------------------------- starting */

/* Reads the note that CL's journal has loaded. NULL if memory is out. */
struct logged *logged_new(struct cluster *cl);
void logged_free(struct logged **l);

/* Whether the journal has loaded anything, and the section of its note, which may be empty. */
bool logged_has_loaded(const struct logged *l);
struct slice logged_section(const struct logged *l);

/* Whether there was a note, and it lacks LOGGED_INCOMPLETE. L may be NULL. */
bool logged_was_complete(const struct logged *l);

/* Raises the store's version counter above all versions that the log's lost end may have had. */
void logged_skip_lost_versions(const struct logged *l);

/* Call it when replication has started and doubts all items. SAVED is the decoded section, and must
 * outlive the workers. FROM_SAVED: the node starts with its topology. Sets *FAULT to why the items
 * must be discarded at once, or to NULL. False if memory is out. */
bool logged_begin(struct logged *l, const struct saved *saved, bool from_saved, const char **fault);

/* ---------------------------------------------------------------- judging the log
 *
 * L may be NULL in this part.
 */

/* Whether the state is HEARS, and whether it is any but IDLE. */
bool logged_hears(const struct logged *l);
bool logged_is_busy(const struct logged *l);

/* Whether the state is HEARS, and no peer has been heard that has loaded a log or has stayed up. */
bool logged_is_unconfirmed(const struct logged *l, const struct membership_thread *t);

/* Whether INCARNATION is the PROCESS of the loaded note. */
bool logged_names(const struct logged *l, uint64_t incarnation);

/* The node is the source of no range, so it stops judging its log and trusts no loaded replica.
 * If FAILOVER is not 0, it is the epoch that takes the keys: a refill ends once all workers have it. */
void logged_abandon(struct logged *l, uint64_t failover);

/* Every 20 ms. Returns why all items must be discarded, or NULL. */
const char *logged_tick(struct logged *l, const struct membership_thread *t);

/* The same for a durable cluster, in which a log that is not outdated is always the source. With
 * NEEDS_ALL, no timer ends the wait for a primary. */
const char *logged_tick_durable(
    struct logged *l, const struct membership_thread *t, bool needs_all);

/* ---------------------------------------------------------------- writing notes */

enum logged_flag {
	LOGGED_UNDECIDED = 1, /* the log is not judged yet: the note repeats the loaded positions */
	LOGGED_DOOMED = 2,    /* the items are to be discarded */
	LOGGED_CLEAN = 4,     /* the workers have stopped */
	LOGGED_INCOMPLETE = 8, /* see recovery_durable.c */
};

/* Appends a note with SAVED and the enum logged_flag FLAGS if one is due. Every 20 ms. */
void logged_write(struct logged *l, const struct saved *saved, unsigned flags);

/* See recovery_has_synced_topology. L may be NULL. */
bool logged_has_synced_topology(const struct logged *l);

/* The node is about to ask for keys. Returns true once a note says so and is synced, together with
 * the items before it, or in a cache if the disk takes too long.
 * logged_has_keys ends the request. */
bool logged_may_ask_for_keys(struct logged *l);
void logged_has_keys(struct logged *l);

/* Reads the section of NOTE, which any node may have written, as saved_decode does. *COMPLETE is
 * what logged_was_complete would return. */
bool logged_decode_saved(struct saved *saved, bool *complete, struct slice note);

#endif

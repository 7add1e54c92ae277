/* server/resp/types/members.h: the fields of a hash, and the members of a set or a sorted set.
 *
 * Each member is one entry. Its value is the field's value, nothing, or the score. In a packed
 * structure the entry's key is the member. In a tree the members are the first entries, by this key:
 *
 *	0                 1                           5
 *	| MEMBERS_SECTION | members_hash, big endian  | member ...
 *
 * The tree of a sorted set has as many entries again, in a later section. So has that of a hash until it
 * exceeds MEMBERS_ORDERED_MAX fields: they have the key MEMBERS_ORDER_SECTION, and their values are
 * the fields' hashes in the order of insertion. Files and peers rely on this layout. The hash has no
 * seed, because colliding members cost a B-tree only log n.
 *
 * A hash whose fields expire has these keys even while it is packed: see expiring/deadlines.h.
 */
#ifndef SERVER_RESP_TYPES_MEMBERS_H
#define SERVER_RESP_TYPES_MEMBERS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/push/notify.h"
#include "server/resp/types/expiring/deadlines.h"
#include "slab/structure.h"

#define MEMBERS_SECTION 0
#define MEMBERS_PREFIX  STRUCTURE_HASH_PREFIX

#define MEMBERS_ORDER_SECTION 1
#define MEMBERS_ORDERED_MAX   512u /* as in Redis */

/* Of a set. A tree is faster than a search through more. Redis keeps no order beyond this either. */
#define MEMBERS_PACKED_STRINGS_MAX 128u

/* ---------------------------------------------------------------- open structures and drafts */

static inline uint32_t
members_hash(struct slice member)
{
	return structure_hash(member);
}

/* Writes what precedes MEMBER in a tree's key, and returns it. */
struct slice members_prefix(char prefix[MEMBERS_PREFIX], struct slice member);

/* Whether S is the tree of a hash that has its order. This calls structure_key. */
static inline bool
members_have_order(struct structure *s)
{
	return s->is_tree && s->type == STORE_HASH && s->count - 1 <= 2 * MEMBERS_ORDERED_MAX &&
	    structure_key(s, s->count - 1).len < MEMBERS_PREFIX;
}

/* The number of ranks that have members, including expired ones. */
static inline uint32_t
members_count(struct structure *s)
{
	if (deadlines_exist(s))
		return deadlines_count_fields(s);
	return s->is_tree && (s->type == STORE_ZSET || members_have_order(s)) ? s->count / 2
									      : s->count;
}

/* The rank of the field that was inserted as number I, if members_have_order. */
uint32_t members_rank_in_order(struct structure *s, uint32_t i);

/* The member at RANK, for as long as structure_key is valid. structure_value reads its value. */
static inline struct slice
members_at(struct structure *s, uint32_t rank)
{
	const struct slice key = structure_key(s, rank);

	if ((!s->is_tree && !deadlines_exist(s)) || unlikely(key.len < MEMBERS_PREFIX))
		return key;
	return slice_of(key.ptr + MEMBERS_PREFIX, key.len - MEMBERS_PREFIX);
}

/* Whether S is a hash with expired fields that are not removed yet. */
static inline bool
members_have_expired(const struct structure *s)
{
	return deadlines_exist(s) && s->expired_before != 0;
}

static inline uint32_t
members_count_living(struct structure *s)
{
	return members_count(s) - (members_have_expired(s) ? deadlines_count_expired(s) : 0);
}

/* Whether the member at RANK has expired. This calls structure_key. */
static inline bool
members_is_expired(struct structure *s, uint32_t rank)
{
	uint64_t deadline;

	if (!members_have_expired(s))
		return false;
	deadline = deadlines_get(s, members_at(s, rank));
	return deadline != 0 && deadline < s->expired_before;
}

/* Sets *RANK to that of MEMBER. If it is missing or expired, returns false with a rank for members_insert. */
bool members_find(struct structure *s, struct slice member, uint32_t *rank);

/* These edits turn a packed hash or set into a tree when it is full, which changes all ranks. A
 * sorted set must be a tree already. */
void members_insert(struct structure *s, uint32_t rank, struct slice member, struct slice value);
void members_set_value(struct structure *s, uint32_t rank, struct slice value);

/* Removes a member of a hash or set. */
void members_remove(struct structure *s, uint32_t rank);

/* Inserts MEMBER and returns true, or replaces its value and removes its deadline. A set's VALUE is empty. */
bool members_put(struct structure *s, struct slice member, struct slice value);

/* ---------------------------------------------------------------- members_commands.c */

struct conn;
struct resp_call;

/* Writes an entry's value as one reply, like resp_bulk. */
typedef void members_value_writer(struct conn *c, struct slice value);

/* Executes HSCAN, SSCAN or ZSCAN. WRITE is NULL for a set. */
void members_exec_scan(
    const struct resp_call *call, enum store_type type, members_value_writer *write);

/* Executes HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. OPTION is the word, in lower case, that asks for
 * values. OPTION and WRITE are NULL for a set. */
void members_exec_random(const struct resp_call *call, enum store_type type, const char *option,
    members_value_writer *write);

/* A random number below N, which is not 0. It is not fit for secrets. */
uint32_t members_random_below(uint32_t n);

struct collection;

/* Bodies without a state (collection.h): HLEN and SCARD, HEXISTS and SISMEMBER, HDEL and SREM. */
void members_count_body(struct collection *k, void *state);
void members_exists_body(struct collection *k, void *state);
void members_exec_remove(
    const struct resp_call *call, enum store_type type, enum notify_change event);

/* The state of a body that writes its arguments. */
struct members_progress {
	uint32_t next, counted;
};

/* The error for WORD, which is no option of the scan command that has it. */
const char *members_refuse_scan_option(struct slice word);

#endif

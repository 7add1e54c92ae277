/* server/resp/types/expiring/deadlines.h: the entries of a hash whose fields expire.
 *
 * A hash has the type STORE_EXPIRING_HASH while a field has a *deadline*: the last millisecond of its
 * life, as a Unix time. Its entries are in key order, whether it is packed or a tree:
 *
 *	key                              value
 *	| 0 | members_hash | field |     the field's value          for each field (members.h)
 *	| 2 | members_hash | field |     deadline                   for each field with a deadline
 *	| 3 | deadline     | field |                                the same again
 *	| 4 |                            struct structure_times     once
 *
 * Times have 8 bytes, big endian. Files and peers rely on this layout.
 *
 * An expired field keeps its entries until the reaper (reaper.h) removes them. Until then, the
 * functions of members.h hide it. S is an open hash or a draft. FIELD does not point into S, unless
 * a function allows that.
 */
#ifndef SERVER_RESP_TYPES_EXPIRING_DEADLINES_H
#define SERVER_RESP_TYPES_EXPIRING_DEADLINES_H

#include "slab/structure.h"

static inline bool
deadlines_exist(const struct structure *s)
{
	return unlikely(s->type == STORE_EXPIRING_HASH);
}

/* The deadline of FIELD, or 0. FIELD may be the result of structure_key. */
uint64_t deadlines_get(struct structure *s, struct slice field);

/* Where the deadline of a field is or would be. Valid until the next edit. */
struct deadline_place {
	uint64_t deadline; /* 0 = none */
	uint32_t rank;     /* only if deadlines_exist */
};

struct deadline_place deadlines_find(struct structure *s, struct slice field);

/* Whether FIELD, whose deadline has PLACE, exists and has not expired. */
bool deadlines_field_exists(struct structure *s, struct deadline_place place, struct slice field);

/* Gives FIELD, which exists, a DEADLINE. With 0, removes its deadline. This changes all ranks, but
 * makes no edit if FIELD has that deadline already. */
void deadlines_set(struct structure *s, struct slice field, uint64_t deadline);

/* The same after deadlines_find. */
void deadlines_set_at(
    struct structure *s, struct deadline_place place, struct slice field, uint64_t deadline);

/* ---------------------------------------------------------------- only if deadlines_exist */

struct structure_times deadlines_times(struct structure *s);

/* From now on, the fields whose deadline is before NOW count as expired. */
void deadlines_hide(struct structure *s, uint64_t now);

/* The number of fields, including the expired ones; the number of expired ones. */
uint32_t deadlines_count_fields(struct structure *s);
uint32_t deadlines_count_expired(struct structure *s);

/* Removes the deadline of FIELD, which may be the result of structure_key. Fields keep their ranks. */
void deadlines_clear(struct structure *s, struct slice field);

/* Removes expired fields until s->effort is above BUDGET, and returns how many. */
uint32_t deadlines_reap(struct structure *s, uint64_t budget);

/* Call this after the last edit of S. It updates the times, or makes S a plain hash if no deadline is
 * left. */
void deadlines_settle(struct structure *s);

#endif

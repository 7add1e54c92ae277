/* server/resp/types/expiring/deadlines.c: see deadlines.h. */
#include "server/resp/types/expiring/deadlines.h"

#include <endian.h>

#include "server/resp/types/members.h"

enum section { BY_FIELD = MEMBERS_ORDER_SECTION + 1, BY_TIME, TIMES };

#define TIME_BYTES  8u
#define TIME_PREFIX (1 + TIME_BYTES)
#define NOTHING     SLICE_LITERAL("")

/* ---------------------------------------------------------------- entries */

/* A failed structure may have any bytes. */
static uint64_t
time_at(struct slice bytes, size_t offset)
{
	uint64_t time = 0;

	if (bytes.len >= offset + TIME_BYTES)
		memcpy(&time, bytes.ptr + offset, TIME_BYTES);
	return be64toh(time);
}

static struct slice
time_prefix(char prefix[TIME_PREFIX], uint64_t time)
{
	time = htobe64(time);
	prefix[0] = BY_TIME;
	memcpy(prefix + 1, &time, TIME_BYTES);
	return slice_of(prefix, TIME_PREFIX);
}

static struct slice
field_prefix(char prefix[MEMBERS_PREFIX], struct slice field)
{
	(void)members_prefix(prefix, field);
	prefix[0] = BY_FIELD;
	return slice_of(prefix, MEMBERS_PREFIX);
}

static uint32_t
rank_of(struct structure *s, struct slice prefix)
{
	uint32_t rank;

	(void)structure_find(s, prefix, NOTHING, &rank);
	return rank;
}

static uint32_t
section_begin(struct structure *s, char section)
{
	return rank_of(s, slice_of(&section, 1));
}

static void
insert(struct structure *s, struct slice prefix, struct slice field, struct slice value)
{
	uint32_t rank;

	if (!structure_find(s, prefix, field, &rank))
		structure_insert(s, rank, prefix, field, value);
}

/* ---------------------------------------------------------------- reading */

struct deadline_place
deadlines_find(struct structure *s, struct slice field)
{
	struct deadline_place place = {0};
	char prefix[MEMBERS_PREFIX];

	if (deadlines_exist(s) &&
	    structure_find(s, field_prefix(prefix, field), field, &place.rank))
		place.deadline = time_at(structure_value(s, place.rank), 0);
	return place;
}

uint64_t
deadlines_get(struct structure *s, struct slice field)
{
	return deadlines_find(s, field).deadline;
}

/* Only a field that exists has a deadline. */
bool
deadlines_field_exists(struct structure *s, struct deadline_place place, struct slice field)
{
	uint32_t rank;

	if (place.deadline != 0)
		return place.deadline >= s->expired_before;
	return members_find(s, field, &rank);
}

struct structure_times
deadlines_times(struct structure *s)
{
	const struct slice value = structure_value(s, s->count - 1);

	return (struct structure_times){time_at(value, 0), time_at(value, TIME_BYTES)};
}

/* Lookups read no deadline while none has passed. */
void
deadlines_hide(struct structure *s, uint64_t now)
{
	s->expired_before = deadlines_times(s).first < now ? now : 0;
}

uint32_t
deadlines_count_fields(struct structure *s)
{
	return section_begin(s, BY_FIELD);
}

uint32_t
deadlines_count_expired(struct structure *s)
{
	char prefix[TIME_PREFIX];

	return rank_of(s, time_prefix(prefix, s->expired_before)) - section_begin(s, BY_TIME);
}

/* ---------------------------------------------------------------- changing the type */

/* Gives the first N entries of the packed S the keys of TYPE, and removes the others. */
static void
change_keys(struct structure *s, uint32_t n, enum store_type type)
{
	struct slice entries, key, value;
	char prefix[MEMBERS_PREFIX];
	struct buffer copy = {0};

	(void)structure_export(s, 0, SIZE_MAX, &copy);
	if (copy.failed)
		s->failure = STRUCTURE_NO_MEMORY;
	structure_remove(s, 0, s->count);
	for (entries = buffer_bytes(&copy); n > 0 && structure_take_entry(&entries, &key, &value);
	     n--) {
		if (type == STORE_EXPIRING_HASH) {
			insert(s, members_prefix(prefix, key), key, value);
		} else if (key.len >= MEMBERS_PREFIX) {
			slice_advance(&key, MEMBERS_PREFIX);
			structure_insert(s, s->count, NOTHING, key, value);
		}
	}
	buffer_fini(&copy);
}

static void
become_expiring(struct structure *s)
{
	static const char section = TIMES, times[sizeof(struct structure_times)];

	ASSERT(s->type == STORE_HASH);
	if (!s->is_tree)
		change_keys(s, s->count, STORE_EXPIRING_HASH);
	else if (members_have_order(s))
		structure_remove(s, s->count / 2, s->count / 2);
	structure_insert(
	    s, s->count, slice_of(&section, 1), NOTHING, slice_of(times, sizeof(times)));
	s->type = STORE_EXPIRING_HASH;
}

static void
become_plain(struct structure *s)
{
	if (s->is_tree)
		structure_remove(s, s->count - 1, 1);
	else
		change_keys(s, s->count - 1, STORE_HASH);
	s->type = STORE_HASH;
}

/* ---------------------------------------------------------------- editing */

static void
remove_by_time(struct structure *s, struct slice field, uint64_t deadline)
{
	char prefix[TIME_PREFIX];
	uint32_t rank;

	if (structure_find(s, time_prefix(prefix, deadline), field, &rank))
		structure_remove(s, rank, 1);
}

/* FIELD is not read after the first edit. */
void
deadlines_clear(struct structure *s, struct slice field)
{
	const struct deadline_place place = deadlines_find(s, field);

	if (place.deadline == 0)
		return;
	remove_by_time(s, field, place.deadline);
	structure_remove(s, place.rank, 1);
}

void
deadlines_set_at(
    struct structure *s, struct deadline_place place, struct slice field, uint64_t deadline)
{
	char field_bytes[MEMBERS_PREFIX], time_bytes[TIME_PREFIX];
	const struct slice by_time = time_prefix(time_bytes, deadline);
	const struct slice value = slice_of(time_bytes + 1, TIME_BYTES);

	if (deadline == place.deadline)
		return;
	if (!deadlines_exist(s)) {
		become_expiring(s);
		place = deadlines_find(s, field);
	}
	if (deadline == 0)
		structure_remove(s, place.rank, 1);
	else if (place.deadline == 0)
		structure_insert(s, place.rank, field_prefix(field_bytes, field), field, value);
	else
		structure_set_value(s, place.rank, value);
	if (place.deadline != 0)
		remove_by_time(s, field, place.deadline);
	if (deadline != 0)
		insert(s, by_time, field, NOTHING);
}

void
deadlines_set(struct structure *s, struct slice field, uint64_t deadline)
{
	deadlines_set_at(s, deadlines_find(s, field), field, deadline);
}

uint32_t
deadlines_reap(struct structure *s, uint64_t budget)
{
	const uint32_t expired = deadlines_count_expired(s);
	uint32_t n = 0, rank;

	for (; n < expired && (n == 0 || s->effort <= budget) && !structure_has_failed(s); n++) {
		struct slice field = structure_key(s, section_begin(s, BY_TIME));
		char prefix[MEMBERS_PREFIX];

		slice_advance(&field, field.len < TIME_PREFIX ? field.len : TIME_PREFIX);
		if (structure_find(s, members_prefix(prefix, field), field, &rank))
			members_remove(s, rank);
		else
			s->failure = STRUCTURE_INVALID;
	}
	return n;
}

void
deadlines_settle(struct structure *s)
{
	const uint32_t first = section_begin(s, BY_TIME), end = s->count - 1;
	struct structure_times times = {.last = UINT64_MAX};
	struct slice bytes = slice_of((const char *)&times, sizeof(times));

	if (structure_has_failed(s))
		return;
	if (first >= end) {
		become_plain(s);
		return;
	}
	times.first = htobe64(time_at(structure_key(s, first), 1));
	/* Each of the three sections has every field. */
	if (first == 2 * (end - first))
		times.last = htobe64(time_at(structure_key(s, end - 1), 1));
	if (!slice_equal(structure_value(s, end), bytes))
		structure_set_value(s, end, bytes);
}

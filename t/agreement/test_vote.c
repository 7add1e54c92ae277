/* t/agreement/test_vote.c: what voters say and keep, as bytes: each message and file is read as it was written, and nothing
 * else is. */
#include "cluster/agreement/vote.h"
#include "t/agreement/maps.h"

TestSuite(vote, .fini = maps_free);

static char bytes[VOTE_FILE_MAX];

/* Returns a message of TYPE as a voter sends it: MAP is the one that it has, NEXT the one that it votes for. */
static struct vote_message
message_of(enum vote_message_type type, const struct map *map, const struct map *next)
{
	struct vote_message m = {.type = type,
	    .voter = 3,
	    .epoch = map_epoch(map),
	    .node = 4,
	    .incarnation = 5,
	    .asked = 6,
	    .digest = 7,
	    .silent = {{8, 9, 10, 11}}};

	if (type == VOTE_PREPARE || type == VOTE_ACCEPT || type == VOTE_PROMISED ||
	    type == VOTE_ACCEPTED)
		m.ballot = (struct ballot){12, 13};
	if (type == VOTE_PROMISED)
		m.accepted = (struct ballot){11, 14};
	if (type == VOTE_MAP)
		m.map = map;
	if (type == VOTE_ACCEPT || type == VOTE_PROMISED || type == VOTE_WISH || type == VOTE_PLAN)
		m.map = next;
	return m;
}

ParameterizedTestParameters(vote, message_is_what_was_sent)
{
	static int types[VOTE_MESSAGES];

	for (int i = 0; i < VOTE_MESSAGES; i++)
		types[i] = i;
	return cr_make_param_array(int, types, VOTE_MESSAGES);
}

ParameterizedTest(int *type, vote, message_is_what_was_sent)
{
	struct map *map = map_of_list("a=x:1,b=x:2", 5, 2),
		   *next = map_of_list("a=x:1,b=x:2~", 6, 2);
	struct vote_message sent = message_of((enum vote_message_type) * type, map, next), got;
	size_t n = vote_message_encode(&sent, bytes);
	static char again[VOTE_MESSAGE_MAX];

	cr_assert(vote_message_decode(&got, slice_of(bytes, n)));
	maps_keep(got.map);
	cr_assert_eq(vote_message_encode(&got, again), n);
	cr_assert_arr_eq(again, bytes, n);
	cr_assert_eq(got.epoch, 5);
	for (size_t cut = 0; cut < n; cut++)
		cr_assert_not(vote_message_decode(&got, slice_of(bytes, cut)), "%zu bytes", cut);
}

Test(vote, message_has_the_map_that_its_type_needs)
{
	struct map *map = map_of_list("a=x:1,b=x:2", 5, 2),
		   *next = map_of_list("a=x:1,b=x:2~", 6, 2);
	struct vote_message m = message_of(VOTE_ACCEPT, map, next), got;

	m.map = map;
	cr_assert_not(vote_message_decode(&got, slice_of(bytes, vote_message_encode(&m, bytes))));
	cr_assert_null(got.map);
	m.map = NULL;
	cr_assert_not(vote_message_decode(&got, slice_of(bytes, vote_message_encode(&m, bytes))));
	m = message_of(VOTE_LEASE, map, next);
	m.map = map;
	cr_assert_not(vote_message_decode(&got, slice_of(bytes, vote_message_encode(&m, bytes))));
}

Test(vote, file_is_what_was_written)
{
	struct map *map = map_of_list("a=x:1,b=x:2", 5, 2),
		   *next = map_of_list("a=x:1,b=x:2~", 6, 2);
	struct vote got,
	    vote = {.id = 9, .map = map, .promised = {3, 4}, .accepted = {2, 5}, .proposal = next};
	size_t n = vote_file_encode(&vote, bytes);

	cr_assert(vote_file_decode(&got, slice_of(bytes, n)));
	maps_keep(got.map);
	maps_keep(got.proposal);
	cr_assert_eq(got.id, 9);
	cr_assert_eq(got.map->digest, map->digest);
	cr_assert_eq(got.proposal->digest, next->digest);
	cr_assert_eq(ballot_compare(got.promised, vote.promised), 0);
	cr_assert_eq(ballot_compare(got.accepted, vote.accepted), 0);
	n = vote_file_encode(&(struct vote){.id = 9}, bytes);
	cr_assert(vote_file_decode(&got, slice_of(bytes, n)));
	cr_assert_null(got.map);
}

Test(vote, file_that_was_changed_is_refused)
{
	struct map *map = map_of_list("a=x:1,b=x:2", 5, 2);
	struct vote got, vote = {.id = 9, .map = map, .promised = {3, 4}};
	size_t n = vote_file_encode(&vote, bytes);

	for (size_t i = 0; i < n; i++) {
		cr_assert_not(vote_file_decode(&got, slice_of(bytes, i)), "%zu bytes", i);
		bytes[i] ^= 1;
		cr_assert_not(vote_file_decode(&got, slice_of(bytes, n)), "byte %zu", i);
		bytes[i] ^= 1;
	}
	cr_assert(vote_file_decode(&got, slice_of(bytes, n)));
	maps_keep(got.map);
}

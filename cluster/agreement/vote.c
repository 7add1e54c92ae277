/* cluster/agreement/vote.c: see vote.h. */
#include "cluster/agreement/vote.h"

#include <assert.h>
#include <endian.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"

#define MAGIC UINT64_C(0x3165746f76636e72) /* "rncvote1" */

struct ballot_bytes {
	uint64_t number, voter;
};

struct message_head {
	uint8_t type, zero[7];
	uint64_t voter, epoch;
	struct ballot_bytes ballot, accepted;
	uint64_t node, incarnation, asked, digest;
	uint64_t silent[TOPOLOGY_NODES_MAX / 64];
	uint64_t authority;
};

static_assert(sizeof(struct message_head) == VOTE_MESSAGE_HEAD, "layout");
static_assert(offsetof(struct message_head, node) == 56, "layout");
static_assert(offsetof(struct message_head, silent) == 88, "layout");

struct file_head {
	uint64_t magic;
	uint64_t check; /* XXH3 of all that follows */
	uint64_t zero;
	uint64_t id;
	struct ballot_bytes promised, accepted;
	uint32_t map, proposal; /* bytes of each; 0 = none */
};

static_assert(sizeof(struct file_head) == VOTE_FILE_HEAD, "layout");
static_assert(offsetof(struct file_head, promised) == 32, "layout");
static_assert(offsetof(struct file_head, map) == 64, "layout");

#define CHECKED offsetof(struct file_head, zero)

static struct ballot_bytes
put_ballot(struct ballot b)
{
	return (struct ballot_bytes){htole64(b.number), htole64(b.voter)};
}

/* Reads a ballot, or none; false where it is neither. */
static bool
take_ballot(const struct ballot_bytes *bytes, struct ballot *b)
{
	*b = (struct ballot){le64toh(bytes->number), le64toh(bytes->voter)};
	return b->number <= BALLOT_NUMBER_MAX && (b->number == 0) == (b->voter == 0);
}

/* ---------------------------------------------------------------- messages */

size_t
vote_message_encode(const struct vote_message *m, char *bytes)
{
	struct message_head head = {
	    .type = (uint8_t)m->type,
	    .voter = htole64(m->voter),
	    .epoch = htole64(m->epoch),
	    .ballot = put_ballot(m->ballot),
	    .accepted = put_ballot(m->accepted),
	    .node = htole64(m->node),
	    .incarnation = htole64(m->incarnation),
	    .asked = htole64(m->asked),
	    .digest = htole64(m->digest),
	    .authority = htole64(m->authority),
	};

	ASSERT(m->type < VOTE_MESSAGES && m->epoch <= TOPOLOGY_EPOCH_MAX);
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX / 64; i++)
		head.silent[i] = htole64(m->silent.words[i]);
	memcpy(bytes, &head, sizeof(head));
	if (m->map == NULL)
		return sizeof(head);
	memcpy(bytes + sizeof(head), m->map->bytes.ptr, m->map->bytes.len);
	return sizeof(head) + m->map->bytes.len;
}

/* Whether the ballots of M, and the epoch of its map, are as its type has them. */
static bool
is_whole(const struct vote_message *m)
{
	uint64_t epoch = m->map == NULL ? 0 : map_epoch(m->map);
	bool votes = m->type == VOTE_PREPARE || m->type == VOTE_ACCEPT ||
	    m->type == VOTE_PROMISED || m->type == VOTE_ACCEPTED;

	if (votes != (m->ballot.number > 0) && m->type != VOTE_REFUSED && m->type != VOTE_NOTED)
		return false;
	if (m->type == VOTE_LEASE)
		return m->map == NULL && m->accepted.number <= 1;
	if (m->accepted.number > 0 && m->type != VOTE_PROMISED)
		return false;
	if (m->type == VOTE_MAP)
		return epoch > 0 && epoch == m->epoch;
	if (m->type == VOTE_ACCEPT || m->type == VOTE_WISH || m->type == VOTE_PLAN ||
	    m->accepted.number > 0)
		return epoch == m->epoch + 1;
	return epoch == 0;
}

static bool
read_head(struct vote_message *m, const struct message_head *head)
{
	static const uint8_t zero[sizeof(head->zero)];

	*m = (struct vote_message){
	    .type = (enum vote_message_type)head->type,
	    .voter = le64toh(head->voter),
	    .epoch = le64toh(head->epoch),
	    .node = le64toh(head->node),
	    .incarnation = le64toh(head->incarnation),
	    .asked = le64toh(head->asked),
	    .digest = le64toh(head->digest),
	    .authority = le64toh(head->authority),
	};
	for (unsigned i = 0; i < TOPOLOGY_NODES_MAX / 64; i++)
		m->silent.words[i] = le64toh(head->silent[i]);
	return head->type < VOTE_MESSAGES && m->epoch <= TOPOLOGY_EPOCH_MAX &&
	    memcmp(head->zero, zero, sizeof(zero)) == 0 && take_ballot(&head->ballot, &m->ballot) &&
	    take_ballot(&head->accepted, &m->accepted);
}

bool
vote_message_decode(struct vote_message *m, struct slice bytes)
{
	struct message_head head;
	struct map *map = NULL;

	*m = (struct vote_message){0};
	if (bytes.len < sizeof(head))
		return false;
	memcpy(&head, bytes.ptr, sizeof(head));
	slice_advance(&bytes, sizeof(head));
	if (!read_head(m, &head) || (bytes.len > 0 && map_decode(&map, bytes) != TOPOLOGY_OK))
		return false;
	m->map = map;
	if (is_whole(m))
		return true;
	m->map = NULL;
	map_free(&map);
	return false;
}

/* ---------------------------------------------------------------- files */

size_t
vote_file_encode(const struct vote *v, char *bytes)
{
	struct slice map = v->map != NULL ? v->map->bytes : SLICE_LITERAL(""),
		     proposal = v->proposal != NULL ? v->proposal->bytes : SLICE_LITERAL("");
	struct file_head head = {
	    .magic = htole64(MAGIC),
	    .id = htole64(v->id),
	    .promised = put_ballot(v->promised),
	    .accepted = put_ballot(v->accepted),
	    .map = htole32((uint32_t)map.len),
	    .proposal = htole32((uint32_t)proposal.len),
	};
	size_t length = sizeof(head) + map.len + proposal.len;

	ASSERT(v->id != 0 && (v->proposal != NULL) == (v->accepted.number > 0));
	memcpy(bytes, &head, sizeof(head));
	memcpy(bytes + sizeof(head), map.ptr, map.len);
	memcpy(bytes + sizeof(head) + map.len, proposal.ptr, proposal.len);
	head.check = htole64(XXH3_64bits(bytes + CHECKED, length - CHECKED));
	memcpy(bytes, &head, sizeof(head));
	return length;
}

/* Reads the maps of V, the first of which has N bytes. */
static bool
read_maps(struct vote *v, struct slice bytes, size_t n)
{
	struct map *map = NULL, *proposal = NULL;
	bool good = n == 0 || map_decode(&map, slice_of(bytes.ptr, n)) == TOPOLOGY_OK;

	slice_advance(&bytes, n);
	good = good && (bytes.len == 0 || map_decode(&proposal, bytes) == TOPOLOGY_OK);
	if (good && proposal != NULL)
		good = map != NULL && map_epoch(proposal) == map_epoch(map) + 1;
	if (!good) {
		map_free(&map);
		map_free(&proposal);
	}
	v->map = map;
	v->proposal = proposal;
	return good;
}

bool
vote_file_decode(struct vote *v, struct slice bytes)
{
	struct file_head head;
	size_t map, proposal;

	*v = (struct vote){0};
	if (bytes.len < sizeof(head))
		return false;
	memcpy(&head, bytes.ptr, sizeof(head));
	map = le32toh(head.map);
	proposal = le32toh(head.proposal);
	if (head.magic != htole64(MAGIC) || head.zero != 0 ||
	    bytes.len != sizeof(head) + map + proposal ||
	    le64toh(head.check) != XXH3_64bits(bytes.ptr + CHECKED, bytes.len - CHECKED))
		return false;
	slice_advance(&bytes, sizeof(head));
	v->id = le64toh(head.id);
	return v->id != 0 && take_ballot(&head.promised, &v->promised) &&
	    take_ballot(&head.accepted, &v->accepted) &&
	    (v->accepted.number > 0) == (proposal > 0) &&
	    ballot_compare(v->accepted, v->promised) <= 0 && read_maps(v, bytes, map);
}

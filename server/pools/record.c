/* server/pools/record.c: see record.h. */
#include "server/pools/record.h"

#include <xxhash.h>

#define FILE_MAGIC     "RCPOOLS1"
#define SETTINGS_MAGIC "RCSETS01"
#define NUMBER_MAX     (UINT64_C(1) << 62) /* of a ballot, so that the next one cannot overflow */

int
pools_ballot_compare(struct pools_ballot a, struct pools_ballot b)
{
	if (a.number != b.number)
		return a.number < b.number ? -1 : 1;
	return (a.node > b.node) - (a.node < b.node);
}

void
pools_state_init(struct pools_state *s)
{
	memset(s, 0, sizeof(*s));
	quota_table_init(&s->record.table);
	quota_table_init(&s->record.declared);
}

struct pools_ballot
pools_state_promise(struct pools_state *s, uint64_t node, uint64_t now)
{
	const uint64_t next = s->vote.promised.number + 1;

	s->vote.promised = (struct pools_ballot){next > now ? next : now, node};
	s->proposal.change[0] = s->vote.objection[0] = '\0';
	return s->vote.promised;
}

void
pools_state_write(struct pools_state *s, const struct pools_record *record)
{
	ASSERT(pools_vote_promises(&s->vote, record->ballot));
	s->record = *record;
	s->vote.accepted = record->ballot;
}

bool
pools_state_write_settings(struct pools_state *s)
{
	const struct pools_ballot ballot = s->vote.promised;

	if (!overrides_change(&s->settings.table, slice_of_string(s->proposal.change),
		ballot.number, s->proposal.is_from_operator))
		return false;
	s->settings.ballot = s->record.ballot = s->vote.accepted = s->vote.settings = ballot;
	return true;
}

bool
pools_state_merge(struct pools_state *s, const struct pools_state *theirs)
{
	const bool is_later = pools_ballot_compare(theirs->record.ballot, s->record.ballot) > 0;
	const bool is_higher = pools_ballot_compare(theirs->vote.promised, s->vote.promised) > 0;
	const bool has_settings =
	    pools_ballot_compare(theirs->settings.ballot, s->settings.ballot) > 0;

	if (has_settings) {
		s->settings = theirs->settings;
		if (pools_ballot_compare(s->vote.promised, s->settings.ballot) <= 0)
			s->vote.settings = s->settings.ballot;
	}
	if (is_later) {
		s->record = theirs->record;
		if (pools_ballot_compare(s->vote.promised, s->record.ballot) <= 0)
			s->vote.accepted = s->record.ballot;
	}
	if (is_higher) {
		s->vote.promised = theirs->vote.promised;
		s->vote.objection[0] = '\0';
		s->proposal = theirs->proposal;
	}
	return is_later || is_higher || has_settings;
}

bool
pools_vote_promises(const struct pools_vote *v, struct pools_ballot ballot)
{
	return pools_ballot_compare(v->promised, ballot) == 0;
}

bool
pools_vote_accepts(const struct pools_vote *v, struct pools_ballot ballot)
{
	return pools_ballot_compare(v->accepted, ballot) == 0 &&
	    pools_ballot_compare(v->saved, ballot) >= 0;
}

bool
pools_vote_accepts_settings(const struct pools_vote *v, struct pools_ballot ballot)
{
	return pools_vote_accepts(v, ballot) && pools_ballot_compare(v->settings, ballot) == 0;
}

/* ---------------------------------------------------------------- formats */

void
pools_append_ballot(struct buffer *out, struct pools_ballot b)
{
	buffer_append_u64(out, b.number);
	buffer_append_u64(out, b.node);
}

bool
pools_take_ballot(struct slice *from, struct pools_ballot *b)
{
	return slice_take_u64(from, &b->number) && slice_take_u64(from, &b->node) &&
	    b->number < NUMBER_MAX;
}

static void
append_table(struct buffer *out, const struct quota_table *t)
{
	char text[QUOTA_TABLE_TEXT_SIZE];
	const size_t len = quota_table_print(t, text);

	buffer_append_counted(out, slice_of(text, len));
}

static bool
take_table(struct slice *from, struct quota_table *t)
{
	char error[QUOTA_ERROR_SIZE];
	struct slice text;

	return slice_take_counted(from, &text) && quota_table_parse(t, text, error);
}

static void
append_record(struct buffer *out, const struct pools_record *r)
{
	pools_append_ballot(out, r->ballot);
	append_table(out, &r->table);
	append_table(out, &r->declared);
}

static bool
take_record(struct slice *from, struct pools_record *r)
{
	return pools_take_ballot(from, &r->ballot) && take_table(from, &r->table) &&
	    take_table(from, &r->declared);
}

static void
append_settings(struct buffer *out, const struct pools_settings *s)
{
	pools_append_ballot(out, s->ballot);
	buffer_append_counted(out, overrides_text(&s->table));
}

static bool
take_settings(struct slice *from, struct pools_settings *s)
{
	struct slice text;

	return pools_take_ballot(from, &s->ballot) && slice_take_counted(from, &text) &&
	    overrides_parse(&s->table, text);
}

/* The text ends up in a reply, so it must be one printable line. */
static bool
take_line(struct slice *from, char *line, size_t size)
{
	struct slice text;

	if (!slice_take_counted(from, &text) || text.len >= size)
		return false;
	for (size_t i = 0; i < text.len; i++)
		line[i] = (char)(text.ptr[i] >= ' ' && text.ptr[i] <= '~' ? text.ptr[i] : '?');
	line[text.len] = '\0';
	return true;
}

/* The frame of release 0.3.0 ends before these fields. */
static bool
take_settings_fields(struct slice *from, struct pools_state *s)
{
	uint64_t flags = 0;
	const bool good = from->len == 0 ||
	    (take_settings(from, &s->settings) && pools_take_ballot(from, &s->vote.settings) &&
		slice_take_u64(from, &flags) &&
		take_line(from, s->proposal.change, sizeof(s->proposal.change)) &&
		take_line(from, s->vote.objection, sizeof(s->vote.objection)));

	s->proposal.is_from_operator = flags & 1;
	return good && pools_ballot_compare(s->settings.ballot, s->vote.promised) <= 0;
}

static void
append_sharing(struct buffer *out, const struct sharing_node *node)
{
	buffer_append_u64(out, (uint64_t)node->obstacles << 1 | node->matters);
	buffer_append_counted(out, slice_of_string(node->region));
	buffer_append_counted(out, slice_of_string(node->remotes));
}

static bool
take_sharing(struct slice *from, struct sharing_node *node)
{
	uint64_t flags = 0;
	const bool good = from->len == 0 ||
	    (slice_take_u64(from, &flags) && take_line(from, node->region, sizeof(node->region)) &&
		take_line(from, node->remotes, sizeof(node->remotes)));

	node->matters = flags & 1;
	node->obstacles = (uint32_t)(flags >> 1);
	return good;
}

static void
append_flash(struct buffer *out, const struct flash_pools *f)
{
	buffer_append_u64(out, f->eviction);
	buffer_append_counted(out, slice_of_string(f->names));
}

/* The frame of release 0.4.0 ends before these fields. An unknown policy is not judged. */
static bool
take_flash(struct slice *from, struct flash_pools *f)
{
	uint64_t eviction = 0;
	const bool good = from->len == 0 ||
	    (slice_take_u64(from, &eviction) && take_line(from, f->names, sizeof(f->names)));

	f->eviction =
	    eviction <= STORE_EVICT_NONE ? (enum store_eviction)eviction : STORE_EVICT_LRU;
	return good;
}

void
pools_append_checksum(struct buffer *out)
{
	buffer_append_u64(out, XXH3_64bits(buffer_bytes(out).ptr, buffer_bytes(out).len));
}

bool
pools_is_checksum(struct slice rest, struct slice bytes)
{
	uint64_t checksum;

	return slice_take_u64(&rest, &checksum) && rest.len == 0 &&
	    checksum == XXH3_64bits(bytes.ptr, bytes.len - sizeof(checksum));
}

void
pools_state_encode(const struct pools_state *s, struct buffer *out)
{
	pools_append_ballot(out, s->vote.promised);
	pools_append_ballot(out, s->vote.accepted);
	pools_append_ballot(out, s->vote.saved);
	buffer_append_u64(out, s->vote.memory);
	buffer_append_u64(out, s->vote.smallest_max);
	append_record(out, &s->record);
	append_settings(out, &s->settings);
	pools_append_ballot(out, s->vote.settings);
	buffer_append_u64(out, s->proposal.is_from_operator);
	buffer_append_counted(out, slice_of_string(s->proposal.change));
	buffer_append_counted(out, slice_of_string(s->vote.objection));
	append_sharing(out, &s->vote.sharing);
	append_flash(out, &s->vote.flash);
}

/* A later release may append fields. */
bool
pools_state_decode(struct pools_state *s, struct slice bytes)
{
	struct pools_vote *v = &s->vote;

	pools_state_init(s);
	return pools_take_ballot(&bytes, &v->promised) && pools_take_ballot(&bytes, &v->accepted) &&
	    pools_take_ballot(&bytes, &v->saved) && slice_take_u64(&bytes, &v->memory) &&
	    slice_take_u64(&bytes, &v->smallest_max) && take_record(&bytes, &s->record) &&
	    pools_ballot_compare(s->record.ballot, v->promised) <= 0 &&
	    take_settings_fields(&bytes, s) && take_sharing(&bytes, &v->sharing) &&
	    take_flash(&bytes, &v->flash);
}

void
pools_file_encode(
    const struct pools_record *r, const struct quota_table *applied, struct buffer *out)
{
	buffer_append(out, SLICE_LITERAL(FILE_MAGIC));
	append_record(out, r);
	append_table(out, applied);
	pools_append_checksum(out);
}

bool
pools_file_decode(struct pools_record *r, struct quota_table *applied, struct slice bytes)
{
	struct slice rest = bytes;

	return slice_take_prefix(&rest, FILE_MAGIC) && take_record(&rest, r) &&
	    take_table(&rest, applied) && pools_is_checksum(rest, bytes);
}

void
pools_settings_encode(const struct pools_settings *s, struct buffer *out)
{
	buffer_append(out, SLICE_LITERAL(SETTINGS_MAGIC));
	append_settings(out, s);
	pools_append_checksum(out);
}

bool
pools_settings_decode(struct pools_settings *s, struct slice bytes)
{
	struct slice rest = bytes;

	return slice_take_prefix(&rest, SETTINGS_MAGIC) && take_settings(&rest, s) &&
	    pools_is_checksum(rest, bytes);
}

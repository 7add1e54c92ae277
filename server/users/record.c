/* server/users/record.c: see record.h. */
#include "server/users/record.h"

#include <sys/param.h>
#include <xxhash.h>

#include "auth/users.h"

#define FILE_MAGIC "RCUSERS1"
#define PIECE_MAX  ((size_t)64 << 10)

static bool
is_above(struct pools_ballot a, struct pools_ballot b)
{
	return pools_ballot_compare(a, b) > 0;
}

uint64_t
users_digest(struct slice text)
{
	return text.len > 0 ? XXH3_64bits(text.ptr, text.len) : 0;
}

struct users_vote
users_vote_of(const struct users_state *s)
{
	return (struct users_vote){s->promised, s->record.ballot, s->agreed.ballot, s->is_voter};
}

struct pools_ballot
users_state_promise(struct users_state *s, uint64_t node)
{
	ASSERT(s->is_voter);
	s->promised = (struct pools_ballot){s->promised.number + 1, node};
	return s->promised;
}

void
users_state_write(struct users_state *s, uint64_t edit, uint64_t digest)
{
	struct users_record *r = &s->record;

	r->ballot = s->promised;
	if (digest == r->digest)
		return;
	memmove(r->edits + 1, r->edits, sizeof(r->edits) - sizeof(r->edits[0]));
	r->edits[0] = edit;
	r->digest = digest;
	r->version++;
}

void
users_state_agree(struct users_state *s, const struct users_record *record)
{
	ASSERT(!is_above(record->ballot, s->record.ballot));
	if (is_above(record->ballot, s->agreed.ballot))
		s->agreed = *record;
}

bool
users_state_merge(struct users_state *s, const struct users_state *theirs)
{
	const bool is_higher = is_above(theirs->promised, s->promised);
	const bool is_later = is_above(theirs->record.ballot, s->record.ballot);
	const bool has_agreed = is_above(theirs->agreed.ballot, s->agreed.ballot);

	if (is_higher)
		s->promised = theirs->promised;
	if (is_later)
		s->record = theirs->record;
	users_state_agree(s, &theirs->agreed);
	return is_higher || is_later || has_agreed;
}

/* Among inherited states, the higher version wins. */
void
users_state_inherit(struct users_state *s)
{
	const uint64_t rank =
	    (uint64_t)(uint32_t)s->agreed.version << 32 | (uint32_t)s->agreed.digest;

	s->agreed.ballot = s->promised = (struct pools_ballot){0, rank};
	s->record = s->agreed;
	s->is_voter = false;
}

static bool
has_saved_promise(const struct users_report *r, struct pools_ballot ballot)
{
	return r->saved.is_voter && pools_ballot_compare(r->saved.promised, ballot) == 0;
}

/* A record is merged only once its text has arrived, which can be later than the promise. */
bool
users_promises(
    const struct users_report *r, const struct users_state *own, struct pools_ballot ballot)
{
	return has_saved_promise(r, ballot) &&
	    !is_above(r->state.record.ballot, own->record.ballot);
}

bool
users_accepts(const struct users_report *r, struct pools_ballot ballot)
{
	return has_saved_promise(r, ballot) && pools_ballot_compare(r->saved.record, ballot) == 0;
}

bool
users_agrees(const struct users_report *r, struct pools_ballot ballot)
{
	return !is_above(ballot, r->saved.agreed);
}

enum users_fate
users_fate_of(const struct users_record *r, uint64_t edit, uint64_t version)
{
	if (version == 0)
		return USERS_EDIT_ABSENT;
	for (unsigned i = 0; i < USERS_RECENT_EDITS; i++)
		if (r->edits[i] == edit)
			return USERS_EDIT_PRESENT;
	return r->version < version + USERS_RECENT_EDITS ? USERS_EDIT_ABSENT : USERS_EDIT_FORGOTTEN;
}

unsigned
users_read_quorum(unsigned members)
{
	return members - members / 2;
}

bool
users_state_covers(const struct users_state *s, const struct users_vote *theirs)
{
	if (is_above(theirs->agreed, s->agreed.ballot))
		return false;
	if (s->is_voter)
		return true;
	return !is_above(theirs->promised, s->promised) &&
	    !is_above(theirs->record, s->record.ballot);
}

/* ---------------------------------------------------------------- formats */

static bool
take_flag(struct slice *from, bool *flag)
{
	uint64_t flags;

	if (!slice_take_u64(from, &flags))
		return false;
	*flag = flags & 1;
	return true;
}

static void
append_vote(struct buffer *out, struct users_vote v)
{
	pools_append_ballot(out, v.promised);
	pools_append_ballot(out, v.record);
	pools_append_ballot(out, v.agreed);
	buffer_append_u64(out, v.is_voter);
}

static bool
take_vote(struct slice *from, struct users_vote *v)
{
	if (!pools_take_ballot(from, &v->promised) || !pools_take_ballot(from, &v->record) ||
	    !pools_take_ballot(from, &v->agreed) || !take_flag(from, &v->is_voter))
		return false;
	return !is_above(v->agreed, v->record) && !is_above(v->record, v->promised);
}

static void
append_contents(struct buffer *out, const struct users_record *r)
{
	buffer_append_u64(out, r->version);
	buffer_append_u64(out, r->digest);
	for (unsigned i = 0; i < USERS_RECENT_EDITS; i++)
		buffer_append_u64(out, r->edits[i]);
}

static bool
take_contents(struct slice *from, struct users_record *r)
{
	if (!slice_take_u64(from, &r->version) || !slice_take_u64(from, &r->digest))
		return false;
	for (unsigned i = 0; i < USERS_RECENT_EDITS; i++)
		if (!slice_take_u64(from, &r->edits[i]))
			return false;
	return r->version <= INT64_MAX;
}

static void
append_state(struct buffer *out, const struct users_state *s)
{
	append_vote(out, users_vote_of(s));
	append_contents(out, &s->record);
	append_contents(out, &s->agreed);
}

static bool
take_state(struct slice *from, struct users_state *s)
{
	struct users_vote v;

	if (!take_vote(from, &v))
		return false;
	*s = (struct users_state){
	    v.promised, {.ballot = v.record}, {.ballot = v.agreed}, v.is_voter};
	return take_contents(from, &s->record) && take_contents(from, &s->agreed);
}

void
users_report_encode(const struct users_report *r, struct buffer *out)
{
	append_state(out, &r->state);
	append_vote(out, r->saved);
	buffer_append_u64(out, r->in_use);
	buffer_append_u64(out, r->seed);
}

/* A later release may append fields to a report and to an answer. */
bool
users_report_decode(struct users_report *r, struct slice bytes)
{
	return take_state(&bytes, &r->state) && take_vote(&bytes, &r->saved) &&
	    slice_take_u64(&bytes, &r->in_use) && slice_take_u64(&bytes, &r->seed);
}

void
users_answer_encode(const struct users_answer *a, struct buffer *out)
{
	append_vote(out, a->vote);
	buffer_append_u64(out, a->version);
	buffer_append_u64(out, a->last_edit);
	buffer_append_u64(out, a->lease_ms);
	buffer_append_u64(out, a->takes_part);
}

bool
users_answer_decode(struct users_answer *a, struct slice bytes)
{
	return take_vote(&bytes, &a->vote) && slice_take_u64(&bytes, &a->version) &&
	    slice_take_u64(&bytes, &a->last_edit) && slice_take_u64(&bytes, &a->lease_ms) &&
	    take_flag(&bytes, &a->takes_part);
}

void
users_file_encode(const struct users_file *f, struct buffer *out)
{
	buffer_append(out, SLICE_LITERAL(FILE_MAGIC));
	append_state(out, &f->state);
	buffer_append_u64(out, f->members);
	buffer_append_counted(out, f->agreed_text);
	if (f->state.record.digest != f->state.agreed.digest)
		buffer_append_counted(out, f->record_text);
	pools_append_checksum(out);
}

static bool
take_text(struct slice *from, uint64_t digest, struct slice *text)
{
	return slice_take_counted(from, text) && users_digest(*text) == digest;
}

bool
users_file_decode(struct users_file *f, struct slice bytes)
{
	const struct users_state *s = &f->state;
	struct slice rest = bytes;

	if (!slice_take_prefix(&rest, FILE_MAGIC) || !take_state(&rest, &f->state) ||
	    !slice_take_u64(&rest, &f->members) ||
	    !take_text(&rest, s->agreed.digest, &f->agreed_text))
		return false;
	f->record_text = f->agreed_text;
	if (s->record.digest != s->agreed.digest &&
	    !take_text(&rest, s->record.digest, &f->record_text))
		return false;
	return f->members <= UINT16_MAX && pools_is_checksum(rest, bytes);
}

size_t
users_piece_encode(struct slice text, size_t offset, struct buffer *out)
{
	const size_t len = MIN(text.len - offset, PIECE_MAX);

	ASSERT(offset <= text.len);
	buffer_append_u64(out, offset);
	buffer_append_u64(out, text.len);
	buffer_append(out, slice_of(text.ptr + offset, len));
	return offset + len;
}

enum users_piece
users_piece_decode(struct buffer *text, struct slice bytes)
{
	uint64_t offset, total;

	if (!slice_take_u64(&bytes, &offset) || !slice_take_u64(&bytes, &total))
		return USERS_PIECE_BAD;
	if (total > USERS_TEXT_MAX || offset > total || bytes.len > total - offset)
		return USERS_PIECE_BAD;
	if (offset == 0)
		buffer_fini(text);
	if (offset != text->len)
		return USERS_PIECE_MORE;
	buffer_append(text, bytes);
	return text->len == total && !text->failed ? USERS_PIECE_LAST : USERS_PIECE_MORE;
}

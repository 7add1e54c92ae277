/* server/resp/bits/search.c: BITCOUNT and BITPOS. They read a snapshot, without a lock. */
#include <endian.h>

#include "proto/resp/number.h"
#include "server/resp/bits/bit_loops.h"
#include "server/resp/item.h"

#define WORD_BITS 64

/* Bit 0 is the highest bit of the first byte. */
struct search {
	int64_t first, last; /* the range: in UNITs as the client has written it, then in bits */
	int64_t unit;
	int64_t at;    /* the first bit of the next part */
	uint64_t flip; /* all ones in a search for a 0 */
	int64_t result;
	bool has_end;
};

static bool
parse_unit(const struct resp_call *call, uint32_t i, struct search *s)
{
	if (i >= call->argc || resp_word_is(call->argv[i], "byte"))
		return true;
	s->unit = 1;
	if (resp_word_is(call->argv[i], "bit"))
		return true;
	resp_syntax_error(call->conn);
	return false;
}

/* Passes the bytes that hold the range to VISIT. False if the range is empty. */
static bool
visit_range(
    const struct snapshot *value, const struct target *t, struct search *s, snapshot_visitor *visit)
{
	const int64_t length = (int64_t)value->view.size * 8 / s->unit;
	const int64_t first = resp_range_position(s->first, length),
		      last = resp_range_position(s->last, length);

	if (first > last || first >= length)
		return false;
	s->first = first * s->unit;
	s->last = (last < length ? last + 1 : length) * s->unit - 1;
	s->at = s->first / 8 * 8;
	(void)snapshot_visit(
	    value, t, (size_t)s->first / 8, (size_t)(s->last / 8 - s->first / 8 + 1), visit, s);
	return true;
}

/* Takes up to 8 bytes off PART, and returns a 1 for each of their bits that is sought and in range. */
static ALWAYS_INLINE uint64_t
take_word(struct search *s, struct slice *part)
{
	const size_t n = part->len < sizeof(uint64_t) ? part->len : sizeof(uint64_t);
	const int64_t rest = s->last + 1 - s->at,
		      bits = rest < (int64_t)n * 8 ? rest : (int64_t)n * 8;
	uint64_t word = 0;

	if (likely(n == sizeof(word)))
		memcpy(&word, part->ptr, sizeof(word));
	else
		memcpy(&word, part->ptr, n);
	word = be64toh(word) ^ s->flip;
	if (unlikely(s->at < s->first))
		word &= UINT64_MAX >> (s->first - s->at);
	if (unlikely(bits < WORD_BITS))
		word &= ~(UINT64_MAX >> bits);
	slice_advance(part, n);
	s->at += (int64_t)n * 8;
	return word;
}

static void
skip_bytes(struct search *s, struct slice *part, size_t n)
{
	slice_advance(part, n);
	s->at += (int64_t)n * 8;
}

/* Only the first and the last byte of a part can have bits outside the range. */
static bool
count_part(void *context, struct slice part)
{
	struct search *s = context;

	while (part.len > 0) {
		s->result += __builtin_popcountll(take_word(s, &part));
		if (part.len > 1) {
			s->result += (int64_t)bit_loops()->count(part.ptr, part.len - 1);
			skip_bytes(s, &part, part.len - 1);
		}
	}
	return true;
}

static bool
find_in_part(void *context, struct slice part)
{
	struct search *s = context;

	while (part.len > 0) {
		const int64_t at = s->at;
		const uint64_t word = take_word(s, &part);

		if (word != 0) {
			s->result = at + __builtin_clzll(word);
			return false;
		}
		skip_bytes(s, &part, bit_loops()->span(part.ptr, part.len, (uint8_t)s->flip));
	}
	return true;
}

static void
count_bits(const struct snapshot *value, const struct target *t, struct search *s)
{
	if (s->first >= 0 || s->first <= s->last)
		(void)visit_range(value, t, s, count_part);
}

/* Without an end, the value continues with zeros. */
static void
find_bit(const struct snapshot *value, const struct target *t, struct search *s)
{
	s->result = -1;
	if (visit_range(value, t, s, find_in_part) && s->result < 0 && s->flip != 0 && !s->has_end)
		s->result = s->last + 1;
}

/* Parses [start [end [unit]]] from word I on. False after an error reply. */
static bool
parse_range(const struct resp_call *call, uint32_t i, struct search *s)
{
	s->last = INT64_MAX;
	s->unit = 8;
	s->has_end = call->argc > i + 1;
	if (call->argc > i + 3) {
		resp_syntax_error(call->conn);
		return false;
	}
	return (call->argc <= i || resp_integer_arg(call, i, &s->first)) &&
	    parse_unit(call, i + 2, s) && (!s->has_end || resp_integer_arg(call, i + 1, &s->last));
}

/* S has the result for a missing key. */
static void
search(const struct resp_call *call, struct search *s,
    void (*run)(const struct snapshot *, const struct target *, struct search *))
{
	struct snapshot value;
	struct target t;

	target_of(&t, call, 0);
	snapshot_read(&value, &t, target_access(&t));
	item_count_read(&t, value.found);
	if (!item_reply_wrong_type(call->conn, value.view.type)) {
		if (value.found)
			run(&value, &t, s);
		resp_integer(call->conn, s->result);
	}
	snapshot_release(&value, &t);
}

void
resp_exec_bitcount(const struct resp_call *call)
{
	struct search s = {0};

	if (parse_range(call, 2, &s))
		search(call, &s, count_bits);
}

void
resp_exec_bitpos(const struct resp_call *call)
{
	struct search s = {0};
	int64_t bit;

	if (!resp_integer_arg(call, 2, &bit))
		return;
	s.flip = bit == 0 ? UINT64_MAX : 0;
	s.result = bit == 0 ? 0 : -1;
	if (bit != 0 && bit != 1)
		resp_error(call->conn, "ERR The bit argument must be 1 or 0.");
	else if (parse_range(call, 3, &s))
		search(call, &s, find_bit);
}

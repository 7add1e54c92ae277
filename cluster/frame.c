/* cluster/frame.c: see frame.h. */
#include "cluster/frame.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/checksum.h"

/* XXH3 is inlined up to this length: a call into the library takes longer than a short hash. */
#define INLINED_MAX 128u
#define XXH_INLINE_ALL
#include <xxhash.h>

struct frame_head {
	uint32_t length;
	uint8_t type;
	uint8_t flags;
	uint16_t credit;
	uint64_t id;
	uint64_t epoch;
	uint64_t check;
};

static_assert(sizeof(struct frame_head) == FRAME_HEAD, "layout");
static_assert(offsetof(struct frame_head, type) == 4, "layout");
static_assert(offsetof(struct frame_head, flags) == 5, "layout");
static_assert(offsetof(struct frame_head, credit) == 6, "layout");
static_assert(offsetof(struct frame_head, id) == 8, "layout");
static_assert(offsetof(struct frame_head, epoch) == 16, "layout");
static_assert(offsetof(struct frame_head, check) == 24, "layout");

/* Returns the seed of the check of the next frame. */
static uint64_t
seed_of(const struct frame_lane *lane)
{
	return lane->key ^ (lane->number * UINT64_C(0x9e3779b97f4a7c15));
}

/* Returns the check of the frame with HEAD, whose own check is 0, and BODY. The hash of the head is the seed of that of
 * the body, so that neither can be replaced by that of another frame. */
static uint64_t
check_of(const struct frame_lane *lane, const struct frame_head *head, const char *body, size_t n)
{
	uint64_t check = XXH3_64bits_withSeed(head, sizeof(*head), seed_of(lane));

	if (n > INLINED_MAX)
		return checksum_of(body, n, check);
	return n == 0 ? check : XXH3_64bits_withSeed(body, n, check);
}

static bool
has_credit(unsigned type)
{
	return type == FRAME_COMMAND || type == FRAME_KEYS || type == FRAME_REPLY ||
	    type == FRAME_CREDIT || type == FRAME_TXN;
}

__attribute__((flatten)) enum frame_result
frame_parse(struct frame_lane *lane, struct slice bytes, struct frame *frame, size_t *used)
{
	struct frame_head head;
	uint64_t check;
	uint32_t length;

	*used = FRAME_HEAD;
	if (bytes.len < sizeof(head))
		return FRAME_MORE;
	memcpy(&head, bytes.ptr, sizeof(head));
	length = le32toh(head.length);
	if (length < FRAME_HEAD || length > FRAME_MAX || head.type >= FRAME_TYPES ||
	    (head.credit != 0 && !has_credit(head.type)))
		return FRAME_BAD;
	*used = length;
	if (bytes.len < length)
		return FRAME_MORE;
	check = le64toh(head.check);
	head.check = 0;
	frame->body = slice_of(bytes.ptr + FRAME_HEAD, length - FRAME_HEAD);
	if (check != check_of(lane, &head, frame->body.ptr, frame->body.len))
		return FRAME_BAD;
	lane->number++;
	frame->type = head.type;
	frame->flags = head.flags;
	frame->credit = le16toh(head.credit);
	frame->id = le64toh(head.id);
	frame->epoch = le64toh(head.epoch);
	return FRAME_WHOLE;
}

bool
frame_peek(struct slice *bytes, struct frame *frame)
{
	struct frame_head head;
	uint32_t length;

	if (bytes->len < sizeof(head))
		return false;
	memcpy(&head, bytes->ptr, sizeof(head));
	length = le32toh(head.length);
	if (length < FRAME_HEAD || length > bytes->len)
		return false;
	frame->type = head.type;
	frame->flags = head.flags;
	frame->body = slice_of(bytes->ptr + FRAME_HEAD, length - FRAME_HEAD);
	slice_advance(bytes, length);
	return true;
}

/* Writes WORD at P in little endian, and returns it in that form. */
static uint64_t
put_word(char *p, uint64_t word)
{
	word = htole64(word);
	memcpy(p, &word, sizeof(word));
	return word;
}

__attribute__((flatten)) void
frame_seal(struct frame_lane *lane, char *p, const struct frame *frame, size_t body)
{
	/* Word by word: a load that spans several stores waits until the body has been copied. */
	const uint64_t first = htole64((FRAME_HEAD + body) | (uint64_t)frame->type << 32 |
	    (uint64_t)frame->flags << 40 | (uint64_t)frame->credit << 48);
	struct frame_head head = {0};

	ASSERT(body <= FRAME_BODY_MAX && frame->type < FRAME_TYPES);
	memcpy(&head, &first, sizeof(first));
	memcpy(p, &first, sizeof(first));
	head.id = put_word(p + offsetof(struct frame_head, id), frame->id);
	head.epoch = put_word(p + offsetof(struct frame_head, epoch), frame->epoch);
	(void)put_word(
	    p + offsetof(struct frame_head, check), check_of(lane, &head, p + FRAME_HEAD, body));
	lane->number++;
}

/* server/replicate/inbox.c: see inbox.h. Each frame stands in the inbox behind its length in 4 bytes. */
#include "server/replicate/inbox.h"

#include <assert.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/md5_lanes.h"
#include "server/replicate/compare.h"
#include "server/replicate/custody.h"
#include "server/replicate/session.h"

/* Items whose keys are hashed and looked up together, so that they wait for memory at the same time. */
#define COMPARED_TOGETHER MD5_LANES

/* Bytes of keys in one WANT frame. */
#define WANTS_BODY ((size_t)8 << 10)

static_assert(INBOX_BYTES >= sizeof(uint32_t) + FRAME_BODY_MAX, "any frame fits");

/* ---------------------------------------------------------------- questions */

/* Keys that this node wants, as they stand in a WANT frame. */
struct wants {
	size_t size;
	char body[WANTS_BODY];
};

/* Where the link takes no question, another round is needed. The peer gets its answer all the same, later. */
static void
wants_send(struct inbox *in, struct wants *wants, uint8_t flags)
{
	ASSERT(wants->size <= WANTS_BODY);
	if (!replica_session_send_want(in->session, slice_of(wants->body, wants->size), flags)) {
		in->failed |= wants->size > 0;
		in->owed += flags == WANT_LISTED;
	}
	wants->size = 0;
}

static void
wants_add(struct inbox *in, struct wants *wants, struct slice key)
{
	if (wants->size + 1 + key.len > WANTS_BODY)
		wants_send(in, wants, 0);
	wants->body[wants->size] = (char)key.len;
	memcpy(wants->body + wants->size + 1, key.ptr, key.len);
	wants->size += 1 + key.len;
}

/* ---------------------------------------------------------------- comparing */

static uint8_t
gone_flags(const struct inbox *in, const struct digest_item *item, enum verdict verdict)
{
	if (verdict != VERDICT_UNTRUSTED)
		return 0;
	return custody_has_lost(in->session, item->key, item->seqno) ? GONE_UNTRUSTED | GONE_LOST
								     : GONE_UNTRUSTED;
}

static void
compare_items(struct inbox *in, const struct digest_item *items, unsigned n, struct wants *wants)
{
	const struct replicate *r = in->session->worker->replicate;
	struct store_key keys[COMPARED_TOGETHER];
	struct slice names[COMPARED_TOGETHER] = {{0}};
	uint32_t points[COMPARED_TOGETHER];

	ASSERT(n <= COMPARED_TOGETHER);
	for (unsigned i = 0; i < n; i++) {
		names[i] = items[i].key;
		keys[i] = (struct store_key){.data = names[i].ptr, .len = (uint16_t)names[i].len};
	}
	store_prepare(r->store, keys, n);
	topology_points(in->session->worker->placement.topology, names, n, points);
	for (unsigned i = 0; i < n; i++)
		tombstone_prefetch(r->deleted, keys[i].hash);
	for (unsigned i = 0; i < n; i++) {
		uint64_t deleted = 0;
		enum verdict verdict = compare_listed(
		    in->session, in->initiator, &keys[i], points[i], &items[i], &deleted);

		if (verdict == VERDICT_WANT)
			wants_add(in, wants, items[i].key);
		else if ((verdict == VERDICT_DELETED || verdict == VERDICT_UNTRUSTED) &&
		    !replica_session_send_gone(
			in->session, items[i].key, deleted, gone_flags(in, &items[i], verdict)))
			in->failed = true;
		in->leaves |= verdict == VERDICT_LEAVE;
	}
}

/* Compares the next items, all of one frame. */
static void
compare_some(struct inbox *in, struct wants *wants)
{
	struct digest_item items[COMPARED_TOGETHER];
	struct slice rest;
	unsigned n = 0;

	if (in->left == 0) {
		uint32_t length;

		memcpy(&length, in->bytes + in->at, sizeof(length));
		in->at += sizeof(length);
		in->left = length;
	}
	ASSERT(in->at + in->left <= in->size);
	rest = slice_of(in->bytes + in->at, in->left);
	while (n < COMPARED_TOGETHER && rest.len > 0) {
		bool valid = listed_read(&rest, &items[n++]);

		ASSERT(valid); /* inbox_take has read them */
	}
	compare_items(in, items, n, wants);
	in->at += in->left - rest.len;
	in->left = rest.len;
	if (in->left == 0)
		wants_send(in, wants, WANT_LISTED);
}

bool
inbox_is_due(const struct inbox *in)
{
	return in->at < in->size;
}

void
inbox_compare(struct inbox *in, uint64_t until)
{
	const struct replicate_transport *transport = in->session->worker->replicate->transport;
	struct wants wants;

	wants.size = 0;
	while (
	    in->owed > 0 && replica_session_send_want(in->session, SLICE_LITERAL(""), WANT_LISTED))
		in->owed--;
	while (inbox_is_due(in)) {
		compare_some(in, &wants);
		if (until != UINT64_MAX && transport->clock() >= until)
			break;
	}
	if (wants.size > 0)
		wants_send(in, &wants, 0);
	if (in->at == in->size)
		in->at = in->size = 0;
}

bool
inbox_take(struct inbox *in, struct slice body)
{
	uint32_t length = (uint32_t)body.len;
	struct slice rest = body;
	struct digest_item item;

	while (rest.len > 0)
		if (!listed_read(&rest, &item))
			return false;
	if (body.len == 0)
		return true;
	if (in->size + sizeof(length) + body.len > INBOX_BYTES)
		inbox_compare(in, UINT64_MAX);
	ASSERT(in->size + sizeof(length) + body.len <= INBOX_BYTES);
	memcpy(in->bytes + in->size, &length, sizeof(length));
	memcpy(in->bytes + in->size + sizeof(length), body.ptr, body.len);
	in->size += sizeof(length) + body.len;
	return true;
}

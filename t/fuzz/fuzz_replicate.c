/* t/fuzz/fuzz_replicate.c: a peer that has the secret sends any frames of replication, on a link
 * that it has made and on one that this node has made.
 *
 *	frame:  [type 1][flags 1][id 8][length 2][body]      the two top bits of FLAGS choose link and epoch
 *
 * The store must stay sound, no memory may leak, and the frames that this node sends must
 * keep to their limits.
 */
#include <endian.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cluster/ring.h"
#include "server/replicate/notes.h"
#include "server/replicate/replicate.h"
#include "slab/store.h"
#include "slab/structure.h"
#include "t/replicate/points.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define NODES  3u
#define EPOCH  2u
#define HEAD   12u
#define MEMORY ((size_t)2 << 20)

static uint64_t now;
static uint64_t sent;

static void
take_note(
    void *context UNUSED, const struct store_key *key, uint64_t time UNUSED, bool is_touch UNUSED)
{
	ASSERT(key->len > 0 && key->len <= STORE_KEY_MAX);
}

static uint64_t
raise_clock(void *context UNUSED, uint64_t time UNUSED)
{
	return now;
}

static char *
frame_room(void *link, size_t body_max)
{
	static char room[FRAME_MAX];

	(void)link;
	ASSERT(body_max <= FRAME_BODY_MAX);
	return sent % 7 == 6 ? NULL : room;
}

static void
frame_end(void *link, enum frame_type type, uint8_t flags, uint64_t id, const char *end)
{
	(void)link;
	(void)flags;
	(void)id;
	(void)end;
	ASSERT(type >= FRAME_REPLICATE && type <= FRAME_COMPARED);
	sent++;
}

static size_t
unsent(const void *link)
{
	(void)link;
	return 0;
}

static uint64_t
clock_us(void)
{
	return now += 50;
}

static uint64_t
requests(void)
{
	return 0;
}

static unsigned
holders(const void *topology, uint32_t point, uint16_t *to, unsigned want)
{
	(void)topology;
	for (unsigned i = 0; i < want && i < 2; i++)
		to[i] = (uint16_t)((point + i) % NODES);
	return want < 2 ? want : 2;
}

/* Feeds the first frame of DATA. Returns its length; 0 at the end, or where
 * it broke the protocol. */
static size_t
feed(struct replica_session *const sessions[2], const uint8_t *data, size_t size)
{
	struct frame frame;
	uint16_t len;
	char *body;
	bool good;

	if (size < HEAD)
		return 0;
	memcpy(&frame.id, data + 2, sizeof(frame.id));
	memcpy(&len, data + 10, sizeof(len));
	frame.id = le64toh(frame.id);
	len = le16toh(len);
	if (size - HEAD < len)
		return 0;
	frame.type = (uint8_t)(FRAME_REPLICATE + data[0] % (FRAME_COMPARED - FRAME_REPLICATE + 1));
	frame.flags = data[1] & 0x3f;
	frame.epoch = EPOCH - (data[1] >> 6 & 1);
	body = malloc(len > 0 ? len : 1);
	ASSERT(body != NULL);
	memcpy(body, data + HEAD, len);
	frame.body = slice_of(body, len);
	good = replica_session_receive(sessions[data[1] >> 7], &frame);
	free(body);
	return good ? HEAD + len : 0;
}

static void
talk(struct replicate_worker *w, const uint8_t *data, size_t size)
{
	static char links[2];
	struct replica_session *sessions[2];
	size_t used;

	for (unsigned i = 0; i < 2; i++) {
		sessions[i] = replica_session_up(w, &links[i], 1, 22, 5, i == 0);
		ASSERT(sessions[i] != NULL);
	}
	for (unsigned n = 0; n < 200 && (used = feed(sessions, data, size)) > 0; n++) {
		data += used;
		size -= used;
		(void)replicate_turn_end(w);
		(void)replicate_tick(w);
	}
	for (unsigned i = 0; i < 2; i++)
		replica_session_down(sessions[i]);
}

static void
fill(struct store *st)
{
	for (char c = 'a'; c <= 'z'; c++) {
		struct store_key key = store_key(st, &c, 1);
		struct store_head head = {.size = 3};
		struct store_put how = {.mode = STORE_SET};
		struct store_pending pending;
		uint64_t version;

		if (store_offer(st, &pending, &key, &head, "old") == STORE_OK)
			(void)store_put(st, &key, &pending, &how, &version);
	}
}

/* Packed structures and trees, for the peer to edit and to ask for. */
static void
fill_structures(struct store *st)
{
	for (char c = 'A'; c <= 'L'; c++) {
		const struct store_key key = store_key(st, &c, 1);
		const struct slice none = SLICE_LITERAL("");
		struct structure *draft =
		    structure_draft_new(st, &key, none, STORE_LIST, c % 2 == 0);

		ASSERT(draft != NULL);
		structure_insert(draft, 0, none, none, SLICE_LITERAL("old"));
		(void)structure_draft_link(draft, NULL, NULL);
		structure_draft_free(&draft);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct replicate_transport transport = {.frame = frame_room,
	    .frame_end = frame_end,
	    .unsent = unsent,
	    .clock = clock_us,
	    .requests = requests};
	static const uint64_t ids[NODES] = {11, 22, 33};
	const struct store_options store_options = {
	    .memory_limit = MEMORY, .index_power = 8, .item_size_max = 1u << 20, .hash_seed = 1};
	struct replicate_options options = {.transport = &transport,
	    .backlog = 1 << 14,
	    .workers = 1,
	    .wall_clock = 1000000,
	    .seed = 7};
	const struct replicate_placement placement = {.topology = points_of(RING_NATIVE),
	    .holders = holders,
	    .epoch = EPOCH,
	    .kind = RING_NATIVE,
	    .count = NODES,
	    .copies = 1,
	    .ids = ids};
	struct replicate_worker *w;
	struct replicate *r;
	const char *error;
	static bool joined;

	if (!joined)
		store_thread_join();
	joined = true;
	now = 1000;
	sent = 0;
	ASSERT(store_new(&options.store, &store_options, &error) == 0);
	store_clock_set(options.store, 100);
	r = replicate_new(&options);
	ASSERT(r != NULL && notes_start(r, take_note, raise_clock, NULL));
	w = replicate_worker_new(r, 0);
	ASSERT(w != NULL);
	replicate_set_placement(w, &placement);
	replicate_worker_enter(w);
	fill(options.store);
	fill_structures(options.store);
	talk(w, data, size);
	replicate_worker_free(&w);
	store_check(options.store);
	store_free(&options.store);
	replicate_free(&r);
	return 0;
}

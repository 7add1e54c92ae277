/* t/fuzz/fuzz_changes.c: any bytes from a source or a follower. What is accepted can be used, and
 * means the same after it is written again. */
#include "server/region/record.h"
#include "server/region/stream/wire.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
use_ring(uint32_t kind, const struct ring_times *times)
{
	struct ring_times copy = {0};
	const uint32_t point = ring_hash_key(kind, SLICE_LITERAL("a{tag}"));

	ASSERT(ring_kind_name(kind)[0] != '\0' && ring_times_copy(&copy, times));
	ASSERT(ring_times_at(&copy, point) == ring_times_at(times, point));
	ring_times_fini(&copy);
}

static void
check_greeting(struct slice body)
{
	struct region_greeting g, again;
	struct region_member member;
	struct buffer first = {0}, second = {0};

	if (!region_greeting_read(body, &g))
		return;
	use_ring(g.kind, &g.ranges);
	for (struct slice members = g.members; members.len > 0;)
		ASSERT(region_member_take(&members, &member));
	for (const char *p = g.region; *p != '\0'; p++)
		ASSERT(*p >= ' ' && *p <= '~');
	region_greeting_write(&first, &g);
	ASSERT(region_greeting_read(buffer_bytes(&first), &again));
	region_greeting_write(&second, &again);
	ASSERT(again.node == g.node && slice_equal(buffer_bytes(&first), buffer_bytes(&second)));
	ring_times_fini(&g.ranges);
	ring_times_fini(&again.ranges);
	buffer_fini(&first);
	buffer_fini(&second);
}

static void
check_subscription(struct slice body)
{
	struct region_subscription s, again;
	struct buffer written = {0};

	if (!region_subscription_read(body, &s))
		return;
	use_ring(s.kind, &s.since);
	region_subscription_write(&written, &s);
	ASSERT(region_subscription_read(buffer_bytes(&written), &again));
	ASSERT(again.redelete == s.redelete && again.since.count == s.since.count);
	ring_times_fini(&s.since);
	ring_times_fini(&again.since);
	buffer_fini(&written);
}

static void
check_records(const struct region_message *m)
{
	static ZSTD_CCtx *packer;
	static ZSTD_DCtx *unpacker;
	struct buffer records = {0}, written = {0}, space = {0}, again = {0};
	struct region_message copy = {.type = MESSAGE_RECORDS};
	struct region_record record;
	uint64_t latest, latest_again;

	if (packer == NULL)
		ASSERT(
		    (packer = ZSTD_createCCtx()) != NULL && (unpacker = ZSTD_createDCtx()) != NULL);
	if (region_records_unpack(m, unpacker, &records, &latest)) {
		for (struct slice rest = buffer_bytes(&records); rest.len > 0;) {
			ASSERT(region_record_read(&rest, &record) && record.stamp.time <= latest);
			region_record_write(&written, &record);
		}
		copy.body = buffer_bytes(&written);
		(void)region_records_pack(&copy, packer, &space);
		ASSERT(region_records_unpack(&copy, unpacker, &again, &latest_again));
		ASSERT(latest_again == latest &&
		    slice_equal(buffer_bytes(&again), buffer_bytes(&written)));
	}
	ASSERT(records.len <= MESSAGE_RECORDS_MAX);
	buffer_fini(&records);
	buffer_fini(&written);
	buffer_fini(&space);
	buffer_fini(&again);
}

static void
check_stream(struct slice input, bool is_from_source)
{
	struct region_message m, part;
	char head[MESSAGE_HEAD];

	for (const char *begin = input.ptr;
	     region_message_take(&input, is_from_source, &m) == MESSAGE_TAKEN; begin = input.ptr) {
		struct slice cut = slice_of(begin, (size_t)(input.ptr - begin) - 1);

		region_message_head(head, &m);
		ASSERT(memcmp(head, begin, sizeof(head)) == 0);
		ASSERT(region_message_take(&cut, is_from_source, &part) == MESSAGE_INCOMPLETE);
		if (m.type == MESSAGE_GREETING)
			check_greeting(m.body);
		else if (m.type == MESSAGE_SUBSCRIBE)
			check_subscription(m.body);
		else if (m.type == MESSAGE_RECORDS)
			check_records(&m);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	check_stream(slice_of((const char *)data, size), true);
	check_stream(slice_of((const char *)data, size), false);
	return 0;
}

/* t/cluster/test_md5_lanes.c: keys that are placed together get the points that they get alone. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/key_name.h"
#include "cluster/key_encode.h"
#include "cluster/md5_lanes.h"
#include "cluster/ring_impl.h"
#include "t/lib/random.h"

#define LONGEST 300u
#define BATCH   40u

static struct random_state chance = {1};

/* The text has an allocation of its own, so that the sanitizer sees any read beyond it. */
static char *
random_text(size_t len)
{
	char *text = malloc(len > 0 ? len : 1);

	for (size_t i = 0; text != NULL && i < len; i++)
		text[i] = (char)(random_below(&chance, 20) == 0 ? (uint64_t) "{}"[i % 2]
								: random_next(&chance));
	return text;
}

static unsigned
wrong_digests(unsigned n, size_t last_len)
{
	uint32_t words[MD5_LANES], portable[MD5_LANES];
	struct slice texts[MD5_LANES];
	unsigned wrong = 0;

	for (unsigned i = 0; i < n; i++) {
		const size_t len = i == n - 1 ? last_len : random_below(&chance, LONGEST);

		texts[i] = slice_of(random_text(len), len);
	}
	md5_lanes(texts, n, words);
	md5_lanes_portable(texts, n, portable);
	for (unsigned i = 0; i < n; i++) {
		wrong += words[i] != ring_hash(RING_HASH_MD5, texts[i]) || portable[i] != words[i];
		free((void *)(uintptr_t)texts[i].ptr);
	}
	return wrong;
}

Test(md5_lanes, agrees_with_openssl_for_each_length_in_each_lane)
{
	for (unsigned n = 1; n <= MD5_LANES; n++)
		for (size_t len = 0; len <= LONGEST; len++)
			cr_assert_eq(wrong_digests(n, len), 0, "%u texts, %zu bytes", n, len);
}

static unsigned
wrong_points(unsigned kind, unsigned n)
{
	char rooms[BATCH][KEY_NAME_MAX], *texts[BATCH];
	struct slice names[BATCH] = {{0}};
	uint32_t points[BATCH];
	unsigned wrong = 0;

	for (unsigned i = 0; i < n; i++) {
		const size_t len = random_below(&chance, i % 2 ? LONGEST : 30);

		texts[i] = random_text(len);
		names[i] = key_encode(
		    rooms[i], (unsigned)random_below(&chance, 3), slice_of(texts[i], len));
	}
	ring_hash_keys((enum ring_kind)kind, names, n, points);
	for (unsigned i = 0; i < n; i++) {
		wrong += points[i] != ring_hash_key((enum ring_kind)kind, names[i]);
		free(texts[i]);
	}
	return wrong;
}

Test(md5_lanes, changes_no_placement)
{
	const unsigned options[] = {0, RING_HASH_TAGS, RING_GROUPED << 2};

	for (unsigned kind = 0; kind < RING_KINDS; kind++)
		for (unsigned i = 0; i < 3 * 10 * BATCH; i++)
			cr_assert_eq(
			    wrong_points(kind | options[i % 3], i % BATCH), 0, "kind %u", kind);
}

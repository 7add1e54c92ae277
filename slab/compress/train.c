/* slab/compress/train.c: see train.h.
 *
 * COVER (Liao et al., WWW 2016): count in how many values each gram of 8 bytes occurs. Divide the
 * sample into parts, take the segment with the most frequent grams from each, and count those grams
 * no further. zstd then adds its entropy tables.
 *
 * zstd's stable trainer does the same several times over, with 10 MB from malloc that the process
 * would keep. A small cache is full before it has finished.
 */
#include "slab/compress/train.h"

#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <zdict.h>

#include "base/assert.h"

#define VALUE_MAX      8192u
#define VALUES_MAX     16384u
#define TEST_PART      8u /* one value in this many is kept out */
#define TEST_MAX       (128u << 10)
#define CONTENT_MAX    (112u << 10)
#define CONTENT_PART   8u /* of the sample, at most */
#define TABLES_MAX     1024u
#define TABLES_SAMPLE  (256u << 10) /* bytes from which zstd derives them */
#define GRAM           8u
#define GRAM_HASH_BITS 18u
#define SEGMENT        256u

struct gram {
	uint16_t count;
	uint16_t mark; /* first the last value that had it, then its occurrences in the window */
};

struct trainer {
	size_t size, test_size;
	unsigned count, offered;
	size_t sizes[VALUES_MAX];
	struct gram grams[1u << GRAM_HASH_BITS];
	char values[TRAIN_SAMPLE_MAX + GRAM];
	char tests[TEST_MAX]; /* each value follows its size_t length */
	char content[CONTENT_MAX];
	char dictionary[CONTENT_MAX + TABLES_MAX];
};

struct trainer *
trainer_new(void)
{
	void *t = mmap(NULL, sizeof(struct trainer), PROT_READ | PROT_WRITE,
	    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	return t == MAP_FAILED ? NULL : t;
}

void
trainer_free(struct trainer **t)
{
	if (*t != NULL)
		(void)munmap(*t, sizeof(**t));
	*t = NULL;
}

bool
trainer_add(struct trainer *t, struct slice value)
{
	const size_t n = value.len < VALUE_MAX ? value.len : VALUE_MAX;

	if (t->count == VALUES_MAX || t->size + n > TRAIN_SAMPLE_MAX)
		return false;
	if (t->offered++ % TEST_PART == 0 && t->test_size + sizeof(n) + n <= TEST_MAX) {
		memcpy(t->tests + t->test_size, &n, sizeof(n));
		memcpy(t->tests + t->test_size + sizeof(n), value.ptr, n);
		t->test_size += sizeof(n) + n;
		return true;
	}
	memcpy(t->values + t->size, value.ptr, n);
	t->sizes[t->count++] = n;
	t->size += n;
	return true;
}

size_t
trainer_size(const struct trainer *t)
{
	return t->size + t->test_size;
}

bool
trainer_next_test(const struct trainer *t, size_t *at, struct slice *value)
{
	size_t n;

	ASSERT(*at <= t->test_size);
	if (*at == t->test_size)
		return false;
	memcpy(&n, t->tests + *at, sizeof(n));
	*value = slice_of(t->tests + *at + sizeof(n), n);
	*at += sizeof(n) + n;
	return true;
}

static inline struct gram *
gram_at(struct trainer *t, size_t at)
{
	uint64_t bytes;

	memcpy(&bytes, t->values + at, GRAM);
	return &t->grams[bytes * 0x9e3779b97f4a7c15u >> (64 - GRAM_HASH_BITS)];
}

/* The first value with a gram does not count: what is unique is of no use in a dictionary. */
static void
count_grams(struct trainer *t)
{
	size_t begin = 0;

	for (unsigned i = 0; i < t->count; begin += t->sizes[i++]) {
		for (size_t at = begin; at + GRAM <= begin + t->sizes[i]; at++) {
			struct gram *g = gram_at(t, at);

			g->count = (uint16_t)(g->count + ((g->mark != 0) & (g->mark != i + 1)));
			g->mark = (uint16_t)(i + 1);
		}
	}
	for (size_t i = 0; i < 1u << GRAM_HASH_BITS; i++)
		t->grams[i].mark = 0;
}

/* The start of the segment between BEGIN and END whose distinct grams have the highest counts. */
static size_t
best_segment(struct trainer *t, size_t begin, size_t end)
{
	const size_t width = SEGMENT - GRAM;
	uint32_t score = 0, best = 0;
	size_t found = begin, at;

	ASSERT(begin + SEGMENT <= end && end <= t->size);
	for (at = begin; at + GRAM <= end; at++) {
		struct gram *g = gram_at(t, at);

		score += (uint32_t)(g->mark++ == 0) * g->count;
		if (at < begin + width)
			continue;
		if (score > best) {
			best = score;
			found = at - width;
		}
		g = gram_at(t, at - width);
		score -= (uint32_t)(--g->mark == 0) * g->count;
	}
	for (size_t rest = at - width; rest < at; rest++)
		gram_at(t, rest)->mark = 0;
	return found;
}

/* Fills the content from its end, where references are cheapest. */
static struct slice
choose_content(struct trainer *t)
{
	const size_t most = t->size / CONTENT_PART;
	const size_t parts = (most < CONTENT_MAX ? most : CONTENT_MAX) / SEGMENT;
	size_t start = CONTENT_MAX;

	for (size_t i = 0; i < parts; i++) {
		const size_t begin = t->size / parts * i;
		const size_t found = best_segment(t, begin, begin + t->size / parts);
		uint32_t score = 0;

		for (size_t at = found; at + GRAM <= found + SEGMENT; at++) {
			score += gram_at(t, at)->count;
			gram_at(t, at)->count = 0;
		}
		if (score == 0)
			continue;
		start -= SEGMENT;
		memcpy(t->content + start, t->values + found, SEGMENT);
	}
	return slice_of(t->content + start, CONTENT_MAX - start);
}

struct slice
trainer_run(struct trainer *t)
{
	struct slice content;
	unsigned count = 0;
	size_t size;

	count_grams(t);
	content = choose_content(t);
	for (size = 0; count < t->count && size < TABLES_SAMPLE; count++)
		size += t->sizes[count];
	size =
	    ZDICT_finalizeDictionary(t->dictionary, sizeof(t->dictionary), content.ptr, content.len,
		t->values, t->sizes, count, (ZDICT_params_t){.compressionLevel = TRAIN_LEVEL});
	return slice_of(t->dictionary, ZDICT_isError(size) ? 0 : size);
}

/* slab/compress/train.c: see train.h.
 *
 * The values come in random order. The last ones are the dictionary's content, and zstd derives the
 * entropy tables from the first ones. README.md says why ZDICT_trainFromBuffer is not used.
 */
#include "slab/compress/train.h"

#include <string.h>
#include <sys/mman.h>
#include <zdict.h>

#include "base/assert.h"

#define VALUE_MAX     8192u
#define VALUES_MAX    16384u
#define TEST_PART     8u /* one value in this many is kept out */
#define TEST_MAX      (128u << 10)
#define CONTENT_MAX   (124u << 10) /* README.md has the reason */
#define CONTENT_PART  4u           /* of the sample, at most */
#define TABLES_MAX    1024u
#define TABLES_SAMPLE (256u << 10) /* bytes from which zstd derives them */

struct trainer {
	size_t size, test_size;
	unsigned count, offered;
	size_t sizes[VALUES_MAX];
	char values[TRAIN_SAMPLE_MAX];
	char tests[TEST_MAX]; /* each value follows its size_t length */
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

struct slice
trainer_run(struct trainer *t)
{
	const size_t part = t->size / CONTENT_PART, len = part < CONTENT_MAX ? part : CONTENT_MAX;
	const size_t start = t->size - len;
	unsigned count = 0;
	size_t size = 0;

	while (size < start && size < TABLES_SAMPLE)
		size += t->sizes[count++];
	ASSERT(count <= t->count);
	size = ZDICT_finalizeDictionary(t->dictionary, sizeof(t->dictionary), t->values + start,
	    len, t->values, t->sizes, count, (ZDICT_params_t){.compressionLevel = TRAIN_LEVEL});
	return slice_of(t->dictionary, ZDICT_isError(size) ? 0 : size);
}

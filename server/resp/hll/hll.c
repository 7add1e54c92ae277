/* server/resp/hll/hll.c: see hll.h. */
#include "server/resp/hll/hll.h"

#include <endian.h>
#include <math.h>
#include <string.h>

#include "base/assert.h"
#include "base/progress.h"
#include "server/resp/hll/hll_loops.h"

#define MAGIC       "HYLL"
#define ENCODING_AT 4u
#define INDEX_BITS  14u
#define RANK_BITS   (64u - INDEX_BITS)

#define SPARSE_SIZE_MAX 3000u /* the default of Redis' hll-sparse-max-bytes */
#define SPARSE_RANK_MAX 32u
#define SHORT_ZEROS_MAX 64u
#define RANKED_RUN_MAX  4u

/* Each element costs a sparse value a scan. A command with very many goes on with a dense one. */
#define SCANNED_MAX ((size_t)16 << 20)

enum hll_encoding
hll_encoding_of(const void *head, size_t size)
{
	const unsigned char *bytes = head;

	if (size < HLL_HEAD || memcmp(bytes, MAGIC, ENCODING_AT) != 0)
		return HLL_FOREIGN;
	if (bytes[ENCODING_AT] == HLL_DENSE && size == HLL_DENSE_SIZE)
		return HLL_DENSE;
	return bytes[ENCODING_AT] == HLL_SPARSE ? HLL_SPARSE : HLL_FOREIGN;
}

/* Austin Appleby's MurmurHash64A, with Redis' seed. */
static uint64_t
murmur2(struct slice text)
{
	const uint64_t m = UINT64_C(0xc6a4a7935bd1e995);
	uint64_t h = UINT64_C(0xadc83b19) ^ text.len * m, word;

	for (; text.len >= sizeof(word); slice_advance(&text, sizeof(word))) {
		memcpy(&word, text.ptr, sizeof(word));
		word = le64toh(word) * m;
		h = (h ^ (word ^ word >> 47) * m) * m;
	}
	if (text.len > 0) {
		word = 0;
		memcpy(&word, text.ptr, text.len);
		h = (h ^ le64toh(word)) * m;
	}
	h = (h ^ h >> 47) * m;
	return h ^ h >> 47;
}

struct hll_mark
hll_mark_of(struct slice element)
{
	const uint64_t hash = murmur2(element);

	progress_add(element.len + 64);
	return (struct hll_mark){(uint16_t)(hash % HLL_REGISTERS),
	    (uint8_t)(1 + __builtin_ctzll(hash >> INDEX_BITS | UINT64_C(1) << RANK_BITS))};
}

/* ---------------------------------------------------------------- runs */

struct run {
	unsigned rank, length;
	unsigned size; /* in bytes; 0 = there is no whole run */
};

static inline struct run
run_at(const unsigned char *p, const unsigned char *end)
{
	if (p == end)
		return (struct run){0};
	if (*p & 0x80)
		return (struct run){(*p >> 2 & 31u) + 1, (*p & 3u) + 1, 1};
	if (!(*p & 0x40))
		return (struct run){0, *p + 1u, 1};
	return p + 1 == end ? (struct run){0} : (struct run){0, ((*p & 63u) << 8 | p[1]) + 1, 2};
}

/* Writes nothing for a LENGTH of 0. Returns the end. */
static unsigned char *
write_run(unsigned char *p, unsigned rank, unsigned length)
{
	if (length == 0)
		return p;
	if (rank > 0)
		*p++ = (unsigned char)(0x80 | (rank - 1) << 2 | (length - 1));
	else if (length > SHORT_ZEROS_MAX)
		*p++ = (unsigned char)(0x40 | (length - 1) >> 8);
	if (rank == 0)
		*p++ = (unsigned char)(length - 1);
	return p;
}

/* ---------------------------------------------------------------- counting */

static inline void
raise_register(uint8_t *reg, unsigned rank)
{
	*reg = *reg > rank ? *reg : (uint8_t)rank;
}

bool
hll_unite(uint8_t registers[HLL_REGISTERS], struct slice value)
{
	const unsigned char *p = (const unsigned char *)value.ptr, *end = p + value.len;
	const enum hll_encoding encoding = hll_encoding_of(p, value.len);
	unsigned index = 0;

	ASSERT(encoding != HLL_FOREIGN);
	progress_add(encoding == HLL_DENSE ? value.len : 8 * value.len);
	p += HLL_HEAD;
	if (encoding == HLL_DENSE) {
		hll_loops()->unite(registers, p);
		return true;
	}
	for (struct run run; p < end; p += run.size, index += run.length) {
		run = run_at(p, end);
		if (run.size == 0 || run.length > HLL_REGISTERS - index)
			return false;
		for (unsigned i = 0; run.rank > 0 && i < run.length; i++)
			raise_register(&registers[index + i], run.rank);
	}
	return index == HLL_REGISTERS;
}

/* The paper's corrections for empty and for saturated registers. X is in [0, 1]. Each sum ends when
 * its terms no longer change it. */
static double
sigma(double x)
{
	double sum = x, before, weight = 1;

	if (x >= 1)
		return (double)INFINITY;
	do {
		before = sum;
		x *= x;
		sum += x * weight;
		weight *= 2;
	} while (sum > before);
	return sum;
}

static double
tau(double x)
{
	double sum = 1 - x, before, weight = 1;

	if (x <= 0 || x >= 1)
		return 0;
	do {
		before = sum;
		x = sqrt(x);
		weight /= 2;
		sum -= (1 - x) * (1 - x) * weight;
	} while (sum < before);
	return sum / 3;
}

int64_t
hll_estimate(const uint8_t registers[HLL_REGISTERS])
{
	const double m = HLL_REGISTERS;
	unsigned with_rank[HLL_RANK_MAX + 1] = {0};
	double z;

	progress_add(HLL_REGISTERS);
	hll_loops()->tally(registers, with_rank);
	z = m * tau(1 - with_rank[RANK_BITS + 1] / m);
	for (unsigned rank = RANK_BITS; rank > 0; rank--)
		z = (z + with_rank[rank]) / 2;
	z += m * sigma(with_rank[0] / m);
	return z > 0 ? llround(0.5 / M_LN2 * m * m / z) : INT64_MIN; /* as Redis on x86-64 */
}

/* ---------------------------------------------------------------- changing */

struct hll_span
hll_dense_span(unsigned index)
{
	return (struct hll_span){HLL_HEAD + index * 6 / 8, index * 6 % 8 > 2 ? 2 : 1};
}

bool
hll_dense_raise(unsigned char *bytes, struct hll_mark mark)
{
	const unsigned shift = mark.index * 6u % 8;
	const bool is_split = hll_dense_span(mark.index).len == 2;
	unsigned bits = bytes[0] | (is_split ? (unsigned)bytes[1] << 8 : 0);

	if ((bits >> shift & HLL_RANK_MAX) >= mark.rank)
		return false;
	bits = (bits & ~(HLL_RANK_MAX << shift)) | (unsigned)mark.rank << shift;
	bytes[0] = (unsigned char)bits;
	if (is_split)
		bytes[1] = (unsigned char)(bits >> 8);
	return true;
}

static bool
raise_dense(struct hll *h, struct hll_mark mark)
{
	return hll_dense_raise(h->bytes + hll_dense_span(mark.index).at, mark);
}

void
hll_init(struct hll *h)
{
	static const unsigned char head[HLL_HEAD] = {'H', 'Y', 'L', 'L', HLL_SPARSE};

	memcpy(h->bytes, head, HLL_HEAD);
	h->size = (size_t)(write_run(h->bytes + HLL_HEAD, 0, HLL_REGISTERS) - h->bytes);
	h->scan = (struct hll_scan){0};
}

bool
hll_make_dense(struct hll *h)
{
	uint8_t registers[HLL_REGISTERS];

	if (h->bytes[ENCODING_AT] == HLL_DENSE)
		return true;
	memset(registers, 0, sizeof(registers));
	if (!hll_unite(registers, slice_of((const char *)h->bytes, h->size)))
		return false;
	h->bytes[ENCODING_AT] = HLL_DENSE;
	h->size = HLL_DENSE_SIZE;
	memset(h->bytes + HLL_HEAD, 0, HLL_DENSE_SIZE - HLL_HEAD);
	hll_loops()->raise(h->bytes + HLL_HEAD, registers);
	return true;
}

bool
hll_merge_dense(struct hll *h, const uint8_t ranks[HLL_REGISTERS])
{
	if (!hll_make_dense(h))
		return false;
	progress_add(HLL_DENSE_SIZE);
	hll_loops()->raise(h->bytes + HLL_HEAD, ranks);
	return true;
}

/* Replaces OLD bytes at P by the NEW ones at BYTES. */
static void
splice(struct hll *h, unsigned char *p, size_t old, const unsigned char *bytes, size_t new)
{
	ASSERT(h->size - old + new <= sizeof(h->bytes));
	memmove(p + new, p + old, (size_t)(h->bytes + h->size - (p + old)));
	memcpy(p, bytes, new);
	h->size = h->size - old + new;
}

/* Joins neighbours of the same rank from P on. It looks as far as Redis, to get the same bytes. */
static void
join_runs(struct hll *h, unsigned char *p)
{
	for (unsigned step = 0; step < 5; step++) {
		const struct run run = run_at(p, h->bytes + h->size);
		const struct run next = run_at(p + run.size, h->bytes + h->size);
		unsigned char joined[2];

		if (run.rank > 0 && run.rank == next.rank &&
		    run.length + next.length <= RANKED_RUN_MAX) {
			(void)write_run(joined, run.rank, run.length + next.length);
			splice(h, p, 2, joined, 1);
		} else {
			p += run.size;
		}
	}
}

/* Returns the run with the register INDEX, and sets *BEFORE to its registers before that one. Leaves
 * h->scan at the previous run, which a change does not move. So ascending indexes take one pass. */
static unsigned char *
find_run(struct hll *h, unsigned index, unsigned *before)
{
	unsigned char *const first = h->bytes + HLL_HEAD, *const end = h->bytes + h->size;
	unsigned at = h->scan.at, passed = h->scan.index;
	unsigned char *start, *p;
	struct run run;

	if (index < passed + run_at(first + at, end).length)
		at = passed = 0;
	p = start = first + at;
	*before = index - passed;
	while ((run = run_at(p, end)).size > 0 && run.length <= *before) {
		at = (unsigned)(p - first);
		passed = index - *before;
		*before -= run.length;
		p += run.size;
	}
	h->scan = (struct hll_scan){h->scan.bytes + (size_t)(p - h->bytes), at, passed};
	progress_add(8 * (size_t)(p - start));
	return p;
}

/* False if H has to be dense for this. */
static bool
raise_sparse(struct hll *h, struct hll_mark mark, enum hll_result *result)
{
	unsigned before;
	unsigned char *p = find_run(h, mark.index, &before), runs[5], *end;
	const struct run run = run_at(p, h->bytes + h->size);
	size_t size;

	*result = run.size == 0 ? HLL_CORRUPT : HLL_UNCHANGED;
	if (run.size == 0 || run.rank >= mark.rank)
		return true;
	end = write_run(write_run(runs, run.rank, before), mark.rank, 1);
	size = (size_t)(write_run(end, run.rank, run.length - before - 1) - runs);
	if (size > run.size && h->size + size - run.size > SPARSE_SIZE_MAX)
		return false;
	splice(h, p, run.size, runs, size);
	join_runs(h, h->bytes + HLL_HEAD + h->scan.at);
	*result = HLL_RAISED;
	return true;
}

enum hll_result
hll_raise(struct hll *h, struct hll_mark mark)
{
	enum hll_result result;

	ASSERT(mark.index < HLL_REGISTERS && mark.rank <= HLL_RANK_MAX);
	if (h->bytes[ENCODING_AT] == HLL_SPARSE) {
		if (mark.rank <= SPARSE_RANK_MAX && h->scan.bytes < SCANNED_MAX &&
		    raise_sparse(h, mark, &result))
			return result;
		if (!hll_make_dense(h))
			return HLL_CORRUPT;
	}
	return raise_dense(h, mark) ? HLL_RAISED : HLL_UNCHANGED;
}

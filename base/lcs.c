/* base/lcs.c: see lcs.h.
 *
 * Row i belongs to the first i bytes of A. Its bit j is clear if byte j of B makes the common
 * subsequence longer than the first j bytes of B do.
 */
#include "base/lcs.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* A row has at least one word, so a long A and a very short B can exceed this with few cells. */
#define WORDS_MAX (LCS_CELLS_MAX / 32)

/* For each byte value, the positions at which B has it. */
struct masks {
	uint64_t *bits;
	uint16_t row[UCHAR_MAX + 1]; /* 0 for all values that A does not have */
};

static bool
masks_init(struct masks *masks, const struct lcs *lcs)
{
	uint16_t rows = 1;

	memset(masks->row, 0, sizeof(masks->row));
	for (size_t i = 0; i < lcs->a.len; i++)
		if (masks->row[(unsigned char)lcs->a.ptr[i]] == 0)
			masks->row[(unsigned char)lcs->a.ptr[i]] = rows++;
	masks->bits = calloc(rows * lcs->words, sizeof(uint64_t));
	if (masks->bits == NULL)
		return false;
	for (size_t j = 0; j < lcs->b.len; j++) {
		uint64_t *mask =
		    masks->bits + masks->row[(unsigned char)lcs->b.ptr[j]] * lcs->words;

		mask[j / 64] |= UINT64_C(1) << (j % 64);
	}
	return true;
}

static void
fill_row(uint64_t *row, const uint64_t *above, const uint64_t *mask, size_t words)
{
	bool carry = false;

	for (size_t w = 0; w < words; w++) {
		uint64_t sum;
		const bool over = __builtin_add_overflow(above[w], above[w] & mask[w], &sum);

		carry = __builtin_add_overflow(sum, (uint64_t)carry, &sum) || over;
		row[w] = sum | (above[w] & ~mask[w]);
	}
}

static void
fill_table(struct lcs *lcs, const struct masks *masks)
{
	const size_t words = lcs->words;
	uint64_t *row = lcs->rows;

	memset(row, 0xff, words * sizeof(uint64_t));
	for (size_t i = 0; i < lcs->a.len; i++, row += words)
		fill_row(row + words, row,
		    masks->bits + masks->row[(unsigned char)lcs->a.ptr[i]] * words, words);
	for (size_t w = 0; w < words; w++)
		lcs->length += (size_t)__builtin_popcountll(~row[w]);
}

enum lcs_result
lcs_init(struct lcs *lcs, struct slice a, struct slice b)
{
	struct masks masks;

	*lcs = (struct lcs){.a = a, .b = b, .words = (b.len + 63) / 64};
	if (a.len == 0 || b.len == 0)
		return LCS_OK;
	if (a.len + 1 > LCS_CELLS_MAX / (b.len + 1) || a.len + 1 > WORDS_MAX / lcs->words)
		return LCS_TOO_LARGE;
	lcs->rows = malloc((a.len + 1) * lcs->words * sizeof(uint64_t));
	if (lcs->rows == NULL || !masks_init(&masks, lcs))
		return LCS_NO_MEMORY;
	fill_table(lcs, &masks);
	free(masks.bits);
	return LCS_OK;
}

void
lcs_fini(struct lcs *lcs)
{
	free(lcs->rows);
	lcs->rows = NULL;
}

struct lcs_run
lcs_end(const struct lcs *lcs)
{
	return (struct lcs_run){.a = lcs->a.len, .b = lcs->b.len};
}

/* Whether the subsequence of the first I bytes of A and J bytes of B needs the last of these J. */
static bool
needs_last_of_b(const struct lcs *lcs, size_t i, size_t j)
{
	return !(lcs->rows[i * lcs->words + (j - 1) / 64] >> ((j - 1) % 64) & 1);
}

bool
lcs_previous(const struct lcs *lcs, struct lcs_run *run)
{
	size_t i = run->a, j = run->b, len = 0;

	while (i > 0 && j > 0 && lcs->a.ptr[i - 1] != lcs->b.ptr[j - 1])
		if (needs_last_of_b(lcs, i, j))
			i--;
		else
			j--;
	for (; i > 0 && j > 0 && lcs->a.ptr[i - 1] == lcs->b.ptr[j - 1]; i--, j--)
		len++;
	*run = (struct lcs_run){.a = i, .b = j, .len = len};
	return len > 0;
}

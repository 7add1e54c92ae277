/* t/base/test_lcs.c: the bit-parallel table against the textbook's. */
#include <criterion/criterion.h>

#include "base/lcs.h"
#include "t/lib/random.h"

#define LEN_MAX 200

static unsigned table[LEN_MAX + 1][LEN_MAX + 1];

static void
fill_textbook_table(struct slice a, struct slice b)
{
	for (size_t i = 1; i <= a.len; i++)
		for (size_t j = 1; j <= b.len; j++)
			if (a.ptr[i - 1] == b.ptr[j - 1])
				table[i][j] = table[i - 1][j - 1] + 1;
			else if (table[i - 1][j] > table[i][j - 1])
				table[i][j] = table[i - 1][j];
			else
				table[i][j] = table[i][j - 1];
}

static struct slice
random_text(struct random_state *r, char *text, uint64_t letters)
{
	const size_t len = random_below(r, LEN_MAX + 1);

	for (size_t i = 0; i < len; i++)
		text[i] = (char)(255 - random_below(r, letters));
	return slice_of(text, len);
}

/* The runs are common to A and B, in order, and add up to the length. */
static void
check_runs(const struct lcs *lcs, struct slice a, struct slice b)
{
	struct lcs_run run = lcs_end(lcs), later = run;
	size_t sum = 0;

	for (; lcs_previous(lcs, &run); later = run) {
		cr_assert(run.a + run.len <= later.a && run.b + run.len <= later.b);
		cr_assert(memcmp(a.ptr + run.a, b.ptr + run.b, run.len) == 0);
		sum += run.len;
	}
	cr_assert_eq(sum, lcs->length);
}

Test(lcs, agrees_with_the_textbook)
{
	char a_text[LEN_MAX], b_text[LEN_MAX];
	struct random_state r;
	struct lcs lcs;

	random_init(&r);
	for (unsigned round = 0; round < 300; round++) {
		const uint64_t letters = UINT64_C(1) << (round % 9);
		const struct slice a = random_text(&r, a_text, letters);
		const struct slice b = random_text(&r, b_text, letters);

		fill_textbook_table(a, b);
		cr_assert_eq(lcs_init(&lcs, a, b), LCS_OK);
		cr_assert_eq(lcs.length, table[a.len][b.len]);
		check_runs(&lcs, a, b);
		lcs_fini(&lcs);
	}
}

Test(lcs, refuses_large_tables)
{
	static char zeros[5 << 20];
	static const struct {
		size_t a, b;
		enum lcs_result result;
	} cases[] = {
	    {8191, 16383, LCS_OK},
	    {8192, 16383, LCS_TOO_LARGE},
	    {sizeof(zeros), 1, LCS_TOO_LARGE},
	    {sizeof(zeros), 0, LCS_OK},
	};
	struct lcs lcs;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		cr_expect_eq(
		    lcs_init(&lcs, slice_of(zeros, cases[i].a), slice_of(zeros, cases[i].b)),
		    cases[i].result, "case %zu", i);
		lcs_fini(&lcs);
	}
}

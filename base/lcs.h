/* base/lcs.h: the longest common subsequence of two strings.
 *
 * The table of the textbook algorithm is kept as one bit per cell, and 64 cells are computed at a
 * time (Heikki Hyyrö, "Bit-parallel LCS-length computation revisited", 2004). Any thread.
 */
#ifndef BASE_LCS_H
#define BASE_LCS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* The largest table: (a.len + 1) * (b.len + 1). It takes 16 MiB. */
#define LCS_CELLS_MAX (UINT64_C(1) << 27)

struct lcs {
	size_t length; /* of the subsequence */

	/* The module's own. */
	struct slice a, b;
	uint64_t *rows;
	size_t words; /* in a row */
};

/* LEN bytes of the subsequence that are adjacent in both strings, at the offsets A and B. */
struct lcs_run {
	size_t a, b, len;
};

enum lcs_result { LCS_OK, LCS_TOO_LARGE, LCS_NO_MEMORY };

/* Compares A and B, which must stay valid until lcs_fini. Call that whatever the result is. */
enum lcs_result lcs_init(struct lcs *lcs, struct slice a, struct slice b);
void lcs_fini(struct lcs *lcs);

/* lcs_previous moves RUN to the run before it, and returns false if there is none. lcs_end is the
 * position after the last run. Of several subsequences, this is the one that Redis reports. */
struct lcs_run lcs_end(const struct lcs *lcs);
bool lcs_previous(const struct lcs *lcs, struct lcs_run *run);

#endif

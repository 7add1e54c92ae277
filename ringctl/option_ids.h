/* ringctl/option_ids.h: the numbers that stand for options without a letter. */
#ifndef RINGCTL_OPTION_IDS_H
#define RINGCTL_OPTION_IDS_H

enum option_id {
	OPTION_LAST_LETTER = 127,
#define OPTION(...)
#define LONG_OPTION(symbol, ...) OPTION_##symbol,
#include "ringctl/tbl/options.h"
#undef OPTION
	OPTION_LETTERS /* every letter and every number is below this one */
};

#endif

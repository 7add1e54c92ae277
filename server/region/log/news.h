/* server/region/log/news.h: the body of the frame NEWS_LOG_START. handover.c explains the fields.
 *
 *	[start 8][late 8] and for each shared pool [signature 8][start 8]       little endian
 */
#ifndef SERVER_REGION_LOG_NEWS_H
#define SERVER_REGION_LOG_NEWS_H

#include "base/buffer.h"
#include "slab/quota.h"

struct log_news {
	uint64_t start, late;
	unsigned pools;
	uint64_t signatures[QUOTA_SLOTS], pool_starts[QUOTA_SLOTS];
};

/* False if BODY is malformed. */
static inline bool
log_news_read(struct slice body, struct log_news *news)
{
	*news = (struct log_news){0};
	if (!slice_take_u64(&body, &news->start) || !slice_take_u64(&body, &news->late))
		return false;
	for (; body.len > 0; news->pools++)
		if (news->pools == QUOTA_SLOTS ||
		    !slice_take_u64(&body, &news->signatures[news->pools]) ||
		    !slice_take_u64(&body, &news->pool_starts[news->pools]))
			return false;
	return true;
}

#endif

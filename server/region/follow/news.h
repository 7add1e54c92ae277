/* server/region/follow/news.h: the bodies of the frames NEWS_CHECKPOINT and NEWS_FLUSHED.
 *
 *	 +----------+------+----------+--------+-------+--------+-----+
 *	 | length 4 | pool | length 4 | source | end 8 | time 8 | ... |
 *	 +----------+------+----------+--------+-------+--------+-----+
 *
 * Little endian. The pairs are the steps of a struct ring_times. NEWS_FLUSHED has one step, with the
 * time of the flush. All functions are pure.
 */
#ifndef SERVER_REGION_FOLLOW_NEWS_H
#define SERVER_REGION_FOLLOW_NEWS_H

#include "base/buffer.h"
#include "server/region/ring_times.h"

#define FOLLOW_NEWS_STEPS 4096u /* in one frame */

struct follow_news {
	struct slice pool, source;
	struct ring_times times;
};

/* Appends a body with up to FOLLOW_NEWS_STEPS steps of NEWS, from the step FIRST on. */
void follow_news_write(struct buffer *to, const struct follow_news *news, size_t first);

/* The names point into BODY, and the caller frees the times. False, with nothing to free, if BODY is
 * malformed or memory is out. */
bool follow_news_read(struct slice body, struct follow_news *news);

#endif

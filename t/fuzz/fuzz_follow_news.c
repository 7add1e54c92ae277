/* t/fuzz/fuzz_follow_news.c: any bytes as the checkpoints and log starts that nodes send each other. */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "server/region/follow/news.h"
#include "server/region/log/news.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A frame that begins at the step FIRST has the times of its steps, and none before them. */
static void
check_frame(const struct follow_news *news, size_t first)
{
	struct buffer body = {0};
	struct follow_news again;

	follow_news_write(&body, news, first);
	ASSERT(follow_news_read(buffer_bytes(&body), &again));
	ASSERT(slice_equal(again.pool, news->pool) && slice_equal(again.source, news->source));
	for (size_t i = 0; i < news->times.count; i++) {
		const struct ring_step step = news->times.steps[i];
		const bool is_sent = i >= first && i < first + FOLLOW_NEWS_STEPS;

		ASSERT(ring_times_at(&again.times, (uint32_t)(step.end - 1)) ==
		    (is_sent ? step.time : RING_TIME_NONE));
	}
	ring_times_fini(&again.times);
	buffer_fini(&body);
}

static void
check_log_news(struct slice body)
{
	const size_t pairs = body.len / 16;
	struct log_news news;

	if (log_news_read(body, &news))
		ASSERT(body.len % 16 == 0 && news.pools == pairs - 1 && news.pools <= QUOTA_SLOTS);
	else
		ASSERT(body.len % 16 != 0 || pairs == 0 || pairs > 1 + QUOTA_SLOTS);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct follow_news news;

	check_log_news(slice_of((const char *)data, size));
	if (!follow_news_read(slice_of((const char *)data, size), &news))
		return 0;
	check_frame(&news, 0);
	check_frame(&news, news.times.count / 2);
	ring_times_fini(&news.times);
	return 0;
}

/* server/region/follow/news.c: see news.h. */
#include "server/region/follow/news.h"

static void
write_step(struct buffer *to, struct ring_step step)
{
	buffer_append_u64(to, step.end);
	buffer_append_u64(to, step.time);
}

void
follow_news_write(struct buffer *to, const struct follow_news *news, size_t first)
{
	const struct ring_step *steps = news->times.steps;

	buffer_append_counted(to, news->pool);
	buffer_append_counted(to, news->source);
	if (first > 0)
		write_step(to, (struct ring_step){steps[first - 1].end, RING_TIME_NONE});
	for (size_t i = first; i < news->times.count && i < first + FOLLOW_NEWS_STEPS; i++)
		write_step(to, steps[i]);
}

bool
follow_news_read(struct slice body, struct follow_news *news)
{
	news->times = (struct ring_times){0};
	return slice_take_counted(&body, &news->pool) && slice_take_counted(&body, &news->source) &&
	    ring_times_read(body, &news->times);
}

/* server/region/follow/news.c: see news.h. */
#include "server/region/follow/news.h"

#include "cluster/ring.h"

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
	struct ring_step step;
	bool is_valid =
	    slice_take_counted(&body, &news->pool) && slice_take_counted(&body, &news->source);

	news->times = (struct ring_times){0};
	for (uint64_t begin = 0; is_valid && body.len > 0; begin = step.end) {
		step.end = 0;
		is_valid = slice_take_u64(&body, &step.end) && slice_take_u64(&body, &step.time) &&
		    step.end > begin && step.end <= RING_SPACE &&
		    (step.time <= INT64_MAX || step.time == RING_TIME_NONE) &&
		    ring_times_append(&news->times, step.end, step.time);
	}
	if (!is_valid)
		ring_times_fini(&news->times);
	return is_valid;
}

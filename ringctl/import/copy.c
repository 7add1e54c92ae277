/* ringctl/import/copy.c: see copy.h. */
#include "ringctl/import/copy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "ringctl/progress.h"
#include "ringctl/upstream/crawl.h"
#include "ringctl/upstream/interrupt.h"

/* Two readings of an unchanged TTL differ by the round trip, and because memcached's clock ticks
 * once a second, or less often under load. */
#define TTL_SLACK_MS 5000u

/* One thread of the crawl. */
struct copier {
	struct sink_lane lane;
	uint64_t asked_ms; /* of the check that is running */
	/* The keys of one step that were sent to the target, and their state when they were read. */
	const struct listed_key *step;
	struct listed_key sent[BATCH_KEYS];
	struct reading as_read[BATCH_KEYS];
	struct writer_receipt receipts[BATCH_KEYS];
	bool is_checked[BATCH_KEYS];
	size_t sent_count;
	uint64_t bytes_read;
};

static struct sink *running_sink; /* for warn_of_unchecked_items */

/* ---------------------------------------------------------------- one step */

static void
store_item(void *context, size_t i, const struct reading *r)
{
	struct copier *c = context;

	c->bytes_read += r->item.value.len;
	if (r->skip != SKIP_NONE) {
		sink_skip_key(c->lane.sink, r->skip, r->item.database, r->item.key);
	} else if (sink_put(&c->lane, &r->item, &c->receipts[c->sent_count])) {
		if (r->is_stripped)
			skips_add(
			    sink_skips(c->lane.sink), SKIP_STRIPPED, r->item.database, r->item.key);
		c->is_checked[c->sent_count] = false;
		c->sent[c->sent_count] = c->step[i];
		c->as_read[c->sent_count] = *r;
		c->as_read[c->sent_count++].item.key = c->step[i].key;
	}
}

static bool
is_unchanged(const struct reading *before, const struct reading *now, uint64_t round_trip_ms)
{
	const bool expires_sooner = now->item.expires_ms != 0 &&
	    (before->item.expires_ms == 0 ||
		now->item.expires_ms + round_trip_ms + TTL_SLACK_MS < before->item.expires_ms);

	return now->skip == SKIP_NONE && now->version == before->version &&
	    now->item.flags == before->item.flags && !expires_sooner;
}

/* A copy that has expired with its original needs no deletion. */
static void
check_item(void *context, size_t i, const struct reading *r)
{
	struct copier *c = context;
	const uint64_t now = realtime_ms(), expires_ms = c->as_read[i].item.expires_ms;

	if ((expires_ms == 0 || expires_ms > now) &&
	    !is_unchanged(&c->as_read[i], r, now > c->asked_ms ? now - c->asked_ms : 0))
		sink_take_back(&c->lane, &c->as_read[i].item, &c->receipts[i]);
	c->is_checked[i] = true;
}

/* If the source fails, the keys that could not be checked are taken back too. */
static bool
copy_step(void *copier, struct fetcher *fetcher, const struct listed_key *keys, size_t count,
    uint64_t *bytes)
{
	struct copier *c = copier;
	bool ok;

	c->step = keys;
	c->sent_count = 0;
	c->bytes_read = 0;
	ok = fetcher_read(fetcher,
	    (struct fetch){.keys = keys, .count = count, .visit = store_item, .context = c});
	sink_flush(&c->lane);
	*bytes += c->bytes_read;
	c->asked_ms = realtime_ms();
	ok = ok &&
	    fetcher_read(fetcher,
		(struct fetch){.keys = c->sent,
		    .count = c->sent_count,
		    .only_version = true,
		    .visit = check_item,
		    .context = c});
	for (size_t i = 0; i < c->sent_count; i++)
		if (!c->is_checked[i])
			sink_take_back(&c->lane, &c->as_read[i].item, &c->receipts[i]);
	sink_flush(&c->lane);
	return ok;
}

/* ---------------------------------------------------------------- the crawl */

static void *
begin_copier(void *sink)
{
	struct copier *c = allocated(calloc(1, sizeof(*c)));

	sink_lane_init(&c->lane, sink);
	return c;
}

static void
end_copier(void *copier)
{
	struct copier *c = copier;

	sink_lane_fini(&c->lane);
	free(c);
}

static void
skip_key(void *sink, enum skip why, unsigned database, struct slice key)
{
	sink_skip_key(sink, why, database, key);
}

static void
fail(void *sink, enum status status, const char *text)
{
	sink_fail(sink, status, "%s", text);
}

/* A second import would find these items in the target and keep them. */
static void
warn_of_unchecked_items(void)
{
	if (sink_has_stored(running_sink))
		(void)fputs(
		    "ringctl: the last items were not checked against the source and may be "
		    "stale; delete the imported keys before you import again, or flush the target "
		    "if it has no keys of its own\n",
		    stderr);
}

void
copy_servers(const struct options *o, const struct upstream_settings *settings, struct sink *sink)
{
	struct pace pace = {.rate = o->import.rate};
	const struct crawl_work work = {.begin = begin_copier,
	    .end = end_copier,
	    .step = copy_step,
	    .skip = skip_key,
	    .fail = fail,
	    .pace = &pace,
	    .context = sink};
	struct crawl crawl;

	crawl_init(&crawl, o, settings, "Nothing was imported");
	sink_expect_databases(sink, crawl.bytes);
	interrupt_defer();
	progress_begin("import");
	progress_expect(PROGRESS_ITEMS, crawl.keys);
	running_sink = sink;
	on_die(warn_of_unchecked_items);
	crawl_run(&crawl, &work);
	on_die(NULL);
	if (interrupt_pending())
		sink_fail(sink, STATUS_REFUSED, "interrupted; run the import again to finish it");
	progress_end();
	if (crawl.libraries.payload.len > 0 && !interrupt_pending())
		sink_put_libraries(sink, buffer_bytes(&crawl.libraries.payload));
	if (crawl.libraries.lost > 0 && option_text(o, OPTION_STRICT) != NULL)
		sink_fail(sink, STATUS_REFUSED,
		    "--strict: the target lacks libraries of functions: %" PRIu64,
		    crawl.libraries.lost);
	crawl_fini(&crawl);
}

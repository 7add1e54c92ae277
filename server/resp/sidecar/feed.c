/* server/resp/sidecar/feed.c: the messages for one subscriber of a sidecar. See sidecar.h. */
#include <search.h>
#include <stdlib.h>

#include "base/number.h"
#include "server/core/worker.h"
#include "server/push/subscriber.h"
#include "server/resp/session.h"
#include "server/resp/sidecar/sidecar.h"
#include "server/settings/settings.h"

struct feed {
	uint64_t number; /* the first member: see number_compare_u64 */
	struct conn *conn;
	struct link *link;
	struct buffer arriving; /* the beginning of a message */
};

bool
feed_open(struct conn *c)
{
	struct feed *feed;
	struct link *l;

	if (!c->worker->server->settings->sidecar || c->session->feed != NULL)
		return true;
	if ((l = delegate_home(c->worker)) == NULL) {
		resp_error(c, "ERR the sidecar cannot reach the cluster");
		return false;
	}
	if ((feed = malloc(sizeof(*feed))) != NULL)
		*feed =
		    (struct feed){.number = ++link_attachment(l)->last_feed, .conn = c, .link = l};
	if (feed == NULL || tsearch(feed, &link_attachment(l)->feeds, number_compare_u64) == NULL) {
		free(feed);
		resp_memory_error(c);
		return false;
	}
	c->session->feed = feed;
	return true;
}

static void
feed_free(struct feed *feed)
{
	ASSERT(feed->conn->session->feed == feed);
	feed->conn->session->feed = NULL;
	(void)tdelete(feed, &link_attachment(feed->link)->feeds, number_compare_u64);
	buffer_fini(&feed->arriving);
	free(feed);
}

void
feed_close(struct conn *c)
{
	struct feed *feed = c->session->feed;

	if (feed == NULL)
		return;
	link_end_feed(feed->link, feed->number);
	feed_free(feed);
}

void
feed_change(struct conn *c, uint16_t op, enum push_kind kind, bool subscribes,
    const struct slice *names, size_t n)
{
	const struct feed *feed = c->session->feed;
	struct buffer body = {0};

	ASSERT(n <= FEED_NAMES_MAX);
	if (feed == NULL)
		return;
	buffer_append_u64(&body, feed->number);
	buffer_append_u64(&body, kind);
	buffer_append_u64(&body, subscribes);
	/* A name that is too long matches no subscription, however it continues. */
	for (size_t i = 0; i < n; i++)
		buffer_append_counted(&body,
		    slice_of(names[i].ptr,
			names[i].len > PUSH_CHANNEL_MAX ? PUSH_CHANNEL_MAX + 1 : names[i].len));
	delegate_subscriptions(c, op, feed->link, &body);
}

/* A client in the middle of a long SUBSCRIBE may have no subscription yet. */
static void
feed_lose(struct feed *feed)
{
	struct conn *c = feed->conn;

	feed_close(c);
	if (c->session->subscriptions > 0 || c->state == CONN_REPORT)
		subscriber_miss(c->session->subscriber);
}

void
feeds_link_down(struct link *l)
{
	while (link_attachment(l)->feeds != NULL)
		feed_lose(*(struct feed **)link_attachment(l)->feeds);
}

static bool
deliver(const struct feed *feed, struct slice bytes)
{
	struct slice pattern, channel;
	struct push_message *m;
	uint64_t kind;

	if (!slice_take_u64(&bytes, &kind) || kind >= PUSH_KINDS ||
	    !slice_take_counted(&bytes, &pattern) || !slice_take_counted(&bytes, &channel) ||
	    channel.len > PUSH_CHANNEL_MAX || bytes.len > PUSH_PAYLOAD_MAX)
		return false;
	m = push_message_new(kind == PUSH_SHARD ? PUSH_SHARD : PUSH_CHANNEL, channel, bytes);
	if (m == NULL)
		return false;
	subscriber_take(feed->conn->session->subscriber, (enum push_kind)kind,
	    kind == PUSH_PATTERN ? pattern : channel, m);
	push_message_release(&m);
	return true;
}

static bool
take_bytes(struct feed *feed, struct slice bytes)
{
	struct slice rest, next, message;

	buffer_append(&feed->arriving, bytes);
	if (feed->arriving.failed)
		return false;
	for (next = rest = buffer_bytes(&feed->arriving); slice_take_counted(&next, &message);
	     rest = next)
		if (!deliver(feed, message))
			return false;
	if (rest.len == 0)
		buffer_clear(&feed->arriving);
	else if (rest.len < feed->arriving.len)
		memmove(feed->arriving.data, rest.ptr, rest.len);
	feed->arriving.len = rest.len;
	return rest.len < SIDECAR_REQUEST_MAX;
}

bool
feed_on_frame(struct link *l, const struct frame *frame)
{
	struct feed **found = tfind(&frame->id, &link_attachment(l)->feeds, number_compare_u64);

	if (found != NULL && (frame->flags != SIDECAR_FEED || !take_bytes(*found, frame->body)))
		feed_lose(*found);
	return true;
}

/* server/resp/tracking/wire.c: FRAME_TRACKING. Its flags are an enum tracking_op, its id is a token,
 * and its body is [number 8][bytes].
 *
 *	to a primary   number              bytes
 *	BEGIN          recipient's id      [recipient's worker 8][size 4][user][prefixes]
 *	RESUME         the same, answered by a null invalidation
 *	END
 *	READ           database            a key
 *	RELAY                              keys for the recipient
 *	PROBE          a client's id, or 0. It is a call; the reply is [worker 8] if the client exists.
 *
 *	from a primary
 *	INVALIDATE                         keys
 *	BROKEN         the recipient has gone
 */
#include <endian.h>

#include "auth/users.h"
#include "base/key_name.h"
#include "server/core/logins.h"
#include "server/link/sidecar.h"
#include "server/resp/tracking/impl.h"

void
tracking_send(struct link *l, enum tracking_op op, uint64_t id, uint64_t number, struct slice bytes)
{
	const uint64_t head = htole64(number);
	char *p = link_frame(l, sizeof(head) + bytes.len);

	if (p != NULL)
		link_frame_end(l, FRAME_TRACKING, (uint8_t)op, id,
		    mempcpy(mempcpy(p, &head, sizeof(head)), bytes.ptr, bytes.len));
	else if (link_up(l))
		link_break(l, "no buffer space for CLIENT TRACKING");
}

void
tracking_send_begin(struct link *l, enum tracking_op op, const struct tracker *t)
{
	const uint64_t recipient = t->recipient.node_id == link_node_id(l) ? t->recipient.id : 0;
	struct buffer body = {0};

	buffer_append_u64(&body, t->recipient.worker);
	buffer_append_counted(&body, conn_user_name(t->conn));
	buffer_append(&body, buffer_bytes(&t->prefixes));
	if (body.failed)
		link_break(l, "out of memory for CLIENT TRACKING");
	else
		tracking_send(l, op, t->token, recipient, buffer_bytes(&body));
	buffer_fini(&body);
}

/* Whether LIST has at most MOST whole strings of up to LONGEST bytes. */
static bool
is_list(struct slice list, size_t most, size_t longest)
{
	struct slice one;

	for (size_t n = 0; list.len > 0; n++)
		if (n == most || !slice_take_counted(&list, &one) || one.len > longest)
			return false;
	return true;
}

static bool
on_begin(struct link *l, const struct frame *frame, uint64_t recipient, struct slice bytes)
{
	struct tracking_worker *tw = tracking_worker_of(link_worker(l));
	struct follower *f;
	struct slice user;
	uint64_t worker;

	if (frame->id == 0 || tracking_find(&tw->trackers_by_token, frame->id) != NULL ||
	    !slice_take_u64(&bytes, &worker) || !slice_take_counted(&bytes, &user) ||
	    user.len > USER_TEXT_MAX || !is_list(bytes, PREFIXES_OF_CLIENT_MAX, KEY_HEAD_MAX))
		return false;
	if ((f = follower_begin(tw, l, frame->id, bytes)) == NULL) {
		link_break(l, "out of memory for CLIENT TRACKING");
		return true;
	}
	buffer_fini(&f->user);
	if (link_role(l) == HANDSHAKE_SIDECAR)
		buffer_append(&f->user, user);
	/* A user who may read nothing cannot send messages to the clients of this node. */
	if (link_user(l, user) != NULL && !user_has(link_user(l, user), USER_READ))
		recipient = 0;
	/* This node may have restarted with fewer workers. */
	f->recipient =
	    (struct recipient){recipient, 0, (uint32_t)(worker % tw->server->worker_count)};
	if (frame->flags == TRACK_RESUME)
		follower_reset(f);
	return true;
}

static bool
on_probe(struct link *l, const struct frame *frame, uint64_t id)
{
	struct recipient to = {.id = id};
	const bool exists = recipient_find(link_worker(l)->server, &to);
	const uint64_t worker = htole64(to.worker);

	(void)link_write(l, FRAME_REPLY, FRAME_LAST, frame->id,
	    slice_of((const char *)&worker, exists ? sizeof(worker) : 0));
	return true;
}

static bool
at_primary(struct link *l, const struct frame *frame, uint64_t number, struct slice bytes)
{
	struct tracking_worker *tw = tracking_worker_of(link_worker(l));
	struct follower *f = tracking_find(&tw->followers_by_token, frame->id);

	if (frame->flags == TRACK_BEGIN || frame->flags == TRACK_RESUME)
		return on_begin(l, frame, number, bytes);
	if (frame->flags == TRACK_PROBE)
		return on_probe(l, frame, number);
	if (f == NULL || f->link != l)
		return frame->flags == TRACK_END;
	if (frame->flags == TRACK_END)
		follower_end(f);
	else if (frame->flags == TRACK_READ && number < KEY_DATABASES && bytes.len <= KEY_BYTES_MAX)
		follower_read(f, (unsigned)number, bytes);
	else if (frame->flags == TRACK_RELAY && f->recipient.id != 0 &&
	    is_list(bytes, SIZE_MAX, KEY_BYTES_MAX))
		recipient_post(tw, f->token, f->recipient, bytes);
	else
		return frame->flags == TRACK_RELAY && link_role(l) == HANDSHAKE_SIDECAR;
	return true;
}

bool
tracking_on_frame(struct link *l, const struct frame *frame)
{
	struct worker *w = link_worker(l);
	struct slice bytes = frame->body;
	struct tracker *t;
	uint64_t number;

	if (w->server->resp == NULL || !slice_take_u64(&bytes, &number))
		return false;
	if (!link_outgoing(l))
		return at_primary(l, frame, number, bytes);
	if ((frame->flags != TRACK_INVALIDATE && frame->flags != TRACK_BROKEN) ||
	    !is_list(bytes, SIZE_MAX, KEY_BYTES_MAX))
		return false;
	t = tracking_find(&tracking_worker_of(w)->trackers_by_token, frame->id);
	if (t != NULL && frame->flags == TRACK_BROKEN)
		tracker_report_broken(t);
	else if (t != NULL)
		tracker_invalidate(t, bytes);
	return true;
}

/* server/fanout/announce.c: tells the peers of a worker's subscriptions, and of the setting of
 * keyspace notifications.
 *
 * A new connection gets all subscriptions, one frame for each round trip, and every change. A topic
 * always travels with its present count, so it does no harm if it is in both.
 */
#include "server/fanout/impl.h"
#include "server/push/shared.h"

/* Returns a message with the bytes of B, which is emptied. NULL if memory is out. */
static struct push_message *
take_body(struct buffer *b)
{
	struct push_message *m =
	    b->failed ? NULL : push_message_new(PUSH_CHANNEL, SLICE_LITERAL(""), buffer_bytes(b));

	buffer_fini(b);
	return m;
}

static void
queue_body(struct peer *p, enum frame_type type, uint8_t flags, struct buffer *b)
{
	struct push_message *m = take_body(b);

	peer_queue(p, type, flags, m, NULL);
	push_message_release(&m);
}

static bool
has_room(const struct buffer *b, const struct wire_topic *topic)
{
	return b->len + wire_topic_size(topic) <= WIRE_PIECE_MAX;
}

/* ---------------------------------------------------------------- a new connection */

/* Queues the next frame of the first announcement. */
static void
announce_subscriptions(struct peer *p)
{
	struct buffer body = {0};
	struct holder *h;

	if (!p->cursor.is_open)
		registry_cursor_open(&p->cursor, push_owner(p->worker));
	while ((h = registry_cursor_peek(&p->cursor)) != NULL) {
		const struct wire_topic topic = {h->topic->kind, h->count, h->topic->name};

		if (!has_room(&body, &topic))
			break;
		wire_append_topic(&body, &topic);
		registry_cursor_pass(&p->cursor, h);
	}
	queue_body(p, FRAME_SUBSCRIPTIONS, h == NULL ? WIRE_COMPLETE : WIRE_MORE, &body);
	if ((p->announced = h == NULL))
		registry_cursor_close(&p->cursor);
}

/* A node of 0.3.0 reads the settings that it knows, and ignores the rest of the body. */
static void
announce_setting(struct peer *p)
{
	struct buffer body = {0};

	for (enum shared_name name = 0; name < SHARED_NAMES; name++) {
		const struct shared_setting setting = shared_setting(p->worker->server, name);

		buffer_append_u64(&body, setting.value);
		buffer_append_u64(&body, setting.stamp);
		buffer_append_u64(&body, setting.node_id);
	}
	queue_body(p, FRAME_NOTIFY_SETTING, 0, &body);
}

void
announce_to(struct peer *p)
{
	const uint64_t changes = shared_setting_changes(p->worker->server);

	if (!p->announced && p->pieces == 0 && load_relaxed(&fanout_node_of(p->worker)->is_used))
		announce_subscriptions(p);
	if (p->setting_changes != changes)
		announce_setting(p);
	p->setting_changes = changes;
}

/* ---------------------------------------------------------------- changes */

/* Sends the notes of W to all peers. A peer that is not linked gets everything with its next
 * connection, and is doubted until then. */
static void
send_notes(struct worker *w, struct fanout_request *request)
{
	struct fanout_worker *fw = fanout_of(w);
	struct push_message *m = take_body(&fw->notes);
	struct peer *p;

	if (m != NULL && fw->began != 0)
		m->at = fw->began;
	store_relaxed(&fanout_node_of(w)->is_used, true);
	peers_follow(w);
	LIST_FOREACH(p, &fw->peers, entry) {
		peer_serve(p);
		if (p->generation != 0) {
			peer_queue(p, FRAME_SUBSCRIPTIONS, 0, m, request);
			peer_serve(p);
		} else if (p->announced && p->doubted == 0) {
			p->doubted = m != NULL ? m->at : 1;
		}
	}
	push_message_release(&m);
}

void
fanout_note(struct worker *w, enum push_kind kind, struct slice name, uint32_t count)
{
	const struct wire_topic topic = {kind, count, name};

	if (!has_room(&fanout_of(w)->notes, &topic))
		send_notes(w, NULL);
	wire_append_topic(&fanout_of(w)->notes, &topic);
}

/* A link keeps its order, so the reply to the last frame covers all earlier ones. */
void
fanout_end(struct worker *w, struct fanout_request *request)
{
	struct fanout_worker *fw = fanout_of(w);

	if (request != NULL || fw->notes.len > 0 || fw->notes.failed)
		send_notes(w, request);
	fw->began = 0;
	if (request != NULL)
		request_release(request, 0);
}

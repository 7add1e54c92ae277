/* server/resp/tracking/deliver.c: writes invalidations to a connection, or takes them to the client
 * of REDIRECT.
 *
 * A message is appended to the output only between two commands. So it lies behind the reply, or the
 * reply slot, of every read that has begun.
 */
#include <assert.h>
#include <stdlib.h>

#include "auth/selector.h"
#include "base/key_name.h"
#include "base/number.h"
#include "server/core/dismiss.h"
#include "server/core/logins.h"
#include "server/push/subscriber.h"
#include "server/resp/tracking/impl.h"
#include "server/settings/settings.h"

#define LETTER_BYTES_MAX ((size_t)16 << 20)

/* About what a message takes in the output, besides its keys. */
#define MESSAGE_WEIGHT 32u

static_assert(offsetof(struct resp_session, id) == 0, "recipients are found by number_compare_u64");

/* tracker.held has [kind 8][size 4][keys] for each message. */
enum held_kind { HELD_OWN, HELD_REDIRECTED, HELD_BROKEN };

/* ---------------------------------------------------------------- clients that do not read */

/* The connection may be in use further up the stack, so its next turn closes it. */
static void
disconnect(struct conn *c)
{
	c->out.broken = true;
	worker_queue_turn(c->worker, c);
}

/* T is about to get MORE bytes. Closes it if it then has over LIMIT. */
static void
count_unread(struct tracking_worker *tw, struct tracker *t, size_t more, size_t limit)
{
	const size_t waiting = outq_bytes(&t->conn->out) + t->held.len;

	tw->unread -= t->unread;
	t->unread = (t->unread < waiting ? t->unread : waiting) + more;
	if (t->unread > limit) {
		TRACKING_COUNT(tw, closed_slow, 1);
		disconnect(t->conn);
		t->unread = 0;
	}
	tw->unread += t->unread;
}

/* The limits are those of subscribers. */
static void
limit_unread(struct tracker *t, size_t more)
{
	struct tracking_worker *tw = tracking_worker_of(t->conn->worker);
	const size_t limit = load_relaxed(&tw->server->settings->subscriber_buffer);

	count_unread(tw, t, more, limit);
	if (tw->unread <= SUBSCRIBER_SHARE * limit)
		return;
	for (size_t most = limit; tw->unread > (SUBSCRIBER_SHARE - 1) * limit; most /= 2)
		LIST_FOREACH(t, &tw->trackers, entry)
			count_unread(tw, t, 0, most);
}

/* ---------------------------------------------------------------- writing */

static void
write_invalidation(struct conn *c, struct slice keys)
{
	struct tracking_worker *tw = tracking_worker_of(c->worker);
	struct slice rest = keys, key;
	size_t n = 0;

	if (resp_is_3(c))
		resp_raw(c, SLICE_LITERAL(">2\r\n$10\r\ninvalidate\r\n"));
	else
		resp_raw(
		    c, SLICE_LITERAL("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"));
	while (slice_take_counted(&rest, &key))
		n++;
	if (n == 0) {
		TRACKING_COUNT(tw, resets, 1);
		resp_null(c);
		return;
	}
	TRACKING_COUNT(tw, invalidations, n);
	resp_array(c, n);
	while (slice_take_counted(&keys, &key))
		resp_bulk(c, key);
}

static void
write_broken(const struct tracker *t)
{
	struct conn *c = t->conn;

	if (t->recipient.id == 0)
		return;
	store_relaxed(&c->session->tracking, (uint8_t)(c->session->tracking | TRACKING_BROKEN));
	if (!resp_is_3(c))
		return;
	resp_push(c, 2);
	resp_bulk_string(c, "tracking-redir-broken");
	resp_integer(c, (int64_t)t->recipient.id);
}

/* While the link is up but not in use, both of its ends send the recipient the null invalidation. */
static void
redirect(const struct tracker *t, struct slice keys)
{
	struct worker *w = t->conn->worker;
	struct link *l;
	unsigned node;

	if (t->recipient.node_id == 0)
		recipient_post(tracking_worker_of(w), t->token, t->recipient, keys);
	else if (!topology_find_id(w->cluster->topology, t->recipient.node_id, &node) ||
	    (l = link_to(w, node)) == NULL || !link_up(l))
		write_broken(t);
	else if (tracking_peer_link(tracking_worker_of(w), node) != NULL)
		tracking_send(l, TRACK_RELAY, t->token, 0, keys);
}

/* AUTH or a reload may have taken away a prefix of BCAST. */
static bool
may_see(const struct tracker *t, struct slice keys)
{
	const struct user *user = conn_user(t->conn);
	struct slice key;

	if (!broadcast_is_permitted(t->conn))
		return false;
	if (user == NULL)
		return t->conn->authenticated;
	while (slice_take_counted(&keys, &key))
		if (!user_reaches_key(user, key, false, KEY_ACCESS_READ))
			return false;
	return user_has(user, USER_READ);
}

/* Each node reports a flush or a failover. One message is enough, unless other connections can fill
 * the cache or the message can be lost. */
static bool
is_repeated(struct tracker *t, struct slice keys)
{
	const bool was_empty = t->is_empty;

	if (keys.len > 0 || t->conn->worker->cluster == NULL || t->prefixes.len > 0 ||
	    t->recipient.id != 0)
		return false;
	t->is_empty = t->conn->state == CONN_COMMANDS;
	return was_empty;
}

static void
write_message(struct tracker *t, uint64_t kind, struct slice keys)
{
	struct conn *c = t->conn;

	if (kind == HELD_OWN && (t->token == 0 || is_repeated(t, keys)))
		return;
	if (kind == HELD_OWN && t->prefixes.len > 0 && !may_see(t, keys))
		disconnect(c);
	else if (kind == HELD_BROKEN)
		write_broken(t);
	else if (kind == HELD_OWN && t->recipient.id != 0)
		redirect(t, keys);
	else if (resp_is_3(c) || (kind == HELD_REDIRECTED && resp_is_subscriber(c)))
		write_invalidation(c, keys);
	worker_queue_turn(c->worker, c);
}

void
tracker_flush(struct tracker *t)
{
	struct slice held = buffer_bytes(&t->held), keys = buffer_bytes(&t->unblocked);
	uint64_t kind;

	if (t->held.failed || t->unblocked.failed)
		disconnect(t->conn);
	if (t->is_running || conn_is_ending(t->conn) || !resp_can_push(t->conn))
		return;
	if (keys.len > 0 && t->conn->state != CONN_REPORT) {
		write_message(t, HELD_OWN, keys.len <= KEY_BYTES_MAX ? keys : ALL_KEYS);
		buffer_fini(&t->unblocked);
	}
	while (slice_take_u64(&held, &kind) && slice_take_counted(&held, &keys))
		write_message(t, kind, keys);
	buffer_fini(&t->held);
}

static void
deliver(struct tracker *t, enum held_kind kind, struct slice keys)
{
	if (conn_is_ending(t->conn))
		return;
	limit_unread(t, MESSAGE_WEIGHT + keys.len);
	buffer_append_u64(&t->held, kind);
	buffer_append_counted(&t->held, keys);
	tracker_flush(t);
}

void
tracker_invalidate(struct tracker *t, struct slice keys)
{
	deliver(t, HELD_OWN, keys);
}

void
tracker_report_broken(struct tracker *t)
{
	deliver(t, HELD_BROKEN, SLICE_LITERAL(""));
}

/* ---------------------------------------------------------------- recipients */

/* A sentinel and its node do not find each other's clients: those of the sentinel may be anonymous,
 * and must learn no key. Another thread than W's must hold w->conns_lock. */
static struct conn *
client_of(const struct worker *w, uint64_t id, bool at_sentinel)
{
	struct conn *c;

	TAILQ_FOREACH(c, &w->conns, all)
		if (c->session != NULL && c->session->id == id)
			return (c->session->port == PORT_SENTINEL) == at_sentinel ? c : NULL;
	return NULL;
}

bool
recipient_is_at_sentinel(const struct server *server, uint64_t id)
{
	bool is_found = false;

	for (uint32_t i = 0; !is_found && i < server->worker_count; i++) {
		lock_take(&server->workers[i]->conns_lock);
		is_found = client_of(server->workers[i], id, true) != NULL;
		lock_release(&server->workers[i]->conns_lock);
	}
	return is_found;
}

bool
recipient_find(const struct server *server, struct recipient *to)
{
	struct conn *c = NULL;

	for (uint32_t i = 0; to->id != 0 && c == NULL && i < server->worker_count; i++) {
		lock_take(&server->workers[i]->conns_lock);
		if ((c = client_of(server->workers[i], to->id, false)) != NULL)
			store_relaxed(&c->session->is_recipient, true);
		lock_release(&server->workers[i]->conns_lock);
		to->worker = i;
	}
	return c != NULL;
}

/* NULL if the client has gone. Ids are never used again, so the last of those is remembered. */
static struct tracker *
recipient_of(struct tracking_worker *tw, uint64_t id)
{
	const struct resp_session *s = tracking_find(&tw->recipients, id);
	struct tracker *t;
	struct conn *c;

	if (s != NULL)
		return s->tracker;
	if (id == tw->departed || (c = client_of(tw->worker, id, false)) == NULL) {
		tw->departed = id;
		return NULL;
	}
	if ((t = tracker_of(c)) == NULL ||
	    tsearch(c->session, &tw->recipients, number_compare_u64) == NULL) {
		disconnect(c);
		return NULL;
	}
	t->is_recipient = true;
	return t;
}

/* If the mailbox is full, all recipients of its worker get the null invalidation. */
void
recipient_post(struct tracking_worker *from, uint64_t token, struct recipient to, struct slice keys)
{
	struct tracking_worker *tw = &tracking_node_of(from->server)->workers[to.worker];
	struct letter *letter = NULL;

	lock_take(&tw->lock);
	if (tw->letter_bytes <= LETTER_BYTES_MAX &&
	    (letter = malloc(sizeof(*letter) + keys.len)) != NULL) {
		*letter = (struct letter){
		    .token = token, .recipient = to.id, .sender = from->id, .len = keys.len};
		memcpy(letter->keys, keys.ptr, keys.len);
		STAILQ_INSERT_TAIL(&tw->letters, letter, entry);
		tw->letter_bytes += sizeof(*letter) + keys.len;
	}
	tw->lost_letter |= letter == NULL;
	lock_release(&tw->lock);
	tracking_wake(tw);
}

static void
report_departure(struct tracking_worker *tw, uint64_t token)
{
	const struct follower *f = tracking_find(&tw->followers_by_token, token);

	if (f != NULL && f->link != NULL)
		tracking_send(f->link, TRACK_BROKEN, token, 0, SLICE_LITERAL(""));
	else if (f != NULL)
		tracker_report_broken(tracking_find(&tw->trackers_by_token, token));
}

static void
open_letter(struct tracking_worker *tw, const struct letter *letter)
{
	struct tracker *t;

	if (letter->recipient == 0)
		report_departure(tw, letter->token);
	else if ((t = recipient_of(tw, letter->recipient)) != NULL && !conn_is_ending(t->conn))
		deliver(t, HELD_REDIRECTED, slice_of(letter->keys, letter->len));
	else
		recipient_post(
		    tw, letter->token, (struct recipient){.worker = letter->sender}, ALL_KEYS);
}

/* A lost letter may have been the first for its recipient. */
static void
reset_recipients(struct tracking_worker *tw)
{
	struct tracker *t;
	struct conn *c;

	TAILQ_FOREACH(c, &tw->worker->conns, all)
		if (c->session != NULL && load_relaxed(&c->session->is_recipient) &&
		    (t = recipient_of(tw, c->session->id)) != NULL)
			deliver(t, HELD_REDIRECTED, ALL_KEYS);
}

void
recipients_serve(struct tracking_worker *tw)
{
	for (unsigned i = 0; i < 2 * TRACKING_SLICE; i++) {
		struct letter *letter;
		bool has_lost;

		lock_take(&tw->lock);
		if ((letter = STAILQ_FIRST(&tw->letters)) != NULL) {
			STAILQ_REMOVE_HEAD(&tw->letters, entry);
			tw->letter_bytes -= sizeof(*letter) + letter->len;
		}
		has_lost = i == 0 && tw->lost_letter;
		tw->lost_letter &= !has_lost;
		lock_release(&tw->lock);
		if (has_lost)
			reset_recipients(tw);
		if (letter == NULL)
			return;
		open_letter(tw, letter);
		free(letter);
	}
	tracking_wake(tw);
}

/* server/grant/requests.c: answers the messages of a holder (cluster/near_wire.h). */
#include "auth/users.h"
#include "base/assert.h"
#include "items/record.h"
#include "server/command/await.h"
#include "server/command/routes.h"
#include "server/grant/impl.h"
#include "server/link/read_limit.h"
#include "server/link/sidecar.h"
#include "slab/flash/stubs.h"

/* A holder that has owed an acknowledgement for so long gets no longer lease. So all writes together
 * wait for it at most this time and one lease. */
#define OWED_MS 10u

/* Invalidations would wait behind more copies than this. */
#define UNSENT_MAX ((size_t)4 << 20)

/* ---------------------------------------------------------------- copies */

static enum near_refusal
fetch_refusal(
    struct grant_session *s, const struct near_message *fetch, const struct store_key *key)
{
	struct worker *w = s->owner->worker;

	if (!link_permits_copy(s->link, fetch->user, fetch->key))
		return NEAR_REFUSED_DENIED;
	if (!read_limit_allows(w) || grant_session_is_refused(s))
		return NEAR_REFUSED_NO_LEASES;
	if (!await_prepare(w) || load_acquire(&grant_node_of(w)->open_barriers) > 0 ||
	    !load_relaxed(&w->cluster->cluster->settled) || link_unsent(s->link) > UNSENT_MAX)
		return NEAR_REFUSED_BUSY;
	if (command_routes(w)->primary(w, key, false) != ROUTE_LOCAL)
		return NEAR_REFUSED_NOT_MINE;
	return meter_allows(s->owner, key) ? NEAR_REFUSALS : NEAR_REFUSED_WRITTEN;
}

/* Sends the item of ENTRY and returns NEAR_REFUSALS, or returns why not. The clock's present
 * millisecond may be nearly over, so it is not counted as life. */
static enum near_refusal
send_copy(struct grant_session *s, struct near_message m, struct store_entry *entry)
{
	struct worker *w = s->owner->worker;
	const struct store_view *view = &entry->view;
	const struct item_record item = item_record_of(w->store, entry->key, view);
	const uint64_t expiry = store_view_expiry(view);
	const uint64_t now = expiry != 0 ? store_clock_ms(w->store) : 0;
	enum near_refusal why;
	char *end;

	if (expiry != 0 && expiry <= now)
		return NEAR_REFUSED_MISSING;
	if (item.size > NEAR_VALUE_MAX || (item.marks & (STORE_STALE | STORE_WON)) ||
	    item.kind == ITEM_SLICE || item.type == STORE_EXPIRING_HASH)
		return NEAR_REFUSED_UNFIT;
	if (store_view_is_stub(view))
		return NEAR_REFUSED_BUSY;
	if ((why = granted_add(s, entry)) != NEAR_REFUSALS)
		return why;
	m.kind = NEAR_COPY;
	m.version = view->version;
	m.ttl_ms = expiry - now;
	m.flags = item.flags;
	m.ms = item.ms;
	m.type = item.type;
	m.marks = item.marks & STORE_TAGGED;
	m.value = slice_of(NULL, item_record_len(&item));
	if ((end = grant_session_send(s, &m)) != NULL)
		item_record_copy(&item, end - m.value.len);
	counter_add(w, grant_copies, 1);
	return NEAR_REFUSALS;
}

static void
on_fetch(struct grant_session *s, struct near_message *m)
{
	struct worker *w = s->owner->worker;
	const struct store_key key = store_key(w->store, m->key.ptr, m->key.len);
	struct store_entry entry;
	enum near_refusal why;

	grant_session_follow(s);
	if ((why = fetch_refusal(s, m, &key)) == NEAR_REFUSALS) {
		store_enter(w->store, &key, &entry);
		why = entry.found ? send_copy(s, *m, &entry) : NEAR_REFUSED_MISSING;
		store_leave(&entry);
	}
	if (why == NEAR_REFUSALS)
		return;
	m->kind = NEAR_REFUSED;
	m->why = (uint8_t)why;
	(void)grant_session_send(s, m);
	counter_add(w, grant_refusals, 1);
}

/* DROP and HEAT. Both concern only keys that the holder has. */
static void
on_held_key(struct grant_session *s, const struct near_message *m)
{
	struct store *st = s->owner->worker->store;
	const struct store_key key = store_key(st, m->key.ptr, m->key.len);
	struct store_entry entry;
	struct granted *g;

	store_enter(st, &key, &entry);
	g = (struct granted *)store_entry_find_hold(&entry, &s->holder);
	if (g != NULL && m->kind == NEAR_HEAT && entry.found)
		store_entry_count(&entry);
	store_leave(&entry);
	if (g != NULL && m->kind == NEAR_DROP)
		granted_withdraw(g);
	else if (g != NULL)
		hotkeys_add(&s->owner->worker->hotkeys, &key, m->number,
		    s->facts.is_sidecar ? HOTKEYS_READ : HOTKEYS_CACHED);
}

/* ---------------------------------------------------------------- leases */

static bool
is_overdue(const struct grant_session *s)
{
	const struct granted *g = s->sent.first;

	return g != NULL && s->grant.acked < g->wait.number &&
	    (uint32_t)link_now(s->owner->worker) - g->sent_at > OWED_MS;
}

static void
on_renew(struct grant_session *s, struct near_message *m)
{
	struct worker *w = s->owner->worker;
	struct grant_node *node = grant_node_of(w);
	const bool is_trusted = !grant_session_is_refused(s) && !is_overdue(s);
	const uint64_t now = answer_clock();

	store_relaxed(&s->facts.hits, m->hits);
	store_relaxed(&s->facts.misses, m->misses);
	grant_session_follow(s);
	m->kind = NEAR_LEASE;
	lock_take(&node->lock);
	if (is_trusted && node->open_barriers == 0 && node->barriers == s->barrier)
		m->length = read_limit_reserve(w, now);
	read_grant_extend(&s->grant, m->length, now);
	lock_release(&node->lock);
	(void)grant_session_send(s, m);
}

/* ---------------------------------------------------------------- frames */

static bool
answer(struct grant_session *s, struct near_message *m)
{
	switch (m->kind) {
	case NEAR_NAME:
		return true;
	case NEAR_FETCH:
		on_fetch(s, m);
		return true;
	case NEAR_RENEW:
		on_renew(s, m);
		return true;
	case NEAR_ACK:
		return read_grant_acknowledge(&s->grant, m->number);
	case NEAR_DROP:
	case NEAR_HEAT:
		on_held_key(s, m);
		return true;
	default:
		return false;
	}
}

/* Only the first message can name the holder, because other threads read the name. */
static struct grant_session *
begin_session(struct link *l, struct slice body)
{
	struct grant_worker *gw = grant_worker_of(link_worker(l));
	struct near_message first;
	const bool is_named = near_wire_take(&body, &first) && first.kind == NEAR_NAME;

	if (gw == NULL)
		return NULL;
	(void)await_prepare(gw->worker);
	return *link_grant(l) = grant_session_new(gw, l, is_named ? first.key : SLICE_LITERAL(""));
}

bool
grant_on_frame(struct link *l, const struct frame *frame)
{
	struct grant_session *s = *link_grant(l);
	struct slice body = frame->body;
	struct near_message m;
	bool is_valid = true;

	ASSERT(worker_is_own(link_worker(l)));
	if (link_outgoing(l) || link_role(l) == HANDSHAKE_OPERATOR ||
	    (s == NULL && (s = begin_session(l, body)) == NULL))
		return false;
	while (is_valid && body.len > 0)
		is_valid = near_wire_take(&body, &m) && answer(s, &m);
	grant_session_flush(s);
	grant_session_attend(s);
	return is_valid;
}

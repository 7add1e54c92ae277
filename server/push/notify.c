/* server/push/notify.c: see notify.h. */
#include "base/key_name.h"
#include "base/monotonic.h"
#include "base/number.h"
#include "server/core/load_gate.h"
#include "server/push/impl.h"
#include "server/push/rights.h"
#include "server/settings/settings.h"

/* "__keyspace@15__:" */
#define HEAD_MAX 16u

_Thread_local enum notify_change notify_change, notify_then;

static const struct {
	uint32_t class;
	const char *written, *deleted;
} changes[NOTIFY_CHANGES] = {
#define CHANGE(symbol, class, written, deleted)                                                    \
	[NOTIFY_##symbol] = {NOTIFY_CLASS_##class, written, deleted},
#include "server/push/tbl/notify_changes.h"
#undef CHANGE
};

/* The key that an event is about. */
struct subject {
	struct push *push;
	unsigned db;
	struct slice head; /* all of the key, or the start of a long one */
	size_t tail_len;
	const struct store_mutation *mutation; /* has the tail */
};

/* ---------------------------------------------------------------- messages */

static char *
write_key(char *p, const struct subject *s)
{
	const struct store *st = s->push->server->store;

	if (s->tail_len > 0)
		return p + store_view_key(st, s->mutation->key, s->mutation->view, p);
	bytes_copy(p, s->head.ptr, s->head.len);
	return p + s->head.len;
}

/* Makes "__keyspace@0__:KEY" EVENT, or with BY_EVENT "__keyevent@0__:EVENT" KEY. */
static struct push_message *
message_new(const struct subject *s, struct slice event, bool by_event)
{
	const size_t key_len = s->head.len + s->tail_len;
	char head[HEAD_MAX + NUMBER_U64_MAX_LEN], *p;
	struct push_message *m;
	size_t head_len;

	p = mempcpy(head, by_event ? PUSH_KEYEVENT : PUSH_KEYSPACE, sizeof(PUSH_KEYSPACE) - 1);
	p = mempcpy(number_format_u64(p, s->db), "__:", 3);
	head_len = (size_t)(p - head);
	m = push_message_alloc(PUSH_CHANNEL, head_len + (by_event ? event.len : key_len),
	    by_event ? key_len : event.len);
	if (m == NULL)
		return NULL;
	m->is_event = true;
	p = mempcpy(m->bytes, head, head_len);
	if (by_event)
		(void)write_key(mempcpy(p, event.ptr, event.len), s);
	else
		memcpy(write_key(p, s), event.ptr, event.len);
	return m;
}

/* Whether the worker ID takes notifications to the peers. It is always the same one, so that they
 * arrive in order. */
static bool
relays(const struct push *push, uint32_t id)
{
	return id == 0 && load_relaxed(&push->relay) != NULL;
}

static bool
is_wanted_by(const struct push *push, uint32_t id)
{
	return relays(push, id) || load_relaxed(&push->workers[id].listeners) > 0;
}

/* The caller may hold a stripe, so the workers do the matching. It may also be the maintenance
 * thread, which must not read the server's list of workers. */
static void
post(const struct subject *s, struct slice event, bool by_event)
{
	struct push *push = s->push;
	struct push_message *m = NULL;

	if (load_gate_is_closed(push->server))
		return;
	for (uint32_t id = 0; id < push->server->settings->threads; id++) {
		const bool relay = relays(push, id);

		if (!is_wanted_by(push, id))
			continue;
		if (m == NULL && (m = message_new(s, event, by_event)) != NULL)
			(void)add_relaxed(&push->notifications, 1);
		if (m != NULL)
			mailbox_post(push, id, m, MAILBOX_WAKE | (relay ? MAILBOX_RELAY : 0));
		else
			mailbox_report(push, id,
			    &(struct losses){
				.event = monotonic_ns(), .relay = relay ? monotonic_ns() : 0});
	}
	push_message_release(&m);
}

static void
report(const struct subject *s, uint32_t class, const char *event)
{
	const struct server *server = s->push->server;
	const uint32_t flags = notify_flags(server);

	if (!(flags & class) || !load_relaxed(&server->settings->watch_enabled))
		return;
	if (flags & NOTIFY_KEYSPACE)
		post(s, slice_of_string(event), false);
	if (flags & NOTIFY_KEYEVENT)
		post(s, slice_of_string(event), true);
}

void
notify_report_miss(struct worker *w, unsigned db, struct slice key)
{
	const struct subject s = {.push = w->server->push, .db = db, .head = key};

	report(&s, NOTIFY_CLASS_MISS, "keymiss");
}

/* ---------------------------------------------------------------- the observer */

static void
report_plain(const struct subject *s, const struct store_mutation *m)
{
	if (m->event == STORE_EVENT_DELETE) {
		report(s, NOTIFY_CLASS_GENERIC, "del");
		return;
	}
	if (m->event == STORE_EVENT_SET)
		report(s, NOTIFY_CLASS_STRING, "set");
	if (m->view->exptime != 0)
		report(s, NOTIFY_CLASS_GENERIC, "expire");
	else if (m->event == STORE_EVENT_TOUCH)
		report(s, NOTIFY_CLASS_GENERIC, "persist");
}

/* In Redis, these commands delete the key that they replace. */
static bool
makes_new_key(const struct store_mutation *m)
{
	return m->event == STORE_EVENT_SET &&
	    (notify_change == NOTIFY_RENAME || notify_change == NOTIFY_COPY ||
		notify_change == NOTIFY_RESTORE);
}

static void
report_named(const struct subject *s, const struct store_mutation *m)
{
	const char *deleted = changes[notify_change].deleted;

	if (m->event != STORE_EVENT_DELETE || deleted == NULL)
		report(s, changes[notify_change].class, changes[notify_change].written);
	report(s, changes[notify_then].class, changes[notify_then].written);
	if (m->event == STORE_EVENT_DELETE)
		report(s, NOTIFY_CLASS_GENERIC, deleted != NULL ? deleted : "del");
}

static void
report_write(const struct subject *s, const struct store_mutation *m)
{
	if (m->origin != STORE_FROM_CLIENT || notify_change == NOTIFY_SILENT)
		return;
	if (m->created || makes_new_key(m))
		report(s, NOTIFY_CLASS_NEW, "new");
	if (notify_change == NOTIFY_PLAIN)
		report_plain(s, m);
	else
		report_named(s, m);
}

/* Replicas remove their copies too, and the store also reports flushed items as expired. */
static void
report_removal(const struct subject *s, const struct store_mutation *m)
{
	const uint32_t exptime = m->view->exptime;

	if (m->view->marks & STORE_COPY)
		return;
	if (m->event == STORE_EVENT_EVICT)
		report(s, NOTIFY_CLASS_EVICTED, "evicted");
	else if (exptime != 0 && exptime <= store_clock(s->push->server->store))
		report(s, NOTIFY_CLASS_EXPIRED, "expired");
}

static void
observe(void *push, const struct store_mutation *m)
{
	struct key_parts parts;
	struct subject s;

	if (m->key == NULL || m->event == STORE_EVENT_MARK ||
	    key_name_is_hidden(slice_of(m->key->data, m->key->len)))
		return;
	parts = key_name_parse(slice_of(m->key->data, m->key->len));
	s = (struct subject){push, parts.db, parts.head, parts.tail_len, m};
	if (m->event == STORE_EVENT_EVICT || m->event == STORE_EVENT_EXPIRE)
		report_removal(&s, m);
	else
		report_write(&s, m);
}

/* ---------------------------------------------------------------- the setting */

static bool
needs_observer(uint32_t flags)
{
	const uint32_t channels = NOTIFY_KEYSPACE | NOTIFY_KEYEVENT;

	return (flags & channels) != 0 && (flags & ~(channels | NOTIFY_CLASS_MISS)) != 0;
}

void
notify_apply(struct push *push, uint32_t flags)
{
	struct server *server = push->server;
	const bool had = needs_observer(notify_flags(server)), has = needs_observer(flags);

	store_relaxed(&server->notify_flags, flags);
	if (has && !had)
		store_observe(server->store, observe, push);
	else if (had && !has)
		store_unobserve(server->store, observe, push);
}

void
notify_change_store(struct push *push)
{
	if (needs_observer(notify_flags(push->server)))
		store_observe(push->server->store, observe, push);
}

void
notify_init(struct push *push)
{
	const char *option = push->server->settings->notify_keyspace_events;
	uint32_t flags = 0;

	lock_init(&push->setting_lock, LOCK_NOTIFY);
	if (option != NULL && notify_flags_parse(slice_of_string(option), &flags))
		notify_apply(push, flags);
}

void
notify_fini(struct push *push)
{
	notify_apply(push, 0);
	lock_fini(&push->setting_lock);
}

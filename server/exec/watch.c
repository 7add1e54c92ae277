/* server/exec/watch.c: see watch.h.
 *
 * One lock guards the list and all buffers. A thread holds it while it copies a line, and never while it waits; the
 * thread that evicts an item takes it under the lock of the item's stripe. A buffer is a ring of bytes that holds whole
 * lines.
 */
#include "server/exec/watch.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/lock.h"
#include "proto/escape.h"
#include "proto/reply.h"
#include "server/core/clock.h"
#include "server/core/endpoint.h"
#include "server/core/report.h"
#include "server/core/worker.h"
#include "server/exec/exec.h"
#include "server/exec/impl.h"
#include "server/settings/settings.h"

/* No line is longer: it has an escaped key, of up to 750 bytes, and a dozen short fields. */
#define LINE_BYTES 1280u

/* One watcher; the lock guards all but the report. Its lines are [head, head + count) of BUFFER, modulo capacity. */
struct watch {
	struct conn_report report;
	struct watchers *all;
	struct conn *conn;
	uint32_t streams;
	uint64_t skipped; /* lines lost since the last one that had room */
	size_t head, count, capacity;
	char buffer[];
};

struct watchers {
	struct lock lock;
	struct watch *list[WATCHERS_MAX];
	uint32_t count;
	uint32_t *wanted;       /* atomic: the streams of all watchers */
	uint64_t ids;           /* atomic: lines made */
	uint64_t sent, skipped; /* lines */
	const struct clock *clock;
	struct store *store;
	bool observing; /* the store calls `observe`: while some connection watches evictions */
};

/* ---------------------------------------------------------------- lines in */

/* Appends N bytes, for which there is room. */
static void
ring_put(struct watch *watch, const char *bytes, size_t n)
{
	size_t tail = (watch->head + watch->count) % watch->capacity;
	size_t first = n < watch->capacity - tail ? n : watch->capacity - tail;

	ASSERT(n <= watch->capacity - watch->count);
	memcpy(watch->buffer + tail, bytes, first);
	memcpy(watch->buffer, bytes + first, n - first);
	watch->count += n;
}

/* Appends LINE, behind a note of the lines that were lost before it; or counts LINE as lost, where the two have no
 * room. */
static void
watch_put(struct watch *watch, const char *line, size_t n)
{
	char note[48];
	size_t noted = 0;

	ASSERT(lock_is_held(&watch->all->lock));
	if (watch->skipped > 0)
		noted =
		    (size_t)snprintf(note, sizeof(note), "skipped=%" PRIu64 "\n", watch->skipped);
	if (watch->capacity - watch->count < n + noted) {
		watch->skipped++;
		watch->all->skipped++;
		return;
	}
	ring_put(watch, note, noted);
	ring_put(watch, line, n);
	watch->skipped = 0;
}

/* Wakes the worker that owns WATCH's connection, unless it was woken before and has not looked since. */
static void
watch_notify(struct watch *watch)
{
	struct worker *w = watch->conn->worker;
	uint64_t one = 1;
	ssize_t n;

	if (w->wake_fd < 0 || __atomic_exchange_n(&w->watch_ready, true, __ATOMIC_RELAXED))
		return;
	n = write(w->wake_fd, &one, sizeof(one));
	ASSERT(n == (ssize_t)sizeof(one) || errno == EAGAIN);
}

/* Gives LINE to all watchers of STREAM. */
static void
watchers_tell(struct watchers *all, enum watch_stream stream, const char *line, size_t n)
{
	lock_take(&all->lock);
	for (uint32_t i = 0; i < all->count; i++) {
		if (!(all->list[i]->streams & (1u << stream)))
			continue;
		watch_put(all->list[i], line, n);
		watch_notify(all->list[i]);
	}
	lock_release(&all->lock);
}

/* A line that is being written. */
struct line {
	size_t len;
	char bytes[LINE_BYTES];
};

static void line_add(struct line *line, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void
line_add(struct line *line, const char *format, ...)
{
	va_list arguments;
	int n;

	va_start(arguments, format);
	n = vsnprintf(line->bytes + line->len, LINE_BYTES - line->len, format, arguments);
	va_end(arguments);
	ASSERT(n >= 0 && (size_t)n < LINE_BYTES - line->len);
	line->len += (size_t)n;
}

static void
line_key(struct line *line, const struct store_key *key)
{
	char *p;

	line_add(line, " key=");
	ASSERT(LINE_BYTES - line->len > ESCAPED_MAX(PROTO_KEY_MAX));
	p = escape_key(line->bytes + line->len, slice_of(key->data, key->len));
	line->len = (size_t)(p - line->bytes);
}

static void
line_begin(struct watchers *all, struct line *line, const char *type)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_REALTIME, &now);
	line->len = 0;
	line_add(line, "ts=%lld.%06ld gid=%" PRIu64 " type=%s", (long long)now.tv_sec,
	    now.tv_nsec / 1000, add_relaxed(&all->ids, 1) + 1, type);
}

static void
line_tell(struct watchers *all, struct line *line, enum watch_stream stream)
{
	line_add(line, "\n");
	watchers_tell(all, stream, line->bytes, line->len);
}

/* ---------------------------------------------------------------- events */

void
watch_look(const struct worker *w, const struct store_key *key, struct watch_item *item)
{
	struct store_view view;

	do {
		*item = (struct watch_item){0};
		if (!store_read_begin(w->store, key, STORE_READ_META | STORE_READ_ANY, &view))
			return;
		*item =
		    (struct watch_item){store_view_class(w->store, &view), view.size, view.exptime};
	} while (!store_read_end(w->store, &view));
}

static void
tell_fetch(struct conn *c, const struct store_key *key, bool hit, const struct watch_item *item)
{
	struct watchers *all = c->worker->server->watchers;
	struct line line;

	line_begin(all, &line, "item_get");
	line_key(&line, key);
	line_add(&line, " status=%s clsid=%u cfd=%d size=%u", hit ? "found" : "not_found",
	    item->slab_class, c->fd, item->size);
	line_tell(all, &line, WATCH_FETCHERS);
}

void
watch_fetch(struct conn *c, const struct store_key *key, bool hit)
{
	struct watch_item item = {0};

	if (hit)
		watch_look(c->worker, key, &item);
	tell_fetch(c, key, hit, &item);
}

void
watch_lookup(struct conn *c, const struct store_key *key)
{
	struct watch_item item;

	watch_look(c->worker, key, &item);
	tell_fetch(c, key, item.slab_class != 0, &item);
}

static void
tell_store(struct conn *c, const char *command, const struct store_key *key,
    enum store_result result, const struct watch_item *item)
{
	static const char *const statuses[] = {
	    [STORE_OK] = "stored",
	    [STORE_NOT_STORED] = "not_stored",
	    [STORE_NOT_FOUND] = "not_found",
	    [STORE_EXISTS] = "exists",
	    [STORE_TOO_LARGE] = "too_large",
	    [STORE_NO_MEMORY] = "no_memory",
	};
	struct watchers *all = c->worker->server->watchers;
	uint32_t now = clock_now(all->clock), exptime = item->exptime;
	struct line line;

	line_begin(all, &line, "item_store");
	line_key(&line, key);
	line_add(&line, " status=%s cmd=%s ttl=%u clsid=%u cfd=%d size=%u", statuses[result],
	    command, exptime > now ? exptime - now : 0, item->slab_class, c->fd, item->size);
	line_tell(all, &line, WATCH_MUTATIONS);
}

/* The name of the classic command that does what CMD does. */
static const char *
store_name(const struct command *cmd)
{
	static const char *const names[OP_COUNT] = {
	    [OP_BIN_SET] = "set",
	    [OP_BIN_ADD] = "add",
	    [OP_BIN_REPLACE] = "replace",
	    [OP_BIN_APPEND] = "append",
	    [OP_BIN_PREPEND] = "prepend",
	};
	const bool is_ms = cmd->op == OP_MS || cmd->op == OP_REST_PUT;
	char mode = is_ms ? cmd->meta.mode : 0;

	if (mode == 'E')
		return "add";
	if (mode == 'A' || cmd->op == OP_BIN_APPEND)
		return "append";
	if (mode == 'P' || cmd->op == OP_BIN_PREPEND)
		return "prepend";
	if (is_ms && (cmd->meta.flags & META_FLAG('C')))
		return "cas";
	if (is_ms)
		return mode == 'R' ? "replace" : "set";
	if (cmd->op < OP_COUNT && names[cmd->op] != NULL)
		return cmd->cas != 0 ? "cas" : names[cmd->op];
	return command_infos[cmd->op].name;
}

void
watch_store(struct conn *c, const struct command *cmd, const struct store_key *key,
    enum store_result result)
{
	struct watch_item item = {
	    .size = result == STORE_TOO_LARGE ? 0 : cmd->size,
	    .exptime = exec_exptime(c->worker, cmd->exptime),
	};

	if (result == STORE_OK)
		watch_look(c->worker, key, &item);
	if (result == STORE_OK && item.slab_class == 0)
		item.size = cmd->size; /* expired at once */
	tell_store(c, store_name(cmd), key, result, &item);
}

void
watch_created(struct conn *c, const struct store_key *key)
{
	struct watch_item item;

	watch_look(c->worker, key, &item);
	tell_store(c, "add", key, STORE_OK, &item);
}

void
watch_delete(struct conn *c, const struct command *cmd, const struct store_key *key,
    const struct watch_item *item)
{
	struct watchers *all = c->worker->server->watchers;
	struct line line;

	line_begin(all, &line, "deleted");
	line_key(&line, key);
	line_add(&line, " cmd=%s clsid=%u size=%u",
	    cmd->op == OP_BIN_DELETE ? "delete" : command_infos[cmd->op].name, item->slab_class,
	    item->size);
	line_tell(all, &line, WATCH_DELETIONS);
}

static void
tell_connection(struct conn *c, const char *type, const char *reason)
{
	static const char *const transports[] = {
	    [ENDPOINT_UNKNOWN] = "unknown",
	    [ENDPOINT_TCP] = "tcp",
	    [ENDPOINT_TCP6] = "tcp",
	    [ENDPOINT_UNIX] = "local",
	};
	struct watchers *all = c->worker->server->watchers;
	char host[INET6_ADDRSTRLEN];
	struct line line;

	endpoint_host(&c->endpoint, host);
	line_begin(all, &line, type);
	line_add(&line, " rip=%s rport=%u transport=%s",
	    c->endpoint.transport == ENDPOINT_UNIX ? "unix" : host, c->endpoint.port,
	    transports[c->endpoint.transport]);
	if (reason != NULL)
		line_add(&line, " reason=%s", reason);
	line_add(&line, " cfd=%d", c->fd);
	line_tell(all, &line, WATCH_CONNEVENTS);
}

void
watch_opened(struct conn *c)
{
	if (watch_wanted(c->worker, WATCH_CONNEVENTS))
		tell_connection(c, "conn_new", NULL);
}

void
watch_closed(struct conn *c)
{
	static const char *const reasons[] = {
	    [CONN_ERROR] = "error",
	    [CONN_NORMAL] = "normal",
	    [CONN_IDLE] = "idle_timeout",
	    [CONN_SHUTDOWN] = "shutdown",
	};

	if (watch_wanted(c->worker, WATCH_CONNEVENTS))
		tell_connection(c, "conn_close", reasons[c->reason]);
}

/* Tells evictions. The store calls it, on the thread that evicts and under the lock of the item's stripe. */
static void
observe(void *context, const struct store_mutation *mutation)
{
	struct watchers *all = context;
	const struct store_view *view = mutation->view;
	struct line line;
	int64_t ttl = -1;

	if (mutation->event != STORE_EVENT_EVICT ||
	    !(load_relaxed(all->wanted) & (1u << WATCH_EVICTIONS)))
		return;
	if (view->exptime != 0)
		ttl = (int64_t)view->exptime - clock_now(all->clock);
	line_begin(all, &line, "eviction");
	line_key(&line, mutation->key);
	line_add(&line, " fetch=%s ttl=%" PRId64 " la=%u clsid=%d size=%u",
	    view->fetched ? "yes" : "no", ttl, view->age, mutation->slab_class, view->size);
	line_tell(all, &line, WATCH_EVICTIONS);
}

/* ---------------------------------------------------------------- lines out */

/* Moves the next block of lines from the buffer to the connection. */
static enum report_result
watch_more(struct conn *c, struct conn_report *report)
{
	struct watch *watch = (struct watch *)report;
	struct watchers *all = watch->all;
	size_t n;
	char *p;

	p = outq_reserve(&c->out, &c->worker->source, OUTQ_BLOCK);
	if (p == NULL)
		return REPORT_WAIT;
	lock_take(&all->lock);
	n = watch->capacity - watch->head;
	if (n > watch->count)
		n = watch->count;
	if (n > OUTQ_BLOCK)
		n = OUTQ_BLOCK;
	memcpy(p, watch->buffer + watch->head, n);
	watch->head = (watch->head + n) % watch->capacity;
	watch->count -= n;
	for (size_t i = 0; i < n; i++)
		all->sent += p[i] == '\n';
	lock_release(&all->lock);
	outq_commit(&c->out, p + n);
	return n > 0 ? REPORT_MORE : REPORT_WAIT;
}

/* Sets which streams are watched, after the list has changed, and observes the store if evictions are among them. */
static void
update_wanted(struct watchers *all)
{
	uint32_t wanted = 0;
	bool evictions;

	ASSERT(lock_is_held(&all->lock));
	for (uint32_t i = 0; i < all->count; i++)
		wanted |= all->list[i]->streams;
	(void)__atomic_fetch_or(all->wanted, wanted, __ATOMIC_RELAXED);
	(void)__atomic_fetch_and(all->wanted, wanted | WATCHED_BY_OTHERS, __ATOMIC_RELAXED);
	evictions = (wanted & (1u << WATCH_EVICTIONS)) != 0;
	if (evictions && !all->observing)
		store_observe(all->store, observe, all);
	else if (!evictions && all->observing)
		store_unobserve(all->store, observe, all);
	all->observing = evictions;
}

static void
watch_free(struct conn_report *report)
{
	struct watch *watch = (struct watch *)report;
	struct watchers *all = watch->all;

	lock_take(&all->lock);
	for (uint32_t i = 0; i < all->count; i++)
		if (all->list[i] == watch)
			all->list[i] = all->list[--all->count];
	update_wanted(all);
	lock_release(&all->lock);
	free(watch);
}

void
watch_wake(struct worker *w)
{
	struct watchers *all = w->server->watchers;

	if (!__atomic_exchange_n(&w->watch_ready, false, __ATOMIC_RELAXED))
		return;
	lock_take(&all->lock);
	for (uint32_t i = 0; i < all->count; i++)
		if (all->list[i]->conn->worker == w)
			conn_wake(all->list[i]->conn);
	lock_release(&all->lock);
}

static struct watch *
watch_new(struct conn *c, uint32_t streams)
{
	size_t capacity = c->worker->server->settings->watcher_logbuf_size;
	struct watch *watch = malloc(sizeof(*watch) + capacity);

	if (watch == NULL)
		return NULL;
	*watch = (struct watch){
	    .report = {.more = watch_more, .free = watch_free},
	    .all = c->worker->server->watchers,
	    .conn = c,
	    .streams = streams,
	    .capacity = capacity,
	};
	return watch;
}

/* Puts WATCH into the list. False where WATCHERS_MAX are there. */
static bool
watch_add(struct watchers *all, struct watch *watch)
{
	bool room;

	lock_take(&all->lock);
	room = all->count < WATCHERS_MAX;
	if (room)
		all->list[all->count++] = watch;
	update_wanted(all);
	lock_release(&all->lock);
	return room;
}

void
exec_watch(struct conn *c, const struct command *cmd, const struct store_key *key UNUSED)
{
	struct server *server = c->worker->server;
	struct watch *watch;

	if (!load_relaxed(&server->settings->watch_enabled)) {
		exec_reply(c, REPLY_WATCH_OFF);
		return;
	}
	if (behind_others(c)) {
		exec_reply(c, REPLY_WATCH_PIPELINED);
		return;
	}
	if (cmd->admin.numbers[0] == 0) {
		exec_reply(c, REPLY_ERROR);
		return;
	}
	if ((watch = watch_new(c, (uint32_t)cmd->admin.numbers[0])) == NULL) {
		exec_reply(c, REPLY_WATCH_FAILED);
		return;
	}
	if (!watch_add(server->watchers, watch)) {
		free(watch);
		exec_reply(c, REPLY_WATCH_TOO_MANY);
		return;
	}
	exec_reply(c, REPLY_OK);
	report_begin(c, &watch->report);
}

/* ---------------------------------------------------------------- the list */

struct watchers *
watchers_new(struct store *st, const struct clock *clock, uint32_t *watched)
{
	struct watchers *all = calloc(1, sizeof(*all));

	if (all == NULL)
		return NULL;
	lock_init(&all->lock, LOCK_WATCH);
	all->clock = clock;
	all->store = st;
	all->wanted = watched;
	return all;
}

void
watchers_change_store(struct watchers *all, struct store *st, const struct clock *clock)
{
	ASSERT(all->count == 0);
	all->store = st;
	all->clock = clock;
}

void
watchers_free(struct watchers **watchers)
{
	struct watchers *all = *watchers;

	*watchers = NULL;
	if (all == NULL)
		return;
	ASSERT(all->count == 0);
	lock_fini(&all->lock);
	free(all);
}

void
watch_stats(struct watchers *all, struct watch_stats *stats)
{
	lock_take(&all->lock);
	*stats = (struct watch_stats){
	    .lines = load_relaxed(&all->ids),
	    .sent = all->sent,
	    .skipped = all->skipped,
	    .watchers = all->count,
	};
	lock_release(&all->lock);
}

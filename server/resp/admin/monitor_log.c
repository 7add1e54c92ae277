/* server/resp/admin/monitor_log.c: see monitor_log.h.
 *
 * The log is a ring of bytes in the form of an answer. A position counts all bytes that were ever
 * appended, so a reader has lost lines if it is more than MONITOR_LOG_SIZE behind the end.
 */
#include "server/resp/admin/monitor_log.h"

#include <endian.h>
#include <stdlib.h>

#include "base/monotonic.h"
#include "server/core/load_gate.h"
#include "server/exec/watch.h"
#include "server/resp/admin/admin.h"
#include "server/settings/settings.h"

/* A read keeps the log open so long, plus the longest time that a round of reads can take. */
#define LEASE_MS 2000u

struct monitor_log {
	struct alarm alarm; /* the first member; set by OPENER while the log is open */
	struct worker *opener;

	struct lock lock;
	char *ring GUARDED_BY(lock); /* NULL: the log is closed */
	uint64_t end GUARDED_BY(lock);
	uint64_t closes_at GUARDED_BY(lock); /* as monotonic_ms */
};

struct monitor_log *
monitor_log_new(void)
{
	struct monitor_log *log = malloc(sizeof(*log));

	if (log == NULL)
		return NULL;
	*log = (struct monitor_log){.end = 1};
	lock_init(&log->lock, LOCK_MONITOR);
	return log;
}

void
monitor_log_free(struct monitor_log **log)
{
	struct monitor_log *l = *log;

	*log = NULL;
	if (l == NULL)
		return;
	lock_take(&l->lock);
	free(l->ring);
	lock_release(&l->lock);
	lock_fini(&l->lock);
	free(l);
}

bool
monitor_log_is_enabled(const struct worker *w)
{
	const struct settings *s = w->server->settings;

	return load_relaxed(&s->watch_enabled) && load_relaxed(&s->dump_enabled);
}

/* ---------------------------------------------------------------- the ring */

static size_t
bytes_before_wrap(uint64_t position, size_t n)
{
	const size_t left = MONITOR_LOG_SIZE - position % MONITOR_LOG_SIZE;

	return n < left ? n : left;
}

static void
put(struct monitor_log *log, const void *bytes, size_t n) REQUIRES(log->lock)
{
	const size_t first = bytes_before_wrap(log->end, n);

	memcpy(log->ring + log->end % MONITOR_LOG_SIZE, bytes, first);
	memcpy(log->ring, (const char *)bytes + first, n - first);
	log->end += n;
}

static void
get(const struct monitor_log *log, uint64_t position, void *bytes, size_t n) REQUIRES(log->lock)
{
	const size_t first = bytes_before_wrap(position, n);

	memcpy(bytes, log->ring + position % MONITOR_LOG_SIZE, first);
	memcpy((char *)bytes + first, log->ring, n - first);
}

static void
outrun_readers(struct monitor_log *log) REQUIRES(log->lock)
{
	log->end += MONITOR_LOG_SIZE + 1;
}

/* The clock is read under the lock, so that the times rise. */
void
monitor_log_append(struct worker *w, struct slice lines)
{
	struct monitor_log *log = admin_of(w)->log;
	struct slice line;
	uint64_t time;

	/* As in Redis, a load is not shown. */
	if (load_gate_is_closed(w->server))
		return;
	lock_take(&log->lock);
	time = htole64(clock_read_ns(CLOCK_REALTIME) / 1000);
	while (log->ring != NULL && slice_take_counted(&lines, &line) &&
	    line.len <= MONITOR_LINE_MAX) {
		put(log, &time, sizeof(time));
		put(log, line.ptr - sizeof(uint32_t), sizeof(uint32_t) + line.len);
	}
	lock_release(&log->lock);
}

void
monitor_log_lose(struct worker *w)
{
	struct monitor_log *log = admin_of(w)->log;

	lock_take(&log->lock);
	outrun_readers(log);
	lock_release(&log->lock);
}

/* ---------------------------------------------------------------- opening and closing */

static void
close_if_unread(struct alarm *alarm)
{
	struct monitor_log *log = (struct monitor_log *)alarm;
	struct worker *w = log->opener;
	char *ring = NULL;

	lock_take(&log->lock);
	if (monotonic_ms() >= log->closes_at) {
		ring = log->ring;
		log->ring = NULL;
		outrun_readers(log);
		(void)__atomic_fetch_and(
		    &w->server->watched, ~WATCHED_BY_MONITOR, __ATOMIC_RELAXED);
	}
	lock_release(&log->lock);
	if (ring == NULL)
		alarm_set(w, alarm, worker_clock_ms(w) + LEASE_MS / 4);
	free(ring);
}

/* False if memory is out. */
static bool
keep_open(struct worker *w, struct monitor_log *log)
{
	bool opens, is_open;

	lock_take(&log->lock);
	log->closes_at = monotonic_ms() + LEASE_MS + w->server->settings->peer_timeout;
	opens = log->ring == NULL && (log->ring = calloc(1, MONITOR_LOG_SIZE)) != NULL;
	if (opens)
		(void)__atomic_fetch_or(&w->server->watched, WATCHED_BY_MONITOR, __ATOMIC_RELAXED);
	is_open = log->ring != NULL;
	lock_release(&log->lock);
	if (opens) {
		log->opener = w;
		log->alarm.ring = close_if_unread;
		alarm_set(w, &log->alarm, worker_clock_ms(w) + LEASE_MS);
	}
	return is_open;
}

/* ---------------------------------------------------------------- reading */

/* Where a read from FROM ends, or 0 if no line begins there. Lines after UNTIL are left to the next
 * read, because other nodes may have answered before they logged an earlier command. Lines after NOW
 * are from before the clock was set back. */
static uint64_t
end_of_read(const struct monitor_log *log, uint64_t from, uint64_t until, uint64_t now,
    uint64_t room) REQUIRES(log->lock)
{
	uint64_t at = from, time;
	uint32_t size;

	if (log->ring == NULL || from > log->end || log->end - from > MONITOR_LOG_SIZE)
		return 0;
	while (at < log->end && at - from < room) {
		get(log, at, &time, sizeof(time));
		get(log, at + sizeof(time), &size, sizeof(size));
		if (le32toh(size) > MONITOR_LINE_MAX)
			return 0;
		if (le64toh(time) > until && le64toh(time) <= now)
			break;
		at += MONITOR_LINE_HEAD + le32toh(size);
	}
	return at <= log->end ? at : 0;
}

static bool
answer_read(struct worker *w, struct slice question, struct buffer *answer)
{
	uint64_t from, until, room, now, to;
	struct monitor_log *log;
	char *p;

	if (w->server->resp == NULL || !monitor_log_is_enabled(w) ||
	    !slice_take_u64(&question, &from) || !slice_take_u64(&question, &until) ||
	    !slice_take_u64(&question, &room) || room > MONITOR_READ_MAX)
		return false;
	if (!keep_open(w, log = admin_of(w)->log))
		return false;
	lock_take(&log->lock);
	from = from != 0 ? from : log->end;
	now = clock_read_ns(CLOCK_REALTIME) / 1000;
	to = end_of_read(log, from, until, now, room);
	buffer_append_u64(answer, to);
	buffer_append_u64(answer, now);
	if (to > from && (p = buffer_extend(answer, to - from)) != NULL)
		get(log, from, p, to - from);
	lock_release(&log->lock);
	return true;
}

const struct survey_topic monitor_topic = {SURVEY_MONITOR, answer_read};

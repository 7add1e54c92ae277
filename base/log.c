/* base/log.c: see log.h. A thread builds its line on the stack and writes it with one call, so that the lines of
 * several threads never mix. Nothing here asserts while it writes a line: a panic logs, too. */
#include "base/log.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/atomics.h"
#include "base/json.h"
#include "base/log_queue.h"

static const struct {
	const char *name;
	int priority;
} levels[] = {
    [LOG_LEVEL_ERROR] = {"error", LOG_ERR},
    [LOG_LEVEL_WARN] = {"warning", LOG_WARNING},
    [LOG_LEVEL_NOTICE] = {"notice", LOG_NOTICE},
    [LOG_LEVEL_INFO] = {"info", LOG_INFO},
    [LOG_LEVEL_DEBUG] = {"debug", LOG_DEBUG},
};

static const char *log_ident = "ringcache";
static bool log_to_syslog, log_as_json, log_with_time;
static _Atomic enum log_level log_level_now = LOG_LEVEL_WARN;

/* Atomic: the lines dropped by this process and by those that it forks after log_init, and the
 * lines of this process that the log has not reported yet. */
static uint64_t own_dropped, *dropped = &own_dropped, unreported;

static void
share_dropped_count(void)
{
	void *shared;

	if (dropped != &own_dropped)
		return;
	shared =
	    mmap(NULL, sizeof(*dropped), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (shared != MAP_FAILED)
		dropped = shared;
}

void
log_init(const char *ident, enum log_level level, bool to_syslog)
{
	share_dropped_count();
	log_ident = ident;
	log_to_syslog = to_syslog;
	log_set_level(level);
	if (to_syslog)
		openlog(ident, LOG_PID | LOG_NDELAY, LOG_DAEMON);
}

void
log_set_json(bool json)
{
	log_as_json = json;
}

void
log_show_time(void)
{
	log_with_time = true;
}

void
log_set_level(enum log_level level)
{
	ASSERT(level <= LOG_LEVEL_DEBUG);
	atomic_store_explicit(&log_level_now, level, memory_order_relaxed);
}

enum log_level
log_get_level(void)
{
	return atomic_load_explicit(&log_level_now, memory_order_relaxed);
}

/* Finishes the text that snprintf left in LINE and counted as LEN bytes: cuts it where it is too long, replaces control
 * characters and appends a newline. Returns the length of the line. */
static size_t
line_finish(char *line, size_t len)
{
	if (len > LOG_LINE_MAX - 1) {
		len = LOG_LINE_MAX - 1;
		memcpy(line + len - 3, "...", 3);
	}
	for (size_t i = 0; i < len; i++) {
		if ((unsigned char)line[i] < ' ' || line[i] == 0x7f)
			line[i] = '?';
	}
	line[len] = '\n';
	return len + 1;
}

/* Writes "ident: level: text" to LINE, which has LOG_LINE_MAX bytes, and returns its length. *HEAD is set to the offset
 * of the text. */
static size_t __attribute__((format(printf, 4, 0)))
line_build(char *line, size_t *head, enum log_level level, const char *fmt, va_list ap)
{
	int n = snprintf(line, LOG_LINE_MAX, "%s: %s: ", log_ident, levels[level].name);
	size_t len = n > 0 ? (size_t)n : 0;

	*head = len < LOG_LINE_MAX ? len : 0;
	if (len < LOG_LINE_MAX) {
		n = vsnprintf(line + len, LOG_LINE_MAX - len, fmt, ap);
		len += n > 0 ? (size_t)n : 0;
	}
	return line_finish(line, len);
}

#define TIME_MAX 64

static const char *
time_build(char text[TIME_MAX])
{
	struct timespec now;
	struct tm utc;
	size_t len;

	(void)clock_gettime(CLOCK_REALTIME, &now);
	len = strftime(text, TIME_MAX / 2, "%Y-%m-%dT%H:%M:%S", gmtime_r(&now.tv_sec, &utc));
	(void)snprintf(text + len, TIME_MAX / 2, ".%03ldZ", now.tv_nsec / 1000000);
	return text;
}

/* ---------------------------------------------------------------- JSON */

/* The most bytes of a line as JSON. */
#define JSON_MAX (JSON_TEXT_MAX(LOG_LINE_MAX) + 100)

/* Writes TEXT as an object to LINE, which has JSON_MAX bytes, and returns its length. */
static size_t
json_build(char *line, enum log_level level, const char *text, size_t n)
{
	char when[TIME_MAX], *p = line;

	p += snprintf(line, JSON_MAX, "{\"time\":\"%s\",\"level\":\"%s\",\"message\":\"",
	    time_build(when), levels[level].name);
	p = json_text(p, slice_of(text, n));
	memcpy(p, "\"}\n", 3);
	return (size_t)(p + 3 - line);
}

/* Writes the line as it is queued to OUT, which has JSON_MAX bytes, and returns its length. A line
 * for syslog begins with the digit of its level. */
static size_t __attribute__((format(printf, 3, 0)))
record_build(char *out, enum log_level level, const char *fmt, va_list ap)
{
	char line[LOG_LINE_MAX];
	size_t head, len = line_build(line, &head, level, fmt, ap);

	if (log_to_syslog) {
		out[0] = (char)('0' + level);
		memcpy(out + 1, line + head, len - head);
		return 1 + len - head;
	}
	if (log_as_json)
		return json_build(out, level, line + head, len - head - 1);
	head = log_with_time ? strlen(time_build(out)) : 0;
	if (head > 0)
		out[head++] = ' ';
	memcpy(out + head, line, len);
	return head + len;
}

static size_t __attribute__((format(printf, 3, 4)))
record_format(char *out, enum log_level level, const char *fmt, ...)
{
	va_list ap;
	size_t len;

	va_start(ap, fmt);
	len = record_build(out, level, fmt, ap);
	va_end(ap);
	return len;
}

/* ---------------------------------------------------------------- output */

/* False if stderr fails. Another process may have made the shared descriptor non-blocking. */
static bool
write_stderr(const char *bytes, size_t len)
{
	while (len > 0) {
		struct pollfd writable = {.fd = STDERR_FILENO, .events = POLLOUT};
		ssize_t n = write(STDERR_FILENO, bytes, len);

		if (n > 0) {
			bytes += n;
			len -= (size_t)n;
		} else if (n < 0 && errno == EAGAIN && log_queue_runs()) {
			(void)poll(&writable, 1, -1);
		} else if (n == 0 || errno != EINTR) {
			return false;
		}
	}
	return true;
}

static bool
write_records(const char *records, size_t len)
{
	if (!log_to_syslog)
		return write_stderr(records, len);
	syslog(levels[records[0] - '0'].priority, "%.*s", (int)len - 2, records + 1);
	return true;
}

static void
count_dropped(uint64_t lines)
{
	(void)add_relaxed(dropped, lines);
	(void)add_relaxed(&unreported, lines);
}

static void
report_dropped(void)
{
	uint64_t lines = load_relaxed(&unreported);
	char record[JSON_MAX];

	if (lines > 0 &&
	    write_records(record,
		record_format(record, LOG_LEVEL_WARN,
		    "dropped %llu log lines because the log was blocked or could not be written",
		    (unsigned long long)lines)))
		(void)sub_relaxed(&unreported, lines);
}

/* Returns how many of the LEN bytes at LINES go into one write, and counts their lines. A write of
 * up to PIPE_BUF bytes does not mix with those of other processes (pipe(7)). */
static size_t
next_batch(const char *lines, size_t len, uint64_t *count)
{
	size_t batch = 0;

	for (*count = 0; batch < len; ++*count) {
		size_t end =
		    (size_t)((const char *)memchr(lines + batch, '\n', len - batch) - lines) + 1;

		if (batch > 0 && (end > PIPE_BUF || log_to_syslog))
			break;
		batch = end;
	}
	return batch;
}

static void
write_queued(const char *lines, size_t len)
{
	bool works = true;

	while (len > 0) {
		uint64_t count;
		size_t batch = next_batch(lines, len, &count);

		works = write_records(lines, batch);
		if (!works)
			count_dropped(count);
		lines += batch;
		len -= batch;
	}
	if (works)
		report_dropped();
}

/* ---------------------------------------------------------------- all lines */

/* How long a process that exits waits for a log that is blocked. */
#define FLUSH_MS 1000u

/* A line for a regular file is written before its caller continues, so that an audit line precedes
 * the reply. A disk that takes longer than this is not waited for. */
#define FILE_MS 20u

/* Many short waits would add up to a failover. So a thread waits for at most FILE_BUDGET_US in each
 * period of FILE_PERIOD_US. */
#define FILE_BUDGET_US 100000u
#define FILE_PERIOD_US 500000u

static bool is_file;

bool
log_start(void)
{
	struct stat info;

	store_relaxed(&is_file, fstat(STDERR_FILENO, &info) == 0 && S_ISREG(info.st_mode));
	store_relaxed(&unreported, 0);
	return log_queue_start(write_queued);
}

void
log_stop(void)
{
	log_queue_stop(FLUSH_MS);
}

uint64_t
log_dropped(void)
{
	return load_relaxed(dropped);
}

/* Not monotonic_us, which asserts. */
static uint64_t
now_us(void)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static void
wait_for_file(void)
{
	static _Thread_local uint64_t period_end, waited;
	const uint64_t begun = now_us();

	if (begun >= period_end) {
		period_end = begun + FILE_PERIOD_US;
		waited = 0;
	}
	if (waited >= FILE_BUDGET_US)
		return;
	log_queue_follow(FILE_MS);
	waited += now_us() - begun;
}

static void
submit(const char *record, size_t len, bool last)
{
	if (!(log_queue_runs() ? log_queue_add(record, len, last) : write_records(record, len)))
		count_dropped(1);
	else if (load_relaxed(&is_file) && !log_to_syslog && log_queue_runs())
		wait_for_file();
}

void
log_write(enum log_level level, const char *fmt, ...)
{
	int saved_errno = errno;
	char record[JSON_MAX];
	va_list ap;

	if (level > log_get_level())
		return;
	va_start(ap, fmt);
	submit(record, record_build(record, level, fmt, ap), false);
	va_end(ap);
	errno = saved_errno;
}

void
log_last(const char *fmt, ...)
{
	char record[JSON_MAX];
	va_list ap;

	va_start(ap, fmt);
	submit(record, record_build(record, LOG_LEVEL_ERROR, fmt, ap), true);
	va_end(ap);
	log_queue_flush(FLUSH_MS);
}

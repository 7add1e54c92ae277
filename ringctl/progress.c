/* ringctl/progress.c: see progress.h. */
#include "ringctl/progress.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/monotonic.h"

#define PERIOD          100u /* milliseconds; it divides the next two */
#define TERMINAL_PERIOD 200u
#define LOG_PERIOD      5000u
#define LINE_BYTES      200u
#define CHECK_SHARE     0.2 /* of the time that the import of a file takes, roughly */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t ended = PTHREAD_COND_INITIALIZER;

/* All under LOCK. */
static struct display {
	const char *label;
	pthread_t thread;
	bool has_thread, running, on_terminal, drawn;
	uint64_t began;          /* monotonic_ms */
	uint64_t done[2], total; /* DONE by enum progress_unit */
	uint64_t size;           /* the first part of TOTAL; a check may read its file twice */
	enum progress_unit unit;
} display;

static const char *reported_label; /* NULL: no parent wants reports */

/* ---------------------------------------------------------------- numbers for people */

const char *
human_count(char text[HUMAN_MAX], uint64_t count)
{
	char digits[HUMAN_MAX], *p = text;
	const int len = snprintf(digits, sizeof(digits), "%" PRIu64, count);

	for (int i = 0; i < len; i++) {
		if (i > 0 && (len - i) % 3 == 0)
			*p++ = ',';
		*p++ = digits[i];
	}
	*p = '\0';
	return text;
}

const char *
human_bytes(char text[HUMAN_MAX], uint64_t bytes)
{
	static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
	double value = (double)bytes;
	unsigned unit = 0;

	for (; value >= 1024; unit++)
		value /= 1024;
	(void)snprintf(text, HUMAN_MAX, "%.*f %s", unit > 0, value, units[unit]);
	return text;
}

const char *
human_duration(char text[HUMAN_MAX], uint64_t seconds)
{
	const uint64_t minutes = seconds / 60, hours = minutes / 60;

	if (minutes == 0)
		(void)snprintf(text, HUMAN_MAX, "%" PRIu64 " s", seconds);
	else if (hours == 0)
		(void)snprintf(
		    text, HUMAN_MAX, "%" PRIu64 " min %" PRIu64 " s", minutes, seconds % 60);
	else if (hours < 24)
		(void)snprintf(
		    text, HUMAN_MAX, "%" PRIu64 " h %" PRIu64 " min", hours, minutes % 60);
	else
		(void)snprintf(
		    text, HUMAN_MAX, "%" PRIu64 " d %" PRIu64 " h", hours / 24, hours % 24);
	return text;
}

/* ---------------------------------------------------------------- the line */

static void
describe(char line[LINE_BYTES])
{
	const double seconds = (double)(monotonic_ms() - display.began + 1) / 1000;
	const uint64_t items = display.done[PROGRESS_ITEMS], done = display.done[display.unit];
	char count[HUMAN_MAX], bytes[HUMAN_MAX], rate[HUMAN_MAX], time[HUMAN_MAX];
	char percent[HUMAN_MAX] = "", left[2 * HUMAN_MAX] = "";

	/* The total is an estimate, which the work may exceed. */
	if (done > 0 && done < display.total) {
		const double part = (double)done / (double)display.total;

		(void)snprintf(percent, sizeof(percent), "%u%%, ", (unsigned)(100 * part));
		(void)snprintf(left, sizeof(left), ", %s left",
		    human_duration(time, (uint64_t)(seconds / part - seconds) + 1));
	}
	(void)snprintf(line, LINE_BYTES, "%s: %s items, %s, %s%s items/s%s", display.label,
	    human_count(count, items), human_bytes(bytes, display.done[PROGRESS_BYTES]), percent,
	    human_count(rate, (uint64_t)((double)items / seconds)), left);
}

static void
redraw(const char *line)
{
	struct winsize size = {0};

	/* A line that wraps could not be redrawn. */
	(void)ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
	(void)fprintf(stderr, "\r%.*s\033[K", size.ws_col > 0 ? size.ws_col - 1 : 79, line);
	display.drawn = true;
}

static void
draw(void)
{
	char line[LINE_BYTES];

	describe(line);
	if (display.on_terminal)
		redraw(line);
	else
		(void)fprintf(stderr, "%s\n", line);
}

static void
erase(void)
{
	if (display.drawn)
		(void)fputs("\r\033[K", stderr);
	display.drawn = false;
}

static void
report(void)
{
	const uint64_t done = display.done[PROGRESS_BYTES];
	double share;

	if (reported_label == NULL || display.unit != PROGRESS_BYTES)
		return;
	share = done < display.total ? (double)done / (double)display.total : 1;
	if (strcmp(display.label, reported_label) == 0)
		share = 1 - (1 - share) * (1 - CHECK_SHARE);
	else
		share *= CHECK_SHARE;
	(void)fprintf(stderr, "progress %" PRIu64 " %" PRIu64 "\n",
	    (uint64_t)(share * (double)display.size), display.size);
}

static void *
keep_drawing(void *unused)
{
	(void)pthread_mutex_lock(&lock);
	for (uint64_t waited = PERIOD; display.running; waited += PERIOD) {
		const uint64_t due = monotonic_ms() + PERIOD;
		const struct timespec until = {(time_t)(due / 1000), (long)(due % 1000) * 1000000};

		if (pthread_cond_clockwait(&ended, &lock, CLOCK_MONOTONIC, &until) == 0 ||
		    !display.running)
			continue;
		report();
		if (waited % (display.on_terminal ? TERMINAL_PERIOD : LOG_PERIOD) == 0)
			draw();
	}
	(void)pthread_mutex_unlock(&lock);
	return unused;
}

/* ---------------------------------------------------------------- the interface */

void
progress_report_to_parent(const char *label)
{
	reported_label = label;
}

void
progress_begin(const char *label)
{
	(void)pthread_mutex_lock(&lock);
	display = (struct display){
	    .label = label,
	    .running = true,
	    .on_terminal = isatty(STDERR_FILENO) == 1,
	    .began = monotonic_ms(),
	};
	display.has_thread = pthread_create(&display.thread, NULL, keep_drawing, NULL) == 0;
	(void)pthread_mutex_unlock(&lock);
}

void
progress_erase(void)
{
	(void)pthread_mutex_lock(&lock);
	erase();
	display.running = false;
	(void)pthread_cond_signal(&ended);
	(void)pthread_mutex_unlock(&lock);
}

void
progress_end(void)
{
	progress_erase();
	if (display.has_thread)
		(void)pthread_join(display.thread, NULL);
	display.has_thread = false;
	(void)pthread_mutex_lock(&lock);
	report();
	(void)pthread_mutex_unlock(&lock);
}

void
progress_expect(enum progress_unit unit, uint64_t amount)
{
	(void)pthread_mutex_lock(&lock);
	display.unit = unit;
	if (display.total == 0)
		display.size = amount;
	display.total += amount;
	report();
	(void)pthread_mutex_unlock(&lock);
}

void
progress_add(uint64_t items, uint64_t bytes)
{
	(void)pthread_mutex_lock(&lock);
	display.done[PROGRESS_ITEMS] += items;
	display.done[PROGRESS_BYTES] += bytes;
	(void)pthread_mutex_unlock(&lock);
}

void
progress_show(const char *line)
{
	(void)pthread_mutex_lock(&lock);
	redraw(line);
	(void)pthread_mutex_unlock(&lock);
}

void
progress_note(const char *format, ...)
{
	va_list arguments;

	(void)pthread_mutex_lock(&lock);
	erase();
	flockfile(stderr);
	(void)fputs("ringctl: ", stderr);
	va_start(arguments, format);
	(void)vfprintf(stderr, format, arguments);
	va_end(arguments);
	(void)fputc('\n', stderr);
	funlockfile(stderr);
	(void)pthread_mutex_unlock(&lock);
}

/* ringctl/progress.h: shows the progress of long work on standard error.
 *
 *	restore: 1,204,000 items, 161.3 MiB, 40%, 1,130,000 items/s, 2 s left
 *
 * A terminal gets one line that is redrawn, and erased at the end. Anything else gets a new line
 * every five seconds, so short work prints nothing. One display runs at a time.
 */
#ifndef RINGCTL_PROGRESS_H
#define RINGCTL_PROGRESS_H

#include <stdint.h>

enum progress_unit { PROGRESS_ITEMS, PROGRESS_BYTES };

/* Starts the display, with a thread of its own. LABEL must stay valid until progress_end. */
void progress_begin(const char *label);
void progress_end(void);

/* Call this before any display. Those that count bytes then also print "progress DONE TOTAL" several
 * times a second, for the server that has started this process. The display with LABEL, which must
 * stay valid, continues the count of the check before it. */
void progress_report_to_parent(const char *label);

/* Any thread may call the following functions. */

/* Adds AMOUNT to the expected total. Without a total, the line has no percentage and no time. */
void progress_expect(enum progress_unit unit, uint64_t amount);

/* Adds to the work done. It takes a lock, so call it for a batch and not for each item. */
void progress_add(uint64_t items, uint64_t bytes);

/* Draws the caller's own LINE on a terminal, instead of a display. */
void progress_show(const char *line);

/* Prints a line of its own on standard error, with "ringctl: " in front. */
void progress_note(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Stops the display and erases its line, so that an error message can follow. */
void progress_erase(void);

/* ---------------------------------------------------------------- numbers for people */

#define HUMAN_MAX 32u

/* Write "1,204,000", "161.3 MiB" and "3 h 12 min" to TEXT, and return it. */
const char *human_count(char text[HUMAN_MAX], uint64_t count);
const char *human_bytes(char text[HUMAN_MAX], uint64_t bytes);
const char *human_duration(char text[HUMAN_MAX], uint64_t seconds);

#endif

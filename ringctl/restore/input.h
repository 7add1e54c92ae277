/* ringctl/restore/input.h: the selected items of a backup file, a pipe or journals.
 *
 * The thread that opens an input calls all functions. Do not copy the struct.
 */
#ifndef RINGCTL_RESTORE_INPUT_H
#define RINGCTL_RESTORE_INPUT_H

#include "base/buffer.h"
#include "ringctl/backup/infile.h"
#include "ringctl/backup/journal_source.h"
#include "ringctl/ringctl.h"

#define INPUT_LANES 4u

struct input {
	const struct options *o;
	const char *name; /* for messages */
	uint64_t created; /* Unix time */
	bool is_journal;
	struct journal_source journal;
	struct infile file;

	/* Valid after a pass. */
	bool was_read;
	struct backup_totals totals; /* without the filter */
	uint64_t selected;           /* keys */
	bool has_functions;
	struct buffer functions; /* the payload of FUNCTION DUMP */
};

/* Opens what the arguments of `restore` name, or dies. With --replace, it copies a pipe to $TMPDIR,
 * so that there can be several passes. */
void input_init(struct input *in, const struct options *o, const struct arguments *a);

/* Opens the backup in FD, from which HEAD has been read. A bad header makes the first pass fail. */
void input_init_fd(
    struct input *in, const struct options *o, int fd, const char *name, struct slice head);
void input_fini(struct input *in);

/* Visits the selected items, without the libraries, and shows the progress under LABEL. Up to LANES
 * threads visit at once, each with its own LANE; with one lane, only the caller does. Returns false
 * if it has stopped at a fault. */
typedef void input_visitor(void *context, unsigned lane, const struct logfile_record *item);
bool input_pass(
    struct input *in, const char *label, unsigned lanes, input_visitor *visit, void *context);

/* Dies with the fault of a pass, which has restored STORED items. */
_Noreturn void input_fail(const struct input *in, uint64_t stored);

/* Dies unless the target has the database of ITEM. HAS_BEGUN: items may have been sent. */
void input_check_database(
    const struct input *in, const struct logfile_record *item, bool has_begun);

/* After a pass: whether the target should have exactly the libraries of IN. A filter leaves them
 * alone, and a journal without libraries does not show that there were none. */
bool input_covers_libraries(const struct input *in);

/* Adds the time and the contents of IN to RESULT, after a pass. */
void input_report(const struct input *in, json_t *result);

/* Writes "from 2026-03-01 02:00:00 UTC (3 h 12 min old)", and returns TEXT. */
#define INPUT_AGE_MAX 160u
const char *input_describe_age(char text[INPUT_AGE_MAX], uint64_t created);

static inline const char *
input_kind(const struct input *in)
{
	return in->is_journal ? "journal" : "backup";
}

/* Whether this release can restore ITEM. */
static inline bool
input_item_is_supported(const struct logfile_record *item)
{
	return item->type < LOGFILE_TYPES && !(item->marks & LOGFILE_STALE);
}

/* NOW is a Unix time. */
static inline bool
input_item_has_expired(const struct logfile_record *item, uint64_t now)
{
	return item->expiry != 0 && (uint64_t)item->expiry + (item->ms != 0) <= now;
}

#endif

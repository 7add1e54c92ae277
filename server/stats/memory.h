/* server/stats/memory.h: `stats memory`. A node makes one estimate at a time, for all who ask.
 *
 * The worker that finds the sampler idle does the work, one slice per millisecond. Afterwards the
 * sampler rests, so it never takes more than a tenth of one worker's time. Askers poll with a
 * *ticket*, the number of the first estimate that began after their request. So requests for the
 * same prefix share an estimate, and still see all earlier writes.
 *
 * Any worker may call these functions.
 */
#ifndef SERVER_STATS_MEMORY_H
#define SERVER_STATS_MEMORY_H

#include "base/buffer.h"
#include "cluster/usage/groups.h"
#include "server/stats/stats.h"

struct sampler;

/* NULL if memory is out. Free it after the workers have ended. */
struct sampler *sampler_new(void);
void sampler_free(struct sampler **sampler);

struct memory_question {
	uint64_t ticket; /* 0 at first */
	unsigned polls;
	bool shows_names;
	size_t prefix_len;
	char prefix[USAGE_PREFIX_MAX];
};

/* Sets Q to a new question for the prefix ARGUMENT, which is URI-encoded and may be empty. False
 * if it is invalid. */
bool memory_question_init(struct memory_question *q, struct slice argument, bool shows_names);

/* Appends the answer to OUT, as lines "<name> <value>\n". False if it is not ready: call again
 * later. A failure is a single line "error <reason>". */
bool memory_ask(struct worker *w, struct memory_question *q, struct buffer *out);

/* Returns the milliseconds until Q should be asked again. They grow, so that waiting is cheap. */
static inline unsigned
memory_next_poll(struct memory_question *q)
{
	return q->polls < 8 ? 4 + 8 * q->polls++ : 64;
}

/* Begins to answer Q for C. NULL if memory is out. */
struct stats_cursor *stats_memory(struct conn *c, const struct memory_question *q);

#endif

/* ringctl/replay/batch.h: sends commands to the target, and turns what comes back into doubts.
 *
 * One batch fills while the target executes the one before. A WAIT ends each batch. Its entries
 * are then *settled* in their order: an entry that has failed, or has read a doubtful key, makes the
 * keys that it writes doubtful. Otherwise, a key that it has replaced is no longer doubtful.
 * Nothing is ever sent twice. All databases are the target's.
 */
#ifndef RINGCTL_REPLAY_BATCH_H
#define RINGCTL_REPLAY_BATCH_H

#include "ringctl/replay/doubts.h"
#include "ringctl/replay/evicted.h"
#include "ringctl/replay/target.h"

/* What the reply to an entry must be, besides no error. */
enum batch_check {
	CHECK_NOTHING,
	CHECK_NOT_ZERO, /* the command has found its key */
	CHECK_OUTLIVES, /* PTTL or HPTTL: each exists, and lives until the batch has ended */
	CHECK_HAS_TTL,  /* PTTL: the key has not been created anew, without its deadline */
	CHECK_REPAIR,   /* an error counts as a refusal of the key */
	CHECK_SCRIPT,   /* an error may have affected any key */
	CHECK_SELECT,
	CHECK_UNSENT, /* there is no command, and the entry fails */
};

enum batch_use { USE_READS = 1, USE_WRITES = 2 };

struct batch {
	struct buffer commands, entries, keys, texts;
	uint64_t offset; /* of the stream, behind the batch */
	uint64_t
	    safe_until;   /* Unix milliseconds; if the batch ends later, a key may have expired */
	uint64_t sent_ms; /* monotonic */
	size_t last_key;  /* its place in KEYS */
	unsigned db, replicas;
};

/* It begins zeroed, except for the first three members. */
struct pipeline {
	struct target target;
	struct evicted *evicted; /* may be NULL; the pipeline frees it */
	const struct expiries *expiries;
	struct doubts doubts;
	struct batch filling, sent;
	uint64_t offset; /* behind the last batch that was settled */
	char script_error[SESSION_QUOTE_MAX];
};

void pipeline_fini(struct pipeline *p);

/* Adds a command in database DB. */
void pipeline_add(struct pipeline *p, unsigned db, const struct slice *argv, uint32_t argc,
    enum batch_check check);

/* Adds an entry without a command, which fails for the reason WHY. Copies WHY. */
void pipeline_add_failure(struct pipeline *p, const char *why);

/* Adds a key to the last entry. USE has bits of enum batch_use. */
void pipeline_add_key(struct pipeline *p, unsigned db, struct slice key, unsigned use);

/* The last entry gives the deadline AT to its last key. */
void pipeline_set_deadline(struct pipeline *p, uint64_t at);

/* The batch being filled must have ended at this Unix time in milliseconds. */
void pipeline_require_end_by(struct pipeline *p, uint64_t at);

/* Sends the batch if it is full. The entries that belong together must be complete. */
void pipeline_pump(struct pipeline *p);

/* Sends and settles everything. The caller may then use the target for single commands. */
void pipeline_flush(struct pipeline *p);

#endif

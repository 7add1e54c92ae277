/* ringctl/replay/translate.h: turns a propagated write into *steps*: commands that Ringcache has.
 *
 * A primary propagates a command only if it had an effect, so conditions on a key are dropped.
 * Times become absolute. MSET and DEL are split by key, which needs no locks in a cluster. No I/O.
 */
#ifndef RINGCTL_REPLAY_TRANSLATE_H
#define RINGCTL_REPLAY_TRANSLATE_H

#include "base/buffer.h"

enum step_kind {
	STEP_REPLACE,  /* gives its key a whole new value and DEADLINE, or deletes it */
	STEP_EXPIRE,   /* gives its key DEADLINE, and replies 1 if the key exists */
	STEP_UPDATE,   /* any other write, of the keys that its row in proto/resp/table.h names */
	STEP_TRANSFER, /* RENAME, MOVE, or COPY with 3 words; DESTINATION_DB */
	STEP_SCRIPT,   /* EVAL or EVALSHA, as Redis 5 and 6 can propagate them */
	STEP_GLOBAL,   /* has no keys: a flush, SWAPDB, FUNCTION or SCRIPT LOAD */
	STEP_UNKNOWN,  /* cannot be applied; its key, if any, is the second word */
};

struct step {
	enum step_kind kind;
	unsigned op; /* enum resp_opcode */
	const struct slice *argv;
	uint32_t argc;
	uint64_t deadline;            /* Unix time in milliseconds; 0: none */
	bool sets_fields;             /* it may give fields of a hash a deadline */
	uint32_t fields, field_count; /* the words that name fields whose old state matters */
	int64_t destination_db;       /* -1: the selected one */
};

struct translator {
	void (*emit)(void *context, const struct step *step);
	void *context;
	uint64_t now_ms; /* for relative times */

	/* A deadline is raised to FLOOR_MS if it is earlier, and HOLD_MS is added. */
	uint64_t floor_ms, hold_ms;

	struct buffer words; /* the translator's own; it begins zeroed */
};

void translator_fini(struct translator *t);

/* Emits the steps of a command, which are valid during the call; none if it changes no data.
 * Accepts any words, at least one. Returns false if memory is out. */
bool translate(struct translator *t, const struct slice *argv, uint32_t argc);

/* Returns the deadline that the target gets for AT, a Unix time in milliseconds. */
uint64_t translate_deadline(const struct translator *t, int64_t at);

/* Whether an object of this RDB type is a hash whose fields have deadlines. */
bool translate_type_has_fields(unsigned rdb_type);

#endif

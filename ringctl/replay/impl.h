/* ringctl/replay/impl.h: between the files of the replayer. */
#ifndef RINGCTL_REPLAY_IMPL_H
#define RINGCTL_REPLAY_IMPL_H

#include "ringctl/replay/batch.h"
#include "ringctl/replay/expiries.h"
#include "ringctl/replay/replay.h"
#include "ringctl/replay/translate.h"

#define NO_DATABASE UINT32_MAX
#define LOST_MAX    (SESSION_QUOTE_MAX + 256u)

struct replay {
	const struct options *o;
	struct replay_settings settings;
	struct pipeline pipeline;
	struct translator translator;
	struct expiries expiries;

	uint32_t db;                      /* the source's selected database */
	uint16_t order[REPLAY_DATABASES]; /* the target's database for each of the source's */
	bool claimed[REPLAY_DATABASES];   /* whether the target's database is reserved */
	bool has_slots;
	uint8_t slots[REPLAY_SLOT_BYTES];

	bool is_log;             /* nothing expires in the target: see hold_ms */
	bool is_repairing;       /* the next step is a repair */
	bool owns_functions;     /* the target had no libraries at the start */
	bool scripts_use_expiry; /* a script that was seen may set a deadline */
	uint64_t received_ms;    /* 0: now */

	bool in_multi;
	struct buffer queued; /* the commands of the MULTI: a number of words, then counted words */
	struct buffer argv;   /* for one of them */

	uint64_t refused_functions;
	char lost[LOST_MAX]; /* empty, or see struct replay_state */
};

/* ---------------------------------------------------------------- databases.c */

/* Returns the target's database for DB, or NO_DATABASE if DB is left out. */
uint32_t replay_target_db(const struct replay *r, uint32_t db);

/* The same for a write: reserves the database, or dies. */
uint32_t replay_enter(struct replay *r, uint32_t db);

/* Deletes the keys of the reserved databases from FIRST to before END. */
void replay_wipe(struct replay *r, unsigned first, unsigned end);

/* Whether the target has no libraries of functions. */
bool replay_lacks_functions(struct replay *r);

/* Applies a STEP_GLOBAL. */
void replay_global(struct replay *r, const struct step *step);

/* ---------------------------------------------------------------- streams.c */

/* Applies STEP, an unknown command, if it is XDELEX or XACKDEL. Returns false if it has not. */
bool replay_delete_entries(struct replay *r, unsigned db, const struct step *step);

/* ---------------------------------------------------------------- steps.c */

/* The translator's emit. */
void replay_step(void *replay, const struct step *step);

/* Notes the text of a script. */
void replay_see_script(struct replay *r, struct slice text);

/* ---------------------------------------------------------------- replay.c */

/* Calls settings.see_deadline, before KEY of the source's DB gets the deadline AT. */
void replay_show_deadline(const struct replay *r, uint32_t db, struct slice key, uint64_t at);

void replay_lose(struct replay *r, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif

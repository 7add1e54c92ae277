/* server/resp/program/frame.h: a program (../program.h), as the code that runs it sees it.
 *
 * A plan gives each program a frame, and advances it in the rounds of its transaction. One worker
 * calls all functions.
 */
#ifndef SERVER_RESP_PROGRAM_FRAME_H
#define SERVER_RESP_PROGRAM_FRAME_H

#include "auth/users.h"
#include "base/buffer.h"
#include "proto/resp/write.h"
#include "server/command/await.h"
#include "server/resp/plan/several.h"
#include "server/resp/plan/split_write.h"
#include "server/resp/program.h"
#include "server/resp/script/cache.h"
#include "server/resp/tracking.h"
#include "server/txn/budget.h"
#include "server/txn/txn.h"

/* What the programs of one transaction share. */
struct program_context {
	struct worker *worker; /* NULL: the transaction has no programs */
	struct txn *txn;
	LIST_ENTRY(program_context) entry;
	bool for_sidecar;              /* USER is this node's; the guest can only narrow it */
	bool is_convoy;                /* see resp_plan_make_convoy */
	bool member_has_written;       /* in a convoy: the present script or its MULTI has */
	bool selects_in_block;         /* in a convoy: some MULTI has a SELECT */
	struct tracking_tokens tokens; /* valid even without programs, like ACCESS */
	enum reserve_access access;    /* once the transaction is admitted: see command/room.h */

	/* A copy, because the transaction can outlive its client. It has no name if there is no user. */
	struct user user;
	struct buffer names, prefixes; /* counted, beginning with the user's; slices of them */
	struct endpoint client;        /* for the audit log */
	uint64_t reporter;             /* the client's: see local_reporter */

	struct buffer monitored;   /* the commands of its scripts: see monitor_note_scripted */
	struct split_write *split; /* from the first flush of a script on; otherwise NULL */

	uint64_t effort; /* progress_count when the present turn began */
	size_t work;     /* since then, in the same unit */
};

/* worker.programs. */
struct program_worker {
	LIST_HEAD(, program_context) contexts;
	struct program_frame *spare; /* linked by CHILD */
	unsigned spare_count;
	struct resp_plan *spare_plans; /* see plan_memory.c */
	size_t spare_plan_bytes;
	struct vm *idle; /* Lua interpreters */
	unsigned idle_count;
	struct script_memo memo;
	uint64_t mixes_from; /* as worker_clock_ms: see convoy/convoy_members.c */
};

enum frame_stage {
	FRAME_RESUMES,
	FRAME_PROBES, /* see frame_settle_effect */
	FRAME_HAS_PROBE,
	FRAME_LOCKS,    /* keys of the command are being locked */
	FRAME_HAS_STEP, /* the command is one step */
	FRAME_HAS_PLAN, /* it is split or gathered */
	FRAME_HAS_CHILD,
	FRAME_HAS_NO_KEYS,
	FRAME_IS_ASIDE, /* it has begun on ASIDE, or was refused there */
	FRAME_REPLIES,  /* the program has ended */
	FRAME_IS_OVER,
};

struct program_frame {
	struct program program;        /* the first member */
	const struct program_ops *ops; /* NULL: it has not started */
	struct buffer state;
	struct txn_share share;
	struct program_context *context;

	/* A script sets this to issue commands as a client does: they are counted, and may have any keys
	 * or none. To refuse CALL, it replies on call->conn and returns false. */
	bool (*admit)(void *state, const struct resp_call *call);

	bool keeps_reply; /* it may have removed what it replies, so program_reserve overdraws */

	/* What RESUME has asked for. COMMAND begins with RESP_HEAD_MAX bytes of room for its head. */
	struct buffer command;
	uint32_t words;
	bool yields;
	bool is_dropped; /* it has called txn_start_again */
	struct {
		size_t at, len;
	} places[RESP_KEPT_WORDS]; /* of the first words in COMMAND */

	/* frame.c's own. */
	enum frame_stage stage;
	struct stored_call own, issued;
	bool has_issued;
	bool has_probed, is_update;  /* see frame_settle_effect */
	bool is_ahead, awaits_round; /* RESUME has begun its command: see frame_run_ahead */
	size_t replied;              /* bytes */
	uint64_t begun;              /* in latency ticks */
	struct conn *aside;          /* parses the commands, and executes those without keys */
	unsigned part;
	struct resp_plan *plan;
	struct program_frame *child;
	struct buffer result;
	struct key_wait turn; /* without keys */
	bool is_suspended, is_due;
};

static inline struct program_frame *
frame_of(struct program *p)
{
	return (struct program_frame *)p;
}

/* ---------------------------------------------------------------- context.c */

/* Makes T interactive, for the user of C. X is zeroed. False if memory is out. */
bool program_context_init(struct program_context *x, struct conn *c, struct txn *t);

/* Harmless for a zeroed X. */
void program_context_fini(struct program_context *x);

/* A guest's first step tells the host what the origin lacks: the reach, the client's address and the
 * user's prefixes. False if STEP is malformed, or memory is out. */
void program_context_add_step(const struct program_context *x);
bool program_context_take_step(struct program_context *x, struct slice step, unsigned db);

/* Makes w->programs if it is missing. False if memory is out. */
bool program_worker_init(struct worker *w);

/* plan_memory.c: frees pw->spare_plans. */
void plan_free_spares(struct program_worker *pw);

/* protocol_ops.worker_fini. */
void program_worker_fini(struct worker *w);

/* ---------------------------------------------------------------- ../resp.c */

/* protocol_ops.parse for a command that is ready for resp_identify. False if it is too large. */
bool resp_take_own_command(struct conn *c, struct command *cmd);

/* ---------------------------------------------------------------- frame.c */

/* Runs the executor of COMMAND, which must outlive the frame. The parser has found its OP and ARGC.
 * NULL if memory is out. */
struct program_frame *frame_begin(
    struct program_context *x, struct slice command, uint16_t op, uint32_t argc, uint16_t dialect);

/* For RESUME, after the last word of a command. True if the command has run, so that RESUME may go on
 * with its result. Otherwise RESUME must return, and gets the result as usual. */
bool frame_run_ahead(struct program_frame *f);

/* For ADMIT: replaces WRITE_MAY_UPDATE in *KIND with what the key's primary has found. If the result
 * is false, ADMIT returns false without a reply, and gets the command again when that is known. */
bool frame_settle_effect(struct program_frame *f, enum write_effect *kind);

/* For txn_ops.plan. False if F needs another round. Appends its reply to REPLY, which may take
 * several calls. */
bool frame_advance(struct program_frame *f, struct buffer *reply);

/* Ends a frame, over or not, and keeps some for the next programs. Takes NULL too. */
void frame_end(struct program_frame **frame);

/* Frees one of those. */
void frame_free(struct program_frame **frame);

/* protocol_ops.wake_scripted. */
void frame_wake(struct conn *c);

#endif

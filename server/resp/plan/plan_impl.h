/* server/resp/plan/plan_impl.h: what the files of a plan share. */
#ifndef SERVER_RESP_PLAN_PLAN_IMPL_H
#define SERVER_RESP_PLAN_PLAN_IMPL_H

#include "server/core/worker.h"
#include "server/link/cluster.h"
#include "server/resp/plan/plan.h"
#include "server/resp/plan/receipt.h"
#include "server/resp/plan/several.h"
#include "server/resp/program/frame.h"

/* A convoy begins no further command after this time. */
#define PLAN_CONVOY_US 5000u

/* What a command is in a write convoy: see write_convoy.h. Peers exchange these numbers. */
enum convoy_place { PLACE_ALONE, PLACE_BEGINS_BLOCK, PLACE_IN_BLOCK, PLACE_ATTEMPT };

struct planned {
	size_t at, len; /* in resp_plan.bytes */
	size_t first_key;
	uint32_t keys, argc;
	uint16_t op;
	uint16_t dialect;
	bool is_whole, is_program;
	uint8_t pops;  /* enum pop_kind */
	uint8_t place; /* enum convoy_place */
};

/* What the steps of the last round were for. */
enum stage { STAGE_NONE, STAGE_READ, STAGE_PUT, STAGE_DELETE };

/* The gathered command that is under way. */
struct gathering {
	enum stage stage;
	const struct planned *command;
	struct resp_item *items;
	struct buffer reply;
	bool failed;               /* REPLY is an error */
	struct stored_call parsed; /* the last member; not zeroed */
};

struct resp_plan {
	struct worker *worker;
	struct conn *client; /* NULL: it has gone, and the plan frees itself */
	struct conn *parser; /* an inner connection */
	struct txn *txn;
	uint64_t begun; /* in latency ticks */
	bool started, over, writes, pops, has_read;
	bool needs_values;             /* only with flash */
	bool may_update, awaits_probe; /* see update.c */
	size_t first_write;            /* among COMMANDS, if MAY_UPDATE */
	size_t unread;                 /* its part of resp_session.unread_replies */
	struct room_need need;
	bool is_move;         /* its only command moves_between_groups */
	bool may_become_move; /* it would, but for the single primary: see replan_move */
	bool is_staged;       /* it has one long command, from resp_session.staged */
	bool is_counted;      /* see resp_plan_mark_counted */

	struct buffer bytes, commands; /* COMMANDS: an array of struct planned */
	size_t keys;
	size_t planned, joined; /* commands that have steps; that have a reply */
	struct receipt receipt;

	struct program_context programs;
	struct program_frame *frame; /* of the command PLANNED */
	size_t frame_reply;          /* where its reply begins in REPLIES */
	struct txn_share share;      /* with programs: for REPLIES */
	uint64_t convoy_ends;        /* as monotonic_us */
	size_t member_reply;         /* in a convoy: where the last member's replies begin */
	unsigned *parts;             /* of each key, if TXN is another plan's; otherwise NULL */

	uint32_t elements;          /* of the reply that is being joined: pieces that were taken */
	char number[RESP_HEAD_MAX]; /* a piece that no primary has sent */

	struct buffer replies; /* counted: those of earlier rounds */
	struct slice unsent;   /* of REPLIES */
	struct slice piece;    /* what is left of the piece that is being sent or joined */
	size_t joining;        /* where the reply that is being joined begins in REPLIES */
	size_t passed;         /* bytes of REPLIES that a host has passed on */

	struct resp_plan *next;     /* spare */
	struct gathering gathering; /* the last member */
};

static inline bool
has_one_primary(const struct worker *w)
{
	return w->cluster == NULL || topology_is_single(w->cluster->topology);
}

static inline struct planned *
plan_command_at(const struct resp_plan *p, size_t i)
{
	return (struct planned *)(void *)p->commands.data + i;
}

/* The commands of P without those of its receipts. */
static inline size_t
plan_client_commands(const struct resp_plan *p)
{
	return p->commands.len / sizeof(struct planned) - p->receipt.count;
}

/* Sets the PLACE of the command that was last added to P. */
static inline void
plan_place_last(struct resp_plan *p, enum convoy_place place)
{
	if (!p->commands.failed)
		plan_command_at(p, p->commands.len / sizeof(struct planned) - 1)->place =
		    (uint8_t)place;
}

/* Gives the commands that have not run an empty reply. */
static inline void
plan_skip_rest(struct resp_plan *p)
{
	for (; p->planned < plan_client_commands(p); p->joined = ++p->planned)
		buffer_append_counted(&p->replies, SLICE_LITERAL(""));
}

/* A guest has one part, its host, which also gets the programs that have no keys. */
static inline unsigned
part_of(const struct resp_plan *p, const struct planned *command, uint32_t key)
{
	if (p->parts != NULL)
		return p->parts[key];
	return txn_is_guest(p->txn) ? 0 : txn_part_of(p->txn, command->first_key + key);
}

static inline bool
is_error(struct slice reply)
{
	return reply.len > 0 && reply.ptr[0] == '-';
}

/* Counts N commands of P, which is over, as requests. */
static inline void
plan_count(const struct resp_plan *p, size_t n)
{
	if (!txn_has_remote_part(p->txn)) {
		counter_add(p->worker, planned_here, n);
		return;
	}
	counter_add(p->worker, planned_away, n);
	latency_note_late(p->worker->latencies,
	    LATENCY_CLASS(
		LATENCY_RESP, p->writes ? LATENCY_FORWARDED_CHANGE : LATENCY_FORWARDED_READ),
	    p->begun, 1);
}

/* P starts whatever room its first write finds. */
static inline void
plan_forgo_room(struct resp_plan *p)
{
	p->need.effect = WRITE_REMOVES;
	p->may_update = false;
	txn_forgo_room(p->txn);
}

/* plan_memory.c: a zeroed plan; the same with a new transaction of C. NULL if memory is out. */
struct resp_plan *plan_alloc(struct worker *w);
struct resp_plan *plan_with_txn(struct conn *c, const struct txn_ops *ops);
void plan_free(struct resp_plan *p);

/* If this fails, so does the transaction. */
bool plan_parse(struct resp_plan *p, const struct planned *command, struct stored_call *parsed);

/* plan_split.c. A reply is valid until the next call. */
void plan_split(struct resp_plan *p, const struct planned *command);
struct slice plan_next_element(struct resp_plan *p, const struct planned *command);
struct slice plan_join_counts(struct resp_plan *p, const struct planned *command);

/* Whether a whole or split command of the round that has ended still lacks its reply; and the next
 * piece of that reply, which is the last one if p->elements is 0 afterwards. */
bool plan_has_pieces(const struct resp_plan *p);
struct slice plan_next_piece(struct resp_plan *p);

/* plan_replies.c: P, which pops, is over. Counts it unless its client gets what it has removed. */
void plan_check_delivery(const struct resp_plan *p);

/* plan_replies.c: appends the error of resp_reply_interrupted to REPLIES, counted. */
void plan_append_interrupted(struct conn *c, const struct outcome *why, struct buffer *replies);

/* step.c: makes the staged COMMAND of P its only step, without a copy. */
void step_lend_staged(struct resp_plan *p, const struct planned *command);

/* step.c: gives a guest's step its PLACE. COMMAND is the result of step_add_command. The host parses
 * such a step with step_take_placed, which is otherwise like step_take_call. */
void step_set_place(char *command, enum convoy_place place);
bool step_take_placed(
    struct slice step, struct conn *c, struct stored_call *s, enum convoy_place *place);

/* update.c: CALL, the last command of P, is a write in the database DB. */
void plan_note_write(struct resp_plan *p, const struct resp_call *call, unsigned db);

/* update.c, if p->may_update: before the start; and in each round, which ends if the result is false. */
void plan_prepare_update(struct resp_plan *p);
bool plan_admit_update(struct resp_plan *p, unsigned round);

void gathering_begin(struct resp_plan *p, const struct planned *command);

/* Takes the replies of the last stage, and adds the steps of the next one, or ends the command. */
void gathering_advance(struct resp_plan *p);
bool gathering_needs_round(const struct gathering *g);
void gathering_end(struct gathering *g);

#endif

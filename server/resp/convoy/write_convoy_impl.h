/* server/resp/convoy/write_convoy_impl.h: what the files of a write convoy share. */
#ifndef SERVER_RESP_CONVOY_WRITE_CONVOY_IMPL_H
#define SERVER_RESP_CONVOY_WRITE_CONVOY_IMPL_H

#include "server/link/cluster.h"
#include "server/resp/convoy/write_convoy.h"
#include "server/resp/plan/plan_impl.h"

/* A member must begin within this many commands of the input, and end within twice as many. */
#define CONVOY_FOLLOWERS_MAX 511u

/* The plan's reply to each command of a block that has found no room. It is no valid reply, so it
 * differs from the error of a command that has run. */
#define CONVOY_BLOCK_REFUSED SLICE_LITERAL("-")

enum convoy_stage {
	CONVOY_GATHERS,  /* it has yet to choose its followers */
	CONVOY_RUNS,     /* its plan is under way */
	CONVOY_DECIDES,  /* it checks whether the plan has a reply for the next member */
	CONVOY_CONSUMES, /* it takes that member's commands off the input */
	CONVOY_REPLIES,  /* it writes the reply to the plan's command number ANSWERED */
	CONVOY_IS_OVER,
};

/* The stored name of the first declared key of a member. */
struct first_key {
	uint8_t len; /* 0: there is none */
	char name[STORE_KEY_MAX];
};

struct write_convoy {
	struct conn_report report;  /* must be the first field */
	struct resp_plan *plan;     /* with LANES: borrowed from the current lane */
	struct convoy_lanes *lanes; /* NULL unless its members have several primaries */
	struct slice *input;        /* the client's; valid during a step of the report */
	struct conn_report *nested; /* of a command that runs outside the plan */
	enum convoy_stage stage;
	size_t answered;  /* how many commands of PLAN have been answered */
	bool is_in_block; /* it is writing the reply to an EXEC */
	bool is_refused;  /* with IS_IN_BLOCK: the primary had no room for the block */

	unsigned messages; /* PUBLISH and SPUBLISH among its members that are still in the input */
	bool had_one_primary; /* when it began */
	bool is_mixed;        /* its members have different hash tags */

	/* About the leader. */
	bool has_leading_block; /* it is a block, whose MULTI has been executed */
	bool pops;              /* it is a pop; only then may its followers be pops */
	bool may_be_passed;     /* it is a single command that is no pop, and convoy_may_pass */
	struct first_key key;
};

static inline void
first_key_set(struct first_key *key, const struct store_key *from)
{
	key->len = (uint8_t)from->len;
	memcpy(key->name, from->data, from->len);
}

/* With one key, GEORADIUS has no STORE. GETEX counts as a read. */
static inline bool
is_write(const struct resp_row *row)
{
	return (row->flags & (CMD_READ | CMD_WRITE)) == CMD_WRITE && row->last != RESP_STORE_OPTION;
}

static inline bool
call_writes(const struct resp_call *call)
{
	if (call->row->last == RESP_STORE_OPTION)
		return (call->row->flags & CMD_WRITE) && resp_key_count(call) > 1;
	return is_write(call->row);
}

static inline bool
is_publish(const struct resp_call *call)
{
	return call->cmd->op == OP_RESP_PUBLISH || call->cmd->op == OP_RESP_SPUBLISH;
}

/* Whether CALL runs in the plan of its convoy. A script need not declare its keys. */
static inline bool
is_for_plan(const struct resp_call *call)
{
	return call->key != NULL ||
	    (call->row->group == RESP_GROUP_SCRIPTING && call->row->last == RESP_NUMKEYS);
}

/* Marks P, a plan of C, as a convoy's plan. False if memory is out. */
static inline bool
convoy_claim_plan(struct conn *c, struct resp_plan *p)
{
	if (p->programs.worker == NULL && !program_context_init(&p->programs, c, p->txn))
		return false;
	p->programs.is_convoy = true;
	resp_plan_mark_counted(p);
	return true;
}

/* Whether COMMAND of a convoy would block if it found nothing. */
static inline bool
is_attempt(const struct planned *command)
{
	return command->place == PLACE_ATTEMPT;
}

/* The number of the first command of P after the member that begins with command FIRST. */
static inline size_t
convoy_member_end(const struct resp_plan *p, size_t first)
{
	size_t end = first + 1;

	while (end < plan_client_commands(p) && plan_command_at(p, end)->place == PLACE_IN_BLOCK)
		end++;
	return end;
}

/* ---------------------------------------------------------------- convoy_members.c */

/* Takes a whole and valid command off BYTES. If the result is true, resp_call_fini must follow. */
bool convoy_take_call(struct conn *c, struct slice *bytes, struct stored_call *s);

/* Whether CALL, outside a block, waits if it finds nothing. It may err towards true. */
bool convoy_may_block(const struct resp_call *call);

/* Whether CALL may take effect before earlier commands for other primaries. A push may not, because
 * it can announce what they have written. Nor may a blocking command: a lane cannot wait. */
bool convoy_may_pass(const struct resp_call *call);

/* Whether CALL, a client's write that needs a plan, can lead a convoy. The second function
 * asks the same for the block whose MULTI C has just executed. */
bool convoy_may_lead(const struct resp_call *call);
bool convoy_block_may_lead(const struct conn *c);

/* Adds CALL, which is in no block, to the plan P of a convoy. It will run with DIALECT. */
void convoy_add_alone(struct resp_plan *p, const struct resp_call *call, uint16_t dialect);

/* Adds MEMBERS, a part of C's input, to P. IS_IN_BLOCK: their first MULTI has been executed. */
void convoy_add_members(
    struct conn *c, struct resp_plan *p, struct slice members, bool is_in_block);

/* The primary of POINT, or -1 if its keys may not share a plan with other hash tags now. */
int convoy_mixing_primary(struct worker *w, uint32_t point);

/* Adds the members in the input of C to the plan of V, or to its lanes. False, and adds nothing, if
 * there is no follower. */
bool convoy_take_members(struct conn *c, struct write_convoy *v);

/* The plan of V has no more replies. Adjusts how many followers the next convoy of C takes. */
void convoy_adapt(struct conn *c, const struct write_convoy *v);

/* ---------------------------------------------------------------- convoy_lanes.c */

/* Replaces the plan of V with lanes for its first member and MEMBERS, which are at the front of the
 * input. If memory is out, returns false and changes nothing, or breaks the output of C. */
bool convoy_lanes_init(struct conn *c, struct write_convoy *v, struct slice members);
void convoy_lanes_fini(struct write_convoy *v);

/* resp_plan_run for all lanes. */
bool convoy_lanes_run(struct write_convoy *v);

/* Whether closing the connection could leave a gap: a block has run, and an earlier one not. */
bool convoy_lanes_owe(const struct write_convoy *v);

/* Switches V to the lane of the next block. False, after convoy_adapt, if no block is left. */
bool convoy_lanes_turn(struct conn *c, struct write_convoy *v);

/* The next block gets its reply now. Returns whether it is the leader. */
bool convoy_lanes_take_block(struct write_convoy *v);

/* The next block has had no effect, so this starts a new plan for its lane. If memory is out, or
 * the user of C has lost a permission for that plan, breaks the output of C instead. */
void convoy_lanes_plan_again(struct conn *c, struct write_convoy *v);

#endif

/* server/resp/types/algebra/algebra.h: the state of a union, intersection, difference or ZRANGESTORE.
 *
 * The program (program.h) is a chain of *stages*. A stage sets the next one and returns true to go on
 * at once. It returns false when it has issued a command, has yielded, or has ended the reply.
 */
#ifndef SERVER_RESP_TYPES_ALGEBRA_ALGEBRA_H
#define SERVER_RESP_TYPES_ALGEBRA_ALGEBRA_H

#include <math.h>

#include "server/push/notify.h"
#include "server/resp/program.h"
#include "server/resp/types/algebra/heap.h"
#include "server/resp/types/algebra/source.h"

enum algebra_operation { ALGEBRA_UNION, ALGEBRA_INTER, ALGEBRA_DIFF, ALGEBRA_RANGE };
enum algebra_output { ALGEBRA_REPLY, ALGEBRA_STORE, ALGEBRA_COUNT };
enum algebra_aggregate { ALGEBRA_SUM, ALGEBRA_MIN, ALGEBRA_MAX };

struct algebra_command {
	unsigned op;
	enum store_type type;
	enum algebra_operation operation;
	enum algebra_output output;
	enum notify_change event;
};

struct algebra_input {
	uint32_t word; /* the index of its key in argv */
	uint32_t length;
	uint32_t rank, end; /* what is left to take */
	double weight;
	struct buffer batch;
	struct slice unread; /* of BATCH */
	struct scored head;  /* the member that was taken last */
};

struct algebra;
typedef bool algebra_stage(struct algebra *a);

struct algebra {
	struct program *program;
	const struct algebra_command *command;
	algebra_stage *stage;
	algebra_stage *produce; /* the stage that finds more members of the result */
	size_t held, reserved;  /* bytes of inputs; bytes that the budget knows of */
	size_t work;            /* since the last yield */
	uint32_t restarts;

	enum algebra_aggregate aggregate;
	bool with_scores;
	int64_t limit; /* 0 = none */

	struct algebra_input *inputs;
	uint32_t input_count;
	uint32_t at; /* the input that is being asked */

	/* merge.c */
	struct heap heads;
	uint32_t opened;
	struct buffer member; /* whose score is being aggregated */
	double score;
	bool has_member, keeps_member;

	/* filter.c */
	struct buffer candidates; /* struct scored, into the first input's batch */
	struct buffer probe;

	/* result.c */
	struct buffer members; /* that are not stored or replied yet */
	struct heap sorted;
	size_t count, written, offset;
};

static inline bool
algebra_go(struct algebra *a, algebra_stage *stage)
{
	a->stage = stage;
	return true;
}

/* STAGE gets the result of the command that has been issued, unless that is an error. */
static inline bool
algebra_await(struct algebra *a, algebra_stage *stage)
{
	a->stage = stage;
	return false;
}

/* Notes that MEMBER has been handled. */
static inline void
algebra_work(struct algebra *a, struct slice member)
{
	a->work += BATCH_MEMBER_BYTES + member.len;
}

static inline double
algebra_weigh(const struct algebra_input *in, double score)
{
	score *= in->weight;
	return isnan(score) ? 0 : score;
}

/* SCORE may be NaN. The result is not. */
static inline double
algebra_aggregate(const struct algebra *a, double so_far, double score)
{
	if (a->aggregate == ALGEBRA_MIN)
		return score < so_far ? score : so_far;
	if (a->aggregate == ALGEBRA_MAX)
		return score > so_far ? score : so_far;
	return isnan(so_far + score) ? 0 : so_far + score;
}

/* ---------------------------------------------------------------- parse.c */

const struct algebra_command *algebra_command_of(const struct resp_call *call);

/* Replies to a CALL whose number of keys is wrong. */
void algebra_refuse_numkeys(const struct resp_call *call, const struct algebra_command *command);

/* Parses the words after the keys. False if it has replied with an error. */
bool algebra_parse_options(struct algebra *a);

/* ---------------------------------------------------------------- algebra.c */

/* Issues _read for up to COUNT members of input a->at. */
void algebra_read(struct algebra *a, const char *order, uint32_t count);

/* Take the result of _probe, or keep that of _read as the batch of input a->at. If they return false,
 * they have set another stage. */
bool algebra_receive(struct algebra *a, struct slice *batch);
bool algebra_receive_batch(struct algebra *a);

/* Makes the next member of IN's batch its head. False if there is none. */
bool algebra_take(struct algebra_input *in);

/* ---------------------------------------------------------------- merge.c and filter.c */

algebra_stage algebra_merge, algebra_filter;

/* ---------------------------------------------------------------- result.c */

/* Each member is added once. */
void algebra_add(struct algebra *a, struct scored m);

/* Before the first member, now and then, and after the last. The first two go on with a->produce. */
algebra_stage algebra_begin_result, algebra_pass_result, algebra_end_result;

#endif

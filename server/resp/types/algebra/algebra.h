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
#include "server/resp/types/algebra/batch.h"
#include "server/resp/types/algebra/sorter.h"
#include "server/resp/types/zset/range.h"

/* In units of algebra.work, for a stage that has a loop. */
#define ALGEBRA_STAGE_WORK (BATCH_MEMBERS * BATCH_MEMBER_BYTES)

enum algebra_operation { ALGEBRA_UNION, ALGEBRA_INTER, ALGEBRA_DIFF, ALGEBRA_RANGE };
enum algebra_output { ALGEBRA_REPLY, ALGEBRA_STORE, ALGEBRA_COUNT };
enum algebra_order { ALGEBRA_BY_SCORE, ALGEBRA_BY_HASH, ALGEBRA_BY_NUMBER, ALGEBRA_AS_ADDED };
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
	uint32_t rank, end; /* what is left to read */
	double weight;
	bool is_scanned; /* a filter reads it, and does not search it */
	struct batch batch;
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
	struct zset_range range;

	struct algebra_input *inputs;
	uint32_t input_count;
	uint32_t at; /* the input that is being asked */

	/* algebra_read */
	bool reads_by_hash;
	uint32_t wanted;
	algebra_stage *after_read;

	/* merge.c */
	struct heap heads;
	uint32_t opened;
	struct batch_member current; /* whose score is being aggregated */
	struct buffer member;        /* its bytes, once its batch is gone */
	bool has_current, keeps_current;

	/* filter.c: its candidates are what is left of the first input's batch */
	struct buffer probe;
	struct batch_member *unjudged, *kept; /* during a scan */

	/* result.c */
	struct buffer members; /* that are not stored or replied yet */
	bool sends_members;    /* MEMBERS is a batch for the destination */
	size_t count, written;
	enum algebra_order order;
	bool uses_sorter;
	struct sorter sorter;
	size_t offset; /* in MEMBERS */
	algebra_stage *after_sort;

	/* store.c */
	uint32_t destination; /* its number among the keys */
	struct buffer entries;
	bool is_tree, is_complete;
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

/* NULL if OP is another command. */
const struct algebra_command *algebra_command_of(unsigned op);

/* Replies to a CALL whose number of keys is wrong. */
void algebra_refuse_numkeys(const struct resp_call *call, const struct algebra_command *command);

/* Parses the words after the keys. False if it has replied with an error. */
bool algebra_parse_options(struct algebra *a);

/* ---------------------------------------------------------------- algebra.c */

/* The program_ops, for a STATE that begins with a struct algebra. */
void algebra_resume(struct program *p, void *state);
void algebra_fini(void *state);

/* Has BODY, which gets A, read input a->at if that is local. If so, *GOES_ON is what the stage returns,
 * and BODY has set the next one. */
bool algebra_read_here(
    struct algebra *a, void (*body)(struct structure *s, void *context), bool *goes_on);

/* Whether input a->at still has its LENGTH. If not, it has set another stage. */
bool algebra_is_unchanged(struct algebra *a, uint32_t length);

/* Gives input a->at a batch of 1 to COUNT members, and goes on with THEN. A stage returns the result. */
bool algebra_read(struct algebra *a, uint32_t count, algebra_stage *then);

/* Takes the result of _probe or _read. If it returns false, it has set another stage. */
bool algebra_receive(struct algebra *a, struct slice *batch);

/* ---------------------------------------------------------------- merge.c and filter.c */

algebra_stage algebra_merge, algebra_filter;

/* ---------------------------------------------------------------- result.c */

/* Each member is added once. */
void algebra_add(struct algebra *a, struct scored m);

/* Before the first member, now and then, and after the last. The first two go on with a->produce. */
algebra_stage algebra_begin_result, algebra_pass_result, algebra_end_result;

/* Puts the collected members into ORDER for algebra_take, and goes on with THEN. */
bool algebra_sort(struct algebra *a, enum algebra_order order, algebra_stage *then);

/* Reads the collected member at *OFFSET, and moves past it. Each has its length in 4 bytes, its score
 * unless the result is a set, and its bytes. */
static inline struct scored
algebra_collected(const struct algebra *a, size_t *offset)
{
	const char *at = a->members.data + *offset;
	struct scored m = {0};
	uint32_t len;

	memcpy(&len, at, sizeof(len));
	at += sizeof(len);
	if (a->command->type == STORE_ZSET) {
		memcpy(&m.score, at, sizeof(m.score));
		at += sizeof(m.score);
	}
	m.member = slice_of(at, len);
	*offset = (size_t)(at + len - a->members.data);
	return m;
}

/* The next member in the order of algebra_sort. */
static inline struct scored
algebra_take(struct algebra *a)
{
	struct scored m;

	ASSERT(a->written < a->count);
	a->written++;
	if (a->uses_sorter)
		a->offset = sorter_take(&a->sorter);
	m = algebra_collected(a, &a->offset);
	algebra_work(a, m.member);
	return m;
}

algebra_stage algebra_reply_count;

/* ---------------------------------------------------------------- store.c */

/* The stages of a result, for a destination. */
algebra_stage algebra_begin_store, algebra_pass_store, algebra_end_store;

#endif

/* server/resp/program/frame.h: a program (../program.h), as the code that runs it sees it. */
#ifndef SERVER_RESP_PROGRAM_FRAME_H
#define SERVER_RESP_PROGRAM_FRAME_H

#include "base/buffer.h"
#include "proto/resp/write.h"
#include "server/resp/program.h"
#include "server/txn/budget.h"

struct program_frame {
	struct program program;        /* the first member */
	const struct program_ops *ops; /* NULL: it has not started */
	struct buffer state;
	struct txn_share share;

	/* What RESUME has asked for. COMMAND begins with RESP_HEAD_MAX bytes of room for its head. */
	struct buffer command;
	uint32_t words;
	bool yields;
};

static inline struct program_frame *
frame_of(struct program *p)
{
	return (struct program_frame *)p;
}

#endif

/* server/resp/mute.c: see mute.h. */
#include "server/resp/mute.h"

#include "server/command/await.h"
#include "server/command/command.h"
#include "server/command/outcome.h"
#include "server/core/report.h"
#include "server/resp/call.h"
#include "server/resp/pubsub.h"

/* Returns a slot that marks the end of the output. NULL if memory is out, which closes C. */
static struct segment *
mute_begin(struct conn *c)
{
	c->session->drops_output = true;
	return outq_slot(&c->out, &c->worker->source, 0);
}

/* CLIENT REPLY ON and RESET have cleared the bit, so they get their reply. */
static void
mute_end(struct conn *c, struct segment *mark)
{
	c->session->drops_output = false;
	if (mark == NULL)
		return;
	if (c->session->mutes & RESP_MUTES_THIS)
		outq_cut(&c->out, &c->worker->source, mark);
	outq_slot_close(&c->out, &c->worker->source, mark);
	resp_catch_up(c);
}

/* SUBSCRIBE and its like answer with pushes, which Redis does not mute. */
static bool
only_pushes(const struct command_call *call)
{
	const struct resp_row *row = resp_row(call->cmd->op);

	return row->group == RESP_GROUP_PUBSUB && (row->flags & RESP_SUBSCRIBED);
}

bool
resp_run_muted(struct conn *c, const struct command_call *call,
    bool (*run)(struct conn *c, const struct command_call *call))
{
	struct resp_session *s = c->session;
	const uint8_t before = s->mutes;
	struct segment *mark;
	bool accepted;

	if (before == RESP_MUTES_THIS) {
		s->mutes = 0;
		return run(c, call);
	}
	s->mutes = (before & RESP_MUTES_ALL) | RESP_MUTES_THIS;
	mark = only_pushes(call) && s->divert == NULL ? NULL : mute_begin(c);
	(void)outcome_take_loss(c);
	accepted = run(c, call);
	if (outcome_take_loss(c) && (resp_row(call->cmd->op)->flags & CMD_WRITE))
		outcome_lose_write(c);
	mute_end(c, mark);
	if (command_waits(c))
		s->mutes |= before; /* it will be run again */
	return accepted;
}

bool
resp_step_muted(struct conn *c, struct slice *input)
{
	struct segment *mark = mute_begin(c);
	const bool more = report_step(c, input);

	mute_end(c, mark);
	return more;
}

void
resp_exec_client_reply(const struct resp_call *call)
{
	struct resp_session *s = call->session;

	if (resp_word_is(call->argv[2], "on")) {
		s->mutes = 0;
		resp_ok(call->conn);
	} else if (resp_word_is(call->argv[2], "off")) {
		s->mutes = RESP_MUTES_ALL;
	} else if (resp_word_is(call->argv[2], "skip")) {
		s->mutes |= RESP_MUTES_NEXT;
	} else {
		resp_syntax_error(call->conn);
	}
}

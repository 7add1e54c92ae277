/* server/resp/program/program.c: see ../program.h. */
#include "auth/selector.h"
#include "proto/resp/number.h"
#include "server/command/authorize.h"
#include "server/core/logins.h"
#include "server/core/worker.h"
#include "server/resp/program/frame.h"

void
program_start(
    const struct resp_call *call, const struct program_ops *ops, const void *state, size_t size)
{
	struct program_frame *f = call->session->frame;

	ASSERT(f != NULL && f->ops == NULL);
	buffer_append(&f->state, slice_of(state, size));
	if (f->state.failed)
		resp_memory_error(call->conn);
	else
		f->ops = ops;
}

void
program_word(struct program *p, struct slice word)
{
	struct program_frame *f = frame_of(p);
	const uint32_t i = f->words++;
	char *to;

	if (i == 0) {
		f->command.len = 0;
		(void)buffer_extend(&f->command, RESP_HEAD_MAX);
	}
	if ((to = buffer_extend(&f->command, RESP_HEAD_MAX + word.len + 2)) == NULL)
		return;
	f->command.len = (size_t)(resp_write_bulk(to, word) - f->command.data);
	if (i < RESP_KEPT_WORDS) {
		f->places[i].at = f->command.len - 2 - word.len;
		f->places[i].len = word.len;
	}
}

void
program_integer(struct program *p, int64_t n)
{
	char text[RESP_HEAD_MAX];

	program_word(p, slice_of(text, (size_t)(resp_format_integer(text, n) - text)));
}

void
program_words(struct program *p, const struct slice *words, size_t n)
{
	for (size_t i = 0; i < n; i++)
		program_word(p, words[i]);
}

/* ASIDE has the client's address for the audit log. */
bool
program_may_read(struct program *p, struct slice key)
{
	const struct program_frame *f = frame_of(p);
	const struct user *user = conn_user(f->aside);
	const char *name = p->call->row->name;

	if (user != NULL &&
	    (!user_has(user, USER_READ) || !user_reaches_key(user, key, false, KEY_ACCESS_READ))) {
		authorize_note_refusal(f->aside, name, key);
		program_clear_reply(p);
		resp_error(p->conn, "NOPERM No permissions to access a key");
		return false;
	}
	if (txn_key_count(f->context->txn) >= PROGRAM_KEYS_MAX) {
		program_clear_reply(p);
		resp_error(p->conn, "ERR '%s' can use at most %u keys", name, PROGRAM_KEYS_MAX);
		return false;
	}
	if (unlikely(p->conn->worker->server->audited != NULL))
		(void)conn_audit_key(f->aside, name, key, false);
	return true;
}

bool
program_is_spread(struct program *p)
{
	return txn_has_remote_part(frame_of(p)->context->txn);
}

void
program_yield(struct program *p)
{
	frame_of(p)->yields = true;
}

void
program_clear_reply(struct program *p)
{
	outq_clear(&p->conn->out, &p->conn->worker->source);
}

bool
program_lack_memory(struct program *p)
{
	program_clear_reply(p);
	resp_memory_error(p->conn);
	return false;
}

bool
program_passes_error(struct program *p)
{
	struct slice text = p->result;

	if (text.len < 3 || !slice_take_prefix(&text, "-"))
		return false;
	program_clear_reply(p);
	resp_error(p->conn, "%.*s", (int)(text.len - 2), text.ptr);
	return true;
}

bool
program_reserve(struct program *p, size_t n)
{
	struct program_frame *f = frame_of(p);

	if (f->keeps_reply)
		txn_share_overdraw(&f->share, p->conn->worker->server, n);
	if (f->keeps_reply || txn_share_grow_reply(&f->share, p->conn->worker->server, n))
		return true;
	program_clear_reply(p);
	resp_error(
	    p->conn, "OOM large transactions take too much memory on this node; try again later");
	return false;
}

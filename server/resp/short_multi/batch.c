/* server/resp/short_multi/batch.c: parses short transactions, and decides which commands they may have. */
#include <assert.h>

#include "server/command/authorize.h"
#include "server/command/command.h"
#include "server/core/protocol.h"
#include "server/link/cluster.h"
#include "server/resp/short_multi/impl.h"

static_assert(sizeof(struct short_batch) <= POOL_LARGEST, "the pool keeps it");

struct short_batch *
short_batch_new(struct worker *w)
{
	size_t capacity;
	struct short_batch *b = (void *)pool_take(&w->pool, sizeof(*b), &capacity);

	if (b != NULL) {
		b->capacity = capacity;
		b->count = 0;
	}
	return b;
}

void
short_batch_free(struct worker *w, struct short_batch **batch)
{
	if (*batch != NULL)
		pool_release(&w->pool, (char *)*batch, (*batch)->capacity);
	*batch = NULL;
}

/* ---------------------------------------------------------------- commands */

static bool
has_one_key(const struct command *cmd, const struct resp_row *row)
{
	return (row->flags & CMD_KEY) &&
	    (row->last == (int)row->first ||
		(row->last == -1 && cmd->resp.argc == (uint32_t)row->first + row->step));
}

/* A client of the fast path may read and write every key, but need not have other permissions. */
static bool
is_short(const struct command *cmd)
{
	const struct resp_row *row = resp_row(cmd->op);

	return has_one_key(cmd, row) &&
	    !(row->flags & (RESP_PROGRAM | RESP_BLOCKING | RESP_INTERNAL | RESP_UNQUEUED)) &&
	    !(command_rows[cmd->op].permission & ~NEEDS_READ_WRITE) &&
	    !(row->traits & (TRAIT_GATHERED | TRAIT_INFLATES));
}

/* MULTI and EXEC are the only commands of one word that can follow, so they are not parsed. */
static bool
may_have_key(struct slice input)
{
	return input.len > 2 && input.ptr[0] == '*' &&
	    (input.ptr[1] != '1' || input.ptr[2] != '\r');
}

void
short_batch_take(struct short_batch *b, struct conn *c, struct slice *input, struct short_txn *t)
{
	struct slice rest = {
	    input->ptr, input->len < SHORT_BYTES_MAX ? input->len : SHORT_BYTES_MAX};
	struct parse_error error;

	*t = (struct short_txn){.commands = b->commands + b->count,
	    .keys = b->keys + b->count,
	    .locks = b->locks + b->count};
	while (b->count + t->count < SHORT_COMMANDS_MAX && may_have_key(rest)) {
		struct command *cmd = &t->commands[t->count];

		if (protocol_of(c)->parse(c, rest, cmd, &error) != PARSE_COMMAND || !is_short(cmd))
			break;
		if (resp_row(cmd->op)->flags & CMD_WRITE) {
			room_need_add(&t->need, c->worker, cmd, NULL);
			t->writes = true;
			t->pushes |= resp_is_push(cmd->op);
		} else {
			t->reads_much |= !(resp_row(cmd->op)->flags & RESP_FAST);
		}
		t->keys[t->count].data = cmd->key.ptr;
		t->keys[t->count++].len = (uint16_t)cmd->key.len;
		slice_advance(&rest, cmd->used);
	}
	b->count += t->count;
	t->bytes = slice_of(input->ptr, (size_t)(rest.ptr - input->ptr));
	slice_advance(input, t->bytes.len);
}

/* ---------------------------------------------------------------- in a cluster */

bool
short_is_one_group(const struct worker *w, const struct short_txn *t)
{
	for (unsigned i = 1; i < t->count; i++)
		if (!topology_are_grouped(
			w->cluster->topology, short_key_name(t, 0), short_key_name(t, i)))
			return false;
	return true;
}

bool
short_batch_take_forwarded(
    struct short_batch *b, struct conn *v, struct slice commands, struct short_txn *t)
{
	short_batch_take(b, v, &commands, t);
	if (commands.len > 0 || t->count == 0 || t->count > SHORT_FORWARDED_MAX)
		return false;
	store_prepare(v->worker->store, t->keys, t->count);
	return true;
}

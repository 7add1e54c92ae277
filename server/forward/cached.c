/* server/forward/cached.c: see cached.h.
 *
 * A hit takes effect at once, ahead of the connection's forwarded requests. So there is no hit
 * behind a write, nor behind a read of the same key, which could still return a newer value.
 * Transactions and scripts run at the primaries, and never come here.
 */
#include "server/forward/cached.h"

#include "proto/cached.h"
#include "server/command/command.h"
#include "server/forward/kinds.h"
#include "server/forward/order.h"
#include "server/forward/route.h"

/* ---------------------------------------------------------------- order */

static bool
has_no_write(const struct conn *c)
{
	const struct forward *f = order_newest(c);

	while (f != NULL && f->reads && f->follows_write)
		f = LIST_NEXT(f, entry);
	return f == NULL || f->reads;
}

/* Whether one of the KEYS in MASK equals KEY. */
static bool
is_among(const struct store_key *key, const struct store_key *keys, uint32_t mask)
{
	for (; mask != 0; mask &= mask - 1)
		if (keys[__builtin_ctz(mask)].hash == key->hash)
			return true;
	return false;
}

/* Gives up the hits behind a forwarded read of their key. A copy can arrive within a batch. */
static void
keep_order(struct cached_batch *b, struct conn *c, const struct store_key *keys, unsigned n)
{
	uint64_t missed = 0; /* a bit for each hash */

	for (unsigned i = 0; i < n; i++) {
		const uint64_t hash_bit = UINT64_C(1) << keys[i].hash % 64;
		const uint32_t bit = UINT32_C(1) << i;

		if (!(b->hits & bit)) {
			missed |= hash_bit;
		} else if (((missed & hash_bit) &&
			       is_among(&keys[i], keys, ~b->hits & (bit - 1))) ||
		    order_has_key(c, &keys[i])) {
			b->hits &= ~bit;
			b->drains = true;
		}
	}
}

static ALWAYS_INLINE void
find(struct cached_batch *b, struct conn *c, const struct store_key *keys, const int *nodes,
    unsigned n, bool any_type)
{
	uint32_t found;

	ASSERT(n > 0 && n <= WORKER_BATCH);
	b->reader = near_reader_of(c, any_type);
	b->drains = false;
	/* The primary must learn of a read with CLIENT TRACKING. */
	found = conn_is_tracked(c) ? 0 : near_find(&b->reader, keys, nodes, n, b->copies);
	b->hits = found != 0 && has_no_write(c) ? found : 0;
	if (b->hits != 0 && (found != (UINT64_C(1) << n) - 1 || !LIST_EMPTY(&c->forwards)))
		keep_order(b, c, keys, n);
	if (b->hits != found)
		near_count_unused(&b->reader, (unsigned)__builtin_popcount(found & ~b->hits));
}

void
cached_begin(struct cached_batch *b, struct conn *c, const struct store_key *keys, const int *nodes,
    unsigned n)
{
	find(b, c, keys, nodes, n, false);
}

/* A pipeline that never runs empty always has a read of its hot key under way, and would never get
 * a hit. So it pauses once. */
void
cached_end(const struct cached_batch *b, struct conn *c)
{
	if (unlikely(b->drains))
		order_drain(c);
}

/* ---------------------------------------------------------------- answers */

static void
execute_lent(struct conn *c, const struct command_call *call, struct store_loan *loan)
{
	ASSERT(store_lent == NULL);
	loan->hash = call->key->hash;
	store_lent = loan;
	command_execute(c, call);
	store_lent = NULL;
}

static __attribute__((noinline)) void
execute_key(
    struct conn *c, struct store_key *key, const struct key_plan *plan, struct store_loan *loan)
{
	const struct command cmd = {.op = plan->op, .key = {key->data, key->len}};

	ASSERT(command_infos[plan->op].flags & CMD_KEYS);
	execute_lent(
	    c, &(struct command_call){.cmd = &cmd, .key = key, .more_keys = !plan->ends}, loan);
}

unsigned
cached_answer(const struct cached_batch *b, struct conn *c, struct store_key *keys, unsigned first,
    unsigned n, const struct key_plan *plan)
{
	struct store_loan loan;
	unsigned i = first;

	do {
		near_serve(&b->reader, b->copies[i], false, &loan);
		if (likely(plan->runs != NULL))
			plan->runs->read_copy(c, plan->form, &keys[i], &loan.view);
		else
			execute_key(c, &keys[i], plan, &loan);
	} while (++i < first + n && !conn_full(c));
	return i - first;
}

/* In the next two functions, NODE may be a replica that stands in for the primary. */

void
cached_read(struct conn *c, struct store_key *key, unsigned node, struct slice bytes,
    const struct forward_how *how, const struct key_plan *plan)
{
	const int primary = route(c->worker, key, false);
	struct cached_batch b;

	find(&b, c, key, &primary, 1, false);
	if (b.hits != 0)
		(void)cached_answer(&b, c, key, 0, 1, plan);
	else
		forward_request(c, slice_of(key->data, key->len), node, bytes, how);
	cached_end(&b, c);
}

bool
cached_execute(struct conn *c, const struct command_call *call, unsigned node)
{
	const struct command *cmd = call->cmd;
	const enum copy_use use = command_copy_use(cmd);
	struct store_loan loan;
	struct cached_batch b;
	int primary;

	if (use == COPY_USE_NONE)
		return false;
	primary = route(c->worker, call->key, false);
	find(&b, c, call->key, &primary, 1, use == COPY_USE_ANY);
	if (b.hits != 0) {
		near_serve(&b.reader, b.copies[0], use == COPY_USE_ANY, &loan);
		execute_lent(c, call, &loan);
	} else if (b.drains) {
		forward_request(c, cmd->key, node, call->bytes,
		    &(struct forward_how){.reply_to = command_reply_to(cmd),
			.reads = command_only_reads(cmd),
			.only_wins = command_only_wins(cmd)});
		cached_end(&b, c);
	}
	return b.hits != 0 || b.drains;
}

/* server/resp/convoy/convoy_lanes.c: a write convoy whose members have several primaries.
 *
 * Consecutive MULTI blocks for different primaries may take effect in any order if convoy_may_pass
 * holds for all their commands. So may consecutive single commands that get receipts, which this
 * file also calls blocks. The blocks of each primary form a *lane* with its own plan, and the plans
 * run at the same time. For example, a client of node A in a durable cluster pipelines INCR x,
 * INCR y and INCR z, where node B has x and z, and node C has y. A sends one plan to B and one to
 * C, and replies in the client's order when both have ended. If B skips a block, that block cannot
 * just stay in the input, because C may have run a later one. So B's lane gets a new plan when the
 * block's reply is due, even if the client has left (server/core/finish.h).
 */
#include <stdlib.h>

#include "server/link/link.h"
#include "server/resp/convoy/write_convoy_impl.h"
#include "server/resp/impl.h"

#define BLOCKS_MAX (CONVOY_FOLLOWERS_MAX + 2)

struct block {
	uint32_t size;  /* in the input */
	uint32_t point; /* of its keys */
	unsigned lane;
};

struct lane {
	struct resp_plan *plan; /* NULL: it has no blocks */
	size_t answered;        /* write_convoy.answered, saved while another lane replies */
};

struct convoy_lanes {
	unsigned next, block_count; /* the input begins with the block NEXT */
	struct block blocks[BLOCKS_MAX];
	struct buffer leader; /* a copy if it is a single command, which has left the input */
	unsigned present, count;
	struct lane lanes[]; /* one for each node of the topology in which the convoy began */
};

/* ---------------------------------------------------------------- plans */

static void
add_leader(struct conn *c, struct resp_plan *p, const struct convoy_lanes *all)
{
	struct slice leader = buffer_bytes(&all->leader);
	struct stored_call s;

	if (!convoy_take_call(c, &leader, &s)) {
		p->commands.failed = true;
		return;
	}
	resp_plan_add(p, &s.call, c->dialect);
	resp_call_fini(&s.call);
}

/* Makes a convoy's plan of the unanswered blocks of LANE, as far as they still have one primary.
 * With IS_ALONE, or if the first block may not be mixed now, makes an ordinary plan of only that
 * block. NULL if memory is out. */
static struct resp_plan *
make_plan(struct conn *c, const struct write_convoy *v, unsigned lane, bool is_alone)
{
	const struct convoy_lanes *all = v->lanes;
	struct resp_plan *p = resp_plan_new(c);
	const char *at = v->input->ptr;
	int primary = -1;

	if (p == NULL)
		return NULL;
	for (unsigned i = all->next; i < all->block_count; at += all->blocks[i++].size) {
		const struct block *b = &all->blocks[i];

		if (b->lane != lane)
			continue;
		if (primary >= 0 && convoy_mixing_primary(c->worker, b->point) != primary)
			break;
		primary = convoy_mixing_primary(c->worker, b->point);
		if (i == 0 && !v->has_leading_block)
			add_leader(c, p, all);
		else
			convoy_add_members(c, p, slice_of(at, b->size), i == 0);
		is_alone |= primary < 0;
		if (is_alone)
			break;
	}
	resp_plan_mark_counted(p);
	if (p->bytes.failed || p->commands.failed || (!is_alone && !convoy_claim_plan(c, p))) {
		resp_plan_free(&p);
	} else if (!is_alone) {
		txn_try_once(p->txn);
		plan_forgo_room(p);
	}
	return p;
}

/* A slow reader can delay a skipped block until its user has lost a permission. */
static bool
is_still_permitted(struct conn *c, const struct resp_plan *p)
{
	struct slice rest = buffer_bytes(&p->bytes);
	bool is_permitted = true;
	struct stored_call s;

	while (is_permitted && convoy_take_call(c, &rest, &s)) {
		is_permitted = resp_is_permitted(&s.call);
		resp_call_fini(&s.call);
	}
	return is_permitted;
}

/* If the last plan answered no block, the next is an ordinary plan, which cannot skip. So the lane
 * always advances. The new plan starts at once, before its keys can get another primary. */
void
convoy_lanes_plan_again(struct conn *c, struct write_convoy *v)
{
	struct lane *lane = &v->lanes->lanes[v->lanes->present];
	/* A node may have been rolled back since the convoy began. */
	const bool has_older = links_have_older(c->worker, FRAME_VERSION_0_5, true);
	struct resp_plan *p = make_plan(c, v, v->lanes->present, v->answered == 0 || has_older);

	ASSERT(v->stage == CONVOY_DECIDES);
	if (p == NULL || !is_still_permitted(c, p) || c->out.broken) {
		resp_plan_free(&p);
		c->out.broken = true;
		return;
	}
	resp_plan_free(&lane->plan);
	v->plan = lane->plan = p;
	v->answered = 0;
	(void)resp_plan_run(p);
}

bool
convoy_lanes_run(struct write_convoy *v)
{
	bool are_over = true;

	ASSERT(v->stage == CONVOY_RUNS);
	for (unsigned i = 0; i < v->lanes->count; i++)
		if (v->lanes->lanes[i].plan != NULL)
			are_over &= resp_plan_run(v->lanes->lanes[i].plan);
	return are_over;
}

bool
convoy_lanes_owe(const struct write_convoy *v)
{
	const struct convoy_lanes *all = v->lanes;

	if (all->next > 0)
		return all->next + 1 < all->block_count;
	for (unsigned i = 0; i < all->count; i++)
		if (resp_plan_has_begun(all->lanes[i].plan))
			return true;
	return false;
}

/* ---------------------------------------------------------------- the order of the replies */

static void
turn_to(struct write_convoy *v, unsigned lane)
{
	struct convoy_lanes *all = v->lanes;

	all->lanes[all->present].answered = v->answered;
	all->present = lane;
	v->plan = all->lanes[lane].plan;
	v->answered = all->lanes[lane].answered;
}

bool
convoy_lanes_turn(struct conn *c, struct write_convoy *v)
{
	const struct convoy_lanes *all = v->lanes;

	if (all->next < all->block_count) {
		turn_to(v, all->blocks[all->next].lane);
		return true;
	}
	for (unsigned i = 0; i < all->count; i++) {
		turn_to(v, i);
		if (v->plan != NULL)
			convoy_adapt(c, v);
	}
	return false;
}

bool
convoy_lanes_take_block(struct write_convoy *v)
{
	ASSERT(v->stage == CONVOY_DECIDES && v->lanes->next < v->lanes->block_count);
	return v->lanes->next++ == 0;
}

/* ---------------------------------------------------------------- life */

static void
add_block(struct convoy_lanes *all, const struct topology *t, size_t size, uint32_t point)
{
	uint16_t primary = 0;

	(void)topology_holders(t, point, &primary, 1);
	ASSERT(all->block_count < BLOCKS_MAX && primary < all->count);
	all->blocks[all->block_count++] = (struct block){(uint32_t)size, point, primary};
}

static void
find_blocks(struct conn *c, const struct write_convoy *v, struct slice members)
{
	const struct topology *t = c->worker->cluster->topology;
	bool is_in_block = v->has_leading_block;
	const char *begin = members.ptr;
	struct stored_call s;
	uint32_t point = 0;

	if (!v->has_leading_block)
		add_block(v->lanes, t, 0, topology_point(t, slice_of(v->key.name, v->key.len)));
	while (convoy_take_call(c, &members, &s)) {
		if (s.call.key != NULL)
			point = topology_point(t, slice_of(s.key.data, s.key.len));
		resp_call_fini(&s.call);
		if (s.cmd.op == OP_RESP_MULTI || s.cmd.op == OP_RESP_EXEC)
			is_in_block = s.cmd.op == OP_RESP_MULTI;
		if (is_in_block)
			continue;
		add_block(v->lanes, t, (size_t)(members.ptr - begin), point);
		begin = members.ptr;
	}
}

bool
convoy_lanes_init(struct conn *c, struct write_convoy *v, struct slice members)
{
	const unsigned count = (unsigned)topology_count(c->worker->cluster->topology);
	struct convoy_lanes *all = calloc(1, sizeof(*all) + count * sizeof(all->lanes[0]));

	ASSERT(v->stage == CONVOY_GATHERS && members.ptr == v->input->ptr);
	if (all == NULL)
		return false;
	all->count = count;
	all->leader = v->plan->bytes;
	v->plan->bytes = (struct buffer){0};
	resp_plan_free(&v->plan);
	v->lanes = all;
	find_blocks(c, v, members);
	for (unsigned i = 0; i < all->block_count && !c->out.broken; i++) {
		struct lane *lane = &all->lanes[all->blocks[i].lane];

		if (lane->plan == NULL)
			lane->plan = make_plan(c, v, all->blocks[i].lane, false);
		c->out.broken |= lane->plan == NULL;
	}
	return true;
}

void
convoy_lanes_fini(struct write_convoy *v)
{
	for (unsigned i = 0; i < v->lanes->count; i++)
		resp_plan_free(&v->lanes->lanes[i].plan);
	buffer_fini(&v->lanes->leader);
	free(v->lanes);
	v->lanes = NULL;
	v->plan = NULL;
}

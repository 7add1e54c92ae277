/* server/resp/convoy/convoy_members.c: chooses the members of a write convoy on the client's node.
 *
 * The search parses the input after the leader without consuming it. Followers bypass run.c, so the
 * search stops at the first command that run.c would have to refuse, redirect or treat specially,
 * or whose keys cannot share the plan. For example, a client of node A pipelines INCR {u}n,
 * GET {u}n, HSET {u}h f v, GET {u}n and DBSIZE, and node B is the primary of {u}. INCR leads, the
 * first GET and HSET follow, and DBSIZE stops the search. The second GET is left out too: a convoy
 * ends with a write, because a final read saves no sync and would only enlarge the receipt.
 */
#include "auth/selector.h"
#include "base/key_name.h"
#include "server/core/compat.h"
#include "server/core/durable.h"
#include "server/core/logins.h"
#include "server/core/shortcut.h"
#include "server/link/link.h"
#include "server/resp/convoy/write_convoy_impl.h"
#include "server/resp/guards.h"
#include "server/resp/impl.h"
#include "server/resp/plan/multi.h"
#include "server/resp/script/script.h"
#include "server/resp/slots/redirect.h"
#include "server/resp/types/pops.h"
#include "server/txn/wake/wake.h"

#define HALVINGS_MAX 6u

/* After a convoy with several hash tags has failed, its worker mixes no tags for this long. With
 * receipts that is unnecessary, because each member then gets its own result. */
#define UNMIXED_MS 30000u

/* What is known of the member that is being parsed. */
struct member {
	bool is_block, is_planned, writes, has_read, pops;
	struct first_key key;
};

/* A search for followers. */
struct search {
	struct conn *conn;
	struct write_convoy *convoy;
	bool takes_any; /* false while a peer is older than 0.5.0: followers must need no locks */
	bool takes_blocks;
	bool has_leader; /* the leader has been parsed to its end */
	unsigned messages;
	bool is_mixed;
	bool keeps_order; /* a command so far rules out several primaries: see convoy_may_pass */
	bool is_spread;   /* the members so far have several primaries */
	bool needs_lanes; /* IS_SPREAD for the members that find_members returns */
	struct member member;
};

/* ---------------------------------------------------------------- single commands */

static bool
is_script(const struct resp_call *call)
{
	return call->row->group == RESP_GROUP_SCRIPTING;
}

static bool
all_nodes_take_any(struct worker *w)
{
	return !links_have_older(w, FRAME_VERSION_0_5, true);
}

/* Whether CALL runs in one piece, on the same primary and replicas as the key NAME in any topology.
 * A script qualifies only if it uses keys and there is a single primary: see script/convoy.c. */
static bool
goes_with(const struct resp_call *call, struct slice name)
{
	const struct conn *c = call->conn;
	char buffer[STORE_KEY_MAX];

	if (stored_key_count(call) > PLAN_WHOLE_MAX || moves_between_groups(call, resp_db(c)))
		return false;
	if (is_script(call))
		return has_one_primary(c->worker) && resp_path_is_open(c, FAST_CONVOY, FAST_NONE) &&
		    script_uses_keys(call);
	for (uint32_t i = 0; !has_one_primary(c->worker) && i < stored_key_count(call); i++)
		if (!topology_are_grouped(c->worker->cluster->topology, name,
			stored_key_name(call, resp_db(c), i, buffer)))
			return false;
	return true;
}

/* Whether CALL, which has no keys, may run after later writes without any client noticing. */
static bool
may_run_late(const struct resp_call *call)
{
	const struct conn *c = call->conn;

	if (call->session->tracker != NULL || resp_is_cluster_client(c))
		return false;
	/* All followers are authorized for the database that is selected now. */
	if (call->cmd->op == OP_RESP_SELECT)
		return has_one_primary(c->worker) && !user_has_database_rules(conn_user(c));
	/* The notifications of later writes would pass the message. */
	if (is_publish(call))
		return notify_flags(c->worker->server) == 0;
	return call->row->flags & CMD_FENCE;
}

bool
convoy_may_pass(const struct resp_call *call)
{
	return call->key != NULL && stored_key_count(call) == 1 && !resp_is_program(call) &&
	    !resp_is_push(call->cmd->op) && !convoy_may_block(call);
}

/* Whether all nodes know the database that CALL names. If not, run.c has to refuse CALL. */
static bool
all_know_database(const struct resp_call *call)
{
	const unsigned selected = resp_dialect_db(dialect_after(call, 0));
	char why[COMPAT_WHY_MAX];

	return !(call->row->flags & RESP_NAMES_DB) ||
	    compat_permits_database(
		call->conn->worker, resp_gathered_target_db(call, selected), why);
}

bool
convoy_may_block(const struct resp_call *call)
{
	if (call->cmd->op != OP_RESP_XREADGROUP)
		return call->row->flags & RESP_BLOCKING;
	for (uint32_t i = 1; i < call->argc; i++)
		if (resp_word_is(call->argv[i], "block"))
			return true;
	return false;
}

/* Whether the blocking command CALL can be an attempt. Only blocking.c can refuse a consumer group
 * whose name is too long to wait for, or order the invalidations of a tracking client. */
static bool
may_be_attempted(const struct resp_call *call)
{
	for (uint32_t i = 1; call->row->group == RESP_GROUP_STREAM && i < call->argc; i++)
		if (call->argv[i].len >= WAKE_CONDITION_MAX)
			return false;
	return call->session->tracker == NULL;
}

static bool
has_valid_keys(const struct resp_call *call)
{
	for (uint32_t i = 0; i < resp_key_count(call); i++)
		if (call->argv[resp_key_index(call, i)].len > KEY_BYTES_MAX)
			return false;
	return has_whole_pairs(call);
}

/* Whether run.c would do nothing with CALL, which is_for_plan, but have its primary execute it. */
static bool
is_plain(const struct resp_call *call)
{
	if ((call->row->flags & (RESP_INTERNAL | RESP_UNQUEUED)) || !has_valid_keys(call))
		return false;
	if (call->session->tracker != NULL && !is_write(call->row))
		return false;
	return !resp_is_cluster_client(call->conn) || redirect_would_admit(call);
}

bool
convoy_may_lead(const struct resp_call *call)
{
	const struct store_key *key = call->key;
	struct conn *c = call->conn;

	if (SHORTCUT_IS_OFF(WRITE_CONVOY) || !is_for_plan(call) || !call_writes(call) ||
	    (call->cmd->resp.is_last && txn_may_start(c)))
		return false;
	if (convoy_may_block(call) && !may_be_attempted(call))
		return false;
	return resp_path_is_open(c, FAST_WRITE_CONVOY, FAST_NONE) && !c->inner &&
	    all_nodes_take_any(c->worker) &&
	    goes_with(call, key != NULL ? slice_of(key->data, key->len) : SLICE_LITERAL(""));
}

/* ---------------------------------------------------------------- members */

/* Only exec.c handles WATCH and client tracking. A client in MONITOR may use keys only inside a
 * block, so run.c has to see the commands that follow the block. */
static bool
takes_blocks(const struct conn *c)
{
	const struct resp_session *s = c->session;
	struct worker *w = c->worker;

	if (s->tracker != NULL || s->monitor != NULL ||
	    (s->multi != NULL && s->multi->watch != NULL))
		return false;
	return compat_is_settled(w->server) && all_nodes_take_any(w);
}

bool
convoy_block_may_lead(const struct conn *c)
{
	return !SHORTCUT_IS_OFF(WRITE_CONVOY) && !c->inner &&
	    resp_path_is_open(c, FAST_WRITE_CONVOY, FAST_NONE) && takes_blocks(c);
}

static struct slice
name_of(const struct first_key *key)
{
	return slice_of(key->name, key->len);
}

static bool
may_follow_alone(const struct search *s, const struct resp_call *call)
{
	if (!s->takes_any && resp_needs_locks(call))
		return false;
	/* skip_rest cannot take the long reply of a program back. */
	if (resp_is_program(call) && !call_writes(call))
		return false;
	return !convoy_may_block(call) || may_be_attempted(call);
}

/* Adds CALL, which is_for_plan, to the member of S. False if it may not be in a convoy. */
static bool
add_to_member(struct search *s, const struct resp_call *call)
{
	struct member *m = &s->member;

	if (!is_plain(call))
		return false;
	if (m->is_block ? (call->row->flags & RESP_NO_MULTI) != 0 : !may_follow_alone(s, call))
		return false;
	/* An earlier PUBLISH runs after the plan, so the script's messages would overtake it. */
	if (is_script(call) && s->messages > 0)
		return false;
	if (m->key.len == 0 && call->key != NULL)
		first_key_set(&m->key, call->key);
	m->is_planned = true;
	m->writes |= call_writes(call);
	m->pops |= pop_kind_of(call) != POPS_NOTHING;
	m->pops |= m->has_read && (call->row->traits & TRAIT_POPS_AFTER_READ);
	m->has_read |= !(call->row->flags & CMD_WRITE);
	return goes_with(call, name_of(&m->key));
}

/* The hash tags of a plan are confirmed together, so one failing replica would fail them all.
 * Therefore a tag is mixed with others only while all of its holders answer. */
int
convoy_mixing_primary(struct worker *w, uint32_t point)
{
	const struct topology *t = w->cluster->topology;
	uint16_t holders[TOPOLOGY_HOLDERS_MAX];
	const unsigned n = topology_holders(t, point, holders, 1 + topology_options(t)->replicas);

	if (n == 0 || w->now_ms < w->programs->mixes_from)
		return -1;
	/* Release 0.5.0 would take such a plan for one transaction across hash tags. */
	if (!txn_may_tear(w) && links_have_older(w, FRAME_VERSION_0_6, true))
		return -1;
	for (unsigned i = 0; i < n; i++) {
		const struct link *l = link_to(w, holders[i]);

		if (DURABLE_TOPOLOGY(RECEIPT, t) && !topology_node(t, holders[i])->eligible)
			continue; /* no write waits for it */
		if (holders[i] != w->cluster->self && (l == NULL || !link_answers(l)))
			return -1;
	}
	return holders[0];
}

/* Whether the current member may join although its hash tag differs from the leader's. */
static bool
mix(struct search *s)
{
	struct worker *w = s->conn->worker;
	const struct topology *t = w->cluster->topology;
	const int first = convoy_mixing_primary(w, topology_point(t, name_of(&s->convoy->key)));
	const int own = convoy_mixing_primary(w, topology_point(t, name_of(&s->member.key)));

	if (!s->takes_any || first < 0 || own < 0 || (own != first && s->keeps_order))
		return false;
	s->is_mixed = true;
	s->is_spread |= own != first;
	return true;
}

/* The current member is complete. Returns whether it joins the convoy. */
static bool
end_member(struct search *s)
{
	const struct member *m = &s->member;
	struct write_convoy *v = s->convoy;
	struct worker *w = s->conn->worker;

	if (!s->has_leader) {
		s->has_leader = true;
		v->pops = m->pops;
		v->key = m->key;
		/* Lanes reply together, and a popped job must not wait for another primary. */
		s->keeps_order |= m->pops;
		return m->writes;
	}
	if (!m->is_planned || (m->pops && !v->pops) || (s->is_spread && s->keeps_order))
		return false;
	if (has_one_primary(w))
		return true;
	if (v->key.len == 0) /* the topology has changed since a script began the convoy */
		return false;
	return topology_are_grouped(w->cluster->topology, name_of(&v->key), name_of(&m->key)) ||
	    mix(s);
}

enum found { FOUND_OTHER, FOUND_PART, FOUND_MEMBER };

static enum found
judge(struct search *s, const struct resp_call *call)
{
	struct member *m = &s->member;

	if (!resp_is_permitted(call) || !all_know_database(call))
		return FOUND_OTHER;
	if (call->cmd->op == OP_RESP_MULTI) {
		if (m->is_block || !s->takes_blocks)
			return FOUND_OTHER;
		m->is_block = true;
		return FOUND_PART;
	}
	if (call->cmd->op == OP_RESP_EXEC)
		return m->is_block && end_member(s) ? FOUND_MEMBER : FOUND_OTHER;
	s->keeps_order |= m->is_block != s->convoy->has_leading_block || !convoy_may_pass(call);
	if (!is_for_plan(call)) {
		s->messages += is_publish(call);
		return may_run_late(call) ? FOUND_PART : FOUND_OTHER;
	}
	if (!add_to_member(s, call))
		return FOUND_OTHER;
	if (m->is_block)
		return FOUND_PART;
	return end_member(s) ? FOUND_MEMBER : FOUND_OTHER;
}

/* ---------------------------------------------------------------- the input */

bool
convoy_take_call(struct conn *c, struct slice *bytes, struct stored_call *s)
{
	struct parse_error error;

	if (bytes->len == 0 || protocol_of(c)->parse(c, *bytes, &s->cmd, &error) != PARSE_COMMAND ||
	    s->cmd.op < RESP_OP_FIRST)
		return false;
	ASSERT(s->cmd.used == s->cmd.resp.bytes.len);
	slice_advance(bytes, s->cmd.used);
	if (resp_call_init(&s->call, c, &s->cmd, &s->key))
		return true;
	c->out.broken = true; /* its error has passed the earlier replies */
	return false;
}

static void
clear_member(struct member *m)
{
	m->is_block = m->is_planned = m->writes = m->has_read = m->pops = false;
	m->key.len = 0;
}

/* Returns the part of the input that joins the convoy, or nothing if there is no follower. */
static struct slice
find_members(struct search *s)
{
	struct write_convoy *v = s->convoy;
	const unsigned most = CONVOY_FOLLOWERS_MAX >> s->conn->session->convoy_halvings;
	const struct slice input = *v->input;
	struct slice rest = input, members = slice_of(input.ptr, 0);
	struct stored_call parsed;

	for (unsigned n = 0; n < 2 * CONVOY_FOLLOWERS_MAX; n++) {
		const bool is_follower = s->has_leader;
		enum found found;

		if (!s->member.is_block && n >= (members.len > 0 ? most : CONVOY_FOLLOWERS_MAX))
			break;
		if (!convoy_take_call(s->conn, &rest, &parsed))
			break;
		found = judge(s, &parsed.call);
		resp_call_fini(&parsed.call);
		if (found == FOUND_OTHER || input.len - rest.len > CONN_GATHERED_MAX)
			break;
		if (found == FOUND_PART)
			continue;
		if (is_follower && s->member.writes) {
			members.len = input.len - rest.len;
			v->messages = s->messages;
			v->is_mixed = s->is_mixed;
			s->needs_lanes = s->is_spread;
		}
		clear_member(&s->member);
	}
	return members;
}

/* An attempt is quiet on the primary, because the client's node counts it: see count_attempt. */
void
convoy_add_alone(struct resp_plan *p, const struct resp_call *call, uint16_t dialect)
{
	if (!convoy_may_block(call)) {
		resp_plan_add(p, call, dialect);
		return;
	}
	resp_plan_add(p, call, dialect | RESP_DIALECT_QUIET);
	plan_place_last(p, PLACE_ATTEMPT);
}

void
convoy_add_members(struct conn *c, struct resp_plan *p, struct slice members, bool is_in_block)
{
	enum convoy_place place = is_in_block ? PLACE_BEGINS_BLOCK : PLACE_ALONE;
	uint16_t dialect = c->dialect;
	struct stored_call s;

	while (convoy_take_call(c, &members, &s)) {
		if (s.cmd.op == OP_RESP_MULTI) {
			place = PLACE_BEGINS_BLOCK;
		} else if (s.cmd.op == OP_RESP_EXEC) {
			place = PLACE_ALONE;
		} else if (!is_for_plan(&s.call)) {
			if (s.cmd.op == OP_RESP_SELECT && place != PLACE_ALONE)
				p->programs.selects_in_block = true;
			dialect = dialect_after(&s.call, dialect);
		} else if (place != PLACE_ALONE) {
			resp_plan_add(p, &s.call, dialect);
			plan_place_last(p, place);
			place = PLACE_IN_BLOCK;
		} else {
			convoy_add_alone(p, &s.call, dialect);
		}
		resp_call_fini(&s.call);
	}
}

/* A member is audited before it may run. If it is skipped, it stays in the input, and is not audited
 * again. */
static void
audit_members(struct conn *c, struct slice members)
{
	struct stored_call s;
	uint16_t count = 0;

	c->worker->awaits.resumed = NULL; /* only the leader can have waited */
	for (; convoy_take_call(c, &members, &s); count++) {
		resp_audit(&s.call);
		resp_call_fini(&s.call);
	}
	c->session->audited_ahead += count;
}

bool
convoy_take_members(struct conn *c, struct write_convoy *v)
{
	struct search s = {.conn = c,
	    .convoy = v,
	    .has_leader = !v->has_leading_block,
	    .member.is_block = v->has_leading_block};
	struct slice members;

	ASSERT(v->stage == CONVOY_GATHERS && v->lanes == NULL);
	if (SHORTCUT_IS_OFF(WRITE_CONVOY) || v->input->len == 0 ||
	    !resp_path_is_open(c, FAST_WRITE_CONVOY, FAST_NONE))
		return false;
	/* Without receipts, single commands are forwarded, and so need no lanes. */
	s.keeps_order = !v->has_leading_block && !(v->may_be_passed && receipts_are_on(c));
	s.keeps_order |= SHORTCUT_IS_OFF(LANES);
	s.takes_any = all_nodes_take_any(c->worker);
	s.takes_blocks = takes_blocks(c);
	if (v->has_leading_block && !s.takes_blocks)
		return false;
	c->gathers = true;
	members = find_members(&s);
	if (unlikely(c->worker->server->audited != NULL))
		audit_members(c, members);
	if (s.needs_lanes)
		return convoy_lanes_init(c, v, members);
	convoy_add_members(c, v->plan, members, v->has_leading_block);
	return members.len > 0;
}

/* Skipped followers were parsed, sent and locked in vain, so the next convoy takes fewer. */
void
convoy_adapt(struct conn *c, const struct write_convoy *v)
{
	const size_t taken = plan_client_commands(v->plan);
	struct resp_session *s = c->session;

	ASSERT(v->stage == CONVOY_DECIDES);
	if (v->is_mixed && resp_plan_has_failed(v->plan) && !receipts_are_on(c))
		c->worker->programs->mixes_from = c->worker->now_ms + UNMIXED_MS;
	if (v->answered < taken / 2 && s->convoy_halvings < HALVINGS_MAX)
		s->convoy_halvings++;
	else if (v->answered == taken && s->convoy_halvings > 0)
		s->convoy_halvings--;
}

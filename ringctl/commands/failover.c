/* ringctl/commands/failover.c: takes the keys of a node from it, and returns them.
 *
 * The list of nodes gets a mark on the node, or loses it, as the list of the next epoch. No point of the ring moves: the next
 * holders of the node's keys, which have copies, own them as soon as they have the list.
 *
 * Clients wait meanwhile. So nodes are asked at their peer ports, where no answer depends on another node; and one that the
 * others have lost is not asked at all. Where the owner that gives keys away is alive, it gets the list first, and the next
 * owners when they have its last changes.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/agreement/complete.h"
#include "ringctl/commands/commands.h"
#include "ringctl/commands/durability.h"
#include "ringctl/commands/room.h"
#include "ringctl/time_limit.h"

#define GLANCE_MS 300 /* how long a node may take that may be dead */
#define SETTLE_MS 200 /* how long the owners before may take to release their keys */
#define POLL_MS   2
#define WAIT_MS   100 /* from one look at a node that catches up to the next */
#define TRIES_MAX 5u
#define TEXT_MAX  512u
#define SECOND    1000000u

/* What a node takes at most from its start to its first comparison, in microseconds. */
#define START_US (5u * SECOND)

/* A node that was asked; OP is NULL where it does not answer, and WHY says why. */
struct seat {
	struct peer_client *op;
	struct topology *t;
	json_t *figures, *replication;
	const char *why;
};

struct table {
	struct options o; /* their timeout is that of a first word */
	int timeout;      /* of all others, in ms */
	struct time_limit time_limit;
	bool was_held_up;   /* by a transaction */
	struct topology *t; /* the latest list */
	unsigned node;      /* that is to be marked, or is */
	uint64_t returning; /* the ID of a node whose failback is awaited */
	struct seat seats[TOPOLOGY_NODES_MAX];
	const struct topology *next;
	bool gives[TOPOLOGY_NODES_MAX];  /* in this round the node gets NEXT */
	bool warned[TOPOLOGY_NODES_MAX]; /* that its resyncs are unknown */
};

/* ---------------------------------------------------------------- asking */

/* The statistic NAME of the node of SEAT, or 0. */
static uint64_t
figure(const struct seat *seat, const char *name)
{
	return figure_unsigned(text_in(seat->figures, name), 0);
}

/* What node I says of node J. */
static uint64_t
figure_of(const struct table *table, unsigned i, unsigned j, const char *name, uint64_t otherwise)
{
	return figure_unsigned(
	    node_figure(table->seats[i].replication, topology_node_name(table->t, j), name),
	    otherwise);
}

static void
leave(struct seat *seat)
{
	operator_close(&seat->op);
	topology_free(&seat->t);
	json_decref(seat->figures);
	json_decref(seat->replication);
	*seat = (struct seat){.why = "the other nodes cannot reach it"};
}

/* Asks again for the figures of a seat that is taken. */
static void
look(struct seat *seat)
{
	topology_free(&seat->t);
	json_decref(seat->figures);
	json_decref(seat->replication);
	seat->figures = seat->replication = NULL;
	seat->t = operator_topology(seat->op, &seat->why);
	if (seat->t != NULL)
		seat->figures = operator_group_on(seat->op, "", &seat->why);
	if (seat->figures != NULL)
		seat->replication = operator_group_on(seat->op, "replication", &seat->why);
	if (seat->replication == NULL) {
		const char *why = seat->why;

		leave(seat);
		seat->why = why;
	}
}

/* Release 0.1.0 reports its resyncs only on the client port. */
static void
ask_old_node(struct table *table, unsigned i)
{
	const struct slice name = topology_node_name(table->t, i);
	struct seat *seat = &table->seats[i];
	struct options patient = table->o;
	const char *why;

	patient.timeout = table->timeout;
	json_decref(seat->replication);
	seat->replication = client_replication_at(&patient, topology_node(table->t, i), &why);
	if (seat->replication != NULL || table->warned[i])
		return;
	table->warned[i] = true;
	(void)fprintf(stderr, "ringctl: warning: cannot check whether %.*s has caught up: %s\n",
	    (int)name.len, name.ptr, why);
}

static void
ask(struct table *table, unsigned i)
{
	struct seat *seat = &table->seats[i];
	struct address a = address_of(topology_node(table->t, i));

	leave(seat);
	if ((seat->op = operator_open(&table->o, &a, &seat->why)) == NULL)
		return;
	(void)channel_set_timeout(&seat->op->channel, table->timeout);
	look(seat);
	if (seat->op != NULL && text_in(seat->replication, "marked") == NULL)
		ask_old_node(table, i);
}

static void
ask_unless_node(void *table, unsigned i)
{
	if (i != ((struct table *)table)->node)
		ask(table, i);
}

/* Whether a node that answers has a link to NODE, or none can say. */
static bool
may_be_alive(const struct table *table)
{
	bool known = false;

	for (unsigned i = 0; i < topology_count(table->t); i++) {
		if (table->seats[i].op == NULL)
			continue;
		if (figure_of(table, i, table->node, "links", 1) > 0)
			return true;
		known = true;
	}
	return !known;
}

/* Takes the latest list that a node has in place of table->t. */
static bool
learn(struct table *table)
{
	for (unsigned i = 0; i < topology_count(table->t); i++) {
		struct seat *seat = &table->seats[i];

		if (seat->t == NULL || topology_epoch(seat->t) <= topology_epoch(table->t) ||
		    !slice_equal(
			topology_options(seat->t)->cluster, topology_options(table->t)->cluster))
			continue;
		for (unsigned j = 0; j < topology_count(table->t); j++)
			if (j != i)
				leave(&table->seats[j]);
		topology_free(&table->t);
		table->t = seat->t;
		seat->t = NULL;
		leave(seat);
		return true;
	}
	return false;
}

/* Asks the nodes of the latest list, of which NAME is one. */
static void
gather(struct table *table, const char *name, bool patient)
{
	do {
		table->node = find_node(table->t, name);
		in_parallel((unsigned)topology_count(table->t), ask_unless_node, table);
		if (patient || may_be_alive(table))
			ask(table, table->node);
	} while (learn(table));
}

/* The list of the first node of --server that answers: at its peer port where that is known or has the usual number, else at
 * that of clients. */
static struct topology *
first_list(const struct options *o, const struct options *quick)
{
	struct slice list = slice_of_string(o->server);
	struct topology *t = NULL;
	struct address a;
	const char *why;

	while (t == NULL && address_next(&list, &a)) {
		struct peer_client *op = operator_open(quick, &a, &why);

		if (op == NULL)
			continue;
		t = operator_topology(op, &why);
		operator_close(&op);
	}
	if (t == NULL)
		json_decref(client_cluster_try(quick, &t, &why));
	if (t == NULL)
		json_decref(client_cluster(o, &t));
	return t;
}

/* ---------------------------------------------------------------- what a failover costs */

static bool
has_compared(const struct table *table, unsigned i, unsigned j)
{
	uint64_t epoch = topology_epoch(table->t);

	return figure_of(table, i, j, "compared", epoch) == epoch;
}

static bool
responds(const struct table *table, unsigned i)
{
	return table->seats[i].op != NULL;
}

/* Whether node I is known to have its items. It is not while a resync is pending that may be the
 * first since its start. Release 0.1.0 does not report the age of a resync, so any may be. */
static bool
has_copies(const struct table *table, unsigned i)
{
	const struct seat *seat = &table->seats[i];
	uint64_t uptime = figure(seat, "uptime") * SECOND;

	if (seat->op == NULL || figure_of(table, i, table->node, "learning", 0) == RANK_SUCCESSOR)
		return false;
	for (unsigned j = 0; j < topology_count(table->t); j++) {
		uint64_t due =
		    figure_of(table, i, j, "due_us", has_compared(table, i, j) ? 0 : uptime + 1);

		if (j != i && table->seats[j].op != NULL && due > 0 && due + START_US >= uptime)
			return false;
	}
	return true;
}

/* About how many items SHARE of the keys are. */
static unsigned long long
items_of(const struct table *table, double share)
{
	double items = 0, held = 0;

	for (unsigned i = 0; i < topology_count(table->t); i++) {
		if (!responds(table, i))
			continue;
		items += (double)figure(&table->seats[i], "curr_items");
		held += (double)moves_held(table->t, i) / (double)RING_SPACE;
	}
	return held > 0 ? (unsigned long long)(items / held * share + 0.999) : 0;
}

/* The share of the keys that no other node can own, if only those nodes count that are FIT. */
static double
irreplaceable(const struct table *table, bool (*fit)(const struct table *, unsigned))
{
	bool can[TOPOLOGY_NODES_MAX];

	for (unsigned i = 0; i < topology_count(table->t); i++)
		can[i] = i != table->node && topology_node(table->t, i)->eligible && fit(table, i);
	return (double)moves_irreplaceable(table->t, table->node, can) / (double)RING_SPACE;
}

/* Stops where another node has refused to say what it has, to an operator with this secret or certificate: nobody can tell whether it could
 * own the keys. */
static void
check_refusals(const struct table *table)
{
	for (unsigned i = 0; i < topology_count(table->t); i++) {
		struct slice name = topology_node_name(table->t, i);
		const char *why = table->seats[i].why;

		if (i == table->node || table->seats[i].op != NULL || why == NULL)
			continue;
		if (strcmp(why, refusal_text(REFUSAL_SECRET)) == 0)
			die(STATUS_REFUSED, "nothing was changed: %.*s %s", (int)name.len, name.ptr,
			    why);
		if (secure_is_refusal(why))
			die(STATUS_REFUSED, "nothing was changed: %.*s: %s", (int)name.len,
			    name.ptr, why);
	}
}

/* ---------------------------------------------------------------- waiting for items */

/* Whether the marked node has what the list gives it; if not, TEXT says what is waited for. */
static bool
is_back(const struct table *table, char text[TEXT_MAX])
{
	struct slice name = topology_node_name(table->t, table->node);
	const struct seat *seat = &table->seats[table->node];

	if (seat->op == NULL) {
		(void)snprintf(
		    text, TEXT_MAX, "%.*s to respond (%s)", (int)name.len, name.ptr, seat->why);
		return false;
	}
	if (topology_epoch(seat->t) != topology_epoch(table->t)) {
		(void)snprintf(text, TEXT_MAX, "%.*s to apply topology epoch %llu", (int)name.len,
		    name.ptr, (unsigned long long)topology_epoch(table->t));
		return false;
	}
	for (unsigned i = 0; i < topology_count(table->t); i++) {
		struct slice other = topology_node_name(table->t, i);

		if (i == table->node || table->seats[i].op == NULL ||
		    (has_compared(table, i, table->node) && has_compared(table, table->node, i) &&
			figure_of(table, i, table->node, "copies_pending", 0) == 0))
			continue;
		(void)snprintf(text, TEXT_MAX, "%.*s to resync with %.*s; it has %llu items",
		    (int)name.len, name.ptr, (int)other.len, other.ptr,
		    (unsigned long long)figure(seat, "curr_items"));
		return false;
	}
	return true;
}

/* Whether the connected replicas of a running node have all its items. Sets TEXT like is_back. */
static bool
is_replicated(const struct table *table, char text[TEXT_MAX])
{
	for (unsigned i = 0; i < topology_count(table->t); i++) {
		const struct slice heir = topology_node_name(table->t, i);

		if (table->seats[i].op == NULL || !topology_node(table->t, i)->eligible ||
		    figure_of(table, table->node, i, "links", 0) == 0 ||
		    (has_compared(table, i, table->node) &&
			figure_of(table, table->node, i, "copies_pending", 0) == 0))
			continue;
		(void)snprintf(text, TEXT_MAX,
		    "%.*s to catch up; --force skips this and can lose items", (int)heir.len,
		    heir.ptr);
		return false;
	}
	return true;
}

/* False if only a pending resync keeps the replicas from taking over. Sets TEXT like is_back. */
static bool
are_heirs_settled(const struct table *table, char text[TEXT_MAX])
{
	(void)snprintf(
	    text, TEXT_MAX, "the replicas to resync; --force skips this and can lose items");
	return irreplaceable(table, has_copies) == 0 || irreplaceable(table, responds) > 0;
}

static void
await_items(
    struct table *table, const char *name, bool (*done)(const struct table *, char[TEXT_MAX]))
{
	char text[TEXT_MAX], told[TEXT_MAX] = "";

	while (!done(table, text)) {
		if (table->o.force)
			return;
		if (time_limit_with_nodes_is_over(&table->time_limit))
			die(STATUS_REFUSED,
			    "nothing was changed: timed out after %d s waiting for %s",
			    time_limit_seconds(&table->time_limit), text);
		if (strncmp(text, told, strcspn(text, ";(")) != 0 || told[0] == '\0')
			(void)fprintf(
			    stderr, "ringctl: waiting for %s (up to %d s)\n", text, table->o.wait);
		(void)snprintf(told, sizeof(told), "%s", text);
		rest(WAIT_MS);
		gather(table, name, table->o.back);
	}
}

/* Whether the node that await_failback has found is back, or is gone again. Sets TEXT like is_back. */
static bool
has_failed_back(const struct table *table, char text[TEXT_MAX])
{
	struct slice name;
	unsigned i;

	if (!topology_find_id(table->t, table->returning, &i))
		return true;
	name = topology_node_name(table->t, i);
	(void)snprintf(text, TEXT_MAX,
	    "the delayed failback of %.*s; to end the delay, run: ringctl failover --back %.*s",
	    (int)name.len, name.ptr, (int)name.len, name.ptr);
	return topology_node(table->t, i)->eligible || !responds(table, i);
}

/* A node that waits for --failback-delay can take over no keys, and confirms no durable write. */
static void
await_failback(struct table *table, const char *name)
{
	for (unsigned i = 0; i < topology_count(table->t); i++) {
		if (i == table->node || figure(&table->seats[i], "failback_wait_seconds") == 0)
			continue;
		table->returning = topology_node(table->t, i)->id;
		if (topology_is_durable(table->t) || irreplaceable(table, responds) > 0)
			await_items(table, name, has_failed_back);
	}
}

/* Refuses to mark the last node that can own some keys. */
static void
check_heirs(struct table *table, const char *name)
{
	struct slice node;
	double share;
	unsigned long long items;

	/* A node may be busy, and answer if it has more time. */
	if (irreplaceable(table, has_copies) > 0 && table->o.timeout < table->timeout) {
		table->o.timeout = table->timeout;
		gather(table, name, false);
	}
	await_items(table, name, are_heirs_settled);
	share = irreplaceable(table, has_copies);
	if (share == 0)
		return;
	check_refusals(table);
	node = topology_node_name(table->t, table->node);
	items = items_of(table, share);
	if (!table->o.force)
		die(STATUS_REFUSED,
		    "nothing was changed: %.1f%% of the keys (about %llu items) have no reachable replica, so only %.*s can serve them. Restart it, or "
		    "run ringctl nodes remove %.*s to reassign the keys without their items. Use --force to fail over anyway",
		    100 * share, items, (int)node.len, node.ptr, (int)node.len, node.ptr);
	(void)fprintf(stderr,
	    "ringctl: %.1f%% of the keys (about %llu items) have no reachable replica\n",
	    100 * share, items);
}

/* ---------------------------------------------------------------- the next list */

static void
give(void *context, unsigned i)
{
	struct table *table = context;
	struct seat *seat = &table->seats[i];
	const char *why;

	if (!table->gives[i] || seat->op == NULL ||
	    (why = operator_give(seat->op, table->next)) == NULL)
		return;
	leave(seat);
	seat->why = why;
}

/* Gives the next list to NODE, or to all others. */
static void
give_to(struct table *table, bool node)
{
	unsigned count = (unsigned)topology_count(table->t);

	for (unsigned i = 0; i < count; i++)
		table->gives[i] = (i == table->node) == node;
	in_parallel(count, give, table);
}

/* Waits for a moment until those who lose keys by the next list have it: NODE, or all others. They take it when the others have
 * their last changes. */
static void
settle(struct table *table)
{
	uint64_t end = monotonic_ms() + SETTLE_MS;

	for (unsigned i = 0; i < topology_count(table->t); i++) {
		struct seat *seat = &table->seats[i];

		while (table->gives[i] && seat->op != NULL && monotonic_ms() < end) {
			look(seat);
			if (seat->t != NULL &&
			    topology_epoch(seat->t) >= topology_epoch(table->next))
				break;
			rest(POLL_MS);
		}
	}
}

/* Whether T has the mark that the next list has, or lacks it as that does. */
static bool
has_mark_of_next(const struct table *table, const struct topology *t)
{
	const struct topology_node *node = topology_node(table->next, table->node);
	unsigned index;

	return topology_find_id(t, node->id, &index) &&
	    topology_node(t, index)->eligible == node->eligible;
}

/* Whether the node of SEAT has the next list, or a later one that says the same of the node. Somebody else may have given another one at the
 * same time: of two lists with one epoch all nodes choose the same, with the epoch behind it. */
static bool
has_next(const struct table *table, struct seat *seat)
{
	look(seat);
	if (seat->t == NULL || topology_epoch(seat->t) < topology_epoch(table->next))
		return false;
	if (topology_digest(seat->t) == topology_digest(table->next))
		return true;
	if (topology_epoch(seat->t) == topology_epoch(table->next))
		return false;
	if (has_mark_of_next(table, seat->t))
		return true;
	die(STATUS_REFUSED, LIST_OVERTAKEN, (unsigned long long)topology_epoch(seat->t));
}

/* Whether a node makes the change wait for a transaction. The node bounds that wait itself. */
static bool
is_held_up(struct table *table)
{
	const enum blockage blockage = blockage_ask(&table->o, table->t);

	if (blockage == BLOCKAGE_GIVEN_UP && table->was_held_up)
		die(STATUS_REFUSED,
		    "nothing was changed: repeat the command when that transaction has ended, or stop a script with SCRIPT KILL FORCE");
	table->was_held_up |= blockage != BLOCKAGE_NONE;
	return blockage == BLOCKAGE_WAITS;
}

static bool
goes_on(struct table *table, uint64_t end)
{
	const bool is_in_time = monotonic_ms() < end;

	return ((table->was_held_up || !is_in_time) && is_held_up(table)) || is_in_time;
}

/* Waits until all nodes that answer have the next list; returns the names of the others. */
static json_t *
confirm(struct table *table)
{
	uint64_t end = monotonic_ms() + (uint64_t)table->timeout;
	json_t *others = json_array();
	unsigned have = 0;

	for (unsigned i = 0; i < topology_count(table->t); i++) {
		struct seat *seat = &table->seats[i];
		bool has = false;

		while (seat->op != NULL && !(has = has_next(table, seat)) && goes_on(table, end))
			rest(POLL_MS);
		have += has;
		if (!has)
			(void)json_array_append_new(others,
			    json_pack("{s:o, s:s}", "name",
				json_of(topology_node_name(table->t, i)), "why",
				seat->why != NULL      ? seat->why
				    : seat->op == NULL ? "the other nodes cannot reach it"
						       : "it did not apply the topology in time"));
	}
	if (have == 0)
		die(STATUS_REFUSED, "nothing was changed: no node accepted the new topology");
	return others;
}

/* ---------------------------------------------------------------- the command */

static bool
is_marked(const struct table *table)
{
	return !topology_node(table->t, table->node)->eligible;
}

/* Gives NEXT to those first who lose keys by it. */
static void
give_all(struct table *table, const struct topology *next, bool back)
{
	table->next = next;
	give_to(table, !back);
	settle(table);
	give_to(table, back);
}

/* Gives the node its list once more. One that has marked itself, since it lacks items, leaves the mark to the operator then: it
 * would give itself another one if it lost this one too early. */
static void
claim_mark(struct table *table)
{
	struct topology *same =
	    marked_list(table->t, table->node, true, topology_epoch(table->t) + 1);

	/* The other nodes get it too: release 0.1.0 drops all its items if it skips an epoch. */
	give_all(table, same, false);
	settle(table);
	topology_free(&table->t);
	table->t = same;
}

/* Whether the nodes vote, so that one which was gone gets its keys back by itself. */
static bool
nodes_vote(const struct table *table)
{
	for (unsigned i = 0; i < topology_count(table->t); i++)
		if (figure(&table->seats[i], "voters") > 0)
			return true;
	return false;
}

/* Whether the voters have decided another topology in place of table->next. */
static bool
was_outvoted(struct table *table)
{
	uint64_t end = monotonic_ms() + (uint64_t)table->timeout;

	while (nodes_vote(table) && goes_on(table, end)) {
		for (unsigned i = 0; i < topology_count(table->t); i++) {
			struct seat *seat = &table->seats[i];

			if (seat->op != NULL)
				look(seat);
			if (seat->t != NULL &&
			    topology_epoch(seat->t) >= topology_epoch(table->next))
				return topology_digest(seat->t) != topology_digest(table->next) &&
				    (topology_epoch(seat->t) == topology_epoch(table->next) ||
					!has_mark_of_next(table, seat->t));
		}
		rest(POLL_MS);
	}
	return false;
}

/* While a transaction holds up the change, the voters renew the topology again and again, so the
 * nodes may have refused table->next as outdated. */
static bool
was_overtaken(struct table *table)
{
	return table->was_held_up && table->seats[table->node].op == NULL && is_held_up(table);
}

/* Asks no further question unless a node lacks room: clients may be waiting for this failover. */
static void
check_room(const struct table *table, const struct topology *next)
{
	struct options patient = table->o;
	bool is_short = false;

	patient.timeout = table->timeout;
	for (unsigned i = 0; i < topology_count(table->t); i++)
		is_short |= text_in(table->seats[i].figures, "cannot_store") != NULL;
	if (is_short && responds(table, table->node))
		room_check_heirs(&patient, table->t, next);
}

/* Drains the node, or with BACK fails it back, and returns that topology. After a failure the
 * voters make changes of their own, so the request is repeated if one of these wins the epoch. */
static struct topology *
change_mark(struct table *table, const char *name, bool back, json_t **others)
{
	for (unsigned tries = 1;; tries++) {
		struct topology *next =
		    marked_list(table->t, table->node, !back, topology_epoch(table->t) + 1);

		check_room(table, next);
		if (table->o.dry_run)
			return next;
		give_all(table, next, back);
		if (tries == TRIES_MAX || !(was_outvoted(table) || was_overtaken(table))) {
			*others = confirm(table);
			return next;
		}
		topology_free(&next);
		tries -= is_held_up(table) && monotonic_ms() < table->time_limit.end;
		gather(table, name, back);
		if (!back)
			check_heirs(table, name);
	}
}

/* Returns the keys. The node may have taken them back itself, also while it was waited for; then there is nothing to give. */
static struct topology *
return_keys(struct table *table, const char *name, json_t **others)
{
	if (!is_marked(table) && !nodes_vote(table)) {
		check_refusals(table);
		die(STATUS_REFUSED,
		    "%s is already the primary for its keys; there is nothing to fail back", name);
	}
	if (is_marked(table))
		await_items(table, name, is_back);
	if (!is_marked(table))
		return marked_list(table->t, table->node, false, topology_epoch(table->t));
	if (table->o.force && !table->o.dry_run)
		claim_mark(table);
	return change_mark(table, name, true, others);
}

/* Takes the keys away. Where the node is marked already it gets its list once more: see claim_mark. */
static struct topology *
take_keys(struct table *table, const char *name, json_t **others)
{
	check_heirs(table, name);
	if (!nodes_vote(table) && !is_marked(table) && !table->o.dry_run) {
		await_items(table, name, is_replicated);
		if (!table->o.force)
			check_heirs(table, name);
	}
	return change_mark(table, name, false, others);
}

json_t *
run_failover(const struct options *o, const struct arguments *a, enum status *status)
{
	struct table *table = allocated(calloc(1, sizeof(*table)));
	struct topology *next;
	json_t *result, *others = NULL;

	(void)status;
	need_operator(o, "failover");
	table->o = *o;
	table->timeout = o->timeout;
	table->o.timeout = o->timeout < GLANCE_MS ? o->timeout : GLANCE_MS;
	table->t = first_list(o, &table->o);
	gather(table, a->words[0], o->back);
	table->time_limit = time_limit_begin(o, o->wait);
	if (!o->back)
		await_failback(table, a->words[0]);
	next = marked_list(table->t, table->node, !o->back, topology_epoch(table->t));
	durability_check_change(o, table->t, next);
	topology_free(&next);
	next = (o->back ? return_keys : take_keys)(table, a->words[0], &others);
	result =
	    json_pack("{s:I, s:o, s:b, s:b, s:o, s:o*}", "epoch", (json_int_t)topology_epoch(next),
		"node", json_of(topology_node_name(table->t, table->node)), "owns", o->back,
		"dry_run", o->dry_run, "nodes", node_list(next), "without_it", others);
	for (unsigned i = 0; i < topology_count(table->t); i++)
		leave(&table->seats[i]);
	topology_free(&table->t);
	topology_free(&next);
	free(table);
	return result;
}

void
print_failover(json_t *result)
{
	const char *name = text_in(result, "node");
	long long epoch = number_in(result, "epoch");
	json_t *one;
	size_t i;

	if (json_is_true(json_object_get(result, "dry_run")))
		(void)printf(
		    "dry run: nothing was changed. Topology epoch %lld would have this result:\n",
		    epoch);
	if (json_is_true(json_object_get(result, "owns")))
		(void)printf("%s has failed back and is the primary for its keys (epoch %lld)\n",
		    name, epoch);
	else
		(void)printf("%s is drained: its replicas now serve its keys (epoch %lld)\n"
			     "To fail back, run: ringctl failover --back %s\n",
		    name, epoch, name);
	json_array_foreach(json_object_get(result, "without_it"), i, one)(void)
	    fprintf(stderr, "ringctl: %s will get the new topology when it reconnects: %s\n",
		text_in(one, "name"), text_in(one, "why"));
}
